"""Fixtures shared by the tests of local and remote writing."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest


@pytest.fixture(params=["this user", pytest.param("another user", marks=pytest.mark.needs("root"))])
def owner(request: pytest.FixtureRequest) -> tuple[int, int]:
    """A user ID and a group ID to which the test can give a file."""
    return (os.geteuid(), os.getegid()) if request.param == "this user" else (7, 8)


@pytest.fixture
def small_disk(needs_root: None, tmp_path: Path) -> Iterator[Path]:
    """The mount point of a 64 KB file system."""
    mount_point = tmp_path / "small"
    mount_point.mkdir()
    command = ["mount", "-t", "tmpfs", "-o", "size=64k", "tmpfs", str(mount_point)]
    process = subprocess.run(command, check=False, capture_output=True, text=True)
    if process.returncode:
        pytest.skip(f"nothing can be mounted: {process.stderr.strip()}")
    yield mount_point
    subprocess.run(["umount", str(mount_point)], check=True)

"""Fixtures shared by the tests of local and remote writing."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    """The mount point of a 64 KB file system."""
    if os.geteuid() != 0:
        pytest.skip("no root")
    mount_point = tmp_path / "small"
    mount_point.mkdir()
    command = ["mount", "-t", "tmpfs", "-o", "size=64k", "tmpfs", str(mount_point)]
    process = subprocess.run(command, check=False, capture_output=True, text=True)
    if process.returncode:
        pytest.skip(f"nothing can be mounted: {process.stderr.strip()}")
    yield mount_point
    subprocess.run(["umount", str(mount_point)], check=True)

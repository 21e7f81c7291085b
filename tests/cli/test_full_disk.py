"""R8: on a full disk, a command names that cause and blames nothing else, and it works once there is space again."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import create_command_line

pytestmark = pytest.mark.slow

FREE_KILOBYTES = (0, 36, 72, 130, 300)
"""Each amount lets a command get a little further: to the first database, the second, and its first writes."""


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Path]:
    """The mount point of a small file system."""
    if os.geteuid() != 0:
        pytest.skip("no root")
    mount_point = tmp_path / "disk"
    mount_point.mkdir()
    command = ["mount", "-t", "tmpfs", "-o", "size=16m,mode=700", "tmpfs", str(mount_point)]
    process = subprocess.run(command, check=False, capture_output=True, text=True)
    if process.returncode:
        pytest.skip(f"nothing can be mounted: {process.stderr.strip()}")
    yield mount_point
    subprocess.run(["umount", "--lazy", str(mount_point)], check=True)


def fill(disk: Path, free_kilobytes: int) -> None:
    usage = os.statvfs(disk)
    (disk / "filler").write_bytes(bytes(usage.f_bavail * usage.f_frsize - free_kilobytes * 1024))


@pytest.mark.parametrize(
    "command",
    [
        *("sync", "status", "watch", "override set workers=4 --all", "history undo last", "tenant create other"),
        *("admin backup {disk}/backup", "admin dump {disk}/dump", "admin restore {backup} --replace"),
    ],
)
def test_error_names_the_full_disk(tmp_path: Path, disk: Path, monkeypatch: pytest.MonkeyPatch, command: str) -> None:
    state, saved_state, backup = disk / "master" / "state", tmp_path / "saved", tmp_path / "backup"
    state.parent.mkdir()
    cloud = Cloud(tmp_path / "trees", create_command_line(state, monkeypatch), dict(DEFAULT_SETTINGS))
    cloud.add_node(1)
    cloud.cli("sync", "--from", cloud.root)
    cloud.cli("override", "set", "workers=3", "--all")
    assert cloud.cli("admin", "backup", backup).code == ExitCode.OK
    shutil.copytree(disk, saved_state)
    arguments, failure_count = command.format(disk=disk, backup=backup).split(), 0
    for free_kilobytes in FREE_KILOBYTES:
        for path in disk.iterdir():
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        shutil.copytree(saved_state, disk, dirs_exist_ok=True)
        cloud.rewrite(1)
        fill(disk, free_kilobytes)
        result = cloud.cli(*arguments)
        if result.code not in {ExitCode.OK, ExitCode.DRIFT}:
            failure_count += 1
            errors = [line for line in result.err.splitlines() if line.startswith("configdb-sync: ")]
            assert errors, result
            assert all("full disk" in line for line in errors), result
        (disk / "filler").unlink()
        assert cloud.cli("sync").code == ExitCode.OK
    assert failure_count

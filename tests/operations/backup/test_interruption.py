"""A killed restore, backup or dump can be repeated, and leaves no plaintext that nobody knows about."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from configdb_sync.basics.common import staging
from configdb_sync.basics.common.exit_codes import ExitCode
from tests.operations.backup import damages
from tests.operations.backup.damages import DATABASES
from tests.operations.backup.installation import Installation
from tests.support import failpoint_names, processes
from tests.support.command_line import snapshot_contents

RESTORE = "admin restore ROOT/good.tgz --replace"
CONVERT = "admin encryption convert --key-file ROOT/keys"
COMMANDS_BY_FAILPOINT = {
    "backup-unpacked": RESTORE,
    "backup-written": "admin backup ROOT/new.tgz",
    "dump-file-written": "admin dump ROOT/dump --env 5",
}


def kill_at(installation: Installation, command: str, failpoint: str) -> None:
    assert processes.wait_for_child(processes.fork(lambda: installation.run(command), failpoint)), "it was not killed"


def list_leftovers(installation: Installation) -> list[Path]:
    return list(installation.root.rglob(".configdb-sync-*"))


@pytest.mark.slow
@pytest.mark.parametrize(
    "failpoint", [*sorted(failpoint_names.RESTORE_NAMES), "database-emptied:2", "database-restored:2"]
)
def test_killed_restore_can_be_repeated_and_keeps_the_damaged_files(installation: Installation, failpoint: str) -> None:
    for name in DATABASES:
        damages.truncate(installation.state / name)
    damaged_contents = {(installation.state / name).read_bytes() for name in DATABASES}
    kill_at(installation, RESTORE, failpoint)
    assert installation.run("doctor").code == ExitCode.USAGE
    installation.run_ok(RESTORE)
    assert list_leftovers(installation) == []
    assert {path.read_bytes() for path in installation.state.glob("replaced-*/*.sqlite")} == damaged_contents
    installation.run_ok("doctor")
    assert "nova.debug" in installation.run_ok("override list --env 5")


@pytest.mark.slow
@pytest.mark.parametrize("failpoint", ["secrets-restored", "database-restored"])
def test_sync_refuses_a_half_restored_new_master(installation: Installation, failpoint: str) -> None:
    """Records without their ConfigDB would take the overrides off the nodes."""
    nodes = snapshot_contents(installation.root / "nodes")
    shutil.rmtree(installation.state)
    kill_at(installation, RESTORE, failpoint)
    assert installation.run("sync --env 5 --from ROOT/nodes").code == ExitCode.USAGE
    installation.run_ok(RESTORE)
    installation.run_ok("sync --env 5 --from ROOT/nodes")
    assert snapshot_contents(installation.root / "nodes") == nodes


@pytest.mark.slow
@pytest.mark.parametrize("failpoint", sorted({"backup-unpacked", *failpoint_names.EXPORT_NAMES}))
@pytest.mark.parametrize("next_command", [None, CONVERT])
def test_leftovers_are_named_by_doctor_and_removed(
    installation: Installation, failpoint: str, next_command: str | None
) -> None:
    command = COMMANDS_BY_FAILPOINT[failpoint]
    kill_at(installation, command, failpoint)
    (directory,) = {path.resolve() for path in list_leftovers(installation)}
    assert list(directory.iterdir())
    result = installation.run("doctor")
    assert (result.code, str(directory) in result.out) == (ExitCode.USAGE, True)
    installation.run_ok(next_command or command)
    assert list_leftovers(installation) == []


@pytest.mark.slow
def test_convert_names_the_databases_that_a_restore_kept(installation: Installation) -> None:
    damages.truncate(installation.state / "configdb.sqlite")
    installation.run_ok(RESTORE)
    (directory,) = installation.state.glob("replaced-*")
    assert str(directory) in installation.run_ok(CONVERT)
    assert list(directory.iterdir())


def test_directory_that_is_in_use_is_not_removed(tmp_path: Path) -> None:
    with staging.create_staging_directory(tmp_path, "backup", tmp_path) as directory:
        assert staging.remove_abandoned_directories(tmp_path) == []
        assert directory.is_dir()
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("create_entry", [os.symlink, lambda _, path: path.touch()])
def test_cleanup_removes_only_staging_directories(tmp_path: Path, create_entry: Callable[[Path, Path], None]) -> None:
    (tmp_path / "valuable").mkdir()
    create_entry(tmp_path / "valuable", tmp_path / ".configdb-sync-backup-1")
    assert staging.remove_abandoned_directories(tmp_path) == []
    assert (tmp_path / "valuable").is_dir()

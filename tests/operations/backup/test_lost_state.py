"""After the state is lost, nothing that only reads stands in the way of the restore, but data does."""

import shutil
from pathlib import Path

import pytest

from configdb_sync.api import Workspace
from configdb_sync.api.admin.state import restore_backup
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.errors import ConfigDBSyncError
from tests.support.command_line import CommandLine
from tests.support.trees import create_node_trees

READING_COMMANDS = (
    "doctor --env 5",
    "status",
    "watch",
    "watch --last",
    "watch --env 5 --from {nodes}",
    "plan --env 5 --from {nodes}",
    "deploy --env 5 --dry-run",
    "override set debug=true --env 5 --all --dry-run",
    "override list --env 5",
    "history list",
    "node list --env 5",
    "node forget --env 5",
    "node restore --env 5 --from {nodes} --dry-run",
    "lookup debug --env 5 --node 2 --from {nodes}",
    "find debug --env 5",
    "tenant list",
)


@pytest.mark.slow
def test_restore_needs_no_flag_after_commands_that_only_read(cli: CommandLine, tmp_path: Path) -> None:
    nodes, backup = create_node_trees(tmp_path / "trees", "2"), tmp_path / "backup.tgz"
    assert cli("sync", "--env", 5, "--from", nodes).code == ExitCode.OK
    assert cli("override", "set", "use_syslog=false", "--all", "--sync").code == ExitCode.OK
    assert cli("admin", "backup", backup).code == ExitCode.OK
    mask_key = (cli.state / "mask.key").read_bytes()
    shutil.rmtree(cli.state)
    for command in READING_COMMANDS:
        assert "No such option" not in cli(*command.format(nodes=nodes).split()).err, command
    result = cli("admin", "restore", backup)
    assert result.code == ExitCode.OK, result.err
    assert "use_syslog" in cli("override", "list").out
    assert (cli.state / "mask.key").read_bytes() == mask_key


def is_refused(workspace: Workspace, tmp_path: Path) -> bool:
    """Return whether a restore stops at the state, rather than going on to look for the backup."""
    with pytest.raises(ConfigDBSyncError) as caught:
        restore_backup(workspace.session, tmp_path / "absent.tgz")
    return "already contains" in caught.value.message


def test_empty_databases_and_the_secrets_of_a_restarted_service_are_no_data(tmp_path: Path) -> None:
    with Workspace(tmp_path / "state") as workspace:
        workspace.session.open_database().close()
        state = workspace.session.state
        for read_secret in (state.read_token, state.read_tenants_token, state.read_tenants_key, state.read_mask_key):
            read_secret()
        assert not is_refused(workspace, tmp_path)


def test_one_tenant_is_data(tmp_path: Path) -> None:
    with Workspace(tmp_path / "state") as workspace:
        workspace.tenants.create("blue")
        assert is_refused(workspace, tmp_path)


def test_unreadable_database_may_be_data(tmp_path: Path) -> None:
    with Workspace(tmp_path / "state") as workspace:
        (workspace.session.state.path / "configdb.sqlite").write_text("damaged" * 100)
        assert is_refused(workspace, tmp_path)


def test_token_for_an_external_database_is_data_but_the_masking_key_is_not(tmp_path: Path) -> None:
    with Workspace(tmp_path / "state", configdb_database="postgresql://db.example.com/configdb") as workspace:
        workspace.session.state.read_mask_key()
        assert not is_refused(workspace, tmp_path)
        workspace.session.state.read_token()
        assert is_refused(workspace, tmp_path)

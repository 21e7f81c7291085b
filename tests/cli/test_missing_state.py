"""A mistyped ``--state`` is an error, except for the commands that may start a new state."""

from pathlib import Path

import click
import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.errors import StateError
from tests.cli.support import walk_commands
from tests.support.command_line import CommandLine

COMMANDS_WITHOUT_PRIOR_STATE = {
    "admin encryption add-key",
    "admin hiera-backend remove",
    "admin keystone",
    "admin load",
    "admin restore",
    "doctor",
    "plan",
    "serve configdb",
    "serve tenants",
    "sync",
    "tenant create",
    "watch",
}


@pytest.mark.usefixtures("cli")
def test_commands_refuse_a_state_that_does_not_exist(tmp_path: Path) -> None:
    state = tmp_path / "mistyped"
    overrides_file = tmp_path / "overrides.yaml"
    overrides_file.write_text("{version: 1, name: test, overrides: []}")
    for path, command in walk_commands():
        has_state = any(parameter.name == "state" for parameter in command.params)
        if not has_state or {" ".join(path), " ".join(path[:2])} & COMMANDS_WITHOUT_PRIOR_STATE:
            continue
        assert command.callback is not None
        # Bypass the parser, so that no command needs valid arguments.
        arguments: dict[str, object] = {str(parameter.name): None for parameter in command.params}
        arguments["state"] = str(state)
        if path == ("override", "apply"):  # It reads its file first.
            arguments["path"] = overrides_file
        with click.Context(command), pytest.raises(StateError, match="does not exist"):
            command.callback(**arguments)
        assert not state.exists(), path


def test_a_mistyped_variable_is_refused_like_the_flag(
    cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    state = tmp_path / "mistyped"
    monkeypatch.setenv("CONFIGDB_SYNC_STATE", str(state))
    assert cli("tenant", "list", with_state=False).code == ExitCode.USAGE
    assert not state.exists()


def test_convert_refuses_a_state_without_databases(cli: CommandLine, tmp_path: Path) -> None:
    key_file = tmp_path / "keys"
    assert cli("admin", "encryption", "create-key", key_file, with_state=False).code == ExitCode.OK
    assert cli("admin", "encryption", "convert", "--key-file", key_file).code == ExitCode.USAGE

"""Helpers for the tests of the command line."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import click
from click.testing import CliRunner, Result

from configdb_sync.cli.main import cli
from configdb_sync.errors import ConfigDBSyncError

ENV = 7
NODE = (("nodes", "46"),)


@dataclass(frozen=True)
class ConfigDBCommands:
    """Runs commands against one ConfigDB, and re-raises their errors instead of printing them."""

    state: Path
    configdb_options: tuple[str, ...]

    def __call__(
        self, command: str, *arguments: str, node: str | None = "46", source: str = "globals", stdin: str = ""
    ) -> Result:
        """Run a command on a node's document, or on the environment's if ``node`` is None."""
        level_options = ["--level", f"nodes={node}"] if node else []
        return self.without_document(
            command, "--env", str(ENV), "--data-source", source, *level_options, *arguments, stdin=stdin
        )

    def without_document(self, command: str, *arguments: str, stdin: str = "") -> Result:
        """Run a command without selecting a document."""
        self.state.mkdir(mode=0o700, exist_ok=True)
        words = [*command.split(), *self.configdb_options, "--state", str(self.state), *arguments]
        result = CliRunner().invoke(cli, words, input=stdin)
        if isinstance(result.exception, ConfigDBSyncError):
            raise result.exception
        assert result.exception is None or isinstance(result.exception, SystemExit), result.exception
        return result


def walk_commands(
    group: click.Group = cli, path: tuple[str, ...] = ()
) -> Iterator[tuple[tuple[str, ...], click.Command]]:
    """Yield the path and the object of every command and group below ``group``."""
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        assert command is not None
        yield (*path, name), command
        if isinstance(command, click.Group):
            yield from walk_commands(command, (*path, name))


def get_node_results(doctor_output: Any) -> dict[str, str]:
    """Return the result of each node in the JSON output of ``doctor``."""
    return {node["node"]: node["result"] for check in doctor_output["checks"] for node in check["nodes"]}


def list_unresponsive_node_ids(doctor_json: str) -> list[str]:
    """Return the IDs of the nodes that did not reply to ``doctor``."""
    return [node_id for node_id, result in get_node_results(json.loads(doctor_json)).items() if result == "no-reply"]


def join_wrapped_lines(text: str) -> str:
    """Join wrapped lines and collapse all whitespace, so that a phrase can be found wherever the lines break."""
    return " ".join(text.split())


ALL_COMMANDS = dict(walk_commands())
LEAF_COMMANDS = {path: command for path, command in ALL_COMMANDS.items() if not isinstance(command, click.Group)}


def get_help(*path: str) -> str:
    # click leaves a margin of two on a terminal of 80 columns.
    result = CliRunner().invoke(cli, [*path, "--help"], prog_name="configdb-sync", terminal_width=78)
    assert result.exit_code == 0
    return result.output


def get_formats(command: click.Command) -> tuple[str, ...]:
    option_types = [parameter.type for parameter in command.params if "--format" in parameter.opts]
    return tuple(option_types[0].choices) if option_types and isinstance(option_types[0], click.Choice) else ()

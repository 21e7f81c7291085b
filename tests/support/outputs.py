"""Validate the JSON output of commands against the schema of their declared types."""

import functools
import itertools
import json
from collections.abc import Sequence
from typing import Any

import click
from jsonschema import Draft202012Validator

from configdb_sync.basics.common.hints import add_environment
from configdb_sync.cli.main import cli
from configdb_sync.cli.schema import build_schema

MAX_CHECKED_LENGTH = 500_000
"""Longer outputs, such as those of a thousand nodes, take too long to validate."""


@functools.cache
def get_schema() -> dict[str, Any]:
    return build_schema()


def get_command_name(arguments: Sequence[str]) -> str:
    """Return the full name of the command that the arguments invoke."""
    command: click.Command | None = cli
    words: list[str] = []
    for word in arguments:
        command = command.get_command(click.Context(command), word) if isinstance(command, click.Group) else None
        if command is None:
            break
        words.append(word)
    return " ".join(words)


@functools.cache
def get_validator(command_name: str) -> Draft202012Validator:
    assert command_name in get_schema()["$defs"], f"{command_name} prints JSON but declares no output type"
    return Draft202012Validator(get_schema() | {"$ref": f"#/$defs/{command_name.replace(' ', '%20')}"})


def check(arguments: Sequence[str], stdout: str) -> None:
    """Fail if a command printed JSON that does not match its schema, or that suggests a command without --env."""
    is_json = any(pair in {("--format", "json"), ("-f", "json")} for pair in itertools.pairwise(arguments))
    if is_json and 0 < len(stdout) < MAX_CHECKED_LENGTH and not {"--column", "-c", "--stage"} & {*arguments}:
        get_validator(get_command_name(arguments)).validate(json.loads(stdout))
        if arguments[0] != "doctor" or "--env" in arguments:
            assert [line for line in stdout.splitlines() if add_environment(line, 1) != line] == []

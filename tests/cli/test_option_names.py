"""An option means the same in every command."""

from __future__ import annotations

from collections import defaultdict

import click
import pytest

from configdb_sync.cli.help import add_options_to_suggestions
from configdb_sync.cli.main import cli as root_command
from tests.cli.support import LEAF_COMMANDS, get_help

OPTIONS = [
    (" ".join(path), parameter)
    for path, command in LEAF_COMMANDS.items()
    for parameter in command.params
    if isinstance(parameter, click.Option)
]
OPTIONS_WITH_SEVERAL_METAVARS = {
    "--env": {"N", "N[,M]"},  # diff takes two
    "--from": {"mcollective|DIR|nailgun", "mcollective|DIR", "DIR"},  # the sources that each command supports
    "--expiring": {"DURATION", "TIME"},  # the watch repeats, so a fixed date would soon be in the past
}
"""The options whose kind of value depends on the command."""


def get_metavar(option: click.Option) -> str:
    return "flag" if option.is_flag else str(option.metavar or option.type.name)


def test_option_takes_the_same_kind_of_value_everywhere() -> None:
    metavars_by_flag = defaultdict(set)
    for _, option in OPTIONS:
        for name in option.opts:
            metavars_by_flag[name].add(get_metavar(option))
    assert {
        name: metavars for name, metavars in metavars_by_flag.items() if len(metavars) > 1
    } == OPTIONS_WITH_SEVERAL_METAVARS


def test_each_short_flag_stands_for_the_same_long_flag_in_every_command() -> None:
    long_flags_by_short = defaultdict(set)
    for _, option in OPTIONS:
        for name in option.opts:
            if not name.startswith("--"):
                long_flags_by_short[name].add(option.opts[0] if option.opts[0].startswith("--") else option.opts[1])
    assert {name: long_flags for name, long_flags in long_flags_by_short.items() if len(long_flags) > 1} == {}


def test_format_always_has_its_short_flags() -> None:
    commands_without_flag = [
        path for path, option in OPTIONS if "--format" in option.opts and not {"-f", "-o"} <= {*option.opts}
    ]
    assert commands_without_flag == []


@pytest.mark.parametrize(
    ("path", "operands", "old_flag", "new_flag"),
    [
        (("override", "apply"), ["-"], "--quick", "--syntax-only"),
        (("node", "forget"), ["2"], "--remove", "--delete"),
        (("admin", "status-page"), [], "--remove", "--disable"),
    ],
)
def test_former_flag_works_but_is_hidden_and_deprecated(
    path: tuple[str, ...], operands: list[str], old_flag: str, new_flag: str, capsys: pytest.CaptureFixture[str]
) -> None:
    old, new = (LEAF_COMMANDS[path].make_context(path[-1], [*operands, flag]).params for flag in (old_flag, new_flag))
    assert old == new
    assert capsys.readouterr().err.count(f"deprecated for this command; use {new_flag}") == 1
    assert old_flag not in get_help(*path).split()


@pytest.mark.parametrize(
    ("command", "flag"),
    [
        *((command, "--manifests") for command in ("sync", "status", "watch", "override list", "history undo 1")),
        *((command, "--manifests") for command in ("node replace 1 2", "node restore")),
        ("node restore", "--failure-policy"),
        ("node restore", "--page-url"),
    ],
)
def test_option_without_effect_is_accepted_but_not_offered(
    command: str, flag: str, capsys: pytest.CaptureFixture[str]
) -> None:
    words = command.split()
    path = tuple(word for word in words if not word.isdigit())
    operands = words[len(path) :]
    context = LEAF_COMMANDS[path].make_context(path[-1], [*operands, flag, "a", f"{flag}=b"])
    assert context.params == LEAF_COMMANDS[path].make_context(path[-1], operands).params
    assert capsys.readouterr().err == f"Warning: {flag} has no effect on this command; omit it\n"
    assert flag not in [item.value for item in LEAF_COMMANDS[path].shell_complete(context, "--")]
    root_context = click.Context(root_command)
    with LEAF_COMMANDS["lookup",].make_context("lookup", ["a", "--manifests", "m"], root_context):
        assert add_options_to_suggestions(f"`configdb-sync {command}`") == f"`configdb-sync {command}`"

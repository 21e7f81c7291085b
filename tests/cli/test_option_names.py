"""An option means the same in every command."""

from collections import defaultdict

import click

from tests.cli.support import LEAF_COMMANDS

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

"""Every command has complete, consistently ordered help with a valid example."""

import shlex

import click
import pytest
from click.testing import CliRunner

from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.settings.loader import PARSERS
from configdb_sync.cli.help import DocumentedCommand, LazyGroup, replace_parameter_names
from configdb_sync.cli.main import cli
from configdb_sync.cli.options import SETTING_OPTIONS
from tests.cli.support import ALL_COMMANDS, LEAF_COMMANDS, get_help

HEADINGS = ["Examples", "Target", "Options"]
MAX_HELP_LINES = 50
MAX_SHORT_HELP_LENGTH = 60


def get_short_help(command: click.Command) -> str:
    return (command.help or "").splitlines()[0]


def test_command_tables_match_the_commands() -> None:
    for group in (cli, *ALL_COMMANDS.values()):
        if isinstance(group, LazyGroup):
            short_helps = {name: text for entries in group.table.values() for name, (_, text) in entries.items()}
            commands = [group.get_command(click.Context(group), name) for name in short_helps]
            assert short_helps == {command.name: get_short_help(command) for command in commands if command}


@pytest.mark.parametrize(
    ("hint", "expected"),
    [
        ("pass `replace=True`", "pass --replace"),
        ("set `key_file`", "set --key-file"),
        ("check `environment` or `env`", "check --env or --env"),
        ('pass `reason="typo"`', "pass --reason typo"),
        ("choose another `directory`", "choose another DIRECTORY"),
        ("set `page_url`, then run `configdb-sync sync`", "set `page_url`, then run `configdb-sync sync`"),
    ],
)
def test_parameter_names_are_replaced_with_the_options_of_the_running_command(hint: str, expected: str) -> None:
    assert replace_parameter_names(hint) == hint
    with click.Context(LEAF_COMMANDS["admin", "load"]):
        assert replace_parameter_names(hint) == expected


@pytest.mark.parametrize("path", ALL_COMMANDS, ids=" ".join)
def test_short_help_is_a_sentence(path: tuple[str, ...]) -> None:
    text = get_short_help(ALL_COMMANDS[path])
    assert len(text) <= MAX_SHORT_HELP_LENGTH
    assert text.endswith(".")
    assert text[0].isupper()
    assert text in get_help(*path[:-1])


@pytest.mark.parametrize("path", LEAF_COMMANDS, ids=" ".join)
def test_headings_are_in_order(path: tuple[str, ...]) -> None:
    headings = [line.rstrip(":") for line in get_help(*path).splitlines() if line.endswith(":") and line[0].isalpha()]
    assert headings == [heading for heading in HEADINGS if heading in headings]
    assert get_help(*path).split("\n\n")[1].startswith("Examples:")


@pytest.mark.parametrize("path", [(), *ALL_COMMANDS], ids=" ".join)
def test_help_is_short(path: tuple[str, ...]) -> None:
    assert len(get_help(*path).splitlines()) <= MAX_HELP_LINES


def test_every_option_is_in_its_commands_help_or_in_the_shared_topic() -> None:
    topic = CliRunner().invoke(cli, ["--help", "settings"]).output
    assert "--configdb-ca FILE" in topic
    for path, command in LEAF_COMMANDS.items():
        text = get_help(*path)
        assert "configdb-sync --help settings" in text
        assert "--configdb-ca" not in text
        flags = {option.opts[0] for option in command.params if isinstance(option, click.Option)}
        assert flags <= set((text + topic).replace(",", " ").split()), path


@pytest.mark.parametrize("path", LEAF_COMMANDS, ids=" ".join)
def test_example_is_a_valid_command_line(path: tuple[str, ...]) -> None:
    command = LEAF_COMMANDS[path]
    assert isinstance(command, DocumentedCommand)
    for example in command.example.splitlines():
        name, *words = shlex.split(example)
        assert name == "configdb-sync"
        assert tuple(words[: len(path)]) == path
        # Raises a usage error for unknown or missing options and for invalid values.
        command.make_context(path[-1], words[len(path) :])
        assert example in get_help(*path)


@pytest.mark.parametrize("path", LEAF_COMMANDS, ids=" ".join)
def test_every_option_has_help(path: tuple[str, ...]) -> None:
    options = [option for option in LEAF_COMMANDS[path].params if isinstance(option, click.Option)]
    assert [option.opts for option in options if not option.help] == []


def test_every_setting_has_an_option() -> None:
    assert SETTING_OPTIONS.keys() == PARSERS.keys() - {"env"}
    assert SETTING_OPTIONS["mco_timeout"].default_text == "60"
    assert SETTING_OPTIONS["levels"].default_text == "nodes=%{uid}"
    assert SETTING_OPTIONS["configdb_insecure"].default_text is None


def test_stage_choices_match_the_stages() -> None:
    (option,) = [parameter for parameter in LEAF_COMMANDS["sync",].params if parameter.name == "stage"]
    assert isinstance(option.type, click.Choice)
    assert list(option.type.choices) == [stage.value for stage in Stage]


def test_help_mentions_the_man_page_and_completion() -> None:
    assert "man configdb-sync" in get_help()
    assert 'eval "$(_CONFIGDB_SYNC_COMPLETE=bash_source configdb-sync)"' in get_help()

"""Writes the man page configdb-sync(1) and the completion for bash, both made from the commands themselves."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import click

from configdb_sync import __version__
from configdb_sync.cli.help import GENERAL_HEADING, DocumentedCommand, GroupedOption
from configdb_sync.cli.main import COMMANDS, cli
from configdb_sync.cli.shell import COMPLETION_VARIABLE, PortableBashComplete
from configdb_sync.common.exit_codes import ExitCode

ROOT = Path(__file__).resolve().parents[2]
PROGRAM_NAME = "configdb-sync"
MAN_PAGE_PATH = Path("man/man1/configdb-sync.1")
COMPLETION_PATH = Path("bash-completion/completions/configdb-sync")
"""Where they lie below /usr/share."""
_SETTING_HEADINGS = ("Run", "ConfigDB", "State and database", "Nailgun", "MCollective", GENERAL_HEADING)
_FILES = {
    "/etc/configdb-sync/settings.yaml": "the settings, mode 0600; --settings or CONFIGDB_SYNC_SETTINGS name another",
    "/var/lib/configdb-sync": "root's state directory: databases, tokens, keys, locks; mode 0700",
    "~/.local/state/configdb-sync": "that of other users",
}
_VARIABLES = {
    "CONFIGDB_SYNC_<NAME>": "the setting of that name, such as CONFIGDB_SYNC_STATE",
    "OS_*": "the login to Keystone, as OpenStack's clients have it",
    "NO_COLOR": "any value: no colours",
}


def escape_troff(text: str) -> str:
    """Return a text as troff shows it: each line by itself, nothing in it a request."""
    shown = (
        text.replace("\\", "\\e").replace("-", "\\-").replace("'", "\\(aq").replace("`", "\\(ga").replace("^", "\\(ha")
    )
    return "\n".join(f"\\&{line}" if line.startswith(".") else line for line in shown.replace("~", "\\(ti").split("\n"))


def render_page() -> str:
    """Return the man page."""
    return "\n".join(_render_lines()) + "\n"


def _render_lines() -> Iterator[str]:
    yield f'.TH {PROGRAM_NAME.upper()} 1 "" "{PROGRAM_NAME} {__version__}" "User Commands"'
    about = _get_summary(cli).rstrip(".")
    yield from (".SH NAME", f"{PROGRAM_NAME} \\- {escape_troff(about[0].lower() + about[1:])}")
    yield from (
        ".SH SYNOPSIS",
        f".B {escape_troff(PROGRAM_NAME)}",
        "[\\fIOPTIONS\\fR] \\fICOMMAND\\fR [\\fIARGUMENTS\\fR]",
    )
    yield ".SH DESCRIPTION"
    for heading, commands in COMMANDS.items():
        yield f".SS {escape_troff(heading)}"
        for name, (_, text) in commands.items():
            yield from _render_item(name, text)
    yield ".SH OPTIONS OF ALL COMMANDS"
    yield from _render_options(
        cli, [one for one in cli.get_params(click.Context(cli)) if isinstance(one, click.Option)]
    )
    settings: dict[str, dict[str, click.Option]] = {heading: {} for heading in _SETTING_HEADINGS}
    yield ".SH COMMANDS"
    for name, command in cli.load_commands().items():
        yield from _render_command((name,), command, settings)
    yield ".SH SETTINGS"
    yield escape_troff("Each is also a line of the settings file and a variable. Not every command has each of them.")
    for heading, options in settings.items():
        yield f".SS {escape_troff(heading)}"
        yield from _render_options(cli, [*options.values()])
    for heading, items in (("ENVIRONMENT", _VARIABLES), ("FILES", _FILES)):
        yield f".SH {heading}"
        for name, text in items.items():
            yield from _render_item(name, text)
    yield from (".SH EXIT STATUS", escape_troff("docs/operations.md says what to do for each."))
    for code in ExitCode:
        yield from _render_item(str(int(code)), code.name)


def _render_command(
    path: tuple[str, ...], command: click.Command, settings: dict[str, dict[str, click.Option]]
) -> Iterator[str]:
    context = click.Context(command, info_name=" ".join((PROGRAM_NAME, *path)))
    if isinstance(command, click.Group):
        for name in command.list_commands(context):
            found = command.get_command(context, name)
            assert found is not None
            yield from _render_command((*path, name), found, settings)
        return
    yield f".SS {escape_troff(' '.join(path))}"
    yield from (
        f".B {escape_troff(' '.join((PROGRAM_NAME, *path)))}",
        escape_troff(" ".join(command.collect_usage_pieces(context))),
    )
    for part in (command.help or "").split("\n\n"):
        yield from (".PP", escape_troff(" ".join(part.split())))
    own = []
    for one in command.params:
        if not isinstance(one, click.Option) or not one.expose_value:
            continue  # those of all commands
        if isinstance(one, GroupedOption) and one.heading in settings:
            settings[one.heading].setdefault(one.opts[0], one)
        else:
            own.append(one)
    yield from _render_options(command, own)
    if isinstance(command, DocumentedCommand):
        yield from (".PP", "Example:", ".PP", ".nf", escape_troff(command.example), ".fi")


def _render_options(command: click.Command, options: Sequence[click.Option]) -> Iterator[str]:
    context = click.Context(command)
    for one in options:
        record = one.get_help_record(context)
        if record is not None:
            yield from _render_item(*record)


def _render_item(name: str, text: str) -> Iterator[str]:
    yield from (".TP", f"\\fB{escape_troff(name)}\\fR", escape_troff(" ".join(text.split())))


def _get_summary(command: click.Command) -> str:
    return (command.help or "").splitlines()[0]


def write(directory: Path) -> None:
    """Write both files below ``directory``, which stands for /usr/share."""
    completion = PortableBashComplete(cli, {}, PROGRAM_NAME, COMPLETION_VARIABLE).source()
    for path, text in ((MAN_PAGE_PATH, render_page()), (COMPLETION_PATH, completion)):
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).write_text(text, encoding="utf-8")


def main() -> int:
    directory = Path(sys.argv[1]) if len(sys.argv) > 1 else ROOT / "dist/share"
    write(directory)
    print(f"{directory / MAN_PAGE_PATH}\n{directory / COMPLETION_PATH}")
    return 0


if __name__ == "__main__":
    sys.exit(main())

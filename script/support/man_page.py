"""Generate the man page configdb-sync(1) and the bash completion script from the commands."""

import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import click

from configdb_sync import __version__
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.cli.help import (
    DocumentedCommand,
    collect_shared_options,
    is_shared_option,
    list_options,
    walk_commands,
)
from configdb_sync.cli.main import COMMANDS, cli
from configdb_sync.cli.shell import COMPLETION_VARIABLE, PortableBashComplete

ROOT = Path(__file__).resolve().parents[2]
PROGRAM_NAME = "configdb-sync"
MAN_PAGE_PATH = Path("man/man1/configdb-sync.1")
COMPLETION_PATH = Path("bash-completion/completions/configdb-sync")
"""Both paths are relative to /usr/share."""
_FILES = {
    "/etc/configdb-sync/settings.yaml": "The default settings file, mode 0600.",
    "/var/lib/configdb-sync": "The state directory of root, mode 0700: databases, tokens, keys and locks.",
    "~/.local/state/configdb-sync": "The state directory of other users.",
}
_VARIABLES = {
    "CONFIGDB_SYNC_<NAME>": "Provides the value of the setting NAME, for example CONFIGDB_SYNC_STATE.",
    "CONFIGDB_SYNC_SETTINGS": "The path of the settings file, like --settings.",
    "OS_*": "Keystone credentials, as for the OpenStack clients.",
    "NO_COLOR": "Disables colors if it is not empty.",
}


def escape_troff(text: str) -> str:
    """Escape text so that troff prints it literally and treats no line as a request."""
    escaped = (
        text.replace("\\", "\\e").replace("-", "\\-").replace("'", "\\(aq").replace("`", "\\(ga").replace("^", "\\(ha")
    )
    return "\n".join(
        f"\\&{line}" if line.startswith(".") else line for line in escaped.replace("~", "\\(ti").split("\n")
    )


def render_page() -> str:
    """Return the man page."""
    return "\n".join(_render_lines()) + "\n"


def _render_lines() -> Iterator[str]:
    yield f'.TH {PROGRAM_NAME.upper()} 1 "" "{PROGRAM_NAME} {__version__}" "User Commands"'
    summary = _get_summary(cli).rstrip(".")
    yield from (".SH NAME", f"{PROGRAM_NAME} \\- {escape_troff(summary[0].lower() + summary[1:])}")
    yield from (
        ".SH SYNOPSIS",
        f".B {escape_troff(PROGRAM_NAME)}",
        "[\\fIOPTIONS\\fR] \\fICOMMAND\\fR [\\fIARGUMENTS\\fR]",
    )
    yield ".SH DESCRIPTION"
    for heading, commands in COMMANDS.items():
        yield f".SS {escape_troff(heading)}"
        for name, (_, text) in commands.items():
            yield from _render_definition(name, text)
    yield ".SH OPTIONS OF ALL COMMANDS"
    yield from _render_options(
        cli,
        [
            parameter
            for parameter in cli.get_params(click.Context(cli, **cli.context_settings))
            if isinstance(parameter, click.Option)
        ],
    )
    yield ".SH COMMANDS"
    for path, command in walk_commands(cli):
        if not isinstance(command, click.Group):
            yield from _render_command(path, command)
    yield ".SH SETTINGS"
    yield escape_troff(
        "Each setting can also be set in the settings file or in an environment variable."
        " A command accepts only the settings that it uses."
    )
    for heading, options in collect_shared_options(cli).items():
        yield f".SS {escape_troff(heading)}"
        yield from _render_options(cli, [option for option in options.values() if option.expose_value])
    for heading, items in (("ENVIRONMENT", _VARIABLES), ("FILES", _FILES)):
        yield f".SH {heading}"
        for name, text in items.items():
            yield from _render_definition(name, text)
    yield from (".SH EXIT STATUS", escape_troff("The documentation explains how to handle each code."))
    for code in ExitCode:
        yield from _render_definition(str(int(code)), code.name)


def _render_command(path: tuple[str, ...], command: click.Command) -> Iterator[str]:
    """Yield the troff lines for a command. Shared options are omitted."""
    context = click.Context(command, info_name=" ".join((PROGRAM_NAME, *path)))
    yield f".SS {escape_troff(' '.join(path))}"
    yield from (
        f".B {escape_troff(' '.join((PROGRAM_NAME, *path)))}",
        escape_troff(" ".join(command.collect_usage_pieces(context))),
    )
    for paragraph in (command.help or "").split("\n\n"):
        yield from (".PP", escape_troff(" ".join(paragraph.split())))
    command_options = [option for option in list_options(command) if not is_shared_option(option)]
    yield from _render_options(command, command_options)
    if isinstance(command, DocumentedCommand):
        yield from (".PP", "Example:", ".PP", ".nf", escape_troff(command.example), ".fi")


def _render_options(command: click.Command, options: Sequence[click.Option]) -> Iterator[str]:
    context = click.Context(command)
    for parameter in options:
        help_record = parameter.get_help_record(context)
        if help_record is not None:
            yield from _render_definition(*help_record)


def _render_definition(term: str, description: str) -> Iterator[str]:
    """Yield the troff lines for a bold term with an indented description."""
    yield from (".TP", f"\\fB{escape_troff(term)}\\fR", escape_troff(" ".join(description.split())))


def _get_summary(command: click.Command) -> str:
    return (command.help or "").splitlines()[0]


def write(directory: Path) -> None:
    """Write the man page and the completion script under ``directory``, laid out as in /usr/share."""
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

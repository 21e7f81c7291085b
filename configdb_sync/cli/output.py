"""Print messages and values safely, wrapped to the width of the terminal, and ask for confirmation."""

import contextlib
import logging
import os
import re
import sys
import textwrap
from collections.abc import Iterable
from typing import TextIO

import click

from configdb_sync.basics.common.masking import contains_mask
from configdb_sync.basics.common.wording import Note, sanitize_line
from configdb_sync.cli.help import add_options_to_suggestions, is_quiet
from configdb_sync.errors import SettingsError

_DEFAULT_WIDTH = 80
_PROTECTED_SPACE = "\0"
_UNBREAKABLE_TEXT = re.compile(
    r"""
    `[^`]*`                                 # a command
    | (?<=\.)"[^"]*" | "[^"]*"(?=[.:])      # a quoted segment of a key
    | <masked\ \w+>
    | ^[-+~]\ \S                            # the sign of a change, with its key
    """,
    re.VERBOSE,
)
_CONTROL_CHARACTER = re.compile(r"(?!\r?\n|\t)[\x00-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")
"""Matches control characters, including Unicode text direction controls, but not line breaks or tabs."""
_SIGN_COLORS = {"+": "green", "-": "red", "~": "yellow"}
_CHANGE_LINE = re.compile(r" {4}\s*(?P<sign>[-+~]) ")


def wrap_text(text: str, width: int, *, indent: str | None = None) -> list[str]:
    """Wrap one line of text. Paths, URLs, keys and backticked commands are never split, so that they can be copied.

    ``indent`` precedes the continuation lines. By default, they are indented four spaces more than the first.
    """
    if len(text) <= width:
        return [text]
    body = text.lstrip(" ")
    leading_spaces = text.removesuffix(body)
    lines = textwrap.wrap(
        _UNBREAKABLE_TEXT.sub(lambda match: match[0].replace(" ", _PROTECTED_SPACE), body),
        width,
        initial_indent=leading_spaces,
        subsequent_indent=f"{leading_spaces}    " if indent is None else indent,
        break_long_words=False,
        break_on_hyphens=False,
    )
    return [line.replace(_PROTECTED_SPACE, " ") for line in lines]


def get_terminal_width(stream: TextIO) -> int | None:
    """Return the terminal width, or None if the stream is not a terminal. ``COLUMNS`` overrides the width."""
    if not stream.isatty():
        return None
    # shutil.get_terminal_size only checks standard output, which may be redirected while standard error is a terminal.
    with contextlib.suppress(OSError, ValueError):
        return max(int(os.environ.get("COLUMNS") or os.get_terminal_size(stream.fileno()).columns), 0) or _DEFAULT_WIDTH
    return _DEFAULT_WIDTH


def show_message(text: str, *, err: bool = False, indent: str | None = None, color: str | None = None) -> None:
    """Print a message, wrapping it if the output is a terminal.

    Messages in a pipe or a log are not wrapped, so that grep finds them. Control characters are escaped, because names
    and values from a node could contain terminal escape sequences. Options such as ``--env`` are added to suggested
    commands here, so that callers cannot forget to add them.
    """
    text = _escape_control_characters(add_options_to_suggestions(text))
    width = get_terminal_width(sys.stderr if err else sys.stdout)
    if width is not None:
        text = "\n".join(part for line in text.split("\n") for part in wrap_text(line, width, indent=indent))
    click.echo(click.style(text, fg=color) if color else text, err=err)


def show_data(text: str, *, newline: bool = True) -> None:
    """Print a value or a file's contents. Control characters are escaped only if the output is a terminal."""
    # Without color=True, click would strip escape sequences from the data.
    click.echo(_escape_control_characters(text) if _is_terminal() else text, nl=newline, color=True)


def _is_terminal() -> bool:
    return sys.stdout.isatty()


def _escape_control_characters(text: str) -> str:
    return _CONTROL_CHARACTER.sub(lambda match: sanitize_line(match[0]), text)


def show_error(message: str) -> None:
    """Print an error on standard error, after the program's name."""
    show_message(f"configdb-sync: {message}", err=True)


def show_lines(lines: Iterable[str], *, err: bool = False, color: bool = True) -> None:
    """Print each line as a message. On a terminal, indented lines that start with ``+``, ``-`` or ``~`` are colored."""
    for line in lines:
        match = _CHANGE_LINE.match(line) if color else None
        show_message(line, err=err, color=_SIGN_COLORS[match["sign"]] if match else None)


def show_escaped_lines(lines: Iterable[str], *, err: bool = False) -> None:
    """Like ``show_lines``, but escape embedded line breaks. With ``--quiet``, ``Note`` lines are omitted."""
    visible_lines = (line for line in lines if not (isinstance(line, Note) and is_quiet()))
    show_lines(map(sanitize_line, visible_lines), err=err)


def show_note(text: str) -> None:
    """Print a note on standard error, unless ``--quiet`` was given."""
    if not is_quiet():
        show_message(text, err=True)


def show_notes(notes: Iterable[str]) -> None:
    """Print each distinct note, with control characters escaped."""
    for note in dict.fromkeys(notes):
        show_note(sanitize_line(note))


def show_masking_note(printed_values: object, *, is_bare_value: bool = False) -> None:
    """Print a note if the output contains masked secrets.

    If the output is just a value (``is_bare_value``), the note is printed even with ``--quiet``, because a script could
    mistake the mask for the secret.
    """
    if contains_mask(printed_values) and (is_bare_value or not is_quiet()):
        show_message("Secrets are masked. Add --show-secrets to see them.", err=True)


def set_log_run_id(run_id: str) -> None:
    """Add the ID of the run or service to every log line. With ``--debug``, also add the time."""
    time_format = "%(asctime)s " if logging.getLogger(__name__).isEnabledFor(logging.DEBUG) else ""
    for handler in logging.getLogger().handlers:
        if type(handler) is logging.StreamHandler:
            handler.setFormatter(logging.Formatter(f"{time_format}%(levelname)s {run_id} %(name)s: %(message)s"))


def ask_for_confirmation(question: str, *, yes: bool) -> bool:
    """Ask the user a yes/no question, or return True immediately if ``yes`` is set.

    Raises ``SettingsError`` if an answer is needed but standard input is not a terminal.
    """
    if not (yes or _is_interactive()):
        raise SettingsError("there is no terminal to ask for confirmation", hint="give --dry-run or --yes")
    return yes or click.confirm(question, err=True)


def _is_interactive() -> bool:
    return sys.stdin.isatty()

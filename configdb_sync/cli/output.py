"""Print messages, JSON and progress, and write output files.

A command runs to completion even if its output pipe is closed. For example, ``plan`` returns its normal exit code in
``configdb-sync plan | head -1``, and a sync continues if its log is closed. Progress is written to standard error.
"""

from __future__ import annotations

import contextlib
import io
import json
import logging
import os
import re
import select
import sys
import textwrap
from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self, TextIO, TypeVar

import click
import msgspec

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.hints import add_environment_to_fields
from configdb_sync.basics.common.jsonvalues import OUTPUT_VERSION
from configdb_sync.basics.common.masking import contains_mask
from configdb_sync.basics.common.names import Note, sanitize_line
from configdb_sync.basics.common.private_files import write_file_atomically
from configdb_sync.cli.help import add_options_to_suggestions, is_quiet
from configdb_sync.configdb.client import typed
from configdb_sync.errors import SettingsError

if TYPE_CHECKING:
    from configdb_sync.core.sync.report.progress import ProgressListener

F = TypeVar("F", bound=Callable[..., Any])

DATA_FORMATS = ("json", "yaml")
SHORT_RUN_ID_LENGTH = 12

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


class FormatOption(click.Option):
    """The ``--format`` option. It stores the command's output type, which ``cli.schema`` converts to a schema."""

    def __init__(self, *args: Any, output_type: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.output_type = output_type


def output_option(output_type: Any, *, formats: Sequence[str] = ("text", *DATA_FORMATS)) -> Callable[[F], F]:
    """Add ``--format`` to a command, which receives it as ``output_format``. The first format is the default.

    ``output_type`` is the ``msgspec.Struct`` or dataclass that the command passes to ``show_json``, or a union of them.
    """
    return click.option(
        "--format",
        "-f",
        "-o",
        "output_format",
        cls=FormatOption,
        output_type=output_type,
        type=click.Choice(formats),
        default=formats[0],
        show_default=True,
        help="Output format.",
    )


def show_json(output: Any, output_format: str = "json") -> None:
    """Print a command's output as a JSON or YAML object, with the ``version`` of the output format."""
    click.echo(format_json(output, output_format))


def show_json_with_hints(output: Any, environment_id: int | None, output_format: str = "json") -> None:
    """Print the output like ``show_json``. If a message in it suggests a command, add ``--env`` to that command."""
    show_json(add_environment_to_fields(msgspec.to_builtins(output), environment_id), output_format)


def format_json(output: Any, output_format: str = "json") -> str:
    """Return the text that ``show_json`` prints."""
    fields = {"version": OUTPUT_VERSION, **msgspec.to_builtins(output)}
    return typed.render_value(fields, "yaml") if output_format == "yaml" else json.dumps(fields, indent=2)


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


def write_output_file(path: Path, text: str, flag: str, *, mode: int = 0o600) -> None:
    """Write an output file atomically.

    Raises ``SettingsError`` on failure. The error mentions ``flag``, the option that specified the path.
    """
    try:
        write_file_atomically(path.absolute(), text, mode)
    except OSError as error:
        raise SettingsError(f"cannot write {path}: {error.strerror}", hint=f"give another file with {flag}") from error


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


PROGRESS_INTERVAL_SECONDS = 10.0


class LineProgress:
    """Reports progress as plain lines, for logs.

    Nothing is printed for a run that is shorter than ``PROGRESS_INTERVAL_SECONDS``.
    """

    def __init__(self) -> None:
        self._quiet = is_quiet()
        self._clock = SystemClock()
        self._is_uneventful = True
        self.on_start(0)

    def on_start(self, node_count: int) -> None:
        """Reset the progress for a run that processes ``node_count`` nodes."""
        self._node_count, self._done_count, self._last_line_time = node_count, 0, self._clock.monotonic()

    def on_node_done(self, node_id: str, problem_count: int, *, has_changes: bool) -> None:
        """Count a finished node. Nothing is printed until a node reports changes or problems."""
        self._done_count += 1
        self._is_uneventful = self._is_uneventful and not problem_count and not has_changes
        if self._quiet or self._is_uneventful:
            return
        if self._clock.monotonic() - self._last_line_time >= PROGRESS_INTERVAL_SECONDS:
            self._last_line_time = self._clock.monotonic()
            print(f"{self._done_count} of {self._node_count} nodes done", file=sys.stderr)


def set_log_run_id(run_id: str) -> None:
    """Add the ID of the run or service to every log line. With ``--debug``, also add the time."""
    time_format = "%(asctime)s " if logging.getLogger(__name__).isEnabledFor(logging.DEBUG) else ""
    for handler in logging.getLogger().handlers:
        if type(handler) is logging.StreamHandler:
            handler.setFormatter(logging.Formatter(f"{time_format}%(levelname)s {run_id} %(name)s: %(message)s"))


def create_progress() -> AbstractContextManager[ProgressListener]:
    """Return a progress reporter: a bar if standard error is a terminal, and plain lines otherwise.

    With ``--quiet``, the reporter prints nothing.
    """
    return BarProgress() if can_show_bar() else contextlib.nullcontext(LineProgress())


def can_show_bar() -> bool:
    """Return whether to show a progress bar.

    The bar is hidden with ``--quiet``, if standard error is not a terminal, or if ``TERM`` is unset or ``dumb``.
    """
    return not is_quiet() and sys.stderr.isatty() and os.environ.get("TERM", "dumb") != "dumb"


class BarProgress:
    """Reports progress as a bar on a terminal."""

    def __init__(self) -> None:
        # Deferred: most runs have no terminal, and loading rich takes longer than a small run.
        from rich import console, progress

        self._bar = progress.Progress(
            progress.TextColumn("{task.description}"),
            progress.BarColumn(),
            progress.MofNCompleteColumn(),
            progress.TimeElapsedColumn(),
            console=console.Console(stderr=True),
            transient=True,
        )
        self._task: Any = None
        self._failed_count = 0

    def __enter__(self) -> Self:
        self._bar.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._bar.stop()

    def on_start(self, node_count: int) -> None:
        """Show an empty bar with a total of ``node_count`` nodes."""
        if self._task is not None:
            self._bar.remove_task(self._task)
        self._task = self._bar.add_task("nodes", total=node_count)

    def on_node_done(self, node_id: str, problem_count: int, *, has_changes: bool) -> None:
        """Advance the bar."""
        self._failed_count += bool(problem_count)
        if self._task is not None:
            suffix = f" ({self._failed_count} with problems)" if self._failed_count else ""
            self._bar.update(self._task, advance=1, description=f"nodes{suffix}")

    def show(self, description: str, done_count: int, total_count: int) -> None:
        """Set the bar's description and counts directly, for operations other than a sync."""
        if self._task is None:
            self._task = self._bar.add_task(description)
        self._bar.update(self._task, description=description, completed=done_count, total=total_count)


class GuardedStream(io.RawIOBase):
    """An output stream for a file descriptor. After a write fails, all further output is discarded.

    If ``raise_errors`` is true, the failed write raises ``SettingsError``. A broken pipe never raises an error, so that
    a command still finishes when its output is piped to ``head``.
    """

    def __init__(self, descriptor: int, *, raise_errors: bool) -> None:
        super().__init__()
        self._descriptor = descriptor
        self._raise_errors = raise_errors
        self._has_failed = False

    def fileno(self) -> int:
        """Return the descriptor."""
        return self._descriptor

    def isatty(self) -> bool:
        """Return whether the stream is a terminal."""
        return os.isatty(self._descriptor)

    def writable(self) -> bool:
        """Return True."""
        return True

    def write(self, data: Any, /) -> int:
        """Write as much as possible and return the number of bytes. Blocks until the descriptor is ready."""
        while not self._has_failed:
            try:
                return os.write(self._descriptor, data)
            except BlockingIOError:
                select.select((), (self._descriptor,), ())
            except OSError as error:
                self._has_failed = True
                if self._raise_errors and not isinstance(error, BrokenPipeError):
                    raise SettingsError(
                        f"cannot write the output: {error.strerror}", hint="redirect the output to another file"
                    ) from None
        return len(data)


def guard_standard_streams() -> None:
    """Wrap ``sys.stdout`` and ``sys.stderr`` in ``GuardedStream``, so that a closed pipe does not stop the command.

    A stream that other code has already replaced, for example to capture the output, is left unchanged.
    """
    for descriptor in (0, 1, 2):
        # Reopen closed descriptors. Otherwise, a database could be opened as descriptor 1, and output would corrupt it.
        with contextlib.suppress(OSError):
            os.fstat(descriptor)
            continue
        os.set_inheritable(os.open(os.devnull, os.O_RDWR), True)
    if sys.stdin is None:
        sys.stdin = open(0, encoding="utf-8", closefd=False)  # noqa: SIM115
    if sys.stdout is sys.__stdout__:
        sys.stdout = _guard_stream(sys.__stdout__, 1, raise_errors=True)
    if sys.stderr is sys.__stderr__:
        sys.stderr = _guard_stream(sys.__stderr__, 2, raise_errors=False)


def _guard_stream(stream: TextIO | None, descriptor: int, *, raise_errors: bool) -> TextIO:
    """Return a text stream that writes to the descriptor through ``GuardedStream``, with the settings of ``stream``."""
    encoding, line_buffering = "utf-8", True
    if isinstance(stream, io.TextIOWrapper):
        stream.flush()
        # With PYTHONUNBUFFERED, line_buffering is off. Turn it on, or progress would only appear at the end.
        encoding, line_buffering = stream.encoding, stream.line_buffering or stream.write_through
    # Escape undecodable file names, and characters that cannot be encoded, instead of raising an error.
    return io.TextIOWrapper(
        io.BufferedWriter(GuardedStream(descriptor, raise_errors=raise_errors)),
        encoding=encoding,
        errors="backslashreplace",
        line_buffering=line_buffering,
    )


def ask_for_confirmation(question: str, *, yes: bool) -> bool:
    """Ask the user a yes/no question, or return True immediately if ``yes`` is set.

    Raises ``SettingsError`` if an answer is needed but standard input is not a terminal.
    """
    if not (yes or _is_interactive()):
        raise SettingsError("there is no terminal to ask for confirmation", hint="give --dry-run or --yes")
    return yes or click.confirm(question, err=True)


def _is_interactive() -> bool:
    return sys.stdin.isatty()

"""Remove quoted input from library error messages and tracebacks, because it may contain secrets.

The ``masking`` module relies on the structure of valid data to find secrets. That is impossible for invalid data, so
this module removes the input entirely.
"""

import difflib
import logging
import re
import sys
import threading
import traceback
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from configdb_sync.errors import ConfigDBSyncError

_WORDS = re.compile(r"[A-Z]?[a-z_-]{1,60}|[A-Z_-]{1,60}")
_MIN_SIMILARITY = 0.75
_QUOTING_VALIDATION_ERROR = re.compile(
    r"(?P<problem>Object contains unknown field|Invalid enum value|Invalid value) "
    r"(?P<input>.*?)(?P<location> - at `\$[^`]*`)?",
    re.DOTALL,
)
_RUBY_STRING = re.compile(r'"(?:[^"\\]|\\.)*+"?|(?<=unexpected token at ).*', re.DOTALL)
_DATABASE_DRIVERS = frozenset({"sqlite3", "psycopg"})


def is_misspelling(name: object, valid_names: Iterable[str]) -> bool:
    """Return whether an unknown key resembles a valid name, and is therefore safe to show in an error message.

    Other unknown keys may be fragments of a secret. For example, YAML parses ``cd`` in ``{password: ab,cd}`` as a key.
    """
    if not isinstance(name, str) or not _WORDS.fullmatch(name):
        return False
    return bool(difflib.get_close_matches(name.lower(), list(valid_names), cutoff=_MIN_SIMILARITY))


def describe_validation_error(error: Exception, field_names: Iterable[str] = ()) -> str:
    """Return the message of a ``msgspec.ValidationError`` with the quoted input removed.

    The input is kept only if it is a misspelling of one of the ``field_names``.
    """
    text = str(error)
    match = _QUOTING_VALIDATION_ERROR.fullmatch(text)
    if match is not None and not is_misspelling(match["input"].strip("`"), field_names):
        text = match["problem"] + (match["location"] or "")
    # Backticks mark parameter names in our messages, but msgspec puts them around types and fields.
    return text.replace("`", "'")


def redact_ruby_strings(message: str) -> str:
    """Remove quoted strings and JSON text from a Ruby error message that was received from a node."""
    return _RUBY_STRING.sub('"..."', message)


def format_traceback(error: BaseException) -> str:
    """Format an exception and its causes as Python does, but omit exception messages that may quote input."""
    chain: list[BaseException] = []
    cause: BaseException | None = error
    while cause is not None and not any(cause is seen for seen in chain):
        chain.append(cause)
        cause = cause.__cause__ or (None if cause.__suppress_context__ else cause.__context__)
    return "\n\nThat caused the following exception:\n\n".join(
        "".join(["Traceback (most recent call last):\n", *traceback.format_tb(link.__traceback__)])
        + describe_exception(link)
        for link in reversed(chain)
    )


def describe_exception(error: BaseException) -> str:
    """Return the exception's type name and, if it is safe to show, the exception's message.

    The message is included only for exception types that never quote their input, which could contain secrets.
    """
    name = type(error).__name__
    if isinstance(error, ConfigDBSyncError | ImportError) or (isinstance(error, OSError) and error.errno):
        return f"{name}: {error}"
    if type(error).__module__.partition(".")[0] in _DATABASE_DRIVERS:
        first_line, _, _ = str(error).partition("\n")  # The other lines may quote the row.
        return f"{name}: {first_line}"
    return f"{name} (the message is not shown, because it may contain a secret)"


def locate_exception(error: BaseException) -> str:
    """Return a raised exception's type and location, such as ``KeyError in run.py, line 12``, without its message."""
    frame = traceback.extract_tb(error.__traceback__)[-1]
    return f"{type(error).__name__} in {Path(frame.filename).name}, line {frame.lineno}"


def redact_tracebacks() -> None:
    """Make this process use ``format_traceback`` for uncaught exceptions and in the log records of all libraries."""
    create_record = logging.getLogRecordFactory()

    def create_redacted_record(*args: Any, **kwargs: Any) -> logging.LogRecord:
        record = create_record(*args, **kwargs)
        if record.exc_info and record.exc_info[1] is not None:
            record.exc_text, record.exc_info = format_traceback(record.exc_info[1]), None
        return record

    def print_traceback(error: BaseException | None) -> None:
        if error is not None and not isinstance(error, SystemExit):
            sys.stderr.write(f"{format_traceback(error)}\n")

    logging.setLogRecordFactory(create_redacted_record)
    sys.excepthook = lambda _type, error, _traceback: print_traceback(error)
    threading.excepthook = lambda arguments: print_traceback(arguments.exc_value)

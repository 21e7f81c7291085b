"""Keeps the input of libraries out of error messages and tracebacks, because it may be a secret (U3).

``masking`` hides the secrets in valid data. Invalid data has no structure that says which part is secret.
"""

from __future__ import annotations

import difflib
import logging
import re
import sys
import threading
import traceback
from collections.abc import Iterable
from typing import Any

from configdb_sync.errors import ConfigDBSyncError

_WORDS = re.compile(r"[a-z_-]{1,60}")
_MIN_SIMILARITY = 0.75
_QUOTING_VALIDATION_ERROR = re.compile(
    r"(?P<problem>Object contains unknown field|Invalid enum value|Invalid value) "
    r"(?P<input>.*?)(?P<location> - at `\$[^`]*`)?",
    re.DOTALL,
)
_RUBY_STRING = re.compile(r'"(?:[^"\\]|\\.)*+"?|(?<=unexpected token at ).*', re.DOTALL)
_DATABASE_DRIVERS = frozenset({"sqlite3", "psycopg"})


def is_misspelling(name: object, valid_names: Iterable[str]) -> bool:
    """Return whether an unknown key may be shown. Any other may be part of a value, as in ``{password: ab,cd}``."""
    if not isinstance(name, str) or not _WORDS.fullmatch(name):
        return False
    return bool(difflib.get_close_matches(name, list(valid_names), cutoff=_MIN_SIMILARITY))


def describe_validation_error(error: Exception, field_names: Iterable[str] = ()) -> str:
    """Return the message of a ``msgspec.ValidationError`` without its input, except a misspelled field name."""
    text = str(error)
    match = _QUOTING_VALIDATION_ERROR.fullmatch(text)
    if match is not None and not is_misspelling(match["input"].strip("`"), field_names):
        text = match["problem"] + (match["location"] or "")
    # Backticks mark parameter names in our messages, but msgspec puts them around types and fields.
    return text.replace("`", "'")


def redact_ruby_strings(message: str) -> str:
    """Return an error message of a Ruby program on a node without the strings and the JSON text that it quotes."""
    return _RUBY_STRING.sub('"..."', message)


def format_traceback(error: BaseException) -> str:
    """Format an exception and its causes like Python does, but with only the messages that quote no input."""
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
    """Return the type of an exception, with its message if exceptions of that type quote no input."""
    name = type(error).__name__
    if isinstance(error, ConfigDBSyncError | ImportError) or (isinstance(error, OSError) and error.errno):
        return f"{name}: {error}"
    if type(error).__module__.partition(".")[0] in _DATABASE_DRIVERS:
        first_line, _, _ = str(error).partition("\n")  # The other lines may quote the row.
        return f"{name}: {first_line}"
    return f"{name} (the message is not shown, because it may contain a secret)"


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

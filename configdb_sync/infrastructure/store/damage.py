"""Distinguish a damaged database from a database that is only unavailable.

Retrying helps during an outage, but not if the database is damaged. This module builds all errors about damaged
databases.
"""

import contextlib
import os
import sqlite3
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import sqlalchemy as sa

from configdb_sync.errors import DamagedStateError

_CORRUPT = "its contents are corrupt"
_WRONG_TABLES = "its tables do not match its schema version"

_REASONS_BY_SQLITE_CODE = {
    sqlite3.SQLITE_CORRUPT: _CORRUPT,
    sqlite3.SQLITE_NOTADB: "the file is not a database",
}
_REASONS_BY_SQLITE_MESSAGE = {
    "no such table": _WRONG_TABLES,
    "no such column": _WRONG_TABLES,
    "has no column named": _WRONG_TABLES,
    "already exists": _WRONG_TABLES,
    "unsupported file format": _CORRUPT,
    "Could not decode to UTF-8": _CORRUPT,
}
"""The kinds of damage that must be recognized by the error message, because SQLite has no error codes for them."""
_REASONS_BY_SQLSTATE = {
    "XX001": _CORRUPT,
    "XX002": _CORRUPT,
    "58P01": "one of its files is missing",
    "42P01": _WRONG_TABLES,
    "42P07": _WRONG_TABLES,
    "42703": _WRONG_TABLES,
}


@dataclass(eq=False)
class DamagedDatabaseError(DamagedStateError):
    """A database is damaged. ``reason`` describes the damage, and is also included in the message."""

    reason: str = field(kw_only=True)


def build_damage_error(url: sa.URL, description: str, reason: str) -> DamagedDatabaseError:
    """Return the error for a damaged database, with the database's location and a recovery hint."""
    if url.get_backend_name() == "sqlite":
        location = url.database or ""
        hint = (
            "restore a backup with `configdb-sync admin restore FILE --replace`; without a backup, move"
            f" {Path(location).name}* to another directory to start with an empty database"
        )
    else:
        location = url.set(drivername=url.get_backend_name(), query={}).render_as_string(hide_password=True)
        hint = "restore a backup into a new database with pg_restore"
    return DamagedDatabaseError(f"{description} {location} is damaged: {reason}", hint=hint, reason=reason)


def describe_damage(url: sa.URL, error: BaseException) -> str | None:
    """Describe the database damage that a driver error indicates, or return None if the error has another cause.

    The description never includes the driver's message, which may quote stored data.
    """
    if isinstance(error, UnicodeDecodeError):  # SQLite's own message quoted the corrupt bytes
        return _CORRUPT
    if not isinstance(error, sqlite3.DatabaseError):
        return _REASONS_BY_SQLSTATE.get(getattr(error, "sqlstate", None) or "")
    code = getattr(error, "sqlite_errorcode", sqlite3.SQLITE_ERROR)
    if code == sqlite3.SQLITE_READONLY and _has_write_access(Path(url.database or "")):
        return "its header forbids writing"
    if code == sqlite3.SQLITE_ERROR:
        return next((reason for text, reason in _REASONS_BY_SQLITE_MESSAGE.items() if text in str(error)), None)
    return _REASONS_BY_SQLITE_CODE.get(code & 0xFF)  # the low byte is the primary code


def _has_write_access(path: Path) -> bool:
    """Return whether this user may write an SQLite database, its directory and its other files."""
    return all(os.access(file, os.W_OK) for file in (path, path.parent, *path.parent.glob(f"{path.name}-*")))


@contextlib.contextmanager
def detect_damage(url: sa.URL, description: str) -> Iterator[None]:
    """Convert driver errors that indicate damage to ``DamagedDatabaseError``. Other errors propagate."""
    try:
        yield
    except Exception as error:
        if (reason := describe_damage(url, error)) is None:
            raise
        raise build_damage_error(url, description, reason) from None

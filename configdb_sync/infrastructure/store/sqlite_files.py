"""Create SQLite database files, and detect a database that has been deleted or emptied.

SQLite treats a missing or empty file as a new database, which would hide data loss. This module recognizes two signs of
data loss:

- The database file is empty. configdb-sync never creates an empty database file.
- The database file is missing, but its lock file exists. The lock file shows that there was a database before.
"""

import contextlib
import os
import sqlite3
import tempfile
from pathlib import Path

import sqlalchemy as sa

from configdb_sync.basics.common.paths import exists
from configdb_sync.errors import StateError
from configdb_sync.infrastructure.store.damage import build_damage_error

LOCK_SUFFIX = ".lock"
WAL_SUFFIX = "-wal"
SHARED_MEMORY_SUFFIX = "-shm"
JOURNAL_SUFFIXES = (WAL_SUFFIX, SHARED_MEMORY_SUFFIX, "-journal")
"""The suffixes of the files that SQLite keeps next to a database."""


def add_suffix(path: Path, suffix: str) -> Path:
    """Append ``suffix`` to a database's path, to locate a related file such as its lock file."""
    return Path(f"{path}{suffix}")


def build_sqlite_url(path: Path) -> sa.URL:
    """Return the URL of the SQLite database at ``path``."""
    return sa.URL.create("sqlite", database=str(path))


def has_database(url: sa.URL, description: str) -> bool:
    """Return whether a database has been created. A PostgreSQL database is assumed to exist.

    Raises ``DamagedDatabaseError`` if its file was deleted or emptied, and ``StateError`` if the path is unusable.
    """
    if url.get_backend_name() != "sqlite":
        return True
    path = Path(url.database or "")
    try:
        # The lock and WAL files are created after the database file. Check them first, so that a database that another
        # process is just creating is not reported as missing.
        has_existed = any(exists(add_suffix(path, suffix)) for suffix in (LOCK_SUFFIX, WAL_SUFFIX))
        size = path.stat().st_size if exists(path) else None
    except OSError as error:
        raise _build_path_error(path, description, error) from None
    if size is None and has_existed:
        raise build_damage_error(url, description, "the file is missing")
    if size == 0:
        raise build_damage_error(url, description, "the file is empty")
    return size is not None


def create_database(path: Path, description: str) -> None:
    """Atomically create a database without tables, unless it already exists. Raises ``StateError``."""
    try:
        # The file gets mode 0600, because it will contain passwords. SQLite's other files inherit the mode.
        with tempfile.NamedTemporaryFile(prefix=f".{path.name}.", dir=path.parent) as file:
            with contextlib.closing(sqlite3.connect(file.name, isolation_level=None)) as connection:
                connection.execute("PRAGMA journal_mode=WAL")  # writes the header
            # Closing a file releases this process's locks on it, so do that before any thread can connect.
            file.file.close()
            with contextlib.suppress(FileExistsError):
                os.link(file.name, path)
    except (OSError, sqlite3.Error) as error:
        raise _build_path_error(path, description, error) from None


def _build_path_error(path: Path, description: str, error: OSError | sqlite3.Error) -> StateError:
    reason = error.strerror if isinstance(error, OSError) else error
    return StateError(f"cannot use {description} {path}: {reason}", hint="choose a file in an existing directory")

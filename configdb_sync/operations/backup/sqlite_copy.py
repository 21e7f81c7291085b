"""Copy SQLite databases for backups and restores.

SQLite's online backup API can copy or overwrite a database while other processes use it. However, the API cannot
overwrite a damaged database. A damaged database is therefore locked and replaced as a plain file.
"""

import contextlib
import fcntl
import os
import shutil
import sqlite3
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.paths import exists
from configdb_sync.basics.common.private_files import create_private_file, sync_directory
from configdb_sync.errors import BusyError, StateError
from configdb_sync.infrastructure.store.damage import detect_damage
from configdb_sync.infrastructure.store.engine import BUSY_SECONDS, enable_wal
from configdb_sync.infrastructure.store.sqlite_files import (
    JOURNAL_SUFFIXES,
    SHARED_MEMORY_SUFFIX,
    add_suffix,
    build_sqlite_url,
)


def snapshot_databases(copy_paths_by_source: Mapping[Path, Path]) -> None:
    """Copy databases to new files with mode 0600, as one consistent snapshot.

    Writers are blocked only while the read transactions start. If a sync is running, the snapshot looks as if that sync
    had crashed, and the first sync after a restore recovers in the usual way.

    Raises ``StateError``, ``BusyError`` or ``OSError``.
    """
    with contextlib.ExitStack() as stack:
        readers = {}
        with contextlib.ExitStack() as writers:
            for source in copy_paths_by_source:
                with _convert_errors(source):
                    writers.enter_context(_connect(source)).execute("BEGIN IMMEDIATE")
            for source in copy_paths_by_source:
                with _convert_errors(source):
                    readers[source] = stack.enter_context(_connect(source))
                    readers[source].execute("BEGIN")
                    readers[source].execute("SELECT count(*) FROM sqlite_master").fetchone()
        for source, target in copy_paths_by_source.items():
            target.touch(mode=0o600, exist_ok=False)
            with _convert_errors(source), _connect(target) as copy_connection:
                readers[source].backup(copy_connection)
                # Leave WAL mode, so that the copy is a single file.
                copy_connection.execute("PRAGMA journal_mode=DELETE")


def connect_read_only(path: Path) -> contextlib.closing[sqlite3.Connection]:
    """Open a database that may be damaged. A writable connection would checkpoint the write-ahead log into it."""
    return contextlib.closing(sqlite3.connect(f"{path.absolute().as_uri()}?mode=ro", uri=True, timeout=BUSY_SECONDS))


def has_rows(path: Path, ignored_tables: Collection[str]) -> bool:
    """Return whether a database contains rows outside ``ignored_tables``.

    Returns True if the database cannot be read, because it may still contain data.
    """
    if not exists(path) or not path.stat().st_size:
        return False
    try:
        with connect_read_only(path) as connection:
            tables = connection.execute(
                "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite_%'"
            )
            names = [name.replace('"', '""') for (name,) in tables.fetchall() if name not in ignored_tables]
            queries = (f'SELECT 1 FROM "{name}" LIMIT 1' for name in names)  # noqa: S608  # the names are quoted
            return any(connection.execute(query).fetchone() for query in queries)
    except sqlite3.Error, UnicodeError:
        return True


def overwrite_database(source: Path, target: Path) -> None:
    """Replace the contents of an intact database in one transaction. Raises ``StateError`` or ``BusyError``."""
    with _convert_errors(target), _connect(source) as source_connection, _connect(target) as target_connection:
        enable_wal(target_connection.execute)
        source_connection.backup(target_connection)


@dataclass(frozen=True)
class LockedDatabase:
    """The files of a database that this process has locked exclusively.

    Always access the locked files through ``files``. Opening and closing a second descriptor for a file would release
    its POSIX lock. The methods raise ``OSError`` on failure.
    """

    path: Path
    files: Mapping[Path, IO[bytes]]

    @property
    def has_data(self) -> bool:
        """Whether the database file or one of its journal files is not empty."""
        return any(
            os.fstat(file.fileno()).st_size
            for path, file in self.files.items()
            if path != add_suffix(self.path, SHARED_MEMORY_SUFFIX)
        )

    def copy_to(self, directory: Path) -> None:
        """Copy the database files to a directory, keeping their names and contents."""
        for path, file in self.files.items():
            with create_private_file(directory / path.name) as copy:
                shutil.copyfileobj(file, copy)
        sync_directory(directory)

    def replace_with(self, source: Path) -> None:
        """Replace the locked database with a copy of the database at ``source``.

        The file is rewritten in place, so that a process that is waiting for the lock sees the new database. The file
        is truncated first. An interruption therefore leaves an obviously damaged file, rather than a valid-looking
        database with a stale journal.
        """
        with _convert_errors(source), _connect(source) as connection:
            enable_wal(connection.execute)
        file = self.files[self.path]
        file.seek(0)
        file.truncate()
        os.fsync(file.fileno())
        failpoints.hit("database-emptied")
        for suffix in JOURNAL_SUFFIXES:
            add_suffix(self.path, suffix).unlink(missing_ok=True)
        sync_directory(self.path.parent)
        with source.open("rb") as source_file:
            shutil.copyfileobj(source_file, file)
        file.flush()
        os.fsync(file.fileno())


@contextlib.contextmanager
def lock_database(path: Path) -> Iterator[LockedDatabase]:
    """Lock a database exclusively, even if it is damaged or missing.

    Each SQLite connection holds POSIX locks on the database file and on its shared memory file. Locking both files
    detects a running service even if the database file has been deleted.

    Raises ``BusyError`` if the database is in use, or ``OSError`` if a file cannot be opened.
    """
    path = path.resolve()  # SQLite keeps its other files next to the target of a symlink
    journal_paths = [add_suffix(path, suffix) for suffix in JOURNAL_SUFFIXES]
    with contextlib.ExitStack() as stack:
        files: dict[Path, IO[bytes]] = {}
        for file_path in (*filter(exists, journal_paths), path):
            files[file_path] = stack.enter_context(os.fdopen(os.open(file_path, os.O_CREAT | os.O_RDWR, 0o600), "r+b"))
            try:
                fcntl.lockf(files[file_path], fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError, PermissionError:
                raise BusyError(
                    f"{path} cannot be replaced while another process has it open; nothing was changed",
                    hint="stop the services with `systemctl stop 'configdb-sync-*'`,"
                    " and stop any running configdb-sync command",
                ) from None
        yield LockedDatabase(path, files)


def _connect(path: Path) -> contextlib.closing[sqlite3.Connection]:
    return contextlib.closing(sqlite3.connect(path, timeout=BUSY_SECONDS, isolation_level=None))


@contextlib.contextmanager
def _convert_errors(path: Path) -> Iterator[None]:
    """Convert SQLite errors to ``DamagedDatabaseError``, ``BusyError`` or ``StateError``."""
    try:
        with detect_damage(build_sqlite_url(path), "the database"):
            yield
    except sqlite3.Error as error:
        if error.sqlite_errorcode & 0xFF == sqlite3.SQLITE_BUSY:
            raise BusyError(f"the database {path} is locked by another process", hint="try again later") from None
        raise StateError(f"cannot copy the database {path}: {error}", hint="check its permissions") from None

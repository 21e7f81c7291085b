"""Copies SQLite databases into and out of the state.

SQLite's online backup API copies databases that are being written, and overwrites databases that are being read. It
cannot overwrite a damaged database, which is therefore replaced as a plain file while nobody uses it (R8).
"""

from __future__ import annotations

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

    Writers are only blocked while the read transactions start. The snapshot looks like the state after a crash, which
    the next run recovers from. Raises ``StateError``, ``BusyError`` or ``OSError``.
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


def has_rows(path: Path, ignored_tables: Collection[str]) -> bool:
    """Return whether a database may have a row outside ``ignored_tables``. One that cannot be read may (R8)."""
    if not path.exists() or not path.stat().st_size:
        return False
    # A connection that can write would move the write-ahead log into a damaged file.
    uri = f"{path.absolute().as_uri()}?mode=ro"
    try:
        with contextlib.closing(sqlite3.connect(uri, uri=True, timeout=BUSY_SECONDS)) as connection:
            tables = connection.execute(
                "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite_%'"
            )
            names = [name.replace('"', '""') for (name,) in tables.fetchall() if name not in ignored_tables]
            queries = (f'SELECT 1 FROM "{name}" LIMIT 1' for name in names)  # noqa: S608  # the names are quoted
            return any(connection.execute(query).fetchone() for query in queries)
    except (sqlite3.Error, UnicodeError):
        return True


def overwrite_database(source: Path, target: Path) -> None:
    """Replace the contents of an intact database in one transaction. Raises ``StateError`` or ``BusyError``."""
    with _convert_errors(target), _connect(source) as source_connection, _connect(target) as target_connection:
        enable_wal(target_connection.execute)
        source_connection.backup(target_connection)


@dataclass(frozen=True)
class LockedDatabase:
    """The files of a database that no process can use. The methods raise ``OSError``.

    Closing any descriptor of a file would release the lock, so the locked files are only accessed through ``files``.
    """

    path: Path
    files: Mapping[Path, IO[bytes]]

    @property
    def has_data(self) -> bool:
        """Whether the database or a journal contains anything."""
        return any(
            os.fstat(file.fileno()).st_size
            for path, file in self.files.items()
            if path != add_suffix(self.path, SHARED_MEMORY_SUFFIX)
        )

    def copy_to(self, directory: Path) -> None:
        """Copy the files, unchanged and under their own names, to a directory."""
        for path, file in self.files.items():
            with create_private_file(directory / path.name) as copy:
                shutil.copyfileobj(file, copy)
        sync_directory(directory)

    def replace_with(self, source: Path) -> None:
        """Replace the files with a copy of the database ``source``.

        The file is rewritten in place, so that a process that is waiting for the lock gets the new database. It is
        emptied first: an interruption then leaves a file that is evidently damaged, and never one with a stale journal.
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
    """Lock all processes out of a database, which may be damaged or missing.

    Each SQLite connection holds POSIX locks on the database and on its shared memory, so this also notices a service
    whose database has been deleted. Raises ``BusyError`` if the database is in use, and ``OSError``.
    """
    path = path.resolve()  # SQLite keeps its other files next to the target of a symlink
    journal_paths = [add_suffix(path, suffix) for suffix in JOURNAL_SUFFIXES]
    with contextlib.ExitStack() as stack:
        files: dict[Path, IO[bytes]] = {}
        for file_path in (*filter(Path.exists, journal_paths), path):
            files[file_path] = stack.enter_context(os.fdopen(os.open(file_path, os.O_CREAT | os.O_RDWR, 0o600), "r+b"))
            try:
                fcntl.lockf(files[file_path], fcntl.LOCK_EX | fcntl.LOCK_NB)
            except (BlockingIOError, PermissionError):
                raise BusyError(
                    f"{path} cannot be replaced while another process has it open; nothing was changed",
                    hint="stop the services with `systemctl stop 'configdb-sync-*'`, and any command that is running",
                ) from None
        yield LockedDatabase(path, files)


def _connect(path: Path) -> contextlib.closing[sqlite3.Connection]:
    return contextlib.closing(sqlite3.connect(path, timeout=BUSY_SECONDS, isolation_level=None))


@contextlib.contextmanager
def _convert_errors(path: Path) -> Iterator[None]:
    """Raise ``DamagedDatabaseError``, ``BusyError`` or ``StateError`` for SQLite's errors about a database."""
    try:
        with detect_damage(build_sqlite_url(path), "the database"):
            yield
    except sqlite3.Error as error:
        if error.sqlite_errorcode & 0xFF == sqlite3.SQLITE_BUSY:
            raise BusyError(f"the database {path} is locked by another process", hint="try again later") from None
        raise StateError(f"cannot copy the database {path}: {error}", hint="check its permissions") from None

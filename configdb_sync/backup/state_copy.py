"""Back up and restore the state while services and runs are active.

SQLite's online backup API copies databases that are being written, and overwrites databases that are being read.
"""

from __future__ import annotations

import contextlib
import os
import re
import sqlite3
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from configdb_sync.backup import archive
from configdb_sync.backup.archive import CONFIGDB_DATABASE_NAME, SECRET_NAMES, STATE_DATABASE_NAME, BackupManifest
from configdb_sync.common.clock import Clock
from configdb_sync.common.package import __version__
from configdb_sync.configdb_server.schema import SCHEMA as CONFIGDB_SCHEMA
from configdb_sync.configdb_server.schema import open_configdb
from configdb_sync.errors import StateError
from configdb_sync.settings.state_directory import StateDirectory
from configdb_sync.store.bootstrap import STORE_TABLES, open_store
from configdb_sync.store.conversion import convert_database
from configdb_sync.store.engine import enable_wal, format_hosts, parse_database_url, with_key_file
from configdb_sync.store.keyring import EncryptionKeyError
from configdb_sync.store.lease import acquire_file_lock
from configdb_sync.store.records import mark_records_restored

_LOCK_FILE_PATTERN = re.compile(r"environment-(?P<environment_id>\d+)\.lock")


@dataclass(frozen=True)
class StateFiles:
    """The locations of the parts of the state, keyed by their names in a backup.

    ``databases`` are SQLite files, ``secrets`` are tokens and keys in the state directory, and ``external_databases``
    are URLs without passwords. ``key_file`` encrypts the databases and is never backed up.
    """

    databases: Mapping[str, Path]
    secrets: Mapping[str, Path]
    external_databases: Mapping[str, str]
    key_file: Path | None = None


def locate_state_files(
    state_directory: StateDirectory, database_url: str, configdb_database_url: str, key_file: Path | None = None
) -> StateFiles:
    """Return the locations of the state's files, which need not exist. Raises ``StateError`` for an invalid URL."""
    databases: dict[str, Path] = {}
    external_databases: dict[str, str] = {}
    for name, raw_url in ((STATE_DATABASE_NAME, database_url), (CONFIGDB_DATABASE_NAME, configdb_database_url)):
        url = parse_database_url(raw_url, name)
        if url.get_backend_name() == "sqlite" and url.database:
            databases[name] = Path(url.database)
        else:
            external_databases[name] = f"{url.get_backend_name()}://{format_hosts(url)}/{url.database or ''}"
    return StateFiles(
        databases, {name: state_directory.path / name for name in SECRET_NAMES}, external_databases, key_file
    )


def create_backup(path: Path, state_files: StateFiles, now: datetime) -> BackupManifest:
    """Write a backup to a new file and return its manifest. Raises ``StateError``."""
    database_paths = {name: source for name, source in state_files.databases.items() if source.is_file()}
    secret_paths = {name: source for name, source in state_files.secrets.items() if source.is_file()}
    if not database_paths and not state_files.external_databases:
        raise StateError(
            "there is nothing to back up: the state has no database yet",
            hint="check that `state` is the right directory",
        )
    try:
        # The copies hold the same secrets as the archive, so keep them on the same disk, in a private directory.
        with tempfile.TemporaryDirectory(prefix=".configdb-sync-backup-", dir=path.parent) as temporary_directory:
            copy_paths = {name: Path(temporary_directory) / name for name in database_paths}
            snapshot_databases({database_paths[name]: copy_paths[name] for name in database_paths})
            member_paths = {**copy_paths, **secret_paths}
            parts = {name: archive.describe_file(file) for name, file in member_paths.items()}
            manifest = BackupManifest(
                __version__, now.isoformat(timespec="seconds"), parts, state_files.external_databases
            )
            archive.write(path, manifest, member_paths)
    except OSError as error:
        raise StateError(
            f"the backup {path} cannot be written: {error.strerror}", hint="choose another file name"
        ) from None
    return manifest


def restore_backup(
    path: Path, directory: Path, state_files: StateFiles, *, replace: bool, wait: float, clock: Clock
) -> BackupManifest:
    """Restore the state in ``directory`` from a backup, and return the backup's manifest.

    The whole archive is verified before anything is changed. Each database is overwritten in one transaction, so
    services can keep running. If a key file is set, the restored databases are encrypted even if the backup is not.

    Raises ``StateError`` if the archive is invalid, comes from a newer version or needs a missing key, or if the state
    is not empty and ``replace`` is false. Raises ``BusyError`` if a run is still active after ``wait`` seconds.
    """
    if not replace and (existing_names := list(_iter_nonempty_file_names(state_files))):
        raise StateError(
            f"the state directory already contains {', '.join(existing_names)}; nothing was changed",
            hint="back up the current state, then pass `replace=True` to overwrite it",
        )
    with tempfile.TemporaryDirectory(prefix=".restore-", dir=directory) as temporary_directory:
        staging_directory = Path(temporary_directory)
        manifest = archive.unpack(path, staging_directory)
        for name in (STATE_DATABASE_NAME, CONFIGDB_DATABASE_NAME):
            if name in manifest.parts:
                _check_and_upgrade_database(staging_directory / name, name, state_files)
        if {STATE_DATABASE_NAME, CONFIGDB_DATABASE_NAME} <= manifest.parts.keys():
            # Only if ConfigDB is restored too: an external ConfigDB may have been written to since the backup (U18).
            with closing(
                open_store(with_key_file(f"sqlite:///{staging_directory / STATE_DATABASE_NAME}", state_files.key_file))
            ) as database:
                mark_records_restored(database)
        with _lock_all_environments(directory, wait, clock):
            for name in manifest.parts:
                if name in state_files.databases:
                    overwrite_database(staging_directory / name, state_files.databases[name])
                else:
                    (staging_directory / name).replace(state_files.secrets[name])
    return manifest


def _iter_nonempty_file_names(files: StateFiles) -> Iterator[str]:
    for paths in (files.databases, files.secrets):
        yield from (name for name, path in paths.items() if path.exists() and path.stat().st_size)


def _check_and_upgrade_database(path: Path, name: str, files: StateFiles) -> None:
    """Check a database from the backup, upgrade its schema, and encrypt it if a key file is set."""
    if name not in files.databases:
        raise StateError(
            f"the backup contains {name}, but the settings place that database at {files.external_databases[name]}",
            hint="restore without the setting for that database's URL, or copy the data with the database's own tools",
        )
    check_integrity(path, name)
    url = with_key_file(f"sqlite:///{path}", files.key_file)
    # Opening the database rejects a newer schema and upgrades an older one.
    open_database, tables = (
        (open_configdb, CONFIGDB_SCHEMA) if name == CONFIGDB_DATABASE_NAME else (open_store, STORE_TABLES)
    )
    try:
        with closing(open_database(url)) as database:
            if files.key_file is not None:
                convert_database(database, tables)
    except EncryptionKeyError as error:
        raise StateError(f"cannot restore the backup: {error.message}; nothing was changed", hint=error.hint) from None


@contextlib.contextmanager
def _lock_all_environments(directory: Path, wait: float, clock: Clock) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for path in sorted(directory.iterdir()):
            if lock_match := _LOCK_FILE_PATTERN.fullmatch(path.name):
                stack.enter_context(acquire_file_lock(directory, int(lock_match["environment_id"]), wait, clock))
        yield


_BUSY_TIMEOUT_SECONDS = 60.0


def snapshot_databases(copy_paths_by_source: Mapping[Path, Path]) -> None:
    """Copy databases to new files with mode 0600, as one consistent snapshot. Raises ``StateError``.

    Writers are only blocked while the read transactions start. The snapshot looks like the state after a crash, which
    the next run recovers from.
    """
    with contextlib.ExitStack() as stack, _convert_to_state_error("copied"):
        writers = [stack.enter_context(_connect(source)) for source in copy_paths_by_source]
        readers = [stack.enter_context(_connect(source)) for source in copy_paths_by_source]
        for writer in writers:
            writer.execute("BEGIN IMMEDIATE")
        for reader in readers:
            reader.execute("BEGIN")
            reader.execute("SELECT count(*) FROM sqlite_master").fetchone()
        for writer in writers:
            writer.execute("ROLLBACK")
        for reader, target in zip(readers, copy_paths_by_source.values(), strict=True):
            _create_empty_private_file(target)
            with _connect(target) as copy_connection:
                reader.backup(copy_connection)
                # Leave WAL mode, so that the copy is a single file.
                copy_connection.execute("PRAGMA journal_mode=DELETE")


def overwrite_database(source: Path, target: Path) -> None:
    """Replace the contents of ``target`` with those of ``source`` in one transaction. Raises ``StateError``.

    A missing target is created with mode 0600.
    """
    with _convert_to_state_error("restored"):
        if not target.exists():
            _create_empty_private_file(target)
        with _connect(source) as source_connection, _connect(target) as target_connection:
            enable_wal(target_connection.execute)
            source_connection.backup(target_connection)


def check_integrity(path: Path, name: str) -> None:
    """Raise ``StateError`` unless the file is an intact SQLite database."""
    try:
        with _connect(path) as connection:
            row = connection.execute("PRAGMA quick_check(1)").fetchone()
    except sqlite3.Error:
        row = None
    if row is None or row[0] != "ok":
        raise StateError(f"{name} in the backup is not a valid SQLite database", hint="restore another backup")


@contextlib.contextmanager
def _connect(path: Path) -> Iterator[sqlite3.Connection]:
    connection = sqlite3.connect(path, timeout=_BUSY_TIMEOUT_SECONDS, isolation_level=None)
    try:
        yield connection
    finally:
        connection.close()


@contextlib.contextmanager
def _convert_to_state_error(action: str) -> Iterator[None]:
    """Raise ``StateError`` for SQLite and OS errors. ``action`` is a participle for its message, such as "copied"."""
    try:
        yield
    except sqlite3.Error as error:
        raise StateError(f"a database cannot be {action} now: {error}", hint="try again later") from None
    except OSError as error:
        raise StateError(
            f"a database cannot be {action}: {error.strerror}", hint="check that the disk is not full"
        ) from None


def _create_empty_private_file(path: Path) -> None:
    os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_RDWR, 0o600))

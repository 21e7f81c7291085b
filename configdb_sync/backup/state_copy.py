"""The state as a whole: copied to a backup while services and runs are active, and restored from one.

SQLite's databases are copied while others write to them, and written over while others read them.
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

from configdb_sync import __version__
from configdb_sync.backup import archive
from configdb_sync.backup.archive import CONFIGDB_DATABASE_NAME, SECRET_NAMES, STATE_DATABASE_NAME, Manifest
from configdb_sync.common.clock import Clock
from configdb_sync.configdb_server.schema import SCHEMA as CONFIGDB_SCHEMA
from configdb_sync.configdb_server.schema import open_configdb
from configdb_sync.errors import StateError
from configdb_sync.settings.state_directory import StateDirectory
from configdb_sync.store.bootstrap import STORE_TABLES, open_store
from configdb_sync.store.conversion import convert
from configdb_sync.store.engine import enable_wal, format_hosts, parse_database_url, with_key_file
from configdb_sync.store.keyring import EncryptionKeyError
from configdb_sync.store.lease import acquire_file_lock
from configdb_sync.store.records import mark_records_restored

_LOCK_FILE_PATTERN = re.compile(r"environment-(\d+)\.lock")


@dataclass(frozen=True)
class StateFiles:
    """Where the parts of the state are, by their names in a backup: ``databases`` are SQLite's files, ``secrets`` the
    small files of the state directory, ``elsewhere`` the addresses (without a password) of other databases. ``key_file``
    encrypts the databases, and is no part of a backup."""

    databases: Mapping[str, Path]
    secrets: Mapping[str, Path]
    external_databases: Mapping[str, str]
    key_file: Path | None = None


def locate_state_files(
    state: StateDirectory, database: str, configdb_database: str, key_file: Path | None = None
) -> StateFiles:
    """Return where everything is, or would be. Raises ``StateError`` for an unusable URL."""
    databases: dict[str, Path] = {}
    elsewhere: dict[str, str] = {}
    for name, text in ((STATE_DATABASE_NAME, database), (CONFIGDB_DATABASE_NAME, configdb_database)):
        url = parse_database_url(text, name)
        if url.get_backend_name() == "sqlite" and url.database:
            databases[name] = Path(url.database)
        else:
            elsewhere[name] = f"{url.get_backend_name()}://{format_hosts(url)}/{url.database or ''}"
    return StateFiles(databases, {name: state.path / name for name in SECRET_NAMES}, elsewhere, key_file)


def create_backup(path: Path, files: StateFiles, now: datetime) -> Manifest:
    """Write the state's backup to a new file and return what is in it. Raises ``StateError``."""
    databases = {name: source for name, source in files.databases.items() if source.is_file()}
    secrets = {name: source for name, source in files.secrets.items() if source.is_file()}
    if not databases and not files.external_databases:
        raise StateError("there is nothing to back up: the state has no database yet", hint="see --state")
    try:
        # Beside the archive: it holds the same secrets, on the same disk, for its owner alone.
        with tempfile.TemporaryDirectory(prefix=".configdb-sync-backup-", dir=path.parent) as temporary:
            copies = {name: Path(temporary) / name for name in databases}
            snapshot_databases({databases[name]: copies[name] for name in databases})
            packed = {**copies, **secrets}
            parts = {name: archive.describe_file(file) for name, file in packed.items()}
            described = Manifest(__version__, now.isoformat(timespec="seconds"), parts, files.external_databases)
            archive.write(path, described, packed)
    except OSError as error:
        raise StateError(f"the backup {path} can't be written: {error.strerror}", hint="name another file") from None
    return described


def restore_backup(
    path: Path, directory: Path, files: StateFiles, *, replace: bool, wait: float, clock: Clock
) -> Manifest:
    """Restore the state (``directory`` and ``files``) from a backup; return the backup's manifest.

    Nothing is changed before the whole archive is checked. Each database is written over in one transaction, so
    services may go on. With a key file the databases are encrypted, whether or not those in the backup are. Raises
    ``StateError`` for a bad archive, for one of a newer version or whose key isn't there, and for a state that isn't
    empty unless ``replace`` is set; ``BusyError`` if a run is still at work after ``wait`` seconds.
    """
    if not replace and (there := list(_iter_existing_parts(files))):
        raise StateError(
            f"the state isn't empty: {', '.join(there)}; nothing was changed",
            hint="--replace puts the backup in its place; make a backup of it before",
        )
    with tempfile.TemporaryDirectory(prefix=".restore-", dir=directory) as temporary:
        unpacked = Path(temporary)
        found = archive.unpack(path, unpacked)
        for name in (STATE_DATABASE_NAME, CONFIGDB_DATABASE_NAME):
            if name in found.parts:
                _prepare_database(unpacked / name, name, files)
        if {STATE_DATABASE_NAME, CONFIGDB_DATABASE_NAME} <= found.parts.keys():
            # If ConfigDB isn't restored with it, ConfigDB's digests show what was written since the backup (U18).
            with closing(
                open_store(with_key_file(f"sqlite:///{unpacked / STATE_DATABASE_NAME}", files.key_file))
            ) as database:
                mark_records_restored(database)
        with _lock_all_environments(directory, wait, clock):
            for name in found.parts:
                if name in files.databases:
                    overwrite_database(unpacked / name, files.databases[name])
                else:
                    (unpacked / name).replace(files.secrets[name])
    return found


def _iter_existing_parts(files: StateFiles) -> Iterator[str]:
    for each in (files.databases, files.secrets):
        yield from (name for name, path in each.items() if path.exists() and path.stat().st_size)


def _prepare_database(path: Path, name: str, files: StateFiles) -> None:
    if name not in files.databases:
        raise StateError(
            f"the backup holds {name}, and by the settings this is kept at {files.external_databases[name]}",
            hint="restore without that setting, or bring the content there by other means",
        )
    check_integrity(path, name)
    url = with_key_file(f"sqlite:///{path}", files.key_file)
    # Opening refuses a newer version's tables and brings an older one's up to date.
    opened, tables = (open_configdb, CONFIGDB_SCHEMA) if name == CONFIGDB_DATABASE_NAME else (open_store, STORE_TABLES)
    try:
        with closing(opened(url)) as database:
            if files.key_file is not None:
                convert(database, tables)
    except EncryptionKeyError as error:
        raise StateError(f"in the backup {error.message}; nothing was changed", hint=error.hint) from None


@contextlib.contextmanager
def _lock_all_environments(directory: Path, wait: float, clock: Clock) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for entry in sorted(directory.iterdir()):
            if lock := _LOCK_FILE_PATTERN.fullmatch(entry.name):
                stack.enter_context(acquire_file_lock(directory, int(lock[1]), wait, clock))
        yield


_BUSY_TIMEOUT_SECONDS = 60.0


def snapshot_databases(sources: Mapping[Path, Path]) -> None:
    """Copy databases to new files of mode 0600, all as they were at one moment. Raises ``StateError``.

    Writers wait only for the moment in which reading begins. The copy is what a product that was killed then would
    have left, and it continues from that.
    """
    with contextlib.ExitStack() as stack, _translate_errors("copied"):
        writers = [stack.enter_context(_connect(source)) for source in sources]
        readers = [stack.enter_context(_connect(source)) for source in sources]
        for writer in writers:
            writer.execute("BEGIN IMMEDIATE")
        for reader in readers:
            reader.execute("BEGIN")
            reader.execute("SELECT count(*) FROM sqlite_master").fetchone()
        for writer in writers:
            writer.execute("ROLLBACK")
        for reader, target in zip(readers, sources.values(), strict=True):
            _create_empty_private_file(target)
            with _connect(target) as copy:
                reader.backup(copy)
                # One file, without the side files of the other mode.
                copy.execute("PRAGMA journal_mode=DELETE")


def overwrite_database(source: Path, target: Path) -> None:
    """Replace a database's content (in a new file of mode 0600 if there is none) by another one's, in one transaction.

    Its users see the old content or the new. Raises ``StateError``.
    """
    with _translate_errors("restored"):
        if not target.exists():
            _create_empty_private_file(target)
        with _connect(source) as copy, _connect(target) as live:
            enable_wal(live.execute)
            copy.backup(live)


def check_integrity(path: Path, name: str) -> None:
    """Raise ``StateError`` if a file is no sound SQLite database."""
    try:
        with _connect(path) as connection:
            found = connection.execute("PRAGMA quick_check(1)").fetchone()
    except sqlite3.Error:
        found = None
    if found is None or found[0] != "ok":
        raise StateError(f"{name} in the backup is no sound database", hint="restore another backup")


@contextlib.contextmanager
def _connect(path: Path) -> Iterator[sqlite3.Connection]:
    connection = sqlite3.connect(path, timeout=_BUSY_TIMEOUT_SECONDS, isolation_level=None)
    try:
        yield connection
    finally:
        connection.close()


@contextlib.contextmanager
def _translate_errors(what: str) -> Iterator[None]:
    try:
        yield
    except sqlite3.Error as error:
        raise StateError(f"a database can't be {what} now: {error}", hint="try again later") from None
    except OSError as error:
        raise StateError(f"a database can't be {what}: {error.strerror}", hint="is the disk full?") from None


def _create_empty_private_file(path: Path) -> None:
    os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_RDWR, 0o600))

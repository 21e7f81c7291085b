"""Back up and restore the databases, tokens and keys.

A backup can be created while services and syncs are running. A restore works even if the existing data is damaged.
"""

import contextlib
import os
import re
from collections.abc import Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.package import __version__
from configdb_sync.basics.common.paths import exists
from configdb_sync.basics.common.private_files import sync_directory
from configdb_sync.basics.common.staging import create_staging_directory, remove_abandoned_directories
from configdb_sync.basics.settings.state_directory import StateDirectory, read_secret
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.errors import StateError
from configdb_sync.infrastructure.store import schema
from configdb_sync.infrastructure.store.conversion import convert_database
from configdb_sync.infrastructure.store.damage import DamagedDatabaseError, build_damage_error
from configdb_sync.infrastructure.store.encryption import ENCRYPTION_STATES
from configdb_sync.infrastructure.store.engine import format_hosts, parse_database_url, with_key_file
from configdb_sync.infrastructure.store.keyring import EncryptionKeyError
from configdb_sync.infrastructure.store.lease import acquire_file_lock
from configdb_sync.infrastructure.store.records import mark_records_restored
from configdb_sync.infrastructure.store.runs import detach_runs_from_deployments
from configdb_sync.infrastructure.store.sqlite_files import LOCK_SUFFIX, add_suffix, build_sqlite_url, has_database
from configdb_sync.infrastructure.store.sync_states import mark_all_unchecked
from configdb_sync.infrastructure.store.tracked_nodes import list_tracked_environments
from configdb_sync.operations.backup import archive, sqlite_copy
from configdb_sync.operations.backup.archive import (
    CONFIGDB_DATABASE_NAME,
    SECRET_NAMES,
    STATE_DATABASE_NAME,
    BackupManifest,
)
from configdb_sync.operations.backup.newer_tokens import keep_newer_tokens
from configdb_sync.operations.backup.verification import CONFIGDB_DATABASE, STATE_DATABASE, verify_database

_DATABASE_KINDS = {STATE_DATABASE_NAME: STATE_DATABASE, CONFIGDB_DATABASE_NAME: CONFIGDB_DATABASE}
"""The databases, in the order in which they are restored.

The state database comes first, so that its sync records are already marked as restored if the restore is interrupted.
"""
_DISPOSABLE_TABLES = frozenset(
    table.name
    for table in (
        ENCRYPTION_STATES,
        schema.FINDINGS,
        schema.FINDING_CHANGES,
        schema.FINGERPRINTS,
        schema.LEASES,
        schema.OVERRIDE_VERSIONS,
        schema.REMOVED_NODES,
        schema.TRACKED_NODES,
        schema.WATCH_ROUNDS,
        schema.WITHHELD,
    )
)
"""Tables that a restore may overwrite without ``replace``.

Even read-only commands can add rows to these tables. If the database has no sync records, nothing is lost, because the
next check recreates the rows.
"""
_LOCK_FILE_PATTERN = re.compile(r"environment-(?P<environment_id>\d+)\.lock")


@dataclass(frozen=True)
class StateFiles:
    """The locations of the data to back up or restore. The mappings are keyed by file name in the backup.

    Attributes:
        databases: The SQLite database files.
        external_databases: The URLs, without passwords, of the databases that are not SQLite files.
        key_file: The file with the database encryption keys. It is never backed up.
    """

    directory: StateDirectory
    databases: Mapping[str, Path]
    external_databases: Mapping[str, str]
    key_file: Path | None = None

    def build_url(self, path: Path) -> str:
        """Return the SQLite URL for ``path``, with the same key file as the state database."""
        return with_key_file(f"sqlite:///{path}", self.key_file)


@dataclass(frozen=True)
class RestoreResult:
    """The result of restoring a backup.

    If the restore replaced unusable databases, ``kept_directory`` contains copies of them. Otherwise, it is None.
    """

    manifest: BackupManifest
    kept_directory: Path | None


def locate_state_files(
    state_directory: StateDirectory, database_url: str, configdb_database_url: str, key_file: Path | None = None
) -> StateFiles:
    """Return the locations of the databases, tokens and keys, whether or not they exist.

    Raises ``StateError`` if a database URL is invalid.
    """
    databases: dict[str, Path] = {}
    external_databases: dict[str, str] = {}
    for name, raw_url in ((STATE_DATABASE_NAME, database_url), (CONFIGDB_DATABASE_NAME, configdb_database_url)):
        url = parse_database_url(raw_url, name)
        if url.get_backend_name() == "sqlite" and url.database:
            databases[name] = Path(url.database)
        else:
            external_databases[name] = f"{url.get_backend_name()}://{format_hosts(url)}/{url.database or ''}"
    return StateFiles(state_directory, databases, external_databases, key_file)


def create_backup(path: Path, state_files: StateFiles, now: datetime) -> BackupManifest:
    """Write a backup to a new file, and return its manifest.

    The file is created at ``path`` only after the data has been verified.

    Raises:
        DamagedStateError: A database, token or key is damaged or has been lost.
        BusyError: Another process keeps a database locked.
        StateError: Another problem occurred, such as a missing encryption key.
    """
    database_paths = {
        name: source
        for name, source in state_files.databases.items()
        if has_database(build_sqlite_url(source), _DATABASE_KINDS[name].tables.description)
    }
    if not database_paths and not state_files.external_databases:
        raise StateError(
            "there is nothing to back up: no database exists yet",
            hint="check that `state` is the right directory",
        )
    secret_paths = verify_secrets(state_files.directory)
    with StateError.wrap(OSError, f"the backup {path} cannot be written", hint="choose another file name"):
        if os.path.lexists(path):
            raise StateError(f"{path} already exists", hint="choose another file name")
        # The copies hold the same secrets as the archive, so keep them on the same disk.
        with create_staging_directory(path.parent, "backup", state_files.directory.path) as staging_directory:
            copy_paths = {name: staging_directory / name for name in database_paths}
            sqlite_copy.snapshot_databases({database_paths[name]: copy_paths[name] for name in database_paths})
            member_paths = {**copy_paths, **secret_paths}
            parts = {name: archive.describe_file(file) for name, file in member_paths.items()}
            manifest = BackupManifest(
                __version__, now.isoformat(timespec="seconds"), parts, state_files.external_databases
            )
            archive.write(archive_path := staging_directory / "backup.tgz", manifest, member_paths)
            failpoints.hit("backup-written")
            # Verify the copies after archiving them, because verification upgrades an old schema. The backup keeps the
            # old schema, so that the previous release can still restore it.
            for name, copy_path in copy_paths.items():
                kind = _DATABASE_KINDS[name]
                try:
                    verify_database(state_files.build_url(copy_path), kind)
                except DamagedDatabaseError as error:
                    source_url = build_sqlite_url(database_paths[name])
                    raise build_damage_error(source_url, kind.tables.description, error.reason) from None
            # Unlike a rename, a hard link fails if the target exists.
            os.link(archive_path, path)
            sync_directory(path.parent)
    return manifest


def verify_secrets(directory: StateDirectory) -> dict[str, Path]:
    """Check the tokens and keys that exist, and return their paths by name. Raises the errors of ``read_secret``."""
    paths = {name: path for name in SECRET_NAMES if exists(path := directory.path / name)}
    for path in paths.values():
        read_secret(path)
    return paths


def restore_backup(path: Path, state_files: StateFiles, *, replace: bool, wait: float, clock: Clock) -> RestoreResult:
    """Restore the databases, tokens and keys from a backup.

    The whole archive is verified before anything is changed. An intact database is overwritten in one transaction, so
    services can keep running. If an existing database is unusable, it is first copied to a new subdirectory of the
    state directory. A database is unusable if it is damaged, needs a missing encryption key, or has a newer schema.

    Tokens and keys that were replaced after the backup are kept.

    If a key file is set, the restored databases are encrypted. An interrupted restore can be repeated with ``replace``.

    Raises:
        StateError: The archive is invalid, comes from a newer version, or needs a missing encryption key. Also raised
            if data already exists and ``replace`` is false.
        BusyError: A sync is still running after ``wait`` seconds, or another process has an unusable database open.
    """
    directory = state_files.directory.path
    if not replace and (existing_names := _list_files_with_data(state_files)):
        raise StateError(
            f"the state directory already contains {', '.join(existing_names)}; nothing was changed",
            hint="pass `replace=True` to overwrite the data; if the existing data is still readable, back it up first",
        )
    remove_abandoned_directories(directory)
    try:
        with create_staging_directory(directory, "restore", directory) as staging_directory:
            manifest = archive.unpack(path, staging_directory)
            failpoints.hit("backup-unpacked")
            staged_paths = {name: staging_directory / name for name in manifest.parts}
            _prepare_databases(staged_paths, state_files)
            failpoints.hit("backup-verified")
            with _lock_all_environments(directory, wait, clock):
                database = state_files.databases.get(STATE_DATABASE_NAME)
                keep_newer_tokens(
                    staged_paths, state_files.directory, database, datetime.fromisoformat(manifest.created)
                )
                return RestoreResult(manifest, _install_files(staged_paths, state_files, clock))
    except OSError as error:
        raise StateError(
            f"cannot restore {error.filename2 or error.filename or directory}: {error.strerror}",
            hint="check that path, and repeat the restore with `replace=True`",
        ) from None


def _list_files_with_data(files: StateFiles) -> list[str]:
    """Return the names of the files that contain data that a restore would destroy.

    After the state directory is lost, any service or command may create empty databases and new secrets before the
    operator runs the restore. This function therefore checks the files' contents, not just their existence. Token files
    are listed only if a database may contain data. The masking key is never listed, because it does not protect any
    data.
    """
    names = [
        name
        for name, path in files.databases.items()
        if sqlite_copy.has_rows(path, {*_DISPOSABLE_TABLES, _DATABASE_KINDS[name].tables.version_table})
    ]
    if names or files.external_databases:
        tokens = [files.directory.path / name for name in SECRET_NAMES if name != files.directory.mask_key_file.name]
        names += [path.name for path in tokens if exists(path) and path.stat().st_size]
    return names


def _prepare_databases(staged_paths: Mapping[str, Path], files: StateFiles) -> None:
    """Verify the databases from a backup, upgrade their schemas, and encrypt them if a key file is set."""
    for name, kind in _DATABASE_KINDS.items():
        if name not in staged_paths:
            continue
        if name not in files.databases:
            raise StateError(
                f"{name} can only be restored to a local file, but its database URL"
                f" is set to {files.external_databases[name]}",
                hint="unset that database's URL and restore again, or copy the data with the database's own tools",
            )
        url = files.build_url(staged_paths[name])
        try:
            verify_database(url, kind)
            with closing(kind.open(url)) as database:
                if files.key_file is not None:
                    convert_database(database, kind.tables)
                # Mark the sync records as restored only if ConfigDB is also restored. An external ConfigDB may have
                # changed since the backup.
                if kind is STATE_DATABASE and CONFIGDB_DATABASE_NAME in staged_paths:
                    mark_records_restored(database)
                if kind is STATE_DATABASE:
                    mark_all_unchecked(database)
                    detach_runs_from_deployments(database)
                    for environment_id in list_tracked_environments(database):
                        DeploymentTracker(database, environment_id).mark_restored()
        except DamagedDatabaseError as error:
            raise StateError(
                f"{name} in the backup is damaged: {error.reason}; nothing was changed", hint="use another backup"
            ) from None
        except EncryptionKeyError as error:
            raise StateError(
                f"cannot restore the backup: {error.message}; nothing was changed", hint=error.hint
            ) from None


def _install_files(staged_paths: Mapping[str, Path], files: StateFiles, clock: Clock) -> Path | None:
    """Move the verified files into place.

    Returns the directory in which unusable databases were preserved, or None if there were no such databases.
    """
    targets = {name: files.databases[name] for name in _DATABASE_KINDS if name in staged_paths}
    with contextlib.ExitStack() as stack:
        # Locking creates an empty file for a missing database. If the restore is interrupted, that file prevents other
        # commands from mistaking the directory for a new installation.
        locked_databases = {
            name: stack.enter_context(sqlite_copy.lock_database(targets[name]))
            for name in [name for name in targets if not _is_intact(name, files)]
        }
        kept_directory = None
        for database in locked_databases.values():
            if database.has_data:
                kept_directory = kept_directory or files.directory.create_kept_directory(clock.now())
                database.copy_to(kept_directory)
                failpoints.hit("database-kept")
        # The masking key comes last. A repeated restore takes it as a sign that the other secrets are worth keeping.
        for name in sorted(
            staged_paths.keys() - targets.keys(), key=lambda name: name == files.directory.mask_key_file.name
        ):
            staged_paths[name].replace(files.directory.path / name)
        sync_directory(files.directory.path)
        failpoints.hit("secrets-restored")
        for name, target in targets.items():
            if name in locked_databases:
                locked_databases[name].replace_with(staged_paths[name])
            else:
                sqlite_copy.overwrite_database(staged_paths[name], target)
            add_suffix(target, LOCK_SUFFIX).touch(mode=0o600)
            failpoints.hit("database-restored")
    return kept_directory


def _is_intact(name: str, files: StateFiles) -> bool:
    """Return whether the named database exists and passes verification."""
    try:
        verify_database(files.build_url(files.databases[name]), _DATABASE_KINDS[name])
    except StateError:
        return False
    return exists(files.databases[name])


@contextlib.contextmanager
def _lock_all_environments(directory: Path, wait: float, clock: Clock) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for path in sorted(directory.iterdir()):
            if lock_match := _LOCK_FILE_PATTERN.fullmatch(path.name):
                stack.enter_context(acquire_file_lock(directory, int(lock_match["environment_id"]), wait, clock))
        yield

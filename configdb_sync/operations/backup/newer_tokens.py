"""Keep the tokens and keys that were replaced after a backup, so that a restore does not revive a leaked token."""

import sqlite3
from collections.abc import Iterator, Mapping
from contextlib import closing, suppress
from datetime import datetime
from pathlib import Path

from configdb_sync.basics.settings.state_directory import StateDirectory, read_secret
from configdb_sync.errors import StateError
from configdb_sync.operations.backup import sqlite_copy
from configdb_sync.operations.backup.archive import SECRET_NAMES, STATE_DATABASE_NAME


def keep_newer_tokens(
    staged_paths: Mapping[str, Path], directory: StateDirectory, database: Path | None, backup_time: datetime
) -> None:
    """Update the files of an unpacked backup with the newer tokens in ``directory`` and its state ``database``.

    After a state directory is lost, the services generate secrets that no client knows. The token files are therefore
    kept only if a tenant or the masking key shows that the directory is the one that was backed up.
    """
    current_secrets = dict(_read_secrets(directory.path))
    staged_key = staged_paths.get(directory.mask_key_file.name)
    has_same_key = staged_key is not None and staged_key.read_bytes().strip() == current_secrets.get(staged_key.name)
    staged_database = staged_paths.get(STATE_DATABASE_NAME)
    has_same_tenant = database and staged_database and _copy_replacement_times(database, staged_database)
    if has_same_key or has_same_tenant:
        for name in current_secrets.keys() & staged_paths.keys():
            if (directory.path / name).stat().st_mtime > backup_time.timestamp():
                staged_paths[name].write_bytes(current_secrets[name])


def _read_secrets(directory: Path) -> Iterator[tuple[str, bytes]]:
    for name in SECRET_NAMES:
        # The backup replaces a missing or damaged file.
        with suppress(StateError):
            yield name, read_secret(directory / name)


def _copy_replacement_times(source: Path, target: Path) -> bool:
    """Copy the newer times from which tenants' tokens are derived. Return whether the databases share a tenant."""
    rows = []
    # Even a damaged database often has a readable `tenants` table.
    with suppress(sqlite3.Error, UnicodeError), sqlite_copy.connect_read_only(source) as connection:
        rows = connection.execute("SELECT CAST(token_replaced AS INTEGER), number, created FROM tenants").fetchall()
    with closing(sqlite3.connect(target)) as connection, connection:
        update = (
            "UPDATE tenants SET token_replaced = nullif(max(ifnull(token_replaced, 0), ifnull(?, 0)), 0)"
            " WHERE number = ? AND created = ?"
        )
        return connection.executemany(update, rows).rowcount > 0

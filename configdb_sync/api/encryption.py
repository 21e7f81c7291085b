"""Manage the key file and the encryption of the databases (U30)."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, closing
from dataclasses import dataclass, field
from pathlib import Path

from sqlalchemy.exc import DBAPIError

from configdb_sync.api.session import Session
from configdb_sync.backup.verification import CONFIGDB_DATABASE, STATE_DATABASE, verify_database
from configdb_sync.common.staging import remove_abandoned_directories
from configdb_sync.configdb_server import schema as configdb_schema
from configdb_sync.errors import SettingsError, StateError
from configdb_sync.store import bootstrap, conversion, keyring
from configdb_sync.store.database import Database
from configdb_sync.store.engine import parse_database_url, split_key_file
from configdb_sync.store.sqlite_files import has_database

_LOG = logging.getLogger(__name__)


@dataclass(frozen=True)
class KeyUsage:
    """The keys in the key file, of which the first encrypts new data, and where each key is in use.

    ``value_counts`` maps each database to its number of values per key ID. The ID None counts unencrypted values.
    """

    key_ids: tuple[str, ...]
    value_counts: Mapping[str, Mapping[str | None, int]]


@dataclass(frozen=True)
class _EncryptableDatabase:
    description: str
    url: str = field(repr=False)
    tables: bootstrap.TableSet
    open: Callable[[str], Database]


def create_key_file(path: Path) -> str:
    """Create a key file with one key, and return the key's ID. Raises ``SettingsError``."""
    return keyring.create_key_file(path.absolute()).id


def add_key(session: Session) -> str:
    """Add a key that encrypts all new data, and return its ID. Raises ``SettingsError``."""
    return keyring.add_key(_require_key_file(session)).id


def get_key_usage(session: Session) -> KeyUsage:
    """Return the keys and the number of values that each one encrypts. This works even if a key is missing."""
    keys = () if session.settings.key_file is None else keyring.read_key_file(_require_key_file(session))
    value_counts = {}
    for database_info in _iter_existing_databases(session):
        url_without_keys, _ = split_key_file(parse_database_url(database_info.url, database_info.description))
        database = Database(
            url_without_keys.render_as_string(hide_password=False), description=database_info.description
        )
        with closing(database):
            bootstrap.migrate(database, database_info.tables)
            value_counts[database_info.description] = conversion.count_values_by_key(database, database_info.tables)
    return KeyUsage(tuple(key.id for key in keys), value_counts)


def convert_databases(session: Session, *, decrypt: bool = False) -> Iterator[tuple[str, conversion.Conversion]]:
    """Encrypt the databases with the first key, or decrypt them.

    Yields each database's description and the result for it. Raises ``SettingsError`` or ``StateError``.
    """
    _require_key_file(session)
    for path in remove_abandoned_directories(session.state.path):
        _LOG.warning("removed %s, which an interrupted command left behind", path)
    # Rewriting a damaged database would destroy what can still be salvaged from it (R8).
    verify_database(session.database_url, STATE_DATABASE)
    verify_database(session.configdb_database_url, CONFIGDB_DATABASE)
    for database_info in _iter_existing_databases(session):
        database = bootstrap.open_and_migrate(
            database_info.url, database_info.tables, description=database_info.description, is_converting=True
        )
        with closing(database):
            result = conversion.convert_database(database, database_info.tables, decrypt=decrypt)
        yield database_info.description, result


def drop_key(session: Session, key_id: str) -> None:
    """Remove a key from the key file. Raises ``StateError`` if a database still needs it, and ``SettingsError``."""
    key_file = _require_key_file(session)
    with ExitStack() as stack:

        def require_key_unused() -> None:
            key = next(key for key in keyring.read_key_file(key_file) if key.id == key_id)
            for database_info in _iter_existing_databases(session):
                database = stack.enter_context(closing(database_info.open(database_info.url)))
                try:
                    # The transaction stays open until the key is gone, so that nobody can write with it meanwhile.
                    connection = stack.enter_context(database.transaction())
                    is_unused = conversion.is_key_unused(connection, database_info.tables, key)
                except DBAPIError as error:
                    raise database.error_factory() from error
                if not is_unused:
                    raise StateError(
                        f"{database_info.description} still has data encrypted with key {key_id}",
                        hint="run `configdb-sync admin encryption convert` first",
                    )

        keyring.drop_key(key_file, key_id, require_key_unused)


def _iter_existing_databases(session: Session) -> Iterator[_EncryptableDatabase]:
    """Yield the databases that exist. An installation that uses an external ConfigDB has only one."""
    for database_info in (
        _EncryptableDatabase("the state database", session.database_url, bootstrap.STORE_TABLES, bootstrap.open_store),
        _EncryptableDatabase(
            "the ConfigDB database",
            session.configdb_database_url,
            configdb_schema.SCHEMA,
            configdb_schema.open_configdb,
        ),
    ):
        if has_database(parse_database_url(database_info.url, database_info.description), database_info.description):
            yield database_info


def _require_key_file(session: Session) -> Path:
    if session.settings.key_file is None:
        raise SettingsError(
            "no key file is set",
            hint="create one with `configdb-sync admin encryption create-key FILE`, and set `key_file`",
        )
    return session.settings.key_file.absolute()

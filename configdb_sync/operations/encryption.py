"""Manage the key file and the encryption of the databases."""

import logging
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError

from configdb_sync.basics.common.staging import remove_abandoned_directories
from configdb_sync.configdb.server import schema as configdb_schema
from configdb_sync.errors import SettingsError, StateError
from configdb_sync.infrastructure.store import bootstrap, conversion, keyring
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.engine import parse_database_url, redact_database_url, split_key_file
from configdb_sync.infrastructure.store.sqlite_files import has_database
from configdb_sync.operations.backup.verification import (
    CONFIGDB_DATABASE,
    STATE_DATABASE,
    DatabaseKind,
    verify_database,
)

_LOG = logging.getLogger(__name__)


@dataclass(frozen=True)
class KeyUsage:
    """The encryption keys, and the number of values that each key encrypts.

    Attributes:
        key_ids: The IDs of the keys in the key file. The first key encrypts new data.
        value_counts: For each database, the number of values per key ID. Unencrypted values are counted under None.
    """

    key_ids: tuple[str, ...]
    value_counts: Mapping[str, Mapping[str | None, int]]


@dataclass(frozen=True)
class _EncryptableDatabase:
    kind: DatabaseKind
    url: str = field(repr=False)
    open: Callable[[str], Database]
    is_required: bool = True

    @property
    def url_without_keys(self) -> sa.URL:
        """The URL without the key file."""
        url, _ = split_key_file(parse_database_url(self.url, self.kind.tables.description))
        return url

    @property
    def exists(self) -> bool:
        """Whether the database has been created. Raises ``StateError`` if its file was deleted or emptied."""
        return has_database(self.url_without_keys, self.kind.tables.description)


@dataclass(frozen=True)
class EncryptableState:
    """The state directory, the key file if one is set, and the URLs of both databases.

    ``uses_configdb_database`` is false for an installation with an external ConfigDB, which has only one database.
    """

    directory: Path
    key_file: Path | None
    database_url: str = field(repr=False)
    configdb_database_url: str = field(repr=False)
    uses_configdb_database: bool

    @property
    def databases(self) -> list[_EncryptableDatabase]:
        """Both databases, whether or not they exist."""
        return [
            _EncryptableDatabase(STATE_DATABASE, self.database_url, bootstrap.open_store),
            _EncryptableDatabase(
                CONFIGDB_DATABASE,
                self.configdb_database_url,
                configdb_schema.open_configdb,
                self.uses_configdb_database,
            ),
        ]

    def iter_existing_databases(self) -> Iterator[_EncryptableDatabase]:
        """Yield the databases that exist."""
        return (database_info for database_info in self.databases if database_info.exists)


def create_key_file(path: Path) -> str:
    """Create a key file with one key, and return the key's ID. Raises ``SettingsError``."""
    return keyring.create_key_file(path.absolute()).id


def add_key(key_file: Path | None) -> str:
    """Add a key that encrypts all new data, and return its ID. Raises ``SettingsError``."""
    return keyring.add_key(_require_key_file(key_file)).id


def get_key_usage(state: EncryptableState) -> KeyUsage:
    """Return the keys and the number of values that each one encrypts. This works even if a key is missing."""
    keys = () if state.key_file is None else keyring.read_key_file(state.key_file.absolute())
    value_counts = {info.kind.tables.description: _count_values(info) for info in state.iter_existing_databases()}
    return KeyUsage(tuple(key.id for key in keys), value_counts)


def convert_databases(state: EncryptableState, *, decrypt: bool = False) -> Iterator[tuple[str, conversion.Conversion]]:
    """Encrypt the databases with the first key, or decrypt them.

    Yields ``(description, result)`` for each database. Raises ``SettingsError`` or ``StateError``.
    """
    _require_key_file(state.key_file)
    for path in remove_abandoned_directories(state.directory):
        _LOG.warning("removed %s, which an interrupted command left behind", path)
    if not any(state.iter_existing_databases()):
        raise StateError(
            "there is nothing to convert: no database exists yet",
            hint="check that `state` is the right directory; new databases are encrypted from the start",
        )
    # Rewriting a damaged database would destroy what can still be salvaged from it.
    for database_info in state.databases:
        verify_database(database_info.url, database_info.kind)
    for database_info in state.iter_existing_databases():
        with closing(database_info.kind.open(database_info.url)) as database:
            result = conversion.convert_database(database, database_info.kind.tables, decrypt=decrypt)
        yield database_info.kind.tables.description, result


def drop_key(state: EncryptableState, key_id: str, *, force: bool = False) -> Path:
    """Move an unused key from the key file to a separate file, and return the new file's path.

    If the settings point to the wrong database, a key that is still needed would appear unused. As a precaution, each
    database must therefore exist and contain data that is encrypted with this key file. ``force`` skips this
    precaution.

    Raises:
        StateError: A database still needs the key, or may be the wrong database.
        SettingsError: No key file is set, or the key cannot be removed from it.
    """
    key_file = _require_key_file(state.key_file)
    with ExitStack() as stack:

        def require_key_unused() -> None:
            keys = {key.id: key for key in keyring.read_key_file(key_file)}
            for database_info in state.databases:
                value_counts = _count_values(database_info) if database_info.exists else {}
                if database_info.is_required and not force:
                    _check_uses_key_file(database_info, value_counts, keys)
                if value_counts:
                    # Keep the transaction open until the key is dropped, so that no process can encrypt new data with
                    # the key in the meantime.
                    stack.enter_context(_lock_and_check_key_unused(database_info, keys[key_id]))

        return keyring.drop_key(key_file, key_id, require_key_unused)


def _check_uses_key_file(
    database_info: _EncryptableDatabase, value_counts: Mapping[str | None, int], key_ids: Collection[str]
) -> None:
    """Raise ``StateError`` unless a database has values that are encrypted with one of the keys."""
    if not any(value_counts.get(key_id) for key_id in key_ids):
        problem = "has no data that is encrypted with this key file" if database_info.exists else "does not exist"
        raise StateError(
            f"{database_info.kind.tables.description} {redact_database_url(database_info.url_without_keys)} {problem}."
            " This may be the wrong database, so the key was not dropped",
            hint="check `state`, `database` and `configdb_database`; if they are right, pass `force` to drop the"
            " key anyway",
        )


@contextmanager
def _lock_and_check_key_unused(database_info: _EncryptableDatabase, key: keyring.EncryptionKey) -> Iterator[None]:
    """Lock a database against writes. Raises ``StateError`` if it still contains data encrypted with ``key``."""
    with closing(database_info.open(database_info.url)) as database:
        try:
            with database.transaction() as connection:
                if not conversion.is_key_unused(connection, database_info.kind.tables, key):
                    raise StateError(
                        f"{database_info.kind.tables.description} still has data encrypted with key {key.id}",
                        hint="run `configdb-sync admin encryption convert` first",
                    )
                yield
        except DBAPIError as error:
            raise database.error_factory() from error


def _count_values(database_info: _EncryptableDatabase) -> Mapping[str | None, int]:
    """Count a database's values per encryption key ID.

    The database is neither created nor migrated, so the keys themselves are not required.
    """
    url = database_info.url_without_keys.render_as_string(hide_password=False)
    with closing(Database(url, description=database_info.kind.tables.description)) as database:
        return conversion.count_values_by_key(database, database_info.kind.tables)


def _require_key_file(key_file: Path | None) -> Path:
    if key_file is None:
        raise SettingsError(
            "no key file is set",
            hint="create one with `configdb-sync admin encryption create-key FILE`, and set `key_file`",
        )
    return key_file.absolute()

"""Column types that can be encrypted, and each database's encryption state.

The ``ENCRYPTION_STATES`` table records whether new values must be encrypted, and database triggers reject values that
do not match this state. If the state changes while a process is running, a trigger rejects the next write, and the
process reloads the state. The prefix of a stored value shows whether it is encrypted and with which key, so both
plaintext and encrypted values can always be read.
"""

import operator
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection, Dialect
from sqlalchemy.sql import operators
from sqlalchemy.types import TypeDecorator

from configdb_sync.basics.common.jsonvalues import DamagedValueError
from configdb_sync.infrastructure.store.keyring import (
    KEY_ID_DIGITS,
    MAGIC,
    EncryptionKey,
    Keyring,
    build_missing_key_error,
    check_ciphertext_version,
    get_key_id,
    is_encrypted,
)

TRIGGER_MESSAGE = "configdb-sync: the value does not match the encryption state of this database"

_TEXT_PREFIX = "encrypted:"
_TRIGGER_NAME_PREFIX = "encrypted_"
_CIPHER_ATTRIBUTE = "configdb_sync_cipher"


def is_trigger_error(error: sa.exc.IntegrityError) -> bool:
    """Return whether an encryption trigger raised an error."""
    return str(error.orig).startswith(TRIGGER_MESSAGE)


class ColumnCipher:
    """Encrypts and decrypts the columns of one database. New values are encrypted only while ``enabled`` is true.

    ``description`` is the name of the database in error messages.
    """

    def __init__(self, description: str, keyring: Keyring | None = None) -> None:
        self.description = description
        self.keyring = keyring
        self.enabled = False

    def attach(self, dialect: Dialect) -> None:
        """Attach this cipher to an engine's dialect, where the column types can find it."""
        vars(dialect)[_CIPHER_ATTRIBUTE] = self

    def encrypt(self, content: bytes) -> bytes:
        """Return the bytes to store: encrypted if encryption is enabled, and otherwise unchanged."""
        if not self.enabled:
            return content
        assert self.keyring is not None
        return self.keyring.encrypt(content)

    def decrypt(self, stored_value: bytes) -> bytes:
        """Return the plaintext of a stored value. Raises ``EncryptionKeyError``."""
        if not is_encrypted(stored_value):
            check_ciphertext_version(stored_value, self.description)
            return stored_value
        if self.keyring is None:
            raise build_missing_key_error(self.description, get_key_id(stored_value), None)
        return self.keyring.decrypt(stored_value, self.description)

    def derive_address(self, digest: str) -> str:
        """Return the ID (address) under which a blob is stored, given the SHA-256 digest of its content.

        Without encryption, the address is the digest itself. With encryption, it is an HMAC of the digest, because a
        plain digest could be used to confirm a guess of the content.
        """
        if not self.enabled:
            return digest
        assert self.keyring is not None
        return self.keyring.derive_address(digest)


_NO_ENCRYPTION = ColumnCipher("a database")


def get_cipher(dialect: Dialect) -> ColumnCipher:
    """Return the cipher that is attached to an engine's dialect."""
    cipher: ColumnCipher = vars(dialect).get(_CIPHER_ATTRIBUTE, _NO_ENCRYPTION)
    return cipher


_KEYED_PREFIX = "k"


def is_keyed(address: str) -> bool:
    """Return whether a blob's ID (address) is an HMAC, as in an encrypted database, rather than a plain digest."""
    return address.startswith(_KEYED_PREFIX)


_COMPARISON_OPERATORS = {operator.eq, operator.ne, operator.lt, operator.le, operator.gt, operator.ge, operators.in_op}


class _RejectingComparator(TypeDecorator.Comparator[Any]):
    """Rejects SQL comparisons, because equal plaintexts have different ciphertexts."""

    def operate(self, op: Any, *other: Any, **kwargs: Any) -> Any:
        if op in _COMPARISON_OPERATORS:
            raise TypeError("an encrypted column cannot be compared in SQL")
        return super().operate(op, *other, **kwargs)


class EncryptedBytes(TypeDecorator[bytes]):
    """A binary column that is encrypted if the database's encryption state requires it."""

    impl = sa.LargeBinary
    cache_ok = True
    comparator_factory = _RejectingComparator

    def process_bind_param(self, value: bytes | None, dialect: Dialect) -> bytes | None:
        """Encrypt a value for storage."""
        return None if value is None else get_cipher(dialect).encrypt(value)

    def process_result_value(self, value: Any | None, dialect: Dialect) -> bytes | None:
        """Decrypt a stored value."""
        return None if value is None else get_cipher(dialect).decrypt(value)


class EncryptedText(TypeDecorator[str]):
    """A text column that is encrypted if the database's encryption state requires it.

    Encrypted values are recognized by a prefix. If a plaintext value happens to start with this prefix, a space is
    prepended so that the value is not mistaken for ciphertext. The space is not removed on reading, which is harmless
    for the digests, JSON and messages in these columns.
    """

    impl = sa.Text
    cache_ok = True
    comparator_factory = _RejectingComparator

    def process_bind_param(self, value: str | None, dialect: Dialect) -> str | None:
        """Encrypt a value for storage."""
        cipher = get_cipher(dialect)
        if value is None:
            return None
        if not cipher.enabled:
            return f" {value}" if value.startswith(_TEXT_PREFIX) else value
        return _TEXT_PREFIX + cipher.encrypt(value.encode())[len(MAGIC) :].hex()

    def process_result_value(self, value: Any | None, dialect: Dialect) -> str | None:
        """Decrypt a stored value."""
        if value is None or not value.startswith(_TEXT_PREFIX):
            return value
        try:
            ciphertext = MAGIC + bytes.fromhex(value[len(_TEXT_PREFIX) :])
        except ValueError:
            raise DamagedValueError from None
        return get_cipher(dialect).decrypt(ciphertext).decode()


def get_ciphertext_prefix(column: sa.ColumnElement[Any], key: EncryptionKey | None) -> str | bytes:
    """Return the prefix that marks a column value as encrypted with ``key``.

    If ``key`` is None, return the prefix that all encrypted values share.
    """
    if isinstance(column.type, EncryptedText):
        return _TEXT_PREFIX + (key.id if key else "")
    return key.prefix if key else MAGIC


def parse_key_id(prefix: str | bytes) -> str | None:
    """Return the key ID in the prefix of a stored value, or None if the value is plaintext."""
    if isinstance(prefix, str):
        return prefix[len(_TEXT_PREFIX) :] if prefix.startswith(_TEXT_PREFIX) else None
    return bytes(prefix)[len(MAGIC) :].hex() if is_encrypted(bytes(prefix)) else None


@dataclass(frozen=True)
class EncryptedTable:
    """A table with encrypted columns.

    Attributes:
        update_references: A function that redirects references from a row's old address to its new address. It is only
            set for tables whose primary key is a content address (a hash of the row's content).
        references: The columns that ``update_references`` changes.
    """

    table: sa.Table
    update_references: Callable[[Connection, str, str], None] | None = None
    references: tuple[sa.Column[str], ...] = ()

    @property
    def primary_key(self) -> tuple[str, ...]:
        """The names of the primary key's columns."""
        return tuple(column.name for column in self.table.primary_key)

    @property
    def name(self) -> str:
        """The table's name."""
        return self.table.name

    @property
    def encrypted_columns(self) -> Sequence[sa.Column[Any]]:
        """The columns that can be encrypted."""
        return [column for column in self.table.c if isinstance(column.type, (EncryptedBytes, EncryptedText))]

    @property
    def secret_columns(self) -> Sequence[sa.Column[Any]]:
        """The columns that can reveal secrets if the database is not encrypted.

        These are ``encrypted_columns`` and any columns that contain hashes of row contents. A hash can be used to
        confirm a guessed secret.
        """
        addresses = () if self.update_references is None else (*self.table.primary_key, *self.references)
        return [*self.encrypted_columns, *addresses]

    def build_address_filters(self, *, keyed: bool) -> Sequence[sa.ColumnElement[bool]]:
        """Return SQL conditions that select rows by the kind of content hash in their primary key.

        If ``keyed`` is true, the conditions match HMACs. Otherwise, they match plain digests. The result is empty if
        the table's primary key is not a content hash.
        """
        if self.update_references is None:
            return []
        prefix = sa.func.substr(self.table.c[self.primary_key[0]], 1, 1)
        return [prefix == _KEYED_PREFIX if keyed else prefix != _KEYED_PREFIX]


def select_prefix(column: sa.ColumnElement[Any]) -> sa.ColumnElement[Any]:
    """Return an SQL expression for the prefix of a stored value, up to and including the key ID."""
    raw_type = sa.Text() if isinstance(column.type, EncryptedText) else sa.LargeBinary()
    length = (
        len(_TEXT_PREFIX) + KEY_ID_DIGITS if isinstance(column.type, EncryptedText) else len(MAGIC) + KEY_ID_DIGITS // 2
    )
    return sa.type_coerce(sa.func.substr(sa.type_coerce(column, raw_type), 1, length), raw_type)


ENCRYPTION_STATES = sa.Table(
    "configdb_sync_keys",
    sa.MetaData(),
    sa.Column("tables", sa.String(64), primary_key=True),
    sa.Column("encrypted", sa.Boolean, nullable=False),
    sa.Column("key", sa.String(KEY_ID_DIGITS), nullable=False),
)
"""The encryption state of each table set, by ``TableSet.version_table``."""


@dataclass(frozen=True)
class EncryptionState:
    """Whether new values are encrypted, and the ID of the key."""

    encrypted: bool
    key_id: str


def read_encryption_state(connection: Connection, version_table: str) -> EncryptionState | None:
    """Return the encryption state of a table set, or None if it has never been encrypted."""
    if not sa.inspect(connection).has_table(ENCRYPTION_STATES.name):
        return None
    row = connection.execute(sa.select(ENCRYPTION_STATES).where(ENCRYPTION_STATES.c.tables == version_table)).first()
    return None if row is None else EncryptionState(row.encrypted, row.key)


def write_encryption_state(
    connection: Connection, version_table: str, state: EncryptionState, encrypted_tables: Sequence[EncryptedTable]
) -> None:
    """Store the encryption state of a table set, and create the triggers that enforce it."""
    ENCRYPTION_STATES.create(connection, checkfirst=True)
    connection.execute(sa.delete(ENCRYPTION_STATES).where(ENCRYPTION_STATES.c.tables == version_table))
    row = {"tables": version_table, "encrypted": state.encrypted, "key": state.key_id}
    connection.execute(sa.insert(ENCRYPTION_STATES), row)
    for table in encrypted_tables:
        create_triggers(connection, table, encrypted=state.encrypted)


def create_triggers(connection: Connection, table: EncryptedTable, *, encrypted: bool) -> None:
    """Create triggers that reject plaintext in an encrypted table, or ciphertext in an unencrypted table.

    The triggers do not affect updates of columns that are never encrypted.
    """
    is_postgresql = connection.dialect.name == "postgresql"
    if is_postgresql:
        connection.exec_driver_sql(
            "CREATE OR REPLACE FUNCTION configdb_sync_refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            f" RAISE EXCEPTION '{TRIGGER_MESSAGE}' USING ERRCODE = 'check_violation'; END $$"
        )
    drop_triggers(connection, table)
    trigger_specs = []
    comparison = "<>" if encrypted else "="
    for column in table.encrypted_columns:
        prefix = get_ciphertext_prefix(column, key=None)
        literal = _format_sql_literal(prefix, is_postgresql=is_postgresql)
        has_wrong_format = f"substr(NEW.{column.name}, 1, {len(prefix)}) {comparison} {literal}"
        trigger_specs += [(column.name, event, has_wrong_format) for event in ("INSERT", f"UPDATE OF {column.name}")]
    # Check the primary key only when encrypting. During decryption, a reused row keeps its keyed digest as its ID.
    if table.update_references is not None and encrypted:
        trigger_specs.append(
            (table.primary_key[0], "INSERT", f"substr(NEW.{table.primary_key[0]}, 1, 1) <> '{_KEYED_PREFIX}'")
        )
    for column_name, event, condition in trigger_specs:
        verb, _, _ = event.partition(" ")
        trigger_name = _build_trigger_name(table, column_name, verb)
        action = f"BEGIN SELECT RAISE(ABORT, '{TRIGGER_MESSAGE}'); END"
        if is_postgresql:
            action = "EXECUTE FUNCTION configdb_sync_refuse()"
        connection.exec_driver_sql(
            f"CREATE TRIGGER {trigger_name} BEFORE {event} ON {table.name} FOR EACH ROW WHEN ({condition}) {action}"
        )


def drop_triggers(connection: Connection, table: EncryptedTable) -> None:
    """Drop a table's encryption triggers, if they exist."""
    table_clause = f" ON {table.name}" if connection.dialect.name == "postgresql" else ""
    for column_name in (*table.primary_key[:1], *(column.name for column in table.encrypted_columns)):
        for verb in ("INSERT", "UPDATE"):
            trigger_name = _build_trigger_name(table, column_name, verb)
            connection.exec_driver_sql(f"DROP TRIGGER IF EXISTS {trigger_name}{table_clause}")


def _build_trigger_name(table: EncryptedTable, column_name: str, verb: str) -> str:
    return f"{_TRIGGER_NAME_PREFIX}{table.name}_{column_name}_{verb.lower()}"


def _format_sql_literal(prefix: str | bytes, *, is_postgresql: bool) -> str:
    if isinstance(prefix, str):
        return f"'{prefix}'"
    return f"'\\x{prefix.hex()}'::bytea" if is_postgresql else f"X'{prefix.hex()}'"


def configure_cipher(cipher: ColumnCipher, state: EncryptionState | None) -> None:
    """Enable or disable a cipher to match the stored state. Raises ``EncryptionKeyError`` if the key is missing."""
    if state is None or not state.encrypted:
        cipher.enabled = False
        return
    if cipher.keyring is None:
        raise build_missing_key_error(cipher.description, state.key_id, None)
    if cipher.keyring.find_key(state.key_id) is None:
        raise build_missing_key_error(cipher.description, state.key_id, cipher.keyring.path)
    cipher.enabled = True

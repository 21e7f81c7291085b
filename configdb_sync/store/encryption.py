"""Columns whose contents can be encrypted (*sealed*), and whether those of a database are (U30).

The database itself says whether new contents are sealed: by a row for each set of tables (``MARKERS``), and by triggers
that refuse everything else. A process that was started before a change learns of it by the refusal. Each stored value
tells whether it is sealed and with which key, so both kinds can be read at any time.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection, Dialect
from sqlalchemy.sql import operators
from sqlalchemy.types import TypeDecorator

from configdb_sync.store.keyring import (
    KEY_ID_DIGITS,
    MAGIC,
    EncryptionKey,
    Keyring,
    build_missing_key_error,
    get_key_id,
    is_encrypted,
)

TRIGGER_MESSAGE = "configdb-sync: this database says otherwise of what is encrypted"
"""The message of the triggers."""

_TEXT_PREFIX = "sealed:"
_CIPHER_ATTRIBUTE = "configdb_sync_sealing"


class ColumnCipher:
    """How one database's sealed columns are read and written. ``on``: what is written is sealed.

    ``what`` names the database in errors.
    """

    def __init__(self, description: str, keyring: Keyring | None = None) -> None:
        self.description = description
        self.keyring = keyring
        self.enabled = False

    def attach(self, dialect: Dialect) -> None:
        """Belong to an engine, by its dialect."""
        vars(dialect)[_CIPHER_ATTRIBUTE] = self

    def encrypt(self, content: bytes) -> bytes:
        """Return a content as it is to be stored."""
        if not self.enabled:
            return content
        assert self.keyring is not None
        return self.keyring.encrypt(content)

    def decrypt(self, stored: bytes) -> bytes:
        """Return a content. Raises ``EncryptionKeyError``."""
        if not is_encrypted(stored):
            return stored
        if self.keyring is None:
            raise build_missing_key_error(self.description, get_key_id(stored), None)
        return self.keyring.decrypt(stored, self.description)

    def derive_address(self, plain: str) -> str:
        """Return the address under which a content is to be stored: where contents are sealed, an HMAC of the sha256
        of its text. An address that is an HMAC already stays."""
        if not self.enabled or is_keyed(plain):
            return plain
        assert self.keyring is not None
        return self.keyring.derive_address(plain)


_NO_ENCRYPTION = ColumnCipher("a database")


def get_cipher(dialect: Dialect) -> ColumnCipher:
    """Return how an engine's sealed columns are read and written."""
    found: ColumnCipher = vars(dialect).get(_CIPHER_ATTRIBUTE, _NO_ENCRYPTION)
    return found


_KEYED_PREFIX = "k"


def is_keyed(address: str) -> bool:
    """Return whether an address was made with a key."""
    return address.startswith(_KEYED_PREFIX)


_COMPARISON_OPERATORS = {operator.eq, operator.ne, operator.lt, operator.le, operator.gt, operator.ge, operators.in_op}


class _RejectingComparator(TypeDecorator.Comparator[Any]):
    """The same content is sealed differently each time."""

    def operate(self, op: Any, *other: Any, **kwargs: Any) -> Any:
        if op in _COMPARISON_OPERATORS:
            raise TypeError("a sealed column can't be compared in SQL")
        return super().operate(op, *other, **kwargs)


class EncryptedBytes(TypeDecorator[bytes]):
    """Bytes that are sealed where the database says so."""

    impl = sa.LargeBinary
    cache_ok = True
    comparator_factory = _RejectingComparator

    def process_bind_param(self, value: bytes | None, dialect: Dialect) -> bytes | None:
        """Seal a value."""
        return None if value is None else get_cipher(dialect).encrypt(value)

    def process_result_value(self, value: Any | None, dialect: Dialect) -> bytes | None:
        """Open a stored value."""
        return None if value is None else get_cipher(dialect).decrypt(value)


class EncryptedText(TypeDecorator[str]):
    """An ASCII text, a digest, that is sealed where the database says so."""

    impl = sa.Text
    cache_ok = True
    comparator_factory = _RejectingComparator

    def process_bind_param(self, value: str | None, dialect: Dialect) -> str | None:
        """Seal a text."""
        sealing = get_cipher(dialect)
        if value is None or not sealing.enabled:
            return value
        return _TEXT_PREFIX + sealing.encrypt(value.encode("ascii"))[len(MAGIC) :].hex()

    def process_result_value(self, value: Any | None, dialect: Dialect) -> str | None:
        """Open a stored text."""
        if value is None or not value.startswith(_TEXT_PREFIX):
            return value
        return get_cipher(dialect).decrypt(MAGIC + bytes.fromhex(value[len(_TEXT_PREFIX) :])).decode("ascii")


def get_ciphertext_prefix(column: sa.ColumnElement[Any], key: EncryptionKey | None) -> str | bytes:
    """Return what a column's sealed values begin with: those of a key, or all."""
    if isinstance(column.type, EncryptedText):
        return _TEXT_PREFIX + (key.id if key else "")
    return key.prefix if key else MAGIC


def parse_key_id(start: str | bytes) -> str | None:
    """Return the id of the key that the beginning of a stored value names, None for a plain one."""
    if isinstance(start, str):
        return start[len(_TEXT_PREFIX) :] if start.startswith(_TEXT_PREFIX) else None
    return bytes(start)[len(MAGIC) :].hex() if is_encrypted(bytes(start)) else None


@dataclass(frozen=True)
class EncryptedTable:
    """A table with sealed columns.

    ``readdress``: where rows are found by an address (the whole key), it has references follow to a new one.
    """

    table: sa.Table
    update_references: Callable[[Connection, str, str], None] | None = None

    @property
    def primary_key(self) -> tuple[str, ...]:
        """The columns of its primary key."""
        return tuple(column.name for column in self.table.primary_key)

    @property
    def name(self) -> str:
        """Its name in the database."""
        return self.table.name

    @property
    def encrypted_columns(self) -> Sequence[sa.ColumnElement[Any]]:
        """Its sealed columns."""
        return [column for column in self.table.c if isinstance(column.type, (EncryptedBytes, EncryptedText))]

    def build_address_filters(self, *, keyed: bool) -> Sequence[sa.ColumnElement[bool]]:
        """Return the condition for rows whose address is (not) made with a key; none for a table without addresses."""
        if self.update_references is None:
            return []
        start = sa.func.substr(self.table.c[self.primary_key[0]], 1, 1)
        return [start == _KEYED_PREFIX if keyed else start != _KEYED_PREFIX]


def select_prefix(column: sa.ColumnElement[Any]) -> sa.ColumnElement[Any]:
    """Return the expression for the beginning of a stored value, up to the key's id."""
    plain = sa.Text() if isinstance(column.type, EncryptedText) else sa.LargeBinary()
    length = (
        len(_TEXT_PREFIX) + KEY_ID_DIGITS if isinstance(column.type, EncryptedText) else len(MAGIC) + KEY_ID_DIGITS // 2
    )
    return sa.type_coerce(sa.func.substr(sa.type_coerce(column, plain), 1, length), plain)


ENCRYPTION_STATES = sa.Table(
    "configdb_sync_keys",
    sa.MetaData(),
    sa.Column("tables", sa.String(64), primary_key=True),
    sa.Column("sealed", sa.Boolean, nullable=False),
    sa.Column("key", sa.String(KEY_ID_DIGITS), nullable=False),
)
"""For each set of tables (``TableSet.table``): whether what is written is sealed, and the key."""


@dataclass(frozen=True)
class EncryptionState:
    """A row of ``MARKERS``."""

    encrypted: bool
    key_id: str


def read_encryption_state(connection: Connection, tables: str) -> EncryptionState | None:
    """Return the marker of a set of tables, None if nothing in them was ever sealed."""
    if not sa.inspect(connection).has_table(ENCRYPTION_STATES.name):
        return None
    row = connection.execute(sa.select(ENCRYPTION_STATES).where(ENCRYPTION_STATES.c.tables == tables)).first()
    return None if row is None else EncryptionState(row.sealed, row.key)


def write_encryption_state(
    connection: Connection, tables: str, marker: EncryptionState, encrypted_tables: Sequence[EncryptedTable]
) -> None:
    """Set the marker of a set of tables, and make the triggers that have all writers obey it."""
    ENCRYPTION_STATES.create(connection, checkfirst=True)
    connection.execute(sa.delete(ENCRYPTION_STATES).where(ENCRYPTION_STATES.c.tables == tables))
    row = {"tables": tables, "sealed": marker.encrypted, "key": marker.key_id}
    connection.execute(sa.insert(ENCRYPTION_STATES), row)
    for one in encrypted_tables:
        create_triggers(connection, one, encrypted=marker.encrypted)


def create_triggers(connection: Connection, table: EncryptedTable, *, encrypted: bool) -> None:
    """Make the triggers that refuse contents that aren't sealed, or are. Updates of other columns pass."""
    postgresql = connection.dialect.name == "postgresql"
    if postgresql:
        connection.exec_driver_sql(
            "CREATE OR REPLACE FUNCTION configdb_sync_refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            f" RAISE EXCEPTION '{TRIGGER_MESSAGE}' USING ERRCODE = 'check_violation'; END $$"
        )
    conditions = [
        (column.name, event, f"substr(NEW.{column.name}, 1, {len(prefix)}) {'<>' if encrypted else '='} {literal}")
        for column in table.encrypted_columns
        for prefix in [get_ciphertext_prefix(column, None)]
        for literal in [_format_sql_literal(prefix, postgresql=postgresql)]
        for event in ("INSERT", f"UPDATE OF {column.name}")
    ]
    if table.update_references is not None and encrypted:
        conditions.append(
            (table.primary_key[0], "INSERT", f"substr(NEW.{table.primary_key[0]}, 1, 1) <> '{_KEYED_PREFIX}'")
        )
    for column_name, event, when in conditions:
        name = f"sealed_{table.name}_{column_name}_{event[:6].lower()}"
        action = f"BEGIN SELECT RAISE(ABORT, '{TRIGGER_MESSAGE}'); END"
        if postgresql:
            action = "EXECUTE FUNCTION configdb_sync_refuse()"
        _drop_trigger(connection, table, name)
        connection.exec_driver_sql(
            f"CREATE TRIGGER {name} BEFORE {event} ON {table.name} FOR EACH ROW WHEN ({when}) {action}"
        )
    if table.update_references is not None and not encrypted:
        # A content that is used again while everything is decrypted still has its keyed address.
        _drop_trigger(connection, table, f"sealed_{table.name}_{table.primary_key[0]}_insert")


def _drop_trigger(connection: Connection, table: EncryptedTable, trigger: str) -> None:
    where = f" ON {table.name}" if connection.dialect.name == "postgresql" else ""
    connection.exec_driver_sql(f"DROP TRIGGER IF EXISTS {trigger}{where}")


def _format_sql_literal(prefix: str | bytes, *, postgresql: bool) -> str:
    if isinstance(prefix, str):
        return f"'{prefix}'"
    return f"'\\x{prefix.hex()}'::bytea" if postgresql else f"X'{prefix.hex()}'"


def configure_cipher(sealing: ColumnCipher, marker: EncryptionState | None) -> None:
    """Have contents written as a marker says. Raises ``EncryptionKeyError`` if the key for it isn't there."""
    if marker is None or not marker.encrypted:
        sealing.enabled = False
        return
    if sealing.keyring is None:
        raise build_missing_key_error(sealing.description, marker.key_id, None)
    if sealing.keyring.find_key(marker.key_id) is None:
        raise build_missing_key_error(sealing.description, marker.key_id, sealing.keyring.path)
    sealing.enabled = True

"""The tables of the embedded ConfigDB.

A new database is created from these definitions. A test checks that the migrations give an old one the same tables.

One row of ``documents`` holds the values and the overrides of a data source at one level. The root level uses empty
strings rather than NULL for the level and its value, because the unique constraint would not apply to rows with NULL.

Document contents are stored in ``versions``. Large top-level values are stored in ``blocks`` instead, where documents
share them (see the ``contents`` module). A block's address is the SHA-256 of its text. With encryption, the
address is an HMAC that does not change when the encryption key is rotated.
"""

from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.errors import ConfigDBError
from configdb_sync.infrastructure.store.bootstrap import TableSet, open_and_migrate
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.encryption import EncryptedBytes, EncryptedTable, EncryptedText
from configdb_sync.infrastructure.store.engine import parse_database_url
from configdb_sync.infrastructure.store.erasure import erase_deleted_rows
from configdb_sync.infrastructure.store.schema import NAMING_CONVENTION, build_id_type
from configdb_sync.infrastructure.store.sqlite_files import has_database
from configdb_sync.infrastructure.web.errors import HTTPError

metadata = sa.MetaData(naming_convention=NAMING_CONVENTION)


components = sa.Table(
    "components",
    metadata,
    sa.Column("id", build_id_type(), primary_key=True),
    sa.Column("name", sa.Text, nullable=False, unique=True),
    sqlite_autoincrement=True,  # never reuse an ID
)

resource_definitions = sa.Table(
    "resource_definitions",
    metadata,
    sa.Column("id", build_id_type(), primary_key=True),
    sa.Column("component_id", build_id_type(), sa.ForeignKey("components.id", ondelete="CASCADE"), nullable=True),
    sa.Column("name", sa.Text, nullable=False),
    sa.Column("content", EncryptedText, nullable=False, server_default="null"),
    sa.UniqueConstraint("component_id", "name"),
    sqlite_autoincrement=True,
)

environments = sa.Table("environments", metadata, sa.Column("id", sa.BigInteger, primary_key=True, autoincrement=False))

environment_components = sa.Table(
    "environment_components",
    metadata,
    sa.Column("environment_id", sa.BigInteger, sa.ForeignKey("environments.id", ondelete="CASCADE"), primary_key=True),
    sa.Column(
        "component_id",
        build_id_type(),
        sa.ForeignKey("components.id", ondelete="CASCADE"),
        primary_key=True,
        index=True,
    ),
)

hierarchy_levels = sa.Table(
    "hierarchy_levels",
    metadata,
    sa.Column("id", build_id_type(), primary_key=True),
    sa.Column("environment_id", sa.BigInteger, sa.ForeignKey("environments.id", ondelete="CASCADE"), nullable=False),
    sa.Column("name", sa.Text, nullable=False),
    sa.Column("position", sa.Integer, nullable=False),
    sa.UniqueConstraint("environment_id", "name"),
    sqlite_autoincrement=True,
)

blocks = sa.Table(
    "blocks",
    metadata,
    sa.Column("address", sa.String(64), primary_key=True),
    sa.Column("body", EncryptedBytes, nullable=False),
)

version_blocks = sa.Table(
    "version_blocks",
    metadata,
    sa.Column("version_id", build_id_type(), sa.ForeignKey("versions.id", ondelete="CASCADE"), primary_key=True),
    sa.Column("address", sa.String(64), sa.ForeignKey("blocks.address"), primary_key=True, index=True),
)

versions = sa.Table(
    "versions",
    metadata,
    sa.Column("id", build_id_type(), primary_key=True),
    sa.Column("document_id", build_id_type(), sa.ForeignKey("documents.id", ondelete="CASCADE"), nullable=False),
    sa.Column("kind", sa.String(9), nullable=False),
    sa.Column("number", sa.Integer, nullable=False),
    sa.Column("time", sa.BigInteger, nullable=False),  # microseconds since 1970, UTC
    sa.Column("author", sa.Text, nullable=False),
    sa.Column("run", sa.Text, nullable=True),
    sa.Column("comment", sa.Text, nullable=True),
    sa.Column("digest", EncryptedText, nullable=False),
    sa.Column("key_digests", EncryptedBytes, nullable=False),
    sa.Column("body", EncryptedBytes, nullable=False),
    sa.UniqueConstraint("document_id", "kind", "number"),
)

# The *_version_id columns have no foreign key, because it would form a cycle with `versions`. The IDs remain valid
# because the current versions are never pruned.
documents = sa.Table(
    "documents",
    metadata,
    sa.Column("id", build_id_type(), primary_key=True),
    sa.Column("environment_id", sa.BigInteger, sa.ForeignKey("environments.id", ondelete="CASCADE"), nullable=False),
    sa.Column(
        "definition_id",
        build_id_type(),
        sa.ForeignKey("resource_definitions.id", ondelete="CASCADE"),
        nullable=False,
        index=True,
    ),
    sa.Column("level", sa.Text, nullable=False),
    sa.Column("level_value", sa.Text, nullable=False),
    sa.Column("values_version", sa.Integer, nullable=False, server_default="0"),
    sa.Column("values_digest", EncryptedText, nullable=False),
    sa.Column("values_version_id", build_id_type(), nullable=True),
    sa.Column("overrides_version", sa.Integer, nullable=False, server_default="0"),
    sa.Column("overrides_digest", EncryptedText, nullable=False),
    sa.Column("overrides_version_id", build_id_type(), nullable=True),
    sa.UniqueConstraint("environment_id", "definition_id", "level", "level_value"),
    sa.Index("ix_documents_place", "environment_id", "level", "level_value"),
    sqlite_autoincrement=True,
)

# These columns are already compressed, so stop PostgreSQL from trying again on every write.
for _column in (versions.c.key_digests, versions.c.body, blocks.c.body):
    _sql = f"ALTER TABLE %(table)s ALTER COLUMN {_column.name} SET STORAGE EXTERNAL"
    sa.event.listen(_column.table, "after_create", sa.DDL(_sql).execute_if("postgresql"))  # type: ignore[no-untyped-call]


def _update_block_references(connection: Connection, old_address: str, new_address: str) -> None:
    """Make the versions that refer to the block at ``old_address`` refer to ``new_address``."""
    references = sa.update(version_blocks).where(version_blocks.c.address == old_address)
    connection.execute(references.values(address=new_address))


SCHEMA = TableSet(
    description="the ConfigDB database",
    load_metadata=lambda: metadata,
    migrations_directory=Path(__file__).parent / "migrations",
    head="v0001",
    version_table="configdb_schema",
    # Keep these tables in the order in which requests lock them. Encrypting or decrypting the database locks all of
    # them, and would deadlock with a different order.
    encrypted_tables=(
        EncryptedTable(resource_definitions),
        EncryptedTable(documents),
        EncryptedTable(versions),
        EncryptedTable(blocks, _update_block_references, (version_blocks.c.address,)),
    ),
)


def open_configdb(url: str, *, connections: int = 8) -> Database:
    """Open and migrate the database. Raises ``StateError`` if it cannot be used."""
    return open_and_migrate(url, SCHEMA, connections=connections, error_factory=_build_outage_error)


def erase_deleted_documents(url: str, retry_hint: str) -> None:
    """Call ``erase_deleted_rows`` if the database is a local file."""
    parsed_url = parse_database_url(url, "ConfigDB")
    if parsed_url.get_backend_name() == "sqlite" and has_database(parsed_url, "ConfigDB"):
        with closing(open_configdb(url, connections=1)) as database:
            erase_deleted_rows(database, retry_hint)


@dataclass(eq=False)
class DatabaseOutageError(HTTPError, ConfigDBError):
    """The database is unavailable. HTTP clients get a 503; commands report a ConfigDB failure."""


def _build_outage_error() -> DatabaseOutageError:
    # Omit the driver's message, which may reveal the database's address and parameters.
    return DatabaseOutageError("the server's database is unavailable", status=503, headers=(("Retry-After", "5"),))

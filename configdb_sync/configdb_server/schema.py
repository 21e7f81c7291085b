"""The tables of the embedded ConfigDB. They are created by migrations, and a test checks that the two match.

One row of ``documents`` holds the values and the overrides of a data source at one level. The root level uses empty
strings rather than NULL for the level and its value, so that the unique constraint applies to it.

Values and overrides refer to ``contents`` by address. The address is the SHA-256 of the exact text, which preserves key
order, whereas ``digest`` ignores key order (``jsonvalues.hash_document``). With encryption (U30), the address is an
HMAC that does not change when the key is rotated.
"""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.errors import ConfigDBError
from configdb_sync.store.bootstrap import TableSet, open_and_migrate
from configdb_sync.store.database import Database
from configdb_sync.store.encryption import EncryptedBytes, EncryptedTable, EncryptedText
from configdb_sync.store.schema import NAMING_CONVENTION, build_id_type
from configdb_sync.web.errors import HTTPError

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

contents = sa.Table(
    "contents",
    metadata,
    sa.Column("address", sa.String(64), primary_key=True),
    sa.Column("digest", EncryptedText, nullable=False),
    sa.Column("body", EncryptedBytes, nullable=False),
    sa.Column("key_digests", EncryptedBytes, nullable=False),
)

# The content columns need no foreign key, because the current version has one to the same row.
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
    sa.Column("values_content", sa.String(64), nullable=True),
    sa.Column("overrides_version", sa.Integer, nullable=False, server_default="0"),
    sa.Column("overrides_digest", EncryptedText, nullable=False),
    sa.Column("overrides_content", sa.String(64), nullable=True),
    sa.UniqueConstraint("environment_id", "definition_id", "level", "level_value"),
    sa.Index("ix_documents_place", "environment_id", "level", "level_value"),
    sqlite_autoincrement=True,
)

versions = sa.Table(
    "versions",
    metadata,
    sa.Column("document_id", build_id_type(), sa.ForeignKey("documents.id", ondelete="CASCADE"), primary_key=True),
    sa.Column("kind", sa.String(9), primary_key=True),
    sa.Column("number", sa.Integer, primary_key=True, autoincrement=False),
    sa.Column("content", sa.String(64), sa.ForeignKey("contents.address"), nullable=False, index=True),
    sa.Column("time", sa.BigInteger, nullable=False),  # microseconds since 1970, UTC
    sa.Column("author", sa.Text, nullable=False),
    sa.Column("run", sa.Text, nullable=True),
    sa.Column("comment", sa.Text, nullable=True),
)


def _update_content_references(connection: Connection, old_address: str, new_address: str) -> None:
    """Make the documents and versions that refer to the content at ``old_address`` refer to ``new_address``."""
    document_ids = sa.select(versions.c.document_id).where(versions.c.content == old_address)
    for column in (documents.c.values_content, documents.c.overrides_content):
        conditions = documents.c.id.in_(document_ids), column == old_address
        connection.execute(sa.update(documents).where(*conditions).values({column: new_address}))
    connection.execute(sa.update(versions).where(versions.c.content == old_address).values(content=new_address))


SCHEMA = TableSet(
    migrations_directory=Path(__file__).parent / "migrations",
    head="v0001",
    version_table="configdb_schema",
    encrypted_tables=(
        EncryptedTable(
            contents,
            _update_content_references,
            (versions.c.content, documents.c.values_content, documents.c.overrides_content),
        ),
        EncryptedTable(documents),
        EncryptedTable(resource_definitions),
    ),
)


def open_configdb(url: str, *, connections: int = 8) -> Database:
    """Open and migrate the database. Raises ``StateError`` if it cannot be used."""
    return open_and_migrate(
        url, SCHEMA, description="the ConfigDB database", connections=connections, error_factory=_build_outage_error
    )


@dataclass(eq=False)
class DatabaseOutageError(HTTPError, ConfigDBError):
    """The database is unavailable. HTTP clients get a 503; commands report a ConfigDB failure."""


def _build_outage_error() -> DatabaseOutageError:
    # Omit the driver's message, which may reveal the database's address and parameters.
    return DatabaseOutageError("the server's database is unavailable", status=503, headers=(("Retry-After", "5"),))

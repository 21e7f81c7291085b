"""The tables of ConfigDB in format 1. The frozen generations have them only for SQLite."""

from typing import Any

import sqlalchemy as sa
from alembic import op


def _build_id_type() -> sa.types.TypeEngine[int]:
    return sa.BigInteger().with_variant(sa.Integer, "sqlite")


def _build_id_column() -> sa.Column[int]:
    return sa.Column("id", _build_id_type(), primary_key=True)


def _build_environment_column(**options: Any) -> sa.Column[int]:
    target = sa.ForeignKey("environments.id", ondelete="CASCADE")
    return sa.Column("environment_id", sa.BigInteger, target, nullable=False, **options)


def _build_foreign_key(target: str) -> sa.ForeignKey:
    return sa.ForeignKey(target, ondelete="CASCADE")


def _build_text_column(name: str) -> sa.Column[str]:
    return sa.Column(name, sa.Text, nullable=False)


def create_tables() -> None:
    """Create all tables."""
    op.create_table(
        "components",
        _build_id_column(),
        sa.Column("name", sa.Text, nullable=False, unique=True),
        sqlite_autoincrement=True,
    )
    op.create_table(
        "resource_definitions",
        _build_id_column(),
        sa.Column("component_id", _build_id_type(), _build_foreign_key("components.id")),
        _build_text_column("name"),
        sa.Column("content", sa.Text, nullable=False, server_default="null"),
        sa.UniqueConstraint("component_id", "name"),
        sqlite_autoincrement=True,
    )
    op.create_table("environments", sa.Column("id", sa.BigInteger, primary_key=True, autoincrement=False))
    op.create_table(
        "environment_components",
        _build_environment_column(primary_key=True),
        sa.Column("component_id", _build_id_type(), _build_foreign_key("components.id"), primary_key=True, index=True),
    )
    op.create_table(
        "hierarchy_levels",
        _build_id_column(),
        _build_environment_column(),
        _build_text_column("name"),
        sa.Column("position", sa.Integer, nullable=False),
        sa.UniqueConstraint("environment_id", "name"),
        sqlite_autoincrement=True,
    )
    _create_document_tables()


def _create_document_tables() -> None:
    op.create_table(
        "documents",
        _build_id_column(),
        _build_environment_column(),
        sa.Column(
            "definition_id", _build_id_type(), _build_foreign_key("resource_definitions.id"), nullable=False, index=True
        ),
        _build_text_column("level"),
        _build_text_column("level_value"),
        *(column for kind in ("values", "overrides") for column in _build_document_columns(kind)),
        sa.UniqueConstraint("environment_id", "definition_id", "level", "level_value"),
        sqlite_autoincrement=True,
    )
    op.create_index("ix_documents_place", "documents", ["environment_id", "level", "level_value"])
    op.create_table(
        "versions",
        _build_id_column(),
        sa.Column("document_id", _build_id_type(), _build_foreign_key("documents.id"), nullable=False),
        sa.Column("kind", sa.String(9), nullable=False),
        sa.Column("number", sa.Integer, nullable=False),
        sa.Column("time", sa.BigInteger, nullable=False),
        _build_text_column("author"),
        sa.Column("run", sa.Text),
        sa.Column("comment", sa.Text),
        _build_text_column("digest"),
        sa.Column("key_digests", sa.LargeBinary, nullable=False),
        sa.Column("body", sa.LargeBinary, nullable=False),
        sa.UniqueConstraint("document_id", "kind", "number"),
    )
    op.create_table(
        "blocks",
        sa.Column("address", sa.String(64), primary_key=True),
        sa.Column("body", sa.LargeBinary, nullable=False),
    )
    op.create_table(
        "version_blocks",
        sa.Column("version_id", _build_id_type(), _build_foreign_key("versions.id"), primary_key=True),
        sa.Column("address", sa.String(64), sa.ForeignKey("blocks.address"), primary_key=True, index=True),
    )
    if op.get_bind().dialect.name == "postgresql":
        # These columns are already compressed, so stop PostgreSQL from trying again on every write.
        for table, column in (("versions", "key_digests"), ("versions", "body"), ("blocks", "body")):
            op.execute(f"ALTER TABLE {table} ALTER COLUMN {column} SET STORAGE EXTERNAL")


def _build_document_columns(kind: str) -> list[sa.Column[Any]]:
    return [
        sa.Column(f"{kind}_version", sa.Integer, nullable=False, server_default="0"),
        _build_text_column(f"{kind}_digest"),
        sa.Column(f"{kind}_version_id", _build_id_type()),
    ]

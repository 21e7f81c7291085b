"""The tenant tables. They are separate from ``schema`` because few commands need them.

A *holding* is the group of data sources that one tenant owns in one environment. Data sources belong to a holding, so
moving an environment to another tenant usually updates a single row. Each holding row and tenant row stores how many of
its data sources are in each status.

Each row has two change counters:

- ``version`` increases whenever the row's API representation changes.
- ``tag`` increases only for changes that are visible in the preview of a move to another tenant.

Times are microseconds since 1970, UTC.
"""

import sqlalchemy as sa
from sqlalchemy.types import TypeEngine

from configdb_sync.infrastructure.store.schema import build_id_type, metadata


def build_code_point_text_type() -> TypeEngine[str]:
    """Return a text type that compares and sorts by code point in both SQLite and PostgreSQL."""
    return sa.Text().with_variant(sa.Text(collation="C"), "postgresql")


def build_status_type() -> TypeEngine[str]:
    """Return the enum type of status columns."""
    return sa.Enum("active", "build", "error", name="resource_status", native_enum=True)


def _build_status_and_version_columns() -> list[sa.Column[object]]:
    return [
        sa.Column("status", build_status_type(), nullable=True),
        sa.Column("status_details", sa.String(4096), nullable=True),
        sa.Column("version", sa.BigInteger, nullable=False, server_default="1"),
        sa.Column("tag", sa.BigInteger, nullable=False, server_default="1"),
        sa.Column("created", sa.BigInteger, nullable=False),
        sa.Column("updated", sa.BigInteger, nullable=False),
        sa.Column("set_by_driver", sa.Boolean, nullable=False, server_default=sa.false()),
    ]


def _build_count_columns() -> list[sa.Column[int]]:
    return [
        sa.Column(name, sa.Integer, nullable=False, server_default="0") for name in ("size", "active", "build", "error")
    ]


def _build_cascading_foreign_key(target: str) -> sa.ForeignKey:
    return sa.ForeignKey(target, ondelete="CASCADE")


TENANTS = sa.Table(
    "tenants",
    metadata,
    sa.Column("number", build_id_type(), primary_key=True),
    sa.Column("id", build_code_point_text_type(), nullable=False, unique=True),
    sa.Column("metadata", sa.Text, nullable=False, server_default="{}"),
    sa.Column("updatable", sa.Boolean, nullable=False, server_default=sa.true()),
    *_build_count_columns(),
    *_build_status_and_version_columns(),
    sa.Column("deleted", sa.BigInteger, nullable=True),
    sa.Column("purge_after", sa.BigInteger, nullable=True),
    sa.Column("token_replaced", sa.BigInteger, nullable=True),
    sa.CheckConstraint("length(id) BETWEEN 1 AND 255", name="id_length"),
    sa.Index("ix_tenants_purge_after", "purge_after"),
    sqlite_autoincrement=True,
)

HOLDINGS = sa.Table(
    "tenant_holdings",
    metadata,
    sa.Column("number", build_id_type(), primary_key=True),
    sa.Column("tenant", build_id_type(), _build_cascading_foreign_key("tenants.number"), nullable=False),
    sa.Column("environment", sa.BigInteger, nullable=False),
    sa.Column("home", sa.Boolean, nullable=False, server_default=sa.false()),
    *_build_count_columns(),
    *_build_status_and_version_columns(),
    sa.UniqueConstraint("tenant", "environment"),
    sa.Index("ix_tenant_holdings_environment", "environment"),
    sqlite_autoincrement=True,
)
# Declaring this partial index in the table would make every command import both SQL dialects.
_HOME_INDEX = "CREATE UNIQUE INDEX uq_tenant_holdings_home ON tenant_holdings (environment) WHERE home"
sa.event.listen(HOLDINGS, "after_create", sa.DDL(_HOME_INDEX))  # type: ignore[no-untyped-call]

RESOURCES = sa.Table(
    "tenant_resources",
    metadata,
    sa.Column("number", build_id_type(), primary_key=True),
    sa.Column("holding", build_id_type(), _build_cascading_foreign_key("tenant_holdings.number"), nullable=False),
    sa.Column("environment", sa.BigInteger, nullable=False),
    sa.Column("name", build_code_point_text_type(), nullable=False),
    sa.Column("definition", sa.BigInteger, nullable=True),
    sa.Column("entered", sa.BigInteger, nullable=False),
    sa.Column("run", sa.Text, nullable=True),
    *_build_status_and_version_columns(),
    sa.UniqueConstraint("environment", "name"),
    sa.Index("ix_tenant_resources_holding_name", "holding", "name"),
    sqlite_autoincrement=True,
)

FORMER_HOMES = sa.Table(
    "tenant_former_homes",
    metadata,
    # This table has no foreign keys, because PostgreSQL checks them row by row, which doubled the time of a large move.
    # This is safe because row numbers are never reused, and a purge deletes these rows explicitly.
    sa.Column("tenant", build_id_type(), primary_key=True),
    sa.Column("resource", build_id_type(), primary_key=True, index=True),
)
"""The former owners of each data source. Its URL under a former tenant redirects to the current owner."""

FORMER_HOLDERS = sa.Table(
    "tenant_former_holders",
    metadata,
    sa.Column("tenant", build_id_type(), _build_cascading_foreign_key("tenants.number"), primary_key=True),
    sa.Column(
        "holding", build_id_type(), _build_cascading_foreign_key("tenant_holdings.number"), primary_key=True, index=True
    ),
    sa.Column("cutoff_version", sa.BigInteger, nullable=False),
    sa.Column("moved_at", sa.BigInteger, nullable=False),
)
"""The former owners of each holding (a tenant's data sources in one environment).

A data source's URL under a former tenant redirects if the data source joined the holding before ``cutoff_version``.
``moved_at`` is the time of the move, or 0 if the environment's old URL no longer redirects.
"""

OUTBOX = sa.Table(
    "tenant_outbox",
    metadata,
    sa.Column("number", build_id_type(), primary_key=True),
    sa.Column("kind", sa.String(16), nullable=False),
    sa.Column("environment", sa.BigInteger, nullable=False),
    sa.Column("body", sa.Text, nullable=False),
    sa.Column("created_at", sa.BigInteger, nullable=False),
    sa.Column("tries", sa.Integer, nullable=False, server_default="0"),
    sa.Column("failure", sa.Text, nullable=True),
    sqlite_autoincrement=True,
)
"""The queue of tenant changes that have not been applied to ConfigDB yet."""

REVOKED_SESSIONS = sa.Table(
    "tenant_ended_sessions",
    metadata,
    sa.Column("digest", sa.String(64), primary_key=True),
    sa.Column("until", sa.BigInteger, nullable=False, index=True),
)
"""The SHA-256 digests of the cookies of signed-out sessions.

A row is kept until the cookie expires. ``until`` is the expiry time, in seconds since 1970.
"""

STATUS_POLLS = sa.Table(
    "tenant_status_turns",
    metadata,
    sa.Column("path_digest", sa.String(64), primary_key=True),
    sa.Column("polled_at", sa.BigInteger, nullable=False, index=True),
    sa.Column("fresh", sa.Boolean, nullable=False, server_default=sa.true()),
)
"""The time when each resource's status was last polled, keyed by the SHA-256 digest of the resource's path."""

AUDIT = sa.Table(
    "tenant_audit",
    metadata,
    sa.Column("number", build_id_type(), primary_key=True),
    sa.Column("time", sa.BigInteger, nullable=False),
    sa.Column("tenant", build_code_point_text_type(), nullable=False),
    sa.Column("path", sa.Text, nullable=False),
    sa.Column("action", sa.String(32), nullable=False),
    sa.Column("actor", sa.Text, nullable=False),
    sa.Column("origin", sa.Text, nullable=False),
    sa.Column("request", sa.Text, nullable=False),
    sa.Column("details", sa.Text, nullable=False, server_default="{}"),
    sa.Index("ix_tenant_audit_tenant_number", "tenant", "number"),
    sqlite_autoincrement=True,
)

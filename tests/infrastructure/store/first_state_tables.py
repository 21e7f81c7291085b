"""The tables of the state database in format 1. The frozen generations have them only for SQLite."""

from typing import Any

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects import postgresql

_STATUSES = ("active", "build", "error")


def create_tables() -> None:
    """Create all tables."""
    _create_node_tables()
    _create_run_tables()
    _create_lease_table()
    _create_watch_tables()
    _create_deployment_tables()
    _create_tenant_table()
    _create_holding_tables()
    _create_former_owner_tables()
    _create_outbox_and_audit_tables()
    _create_status_page_tables()


def _build_required_columns(**columns: Any) -> list[sa.Column[Any]]:
    return [sa.Column(name, kind, nullable=False) for name, kind in columns.items()]


def _build_optional_columns(**columns: Any) -> list[sa.Column[Any]]:
    return [sa.Column(name, kind) for name, kind in columns.items()]


def _create_node_tables() -> None:
    node_key = {"source": sa.Text, "environment": sa.Integer, "node": sa.Text}
    op.create_table(
        "records",
        *_build_required_columns(**node_key, data_source=sa.Text, body=sa.LargeBinary, run=sa.Text),
        sa.Column("number", sa.BigInteger, nullable=False, server_default="0"),
        sa.PrimaryKeyConstraint("source", "environment", "node", "data_source"),
    )
    op.create_index("records_by_number", "records", ["number"])
    op.create_index("records_by_node", "records", ["node"])
    op.create_table(
        "nodes",
        *_build_required_columns(**node_key, fqdn=sa.Text, run=sa.Text),
        sa.PrimaryKeyConstraint("source", "environment", "node"),
    )
    op.create_table(
        "fingerprints",
        *_build_required_columns(**node_key, body=sa.LargeBinary),
        sa.PrimaryKeyConstraint("source", "environment", "node"),
    )


def _create_run_tables() -> None:
    op.create_table(
        "runs",
        *_build_required_columns(id=sa.Text, environment=sa.Integer, source=sa.Text, author=sa.Text, host=sa.Text),
        *_build_required_columns(pid=sa.Integer, kind=sa.Text, started=sa.Double),
        *_build_optional_columns(environment_name=sa.Text),
        *_build_optional_columns(stage=sa.Text, finished=sa.Double, outcome=sa.Text, exit=sa.Integer, nodes=sa.Integer),
        *_build_optional_columns(
            uploads=sa.Integer, writes=sa.Integer, problems=sa.Integer, digest=sa.Text, bytes=sa.BigInteger
        ),
        sa.Column("number", sa.BigInteger, nullable=False, server_default="0"),
        sa.PrimaryKeyConstraint("id"),
    )
    op.create_index("runs_by_environment", "runs", ["environment", "number"])
    op.create_index("runs_by_number", "runs", ["number"])
    op.create_table(
        "run_nodes",
        *_build_required_columns(run=sa.Text, node=sa.Text, outcome=sa.Text),
        *_build_required_columns(uploads=sa.Integer, writes=sa.Integer, problems=sa.Integer),
        sa.PrimaryKeyConstraint("run", "node"),
    )
    op.create_table(
        "run_reports", *_build_required_columns(run=sa.Text, body=sa.LargeBinary), sa.PrimaryKeyConstraint("run")
    )
    op.create_table(
        "open_problems",
        *_build_required_columns(environment=sa.Integer, source=sa.Text, node=sa.Text, number=sa.Integer),
        *_build_required_columns(message=sa.Text, run=sa.Text),
        *_build_optional_columns(data_source=sa.Text),
        sa.PrimaryKeyConstraint("environment", "source", "node", "number"),
    )
    op.create_table(
        "withheld",
        sa.Column("id", sa.Integer, primary_key=True),
        *_build_required_columns(digest=sa.Text),
        *_build_optional_columns(environment=sa.Integer, run=sa.Text),
        *_build_required_columns(recorded_at=sa.Double),
        *_build_optional_columns(changes=sa.LargeBinary, author=sa.Text, approved_at=sa.Double, consumed_by=sa.Text),
        sa.Column("runs", sa.Integer, nullable=False, server_default="0"),
    )


def _create_lease_table() -> None:
    op.create_table(
        "leases",
        *_build_required_columns(name=sa.Text, holder=sa.Text, host=sa.Text, until=sa.Double),
        sa.PrimaryKeyConstraint("name"),
    )


def _create_watch_tables() -> None:
    op.create_table(
        "findings",
        *_build_required_columns(id=sa.String(32), environment=sa.Integer, kind=sa.Text, node=sa.Text),
        *_build_required_columns(data_source=sa.Text, level=sa.Text, key=sa.Text, text=sa.Text, count=sa.Integer),
        *_build_required_columns(first_seen=sa.Double, last_seen=sa.Double),
        *_build_optional_columns(resolved_at=sa.Double, notification=sa.Integer),
        sa.PrimaryKeyConstraint("id"),
    )
    op.create_index("findings_by_environment", "findings", ["environment", "resolved_at"])
    op.create_table(
        "finding_changes",
        *_build_required_columns(finding=sa.String(32), body=sa.LargeBinary),
        sa.PrimaryKeyConstraint("finding"),
    )
    op.create_table(
        "watch_rounds",
        *_build_required_columns(environment=sa.Integer, started=sa.Double, finished=sa.Double),
        *_build_required_columns(outcome=sa.Text, text=sa.Text),
        *_build_optional_columns(last_completed=sa.Double, nodes=sa.Integer, overrides=sa.Integer),
        *_build_optional_columns(expiring=sa.Integer),
        sa.PrimaryKeyConstraint("environment"),
    )


def _create_deployment_tables() -> None:
    op.create_table(
        "tracked_nodes",
        *_build_required_columns(environment=sa.Integer, node=sa.Text, body=sa.LargeBinary, stamp=sa.Integer),
        *_build_required_columns(pending=sa.Integer, synced=sa.Integer, deployed=sa.Integer, waiting=sa.Integer),
        *_build_required_columns(removed=sa.Integer, unknown=sa.Integer),
        sa.PrimaryKeyConstraint("environment", "node"),
    )
    op.create_table(
        "rollouts",
        *_build_required_columns(environment=sa.Integer, body=sa.LargeBinary),
        sa.PrimaryKeyConstraint("environment"),
    )


def _build_primary_key_column() -> sa.Column[int]:
    return sa.Column("number", _build_id_type(), primary_key=True)


def _build_id_type() -> sa.types.TypeEngine[int]:
    return sa.BigInteger().with_variant(sa.Integer, "sqlite")


def _build_sortable_text_type() -> sa.types.TypeEngine[str]:
    return sa.Text().with_variant(sa.Text(collation="C"), "postgresql")


def _build_status_columns() -> list[sa.Column[Any]]:
    status: Any = sa.Enum(*_STATUSES, name="resource_status")
    if op.get_bind().dialect.name == "postgresql":
        status = postgresql.ENUM(*_STATUSES, name="resource_status", create_type=False)
    return [
        *_build_optional_columns(status=status, status_details=sa.String(4096)),
        sa.Column("version", sa.BigInteger, nullable=False, server_default="1"),
        sa.Column("tag", sa.BigInteger, nullable=False, server_default="1"),
        *_build_required_columns(created=sa.BigInteger, updated=sa.BigInteger),
    ]


def _build_count_columns() -> list[sa.Column[Any]]:
    return [
        sa.Column(name, sa.Integer, nullable=False, server_default="0") for name in ("size", "active", "build", "error")
    ]


def _build_foreign_key(column: str, target: str) -> sa.ForeignKeyConstraint:
    return sa.ForeignKeyConstraint([column], [f"{target}.number"], ondelete="CASCADE")


def _create_tenant_table() -> None:
    if op.get_bind().dialect.name == "postgresql":
        postgresql.ENUM(*_STATUSES, name="resource_status").create(op.get_bind(), checkfirst=True)
    op.create_table(
        "tenants",
        _build_primary_key_column(),
        sa.Column("id", _build_sortable_text_type(), nullable=False, unique=True),
        sa.Column("metadata", sa.Text, nullable=False, server_default="{}"),
        sa.Column("updatable", sa.Boolean, nullable=False, server_default=sa.true()),
        *_build_count_columns(),
        *_build_status_columns(),
        *_build_optional_columns(deleted=sa.BigInteger, purge_after=sa.BigInteger),
        sa.CheckConstraint("length(id) BETWEEN 1 AND 255", name="id_length"),
        sqlite_autoincrement=True,
    )
    op.create_index("ix_tenants_purge_after", "tenants", ["purge_after"])


def _create_holding_tables() -> None:
    op.create_table(
        "tenant_holdings",
        _build_primary_key_column(),
        *_build_required_columns(tenant=_build_id_type(), environment=sa.BigInteger),
        sa.Column("home", sa.Boolean, nullable=False, server_default=sa.false()),
        *_build_count_columns(),
        *_build_status_columns(),
        sa.UniqueConstraint("tenant", "environment"),
        _build_foreign_key("tenant", "tenants"),
        sqlite_autoincrement=True,
    )
    op.create_index("ix_tenant_holdings_environment", "tenant_holdings", ["environment"])
    op.create_index(
        "uq_tenant_holdings_home",
        "tenant_holdings",
        ["environment"],
        unique=True,
        sqlite_where=sa.text("home"),
        postgresql_where=sa.text("home"),
    )
    op.create_table(
        "tenant_resources",
        _build_primary_key_column(),
        *_build_required_columns(holding=_build_id_type(), environment=sa.BigInteger, name=_build_sortable_text_type()),
        *_build_optional_columns(definition=sa.BigInteger),
        *_build_required_columns(entered=sa.BigInteger),
        *_build_optional_columns(run=sa.Text),
        *_build_status_columns(),
        sa.UniqueConstraint("environment", "name"),
        _build_foreign_key("holding", "tenant_holdings"),
        sqlite_autoincrement=True,
    )
    op.create_index("ix_tenant_resources_holding_name", "tenant_resources", ["holding", "name"])


def _create_former_owner_tables() -> None:
    op.create_table(
        "tenant_former_homes",
        sa.Column("tenant", _build_id_type(), primary_key=True),
        sa.Column("resource", _build_id_type(), primary_key=True, index=True),
    )
    op.create_table(
        "tenant_former_holders",
        sa.Column("tenant", _build_id_type(), primary_key=True),
        sa.Column("holding", _build_id_type(), primary_key=True, index=True),
        *_build_required_columns(cutoff_version=sa.BigInteger, moved_at=sa.BigInteger),
        _build_foreign_key("tenant", "tenants"),
        _build_foreign_key("holding", "tenant_holdings"),
    )


def _create_outbox_and_audit_tables() -> None:
    op.create_table(
        "tenant_outbox",
        _build_primary_key_column(),
        *_build_required_columns(kind=sa.String(16), environment=sa.BigInteger, body=sa.Text, created_at=sa.BigInteger),
        sa.Column("tries", sa.Integer, nullable=False, server_default="0"),
        *_build_optional_columns(failure=sa.Text),
        sqlite_autoincrement=True,
    )
    op.create_table(
        "tenant_audit",
        _build_primary_key_column(),
        *_build_required_columns(
            time=sa.BigInteger, tenant=_build_sortable_text_type(), path=sa.Text, action=sa.String(32)
        ),
        *_build_required_columns(actor=sa.Text, origin=sa.Text, request=sa.Text),
        sa.Column("details", sa.Text, nullable=False, server_default="{}"),
        sqlite_autoincrement=True,
    )
    op.create_index("ix_tenant_audit_tenant_number", "tenant_audit", ["tenant", "number"])


def _create_status_page_tables() -> None:
    op.create_table(
        "tenant_status_turns",
        sa.Column("path_digest", sa.String(64), primary_key=True),
        sa.Column("polled_at", sa.BigInteger, nullable=False, index=True),
        sa.Column("fresh", sa.Boolean, nullable=False, server_default=sa.true()),
    )
    op.create_table(
        "tenant_ended_sessions",
        sa.Column("digest", sa.String(64), primary_key=True),
        sa.Column("until", sa.BigInteger, nullable=False, index=True),
    )

"""The tables of the state database.

A new database is created from these definitions. A test checks that the migrations give an old one the same tables.

Times are seconds since the epoch. The tenant tables are in ``tenant_schema``.
"""

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.basics.common.clock import Clock
from configdb_sync.infrastructure.store.encryption import EncryptedBytes, EncryptedTable, EncryptedText

NAMING_CONVENTION = {
    "pk": "pk_%(table_name)s",
    "uq": "uq_%(table_name)s_%(column_0_N_name)s",
    "fk": "fk_%(table_name)s_%(column_0_N_name)s",
    "ix": "ix_%(table_name)s_%(column_0_N_name)s",
    "ck": "ck_%(table_name)s_%(constraint_name)s",
}
"""The default naming patterns for constraints and indexes, shared by the table definitions and the migrations."""

metadata = sa.MetaData(naming_convention=NAMING_CONVENTION)

RUNS = sa.Table(
    "runs",
    metadata,
    sa.Column("id", sa.Text, primary_key=True),
    sa.Column("environment", sa.Integer, nullable=False),
    sa.Column("source", sa.Text, nullable=False),
    sa.Column("author", sa.Text, nullable=False),
    sa.Column("host", sa.Text, nullable=False),
    sa.Column("pid", sa.Integer, nullable=False),
    sa.Column("kind", sa.Text, nullable=False),
    sa.Column("stage", sa.Text),
    sa.Column("environment_name", sa.Text),
    sa.Column("started", sa.Double, nullable=False),
    sa.Column("finished", sa.Double),
    sa.Column("outcome", sa.Text),
    sa.Column("exit", sa.Integer),
    sa.Column("nodes", sa.Integer),
    sa.Column("uploads", sa.Integer),
    sa.Column("writes", sa.Integer),
    sa.Column("problems", sa.Integer),
    sa.Column("digest", EncryptedText),
    sa.Column("bytes", sa.BigInteger),
    sa.Column("number", sa.BigInteger, nullable=False, server_default="0"),
    sa.Column("deployment", sa.BigInteger),
    sa.Index("runs_by_environment", "environment", "number"),
    sa.Index("runs_by_number", "number"),
)

RUN_NODES = sa.Table(
    "run_nodes",
    metadata,
    sa.Column("run", sa.Text, primary_key=True),
    sa.Column("node", sa.Text, primary_key=True),
    sa.Column("outcome", sa.Text, nullable=False),
    sa.Column("uploads", sa.Integer, nullable=False),
    sa.Column("writes", sa.Integer, nullable=False),
    sa.Column("problems", sa.Integer, nullable=False),
)

RUN_REPORTS = sa.Table(
    "run_reports",
    metadata,
    sa.Column("run", sa.Text, primary_key=True),
    sa.Column("body", EncryptedBytes, nullable=False),
)

UPLOADS = sa.Table(
    "uploads",
    metadata,
    sa.Column("environment", sa.Integer, primary_key=True),
    sa.Column("number", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("body", EncryptedBytes, nullable=False),
)

OPEN_PROBLEMS = sa.Table(
    "open_problems",
    metadata,
    sa.Column("environment", sa.Integer, primary_key=True),
    sa.Column("source", sa.Text, primary_key=True),
    sa.Column("node", sa.Text, primary_key=True),
    sa.Column("number", sa.Integer, primary_key=True),
    sa.Column("data_source", sa.Text),
    sa.Column("message", EncryptedText, nullable=False),
    sa.Column("run", sa.Text, nullable=False),
    sa.Column("from_plan", sa.Boolean, nullable=False, server_default=sa.false()),
    sa.Column("file", sa.Text),
    sa.Column("error_kind", sa.Text),
)

LEASES = sa.Table(
    "leases",
    metadata,
    sa.Column("name", sa.Text, primary_key=True),
    sa.Column("holder", sa.Text, nullable=False),
    sa.Column("host", sa.Text, nullable=False),
    sa.Column("until", sa.Double, nullable=False),
)

WITHHELD = sa.Table(
    "withheld",
    metadata,
    sa.Column("id", sa.Integer, primary_key=True),
    sa.Column("digest", EncryptedText, nullable=False),
    sa.Column("environment", sa.Integer),
    sa.Column("run", sa.Text),
    sa.Column("recorded_at", sa.Double, nullable=False),
    sa.Column("changes", EncryptedBytes),
    sa.Column("author", sa.Text),
    sa.Column("approved_at", sa.Double),
    sa.Column("consumed_by", sa.Text),
    sa.Column("runs", sa.Integer, nullable=False, server_default="0"),
)


RECORDS = sa.Table(
    "records",
    metadata,
    sa.Column("source", sa.Text, primary_key=True),
    sa.Column("environment", sa.Integer, primary_key=True),
    sa.Column("node", sa.Text, primary_key=True),
    sa.Column("data_source", sa.Text, primary_key=True),
    sa.Column("body", EncryptedBytes, nullable=False),
    sa.Column("run", sa.Text, nullable=False),
    sa.Column("number", sa.BigInteger, nullable=False, server_default="0"),
    sa.Index("records_by_number", "number"),
    sa.Index("records_by_node", "node"),
)

NODES = sa.Table(
    "nodes",
    metadata,
    sa.Column("source", sa.Text, primary_key=True),
    sa.Column("environment", sa.Integer, primary_key=True),
    sa.Column("node", sa.Text, primary_key=True),
    sa.Column("fqdn", sa.Text, nullable=False),
    sa.Column("run", sa.Text, nullable=False),
    sa.Column("unchecked", sa.Boolean, nullable=False, server_default=sa.false()),
    sa.Column("erased", sa.Boolean, nullable=False, server_default=sa.false()),
)

REMOVED_NODES = sa.Table(
    "removed_nodes",
    metadata,
    sa.Column("environment", sa.Integer, primary_key=True),
    sa.Column("node", sa.Text, primary_key=True),
)
"""The nodes that no longer exist, although other tables and ConfigDB may still have their data."""

FINDINGS = sa.Table(
    "findings",
    metadata,
    sa.Column("id", sa.String(32), primary_key=True),
    sa.Column("environment", sa.Integer, nullable=False),
    sa.Column("kind", sa.Text, nullable=False),
    sa.Column("node", sa.Text, nullable=False),
    sa.Column("data_source", sa.Text, nullable=False),
    sa.Column("level", sa.Text, nullable=False),
    sa.Column("key", sa.Text, nullable=False),
    sa.Column("text", EncryptedText, nullable=False),
    sa.Column("count", sa.Integer, nullable=False),
    sa.Column("first_seen", sa.Double, nullable=False),
    sa.Column("last_seen", sa.Double, nullable=False),
    sa.Column("resolved_at", sa.Double),
    sa.Column("notification", sa.Integer),
    sa.Index("findings_by_environment", "environment", "resolved_at"),
)
"""The watcher's findings. ``notification`` is the ID of the finding's unread notification in the Fuel UI."""

FINDING_CHANGES = sa.Table(
    "finding_changes",
    metadata,
    sa.Column("finding", sa.String(32), primary_key=True),
    sa.Column("body", EncryptedBytes, nullable=False),
)
"""The fields of a finding that have no column, such as its diff."""

WATCH_ROUNDS = sa.Table(
    "watch_rounds",
    metadata,
    sa.Column("environment", sa.Integer, primary_key=True),
    sa.Column("started", sa.Double, nullable=False),
    sa.Column("finished", sa.Double, nullable=False),
    sa.Column("outcome", sa.Text, nullable=False),
    sa.Column("text", EncryptedText, nullable=False),
    sa.Column("last_completed", sa.Double),
    sa.Column("nodes", sa.Integer),
    sa.Column("overrides", sa.Integer),
    sa.Column("expiring", sa.Integer),
    sa.Column("overdue_at", sa.Double),
)
"""The result of each environment's last watch cycle.

``last_completed`` and the counts come from the last cycle that was able to compute a sync plan. ``overdue_at`` is
set while the watcher runs as a service.
"""

FINGERPRINTS = sa.Table(
    "fingerprints",
    metadata,
    sa.Column("source", sa.Text, primary_key=True),
    sa.Column("environment", sa.Integer, primary_key=True),
    sa.Column("node", sa.Text, primary_key=True),
    sa.Column("body", EncryptedBytes, nullable=False),
)

TRACKED_NODES = sa.Table(
    "tracked_nodes",
    metadata,
    sa.Column("environment", sa.Integer, primary_key=True),
    sa.Column("node", sa.Text, primary_key=True),
    sa.Column("body", EncryptedBytes, nullable=False),
    sa.Column("stamp", sa.Integer, nullable=False),
    sa.Column("pending", sa.Integer, nullable=False),
    sa.Column("synced", sa.Integer, nullable=False),
    sa.Column("deployed", sa.Integer, nullable=False),
    sa.Column("waiting", sa.Integer, nullable=False),
    sa.Column("removed", sa.Integer, nullable=False),
    sa.Column("unknown", sa.Integer, nullable=False),
)
"""The deployment state of each node's overridden keys, such as pending or deployed.

``stamp`` is a random number that changes whenever the row is updated.
"""

OVERRIDE_VERSIONS = sa.Table(
    "override_versions",
    metadata,
    sa.Column("environment", sa.Integer, primary_key=True),
    sa.Column("number", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("body", EncryptedBytes, nullable=False),
)
"""The overrides that the digests in ``TRACKED_NODES`` stand for. A later row has a higher ``number``."""

ROLLOUTS = sa.Table(
    "rollouts",
    metadata,
    sa.Column("environment", sa.Integer, primary_key=True),
    sa.Column("body", EncryptedBytes, nullable=False),
)
"""The rollout journal of each environment, which includes the Fuel transaction that ``deploy`` is monitoring."""


ENCRYPTED_TABLES = (
    EncryptedTable(RECORDS),
    EncryptedTable(FINGERPRINTS),
    EncryptedTable(RUNS),
    EncryptedTable(RUN_REPORTS),
    EncryptedTable(UPLOADS),
    EncryptedTable(OPEN_PROBLEMS),
    EncryptedTable(WITHHELD),
    EncryptedTable(FINDINGS),
    EncryptedTable(FINDING_CHANGES),
    EncryptedTable(WATCH_ROUNDS),
    EncryptedTable(TRACKED_NODES),
    EncryptedTable(OVERRIDE_VERSIONS),
    EncryptedTable(ROLLOUTS),
)
"""The tables with columns that can be encrypted."""


def build_id_type() -> sa.types.TypeEngine[int]:
    """Return the type of generated IDs. SQLite only generates them for INTEGER columns."""
    return sa.BigInteger().with_variant(sa.Integer, "sqlite")


def get_next_number(connection: Connection, column: sa.Column[int]) -> int:
    """Return one more than the column's highest value. Unlike a timestamp, this always increases."""
    highest = connection.execute(sa.select(sa.func.max(column))).scalar()
    return 1 if highest is None else highest + 1


def read_shared_time(connection: Connection, clock: Clock) -> float:
    """Return the current Unix time from a clock that all masters share.

    With PostgreSQL, this is the database server's clock. With SQLite, it is the local clock.
    """
    if connection.dialect.name == "sqlite":
        return clock.now().timestamp()
    return float(connection.execute(sa.select(sa.extract("epoch", sa.func.clock_timestamp()))).scalar_one())

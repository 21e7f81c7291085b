"""Track which overridden keys are deployed, and the transaction that ``deploy`` follows (U34)."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "v0007"
down_revision = "v0006"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Create the tables. The next sync fills the first one."""
    op.create_table(
        "tracked_nodes",
        sa.Column("environment", sa.Integer, nullable=False),
        sa.Column("node", sa.Text, nullable=False),
        sa.Column("body", sa.LargeBinary, nullable=False),
        *(
            sa.Column(name, sa.Integer, nullable=False)
            for name in ("stamp", "synced", "deployed", "waiting", "removed", "unknown")
        ),
        sa.PrimaryKeyConstraint("environment", "node"),
    )
    op.create_table(
        "deployments",
        sa.Column("environment", sa.Integer, nullable=False),
        sa.Column("body", sa.LargeBinary, nullable=False),
        sa.PrimaryKeyConstraint("environment"),
    )
    op.add_column("watch_rounds", sa.Column("pending", sa.Integer))

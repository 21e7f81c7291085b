"""Add the deployment of a stage's run and the removed nodes, and mark the changes in JSON columns since 0.1.1.

The old rows still load, so none changes. The revision keeps that release away from what it would drop or cannot read.
"""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "v0003"
down_revision = "v0002"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the column, which is unknown for the existing runs, and the table, which Nailgun's next list fills."""
    op.create_table(
        "removed_nodes",
        sa.Column("environment", sa.Integer, primary_key=True),
        sa.Column("node", sa.Text, primary_key=True),
    )
    op.add_column("runs", sa.Column("deployment", sa.BigInteger))

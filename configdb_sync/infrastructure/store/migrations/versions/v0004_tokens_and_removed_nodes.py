"""Add the time at which a tenant's token was replaced, and the nodes that have been removed.

The revision also keeps earlier releases away, which would accept the old token again.
"""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "v0004"
down_revision = "v0003"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the column and the table. Existing tokens stay as they are, and Nailgun's next list fills the table."""
    op.create_table(
        "removed_nodes",
        sa.Column("environment", sa.Integer, primary_key=True),
        sa.Column("node", sa.Text, primary_key=True),
    )
    op.add_column("tenants", sa.Column("token_replaced", sa.BigInteger))

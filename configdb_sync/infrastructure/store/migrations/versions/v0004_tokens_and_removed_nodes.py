"""Add the ``removed_nodes`` table, and a column for the time when a tenant's token was replaced.

The new revision also prevents earlier releases from opening the database, because they would still accept a replaced
token.
"""

import sqlalchemy as sa
from alembic import op

revision = "v0004"
down_revision = "v0003"


def upgrade() -> None:
    """Add the ``removed_nodes`` table and the ``tenants.token_replaced`` column.

    Existing tokens remain valid. The table is filled the next time that Nailgun's node list is read.
    """
    op.create_table(
        "removed_nodes",
        sa.Column("environment", sa.Integer, primary_key=True),
        sa.Column("node", sa.Text, primary_key=True),
    )
    op.add_column("tenants", sa.Column("token_replaced", sa.BigInteger))

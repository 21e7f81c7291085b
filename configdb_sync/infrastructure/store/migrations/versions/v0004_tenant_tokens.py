"""Add the time at which a tenant's token was replaced.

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
    """Add the column. It is NULL for the existing tenants, whose tokens stay as they are."""
    op.add_column("tenants", sa.Column("token_replaced", sa.BigInteger))

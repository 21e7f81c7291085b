"""Add the columns that the status depends on. The stored JSON of key states also gains their data sources."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "v0006"
down_revision = "v0005"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add ``nodes.unchecked`` and ``tenant_resources.set_by_driver``. Both are false in the existing rows."""
    op.add_column("nodes", sa.Column("unchecked", sa.Boolean, nullable=False, server_default=sa.false()))
    op.add_column("tenant_resources", sa.Column("set_by_driver", sa.Boolean, nullable=False, server_default=sa.false()))

"""Add the flag for nodes whose Hiera files Fuel has erased."""

import sqlalchemy as sa
from alembic import op

revision = "v0007"
down_revision = "v0006"


def upgrade() -> None:
    """Add the flag, which is false in the existing rows."""
    op.add_column("nodes", sa.Column("erased", sa.Boolean, nullable=False, server_default=sa.false()))

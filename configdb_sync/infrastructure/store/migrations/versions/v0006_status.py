"""Add the columns that the status depends on. The stored JSON of key states also gains their data sources."""

import sqlalchemy as sa
from alembic import op

revision = "v0006"
down_revision = "v0005"


def upgrade() -> None:
    """Add the flags, which are false in the existing rows."""
    for table, column in (
        ("nodes", "unchecked"),
        ("open_problems", "from_plan"),
        ("tenants", "set_by_driver"),
        ("tenant_holdings", "set_by_driver"),
        ("tenant_resources", "set_by_driver"),
    ):
        op.add_column(table, sa.Column(column, sa.Boolean, nullable=False, server_default=sa.false()))

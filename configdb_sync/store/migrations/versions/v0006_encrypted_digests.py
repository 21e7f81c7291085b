"""Allow the digests of plans and approvals, and the texts of problems and findings, to be encrypted (U30).

Only ``withheld`` changes its shape, because an encrypted column cannot be a primary key.
"""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "v0006"
down_revision = "v0005"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Recreate the table of withheld changes, which has few rows, with a generated key."""
    rows = [dict(row) for row in op.get_bind().execute(sa.text("SELECT * FROM withheld")).mappings()]
    op.drop_table("withheld")
    table = op.create_table(
        "withheld",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("digest", sa.Text, nullable=False),
        sa.Column("environment", sa.Integer),
        sa.Column("run", sa.Text),
        sa.Column("recorded_at", sa.Double, nullable=False),
        sa.Column("changes", sa.LargeBinary),
        sa.Column("author", sa.Text),
        sa.Column("approved_at", sa.Double),
        sa.Column("consumed_by", sa.Text),
        sa.Column("runs", sa.Integer, nullable=False, server_default="0"),
    )
    op.bulk_insert(table, rows)

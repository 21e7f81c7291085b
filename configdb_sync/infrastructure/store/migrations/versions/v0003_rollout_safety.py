"""Add the deployment of a stage's run, and mark the changes in the JSON of rollouts and tracked keys since 0.1.1.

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
    """Add the column. It is unknown for the existing runs."""
    op.add_column("runs", sa.Column("deployment", sa.BigInteger))

"""Add the ``runs.deployment`` column, which links a stage's sync to its Fuel deployment.

The stored JSON of rollouts and key states has also changed since release 0.1.1. Existing rows can still be loaded, so
they are not converted. The new revision prevents 0.1.1 from opening the database, because that release would drop the
new data or fail to read it.
"""

import sqlalchemy as sa
from alembic import op

revision = "v0003"
down_revision = "v0002"


def upgrade() -> None:
    """Add the ``deployment`` column, which is NULL (unknown) for existing runs."""
    op.add_column("runs", sa.Column("deployment", sa.BigInteger))

"""Mark the new fields in the JSON of rollouts and tracked keys.

They have defaults, so no row changes. The revision keeps release 0.1.0 away, which would drop them, and would take a
batch that runs no task for one of Fuel's transactions.
"""

from __future__ import annotations

revision = "v0002"
down_revision = "v0001"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Leave the tables as they are."""

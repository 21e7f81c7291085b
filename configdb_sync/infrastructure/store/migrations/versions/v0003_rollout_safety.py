"""Mark the changes in the JSON of rollouts and tracked keys since release 0.1.1.

The old rows still load, so none changes. The revision keeps that release away from what it would drop or cannot read.
"""

from __future__ import annotations

revision = "v0003"
down_revision = "v0002"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Leave the tables as they are."""

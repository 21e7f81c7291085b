"""Mark the changes in the JSON of sync records, tracked nodes and rollouts since 0.1.2.

The old rows still load. The revision keeps earlier releases away, which would take a sync record with
``has_kept_changes`` for damaged, and would drop the untried changes of a tracked node.
"""

from __future__ import annotations

revision = "v0005"
down_revision = "v0004"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Change no table, because the new field is part of the JSON in a column and has a default."""

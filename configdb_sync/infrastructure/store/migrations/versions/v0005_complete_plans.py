"""Keep earlier releases away from sync records with ``has_kept_changes``, which they would take for damaged."""

from __future__ import annotations

revision = "v0005"
down_revision = "v0004"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Change no table, because the new field is part of the JSON in a column and has a default."""

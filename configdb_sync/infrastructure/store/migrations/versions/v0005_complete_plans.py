"""Increase the schema version for changes since 0.1.2 to the JSON of sync records, tracked nodes and rollouts.

Existing rows can still be loaded. The new revision prevents earlier releases from opening the database. They would
treat a sync record with ``has_kept_changes`` as damaged, and would drop a node's list of unverified changes.
"""

revision = "v0005"
down_revision = "v0004"


def upgrade() -> None:
    """Do nothing, because the new fields are stored inside JSON columns and have defaults."""

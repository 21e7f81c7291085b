"""Increase the schema version for new fields in the stored JSON of rollouts and key states.

The fields have defaults, so no rows need to change. The new revision prevents release 0.1.0 from opening the database.
That release would drop the new fields, and would mistake a batch without Fuel tasks for a Fuel transaction.
"""

revision = "v0002"
down_revision = "v0001"


def upgrade() -> None:
    """Do nothing, because this migration only increases the schema version."""

"""Give descriptive names to several columns of the tenant tables."""

from __future__ import annotations

from alembic import op

revision = "v0005"
down_revision = "v0004"
branch_labels = None
depends_on = None

_NEW_COLUMN_NAMES = {
    "tenant_former_holders": {"cut": "cutoff_version", "moved": "moved_at"},
    "tenant_outbox": {"noted": "created_at"},
    "tenant_status_turns": {"place": "path_digest", "asked": "polled_at"},
}


def upgrade() -> None:
    """Rename the columns, and the index that is named after one of them."""
    op.drop_index("ix_tenant_status_turns_asked", "tenant_status_turns")
    for table, new_names in _NEW_COLUMN_NAMES.items():
        for old_name, new_name in new_names.items():
            op.alter_column(table, old_name, new_column_name=new_name)
    op.create_index("ix_tenant_status_turns_polled_at", "tenant_status_turns", ["polled_at"])

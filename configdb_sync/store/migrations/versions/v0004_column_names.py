"""Give descriptive names to several columns, one table and three kinds of findings. Encrypted values are untouched."""

from __future__ import annotations

import hashlib
import json

import sqlalchemy as sa
from alembic import op

revision = "v0004"
down_revision = "v0003"
branch_labels = None
depends_on = None

_NEW_COLUMN_NAMES = {
    "runs": {"identity": "id", "place": "source"},
    "open_problems": {"place": "source", "what": "message"},
    "records": {"place": "source"},
    "nodes": {"place": "source"},
    "fingerprints": {"place": "source"},
    "withheld": {"noted": "recorded_at", "approved": "approved_at", "spent": "consumed_by"},
    "findings": {"identity": "id", "settled": "resolved_at"},
    "watch_rounds": {"complete": "last_completed"},
}
_NEW_FINDING_KINDS = {
    "override-ended": "override-expired",
    "configdb-away": "configdb-unavailable",
    "nodes-away": "nodes-unavailable",
}


def upgrade() -> None:
    """Rename the table, the columns and the kinds of findings."""
    _rename_fingerprints_table()
    for table, new_names in _NEW_COLUMN_NAMES.items():
        for old_name, new_name in new_names.items():
            op.alter_column(table, old_name, new_column_name=new_name)
    _rename_finding_kinds()


def _rename_fingerprints_table() -> None:
    is_postgresql = op.get_bind().dialect.name == "postgresql"
    # Encryption triggers are named after their table. They are created again after every migration.
    for trigger in ("sealed_quiet_body_insert", "sealed_quiet_body_update"):  # retired-name: ok
        op.execute(f"DROP TRIGGER IF EXISTS {trigger}{' ON quiet' if is_postgresql else ''}")
    op.rename_table("quiet", "fingerprints")


def _rename_finding_kinds() -> None:
    """Rename the kinds and recompute the IDs that depend on them, so that open findings keep their history."""
    connection = op.get_bind()
    for row in connection.execute(sa.text("SELECT * FROM findings")).all():
        if new_kind := _NEW_FINDING_KINDS.get(row.kind):
            id_fields = [row.environment, new_kind, row.node, row.data_source, row.level, row.key]
            new_id = hashlib.sha256(json.dumps(id_fields, separators=(",", ":")).encode("ascii")).hexdigest()[:32]
            ids = {"old_id": row.id, "new_id": new_id}
            connection.execute(
                sa.text("UPDATE findings SET id = :new_id, kind = :kind WHERE id = :old_id"), {**ids, "kind": new_kind}
            )
            connection.execute(sa.text("UPDATE finding_changes SET finding = :new_id WHERE finding = :old_id"), ids)

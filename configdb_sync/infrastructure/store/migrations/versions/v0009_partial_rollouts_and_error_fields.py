"""Convert partial rollouts, and give problems and findings fields for the facts that only their wording had.

Releases up to 0.1.1 could run only some of a node's tasks. Services may have kept their old values after such a
rollout, so it must not count as a deployment.

Releases up to 0.1.5 read a stored message to choose its advice, and to decide which tenant may see it.
"""

import json
import re
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import sqlalchemy as sa
from alembic import op

from configdb_sync.basics.common.jsonvalues import compress_json, decompress_json
from configdb_sync.errors import DamagedStateError
from configdb_sync.infrastructure.store.encryption import EncryptedBytes, EncryptedText

revision = "v0009"
down_revision = "v0008"

_MANUAL_FIX_PATTERNS = {
    "drifted": "there is no earlier version to restore$",
    "not-deployed": "^a task erased the override of",
    "value-failed": "Fuel can still apply it to more nodes",
}
_LOCATION = re.compile(r"(?<!\S)(\w+:)?/\S+|\bnode[- ][0-9]+|\breq-[\w-]+")
"""Matches a path, URL, node name or request ID. Findings that differed only in these were grouped."""


def upgrade() -> None:
    """Add the columns and the history of uploads, and convert the existing rows."""
    op.create_table(
        "uploads",
        sa.Column("environment", sa.Integer, primary_key=True),
        sa.Column("number", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("body", sa.LargeBinary, nullable=False),
    )
    for column in ("file", "error_kind"):
        op.add_column("open_problems", sa.Column(column, sa.Text))
    op.add_column("watch_rounds", sa.Column("overdue_at", sa.Double))
    _convert_rows("tracked_nodes", sa.Column("body", EncryptedBytes), _convert_node)
    _convert_rows("rollouts", sa.Column("body", EncryptedBytes), _convert_journal)
    _convert_rows("open_problems", sa.Column("message", EncryptedText), _parse_problem)
    _convert_rows("findings", sa.Column("text", EncryptedText), _convert_finding)


def _convert_node(body: bytes, row: sa.Row[Any]) -> dict[str, Any] | None:
    """Mark the keys in the state ``quick`` as not deployed."""
    node = json.loads(body)
    keys = [key for key in node.get("keys", ()) if key.get("state") == "quick"]
    if not keys:
        return None
    for key in keys:
        key["state"] = "not deployed"
    count = min(len(keys), row.deployed)
    return {
        "body": json.dumps(node).encode(),
        "deployed": row.deployed - count,
        "synced": row.synced + count,
        "waiting": row.waiting + count,
    }


def _convert_journal(body: bytes, _row: sa.Row[Any]) -> dict[str, Any] | None:
    """Drop the transaction ID of a batch with ``tasks``."""
    entry = json.loads(body)
    open_batch = entry.get("open_batch")
    if not open_batch or open_batch["batch"].pop("tasks", None) is None:
        return None
    # The next rollout still follows the transaction and checks its nodes, but marks no key as deployed.
    open_batch["id"] = None
    return {"body": json.dumps(entry).encode()}


def _parse_problem(message: str, row: sa.Row[Any]) -> dict[str, Any]:
    """Return the ``file`` of a problem or a ``node-failed`` finding, if it is known."""
    # The failure of a whole node was hidden from other tenants if it named a base file anywhere in its message.
    base_files = [name for name in ("astute.yaml", "node.yaml", "cluster.yaml") if name in message]
    files = base_files if base_files and not row.data_source else re.findall("^file ([^,:…]+)", message)
    return {"file": " and ".join(files) or None}


def _convert_finding(text: str, row: sa.Row[Any]) -> None:
    """Add a finding's new fields to its row in ``finding_changes``."""
    fields = _parse_problem(text, row) if row.kind == "node-failed" else {}
    if row.kind in {"node-failed", "unknown-origin"}:
        fields["cause"] = _LOCATION.sub("", text)
    if row.kind in _MANUAL_FIX_PATTERNS and re.search(_MANUAL_FIX_PATTERNS[row.kind], text):
        fields["needs_manual_fix"] = True
    if fields:
        connection = op.get_bind()
        table = sa.table("finding_changes", sa.column("finding"), sa.column("body", EncryptedBytes))
        if body := connection.scalar(sa.select(table.c.body).where(table.c.finding == row.id)):
            fields |= decompress_json(body)
        connection.execute(sa.delete(table).where(table.c.finding == row.id))
        connection.execute(sa.insert(table).values(finding=row.id, body=compress_json(fields)))


def _convert_rows(name: str, column: sa.Column[Any], convert: Callable[[Any, sa.Row[Any]], Any]) -> None:
    """Call ``convert`` with each row's decrypted ``column`` and the row, and store the columns that it returns."""
    connection = op.get_bind()
    table = sa.Table(name, sa.MetaData(), column, autoload_with=connection)
    for row in connection.execute(sa.select(*(other for other in table.c if other is not column))).all():
        is_row = [key == getattr(row, key.name) for key in table.primary_key]
        # A damaged row must not keep the whole database from opening. The code that reads the row reports it.
        with suppress(DamagedStateError, AttributeError, LookupError, TypeError, ValueError):
            if values := convert(connection.scalar(sa.select(column).where(*is_row)), row):
                connection.execute(sa.update(table).where(*is_row).values(values))

"""Convert what releases up to 0.1.1 stored for a rollout that ran only some of a node's tasks.

Services may have kept their old values after such a rollout, so it must not count as a deployment.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import sqlalchemy as sa
from alembic import op

from configdb_sync.errors import DamagedStateError
from configdb_sync.infrastructure.store.encryption import get_cipher

revision = "v0009"
down_revision = "v0008"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Mark the keys in the state ``quick`` as not deployed, and drop the transaction ID of a batch with ``tasks``."""
    _convert_rows("tracked_nodes", _convert_node)
    _convert_rows("rollouts", _convert_journal)


def _convert_node(node: Any, row: sa.Row[Any]) -> dict[str, Any] | None:
    keys = [key for key in node.get("keys", ()) if key.get("state") == "quick"]
    if not keys:
        return None
    for key in keys:
        key["state"] = "not deployed"
    count = min(len(keys), row.deployed)
    return {
        "body": node,
        "deployed": row.deployed - count,
        "synced": row.synced + count,
        "waiting": row.waiting + count,
    }


def _convert_journal(entry: Any, _row: sa.Row[Any]) -> dict[str, Any] | None:
    open_batch = entry.get("open_batch")
    if not open_batch or open_batch["batch"].pop("tasks", None) is None:
        return None
    # The next rollout still follows the transaction and checks its nodes, but marks no key as deployed.
    open_batch["id"] = None
    return {"body": entry}


def _convert_rows(name: str, convert: Callable[[Any, sa.Row[Any]], dict[str, Any] | None]) -> None:
    """Call ``convert`` with each row's parsed body and the row, and store the columns that it returns."""
    connection = op.get_bind()
    table, cipher = sa.Table(name, sa.MetaData(), autoload_with=connection), get_cipher(connection.dialect)
    for row in connection.execute(sa.select(table)).all():
        # A damaged row must not keep the whole database from opening. The code that reads the row reports it.
        with suppress(DamagedStateError, AttributeError, LookupError, TypeError, ValueError):
            if values := convert(json.loads(cipher.decrypt(row.body)), row):
                values["body"] = cipher.encrypt(json.dumps(values["body"]).encode())
                is_row = (column == getattr(row, column.name) for column in table.primary_key)
                connection.execute(sa.update(table).where(*is_row).values(values))

"""Storage for the deployment states of overridden keys.

``core.overrides.tracking`` keeps these states up to date. There is one row for each node that has or once had
overrides. The row also caches how many keys are pending, synced and deployed.

A change in ConfigDB can make the cached counts outdated. To detect this, the store keeps a *validity marker*, which
identifies the ConfigDB contents that the counts were computed from.
"""

import zlib
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.basics.common.clock import generate_request_id
from configdb_sync.infrastructure.store.database import Database, cache_statement, read_once_per_commit
from configdb_sync.infrastructure.store.erased_nodes import select_erased_ids
from configdb_sync.infrastructure.store.removed_nodes import select_removed_ids
from configdb_sync.infrastructure.store.schema import FINGERPRINTS, OVERRIDE_VERSIONS, TRACKED_NODES, get_next_number

_VALIDITY_MARKER_SOURCE = ""
"""The ``source`` value of the row in ``FINGERPRINTS`` that holds the validity marker of the cached key counts.

The marker shares that table because it is also a cache. The empty string cannot conflict with a real source name.
"""


class DeploymentCounts(NamedTuple):
    """The number of overridden keys in each state. A key is counted once per node.

    Attributes:
        pending, synced, deployed: The keys in the corresponding ``KeyProgress`` state.
        waiting: The synced keys that are known to need a deployment.
        removed: The waiting keys whose override was removed or has expired.
        unknown: The keys whose deployment state is unknown, including keys whose override was removed.
    """

    pending: int = 0
    synced: int = 0
    deployed: int = 0
    waiting: int = 0
    removed: int = 0
    unknown: int = 0


class TrackedRow(NamedTuple):
    """The serialized deployment states of a node's keys, and the number of keys in each state.

    The counts are stored unencrypted, so that metrics can be computed without decoding ``body``.
    """

    body: bytes
    counts: DeploymentCounts


def list_tracked_environments(database: Database) -> list[int]:
    """Return the IDs of the environments that have stored deployment states."""
    query = sa.select(TRACKED_NODES.c.environment).distinct()
    return sorted(database.read(lambda connection: connection.execute(query).scalars().all()))


@dataclass(frozen=True)
class TrackedNodeStore:
    """Stores the deployment states of overridden keys in one environment, with one row per node.

    Methods raise ``StateError`` if the database is unavailable.
    """

    database: Database
    environment_id: int

    def load(self) -> dict[str, bytes]:
        """Return each node's serialized deployment state, keyed by node ID."""
        return {row.node: row.body for row in self.database.fetch_all(_select_bodies(self.environment_id))}

    def update(
        self, node_ids: Collection[str], edit: Callable[[Mapping[str, bytes]], Mapping[str, TrackedRow | None]]
    ) -> None:
        """Atomically read and update these nodes' rows.

        ``edit`` is called with a mapping from node IDs to their current serialized states. It must return a mapping
        from node IDs to new rows. To delete a node's row, map its ID to None.
        """
        query, insert, update, delete = _build_update_statements(self.environment_id)
        stamp = zlib.crc32(generate_request_id().encode()) >> 1 | 1

        def write_rows(connection: Connection) -> None:
            bodies = {row.node: row.body for row in connection.execute(query, {"node_ids": list(node_ids)})}
            inserts, updates, deletions = [], [], []
            for node_id, row in edit(bodies).items():
                if row is None:
                    deletions.append({"node_id": node_id})
                    continue
                values = {"body": row.body, "stamp": stamp, **row.counts._asdict()}
                if node_id not in bodies:
                    inserts.append({"environment": self.environment_id, "node": node_id, **values})
                elif row.body != bodies[node_id]:
                    updates.append({"node_id": node_id, **values})
            # Rows are updated in place: a writer that waits for a deleted row would not see its replacement.
            for statement, parameters in ((insert, inserts), (update, updates), (delete, deletions)):
                if parameters:
                    connection.execute(statement, parameters)

        self.database.write(write_rows, retry_on_conflict=True)

    def delete(self, node_id: str | None = None) -> None:
        """Delete a node's row, or all of the environment's rows if ``node_id`` is None."""
        statement = sa.delete(TRACKED_NODES).where(TRACKED_NODES.c.environment == self.environment_id)
        if node_id is not None:
            statement = statement.where(TRACKED_NODES.c.node == node_id)
        self.database.execute(statement)
        if not self.read_stamp():
            self.delete_versions(self.load_versions())

    def load_versions(self) -> dict[int, bytes]:
        """Return the serialized override versions by row number, newest first."""
        query = sa.select(OVERRIDE_VERSIONS).filter_by(environment=self.environment_id)
        return {row.number: row.body for row in self.database.fetch_all(query.order_by(sa.desc("number")))}

    def add_versions(self, bodies: Collection[bytes]) -> None:
        """Store serialized override versions. The caller must hold the environment lock."""

        def insert_rows(connection: Connection) -> None:
            numbered = enumerate(bodies, get_next_number(connection, OVERRIDE_VERSIONS.c.number))
            rows = [{"environment": self.environment_id, "number": number, "body": body} for number, body in numbered]
            connection.execute(sa.insert(OVERRIDE_VERSIONS), rows)

        if bodies:
            self.database.write(insert_rows)

    def delete_versions(self, numbers: Collection[int]) -> None:
        """Delete override versions by row number."""
        statement = sa.delete(OVERRIDE_VERSIONS).filter_by(environment=self.environment_id, number=sa.bindparam("row"))
        if numbers:
            self.database.execute(statement, [{"row": row} for row in numbers])

    def count_keys(self) -> DeploymentCounts:
        """Return the number of overridden keys in each state, summed over all but the removed and erased nodes."""
        return DeploymentCounts(*self._sum_columns(DeploymentCounts._fields, with_removed=False))

    def load_uncounted_ids(self) -> frozenset[str]:
        """Return the IDs of the removed and erased nodes, whose rows do not describe anything that exists."""
        query = _select_uncounted_ids(self.environment_id)
        return self.database.read(lambda connection: frozenset(connection.scalars(query)))

    def read_stamp(self) -> int:
        """Return a number that is cheap to read and changes whenever a row changes. Return 0 if there are no rows."""
        (stamp,) = self._sum_columns(("stamp",), with_removed=True)
        return stamp

    def load_validity_marker(self) -> bytes | None:
        """Return the value stored by ``save_validity_marker``, or None if no value is stored.

        Callers use it to check whether ConfigDB has changed since the overridden keys were last counted.
        """
        query: sa.Select[bytes] = sa.select(FINGERPRINTS.c.body).filter_by(
            environment=self.environment_id, source=_VALIDITY_MARKER_SOURCE
        )
        return self.database.read(lambda connection: connection.scalar(query))

    def save_validity_marker(self, body: bytes | None) -> None:
        """Record which ConfigDB contents were used to count the pending, synced and deployed keys.

        ``body`` identifies those contents. If the cached counts may be wrong, pass None to delete the record.
        """
        row_key = {"environment": self.environment_id, "source": _VALIDITY_MARKER_SOURCE, "node": ""}

        def replace_row(connection: Connection) -> None:
            connection.execute(sa.delete(FINGERPRINTS).filter_by(**row_key))
            if body is not None:
                connection.execute(sa.insert(FINGERPRINTS).values(body=body, **row_key))

        self.database.write(replace_row, retry_on_conflict=True)

    def _sum_columns(self, names: tuple[str, ...], *, with_removed: bool) -> list[int]:
        query = _select_sums(self.environment_id, names, with_removed=with_removed)
        # The query visits every node, which is too slow for tools that poll a large environment.
        key = TRACKED_NODES, self.environment_id, names, with_removed
        totals = self.database.read(
            lambda connection: read_once_per_commit(connection, key, lambda: connection.execute(query).one())
        )
        return [int(total or 0) for total in totals]


@cache_statement
def _select_bodies(environment_id: int) -> sa.Select[Any]:
    return sa.select(TRACKED_NODES.c.node, TRACKED_NODES.c.body).where(TRACKED_NODES.c.environment == environment_id)


@cache_statement
def _select_sums(environment_id: int, names: tuple[str, ...], *, with_removed: bool) -> sa.Select[Any]:
    query = sa.select(*(sa.func.sum(TRACKED_NODES.c[name]) for name in names))
    query = query.where(TRACKED_NODES.c.environment == environment_id)
    return query if with_removed else query.where(TRACKED_NODES.c.node.not_in(_select_uncounted_ids(environment_id)))


@cache_statement
def _select_uncounted_ids(environment_id: int) -> sa.CompoundSelect[Any]:
    return sa.union(select_removed_ids(environment_id), select_erased_ids(environment_id))


@cache_statement
def _build_update_statements(environment_id: int) -> tuple[sa.Select[Any], sa.Insert, sa.Update, sa.Delete]:
    """Return the statements that lock the nodes' rows, and that insert, update and delete a node's row."""
    query = _select_bodies(environment_id).where(TRACKED_NODES.c.node.in_(sa.bindparam("node_ids")))
    is_target = sa.and_(TRACKED_NODES.c.environment == environment_id, TRACKED_NODES.c.node == sa.bindparam("node_id"))
    return (
        query.order_by(TRACKED_NODES.c.node).with_for_update(),
        sa.insert(TRACKED_NODES),
        sa.update(TRACKED_NODES).where(is_target),
        sa.delete(TRACKED_NODES).where(is_target),
    )

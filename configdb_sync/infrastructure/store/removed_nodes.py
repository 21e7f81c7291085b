"""The authoritative list of the nodes that have been removed from an environment.

A node is marked as *removed* when it disappears from Nailgun's node list for the environment, or when the operator runs
``node forget``. Being offline, unreadable or missing from a sync is not enough.

A removed node is excluded from counts, plans and output. Marking it does not delete its data.

The mark is cleared when Nailgun lists the node again. In an installation that does not use Nailgun, it is cleared when
a sync finds the node.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.infrastructure.store.database import Database, cache_statement
from configdb_sync.infrastructure.store.schema import (
    FINDINGS,
    NODES,
    OPEN_PROBLEMS,
    RECORDS,
    REMOVED_NODES,
    TRACKED_NODES,
)


@cache_statement
def select_removed_ids(environment_id: int) -> sa.Select[tuple[str]]:
    """Return the query for the IDs of an environment's removed nodes."""
    return sa.select(REMOVED_NODES.c.node).where(REMOVED_NODES.c.environment == environment_id)


@dataclass(frozen=True)
class RemovedNodeStore:
    """The removed nodes of one environment. Methods raise ``StateError`` if the database is unavailable."""

    database: Database
    environment_id: int

    def load(self) -> frozenset[str]:
        """Return the IDs of the removed nodes."""
        return self._read_ids(select_removed_ids(self.environment_id))

    def find_unlisted(self, listed_ids: Collection[str], stored_ids: Iterable[str] = ()) -> frozenset[str]:
        """Return the IDs of the known nodes that are missing from Nailgun's node list, ``listed_ids``.

        The known nodes are the nodes in the state database, plus ``stored_ids``, which may exist only in ConfigDB.
        """
        tables = (NODES, RECORDS, OPEN_PROBLEMS, TRACKED_NODES, REMOVED_NODES, FINDINGS)
        queries = [
            sa.select(table.c.node).where(table.c.environment == self.environment_id, table.c.node != "")
            for table in tables
        ]
        return self._read_ids(sa.union(*queries)).union(stored_ids).difference(listed_ids)

    def update(self, removed_ids: Collection[str], existing_ids: Collection[str] = ()) -> None:
        """Mark the nodes in ``removed_ids`` as removed, and the nodes in ``existing_ids`` as not removed."""
        query = select_removed_ids(self.environment_id)

        def write_rows(connection: Connection) -> None:
            new_ids = set(removed_ids).difference(connection.scalars(query))
            if new_ids:
                rows = [{"environment": self.environment_id, "node": node_id} for node_id in sorted(new_ids)]
                connection.execute(sa.insert(REMOVED_NODES), rows)
            in_environment = REMOVED_NODES.c.environment == self.environment_id
            connection.execute(sa.delete(REMOVED_NODES).where(in_environment, REMOVED_NODES.c.node.in_(existing_ids)))

        if removed_ids or existing_ids:
            self.database.write(write_rows, retry_on_conflict=True)

    def _read_ids(self, query: sa.Executable) -> frozenset[str]:
        return self.database.read(lambda connection: frozenset(connection.scalars(query)))

"""The nodes that belong to an environment, but have no settings until Fuel deploys them.

Fuel erases a node when it resets the environment, reinstalls the node, or stops its provisioning. A new node is in the
same state. Such a node is marked as *erased* until it is seen with the ``globals.yaml`` of its next deployment.

Nothing that is stored about an erased node describes it any longer, so its files and keys are excluded from the status
and the counts. Its data is not deleted, because rules are validated against it until the node is deployed again.
"""

from collections.abc import Collection
from dataclasses import dataclass

import sqlalchemy as sa

from configdb_sync.infrastructure.store.database import Database, cache_statement
from configdb_sync.infrastructure.store.removed_nodes import select_removed_ids
from configdb_sync.infrastructure.store.schema import NODES


@cache_statement
def select_erased_ids(environment_id: int) -> sa.Select[tuple[str]]:
    """Return the query for the IDs of an environment's erased nodes, except those that have since been removed."""
    is_erased = sa.and_(NODES.c.erased, NODES.c.node.not_in(select_removed_ids(environment_id)))
    return sa.select(NODES.c.node).where(NODES.c.environment == environment_id, is_erased)


@dataclass(frozen=True)
class ErasedNodeStore:
    """The erased nodes of one environment. Methods raise ``StateError`` if the database is unavailable."""

    database: Database
    environment_id: int

    def load(self) -> frozenset[str]:
        """Return the IDs of the erased nodes."""
        query = select_erased_ids(self.environment_id)
        return self.database.read(lambda connection: frozenset(connection.scalars(query)))

    def update(self, node_ids: Collection[str], *, is_erased: bool) -> None:
        """Set or clear the mark. Nodes that no sync has listed are ignored, because nothing is stored about them."""
        is_selected = sa.and_(NODES.c.environment == self.environment_id, NODES.c.node.in_(node_ids))
        self.database.execute(sa.update(NODES).where(is_selected).values(erased=is_erased))

"""The rollout journal, which lets a rollout recover from an earlier failure.

The journal records the batch that is in progress, and the services that previous batches left stopped.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

import msgspec
import sqlalchemy as sa

from configdb_sync.core.deploy.plan import Batch
from configdb_sync.core.overrides.options.service_options import ServiceOption
from configdb_sync.errors import DamagedStateError
from configdb_sync.infrastructure.store.database import Database, cache_statement
from configdb_sync.infrastructure.store.schema import ROLLOUTS


@dataclass(frozen=True)
class OpenBatch:
    """An unfinished batch: it has started, but its outcome has not been processed yet.

    Attributes:
        services: The health items that must be healthy after the batch, by node ID. Nodes that cannot be checked are
            omitted.
        previous_id: The ID of the newest Nailgun transaction before the batch started, or 0.
        id: The ID of the batch's transaction. None if Nailgun has not responded yet, or if the batch runs no tasks.
        is_rolling_back: Whether the batch's options are being rolled back. If so, ``batch`` contains only the nodes to
            restore.
        has_saved_changes: Whether any changes were saved in Fuel but not deployed. If so, the transaction must be
            deleted afterwards, or Fuel would treat those changes as deployed.
    """

    batch: Batch
    services: Mapping[str, frozenset[str]]
    is_noop: bool
    previous_id: int
    id: int | None = None
    is_rolling_back: bool = False
    has_saved_changes: bool = False

    def describe(self) -> str:
        """Describe the risk to the nodes if this batch is left unfinished."""
        if self.is_rolling_back:
            return "the rollback of a batch was not finished, so services may be down"
        if self.batch.is_direct:
            return "a change to service options was neither checked nor rolled back, so services may be down"
        name = "a transaction" if self.id is None else f"transaction {self.id}"
        risk = "" if self.is_noop else ", so services may be down"
        if self.has_saved_changes:
            risk += ", and Deploy Changes may skip saved changes"
        return f"{name} may continue in Fuel, and its outcome has not been checked{risk}"

    def select(self, node_ids: Collection[str]) -> OpenBatch:
        """Return a copy of the batch that is limited to the nodes in ``node_ids``."""
        services = {node_id: items for node_id, items in self.services.items() if node_id in node_ids}
        return replace(self, batch=self.batch.select(node_ids), services=services)


@dataclass(frozen=True)
class JournalEntry:
    """The rollout journal of one environment.

    Attributes:
        open_batch: The unfinished batch, if any.
        stopped_services: The health items that went down during a batch and have not recovered, by node ID. Without
            this record, the next rollout would assume that these services had never been running.
        unrestored: The options that a rollback failed to restore, by node ID. Their backups are still on the node.
    """

    open_batch: OpenBatch | None = None
    stopped_services: Mapping[str, frozenset[str]] = field(default_factory=dict)
    unrestored: Mapping[str, frozenset[ServiceOption]] = field(default_factory=dict)

    @property
    def changing_batch(self) -> OpenBatch | None:
        """The unfinished batch, or None if there is none or it is a noop run, which does not change any service."""
        if self.open_batch is None or self.open_batch.is_noop:
            return None
        return self.open_batch

    def close_batch(self, batch: Batch, down: Mapping[str, frozenset[str]]) -> JournalEntry:
        """Return a copy of the entry in which the batch is finished.

        ``down`` contains the health items that were found down after the batch, by node ID. It may include other
        members of the same cluster.
        """
        stopped = {node_id: items for node_id, items in self.stopped_services.items() if node_id not in batch.keys}
        for node_id, items in down.items():
            stopped[node_id] = items.union(stopped.get(node_id, ()))
        unrestored = {node_id: names for node_id, names in self.unrestored.items() if node_id not in batch.keys}
        return JournalEntry(stopped_services=stopped, unrestored=unrestored)

    def close_rollback(
        self, open_batch: OpenBatch, down: Mapping[str, frozenset[str]], unrestored_ids: Collection[str]
    ) -> JournalEntry:
        """Return a copy of the entry in which a rollback is finished.

        Services that have recovered are removed from ``stopped_services``. This includes services on cluster members
        outside the batch, which ``close_batch`` would leave listed.
        """
        unchecked = {
            node_id: rest
            for node_id, items in self.stopped_services.items()
            if (rest := items.difference(open_batch.services.get(node_id, ())))
        }
        entry = replace(self, stopped_services=unchecked).close_batch(open_batch.batch, down)
        return entry.add_unrestored(open_batch.batch.select(unrestored_ids))

    @property
    def node_ids(self) -> set[str]:
        """The nodes with an unfinished batch, an outage or an unfinished rollback."""
        return {*(self.open_batch.batch.keys if self.open_batch else ()), *self.stopped_services, *self.unrestored}

    def select(self, node_ids: Collection[str]) -> JournalEntry:
        """Return a copy of the entry that is limited to the nodes in ``node_ids``."""
        open_batch = self.open_batch and self.open_batch.select(node_ids)
        return JournalEntry(
            open_batch if open_batch and open_batch.batch.keys else None,
            {node_id: items for node_id, items in self.stopped_services.items() if node_id in node_ids},
            {node_id: options for node_id, options in self.unrestored.items() if node_id in node_ids},
        )

    def add_unrestored(self, batch: Batch) -> JournalEntry:
        """Return a copy of the entry in which the batch's options are marked as not restored."""
        unrestored = {node_id: frozenset(options) for node_id, options in batch.known_options.items()}
        return replace(self, unrestored={**self.unrestored, **unrestored})


@cache_statement
def _select_entry(environment_id: int) -> sa.Select[Any]:
    return sa.select(ROLLOUTS.c.body).where(ROLLOUTS.c.environment == environment_id)


@dataclass(frozen=True)
class RolloutJournal:
    """Stores an environment's rollout journal in the state database. Saving requires the rollout lock."""

    database: Database
    environment_id: int

    def load(self) -> JournalEntry:
        """Return the entry. Raises ``DamagedStateError``."""
        return self.database.read(
            lambda connection: self._decode(connection.scalar(_select_entry(self.environment_id)))
        )

    def find_own_transaction(self) -> tuple[int, list[str]] | None:
        """Return the data needed to identify the Nailgun transaction of the unfinished batch.

        The result is a pair: the ID of the last transaction before the batch, and the batch's node IDs. The result is
        None if there is no unfinished batch, or if the batch does not run Fuel tasks. The deployment tracker uses this
        method as its ``FindBatchTransaction`` callback.

        The result is also None for a noop run. The tracker ignores noop transactions, so it would mistake Fuel's next
        real deployment for the batch.
        """
        open_batch = self.load().changing_batch
        if open_batch is None or open_batch.batch.is_direct:
            return None
        return open_batch.previous_id, open_batch.batch.node_ids

    def save(self, entry: JournalEntry) -> None:
        """Replace the entry."""
        self.database.write(lambda connection: self._store(connection, entry))

    def replace_stopped(self, entry: JournalEntry, stopped_services: Mapping[str, frozenset[str]]) -> None:
        """Update ``stopped_services``. See ``replace``."""
        self.replace(entry, replace(entry, stopped_services=stopped_services))

    def replace(self, old: JournalEntry, new: JournalEntry) -> None:
        """Store ``new``, unless the journal has changed since ``old`` was loaded. The rollout lock is not required."""

        def compare_and_store(connection: sa.Connection) -> None:
            if self._decode(connection.scalar(_select_entry(self.environment_id).with_for_update())) == old:
                self._store(connection, new)

        if new != old:
            self.database.write(compare_and_store)

    def _decode(self, body: bytes | None) -> JournalEntry:
        if body is None:
            return JournalEntry()
        try:
            return msgspec.json.decode(body, type=JournalEntry)
        except msgspec.DecodeError:
            raise DamagedStateError(
                f"the rollout journal of environment {self.environment_id} is damaged",
                hint=f"restore a backup, or delete this environment's row from the table {ROLLOUTS.name} of the"
                " state database",
            ) from None

    def _store(self, connection: sa.Connection, entry: JournalEntry) -> None:
        body = msgspec.json.encode(entry, order="deterministic")
        insert = self.database.insert(ROLLOUTS).values(environment=self.environment_id, body=body)
        connection.execute(
            insert.on_conflict_do_update(index_elements=["environment"], set_={"body": insert.excluded.body})
        )

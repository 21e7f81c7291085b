"""What one rollout leaves for the next: the open batch, and the services that it found stopped (U34)."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

import msgspec
import sqlalchemy as sa

from configdb_sync.core.deploy.plan import Batch
from configdb_sync.core.overrides.service_options import ServiceOption
from configdb_sync.errors import DamagedStateError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.schema import ROLLOUTS


@dataclass(frozen=True)
class OpenBatch:
    """A batch that has begun, and whose outcome has not been dealt with.

    Attributes:
        services: The health items that must be healthy afterward, by ID of the nodes that can be checked.
        previous_id: The newest transaction before the request, or 0.
        id: The transaction. None until Nailgun has responded, and for a direct batch.
        is_rolling_back: It is direct, and has not passed. ``batch`` has the nodes that must get their old lines back.
        has_saved_changes: Fuel had changes that were saved but not deployed, so the transaction must be deleted.
    """

    batch: Batch
    services: Mapping[str, frozenset[str]]
    is_noop: bool
    previous_id: int
    id: int | None = None
    is_rolling_back: bool = False
    has_saved_changes: bool = False

    def describe(self) -> str:
        """Return what is wrong with its nodes if no rollout is working on it (U39)."""
        if self.is_rolling_back:
            return "the rollback of a batch was not finished, so services may be down"
        if self.batch.is_direct:
            return "a batch of options was neither checked nor rolled back, so services may be down"
        name = "a transaction" if self.id is None else f"transaction {self.id}"
        risk = "" if self.is_noop else ", so services may be down"
        if self.has_saved_changes:
            risk += ", and Deploy Changes may skip saved changes"
        return f"{name} may continue in Fuel, and its outcome has not been checked{risk}"

    def select(self, node_ids: Collection[str]) -> OpenBatch:
        """Return it with only those of its nodes and their peers that are in ``node_ids``."""
        services = {node_id: items for node_id, items in self.services.items() if node_id in node_ids}
        return replace(self, batch=self.batch.select(node_ids), services=services)


@dataclass(frozen=True)
class JournalEntry:
    """The journal of one environment.

    ``stopped_services`` has, by node ID, the health items that were healthy before a batch, and not since.
    Without it, a second attempt would take a service that the first one stopped for one that never ran.

    ``unrestored`` has, by node ID, the options whose old lines a rollback could not put back. The node still has them.
    """

    open_batch: OpenBatch | None = None
    stopped_services: Mapping[str, frozenset[str]] = field(default_factory=dict)
    unrestored: Mapping[str, frozenset[ServiceOption]] = field(default_factory=dict)

    @property
    def open_transaction(self) -> OpenBatch | None:
        """The open batch, if it is one that Fuel runs."""
        if self.open_batch is None or self.open_batch.batch.is_direct:
            return None
        return self.open_batch

    def close_batch(self, batch: Batch, down: Mapping[str, frozenset[str]]) -> JournalEntry:
        """Return the entry after a batch, given the items that were found ``down`` on its nodes and on their peers."""
        stopped = {node_id: items for node_id, items in self.stopped_services.items() if node_id not in batch.keys}
        for node_id, items in down.items():
            stopped[node_id] = items.union(stopped.get(node_id, ()))
        unrestored = {node_id: names for node_id, names in self.unrestored.items() if node_id not in batch.keys}
        return JournalEntry(stopped_services=stopped, unrestored=unrestored)

    def close_rollback(
        self, request: OpenBatch, down: Mapping[str, frozenset[str]], unrestored_ids: Collection[str]
    ) -> JournalEntry:
        """Like ``close_batch``. A peer that the batch had harmed may have recovered too."""
        unchecked = {
            node_id: rest
            for node_id, items in self.stopped_services.items()
            if (rest := items.difference(request.services.get(node_id, ())))
        }
        entry = replace(self, stopped_services=unchecked).close_batch(request.batch, down)
        return entry.add_unrestored(request.batch.select(unrestored_ids))

    def add_unrestored(self, batch: Batch) -> JournalEntry:
        """Return the entry after the old lines of a batch's options could not be put back."""
        unrestored = {node_id: frozenset(options) for node_id, options in batch.known_options.items()}
        return replace(self, unrestored={**self.unrestored, **unrestored})


@dataclass(frozen=True)
class RolloutJournal:
    """Stores an environment's entry in the state database. Only the holder of the rollout lock may save it."""

    database: Database
    environment_id: int

    def load(self) -> JournalEntry:
        """Return the entry. Raises ``DamagedStateError``."""
        return self.database.read(lambda connection: self._decode(connection.scalar(self._query)))

    def find_own_transaction(self) -> tuple[int, list[str]] | None:
        """Return what the tracker must know about an open batch in Fuel. See ``FindOwnTransaction``."""
        request = self.load().open_transaction
        return (request.previous_id, request.batch.node_ids) if request else None

    def save(self, entry: JournalEntry) -> None:
        """Replace the entry."""
        self.database.write(lambda connection: self._store(connection, entry))

    def replace_stopped(self, entry: JournalEntry, stopped_services: Mapping[str, frozenset[str]]) -> None:
        """Store other ``stopped_services``, unless the entry has changed since it was loaded. This needs no lock."""

        def compare_and_store(connection: sa.Connection) -> None:
            if self._decode(connection.scalar(self._query.with_for_update())) == entry:
                self._store(connection, replace(entry, stopped_services=stopped_services))

        if stopped_services != entry.stopped_services:
            self.database.write(compare_and_store)

    @property
    def _query(self) -> sa.Select[Any]:
        return sa.select(ROLLOUTS.c.body).where(ROLLOUTS.c.environment == self.environment_id)

    def _decode(self, body: bytes | None) -> JournalEntry:
        if body is None:
            return JournalEntry()
        try:
            entry = msgspec.json.decode(body, type=JournalEntry)
        except msgspec.DecodeError:
            raise DamagedStateError(
                f"the journal of the last rollout of environment {self.environment_id} is damaged",
                hint=f"restore a backup, or delete its row from the table {ROLLOUTS.name} of the state database",
            ) from None
        # Up to 0.1.1, a batch could name the only tasks to run. Without its ID, such a transaction is still followed
        # and its nodes are checked, but it deploys no key.
        if entry.open_batch and msgspec.json.decode(body)["open_batch"]["batch"].get("tasks") is not None:
            return replace(entry, open_batch=replace(entry.open_batch, id=None))
        return entry

    def _store(self, connection: sa.Connection, entry: JournalEntry) -> None:
        body = msgspec.json.encode(entry, order="deterministic")
        insert = self.database.insert(ROLLOUTS).values(environment=self.environment_id, body=body)
        connection.execute(
            insert.on_conflict_do_update(index_elements=["environment"], set_={"body": insert.excluded.body})
        )

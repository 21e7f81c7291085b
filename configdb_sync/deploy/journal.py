"""What one rollout leaves for the next: the open batch, and the services that it found stopped (U34)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

import msgspec
import sqlalchemy as sa

from configdb_sync.deploy.planning import Batch
from configdb_sync.errors import DamagedStateError
from configdb_sync.store.database import Database
from configdb_sync.store.schema import ROLLOUTS


@dataclass(frozen=True)
class OpenBatch:
    """A batch whose transaction was requested, and whose outcome has not been dealt with.

    Attributes:
        services: The services that must run afterward, by ID of the nodes that can be checked.
        previous_id: The newest transaction before the request, or 0.
        id: The transaction. None until Nailgun has responded.
    """

    batch: Batch
    services: Mapping[str, frozenset[str]]
    is_noop: bool
    previous_id: int
    id: int | None = None


@dataclass(frozen=True)
class JournalEntry:
    """The journal of one environment.

    ``stopped_services`` has, by node ID, the services that ran before a batch and have not been seen running since.
    Without it, a second attempt would take a service that the first one stopped for one that never ran.
    """

    open_batch: OpenBatch | None = None
    stopped_services: Mapping[str, frozenset[str]] = field(default_factory=dict)


@dataclass(frozen=True)
class RolloutJournal:
    """Stores an environment's entry in the state database. Only the holder of the rollout lock may save it."""

    database: Database
    environment_id: int

    def load(self) -> JournalEntry:
        """Return the entry. Raises ``DamagedStateError``."""
        query = sa.select(ROLLOUTS.c.body).where(ROLLOUTS.c.environment == self.environment_id)
        body = self.database.read(lambda connection: connection.execute(query).scalar())
        if body is None:
            return JournalEntry()
        try:
            return msgspec.json.decode(body, type=JournalEntry)
        except msgspec.DecodeError:
            raise DamagedStateError(
                f"the journal of the last rollout of environment {self.environment_id} is damaged",
                hint=f"restore a backup, or delete its row from the table {ROLLOUTS.name} of the state database",
            ) from None

    def save(self, entry: JournalEntry) -> None:
        """Replace the entry."""
        body = msgspec.json.encode(entry, order="deterministic")
        insert = self.database.insert(ROLLOUTS).values(environment=self.environment_id, body=body)
        upsert = insert.on_conflict_do_update(index_elements=["environment"], set_={"body": insert.excluded.body})
        self.database.write(lambda connection: connection.execute(upsert))

"""Update the stored status after an operation has learned something about an environment."""

from contextlib import closing

from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.optional_steps import OptionalSteps, Step
from configdb_sync.basics.common.versioned_cache import VersionedCache
from configdb_sync.infrastructure.store.database import Database
lazy from configdb_sync.operations.status import history, publisher


def update_status(session: Session, environment_id: int) -> None:
    """Store an environment's current status. A failure is only logged, because the next reader tries again."""
    with OptionalSteps().attempt(Step.STATUS), closing(session.open_database()) as database:
        store_status(session, database, environment_id)


def store_status(session: Session, database: Database, environment_id: int) -> None:
    """Store an environment's current status in an open database. Raises ``StateError``."""
    cache = session.status_caches.setdefault(session.database_url, VersionedCache())
    publisher.publish_status(history.StatusHistory(database, session.clock, cache=cache), environment_id)

"""Access to the run history, with a cache that is shared by all status queries."""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cached_property

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.versioned_cache import VersionedCache
from configdb_sync.configdb.client.addresses import Addresses
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.inventory.storage import load_addresses
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.operations.findings.store import FindingStore


@dataclass(frozen=True)
class StatusHistory:
    """The recorded runs in the state database, with a cache for data derived from them."""

    database: Database
    clock: Clock
    default_levels: tuple[tuple[str, str], ...] = ()
    cache: VersionedCache = field(default_factory=VersionedCache, repr=False, compare=False)
    progress_cache: VersionedCache = field(default_factory=VersionedCache, repr=False, compare=False)
    """A separate cache for key states, so that other queries cannot evict these expensive entries."""

    @cached_property
    def runs(self) -> RunStore:
        """The recorded runs."""
        return RunStore(self.database, self.clock)

    @property
    def findings(self) -> FindingStore:
        """The stored findings."""
        return FindingStore(self.database, self.clock)

    def get_addresses(
        self, environment_id: int, get_client: Callable[[], ConfigDBClient], cache_version: object
    ) -> Addresses:
        """Return the mapping from nodes to ConfigDB levels, as recorded by earlier syncs.

        Falls back to ``default_levels`` if no mapping is recorded or ConfigDB is unavailable. The result is cached, so
        the caller must pass a different ``cache_version`` after each sync.
        """
        try:
            return self.cache.get_or_compute(
                ("levels", environment_id),
                cache_version,
                lambda: load_addresses(get_client(), environment_id, self.default_levels),
            )
        except ConfigDBSyncError:
            return Addresses(environment_id, self.default_levels)

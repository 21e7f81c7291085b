"""Update the tenant registry during a sync run.

A sync creates the environment's home tenant if necessary, assigns new data sources to that tenant, and records the
status of each data source.
"""

import shlex
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

import sqlalchemy as sa
from cachetools import TTLCache

from configdb_sync.basics.common.clock import Clock
from configdb_sync.infrastructure.store.tenant_schema import TENANTS
from configdb_sync.tenants import ownership, paths
from configdb_sync.tenants.errors import InvalidNameError, OwnerDeletedError
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.rows import RegistryTransaction, build_change_info
from configdb_sync.tenants.status import describe_running_sync

_OWNER_CACHE_SECONDS = 1.0
"""How long a sync caches the data source owners, to avoid querying them for every document."""


@dataclass
class TaskOwners:
    """Implements the ``Owners`` interface for one sync run, using the tenant registry. Thread-safe.

    ``author`` is the user who started the run. ``store_status`` stores the current status of an environment.
    """

    registry: Registry
    clock: Clock
    author: str
    store_status: Callable[[int], None] = lambda _environment_id: None
    _run_id: str | None = None
    _lock: threading.Lock = field(default_factory=threading.Lock, repr=False)

    def __post_init__(self) -> None:
        self._owners_cache: TTLCache[int, tuple[frozenset[str], dict[str, str]]] = TTLCache(
            1, _OWNER_CACHE_SECONDS, timer=self.clock.monotonic
        )

    def get_home_tenant(self, environment: int, recorded: str | None, setting: str) -> str:
        """Return the ID of the tenant that owns an environment's new data sources.

        The first available value is used:

        1. The home tenant in the registry.
        2. The tenant stored in ConfigDB (``recorded``), unless that tenant was purged.
        3. The ``tenant`` setting (``setting``).
        """
        home = self.registry.find_home_tenant(environment)
        if home is not None:
            return home.id
        # A new tenant that reuses a purged tenant's ID must not inherit the purged tenant's environments.
        if recorded is None or self.registry.find_purge_time(recorded) is not None:
            return setting
        return recorded

    def check(self, environment: int, data_source: str, home: str) -> None:
        """Raise ``ConfigDBSyncError`` if a data source has an invalid name, or its owner is marked for deletion.

        If the data source has no owner yet, the ``home`` tenant is treated as its owner.
        """
        paths.validate_data_source(data_source)
        with self._lock:
            cache_entry = self._owners_cache.get(environment)
            if cache_entry is None:
                cache_entry = self._owners_cache[environment] = self._read_owners(environment)
        deleted_tenant_ids, owner_by_source = cache_entry
        owner = owner_by_source.get(data_source, home)
        if owner in deleted_tenant_ids:
            raise OwnerDeletedError(
                f"the data source's owner, tenant {owner!r}, is marked for deletion",
                hint=f"run `configdb-sync tenant recover {shlex.quote(owner)}` to resume syncing",
            )

    def _read_owners(self, environment_id: int) -> tuple[frozenset[str], dict[str, str]]:
        """Return the IDs of the deleted tenants, and the owner of each data source in an environment."""
        select_deleted = sa.select(TENANTS.c.id).where(TENANTS.c.deleted.is_not(None))
        deleted_ids = self.registry.read(lambda connection: frozenset(connection.scalars(select_deleted)))
        return deleted_ids, {name: owner.tenant for name, owner in self.registry.read_owners(environment_id).items()}

    def register_definitions(self, environment: int, home: str, definitions: Mapping[str, int]) -> None:
        """Assign the unowned data sources to the ``home`` tenant, creating that tenant if necessary."""
        definition_ids: dict[str, int | None] = {}
        for name, definition_id in definitions.items():
            try:
                definition_ids[paths.validate_data_source(name)] = definition_id
            except InvalidNameError:
                continue  # check() reports the invalid name for each document.
        if self.registry.is_registered(environment, definition_ids):
            return

        def register(transaction: RegistryTransaction) -> None:
            home_tenant = ownership.ensure_home_tenant(transaction, environment, home)
            if not home_tenant.is_deleted:
                new_names = ownership.register(transaction, home_tenant.id, environment, definition_ids)
                if self._run_id is not None:
                    updates = dict.fromkeys(new_names, describe_running_sync(self._run_id))
                    ownership.set_status(transaction, environment, updates, self._run_id, decided_names=new_names)

        self.registry.write(build_change_info(self.clock, self.author, "run"), register)

    def mark_run_started(self, environment: int, run: str) -> None:
        """Update the status after the run has been recorded as running. Raises ``StateError``."""
        self._run_id = run
        self.store_status(environment)

    def mark_run_finished(self, environment: int) -> None:
        """Update the status after the run's results have been recorded. Raises ``StateError``."""
        self._run_id = None
        self.store_status(environment)

"""Update the tenant registry during a sync run.

A sync creates the environment's home tenant if necessary, assigns new data sources to that tenant, and records the
status of each data source.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.settings.loader import Settings
from configdb_sync.tenants import ownership, paths
from configdb_sync.tenants.errors import InvalidNameError
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.rows import RegistryTransaction, build_change_info
from configdb_sync.tenants.status import describe_running_sync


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

    def get_home_tenant(self, environment: int, recorded: str | None, setting: str) -> str:
        """Return the ID of the tenant that owns an environment's new data sources.

        The first available value is used:

        1. The home tenant in the registry.
        2. The tenant stored in ConfigDB (``recorded``), unless that tenant was purged.
        3. The ``tenant`` setting (``setting``), unless it still names that purged tenant.
        4. The default tenant.
        """
        home = self.registry.find_home_tenant(environment)
        if home is not None:
            return home.id
        if recorded is None:
            return setting
        if self.registry.find_purge_time(recorded) is None:
            return recorded
        # Creating the purged tenant again would give its Keystone project access to the environment again. A new tenant
        # that reuses the ID must not inherit the environment either.
        return Settings.tenant if setting == recorded else setting

    def check_name(self, data_source: str) -> None:
        """Raise ``InvalidNameError`` if the registry cannot store a data source's name."""
        paths.validate_data_source(data_source)

    def register_definitions(self, environment: int, home: str, definitions: Mapping[str, int]) -> None:
        """Assign the unowned data sources to the ``home`` tenant, creating that tenant if necessary."""
        definition_ids: dict[str, int | None] = {}
        for name, definition_id in definitions.items():
            with suppress(InvalidNameError):  # check_name() reports the invalid name for each document.
                definition_ids[paths.validate_data_source(name)] = definition_id
        if self.registry.is_registered(environment, definition_ids):
            return

        def register(transaction: RegistryTransaction) -> None:
            home_tenant = ownership.ensure_home_tenant(transaction, environment, home)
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

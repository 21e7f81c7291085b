"""The interface between a sync and the tenant registry."""

from collections.abc import Mapping
from typing import Protocol


class Owners(Protocol):
    """Tracks which tenants own the data sources. ``plan`` calls only the read-only methods."""

    def get_home_tenant(self, environment: int, recorded_tenant: str | None, default_tenant: str) -> str:
        """Return the environment's home tenant, which becomes the owner of new data sources.

        ``recorded_tenant`` is the tenant stored for the environment in ConfigDB. ``default_tenant`` comes from the
        settings.
        """

    def check_name(self, data_source: str) -> None:
        """Raise ``ConfigDBSyncError`` if no tenant can own a data source with this name."""

    def register_definitions(self, environment: int, home_tenant: str, definitions: Mapping[str, int]) -> None:
        """Register the environment's data sources and its home tenant, which owns new data sources.

        ``definitions`` maps data source names to their IDs.
        """

    def mark_run_started(self, environment: int, run_id: str) -> None:
        """Set the status of the environment's data sources to BUILD."""

    def mark_run_finished(self, environment: int) -> None:
        """Update the status of each data source, after the run's results have been recorded."""

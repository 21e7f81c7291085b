"""A stand-in for the tenant registry."""

from collections.abc import Mapping


class NoOwners:
    """An implementation of ``Owners`` for runs without a tenant registry."""

    def get_home_tenant(self, environment: int, recorded_tenant: str | None, default_tenant: str) -> str:
        """Return the recorded tenant, or else the default."""
        return recorded_tenant or default_tenant

    def check_name(self, data_source: str) -> None:
        """Allow every data source."""

    def register_definitions(self, environment: int, home_tenant: str, definitions: Mapping[str, int]) -> None:
        """Do nothing."""

    def mark_run_started(self, environment: int, run_id: str) -> None:
        """Do nothing."""

    def mark_run_finished(self, environment: int) -> None:
        """Do nothing."""

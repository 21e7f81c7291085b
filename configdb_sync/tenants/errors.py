"""Errors of the tenant registry. ``tenant_service.errors`` maps them to HTTP responses."""

from dataclasses import dataclass, field

from configdb_sync.errors import BusyError, SettingsError, StateError


class TenantError(SettingsError):
    """The tenant registry rejected an operation."""


class InvalidNameError(TenantError):
    """A tenant ID or data source name breaks the naming rules."""


class InvalidMetadataError(TenantError):
    """A tenant's metadata is too large or contains characters that cannot be stored."""


class InvalidMoveError(TenantError):
    """The source and the destination of a move are the same tenant."""


class TenantNotFoundError(TenantError):
    """The tenant does not exist."""


class ResourceNotFoundError(TenantError):
    """The tenant does not own the environment or data source."""


@dataclass(eq=False)
class ResourceMovedError(TenantError):
    """The environment or data source was moved to another tenant. ``owner`` is the new owner's ID."""

    owner: str = field(kw_only=True)


class TenantDeletedError(TenantError):
    """The tenant is marked for deletion."""


class TenantExistsError(TenantError):
    """The ID is in use, possibly by a tenant that is marked for deletion."""


class TooManyTenantsError(TenantError):
    """The registry has reached its limit."""


class TenantNotDeletedError(TenantError):
    """The tenant cannot be recovered because it is not marked for deletion."""


class TenantNotUpdatableError(TenantError):
    """The tenant's metadata is read-only."""


class ConcurrentPurgeError(TenantError):
    """The tenant was purged during the operation. A retry will succeed."""


class ResourceBusyError(TenantError, BusyError):
    """A data source cannot be moved while a run is processing it."""


class MoveUnsupportedError(TenantError):
    """The ConfigDB server cannot move resource definitions."""


class RegistryUnavailableError(StateError):
    """The registry's database cannot be reached."""

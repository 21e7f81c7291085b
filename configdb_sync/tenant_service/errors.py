"""Translate domain errors into HTTP errors for all request handlers."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

from configdb_sync import errors
from configdb_sync.basics.common.hints import add_environment, shorten_message
from configdb_sync.core.inventory.nodes import UnknownNodeError
from configdb_sync.core.overrides.model.rule_set import DamagedRulesError
from configdb_sync.core.overrides.validate.ownership import TakeoverError
from configdb_sync.core.overrides.validate.rules import RuleConflictError
from configdb_sync.infrastructure.web.errors import HTTPError, http_error
from configdb_sync.operations.status.errors import StatusNotFoundError
from configdb_sync.tenants import errors as tenant_errors

NOT_FOUND_MESSAGE = "there is no resource at this URL"


class _Translation(NamedTuple):
    """How an error class maps to HTTP.

    ``message`` replaces the error's message where the original could reveal another tenant's data or the service's
    configuration.
    """

    status: int
    message: str | None = None
    retry_seconds: int | None = None


_TRANSLATIONS: dict[type[errors.ConfigDBSyncError], _Translation] = {
    tenant_errors.TenantNotFoundError: _Translation(404),
    tenant_errors.ResourceNotFoundError: _Translation(404),
    # Operators are redirected instead. Other callers must not learn of the new owner.
    tenant_errors.ResourceMovedError: _Translation(404, NOT_FOUND_MESSAGE),
    tenant_errors.TenantDeletedError: _Translation(410),
    tenant_errors.TenantExistsError: _Translation(409),
    tenant_errors.TooManyTenantsError: _Translation(409),
    tenant_errors.TenantNotDeletedError: _Translation(409),
    tenant_errors.TenantNotUpdatableError: _Translation(409),
    tenant_errors.ResourceBusyError: _Translation(409),
    tenant_errors.ConcurrentPurgeError: _Translation(409, retry_seconds=1),
    tenant_errors.MoveUnsupportedError: _Translation(501),
    tenant_errors.RegistryUnavailableError: _Translation(503, retry_seconds=5),
    StatusNotFoundError: _Translation(404),
    UnknownNodeError: _Translation(404),
    errors.SettingsError: _Translation(400),
    DamagedRulesError: _Translation(
        503, "the override rules are damaged or missing; run `configdb-sync override list` for details"
    ),
    errors.NotFoundError: _Translation(404, "ConfigDB has no such environment, level or data source"),
    errors.PreconditionError: _Translation(412, "the document was changed by another request"),
    errors.RequestRejectedError: _Translation(400, "ConfigDB rejected the request for this level"),
    errors.ConflictError: _Translation(409, "another change is in progress; try again", retry_seconds=5),
    errors.BusyError: _Translation(409, "a sync or another change is in progress; try again", retry_seconds=5),
    errors.NewerFormatError: _Translation(503, "the data was written by a newer version of this service"),
    errors.DamagedStateError: _Translation(
        503, "the service's database is damaged; run `configdb-sync doctor` on the server"
    ),
    errors.StateError: _Translation(503, "the service's database is unavailable", retry_seconds=5),
    errors.ConfigDBSyncError: _Translation(503, "ConfigDB is unavailable", retry_seconds=5),
}


def translate_error(error: errors.ConfigDBSyncError) -> HTTPError:
    """Convert a domain error to an ``HTTPError``, choosing the status by the error's class.

    The error's hint is omitted, because hints are written for command-line users.
    """
    if isinstance(error, HTTPError):
        return error
    status, message, retry_seconds = next(_TRANSLATIONS[cls] for cls in type(error).__mro__ if cls in _TRANSLATIONS)
    headers = () if retry_seconds is None else (("Retry-After", str(retry_seconds)),)
    translated_error = http_error(status, message or error.message, *headers)
    translated_error.__cause__ = error
    return translated_error


@contextmanager
def explain_invalid_input(environment_id: int) -> Iterator[None]:
    """Convert an error about the keys, nodes or rules in a request to ``HTTPError`` 400 or 409.

    Unlike ``translate_error``, this keeps the hint. The hints of these errors name the fields of the request, or
    suggest a similar key. If ConfigDB rejects the request, its reason is kept too.
    """
    try:
        yield
    except (errors.SettingsError, errors.RequestRejectedError) as error:
        status = 409 if isinstance(error, TakeoverError | RuleConflictError) else 400
        raise http_error(status, shorten_message(add_environment(str(error), environment_id))) from error

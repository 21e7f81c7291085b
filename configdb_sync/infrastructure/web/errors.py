"""The exception that aborts a request. Each service renders it in its own JSON format."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from configdb_sync.basics.common.redaction import describe_exception
from configdb_sync.errors import FULL_DISK_HINT, ConfigDBSyncError
from configdb_sync.infrastructure.http.transport import DISK_FULL_HEADER

INTERNAL_ERROR_MESSAGE = "internal server error; see the service log for details"
"""The message that clients get for an unexpected exception."""
MAX_METHOD_LENGTH = 20
"""The maximum number of characters of an HTTP method name to include in messages and logs."""
_MAX_CAUSES = 3
"""The number of chained exceptions to log. Three covers our error, SQLAlchemy's and the database driver's."""


@dataclass(eq=False)
class HTTPError(ConfigDBSyncError):
    """Aborts a request with a 3xx, 4xx or 5xx ``status`` and extra response ``headers``."""

    status: int = 500
    headers: tuple[tuple[str, str], ...] = field(default=())


def http_error(status: int, message: str, *headers: tuple[str, str]) -> HTTPError:
    """Create an ``HTTPError``."""
    return HTTPError(message, status=status, headers=headers)


def build_full_disk_error(cause: Exception) -> HTTPError:
    """Return the 503 error for a request that failed on a full disk. Only the log shows ``cause``."""
    message = f"the server's storage is full; {FULL_DISK_HINT}"
    error = http_error(503, message, ("Retry-After", "5"), (DISK_FULL_HEADER, "true"))
    error.__cause__ = cause
    return error


def build_method_error(method: str, allowed_methods: Iterable[str]) -> HTTPError:
    """Return the 405 error for a method that a URL does not support."""
    names = sorted(allowed_methods)
    message = f"method {method[:MAX_METHOD_LENGTH]} is not allowed; use {' or '.join(names)}"
    return http_error(405, message, ("Allow", ", ".join(names)))


def describe_with_causes(error: HTTPError) -> str:
    """Format an error and its causes as one log line, without a traceback.

    This is meant for expected 5xx errors, such as an unavailable database.
    """
    lines = [error.message]
    cause = error.__cause__
    while cause is not None and len(lines) <= _MAX_CAUSES:
        text = str(cause) if isinstance(cause, ConfigDBSyncError) else describe_exception(cause)
        lines.append(text.partition("\n")[0])
        cause = cause.__cause__
    return ": ".join(dict.fromkeys(lines))


def quote_value(value: object, limit: int = 80) -> str:
    """Quote and truncate a value from a request for use in an error message."""
    text = repr(value) if isinstance(value, str) else str(value)
    return text if len(text) <= limit else f"{text[:limit]}..."

"""The errors with which the server rejects a request. ``app.STATUS_CODES`` maps them to HTTP status codes."""

from dataclasses import dataclass

from configdb_sync.errors import ConfigDBError
from configdb_sync.infrastructure.web.errors import quote_value


class RequestError(ConfigDBError):
    """A well-formed request that cannot be carried out."""


class MissingObjectError(RequestError):
    """The component, definition, environment, level, document or version does not exist."""


class DataConflictError(RequestError):
    """The request contradicts itself or the stored data."""


class KeyPathError(DataConflictError):
    """A key path does not match the document's structure. The message includes the path, but never a value."""


class InvalidDataError(RequestError):
    """The request body has a missing or invalid field."""


class TooLargeError(RequestError):
    """A document exceeds a size limit."""


class RetryLaterError(RequestError):
    """The request cannot be completed now, for example during a sync."""


@dataclass(eq=False)
class StaleETagError(RequestError):
    """A precondition failed. ``etag`` is the current ETag."""

    etag: str = ""


def quote_name(name: object, limit: int = 200) -> str:
    """Quote a name or ID for an error message. The default ``limit`` never truncates a valid name."""
    return quote_value(name, limit)


def build_not_found_error(object_type: str, name: int | str) -> MissingObjectError:
    """Return the error for a missing object, such as ``component 7 not found``."""
    return MissingObjectError(f"{object_type} {quote_name(name)} not found")

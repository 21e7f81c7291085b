"""Errors of the status queries."""

from configdb_sync.errors import ConfigDBSyncError


class StatusNotFoundError(ConfigDBSyncError):
    """The environment, run or document does not exist, or the caller may not see it."""

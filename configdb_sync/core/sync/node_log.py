"""Lines about one node in the debug log.

A line has a node's ID, a file's path, counts and fixed text. It never has a value, a key or an error's message: a key
can be a secret too, and masking it would take requests that a run without the log does not send.
"""

from __future__ import annotations

import logging

from configdb_sync.basics.common.names import sanitize_line
from configdb_sync.errors import ConfigDBSyncError

LOG = logging.getLogger("configdb_sync.core.sync")


def log_step(node_id: str, *parts: str) -> None:
    """Log a line about a node, with ``parts`` separated by colons. They are escaped, because paths come from nodes."""
    if LOG.isEnabledFor(logging.DEBUG):
        LOG.debug("node %s", sanitize_line(": ".join([node_id, *parts])))


def log_failure(node_id: str, subject: str, error: ConfigDBSyncError) -> None:
    """Log that the remaining steps for a file, or for all files, are skipped."""
    log_step(node_id, subject, "stopped by an error, which the report describes", type(error).__name__)

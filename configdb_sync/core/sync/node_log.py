"""Write per-node messages to the debug log.

A message may contain only node IDs, file paths, counts and fixed text. It must never include values, keys or error
messages. Even a key name can be a secret, and masking it would require extra requests whenever logging is enabled.
"""

import logging

from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.errors import ConfigDBSyncError

LOG = logging.getLogger("configdb_sync.core.sync")


def log_step(node_id: str, *parts: str) -> None:
    """Log a debug message about a node, joining ``parts`` with colons.

    The message is sanitized, because it may contain file paths received from the node.
    """
    if LOG.isEnabledFor(logging.DEBUG):
        LOG.debug("node %s", sanitize_line(": ".join([node_id, *parts])))


def log_failure(node_id: str, subject: str, error: ConfigDBSyncError) -> None:
    """Log that the remaining steps for a file, or for all files, are skipped."""
    log_step(node_id, subject, "stopped by an error (see the report)", type(error).__name__)

"""Write a sync's decisions to the debug log.

For each file, the log explains who a change was attributed to, and why the file is or is not uploaded and written.
"""

import logging
from collections import Counter

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, is_json_equal
from configdb_sync.core.sync.attribute.base_values import NodeValues, SourceDocument
from configdb_sync.core.sync.attribute.manual_edits import is_written_by_deployment
from configdb_sync.core.sync.attribute.origin import Origin
from configdb_sync.core.sync.decide.decision import Decision
from configdb_sync.core.sync.node_log import LOG, log_step
from configdb_sync.core.sync.options import ChangeHandling, RunOptions
from configdb_sync.core.sync.plan import FileAction
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.core.sync.read.deployment_history import Writer
from configdb_sync.core.sync.read.node import OpenNode

_ORIGIN_TEXTS = {
    Origin.OVERRIDE: "written by configdb-sync",
    Origin.COPY: "copied by a task from an override",
    Origin.FUEL: "attributed to Fuel",
    Origin.PERSON: "discarded as a manual edit",
    Origin.UNKNOWN: "of unknown origin",
}


def log_attribution(node: OpenNode, node_values: NodeValues) -> None:
    """Log how a file has changed since the last sync, and who the change is attributed to."""
    if not LOG.isEnabledFor(logging.DEBUG) or not node.supports_writes:
        return
    source = node_values.source
    if source.file is None and (source.record is None or source.matches_record):
        return  # Most data sources have no file, and log_decision() already logs that case.
    author = _describe_author(node_values, node.remote, node.options)
    log_step(node.id, source.path, f"{_describe_file(source)}; {author}")
    if node_values.origins:
        counts = [f"{count} {_ORIGIN_TEXTS[origin]}" for origin, count in Counter(node_values.origins).items()]
        log_step(node.id, source.path, "values of overridden keys", ", ".join(counts))


def log_decision(node: OpenNode, decision: Decision) -> None:
    """Log whether a file will be uploaded and written, and why."""
    if not LOG.isEnabledFor(logging.DEBUG):
        return
    source = decision.source
    upload = _explain_upload(source, decision.node_values, node.remote.get_values_digest(source.data_source))
    write = "no write, because a sync from Nailgun does not change files"
    if node.supports_writes:
        write = _explain_write(source, decision)
    log_step(node.id, source.path, f"{upload}; {write}")
    if undecided_count := len(decision.undecided_leaves):
        log_step(
            node.id,
            source.path,
            "keys left unchanged until you choose between the node and ConfigDB",
            str(undecided_count),
        )


def _describe_file(source: SourceDocument) -> str:
    if source.file is None:
        return "missing"
    if source.record is None or not source.record.values_digest:
        return "has no sync record"
    if source.matches_record:
        return "unchanged since the last sync"
    if not source.is_rewritten:
        return "changed, and still has the override marker"
    return "changed, and has no override marker"


def _describe_author(node_values: NodeValues, remote: RemoteNode, options: RunOptions) -> str:
    """Describe who the file's base values were attributed to by ``handle_node_changes``, and why."""
    source = node_values.source
    if node_values.is_changed_on_node:
        author = "its new values are treated as a manual edit, because they do not come from a running deployment"
    elif source.unrecorded_keys:
        author = "its override marker lists overrides that are missing from the sync records"
    elif source.is_new_node:
        author = "its values are attributed to Fuel, because this is the node's first sync"
    elif source.writer is Writer.TASK:
        author = "its values are attributed to Fuel, because the file changed during a deployment"
    elif is_written_by_deployment(source, options.stage):
        author = "its values are attributed to Fuel, because an earlier deployment step writes this file"
    elif options.node_changes is ChangeHandling.UNDO:
        author = "any manual edits will be undone, because this is a restore"
    elif node_values.digest in {source.uploaded_digest, remote.get_values_digest(source.data_source)}:
        author = "no new base values"
    else:
        author = "its new values are attributed to Fuel, because they match Fuel's data"
    return author


def _explain_upload(source: SourceDocument, node_values: NodeValues, stored_digest: str) -> str:
    if node_values.digest == stored_digest:
        if node_values.kept_values is not None:
            return "no upload, because this sync ignores the changes made on the node"
        return "no upload, because ConfigDB is up to date"
    if node_values.kept_values is not None:
        return "partial upload, because this sync ignores some changes made on the node"
    if stored_digest == EMPTY_DIGEST:
        return "upload, because ConfigDB has no values yet"
    if node_values.digest == source.uploaded_digest:
        return "upload, because someone else has changed the values in ConfigDB"
    return "upload, because the base values differ from the values in ConfigDB"


def _explain_write(source: SourceDocument, decision: Decision) -> str:
    action = decision.file_action
    if action is FileAction.CREATE:
        reason = "create, because ConfigDB has data for this missing file"
    elif action is FileAction.REMOVE:
        reason = "remove, because the file was created for overrides that are no longer active"
    elif source.file is None:
        reason = "no write, because the file does not exist and is not needed"
    elif action is FileAction.NONE:
        reason = "no write, because there is no override to add or remove"
    elif is_json_equal(dict(decision.target), dict(source.file_values)):
        reason = "write, because the override marker is out of date"
    elif decision.marker is None:
        reason = "write, because the base values must be restored"
    else:
        reason = "write, because the file does not match the base values plus the active overrides"
    return reason

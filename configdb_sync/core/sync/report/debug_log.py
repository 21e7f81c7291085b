"""Explain a run's decisions in the debug log: whose change a file was taken for, and what is done with it."""

from __future__ import annotations

import logging
from collections import Counter

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, is_json_equal
from configdb_sync.core.sync.attribute.base_values import NodeValues, SourceDocument
from configdb_sync.core.sync.attribute.hand_edits import is_written_by_deployment
from configdb_sync.core.sync.attribute.origin import Origin
from configdb_sync.core.sync.decide.decision import Decision
from configdb_sync.core.sync.node_log import LOG, log_step
from configdb_sync.core.sync.options import ChangeHandling, RunOptions
from configdb_sync.core.sync.plan import FileAction
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.core.sync.read.node import OpenNode

_ORIGIN_TEXTS = {
    Origin.OVERRIDE: "ours",
    Origin.COPY: "copied by a task from our override",
    Origin.FUEL: "taken for Fuel's",
    Origin.PERSON: "taken for a hand edit and discarded",
    Origin.UNKNOWN: "of unknown origin",
}


def log_attribution(node: OpenNode, node_values: NodeValues) -> None:
    """Log what has happened to a file since the last sync, and who is taken to have done it (U36)."""
    if not LOG.isEnabledFor(logging.DEBUG) or not node.supports_writes:
        return
    source = node_values.source
    if source.file is None and (source.record is None or source.matches_record):
        return  # Most data sources have no file. The decision says so.
    author = _describe_author(node_values, node.remote, node.options)
    log_step(node.id, source.path, f"{_describe_file(source)}; {author}")
    if node_values.origins:
        counts = [f"{count} {_ORIGIN_TEXTS[origin]}" for origin, count in Counter(node_values.origins).items()]
        log_step(node.id, source.path, "values of overridden keys", ", ".join(counts))


def log_decision(node: OpenNode, decision: Decision) -> None:
    """Log why a file is to be uploaded and written, or not."""
    if not LOG.isEnabledFor(logging.DEBUG):
        return
    source = decision.source
    upload = _explain_upload(source, decision.node_values, node.remote.get_values_digest(source.data_source))
    write = "no write, because this source has no files"
    if node.supports_writes:
        write = _explain_write(source, decision)
    log_step(node.id, source.path, f"{upload}; {write}")
    if doubt_count := len(decision.undecided_leaves):
        log_step(node.id, source.path, "keys left alone on both sides until you accept one", str(doubt_count))


def _describe_file(source: SourceDocument) -> str:
    if source.file is None:
        return "missing"
    if source.record is None or not source.record.values_digest:
        return "has no record"
    if source.matches_record:
        return "as the last sync left it"
    if not source.is_rewritten:
        return "changed, and has kept our marker"
    return "changed, and has no marker"


def _describe_author(node_values: NodeValues, remote: RemoteNode, options: RunOptions) -> str:
    """Put into words what ``handle_node_changes`` has concluded about the node's own values."""
    source = node_values.source
    if node_values.is_changed_on_node:
        author = "its new values are taken for a hand edit, because no running deployment accounts for them"
    elif source.unrecorded_keys:
        author = "its marker names overrides whose records are lost"
    elif source.is_new_node:
        author = "its values are taken for Fuel's, because this is the node's first sync"
    elif is_written_by_deployment(source, options.stage):
        author = "its values are taken for Fuel's, because the deployment writes it before this stage"
    elif options.node_changes is ChangeHandling.UNDO:
        author = "any hand edits are to be undone, because this is a restore"
    elif node_values.digest in {source.uploaded_digest, remote.get_values_digest(source.data_source)}:
        author = "no new values of its own"
    else:
        author = "its new values are taken for Fuel's, because Fuel has the same ones"
    return author


def _explain_upload(source: SourceDocument, node_values: NodeValues, stored_digest: str) -> str:
    if node_values.digest == stored_digest:
        if node_values.kept_values is not None:
            return "no upload, because this run leaves the changes on the node"
        return "no upload, because ConfigDB is up to date"
    if node_values.kept_values is not None:
        return "upload in part, because this run leaves some changes on the node"
    if stored_digest == EMPTY_DIGEST:
        return "upload, because ConfigDB has no values yet"
    if node_values.digest == source.uploaded_digest:
        return "upload, because someone else has changed the values in ConfigDB"
    return "upload, because the node's own values differ from ConfigDB's"


def _explain_write(source: SourceDocument, decision: Decision) -> str:
    action = decision.file_action
    if action is FileAction.CREATE:
        reason = "create, because ConfigDB has data for this missing file"
    elif action is FileAction.REMOVE:
        reason = "remove, because we created it for overrides that have ended"
    elif source.file is None:
        reason = "no write, because the file neither exists nor is needed"
    elif action is FileAction.NONE:
        reason = "no write, because there is no override to add or take out"
    elif is_json_equal(dict(decision.target), dict(source.file_values)):
        reason = "write, because only its marker is out of date"
    elif decision.marker is None:
        reason = "write, because the node's own values must be put back"
    else:
        reason = "write, because it differs from the node's own values with the present overrides"
    return reason

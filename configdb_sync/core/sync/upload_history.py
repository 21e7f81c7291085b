"""The history of the keys that Fuel or a manual edit has changed in the nodes' files."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass

import msgspec

from configdb_sync.basics.hiera.layers import BASE_SOURCES
from configdb_sync.core.overrides.model.history_entries import MAX_KEPT_CHANGES, Change
from configdb_sync.core.overrides.model.key_changes import KeyChange, group_key_changes
from configdb_sync.core.overrides.render.derived_values import GLOBALS
from configdb_sync.core.sync.diff import fold_subtrees
from configdb_sync.core.sync.report.outcome import NodeReport, Report
from configdb_sync.infrastructure.store.runs import RunInfo
from configdb_sync.infrastructure.store.uploads import Body, UploadStore

_MAX_SUBTREE_LEAVES = 10
"""The size up to which an added or removed subtree keeps its values."""


@dataclass(frozen=True, kw_only=True)
class Upload(Change):
    """The changes of one origin that a sync uploaded. ``action`` is ``fuel`` or ``edit``, and ``revision`` is 0."""

    run: str


def record_uploads(store: UploadStore, run: RunInfo, report: Report) -> None:
    """Add the keys that a sync has uploaded to the history."""
    reason = run.stage and f"stage {run.stage}" + (f" of deployment {run.deployment}" if run.deployment else "")
    uploads = (
        Upload(
            revision=0, action=action, author=run.author, time=report.started_at, reason=reason, run=run.id
        ).with_key_changes(group_key_changes(item for node in report.nodes for item in _iter_changes(node, action)))
        for action in ("fuel", "edit")
    )
    store.add((msgspec.to_builtins(upload) for upload in uploads if upload.key_changes), MAX_KEPT_CHANGES)


def _iter_changes(node: NodeReport, action: str) -> Iterator[KeyChange]:
    # A new node changes no key by getting its files.
    is_new = any(change.is_first_upload and change.data_source in BASE_SOURCES for change in node.plan.changes)
    for change in node.plan.changes:
        is_edit = not set(change.node_changes).isdisjoint(change.value_changes)
        is_initial = change.is_first_upload and (is_new or change.data_source == GLOBALS)
        if change.data_source in node.uploaded_sources and is_edit == (action == "edit") and not is_initial:
            for leaf in fold_subtrees(change.value_changes, _MAX_SUBTREE_LEAVES):
                yield KeyChange(leaf.path, leaf.before, leaf.after, (node.plan.node,), (change.data_source,))


def load_uploads(store: UploadStore) -> list[Upload]:
    """Return an environment's uploads, newest first."""
    return msgspec.convert(store.load(), list[Upload])


def rewrite_uploads(store: UploadStore, rewrite: Callable[[Iterable[KeyChange]], Iterable[KeyChange]]) -> None:
    """Replace the key changes of each upload with the result of ``rewrite``."""

    def update(body: Body) -> Body:
        upload = msgspec.convert(body, Upload)
        new_body: Body = msgspec.to_builtins(upload.with_key_changes(rewrite(upload.key_changes or ())))
        return new_body

    store.update(update)

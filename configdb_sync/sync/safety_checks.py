"""Detect changes that must be withheld because they remove too much (F5, S01) or have an unknown origin."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from configdb_sync.common.jsonvalues import ABSENT, Document, Json
from configdb_sync.common.names import sanitize_line
from configdb_sync.errors import AmbiguousError, UnsafeError
from configdb_sync.store.approvals import UnsafeChange
from configdb_sync.sync.decision import Decision
from configdb_sync.sync.node_work import SourceDocument
from configdb_sync.sync.plan import DocumentChange

_MAX_AMBIGUOUS_ERRORS = 10
_MAX_KEY_LENGTH = 200
_MAX_LISTED_KEYS = 5


def find_excessive_loss(before: Document, after: Document, max_share: float) -> tuple[str, ...]:
    """Return the removed keys if they are all keys or more than ``max_share`` of them, else an empty tuple."""
    removed_keys = tuple(key for key in before if key not in after)
    if removed_keys and (not after or len(removed_keys) > max_share * len(before)):
        return removed_keys
    return ()


def find_unsafe_change(
    node_id: str,
    change: DocumentChange,
    decision: Decision,
    *,
    file_values: Document,
    stored_values: Mapping[str, Json],
    max_share: float,
) -> UnsafeChange | None:
    """Return an ``UnsafeChange`` if the change removes too many keys from ConfigDB or from the file.

    ``stored_values`` is empty if nothing is uploaded. Keys that only an override added to the file do not count.
    """
    removed_keys = find_excessive_loss(stored_values, decision.node_values.values, max_share)
    total_keys = len(stored_values)
    if not removed_keys:
        own_values = {
            key: value
            for key, value in file_values.items()
            if key not in decision.overridden or decision.overridden[key].node_value is not ABSENT
        }
        removed_keys, total_keys = find_excessive_loss(own_values, decision.target, max_share), len(own_values)
    if not removed_keys:
        return None
    return UnsafeChange(
        node_id,
        change.data_source,
        change.path,
        removed_keys,
        total_keys,
        before=f"{change.digests.file} {change.digests.stored}",
        after=f"{change.digests.values} {change.digests.target}",
    )


def build_unsafe_error(change: UnsafeChange) -> UnsafeError:
    """Return the error for a change that is withheld as unsafe."""
    keys_text = ", ".join(sanitize_line(key, _MAX_KEY_LENGTH) for key in change.removed_keys[:_MAX_LISTED_KEYS])
    if len(change.removed_keys) > _MAX_LISTED_KEYS:
        keys_text += ", ..."
    return UnsafeError(
        f"withheld a change that {change.reason} ({keys_text})",
        hint="run `configdb-sync plan` to review the change and get the command that approves it",
    )


def build_ambiguous_errors(
    source: SourceDocument, keys: Sequence[str], node_id: str, environment_id: int
) -> list[AmbiguousError]:
    """Return the errors for keys whose newer value may be either the node's or ConfigDB's.

    Only the first few keys get an error of their own, because all keys of all nodes may be ambiguous at once (U13).
    """
    subjects = [repr(sanitize_line(key, _MAX_KEY_LENGTH)) for key in keys[:_MAX_AMBIGUOUS_ERRORS]]
    if len(keys) > _MAX_AMBIGUOUS_ERRORS:
        subjects[-1] += f" and {len(keys) - _MAX_AMBIGUOUS_ERRORS} more"
    command = f"configdb-sync sync --env {environment_id} --node {node_id}"
    hint = f"choose the value to keep with `{command} --accept-node` or `{command} --accept-configdb`"
    return [
        AmbiguousError(
            f"the file and ConfigDB disagree on {subject}, and it is unknown which is newer; neither was changed",
            hint=hint,
            node=node_id,
            file=source.path,
            data_source=source.data_source,
        )
        for subject in subjects
    ]

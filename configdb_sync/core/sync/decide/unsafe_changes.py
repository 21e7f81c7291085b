"""Detect changes that must be withheld because they remove too much (F5, S01) or have an unknown origin."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json
from configdb_sync.basics.common.names import format_names, sanitize_line
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.sync.decide.decision import Decision, compute_values_digest
from configdb_sync.core.sync.plan import DocumentChange
from configdb_sync.core.sync.write.file_content import LoadedDocument, SourceDocument
from configdb_sync.errors import UnknownOriginError, UnsafeError, WithheldUploadError
from configdb_sync.infrastructure.store.approvals import UnsafeChange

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


def withhold_shrunken_upload(
    node_id: str, document: LoadedDocument, stored_values: Document, overridden_keys: Collection[str], max_share: float
) -> tuple[LoadedDocument, UnsafeChange] | None:
    """If a computed file has lost too many keys, return it with ConfigDB's old values, and the change to approve.

    The file itself stays as it is, and gets its overrides (F8). Rules are rendered on ConfigDB's values, so the
    top-level ``overridden_keys`` follow the file at once. An old block would otherwise return to the file with its old
    passwords.
    """
    source, node_values = document
    file_values = node_values.values_in_file
    values = {key: value for key, value in stored_values.items() if key not in overridden_keys}
    values |= {key: value for key, value in file_values.items() if key in overridden_keys}
    removed_keys = find_excessive_loss(values, file_values, max_share)
    if not removed_keys:
        return None
    before, after = (compute_values_digest(version, source.document) for version in (values, file_values))
    change = UnsafeChange(node_id, source.data_source, source.path, removed_keys, len(values), before, after)
    edits = {path: value for path, value in node_values.values_before_edits.items() if path[0] in overridden_keys}
    if source.record is not None:
        edits |= source.record.values_before_edits
    withheld_values = replace(
        node_values,
        values=values,
        digest=before,
        kept_values=file_values,
        is_changed_on_node=False,
        values_before_edits=edits,
    )
    return LoadedDocument(source, withheld_values), change


def build_unsafe_error(change: UnsafeChange, *, is_upload_only: bool = False) -> UnsafeError:
    """Return the error for a change that is withheld as unsafe. With ``is_upload_only``, the file is still written."""
    keys_text = ", ".join(sanitize_line(key, _MAX_KEY_LENGTH) for key in change.removed_keys[:_MAX_LISTED_KEYS])
    if len(change.removed_keys) > _MAX_LISTED_KEYS:
        keys_text += ", ..."
    error_class = WithheldUploadError if is_upload_only else UnsafeError
    return error_class(
        f"withheld a change that {change.reason} ({keys_text})",
        hint="run `configdb-sync plan` to review the change and get the command that approves it",
        node=change.node,
        file=change.path,
        data_source=change.data_source,
    )


def build_unknown_origin_error(
    source: SourceDocument, masked_keys: Sequence[KeyPath], node_id: str, environment_id: int, *, has_secret: bool
) -> UnknownOriginError:
    """Return the error for the keys of a file that keep the value of an override that has ended."""
    keys_text = sanitize_line(format_names(map(format_key, masked_keys)), _MAX_KEY_LENGTH)
    command = f"configdb-sync sync --env {environment_id}"
    alternative = f"revert it with `{command} --accept-configdb`"
    if has_secret:
        # Reverting could bring back a password that Fuel has retired, so the safe way comes first.
        alternative = (
            f"have Fuel write it again with `configdb-sync deploy --env {environment_id}`; use --accept-configdb only"
            " if the earlier secret is still valid"
        )
    reason = "its record is lost" if source.ambiguous_leaves else "it may be Fuel's own by now"
    return UnknownOriginError(
        f"the override of {keys_text} has ended, but its value stays because {reason}",
        hint=f"keep it with `{command} --accept-node`, or {alternative}",
        node=node_id,
        file=source.path,
        data_source=source.data_source,
    )

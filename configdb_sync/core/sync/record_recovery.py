"""Choose the record of a document from the local one, ConfigDB's digests and other environments' records (U18).

Other environments matter because a node that was moved here may still have their overrides in its files.
"""

from __future__ import annotations

import functools
from collections.abc import Mapping
from dataclasses import dataclass, replace

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, Document, Json, is_json_equal
from configdb_sync.core.sync.digest_records import (
    NAILGUN_RECORD,
    DigestRecord,
    parse_digest_record,
    reconcile_records,
    recover_record,
    serialize_record,
)
from configdb_sync.core.sync.node_work import SourceDocument
from configdb_sync.core.sync.remote_node import RemoteNode
from configdb_sync.core.sync.three_way_merge import has_written_leaf
from configdb_sync.errors import AmbiguousError, StaleResponseError
from configdb_sync.infrastructure.store.records import LOST_RECORD, OverriddenKey, Record


@dataclass(frozen=True)
class RecordResolver:
    """The available records of one node, by data source.

    Attributes:
        local: The local records in this environment.
        foreign: Newer local records from other environments.
        hierarchy: The node's hierarchy, which ConfigDB stores in the same document as the digests.
    """

    local: Mapping[str, Record]
    foreign: Mapping[str, Record]
    remote: RemoteNode
    hierarchy: Json = None

    @functools.cached_property
    def is_unknown_node(self) -> bool:
        """Whether the node has no records in this environment."""
        return not self.local and not self.remote.get_records()

    @functools.cached_property
    def matches_published_records(self) -> bool:
        """Whether the local records match the digests in ConfigDB, or ConfigDB has no digests."""
        return LOST_RECORD not in self.local.values() and self.remote.has_same_or_no_records(
            {name: serialize_record(record) for name, record in self.local.items()}, self.hierarchy
        )

    @functools.cached_property
    def _has_restored_records(self) -> bool:
        """Whether any local record was restored from a backup."""
        return any(record.restored and record != LOST_RECORD for record in self.local.values())

    def attach_record(self, source: SourceDocument, *, is_stage: bool = False) -> SourceDocument:
        """Return a copy of the document with the record that applies to it. In a stage, Fuel is deploying."""
        local_record, foreign_record = (
            None if record == LOST_RECORD else record
            for record in (self.local.get(source.data_source), self.foreign.get(source.data_source))
        )
        source = replace(source, record=local_record)
        if not self.matches_published_records:
            source = self._compare_with_published_record(source)
        if self._has_restored_records:
            source = _mark_ambiguous_after_restore(source, self.remote)
        file, document = source.file, source.document
        if file is None or document is None:
            return _clear_created_flag_if_rewritten(source)
        if foreign_record is not None and (local_record is None or file.sha256 not in local_record.file_digests):
            # Fuel reinstalls a node that it moves. If the new file has the value of an old override, it is Fuel's own.
            is_reinstalled = is_stage and document.marker is None and file.sha256 not in foreign_record.file_digests
            if not is_reinstalled:
                source = _merge_foreign_record(source, foreign_record, file.sha256)
            elif not can_precede_upload(foreign_record):
                # A killed run may have uploaded the values and stored no record, so none has been lost.
                source = replace(source, has_lost_record=False)
        return _clear_created_flag_if_rewritten(source)

    def _compare_with_published_record(self, source: SourceDocument) -> SourceDocument:
        """Return the document with the record that follows from its local record and the one in ConfigDB.

        ConfigDB's record has only digests, but every master updates it, so it may be newer than the local one::

            in ConfigDB                 with a local record                   without one
            the same, or from Nailgun   it applies                            (as in the rows below)
            other digests               both are reconciled                   one is recovered from the digests
            damaged or lost             it applies if the file is unchanged   the record counts as lost
            never stored                it applies                            there is none
        """
        data_source, local_record, remote = source.data_source, source.record, self.remote
        published_records = remote.get_records()
        published_record = published_records.get(data_source)
        if local_record is not None and (
            published_record == NAILGUN_RECORD or is_json_equal(published_record, serialize_record(local_record))
        ):
            return source
        digests = parse_digest_record(published_record)
        if digests is not None:
            return self._recover_from_digests(source, digests)
        if local_record is None:
            was_recorded = data_source in published_records or data_source in self.local
            return replace(source, has_lost_record=source.has_lost_record or was_recorded)
        if data_source in published_records or (published_records and remote.get_values(data_source)):
            # The lost record may have been newer: another master may have written to the file.
            return _mark_ambiguous_if_changed(source, local_record, remote)
        return source

    def _recover_from_digests(self, source: SourceDocument, digests: DigestRecord) -> SourceDocument:
        """Return the document with a record that is rebuilt by finding the values that have these digests."""
        file_values = None if source.document is None else source.document.values
        stored_values = self.remote.get_values(source.data_source) if digests.overridden else {}
        record = recover_record(digests, file_values, stored_values, source.file_digest)
        if source.record is not None:
            record = reconcile_records(source.record, digests, record, source.document, stored_values)
        return replace(source, record=record)


def can_precede_upload(record: Record) -> bool:
    """Return whether the record of a file that is new in this environment may be stored before its first upload.

    A moved node's file with overrides is left to the record of its former environment until the upload is done. Stored
    here any earlier, that record would vouch for values which ConfigDB may never get.
    """
    return record.is_plain


def _mark_ambiguous_after_restore(source: SourceDocument, remote: RemoteNode) -> SourceDocument:
    """Distrust a record that was restored from a backup. A file without a record may be newer than the backup."""
    if source.record is None:
        return replace(source, has_lost_record=source.has_lost_record or source.file is not None)
    return _mark_ambiguous_if_changed(source, source.record, remote) if source.record.restored else source


def _mark_ambiguous_if_changed(source: SourceDocument, record: Record, remote: RemoteNode) -> SourceDocument:
    """Mark all keys as ambiguous if the file has changed since ``record``, which may be outdated, was stored.

    A new value may be either the node's own or a later override, so the keys are resolved leaf by leaf.
    """
    if source.document is None or source.file is None or source.file.sha256 in record.file_digests:
        return source
    keys = dict.fromkeys([*source.document.values, *remote.get_values(source.data_source)])
    return replace(source, record=replace(record, ambiguous_keys=tuple(keys)))


def _merge_foreign_record(source: SourceDocument, foreign_record: Record, file_sha256: str) -> SourceDocument:
    """Return the document with the record from the node's previous environment merged into its own.

    If the file is exactly as that environment left it, the foreign record applies. Otherwise the node either kept its
    files or was reinstalled with the same values. Keys that still look overridden by either environment, and keys that
    were ambiguous in the other one, then become ambiguous.
    """
    file_values = source.file_values
    if file_sha256 in foreign_record.file_digests:
        return replace(source, record=replace(foreign_record, values_digest=source.uploaded_digest or ""))
    record = source.record or Record(values_digest="", file_digests=(file_sha256,))
    local_states = _find_overridden_keys(record, file_values)
    foreign_states = _find_overridden_keys(foreign_record, file_values)
    ambiguous_states = {
        key: OverriddenKey(state.node_value, ())
        for key, state in {**foreign_states, **local_states}.items()
        if key not in local_states or not _has_same_node_value(local_states[key], foreign_states.get(key))
    }
    if not ambiguous_states:
        return source
    ambiguous_keys = dict.fromkeys(
        [*(file_values if source.has_lost_record else ()), *record.ambiguous_keys, *ambiguous_states]
    )
    merged_record = replace(
        record,
        overridden={**record.overridden, **ambiguous_states},
        original_texts={**record.original_texts, **foreign_record.original_texts},
        ambiguous_keys=tuple(ambiguous_keys),
    )
    return replace(source, record=merged_record)


def _find_overridden_keys(record: Record, file_values: Document) -> dict[str, OverriddenKey]:
    """Return the record's overridden keys whose value in the file may still contain an override."""
    return {
        key: overridden_key
        for key, overridden_key in record.overridden.items()
        if key in file_values
        and not is_json_equal(overridden_key.node_value, file_values[key])
        and (key in record.ambiguous_keys or has_written_leaf(key, overridden_key, file_values[key]))
    }


def _has_same_node_value(overridden_key: OverriddenKey, other: OverriddenKey | None) -> bool:
    return other is not None and is_json_equal(overridden_key.node_value, other.node_value)


def _clear_created_flag_if_rewritten(source: SourceDocument) -> SourceDocument:
    """Clear the record's ``created`` flag if the node has rewritten a file that a run created (U23)."""
    record, file = source.record, source.file
    if record is None or not record.created or (file is not None and file.sha256 in record.file_digests):
        return source
    return replace(source, record=replace(record, created=False))


def check_recovered_values(source: SourceDocument, remote: RemoteNode) -> None:
    """Raise ``StaleResponseError`` if a record was recovered from empty values, although its digests list some (R8).

    Overrides hide those values in the effective data, so on a server without ETags nothing else can confirm them.
    """
    record, data_source = source.record, source.data_source
    if remote.has_etags or record is None or record.values_digest or not record.overridden:
        return
    digests = parse_digest_record(remote.get_records().get(data_source))
    if digests and any(key.node_value for key in digests.overridden.values()) and not remote.get_values(data_source):
        raise StaleResponseError(
            f"ConfigDB returned no values of {data_source}, but its records say that the node has some",
            hint="try again; if the values were deleted, upload the files with `configdb-sync sync --accept-node`,"
            " and then deploy the node in Fuel to get back the values below its overrides",
        )


def check_node_is_stored(remote: RemoteNode, node_id: str, environment_id: int) -> None:
    """Raise ``AmbiguousError`` if ConfigDB has nothing of a node whose files contain its overrides (R8).

    An emptied or mistyped database looks like a new one, so it is no evidence that the overrides were removed.
    """
    if not remote.has_values and not remote.get_records():
        raise AmbiguousError(
            "the node's files contain overrides, but ConfigDB has no data of this node; nothing was changed",
            hint="check that this is the right ConfigDB, or restore it; to remove the overrides from the node, run"
            f" `configdb-sync sync --env {environment_id} --node {node_id} --accept-configdb`",
        )


def is_changed_externally(stored_digest: str, node_digest: str, record: Record) -> bool:
    """Return whether the stored values match neither the last upload nor the node's current values."""
    return bool(record.values_digest) and stored_digest not in {record.values_digest, node_digest, EMPTY_DIGEST}

"""Store a node's records in the local database and publish their digests in ConfigDB (U18).

The digests let a new master distinguish overrides in a node's files from the node's own values. Each node has one
document in the data source ``bookkeeping`` of the component ``/configdb-sync/<environment>``. For each data source it
holds:

- ``overridden``: for each overridden key, the digests of the node's value, of the written values and of their leaves,
  and the paths of the leaves whose origin is unknown.
- ``types``: the Ruby types in those keys that JSON cannot express.
- ``ambiguous_keys``: the ambiguous keys.
- ``created``: the SHA-256 of the file, if it was created for an override.

Each record also has a ``checksum``, without which it counts as lost (R8). The same document stores the
node's hierarchy under ``HIERARCHY_KEY``, for lookups.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace

import msgspec

from configdb_sync.basics.common.checksums import add_checksum, verify_checksum
from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    EMPTY_DIGEST,
    Document,
    Json,
    JsonOrAbsent,
    dumps_canonical,
    hash_value,
    is_json_equal,
)
from configdb_sync.basics.hiera.documents import HieraDocument
from configdb_sync.core.inventory.keys import get_value, iter_leaves
from configdb_sync.core.sync.remote_node import RemoteNode
from configdb_sync.core.sync.three_way_merge import (
    LeafPath,
    find_written_leaves,
    has_written_leaf,
    iter_overridden_leaves,
    iter_written_leaves,
    overlay_written_leaves,
    revert_written_leaves,
)
from configdb_sync.infrastructure.store.records import OverriddenKey, Record, RecordStore

EMPTY_RECORD = Record(values_digest=EMPTY_DIGEST, file_digests=(None,))
"""The record of a document that does not exist. It is never stored."""

NAILGUN_RECORD: Json = {"nailgun": True}
"""Marks a document that was only ever uploaded from Nailgun, so no run has written to the node's file (U21)."""


class RecordWriter:
    """Saves and publishes the records of one node.

    Args:
        records: The node's local records, by data source.
        remote: The node's documents in ConfigDB, or None if they were not read.
        is_published: Whether ConfigDB has the digests of exactly these records, or none.
        outdated_sources: Data sources whose records are saved even if unchanged, so that they become the newest.
        hierarchy: The node's hierarchy. If None, the one in ConfigDB is preserved.
    """

    def __init__(
        self,
        store: RecordStore,
        node_id: str,
        records: Mapping[str, Record],
        remote: RemoteNode | None,
        *,
        is_published: bool,
        outdated_sources: Collection[str] = (),
        hierarchy: Json = None,
    ) -> None:
        self._store = store
        self._node_id = node_id
        self._records = dict(records)
        self._remote = remote
        self._saved_sources: set[str] = set()
        self._outdated_sources = set(outdated_sources)
        self._hierarchy = hierarchy
        self._is_published = remote is None or not self._records or (is_published and remote.may_have_records)

    def save(self, records: Mapping[str, Record]) -> None:
        """Store records durably. Call this before making the changes that they describe. Raises ``StateError``."""
        removed_sources = [
            data_source
            for data_source, record in records.items()
            if record == EMPTY_RECORD and data_source in self._records
        ]
        changed_records = {
            data_source: record
            for data_source, record in records.items()
            if record != EMPTY_RECORD
            and (record != self._records.get(data_source) or data_source in self._outdated_sources)
        }
        self._outdated_sources -= changed_records.keys()
        self._store.save(self._node_id, changed_records)
        self._store.delete(self._node_id, removed_sources)
        self._saved_sources |= records.keys()
        self._records |= changed_records
        for data_source in removed_sources:
            del self._records[data_source]
        self._is_published = self._is_published and not changed_records and not removed_sources

    def publish(self) -> None:
        """Store the records' digests (for other masters) and the hierarchy (for lookups) in ConfigDB."""
        if self._remote is None or (self._is_published and self._hierarchy is None):
            return
        digest_records = {data_source: serialize_record(record) for data_source, record in self._records.items()}
        if self._is_published and not self._remote.is_hierarchy_outdated(self._hierarchy, digest_records):
            return
        published_records = self._remote.get_records()
        # Only the records that this run saved were checked against the files. The others may be older than the
        # published ones, so they only fill gaps.
        new_records = {
            name: digest_records[name]
            for name, record in self._records.items()
            if name in self._saved_sources or (name not in published_records and not record.restored)
        }
        other_records = {name: record for name, record in published_records.items() if name not in self._saved_sources}
        self._remote.put_records({**other_records, **new_records}, self._hierarchy)
        self._is_published = True


class KeyDigests(msgspec.Struct, frozen=True):
    """The digests of an ``OverriddenKey``, with None for an absent value.

    ``leaves`` has the digests of the leaves that runs wrote, by the canonical JSON of each leaf's path.
    """

    node_value: str | None
    written_values: tuple[str | None, ...]
    leaves: Mapping[str, tuple[str, ...]]
    unknown_leaves: tuple[LeafPath, ...] = ()

    def has_written_leaf(self, path: LeafPath, leaf: Json) -> bool:
        """Return whether a run wrote this leaf at this path."""
        return hash_value(leaf) in self.leaves.get(dumps_canonical(list(path)), ())


class DigestRecord(msgspec.Struct, frozen=True):
    """A record with digests instead of values. ``created`` has the SHA-256 of a file created for an override."""

    overridden: Mapping[str, KeyDigests] = {}
    types: Mapping[str, Json] = {}
    ambiguous_keys: tuple[str, ...] = ()
    created: tuple[str, ...] = ()


def serialize_record(record: Record) -> dict[str, Json]:
    """Return the form of a record that is published in ConfigDB. Empty fields are omitted."""
    key_digests = {
        key: {
            "node_value": _hash_if_present(overridden_key.node_value),
            "written_values": [_hash_if_present(written_value) for written_value in overridden_key.written_values],
            "leaves": {
                dumps_canonical(list(path)): sorted({hash_value(leaf) for leaf in leaves})
                for path, leaves in find_written_leaves(overridden_key).items()
            },
            "unknown_leaves": [list(path) for path in overridden_key.unknown_leaves],
        }
        for key, overridden_key in record.overridden.items()
    }
    fields: dict[str, Json] = {
        "overridden": key_digests,
        "types": dict(record.marks),
        "ambiguous_keys": list(record.ambiguous_keys),
        "created": [sha256 for sha256 in record.file_digests if sha256 is not None] if record.created else [],
    }
    return add_checksum({name: value for name, value in fields.items() if value})


def parse_digest_record(value: Json) -> DigestRecord | None:
    """Parse the output of ``serialize_record``. Return None for anything else, which counts as a lost record (R8)."""
    if value == NAILGUN_RECORD:
        return DigestRecord()
    try:
        return msgspec.convert(verify_checksum(value), DigestRecord)
    except (ValueError, msgspec.ValidationError):
        return None


def recover_record(
    digests: DigestRecord, file: Document | None, stored_values: Document, file_sha256: str | None
) -> Record:
    """Rebuild a record from its digests, for a master that has no local record.

    An overridden key is recovered if the file has a value that we wrote, and the own value that it replaced is found.
    Any other is marked as ambiguous, to be resolved leaf by leaf. The original YAML text cannot be recovered.
    """
    file_values: Document = {} if file is None else file
    overridden: dict[str, OverriddenKey] = {}
    ambiguous_keys = [key for key in digests.ambiguous_keys if key not in digests.overridden]
    for key, key_digests in digests.overridden.items():
        file_value, stored_value = file_values.get(key, ABSENT), stored_values.get(key, ABSENT)
        is_unchanged = _hash_if_present(file_value) in key_digests.written_values
        if is_unchanged and (state := _recover_key(key_digests, file_value, stored_value)):
            overridden[key] = state
            continue
        if _hash_if_present(file_value) == key_digests.node_value != _hash_if_present(stored_value):
            continue  # Fuel has written the own value again, so it does not matter that ConfigDB has lost it.
        ambiguous_keys.append(key)
        if is_unchanged:
            # The node has changed nothing, so someone has changed ConfigDB. Its leaves must not return unasked (R8).
            leaves = iter_written_leaves(key, OverriddenKey(stored_value, (file_value,)))
            stored_paths = [leaf.path for leaf in leaves if leaf.node_value is not ABSENT]
            overridden[key] = OverriddenKey(stored_value, (file_value,), (*key_digests.unknown_leaves, *stored_paths))
            continue
        written_value = overlay_written_leaves(stored_value, file_value, key_digests.has_written_leaf)
        if written_value is not None:
            overridden[key] = OverriddenKey(stored_value, (written_value,), key_digests.unknown_leaves)
    return Record(
        values_digest="",
        file_digests=(file_sha256,),
        overridden=overridden,
        marks=digests.types,
        created=file_sha256 in digests.created,
        ambiguous_keys=tuple(ambiguous_keys),
    )


def _recover_key(key_digests: KeyDigests, file_value: JsonOrAbsent, stored_value: JsonOrAbsent) -> OverriddenKey | None:
    """Return the state of a key whose value in the file we wrote, or None if no value has the own value's digest.

    The own value is normally the stored one. If that was damaged only beside the override, the file has the rest.
    """
    reverted_value = revert_written_leaves(stored_value, file_value, key_digests.has_written_leaf)
    for node_value in (stored_value, reverted_value):
        if _hash_if_present(node_value) == key_digests.node_value:
            return OverriddenKey(node_value, (file_value,), key_digests.unknown_leaves)
    return None


def reconcile_records(
    local_record: Record,
    digests: DigestRecord,
    recovered_record: Record,
    file: HieraDocument | None,
    stored_values: Document,
) -> Record:
    """Combine a local record with a different one that was recovered from ConfigDB's digests.

    The digests are published before and after each write, so they are never older than the file. The local record may
    be outdated, if a backup was restored or another master has run. It still supplies the values that match the
    digests, and the original YAML texts.

    The local record may also be the newer one, if its run ended before it had published the digests. Nothing says so,
    but it then still explains the file, and a key that it explains is not ambiguous.

    However, the digests may describe another copy of the node's files. A key that only the local record considers
    overridden is therefore marked as ambiguous. Otherwise the override would permanently become the node's own value.
    """
    file_values = {} if file is None else file.values
    overridden = dict(recovered_record.overridden)
    ambiguous_keys = []
    for key in recovered_record.ambiguous_keys:
        local_key = local_record.overridden.get(key)
        key_digests = digests.overridden.get(key)
        is_local_valid = key_digests is not None and (
            _matches_digests(local_key, key_digests)
            or _explains_key(local_record, key, key_digests, file, stored_values)
        )
        if is_local_valid and local_key is not None:
            overridden[key] = local_key
        elif is_local_valid:
            overridden.pop(key, None)
        if not is_local_valid or key in digests.ambiguous_keys:
            ambiguous_keys.append(key)
    for key, local_key in local_record.overridden.items():
        file_value = file_values.get(key, ABSENT)
        if key not in overridden and key not in ambiguous_keys and has_written_leaf(key, local_key, file_value):
            ambiguous_keys.append(key)
    return replace(
        recovered_record,
        overridden=overridden,
        ambiguous_keys=tuple(ambiguous_keys),
        original_texts=local_record.original_texts,
        values_before_edits=local_record.values_before_edits,
        awaits_regeneration=local_record.awaits_regeneration,
    )


def _matches_digests(local_key: OverriddenKey | None, key_digests: KeyDigests) -> bool:
    """Return whether a key's local state has all the values whose digests were published."""
    if local_key is None or _hash_if_present(local_key.node_value) != key_digests.node_value:
        return False
    return {_hash_if_present(value) for value in local_key.written_values}.issuperset(key_digests.written_values)


def _explains_key(
    local_record: Record, key: str, key_digests: KeyDigests, file: HieraDocument | None, stored_values: Document
) -> bool:
    """Return whether a local record has every override in a key of the file, and the stored value below each.

    It does not if another master has written a leaf that is still there, or has uploaded a new value below one of ours.
    """
    if file is None or local_record.restored or key in local_record.ambiguous_keys:
        return False
    file_value = file.values.get(key, ABSENT)
    local_key = local_record.overridden.get(key, OverriddenKey(ABSENT, ()))
    our_leaves = find_written_leaves(local_key)
    for path, leaf in () if file_value is ABSENT else iter_leaves(file_value, ()):
        is_ours = any(is_json_equal(leaf, our_leaf) for our_leaf in our_leaves.get(path, ()))
        if not is_ours and key_digests.has_written_leaf(path, leaf):
            return False
    # Where a program has written another value, the one that was below the override no longer matters.
    return all(
        is_json_equal(leaf.node_value, get_value(stored_values, leaf.path))
        for leaf in iter_overridden_leaves(key, local_key, file_value)
        if leaf.is_unchanged or file.marker is not None
    )


def _hash_if_present(value: JsonOrAbsent) -> str | None:
    return None if value is ABSENT else hash_value(value)

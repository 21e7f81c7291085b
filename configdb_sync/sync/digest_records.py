"""One node's records while it is worked on: in our own database first, then, as digests, in ConfigDB (U18).

By the digests a new master doesn't take our writing for the node's. They are one document a node, in the data source
``records`` of the component ``/configdb-sync/<environment>``. For each data source it holds: the digests of its hidden
keys (what the node means by them, what the file may hold of ours, and the leaves that are ours alone), the types that
JSON lacks in them, the keys left ambiguous, and the sha256 of a file that was made for an override. Keys that aren't
hidden need no memory: for them the file is the truth.

Beside them is the node's hierarchy, by which lookups from ConfigDB go (``HIERARCHY``).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace

from configdb_sync.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, dumps_canonical, hash_value
from configdb_sync.store.records import OverriddenKey, Record, RecordStore
from configdb_sync.sync.node_work import EMPTY_RECORD
from configdb_sync.sync.remote_node import RemoteNode
from configdb_sync.sync.three_way_merge import (
    LeafPath,
    find_written_leaves,
    is_same_slot,
    overlay_written_leaves,
    recover_node_value,
)


class RecordWriter:
    """The records of one node.

    ``known`` are our own records, by data source. ``stored`` is what ConfigDB holds of the node (None if it was not
    asked), ``worked_on`` the data sources of this run: records of others stay in ConfigDB. ``outdated`` ones are
    written again even without a change, so that they are the newest. ``hierarchy`` is the node's, None if it is
    unknown: then the one in ConfigDB stays.
    """

    def __init__(
        self,
        records: RecordStore,
        node: str,
        known: Mapping[str, Record],
        stored: RemoteNode | None,
        worked_on: Collection[str],
        *,
        outdated: Collection[str] = (),
        hierarchy: Json = None,
    ) -> None:
        self._records = records
        self._node = node
        self._known = dict(known)
        self._stored = stored
        self._worked_on = worked_on
        self._outdated = set(outdated)
        self._hierarchy = hierarchy
        self._is_published = True if stored is None else stored.has_records or not self._known

    def save(self, records: Mapping[str, Record]) -> None:
        """Store these records, durably, before the changes that they describe are made. Raises ``StateError``."""
        gone = [name for name, record in records.items() if record == EMPTY_RECORD and name in self._known]
        changed = {
            name: record
            for name, record in records.items()
            if record != EMPTY_RECORD and (record != self._known.get(name) or name in self._outdated)
        }
        self._outdated -= changed.keys()
        self._records.save(self._node, changed)
        self._records.delete(self._node, gone)
        self._known |= changed
        for name in gone:
            del self._known[name]
        self._is_published = self._is_published and not changed and not gone

    def publish(self) -> None:
        """Store the digests of the records in ConfigDB, for other masters, and the hierarchy, for lookups."""
        if self._stored is None or (self._is_published and self._hierarchy is None):
            return
        kept = {name: serialize_record(record) for name, record in self._known.items()}
        if self._is_published and not self._stored.is_hierarchy_outdated(self._hierarchy, kept):
            return
        others = {name: found for name, found in self._stored.get_records().items() if name not in self._worked_on}
        self._stored.put_records({**others, **kept}, self._hierarchy)
        self._is_published = True


NAILGUN_RECORD: Json = {"nailgun": True}
"""The record of a document that was uploaded from Nailgun's data alone: nothing of ours is in the node's file (U21)."""


@dataclass(frozen=True)
class HiddenDigests:
    """A hidden key: digests (hex, None for an absent key) in place of its contents.

    ``leaves`` are those of our leaves, by the canonical JSON of the path to each.
    """

    values: str | None
    written: tuple[str | None, ...]
    leaves: Mapping[str, tuple[str, ...]] = field(default_factory=dict)

    def has_written_leaf(self, path: LeafPath, leaf: Json) -> bool:
        """Return whether we wrote this leaf there."""
        return hash_value(leaf) in self.leaves.get(dumps_canonical(list(path)), ())


@dataclass(frozen=True)
class DigestRecord:
    """A record without its contents. ``created``: the sha256 of a file that was made for an override."""

    overridden: Mapping[str, HiddenDigests]
    types: Mapping[str, Json] = field(default_factory=dict)
    ambiguous_keys: tuple[str, ...] = ()
    created: tuple[str, ...] = ()


def serialize_record(record: Record) -> dict[str, Json]:
    """Return what is kept of a record in ConfigDB, empty members left out."""
    hidden = {
        key: {
            "values": _digest_slot(remembered.node_value),
            "written": [_digest_slot(own) for own in remembered.written_values],
            "leaves": {
                dumps_canonical(list(path)): sorted({hash_value(leaf) for leaf in leaves})
                for path, leaves in find_written_leaves(remembered).items()
            },
        }
        for key, remembered in record.overridden.items()
    }
    whole: dict[str, Json] = {
        "hidden": hidden,
        "types": dict(record.marks),
        "unsettled": list(record.ambiguous_keys),
        "created": [sha256 for sha256 in record.file_digests if sha256 is not None] if record.created else [],
    }
    return {name: value for name, value in whole.items() if value}


def parse_digest_record(value: Json) -> DigestRecord | None:
    """Return what ``to_json`` kept; None if it isn't that (someone else wrote there)."""
    if not isinstance(value, dict):
        return None
    try:
        hidden = {
            key: HiddenDigests(
                _checked(kept["values"]),
                tuple(_checked(own) for own in kept["written"]),
                {path: tuple(digests) for path, digests in kept["leaves"].items()},
            )
            for key, kept in value.get("hidden", {}).items()
        }
        types, unsettled, created = (value.get(name, []) for name in ("types", "unsettled", "created"))
        if not all(isinstance(one, str) for one in (*unsettled, *created)):
            return None
        return DigestRecord(hidden, dict(types), tuple(unsettled), tuple(created))
    except (AttributeError, KeyError, TypeError, ValueError):
        return None


def recover_record(digests: DigestRecord, file: Document | None, stored: Document, sha256: str | None) -> Record:
    """Return the record with which a master without records of its own continues.

    A hidden key whose content in the file has a digest that we wrote is ours, and means the stored values. Any other
    hidden key is settled by its leaves, of which those that we wrote are known. The nodes' own texts are lost.
    """
    found: Document = {} if file is None else file
    hidden: dict[str, OverriddenKey] = {}
    unsettled = [key for key in digests.ambiguous_keys if key not in digests.overridden]
    for key, kept in digests.overridden.items():
        content, values = found.get(key, ABSENT), stored.get(key, ABSENT)
        if _digest_slot(content) in kept.written:
            hidden[key] = OverriddenKey(values, (content,))
            continue
        unsettled.append(key)
        ours = overlay_written_leaves(values, content, kept.has_written_leaf)
        if ours is not None:
            hidden[key] = OverriddenKey(values, (ours,))
    return Record(
        values_digest="",
        file_digests=(sha256,),
        overridden=hidden,
        marks=digests.types,
        created=sha256 in digests.created,
        ambiguous_keys=tuple(unsettled),
    )


def reconcile_records(own: Record, digests: DigestRecord, found: Record, file: Document | None) -> Record:
    """Return the record to continue with if our own and ConfigDB's differ; ``found`` was recovered from the latter.

    ConfigDB's is never older than the file: it is stored before a file is written and again after. Ours may be, after a
    backup was restored or another master was at work. It helps where it has the contents of ConfigDB's digests, and
    with the nodes' own texts, which are put back only where they fit.

    But ConfigDB's may be of another copy of the node's files. So a key in which only ours sees our writing is settled
    by its leaves: taken for the node's, an override would be frozen.
    """
    content = {} if file is None else file
    hidden = dict(found.overridden)
    unsettled = []
    for key in found.ambiguous_keys:
        remembered = own.overridden.get(key)
        if remembered is not None and key in digests.overridden:
            kept = digests.overridden[key]
            written = {_digest_slot(one) for one in remembered.written_values}
            if _digest_slot(remembered.node_value) == kept.values and written >= set(kept.written):
                hidden[key] = remembered
                if key not in digests.ambiguous_keys:
                    continue
        unsettled.append(key)
    for key, remembered in own.overridden.items():
        slot = content.get(key, ABSENT)
        if key not in hidden and key not in unsettled and not is_same_slot(recover_node_value(remembered, slot), slot):
            unsettled.append(key)
    return replace(found, overridden=hidden, ambiguous_keys=tuple(unsettled), original_texts=own.original_texts)


def _digest_slot(slot: JsonOrAbsent) -> str | None:
    return None if slot is ABSENT else hash_value(slot)


def _checked(digest: Json) -> str | None:
    if digest is not None and not isinstance(digest, str):
        raise TypeError(digest)
    return digest

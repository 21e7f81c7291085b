"""Which record applies to a document (U18): our own, the one of ConfigDB's digests, or another environment's.

Other environments are asked for documents that neither we nor ConfigDB remember here: a node that came from another
environment brought that one's overrides along.
"""

from __future__ import annotations

import contextlib
import functools
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

from configdb_sync.common.jsonvalues import ABSENT, EMPTY_DIGEST, Document, Json, is_json_equal
from configdb_sync.common.names import RECORDS_DATA_SOURCE, LevelPath, format_records_component_name
from configdb_sync.configdb.addresses import Addresses, read_recorded_levels
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import Definition, StoredEnvironment
from configdb_sync.errors import NodeError
from configdb_sync.store.records import OverriddenKey, Record
from configdb_sync.sync.digest_records import (
    NAILGUN_RECORD,
    DigestRecord,
    parse_digest_record,
    reconcile_records,
    recover_record,
    serialize_record,
)
from configdb_sync.sync.node_work import SourceDocument
from configdb_sync.sync.remote_node import RemoteNode
from configdb_sync.sync.three_way_merge import is_same_slot, recover_node_value


@dataclass(frozen=True)
class RecordResolver:
    """What is remembered of one node, by data source.

    ``own`` are our records of it in this environment, ``elsewhere`` newer ones of other environments, ``stored`` what
    ConfigDB has; ``hierarchy`` is the node's, which it may keep beside them. ``others`` returns the digests of a
    document's records in other environments, with the values there.
    """

    local: Mapping[str, Record]
    foreign: Mapping[str, Record]
    remote: RemoteNode
    hierarchy: Json = None
    others: Callable[[str], Iterable[tuple[DigestRecord, Document]]] = lambda _: ()

    @functools.cached_property
    def is_unknown_node(self) -> bool:
        """Whether nothing is remembered of the node in this environment."""
        return not self.local and not self.remote.get_records()

    @functools.cached_property
    def _is_in_sync(self) -> bool:
        return self.remote.is_consistent_with(
            {name: serialize_record(record) for name, record in self.local.items()}, self.hierarchy
        )

    @functools.cached_property
    def _is_restored(self) -> bool:
        return any(record.restored for record in self.local.values())

    def attach_record(self, subject: SourceDocument) -> SourceDocument:
        """Return the subject with the record to go on with."""
        own, elsewhere = self.local.get(subject.data_source), self.foreign.get(subject.data_source)
        subject = replace(subject, record=own if self._is_in_sync else _choose_record(own, subject, self.remote))
        subject = _distrust_restored_record(subject, self.remote, restored=self._is_restored)
        file, document = subject.file, subject.document
        if file is None or document is None:
            return _disown_rewritten_file(subject)
        if elsewhere is not None and (own is None or file.sha256 not in own.file_digests):
            subject = _merge_foreign_record(subject, elsewhere, file.sha256)
        if own is None and (elsewhere is None or elsewhere.restored):
            for digests, values in self.others(subject.data_source):
                subject = _merge_foreign_record(
                    subject, _recover_foreign_record(digests, document.values, values, file.sha256), file.sha256
                )
        return _disown_rewritten_file(subject)


def _choose_record(own: Record | None, subject: SourceDocument, stored: RemoteNode) -> Record | None:
    """Return the record to go on with, where our own ones and ConfigDB's of the node aren't the same."""
    kept = stored.get_records().get(subject.data_source)
    digests = parse_digest_record(kept)
    if digests is None or (own is not None and (kept == NAILGUN_RECORD or is_json_equal(serialize_record(own), kept))):
        return own
    file = None if subject.document is None else subject.document.values
    values = stored.get_values(subject.data_source) if digests.overridden else {}
    found = recover_record(digests, file, values, None if subject.file is None else subject.file.sha256)
    return found if own is None else reconcile_records(own, digests, found, file)


def _distrust_restored_record(subject: SourceDocument, stored: RemoteNode, *, restored: bool) -> SourceDocument:
    """Return the subject of a node whose records a backup brought back (``restored``).

    In a file that isn't as its record says, what is new may be the node's word or an override that was written after
    the backup: all its keys are left to be settled by their leaves. So they are where there is no record.
    """
    record, document = subject.record, subject.document
    if not restored or document is None or subject.file is None:
        return subject
    if record is None:
        return replace(subject, has_lost_record=True)
    if not record.restored or subject.file.sha256 in record.file_digests:
        return subject
    keys = dict.fromkeys([*document.values, *stored.get_values(subject.data_source)])
    return replace(subject, record=replace(record, ambiguous_keys=tuple(keys)))


def _merge_foreign_record(subject: SourceDocument, former: Record, sha256: str) -> SourceDocument:
    """Return the subject of a file (with this digest) that lay in another environment before, with that one's record.

    If the file is as that environment left it, it is what the record says. Else the keys that still show its
    writing, and those that were ambiguous there, are ambiguous: the node may have taken its files along, or have been
    installed again with such values. So are those that show the writing of this environment from before.

    A record that came of digests alone names no files: it may be the older one of the two.
    """
    record, found = subject.record, {} if subject.document is None else subject.document.values
    if sha256 in former.file_digests:
        return replace(subject, record=replace(former, values_digest="" if record is None else record.values_digest))
    known = record or Record(values_digest="", file_digests=(sha256,))
    here, there = _find_overridden_keys(known, found), _find_overridden_keys(former, found)
    doubtful = {
        key: OverriddenKey(hidden.node_value, ())
        for key, hidden in {**there, **(here if former.file_digests else {})}.items()
        if key not in here or (former.file_digests and not _has_same_node_value(here[key], there.get(key)))
    }
    if not doubtful:
        return subject
    keys = dict.fromkeys([*(found if subject.has_lost_record else ()), *known.ambiguous_keys, *doubtful])
    kept, hidden = {**known.original_texts, **former.original_texts}, {**known.overridden, **doubtful}
    return replace(subject, record=replace(known, overridden=hidden, original_texts=kept, ambiguous_keys=tuple(keys)))


def _recover_foreign_record(digests: DigestRecord, file: Document, values: Document, sha256: str) -> Record:
    """Return the record that another environment's digests and values tell of a file that lay there.

    Digests don't tell whether the file is as that environment left it, unless it was made for an override.
    """
    found = recover_record(digests, file, values, sha256)
    hidden = {
        key: OverriddenKey(values.get(key, ABSENT), ())
        for key in found.ambiguous_keys
        if _is_unverifiable(digests, key)
    }
    return replace(
        found,
        file_digests=found.file_digests if found.created else (),
        overridden={**hidden, **found.overridden},
        ambiguous_keys=tuple(key for key in found.ambiguous_keys if key in hidden),
    )


def _is_unverifiable(digests: DigestRecord, key: str) -> bool:
    # Of an override that only leaves things out no leaf is known.
    return key in digests.ambiguous_keys or not digests.overridden[key].leaves


def _find_overridden_keys(record: Record, found: Document) -> dict[str, OverriddenKey]:
    """Return the hidden keys of a record in whose content there is our writing, or may be."""
    return {
        key: hidden
        for key, hidden in record.overridden.items()
        if key in found
        and not is_same_slot(hidden.node_value, found[key])
        and (key in record.ambiguous_keys or not is_same_slot(recover_node_value(hidden, found[key]), found[key]))
    }


def _has_same_node_value(one: OverriddenKey, other: OverriddenKey | None) -> bool:
    return other is not None and is_same_slot(one.node_value, other.node_value)


def _disown_rewritten_file(subject: SourceDocument) -> SourceDocument:
    """Return the subject, whose file is the node's if we made it and the node wrote it since (U23)."""
    record, file = subject.record, subject.file
    if record is None or not record.created or (file is not None and file.sha256 in record.file_digests):
        return subject
    return replace(subject, record=replace(record, created=False))


def is_changed_externally(stored: str, meant: str, record: Record) -> bool:
    """Tell by its digest whether the stored document is neither what we sent last nor what we are to send."""
    return bool(record.values_digest) and stored not in {record.values_digest, meant, EMPTY_DIGEST}


class OtherEnvironments:
    """The other environments as one run sees them. Safe for several threads; each thing is read once.

    Every method raises ``ConfigDBError`` as the client does.
    """

    def __init__(self, client: ConfigDBClient, environment: int) -> None:
        self._client = client
        self._environment = environment
        self._lock = threading.Lock()

    def of_node(self, levels: LevelPath, facts: Mapping[str, Json]) -> NodeElsewhere:
        """Return what they keep of the node at these levels, with these facts; nothing is asked yet."""
        return NodeElsewhere(self, levels, facts)

    @functools.cached_property
    def _others(self) -> tuple[_OtherEnvironment, ...]:
        """The other environments that keep records."""
        environments = [one for one in self._client.list_environments() if one.id != self._environment]
        components = {one.id: one for one in self._client.list_components()} if environments else {}
        found = []
        for environment in environments:
            names = {one.name: one for one in map(components.get, environment.components) if one is not None}
            own = names.pop(format_records_component_name(environment.id), None)
            records = (
                None if own is None else next((one for one in own.definitions if one.name == RECORDS_DATA_SOURCE), None)
            )
            if records is not None:
                known = {one.name: one for component in names.values() for one in component.definitions}
                found.append(_OtherEnvironment(self._client, environment, records, known))
        return tuple(found)

    def with_node(self, levels: LevelPath, facts: Mapping[str, Json]) -> Iterator[tuple[_OtherEnvironment, LevelPath]]:
        """Yield the environments that have documents of a node, with its place there."""
        with self._lock:
            others = self._others
            places = [(other, other.place(levels, facts)) for other in others]
        yield from ((other, place) for other, place in places if place is not None)


class _OtherEnvironment:
    def __init__(
        self,
        client: ConfigDBClient,
        environment: StoredEnvironment,
        records: Definition,
        known: Mapping[str, Definition],
    ) -> None:
        self._client = client
        self._environment = environment
        self._records = records
        self._known = known
        self._level_values: dict[str, tuple[str, ...]] = {}

    @functools.cached_property
    def _noted(self) -> tuple[Addresses, ...] | None:
        """Its levels, each for itself, as runs noted them; None if they didn't."""
        noted = read_recorded_levels(self._client.get_values(self._environment.id, (), self._records.id))
        return None if noted is None else tuple(Addresses(self._environment.id, (level,)) for level in noted)

    def _told(self, levels: LevelPath, facts: Mapping[str, Json]) -> dict[str, str]:
        """Return the values that its levels have for a node that has these levels elsewhere, as far as facts tell."""
        if self._noted is None:
            return dict(levels)
        found: dict[str, str] = {}
        for level in self._noted:
            with contextlib.suppress(NodeError):
                found |= level.resolve_facts({**facts, "deployment_id": self._environment.id})
        return found

    def place(self, levels: LevelPath, facts: Mapping[str, Json]) -> LevelPath | None:
        """Return the place of a node that has these levels elsewhere; None if nothing is stored of it here."""
        known, place = self._told(levels, facts), []
        name = next(iter(self._environment.levels[-1:]), None)
        node = None if name is None else known.get(name)
        if name is None or node is None:
            return None
        for outer in self._environment.levels[:-1]:
            # A document of the last level is the same whatever values the levels over it have.
            value = known.get(outer) or next(iter(self._values_of(outer)), None)
            if value is None:
                return None
            place.append((outer, value))
        there = not self._client.get_capabilities().supports_level_listing or node in self._values_of(name)
        return (*place, (name, node)) if there else None

    def _values_of(self, level: str) -> tuple[str, ...]:
        if not self._client.get_capabilities().supports_level_listing:
            return ()
        if level not in self._level_values:
            self._level_values[level] = self._client.list_level_values(self._environment.id, level)
        return self._level_values[level]

    def kept(self, place: LevelPath) -> dict[str, Json]:
        """Return the digests of a node's records, by data source."""
        return self._client.get_values(self._environment.id, place, self._records.id)

    def values(self, place: LevelPath, data_source: str) -> dict[str, Json]:
        """Return a node's values."""
        definition = self._known.get(data_source)
        return {} if definition is None else self._client.get_values(self._environment.id, place, definition.id)


class NodeElsewhere:
    """What the other environments keep of one node. Used by one thread."""

    def __init__(self, elsewhere: OtherEnvironments, levels: LevelPath, facts: Mapping[str, Json]) -> None:
        self._elsewhere = elsewhere
        self._levels = levels
        self._facts = facts

    @functools.cached_property
    def _kept(self) -> list[tuple[_OtherEnvironment, LevelPath, dict[str, Json]]]:
        return [
            (other, place, other.kept(place)) for other, place in self._elsewhere.with_node(self._levels, self._facts)
        ]

    def of(self, data_source: str) -> Iterator[tuple[DigestRecord, Document]]:
        """Yield the digests of our record of a document, and its values, of each that has something of ours in it."""
        for other, place, kept in self._kept:
            digests = parse_digest_record(kept.get(data_source))
            if digests is not None and (digests.overridden or digests.ambiguous_keys or digests.created):
                yield digests, other.values(place, data_source)

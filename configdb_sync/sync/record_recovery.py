"""Choose the record of a document from the local one, ConfigDB's digests and those of other environments (U18).

Other environments matter because a node that was moved here may still have their overrides in its files.
"""

from __future__ import annotations

import contextlib
import functools
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

from configdb_sync.common import formats
from configdb_sync.common.jsonvalues import ABSENT, EMPTY_DIGEST, Document, Json, is_json_equal
from configdb_sync.common.names import BOOKKEEPING_DATA_SOURCE, LevelPath, format_bookkeeping_component_name
from configdb_sync.configdb.addresses import Addresses, read_recorded_levels
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import Definition, StoredEnvironment
from configdb_sync.errors import AmbiguousError, NodeError, StaleResponseError
from configdb_sync.store.records import LOST_RECORD, OverriddenKey, Record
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
from configdb_sync.sync.three_way_merge import has_written_leaf


@dataclass(frozen=True)
class RecordResolver:
    """The available records of one node, by data source.

    Attributes:
        local: The local records in this environment.
        foreign: Newer local records from other environments.
        hierarchy: The node's hierarchy, which ConfigDB stores in the same document as the digests.
        find_foreign_digests: Returns the digest record and the values of a data source in each other environment. The
            record is None if it was lost.
    """

    local: Mapping[str, Record]
    foreign: Mapping[str, Record]
    remote: RemoteNode
    hierarchy: Json = None
    find_foreign_digests: Callable[[str], Iterable[tuple[DigestRecord | None, Document]]] = lambda _: ()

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

    def attach_record(self, source: SourceDocument) -> SourceDocument:
        """Return a copy of the document with the record that applies to it."""
        local_record, foreign_record = self.local.get(source.data_source), self.foreign.get(source.data_source)
        if local_record == LOST_RECORD:
            local_record = None
        source = replace(source, record=local_record)
        if not self.matches_published_records:
            source = self._compare_with_published_record(source)
        if self._has_restored_records:
            source = _mark_ambiguous_after_restore(source, self.remote)
        file, document = source.file, source.document
        if file is None or document is None:
            return _clear_created_flag_if_rewritten(source)
        if foreign_record is not None and (local_record is None or file.sha256 not in local_record.file_digests):
            source = _merge_foreign_record(source, foreign_record, file.sha256)
        if local_record is None and (foreign_record is None or foreign_record.restored):
            for digests, values in self.find_foreign_digests(source.data_source):
                recovered_record = _recover_foreign_record(digests, document.values, values, file.sha256)
                source = _merge_foreign_record(source, recovered_record, file.sha256)
        return _clear_created_flag_if_rewritten(source)

    def _compare_with_published_record(self, source: SourceDocument) -> SourceDocument:
        """Return the document with the record that follows from its local record and the one in ConfigDB."""
        data_source, local_record, remote = source.data_source, source.record, self.remote
        published_records = remote.get_records()
        published_record = published_records.get(data_source)
        if local_record is not None and (
            published_record == NAILGUN_RECORD or is_json_equal(published_record, serialize_record(local_record))
        ):
            return source
        digests = parse_digest_record(published_record)
        if digests is not None:
            file_values = None if source.document is None else source.document.values
            stored_values = remote.get_values(data_source) if digests.overridden else {}
            record = recover_record(digests, file_values, stored_values, source.file.sha256 if source.file else None)
            if local_record is not None:
                record = reconcile_records(local_record, digests, record, file_values)
            return replace(source, record=record)
        if local_record is None:
            was_recorded = data_source in published_records or data_source in self.local
            return replace(source, has_lost_record=source.has_lost_record or was_recorded)
        if data_source in published_records or (published_records and remote.get_values(data_source)):
            # The lost record may have been newer: another master may have written to the file.
            return _mark_ambiguous_if_changed(source, local_record, remote)
        return source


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

    A foreign record that was recovered from digests has no file digests, and may be older than the local record.
    """
    file_values = {} if source.document is None else source.document.values
    if file_sha256 in foreign_record.file_digests:
        values_digest = "" if source.record is None else source.record.values_digest
        return replace(source, record=replace(foreign_record, values_digest=values_digest))
    record = source.record or Record(values_digest="", file_digests=(file_sha256,))
    local_states = _find_overridden_keys(record, file_values)
    foreign_states = _find_overridden_keys(foreign_record, file_values)
    is_foreign_newer = bool(foreign_record.file_digests)
    ambiguous_states = {
        key: OverriddenKey(state.node_value, ())
        for key, state in {**foreign_states, **(local_states if is_foreign_newer else {})}.items()
        if key not in local_states
        or (is_foreign_newer and not _has_same_node_value(local_states[key], foreign_states.get(key)))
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


def _recover_foreign_record(
    digests: DigestRecord | None, file_values: Document, stored_values: Document, file_sha256: str
) -> Record:
    """Rebuild another environment's record of a file from its digests and stored values.

    The digests cannot prove that the file is unchanged, unless the file was created for an override. If they were
    lost, any key may be overridden.
    """
    if digests is None:
        digests = DigestRecord(ambiguous_keys=tuple(file_values))
    record = recover_record(digests, file_values, stored_values, file_sha256)
    unverifiable_states = {
        key: OverriddenKey(stored_values.get(key, ABSENT), ())
        for key in record.ambiguous_keys
        if _is_key_unverifiable(digests, key)
    }
    return replace(
        record,
        file_digests=record.file_digests if record.created else (),
        overridden={**unverifiable_states, **record.overridden},
        ambiguous_keys=tuple(key for key in record.ambiguous_keys if key in unverifiable_states),
    )


def _is_key_unverifiable(digests: DigestRecord, key: str) -> bool:
    """Return whether the digests cannot show if a key's value in the file contains an override.

    An override that only removes keys writes no leaves that could be recognized.
    """
    return key in digests.ambiguous_keys or not digests.overridden[key].leaves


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
            hint="try again; if the values were deleted on purpose, run `configdb-sync sync --accept-configdb`",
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


class OtherEnvironments:
    """Reads what other environments have recorded about this run's nodes. Thread-safe.

    The list of environments is fetched on first use and cached. Methods raise ``ConfigDBError``.
    """

    def __init__(self, client: ConfigDBClient, environment_id: int) -> None:
        self._client = client
        self._environment_id = environment_id
        self._lock = threading.Lock()

    @functools.cached_property
    def _environments(self) -> tuple[_OtherEnvironment, ...]:
        """The other environments that have a bookkeeping data source."""
        all_environments = self._client.list_environments()
        candidates = [environment for environment in all_environments if environment.id != self._environment_id]
        components = {component.id: component for component in self._client.list_components()} if candidates else {}
        environments = []
        for environment in candidates:
            definitions: dict[str, Definition] = {}
            bookkeeping_definition = None
            for component in filter(None, map(components.get, environment.components)):
                component_definitions = {definition.name: definition for definition in component.definitions}
                if component.name == format_bookkeeping_component_name(environment.id):
                    bookkeeping_definition = component_definitions.get(BOOKKEEPING_DATA_SOURCE)
                else:
                    definitions |= component_definitions
            if bookkeeping_definition is not None:
                environments.append(_OtherEnvironment(self._client, environment, bookkeeping_definition, definitions))
        return tuple(environments)

    def locate_node(self, levels: LevelPath, facts: Mapping[str, Json]) -> list[tuple[_OtherEnvironment, LevelPath]]:
        """Return each environment that may have documents of a node, with the node's levels in it."""
        with self._lock:
            return [
                (environment, foreign_levels)
                for environment in self._environments
                if (foreign_levels := environment.locate_node(levels, facts)) is not None
            ]


class _OtherEnvironment:
    def __init__(
        self,
        client: ConfigDBClient,
        environment: StoredEnvironment,
        bookkeeping_definition: Definition,
        definitions: Mapping[str, Definition],
    ) -> None:
        self._client = client
        self._environment = environment
        self._bookkeeping_definition = bookkeeping_definition
        self._definitions = definitions
        self._level_values: dict[str, tuple[str, ...]] = {}

    @functools.cached_property
    def _level_templates(self) -> tuple[Addresses, ...] | None:
        """One ``Addresses`` for each recorded level template, or None if no templates were recorded."""
        levels = read_recorded_levels(self.get_bookkeeping(()))
        return None if levels is None else tuple(Addresses(self._environment.id, (level,)) for level in levels)

    def _resolve_levels(self, levels: LevelPath, facts: Mapping[str, Json]) -> dict[str, str]:
        """Return the node's value of each level in this environment, omitting those that its facts cannot fill in."""
        if self._level_templates is None:
            return dict(levels)
        values_by_level: dict[str, str] = {}
        for template in self._level_templates:
            with contextlib.suppress(NodeError):
                values_by_level |= template.resolve_facts({**facts, "deployment_id": self._environment.id})
        return values_by_level

    def locate_node(self, levels: LevelPath, facts: Mapping[str, Json]) -> LevelPath | None:
        """Translate a node's levels to this environment. Return None if nothing is stored for the node here."""
        values_by_level = self._resolve_levels(levels, facts)
        if not self._environment.levels:
            return None
        *outer_names, node_level = self._environment.levels
        node_value = values_by_level.get(node_level)
        if node_value is None:
            return None
        outer_levels = []
        for name in outer_names:
            # Any value will do: a node's document is identified by the innermost level alone.
            value = values_by_level.get(name) or next(iter(self._list_level_values(name)), None)
            if value is None:
                return None
            outer_levels.append((name, value))
        if self._can_list_levels and node_value not in self._list_level_values(node_level):
            return None
        return (*outer_levels, (node_level, node_value))

    @property
    def _can_list_levels(self) -> bool:
        return self._client.get_capabilities().supports_level_listing

    def _list_level_values(self, level: str) -> tuple[str, ...]:
        if not self._can_list_levels:
            return ()
        if level not in self._level_values:
            self._level_values[level] = self._client.list_level_values(self._environment.id, level)
        return self._level_values[level]

    def get_bookkeeping(self, levels: LevelPath) -> dict[str, Json]:
        """Return the bookkeeping document at a level. Raises ``NewerFormatError``."""
        stored_format = formats.NODE_BOOKKEEPING if levels else formats.ENVIRONMENT_BOOKKEEPING
        return stored_format.read(
            self._client.get_values(self._environment.id, levels, self._bookkeeping_definition.id)
        )

    def get_values(self, levels: LevelPath, data_source: str) -> dict[str, Json]:
        """Return the values of a data source at a level."""
        definition = self._definitions.get(data_source)
        return {} if definition is None else self._client.get_values(self._environment.id, levels, definition.id)


class ForeignRecords:
    """The digest records of one node in other environments, fetched on first use. Not thread-safe."""

    def __init__(self, environments: OtherEnvironments, levels: LevelPath, facts: Mapping[str, Json]) -> None:
        self._environments = environments
        self._levels = levels
        self._facts = facts

    @functools.cached_property
    def _records(self) -> list[tuple[_OtherEnvironment, LevelPath, dict[str, Json]]]:
        """For each other environment that may know the node: the environment, the node's levels, and its records."""
        return [
            (environment, levels, environment.get_bookkeeping(levels))
            for environment, levels in self._environments.locate_node(self._levels, self._facts)
        ]

    def find(self, data_source: str) -> Iterator[tuple[DigestRecord | None, Document]]:
        """Yield the digest record and the stored values from each environment that may have written to a file.

        The record is None if it is unreadable, or missing although the file was uploaded.
        """
        for environment, levels, records in self._records:
            digests = parse_digest_record(records.get(data_source))
            if digests is not None:
                if digests.overridden or digests.ambiguous_keys or digests.created:
                    yield digests, environment.get_values(levels, data_source)
            elif records and ((values := environment.get_values(levels, data_source)) or data_source in records):
                yield None, values

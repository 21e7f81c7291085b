"""Storage for sync records.

A *sync record* describes one Hiera file of one node as of the last sync: the uploaded document, the file's content, and
the original text that overrides have replaced. Records are small, because they store values only for overridden keys. A
key's *base value* is its value without overrides.

Before a sync writes a file, it stores a record that lists both the old and the new content. After the write, the record
lists only the new content. The next sync can therefore recognize the file even if the previous sync was killed.

Records are stored separately for each *source*, which is the location that the node's files were read from.
"""

import base64
import hashlib
import json
import math
import threading
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Any, NamedTuple

import msgspec
import sqlalchemy as sa
from cachetools import LRUCache, cached
from sqlalchemy import Connection

from configdb_sync.basics.common.blocks import MIN_LARGE_CHARS, cache_large_blocks, compress_parts, is_large
from configdb_sync.basics.common.checksums import add_checksum, verify_checksum
from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    EMPTY_DIGEST,
    Json,
    JsonOrAbsent,
    combine_digests,
    compress_json,
    decompress_json,
)
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.writer import OriginalText
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.schema import FINGERPRINTS, LEASES, NODES, RECORDS, get_next_number


@dataclass(frozen=True)
class OverriddenKey:
    """A key whose value in a node's file may come from an override.

    Attributes:
        node_value: The base value, which is the value without overrides.
        written_values: The values that configdb-sync has written to the file.
        unknown_leaves: The nested keys whose base value is uncertain. Their current value matches the override that
            configdb-sync wrote, but Fuel may have since set the same value itself.
    """

    node_value: JsonOrAbsent
    written_values: tuple[JsonOrAbsent, ...]
    unknown_leaves: tuple[KeyPath, ...] = ()


@dataclass(frozen=True)
class Record:
    """A sync record: the state of one Hiera file of one node as of the last sync.

    Attributes:
        values_digest: The digest of the last uploaded document. If the record was recovered or copied from another
            environment, the digest is empty until the document is synced.
        file_digests: The SHA-256 of the file, or None for a missing file. While a write is unconfirmed, the tuple
            contains both the old and the new digest.
        original_texts: The original text of each key that an override has replaced in the file.
        marks: A record of the Ruby-only types in the file, such as symbols, which JSON cannot represent.
        created: Whether the file exists only because of an override.
        ambiguous_keys: The keys that the file labels as overridden, although their values do not match any sync record
            or override. Every sync examines these keys again.
        restored: Whether the record comes from a backup, in which case the file may have changed since.
        values_before_edits: The values that keys had before they were edited outside a deployment. Only edits that a
            sync has uploaded are included.
        awaits_regeneration: Whether Fuel has yet to regenerate ``globals``. This is the case when a deployment has
            changed the base files but has not reached the ``main`` stage.
        has_kept_changes: Whether a sync left changes in the file without uploading them. If so, the file differs from
            the uploaded document even when it matches ``file_digests``.
    """

    values_digest: str
    file_digests: tuple[str | None, ...]
    overridden: Mapping[str, OverriddenKey] = field(default_factory=dict, repr=False)
    original_texts: Mapping[str, OriginalText] = field(default_factory=dict, repr=False)
    marks: Mapping[str, Json] = field(default_factory=dict, repr=False)
    created: bool = False
    ambiguous_keys: tuple[str, ...] = ()
    restored: bool = False
    values_before_edits: Mapping[KeyPath, JsonOrAbsent] = field(default_factory=dict, repr=False)
    awaits_regeneration: bool = False
    has_kept_changes: bool = False

    @property
    def is_plain(self) -> bool:
        """Whether the file is known to have contained no overrides."""
        return not (self.overridden or self.ambiguous_keys or self.created or self.restored)


class NewerRecord(NamedTuple):
    """A sync record from another ``RecordStore`` that is newer than the current store's record of the same file.

    There is one store for each environment and each location that node files are read from. Another store therefore has
    the newest record if the node was last synced in another environment or from another location.
    """

    record: Record
    is_other_environment: bool
    is_other_source: bool


EMPTY_RECORD = Record(values_digest=EMPTY_DIGEST, file_digests=(None,))
"""The sync record of a document that does not exist. This record is never stored."""

LOST_RECORD = Record(values_digest="", file_digests=(), restored=True)
"""A placeholder for an unreadable sync record. Any value in the node's file may then be an override."""


class _PackedValue(msgspec.Struct, frozen=True):
    """A large value that is compressed separately, so that it is compressed only once for all nodes."""

    packed: bytes


type _StoredValue = list[Json] | _PackedValue
"""The stored form of a value: ``[value]`` if small, ``_PackedValue`` if large, or ``[]`` for ``ABSENT``."""


class _StoredKey(msgspec.Struct, omit_defaults=True):
    """The stored form of an ``OverriddenKey``."""

    node_value: _StoredValue
    written_values: list[_StoredValue]
    unknown_leaves: tuple[KeyPath, ...] = ()


class _StoredRecord(msgspec.Struct, omit_defaults=True, forbid_unknown_fields=True):
    """The stored form of a ``Record``. Each entry of ``original_texts`` is ``[text, *replacement digests]``."""

    values_digest: str
    file_digests: tuple[str | None, ...]
    overridden: dict[str, _StoredKey]
    original_texts: dict[str, list[str | _PackedValue]]
    marks: dict[str, Json]
    created: bool
    ambiguous_keys: tuple[str, ...]
    restored: bool = False
    values_before_edits: list[tuple[KeyPath, _StoredValue]] = []
    awaits_regeneration: bool = False
    has_kept_changes: bool = False


def encode_record(record: Record) -> bytes:
    """Serialize a sync record for storage."""
    encoded_fields: dict[str, Any] = {
        "overridden": {
            key: _StoredKey(
                _encode_value(overridden_key.node_value),
                list(map(_encode_value, overridden_key.written_values)),
                overridden_key.unknown_leaves,
            )
            for key, overridden_key in record.overridden.items()
        },
        "original_texts": {key: _encode_original_text(original) for key, original in record.original_texts.items()},
        "marks": dict(record.marks),
        "values_before_edits": [(path, _encode_value(value)) for path, value in record.values_before_edits.items()],
    }
    fields = msgspec.to_builtins(_StoredRecord(**vars(record) | encoded_fields), builtin_types=[bytes])
    canonical_json = "".join(_dump_in_parts(fields, sort_keys=True))
    return compress_parts(_dump_in_parts(add_checksum(fields, canonical_json), sort_keys=False))


def _dump_in_parts(fields: Mapping[str, object], *, sort_keys: bool) -> list[str]:
    """Return a record's compact JSON in parts, with a separate part for each large packed value.

    These values are the same on all nodes. Escaping and compressing them for every record would take a third of a sync.
    """
    large_texts = []

    def encode_packed(packed: bytes) -> str | float:
        text = _encode_base64(packed)
        if len(text) < MIN_LARGE_CHARS:
            return text
        large_texts.append(text)
        return math.nan  # This placeholder is unambiguous, because the YAML and JSON parsers reject NaN.

    outline = json.dumps(fields, separators=(",", ":"), sort_keys=sort_keys, default=encode_packed)
    first_part, *later_parts = outline.split('{"packed":NaN}')
    parts = [first_part]
    for large_text, later_part in zip(large_texts, later_parts, strict=True):
        parts += ['{"packed":"', large_text, '"}' + later_part]
    return parts


@lru_cache(maxsize=16)
def _encode_base64(packed: bytes) -> str:
    return base64.b64encode(packed).decode("ascii")


def decode_record(body: bytes) -> Record:
    """Deserialize a sync record. Return ``LOST_RECORD`` if the record is damaged."""
    try:
        return _build_record(msgspec.convert(verify_checksum(decompress_json(body)), _StoredRecord))
    except TypeError, ValueError, msgspec.ValidationError:
        return LOST_RECORD


def _build_record(stored_record: _StoredRecord) -> Record:
    decoded_fields: dict[str, Any] = {
        "overridden": {
            key: OverriddenKey(
                _decode_value(stored_key.node_value),
                tuple(map(_decode_value, stored_key.written_values)),
                stored_key.unknown_leaves,
            )
            for key, stored_key in stored_record.overridden.items()
        },
        "original_texts": {key: _decode_original_text(fields) for key, fields in stored_record.original_texts.items()},
        "values_before_edits": {path: _decode_value(value) for path, value in stored_record.values_before_edits},
    }
    return Record(**msgspec.structs.asdict(stored_record) | decoded_fields)


def _encode_original_text(original: OriginalText) -> list[str | _PackedValue]:
    return [_pack_value(original.text) if is_large(original.text) else original.text, *original.replacement_digests]


def _decode_original_text(fields: list[str | _PackedValue]) -> OriginalText:
    text, *digests = (item if isinstance(item, str) else _unpack_value(item) for item in fields)
    return OriginalText(text, tuple(digests))


def _encode_value(value: JsonOrAbsent) -> _StoredValue:
    if is_large(value):
        return _pack_value(value)
    return [] if value is ABSENT else [value]


def _decode_value(stored_value: _StoredValue) -> JsonOrAbsent:
    if isinstance(stored_value, _PackedValue):
        return _unpack_value(stored_value)
    return stored_value[0] if stored_value else ABSENT


@cache_large_blocks
def _pack_value(value: Json) -> _PackedValue:
    return _PackedValue(compress_json({"value": value}))


# Without the condition, all threads would miss the cache at the start of a sync, and each would parse its own copy.
@cached(LRUCache(16), condition=threading.Condition())
def _unpack_value(stored_value: _PackedValue) -> Json:
    """Decompress a large value. The result is cached, and is shared between sync records.

    The cache is keyed by the stored bytes, so a damaged value is still detected.
    """
    return decompress_json(stored_value.packed)["value"]


# These statements are built only once, because a sync executes them for every node, and building a statement takes
# longer than executing it.
_IS_OF_NODE = RECORDS.c.node == sa.bindparam("node")
_IS_IN_SCOPE = sa.and_(RECORDS.c.source == sa.bindparam("source"), RECORDS.c.environment == sa.bindparam("environment"))
_SELECT_LOCAL_RECORDS = sa.select(RECORDS.c.data_source, RECORDS.c.body).where(_IS_IN_SCOPE, _IS_OF_NODE)
_SELECT_ALL_RECORDS = sa.select(RECORDS).where(_IS_OF_NODE).order_by(RECORDS.c.number)
_DELETE_RECORDS = sa.delete(RECORDS).where(_IS_IN_SCOPE, _IS_OF_NODE, RECORDS.c.data_source.in_(sa.bindparam("names")))
_INSERT_RECORD = sa.insert(RECORDS)


class RecordStore:
    """Reads and writes sync records in the state database, for one environment and one source of node files."""

    def __init__(self, database: Database, source: str, environment_id: int, run_id: str) -> None:
        self._database = database
        self._scope = {"source": source, "environment": environment_id}
        self._run_id = run_id

    def load(self, node_id: str) -> dict[str, Record]:
        """Return the node's sync records, keyed by data source."""
        return {data_source: decode_record(body) for data_source, body in self._read_bodies(node_id).items()}

    def compute_digest(self, node_id: str) -> str:
        """Return a digest that changes when one of the node's sync records is replaced, damaged or lost."""
        return combine_digests(
            (name, hashlib.sha256(body).hexdigest()) for name, body in self._read_bodies(node_id).items()
        )

    def _read_bodies(self, node_id: str) -> dict[str, bytes]:
        parameters = {**self._scope, "node": node_id}
        return {row.data_source: row.body for row in self._database.fetch_all(_SELECT_LOCAL_RECORDS, parameters)}

    def load_newer(self, node_id: str) -> dict[str, NewerRecord]:
        """Return the node's sync records from other stores, if they are newer than the records in this store.

        There is one store for each environment and each location that node files are read from. If a node moves to
        another environment, for example, its files still contain the old overrides, and only the old store has a record
        of them. The result is keyed by data source.
        """
        newest_rows = {row.data_source: row for row in self._database.fetch_all(_SELECT_ALL_RECORDS, {"node": node_id})}
        source, environment_id = self._scope["source"], self._scope["environment"]
        return {
            data_source: NewerRecord(decode_record(row.body), row.environment != environment_id, row.source != source)
            for data_source, row in newest_rows.items()
            if (row.source, row.environment) != (source, environment_id)
        }

    def save(self, node_id: str, records: Mapping[str, Record]) -> None:
        """Atomically replace the node's sync records for the given data sources.

        To delete a record, pass ``EMPTY_RECORD`` for its data source.
        """
        if not records:
            return
        common_values = {**self._scope, "node": node_id, "run": self._run_id}
        rows = [
            {**common_values, "data_source": data_source, "body": encode_record(record)}
            for data_source, record in records.items()
            if record != EMPTY_RECORD
        ]

        def replace_rows(connection: Connection) -> None:
            sequence_number = get_next_number(connection, RECORDS.c.number)
            connection.execute(_DELETE_RECORDS, {**self._scope, "node": node_id, "names": list(records)})
            if rows:
                connection.execute(_INSERT_RECORD, [{**row, "number": sequence_number} for row in rows])

        self._database.write(replace_rows)

    def save_fqdns(self, fqdns: Mapping[str, str]) -> None:
        """Store the FQDN of each node, by node ID."""
        query = sa.select(NODES.c.node, NODES.c.fqdn).where(self._build_scope_filter(NODES))
        stored_fqdns = {row.node: row.fqdn for row in self._database.fetch_all(query)}
        changed_fqdns = {node_id: fqdn for node_id, fqdn in fqdns.items() if stored_fqdns.get(node_id) != fqdn}
        self._replace_node_rows(NODES, "fqdn", changed_fqdns, run=self._run_id)

    def load_fingerprints(self) -> dict[str, bytes]:
        """Return the fingerprints by node ID. A fingerprint lets a sync skip a node if nothing has changed."""
        query = sa.select(FINGERPRINTS.c.node, FINGERPRINTS.c.body).where(self._build_scope_filter(FINGERPRINTS))
        return {row.node: row.body for row in self._database.fetch_all(query)}

    def save_fingerprints(self, fingerprints: Mapping[str, bytes]) -> None:
        """Store the fingerprints that let the next sync skip unchanged nodes. The mapping is keyed by node ID."""
        self._replace_node_rows(FINGERPRINTS, "body", fingerprints)

    def _replace_node_rows(self, table: sa.Table, column: str, values: Mapping[str, object], **common: str) -> None:
        """Replace the row of each node in ``values``, which maps node IDs to their values for ``column``."""
        rows = [{**self._scope, **common, "node": node_id, column: value} for node_id, value in values.items()]

        def replace_rows(connection: Connection) -> None:
            connection.execute(sa.delete(table).where(self._build_scope_filter(table), table.c.node.in_(list(values))))
            connection.execute(sa.insert(table), rows)

        if rows:
            self._database.write(replace_rows)

    def _build_scope_filter(self, table: sa.Table) -> sa.ColumnElement[bool]:
        return sa.and_(*(table.c[name] == value for name, value in self._scope.items()))


def mark_records_restored(database: Database, environment_id: int | None = None) -> None:
    """Mark sync records as restored, which means that they or ConfigDB may be older than the nodes' files.

    Also delete the fingerprints that would let the next sync skip a node as unchanged. Without ``environment_id``, the
    whole database was restored, so its leases (database locks) are out of date too, and no sync may be running.
    """

    def mark_rows(connection: Connection) -> None:
        condition = sa.true() if environment_id is None else RECORDS.c.environment == environment_id
        _update_rows(connection, condition, lambda _, record: replace(record, restored=True))
        connection.execute(sa.delete(FINGERPRINTS))
        if environment_id is None:
            connection.execute(sa.delete(LEASES))

    database.write(mark_rows)


def update_records(
    database: Database, environment_id: int, data_sources: Collection[str], update: Callable[[str, Record], Record]
) -> None:
    """Replace the sync records of the given data sources with ``update(node ID, record)``, in one transaction."""
    condition = sa.and_(RECORDS.c.environment == environment_id, RECORDS.c.data_source.in_(list(data_sources)))
    database.write(lambda connection: _update_rows(connection, condition, update))


def _update_rows(
    connection: Connection, condition: sa.ColumnElement[bool], update: Callable[[str, Record], Record]
) -> None:
    for row in connection.execute(sa.select(RECORDS).where(condition).with_for_update()).mappings().all():
        is_same_row = sa.and_(*(column == row[column.name] for column in RECORDS.primary_key))
        body = encode_record(update(row["node"], decode_record(row["body"])))
        connection.execute(sa.update(RECORDS).where(is_same_row).values(body=body))


def load_environment_records(database: Database, environment_id: int) -> dict[str, dict[str, dict[str, Record]]]:
    """Return all sync records of an environment, as ``result[node ID][source][data source]``.

    The source is the location that the files were read from. If a node is known but has no records,
    ``result[node ID][source]`` is empty.
    """
    nodes_query = sa.select(NODES.c.node, NODES.c.source).where(NODES.c.environment == environment_id)
    records_query = sa.select(RECORDS.c.node, RECORDS.c.source, RECORDS.c.data_source, RECORDS.c.body)

    def read_rows(connection: Connection) -> dict[str, dict[str, dict[str, Record]]]:
        records: dict[str, dict[str, dict[str, Record]]] = {}
        for node_id, source in connection.execute(nodes_query):
            records.setdefault(node_id, {}).setdefault(source, {})
        for node_id, source, data_source, body in connection.execute(
            records_query.where(RECORDS.c.environment == environment_id)
        ):
            records.setdefault(node_id, {}).setdefault(source, {})[data_source] = decode_record(body)
        return records

    return database.read(read_rows)


def load_edited_keys(database: Database, environment_id: int, node_id: str) -> set[KeyPath]:
    """Return the keys that were edited on a node outside a deployment and then uploaded to ConfigDB."""
    records = _load_newest_records(database, environment_id, node_id)
    return {key for record in records.values() for key in record.values_before_edits}


def load_added_keys(database: Database, environment_id: int) -> set[tuple[str, KeyPath]]:
    """Return the data source and the path of each key that a manual edit has added on any node."""
    query = sa.select(RECORDS.c.data_source, RECORDS.c.body).where(RECORDS.c.environment == environment_id)
    return {
        (row.data_source, key)
        for row in database.fetch_all(query)
        for key, value in decode_record(row.body).values_before_edits.items()
        if value is ABSENT
    }


def load_written_values(database: Database, environment_id: int, node_id: str) -> dict[str, dict[str, JsonOrAbsent]]:
    """Return the overridden top-level values that a sync last wrote to a node's files, by data source."""
    return {
        data_source: {key: state.written_values[-1] for key, state in record.overridden.items()}
        for data_source, record in _load_newest_records(database, environment_id, node_id).items()
    }


def _load_newest_records(database: Database, environment_id: int, node_id: str) -> dict[str, Record]:
    query = (
        sa.select(RECORDS.c.data_source, RECORDS.c.body)
        .where(RECORDS.c.environment == environment_id, RECORDS.c.node == node_id)
        .order_by(RECORDS.c.number)
    )
    return {row.data_source: decode_record(row.body) for row in database.fetch_all(query)}


def load_fqdns(database: Database, environment_id: int) -> dict[str, list[str]]:
    """Return all FQDNs that syncs have recorded for each node of an environment, by node ID."""
    query = sa.select(NODES.c.node, NODES.c.fqdn).where(NODES.c.environment == environment_id)
    return dict(group_pairs(database.fetch_all(query.order_by(NODES.c.source))))


def delete_node_records(
    database: Database, environment_id: int, node_id: str, sources: Iterable[str], data_sources: Iterable[str]
) -> None:
    """Delete a node's sync records for the given sources and data sources.

    ``sources`` are the locations that the node's files were read from, such as ``directory:/srv/trees``. If the node
    has no records left for a location, it is also removed from that location's list of known nodes.
    """
    source_names, data_source_names = list(sources), list(data_sources)

    def delete_rows(connection: Connection) -> None:
        in_scope = (
            RECORDS.c.environment == environment_id,
            RECORDS.c.node == node_id,
            RECORDS.c.source.in_(source_names),
        )
        connection.execute(sa.delete(RECORDS).where(*in_scope, RECORDS.c.data_source.in_(data_source_names)))
        remaining_sources = connection.execute(sa.select(RECORDS.c.source).where(*in_scope)).scalars()
        empty_sources = sorted(set(source_names) - set(remaining_sources))
        connection.execute(
            sa.delete(NODES).where(
                NODES.c.environment == environment_id, NODES.c.node == node_id, NODES.c.source.in_(empty_sources)
            )
        )

    database.write(delete_rows)

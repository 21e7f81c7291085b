"""The product's memory of each document: what was uploaded, what the file held, the node's own text (U18).

A record is small: only hidden keys are kept with their whole contents. Before a file is written its record names both
contents, the one that was read and the one that will be there; after the write only the second. So it is known what the
file holds, whenever a run is killed.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.common.jsonvalues import ABSENT, Json, JsonOrAbsent, compress_json, decompress_json
from configdb_sync.hiera.writer import OriginalText
from configdb_sync.store.database import Database
from configdb_sync.store.schema import FINGERPRINTS, LEASES, NODES, RECORDS, get_next_number


@dataclass(frozen=True)
class OverriddenKey:
    """What is remembered of a key whose content in the file is not, or may not be, the node's own."""

    node_value: JsonOrAbsent
    written_values: tuple[JsonOrAbsent, ...]


@dataclass(frozen=True)
class Record:
    """What is remembered of one document of one node.

    ``values`` is the digest of the document last uploaded. ``files`` are the sha256 of the contents that the file
    may have (None: no file): one, or two while a write is unconfirmed. ``kept`` is the node's own text of what
    we replaced (``HieraDocument.rewritten``), ``marks`` the types that JSON lacks in it. ``created``: the file
    is there for an override alone. ``unsettled`` are the keys that were ambiguous: they are judged again each time.
    ``restored``: it comes from a backup, and what happened to the file since isn't known.
    """

    values_digest: str
    file_digests: tuple[str | None, ...]
    overridden: Mapping[str, OverriddenKey] = field(default_factory=dict, repr=False)
    original_texts: Mapping[str, OriginalText] = field(default_factory=dict, repr=False)
    marks: Mapping[str, Json] = field(default_factory=dict, repr=False)
    created: bool = False
    ambiguous_keys: tuple[str, ...] = ()
    restored: bool = False

    @property
    def is_plain(self) -> bool:
        """Whether the file held what the node means, and nothing else."""
        return not (self.overridden or self.ambiguous_keys or self.created or self.restored)


def encode_record(record: Record) -> bytes:
    """Return a record as bytes; ``decode`` gives the same record back."""
    body = {
        "values": record.values_digest,
        "files": list(record.file_digests),
        "hidden": {
            key: {
                "values": _wrap_optional(hidden.node_value),
                "ours": [_wrap_optional(own) for own in hidden.written_values],
            }
            for key, hidden in record.overridden.items()
        },
        "kept": {key: [kept.text, *kept.replacement_digests] for key, kept in record.original_texts.items()},
        "marks": dict(record.marks),
        "created": record.created,
        "unsettled": list(record.ambiguous_keys),
        **({"restored": True} if record.restored else {}),
    }
    return compress_json(body)


def decode_record(body: bytes) -> Record:
    """Return the record that ``encode`` made the bytes of."""
    found = decompress_json(body)
    return Record(
        values_digest=found["values"],
        file_digests=tuple(found["files"]),
        overridden={
            key: OverriddenKey(_unwrap_optional(hidden["values"]), tuple(map(_unwrap_optional, hidden["ours"])))
            for key, hidden in found["hidden"].items()
        },
        original_texts={key: OriginalText(text, tuple(written)) for key, (text, *written) in found["kept"].items()},
        marks=found["marks"],
        created=found["created"],
        ambiguous_keys=tuple(found["unsettled"]),
        restored=found.get("restored", False),
    )


def _wrap_optional(slot: JsonOrAbsent) -> list[Json]:
    return [] if slot is ABSENT else [slot]


def _unwrap_optional(box: list[Json]) -> JsonOrAbsent:
    return box[0] if box else ABSENT


class RecordStore:
    """The records of one environment's nodes at one place, in the product's own database."""

    def __init__(self, database: Database, source: str, environment: int, run: str) -> None:
        self._database = database
        self._scope = {"source": source, "environment": environment}
        self._run_id = run

    def load(self, node: str) -> dict[str, Record]:
        """Return the node's records by data source."""
        query = sa.select(RECORDS.c.data_source, RECORDS.c.body).where(
            self._match_scope(RECORDS), RECORDS.c.node == node
        )
        rows = self._database.read(lambda connection: connection.execute(query).all())
        return {name: decode_record(body) for name, body in rows}

    def load_from_other_environments(self, node: str) -> dict[str, Record]:
        """Return the node's records of other environments that are newer than those of this one, by data source.

        A node whose files move to another environment takes our writing along (U18).
        """
        query = sa.select(RECORDS).where(RECORDS.c.node == node).order_by(RECORDS.c.number)
        rows = self._database.read(lambda connection: connection.execute(query).all())
        newest = {row.data_source: row for row in rows}
        here = self._scope["environment"]
        return {name: decode_record(row.body) for name, row in newest.items() if row.environment != here}

    def save(self, node: str, records: Mapping[str, Record]) -> None:
        """Replace the node's records of the given data sources, durably, all or none."""
        if not records:
            return
        about = {**self._scope, "node": node, "run": self._run_id}
        rows = [{**about, "data_source": name, "body": encode_record(record)} for name, record in records.items()]

        def work(connection: Connection) -> None:
            number = get_next_number(connection, RECORDS.c.number)
            self._delete_rows(connection, node, records)
            connection.execute(sa.insert(RECORDS), [{**row, "number": number} for row in rows])

        self._database.write(work)

    def delete(self, node: str, data_sources: Iterable[str]) -> None:
        """Drop records of documents that are neither stored nor on the node any more."""
        names = list(data_sources)
        if names:
            self._database.write(lambda connection: self._delete_rows(connection, node, names))

    def save_fqdns(self, names: Mapping[str, str]) -> None:
        """Remember the FQDNs of nodes, by identity."""
        here = self._match_scope(NODES)

        rows = self._database.read(
            lambda connection: connection.execute(sa.select(NODES.c.node, NODES.c.fqdn).where(here)).all()
        )
        known = {row.node: row.fqdn for row in rows}
        new = {node: fqdn for node, fqdn in names.items() if known.get(node) != fqdn}
        if not new:
            return

        def work(connection: Connection) -> None:
            connection.execute(sa.delete(NODES).where(here, NODES.c.node.in_(list(new))))
            about = {**self._scope, "run": self._run_id}
            connection.execute(sa.insert(NODES), [{**about, "node": node, "fqdn": fqdn} for node, fqdn in new.items()])

        self._database.write(work)

    def load_fingerprints(self) -> dict[str, bytes]:
        """Return what ``keep_fingerprints`` kept, by node."""
        query = sa.select(FINGERPRINTS.c.node, FINGERPRINTS.c.body).where(self._match_scope(FINGERPRINTS))
        rows = self._database.read(lambda connection: connection.execute(query).all())
        return {row.node: row.body for row in rows}

    def save_fingerprints(self, nodes: Mapping[str, bytes]) -> None:
        """Remember the fingerprints of nodes on which nothing is left to do."""
        if not nodes:
            return
        rows = [{**self._scope, "node": node, "body": body} for node, body in nodes.items()]

        def work(connection: Connection) -> None:
            here = self._match_scope(FINGERPRINTS), FINGERPRINTS.c.node.in_(list(nodes))
            connection.execute(sa.delete(FINGERPRINTS).where(*here))
            connection.execute(sa.insert(FINGERPRINTS), rows)

        self._database.write(work)

    def _delete_rows(self, connection: Connection, node: str, names: Iterable[str]) -> None:
        here = self._match_scope(RECORDS), RECORDS.c.node == node, RECORDS.c.data_source.in_(list(names))
        connection.execute(sa.delete(RECORDS).where(*here))

    def _match_scope(self, table: sa.Table) -> sa.ColumnElement[bool]:
        return sa.and_(*(table.c[name] == value for name, value in self._scope.items()))


def mark_records_restored(database: Database) -> None:
    """Mark all records as restored from a backup: they may be older than the nodes' files. No run is at work."""

    def work(connection: Connection) -> None:
        for row in connection.execute(sa.select(RECORDS)).mappings().all():
            here = sa.and_(*(column == row[column.name] for column in RECORDS.primary_key))
            body = encode_record(replace(decode_record(row["body"]), restored=True))
            connection.execute(sa.update(RECORDS).where(here).values(body=body))
        connection.execute(sa.delete(FINGERPRINTS))
        connection.execute(sa.delete(LEASES))

    database.write(work)


def load_environment_records(database: Database, environment: int) -> dict[str, dict[str, dict[str, Record]]]:
    """Return all that is remembered of an environment: records by node, place and data source.

    A node that was only seen has a place without records.
    """
    seen = sa.select(NODES.c.node, NODES.c.source).where(NODES.c.environment == environment)
    kept = sa.select(RECORDS.c.node, RECORDS.c.source, RECORDS.c.data_source, RECORDS.c.body)

    def work(connection: Connection) -> dict[str, dict[str, dict[str, Record]]]:
        found: dict[str, dict[str, dict[str, Record]]] = {}
        for node, place in connection.execute(seen):
            found.setdefault(node, {}).setdefault(place, {})
        for node, place, name, body in connection.execute(kept.where(RECORDS.c.environment == environment)):
            found.setdefault(node, {}).setdefault(place, {})[name] = decode_record(body)
        return found

    return database.read(work)


def load_fqdns(database: Database, environment: int) -> dict[str, tuple[str, ...]]:
    """Return the FQDNs under which nodes of an environment were seen, wherever they were read, by identity."""
    query = sa.select(NODES.c.node, NODES.c.fqdn).where(NODES.c.environment == environment)
    rows = database.read(lambda connection: connection.execute(query.order_by(NODES.c.source)).all())
    found: dict[str, tuple[str, ...]] = {}
    for row in rows:
        found[row.node] = (*found.get(row.node, ()), row.fqdn)
    return found


def delete_node_records(
    database: Database, environment: int, node: str, sources: Iterable[str], data_sources: Iterable[str]
) -> None:
    """Drop the records of a node's documents at these places; where none is left, the node itself."""
    where, names = list(sources), list(data_sources)

    def work(connection: Connection) -> None:
        here = sa.and_(RECORDS.c.environment == environment, RECORDS.c.node == node, RECORDS.c.source.in_(where))
        connection.execute(sa.delete(RECORDS).where(here, RECORDS.c.data_source.in_(names)))
        left = connection.execute(sa.select(RECORDS.c.source).where(here)).scalars()
        gone = set(where) - set(left)
        seen = NODES.c.environment == environment, NODES.c.node == node, NODES.c.source.in_(sorted(gone))
        connection.execute(sa.delete(NODES).where(*seen))

    database.write(work)

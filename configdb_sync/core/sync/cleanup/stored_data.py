"""Read everything that can hold one of an environment's values, in order to find or erase a secret."""

import json
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import partial
from itertools import product

from configdb_sync.basics.common.jsonvalues import Document
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, LevelPath
from configdb_sync.configdb.client import changes
from configdb_sync.configdb.client.model import OVERRIDES, VALUES
from configdb_sync.core.inventory.keys import nest_value
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.core.sync.upload_history import load_uploads
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.records import load_environment_records
from configdb_sync.infrastructure.store.uploads import UploadStore

OUT_OF_REACH = (
    "Fuel's database and logs, the nodes' own files, other environments, existing backups and dumps, and the files of a"
    " database server or an external ConfigDB"
)


class Place(StrEnum):
    """Where data is stored."""

    VALUES = "values"
    OVERRIDES = "overrides"
    GONE = "missing node's values"
    EARLIER_VALUES = "earlier values"
    EARLIER_OVERRIDES = "earlier overrides"
    RULE = "rule"
    EXPIRED = "expired rule"
    SENT = "raw override as sent"
    HOLD = "hold"
    HISTORY = "history"
    EDIT = "value before an edit"
    TEXT = "earlier text of a file"
    RECORD = "sync record"
    STATE = "state table"


@dataclass(frozen=True)
class StoredData:
    """A document, or a part of one. ``version`` is the number of an earlier version."""

    place: Place
    document: Document = field(repr=False)
    data_source: str = ""
    levels: LevelPath = ()
    version: int = 0


def iter_stored_data(view: OverrideView, database: Database) -> Iterator[StoredData]:
    """Yield the data of all nodes, including removed ones. Raises ``ConfigDBError`` or ``StateError``."""
    yield from _iter_documents(view)
    storage, rule_set = view.storage, view.read_rules()
    for rule in rule_set.rules:
        yield from _iter_rules(Place.EXPIRED if rule.is_expired(view.now) else Place.RULE, [rule])
    yield from _iter_rules(Place.HOLD, rule_set.held_rules)
    uploads = load_uploads(UploadStore(database, storage.environment_id))
    yield from _iter_changes([*rule_set.history, *storage.archive.iter_changes(), *uploads])
    if BOOKKEEPING_DATA_SOURCE in storage.definitions:
        # The earlier versions of the rules may have any format, so only their text can be searched.
        for data in _iter_versions(view, (), BOOKKEEPING_DATA_SOURCE, OVERRIDES):
            if data.version:
                yield StoredData(Place.HISTORY, {"(rules)": json.dumps(data.document, ensure_ascii=False)})
    yield from _iter_records(view, database)


def _iter_documents(view: OverrideView) -> Iterator[StoredData]:
    inventory = view.inventory
    paths = [(), *(node.levels for node in inventory.nodes), *inventory.vacant_levels]
    levels = dict.fromkeys(path[:depth] for path in paths for depth in range(len(path) + 1))
    gone_paths = {node.levels for node in inventory.stored_nodes if node.id in inventory.absent_ids}
    for path, source, kind in product(levels, view.storage.data_sources, (VALUES, OVERRIDES)):
        for data in _iter_versions(view, path, source, kind):
            yield replace(data, place=Place.GONE) if data.place is Place.VALUES and path in gone_paths else data


def _iter_versions(view: OverrideView, levels: LevelPath, source: str, kind: str) -> Iterator[StoredData]:
    """Yield a document, and then its earlier versions, newest first."""
    storage, client = view.storage, view.storage.client
    address = storage.build_address(levels, source)
    if not client.keeps_versions:
        yield StoredData(Place(kind), changes.read_document(client, address, kind), source, levels)
        return
    for index, version in enumerate(changes.list_versions(client, address, kind)):
        document = changes.read_version(client, address, kind, version.number)
        place, number = (Place(f"earlier {kind}"), version.number) if index else (Place(kind), 0)
        yield StoredData(place, document, source, levels, number)


def _iter_rules(place: Place, rules: Iterable[Rule]) -> Iterator[StoredData]:
    for rule in rules:
        yield StoredData(place, nest_value(rule.key, rule.target), rule.data_source or "")
        if rule.sent:
            yield StoredData(Place.SENT if place is Place.RULE else place, rule.sent, rule.data_source or "")


def _iter_changes(history: Iterable[Change]) -> Iterator[StoredData]:
    for change in history:
        yield from _iter_rules(Place.HISTORY, (*change.removed, *change.added))
        yield StoredData(Place.HISTORY, {"(reason)": change.reason})
        for item in change.key_changes or ():
            for text in filter(None, (item.before, item.after)):
                document: Document = {"(shortened value)": text}
                with suppress(ValueError):
                    document = nest_value(item.key, json.loads(text))
                yield StoredData(Place.HISTORY, document)


def _iter_records(view: OverrideView, database: Database) -> Iterator[StoredData]:
    levels_by_id = {node.id: node.levels for node in view.inventory.stored_nodes}
    for node_id, locations in load_environment_records(database, view.storage.environment_id).items():
        for source, record in (item for records in locations.values() for item in records.items()):
            build = partial(StoredData, data_source=source, levels=levels_by_id.get(node_id, ()))
            for key, value in record.values_before_edits.items():
                yield build(Place.EDIT, nest_value(key, value))
            for original in record.original_texts.values():
                yield build(Place.TEXT, {"(text)": original.text})
            for name, entry in record.overridden.items():
                for value in (entry.node_value, *entry.written_values):
                    yield build(Place.RECORD, nest_value((name,), value))

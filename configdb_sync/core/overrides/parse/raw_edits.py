"""Set and remove keys in values and raw overrides, rejecting likely mistakes.

The functions expect levels from ``RawDocuments.resolve_levels``, and raise the same errors as ``RawEditor.write``.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import combinations

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, is_json_equal
from configdb_sync.basics.common.names import LevelPath, format_level_path
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.configdb.client import changes, edits
from configdb_sync.configdb.client.model import OVERRIDES, VALUES, DocumentAddress
from configdb_sync.core.inventory.keys import is_overlapping, suggest_keys
from configdb_sync.core.overrides.parse.raw_documents import (
    RawDocuments,
    RawEdit,
    RawEditor,
    RawResult,
    build_history_only_request,
    check_not_bookkeeping,
)
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import find_base_block, get_blocks
from configdb_sync.core.overrides.validate.validation import TypeMismatchError, UnknownKeyError, convert_value
from configdb_sync.errors import SettingsError

_SET_ACTIONS = {VALUES: "config set", OVERRIDES: "config override"}


@dataclass(frozen=True)
class Assignment:
    """A key and its new value, as returned by ``unwrap_value``.

    ``spelling`` is the value as the user typed it. If it is set, the value is converted to the type of the key's
    current value. If it is None, the value must already have the right type.
    """

    key: KeyPath
    value: Json = field(repr=False)
    spelling: Json = field(default=None, repr=False)


def replace_documents(
    documents: RawEditor,
    level_paths: Iterable[LevelPath],
    data_source: str,
    kind: str,
    content: Json,
    *,
    reason: str | None = None,
) -> RawResult:
    """Replace the values, or all raw overrides, of a data source.

    A block that is identical to the currently rendered block is not stored as a raw override. Reading a document and
    writing it back therefore does not turn rules into raw overrides.
    """
    check_not_bookkeeping(data_source)
    if not isinstance(content, dict):
        raise SettingsError(
            "the content of a data source must be a mapping", hint="pass `key`, or give a JSON or YAML mapping"
        )

    def update(address: DocumentAddress, _: Document) -> dict[str, Json]:
        _, rendered_blocks = documents.read(address, kind) if kind == OVERRIDES else ({}, {})
        return {
            key: block for key, block in content.items() if not is_json_equal(block, rendered_blocks.get(key, ABSENT))
        }

    addresses = [documents.locate(levels, data_source) for levels in level_paths]
    raw_edits = [RawEdit(address, kind, partial(update, address), tuple(content)) for address in addresses]
    result = documents.write(raw_edits, build_history_only_request(_SET_ACTIONS[kind], reason))
    skipped_keys = [key for key in content if any(key not in document.after for document in result.documents)]
    notes = [
        f"{format_key([key])} was not stored as a raw override, because a rule already sets the same value. That rule"
        " still controls the key."
        for key in skipped_keys
    ]
    return replace(result, notes=(*result.notes, *notes))


def set_keys(
    documents: RawEditor,
    level_paths: Sequence[LevelPath],
    data_source: str | None,
    kind: str,
    assignments: Sequence[Assignment],
    *,
    new_key: bool = False,
    change_type: bool = False,
    reason: str | None = None,
) -> RawResult:
    """Set keys in values or raw overrides.

    If ``data_source`` is None, each key is set in the data source from which Puppet reads it.

    Raises:
        UnknownKeyError: A key does not exist, and ``new_key`` is false.
        TypeMismatchError: A value has the wrong type, and ``change_type`` is false.
    """
    check_not_bookkeeping(data_source)
    keys = [assignment.key for assignment in assignments]
    _check_keys_do_not_overlap(keys)
    node_data = list(documents.view.read_nodes(documents.find_nodes(level_paths), {key[0] for key in keys}))
    new_values: dict[DocumentAddress, dict[KeyPath, Json]] = defaultdict(dict)
    notes = []
    for assignment in assignments:
        key = assignment.key
        source = data_source
        if source is None:
            source = _find_common_source(documents, node_data, key)
            notes.append(f"Puppet reads {format_key(key)} from {source}.")
        if kind == OVERRIDES and len(key) > 1 and not node_data:
            # Otherwise, the warnings name the frozen keys, which they find by comparing with each node's values.
            notes.append(f"ConfigDB replaces entire top-level keys, so the rest of {format_key(key[:1])} is frozen.")
        for levels in level_paths:
            address = documents.locate(levels, source)
            replaced_values = _find_values_to_replace(documents, node_data, levels, source, key, new_key=new_key)
            value = assignment.value
            if not change_type:
                value = _convert_assignment(assignment, replaced_values)
            new_values[address][key] = value

    def update(address: DocumentAddress, document: dict[str, Json]) -> dict[str, Json]:
        for key, value in new_values[address].items():
            base = _read_base_document(documents, address, key)
            if kind == OVERRIDES and len(key) > 1 and key[0] not in {*document, *base}:
                _check_nothing_is_dropped(node_data, address, key)
            document = edits.set_value(document, base, key, value)
        return document

    raw_edits = [
        RawEdit(address, kind, partial(update, address), {key[0] for key in new_values[address]})
        for address in new_values
    ]
    result = documents.write(raw_edits, build_history_only_request(_SET_ACTIONS[kind], reason))
    return replace(result, notes=(*dict.fromkeys(notes), *result.notes))


def _find_values_to_replace(
    documents: RawDocuments,
    node_data: Sequence[NodeData],
    levels: LevelPath,
    source: str,
    key: KeyPath,
    *,
    new_key: bool,
) -> list[Json]:
    """Return a key's current values on the nodes at or below a level.

    Raises ``UnknownKeyError`` if no node has the key and ``new_key`` is false.
    """
    nodes_below = [data for data in node_data if data.node.levels[: len(levels)] == levels]
    values = list(_iter_replaced_values(nodes_below, source, key))
    # If the level has no nodes, the key cannot be checked for typos, so any key is accepted.
    if nodes_below and not values and not new_key:
        raise UnknownKeyError(
            f"no node at {format_level_path(levels)} has the key {format_key(key)} in {source}",
            hint=f"{_format_suggestions(documents, nodes_below, key)}use `new_key` to add it",
        )
    return values


def delete_value(
    documents: RawEditor,
    address: DocumentAddress,
    key: KeyPath | None,
    *,
    reason: str | None = None,
) -> RawResult:
    """Delete a key from a level's values, or delete all values if ``key`` is None. Raises ``NoSuchKeyError``."""
    edit = RawEdit(address, VALUES, lambda document: {} if key is None else edits.remove_key(document, key))
    return documents.write([edit], build_history_only_request("config del", reason))


def remove_overrides(
    documents: RawEditor,
    level_paths: Sequence[LevelPath],
    data_source: str | None,
    keys: Sequence[KeyPath],
    *,
    reason: str | None = None,
) -> RawResult:
    """Remove raw overrides from the given levels. An empty key path selects the entire data source.

    Raises:
        NotOverriddenError: A key has no raw override at any of the levels.
        SettingsError: The data source is ambiguous.
    """
    check_not_bookkeeping(data_source)
    _check_keys_do_not_overlap(keys)
    sources = sorted(documents.view.storage.data_sources) if data_source is None else [data_source]
    addresses = [documents.locate(levels, source) for source in sources for levels in level_paths]
    stored_blocks = {address: documents.read(address, OVERRIDES) for address in addresses}
    keys_by_address: dict[DocumentAddress, list[KeyPath]] = defaultdict(list)
    for key in keys:
        for address in _find_overriding_documents(documents, stored_blocks, key):
            keys_by_address[address].append(key)

    def update(address: DocumentAddress, document: dict[str, Json]) -> dict[str, Json]:
        for key in keys_by_address[address]:
            document = _without_override(documents, address, document, key)
        return document

    raw_edits = [RawEdit(address, OVERRIDES, partial(update, address)) for address in keys_by_address]
    return documents.write(raw_edits, build_history_only_request("config rm-override", reason))


def _find_overriding_documents(
    documents: RawDocuments, stored_blocks: Mapping[DocumentAddress, tuple[Document, Document]], key: KeyPath
) -> list[DocumentAddress]:
    """Return the addresses of the documents that contain a raw override of ``key``.

    ``stored_blocks`` maps each candidate address to the document's raw blocks and rendered blocks.
    """
    addresses, errors = [], []
    for address, (raw_blocks, _) in stored_blocks.items():
        try:
            _without_override(documents, address, raw_blocks, key)
            addresses.append(address)
        except edits.NotOverriddenError as error:
            errors.append(changes.add_location_to_error(error, address))
    key_text, sources = format_key(key), sorted({address.data_source for address in addresses})
    if len(sources) > 1:
        raise SettingsError(
            f"{key_text} is overridden in {' and '.join(sources)}", hint="choose one with `data_source`"
        )
    if addresses:
        return addresses
    if any(rendered and edits.has_key(rendered, key[:1]) for _, rendered in stored_blocks.values()):
        raise edits.NotOverriddenError(
            f"{format_key(key[:1]) or 'the data source'} is overridden by a rule, not by a raw override",
            hint="remove the rule, for example with `configdb-sync override unset KEY --node NODE`",
        )
    if len({address.data_source for address in stored_blocks}) == 1:
        raise errors[0]
    raise edits.NotOverriddenError(f"{key_text} has no raw override at that level", hint=edits.LIST_OVERRIDES_HINT)


def _without_override(
    documents: RawDocuments, address: DocumentAddress, raw_blocks: Document, key: KeyPath
) -> dict[str, Json]:
    """Return ``raw_blocks`` without the override of ``key``. Raises ``NotOverriddenError`` if there is none."""
    if key:
        return edits.remove_override(
            raw_blocks, _read_base_document(documents, address, key) if key[0] in raw_blocks else {}, key
        )
    if not raw_blocks:
        raise edits.NotOverriddenError("there are no raw overrides at that level", hint=edits.LIST_OVERRIDES_HINT)
    return {}


def _read_base_document(documents: RawDocuments, address: DocumentAddress, key: KeyPath) -> Document:
    """Return the document from which to copy the rest of the block when a nested key is set.

    The document excludes values that were rendered from rules.
    """
    if len(key) == 1:
        return {}
    if address.innermost:
        for data in documents.view.read_nodes(documents.find_nodes([address.levels]), key[:1]):
            if key[0] in data.base.get(address.data_source, {}):
                return data.base[address.data_source]
            # Start from another data source's block, so that a partial mapping does not hide the complete mapping.
            blocks = get_blocks(data.compute_effective(data.inherited), key[0])
            blocks.pop(address.data_source, None)
            block = find_base_block(data, blocks, address.data_source, key[0])
            if block is not ABSENT:
                return {key[0]: block}
    return changes.read_without_overrides(documents.view.storage.client, address)


def _check_nothing_is_dropped(node_data: Iterable[NodeData], address: DocumentAddress, key: KeyPath) -> None:
    """Raise ``SettingsError`` if overriding a nested ``key`` would remove the rest of its block from any node."""
    for data in node_data:
        is_below = data.node.levels[: len(address.levels)] == address.levels
        if is_below and key[0] in data.values.get(address.data_source, {}):
            raise SettingsError(
                f"a raw override of {format_key(key)} at {address.level_text} would hide every other key in"
                f" {format_key(key[:1])} from the nodes, because ConfigDB replaces entire top-level keys",
                hint="give the whole top-level key, or use `configdb-sync override set KEY=VALUE --all`",
            )


def _check_keys_do_not_overlap(keys: Iterable[KeyPath]) -> None:
    for first, second in combinations(keys, 2):
        if is_overlapping(first, second):
            raise SettingsError(
                f"{format_key(second)} is specified twice or overlaps another key", hint="keep only one of the keys"
            )


def _find_values_by_source(data: NodeData, key: KeyPath) -> dict[str, Json]:
    """Return a node's values for a key by data source, in lookup order. Fuel's values precede overridden ones."""
    values_by_source: dict[str, Json] = {}
    layers = (data.values, data.compute_effective(data.rendered))
    for source in (*data.hierarchy, *data.values):
        for layer in layers:
            if edits.has_key(layer.get(source, {}), key):
                values_by_source.setdefault(source, edits.get_value(layer[source], key))
    return values_by_source


def _iter_replaced_values(node_data: Iterable[NodeData], source: str, key: KeyPath) -> Iterator[Json]:
    """Yield each node's existing value, if any, that would be replaced or hidden by setting ``key`` in ``source``."""
    for data in node_data:
        values = _find_values_by_source(data, key)
        if source in values:
            yield values[source]
        elif values and source.startswith("override/"):  # These files are meant to hide keys in other files.
            yield next(iter(values.values()))


def _find_common_source(documents: RawDocuments, node_data: Sequence[NodeData], key: KeyPath) -> str:
    """Return the data source from which all the nodes read ``key``. Raises ``SettingsError`` if there is none."""
    node_ids_by_source = defaultdict(list)
    for data in node_data:
        if sources := [source for source in _find_values_by_source(data, key) if source in data.hierarchy]:
            node_ids_by_source[sources[0]].append(data.node.id)
    if not node_ids_by_source:
        raise UnknownKeyError(
            f"no node at that level has the key {format_key(key)}",
            hint=f"{_format_suggestions(documents, node_data, key)}to add a new key, pass `data_source`",
        )
    if len(node_ids_by_source) > 1:
        listing = "; ".join(f"{source} on {format_names(ids)}" for source, ids in node_ids_by_source.items())
        raise SettingsError(
            f"the nodes read {format_key(key)} from different data sources: {listing}",
            hint="choose one with `data_source`",
        )
    return next(iter(node_ids_by_source))


def _format_suggestions(documents: RawDocuments, node_data: Sequence[NodeData], key: KeyPath) -> str:
    """Return a hint prefix that suggests another data source that has the key, or else similar keys."""
    if source := next((source for data in node_data for source in _find_values_by_source(data, key)), None):
        return f"the data source {source!r} has the key; "
    samples = documents.view.read_nodes({data.node.roles: data.node for data in node_data}.values())
    suggestions = suggest_keys((document for data in samples for document in data.values.values()), key)
    return f"did you mean {' or '.join(suggestions)}? " if suggestions else ""


def _convert_assignment(assignment: Assignment, replaced_values: Sequence[Json]) -> Json:
    """Return the assigned value with the type of the values it replaces. Raises ``TypeMismatchError``."""
    value = convert_value(assignment.key, assignment.value, replaced_values, assignment.spelling)
    if assignment.spelling is None and not is_json_equal(value, assignment.value):
        raise TypeMismatchError(
            f"the new value of {format_key(assignment.key)} has a different type from the one it replaces",
            hint="check the value's type, or use `change_type`",
        )
    return value

"""Set and remove keys in values and raw overrides, rejecting likely mistakes.

The functions expect levels from ``RawDocuments.resolve_levels``, and raise the same errors as ``RawEditor.write``.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import combinations, product, starmap

from configdb_sync.basics.common.jsonvalues import Json, find_changed_paths, is_json_equal
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, LevelPath, format_level_path
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.configdb.client import edits
from configdb_sync.configdb.client.model import OVERRIDES, VALUES, DocumentAddress
from configdb_sync.core.inventory.keys import get_value, is_overlapping, is_prefix, replace_value, suggest_keys
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.rules import Scope
from configdb_sync.core.overrides.options.service_options import restore_spelling
from configdb_sync.core.overrides.parse.raw_documents import RawDocuments, RawEdit, RawEditor, check_not_bookkeeping
from configdb_sync.core.overrides.plan.request import ChangeRequest
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.report.results import RawResult
from configdb_sync.core.overrides.validate.key_spelling import resolve_key
from configdb_sync.core.overrides.validate.types import convert_value
from configdb_sync.core.overrides.validate.values import TypeMismatchError, UnknownKeyError, check_booleans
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
    spelling: Json = None,
    new_key: bool = False,
    change_type: bool = False,
    reason: str | None = None,
) -> RawResult:
    """Replace the values, or all raw overrides, of a data source."""
    check_not_bookkeeping(data_source)
    if not isinstance(content, dict):
        raise SettingsError(
            "the content of a data source must be a mapping", hint="pass `key`, or give a JSON or YAML mapping"
        )

    addresses = [documents.locate(levels, data_source) for levels in level_paths]
    if spelling:
        content = {key: restore_spelling((key,), block, spelling[key]) for key, block in content.items()}
    # The blocks of rules are checked against the nodes, and may yet become strings.
    for address in (address for address in addresses if not documents.has_rules(address, kind)):
        check_booleans((), content, spelling, map(documents.read_base, [address]))
    raw_edits = [RawEdit(address, kind, lambda _: content, spelling=spelling) for address in addresses]
    return documents.write(
        raw_edits, ChangeRequest(_SET_ACTIONS[kind], reason=reason), new_key=new_key, change_type=change_type
    )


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
    common_sources: dict[KeyPath, str] = {}
    notes = []
    interpolator = documents.view.open_validator(documents.rule_set).interpolator
    for assignment, levels in product(assignments, level_paths):
        nodes = [data for data in node_data if data.node.levels[: len(levels)] == levels]
        scope = Scope.for_levels(levels, len(documents.view.inventory.addresses.levels))
        key, source = resolve_key(assignment.key, scope, data_source, nodes, interpolator), data_source
        if source is None:
            source = common_sources[key] = common_sources.get(key) or _find_common_source(documents, node_data, key)
            notes.append(f"Puppet reads {format_key(key)} from {source}.")
        address = documents.locate(levels, source)
        replaced_values = list(starmap(interpolator.read, _iter_replaced_values(nodes, source, key)))
        # If the level has no nodes, the key cannot be checked for typos, so any key is accepted.
        if nodes and not replaced_values and not new_key:
            raise UnknownKeyError(
                f"no node at {format_level_path(levels)} has the key {format_key(key)} in {source}",
                hint=f"{_format_suggestions(documents, nodes, key)}use `new_key` to add it",
            )
        new_values[address][key] = assignment.value if change_type else _convert_assignment(assignment, replaced_values)
        check_booleans(key, new_values[address][key], assignment.spelling, replaced_values)

    def update(address: DocumentAddress, document: dict[str, Json]) -> dict[str, Json]:
        for key, value in new_values[address].items():
            document = edits.set_value(documents.add_parents(document, address, kind, key), key, value)
        return document

    raw_edits = [RawEdit(address, kind, partial(update, address), new_values[address]) for address in new_values]
    result = documents.write(
        raw_edits, ChangeRequest(_SET_ACTIONS[kind], reason=reason), new_key=new_key, change_type=change_type
    )
    return replace(result, notes=(*dict.fromkeys(notes), *result.notes))


def delete_value(
    documents: RawEditor,
    address: DocumentAddress,
    key: KeyPath | None,
    *,
    reason: str | None = None,
) -> RawResult:
    """Delete a key from a level's values, or delete all values if ``key`` is None. Raises ``NoSuchKeyError``."""
    is_dropping_levels = address.data_source == BOOKKEEPING_DATA_SOURCE and not address.levels
    for rule in documents.rule_set.rules if is_dropping_levels else ():
        if rule.scope.is_level and rule.scope.levels:
            raise SettingsError(
                f"{rule} would no longer reach its nodes if the levels changed",
                hint="replace each raw override below the root level with a rule, and remove it with the rm-override"
                " command; `configdb-sync override list` shows them",
            )
    edit = RawEdit(address, VALUES, lambda document: {} if key is None else edits.remove_key(document, key))
    return documents.write([edit], ChangeRequest("config del", reason=reason))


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
    overridden = {address: _list_overridden_keys(documents, address) for address in addresses}
    keys_by_address: dict[DocumentAddress, list[KeyPath]] = defaultdict(list)
    for key in keys:
        matches = {address: [path for path in paths if is_prefix(key, path)] for address, paths in overridden.items()}
        found_sources = sorted({address.data_source for address, paths in matches.items() if paths})
        if len(found_sources) > 1:
            message = f"{format_key(key)} is overridden in {' and '.join(found_sources)}"
            raise SettingsError(message, hint="choose one with `data_source`")
        if not found_sources:
            raise _build_not_overridden_error(documents, overridden, key)
        for address, paths in matches.items():
            keys_by_address[address] += paths if key[1:] else dict.fromkeys(path[:1] for path in paths)

    def update(address: DocumentAddress, document: dict[str, Json]) -> dict[str, Json]:
        rules = documents.list_rules(address)
        # The copy that the upgrade has pinned stays in the document, so that it remains a copy if it is sent again.
        for key in {*keys_by_address[address]} - {rule.key for rule in rules if rule.is_kept and rule.key[1:]}:
            others = [path for path in overridden[address] if path[0] == key[0] and path[1:]]
            # A block goes together with its last pinned key.
            removed = key if key[1:] and {*others} - {*keys_by_address[address]} else key[:1]
            if removed[1:] and not documents.has_rules(address, OVERRIDES):
                document = replace_value(document, key, get_value(documents.read_base(address), key))
            elif edits.has_key(document, removed):
                document = edits.remove_key(document, removed)
        return document

    raw_edits = [
        RawEdit(address, OVERRIDES, partial(update, address), released=paths)
        for address, paths in keys_by_address.items()
        if paths
    ]
    return documents.write(raw_edits, ChangeRequest("config rm-override", reason=reason))


def _list_overridden_keys(documents: RawDocuments, address: DocumentAddress) -> list[KeyPath]:
    """Return the top-level keys of an overrides document, followed by the keys in them that it sets."""
    document = documents.read(address, OVERRIDES)
    if documents.has_rules(address, OVERRIDES):
        keys = [leaf.key for rule in documents.list_rules(address) for leaf in rule.own_leaves]
    else:
        base = documents.read_base(address)
        keys = list(find_changed_paths({key: base[key] for key in document if key in base}, document))
    return list(dict.fromkeys([*((key,) for key in document), *keys]))


def _build_not_overridden_error(
    documents: RawDocuments, overridden: Mapping[DocumentAddress, Sequence[KeyPath]], key: KeyPath
) -> edits.NotOverriddenError:
    nodes = documents.find_nodes(address.levels for address in overridden)
    rules = (rule for rule in documents.rule_set.leaves if not rule.scope.is_level and is_overlapping(rule.key, key))
    if key and any(rule.scope.matches(node) for rule in rules for node in nodes):
        return edits.NotOverriddenError(
            f"{format_key(key)} is overridden by a rule, not by a raw override",
            hint="remove the rule, for example with `configdb-sync override unset KEY --node NODE`",
        )
    names = format_names(dict.fromkeys(format_key(path) for paths in overridden.values() for path in paths))
    levels = format_names(dict.fromkeys(address.level_text for address in overridden))
    return edits.NotOverriddenError(
        f"{format_key(key) or next(iter(overridden)).data_source} has no raw override at {levels}",
        hint=f"overridden keys: {names}" if names else edits.LIST_OVERRIDES_HINT,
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


def _iter_replaced_values(node_data: Iterable[NodeData], source: str, key: KeyPath) -> Iterator[tuple[Node, Json]]:
    """Yield each node's existing value, if any, that would be replaced or hidden by setting ``key`` in ``source``."""
    for data in node_data:
        values = _find_values_by_source(data, key)
        if source in values:
            yield data.node, values[source]
        elif values and source.startswith("override/"):  # These files are meant to hide keys in other files.
            yield data.node, next(iter(values.values()))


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

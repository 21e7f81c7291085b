"""Compare the settings of nodes or environments.

This module performs no I/O.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    Document,
    Json,
    JsonOrAbsent,
    dumps_canonical,
    is_json_equal,
    merge_recursively,
)
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client import edits
from configdb_sync.core.inventory.keys import get_value, iter_leaves
from configdb_sync.core.overrides.options.service_options import is_ensure_key, is_implied_difference

NodeDocuments = Mapping[str, Document]
"""A node's effective data by data source."""


@dataclass(frozen=True)
class ValueGroup:
    """The nodes that have the same value for a key. The value is ``ABSENT`` for nodes that lack the key."""

    value: JsonOrAbsent = field(repr=False)
    nodes: tuple[str, ...]


@dataclass(frozen=True)
class Difference:
    """The values of one key on a set of nodes. Nodes are grouped by value, and the smallest group comes first."""

    data_source: str
    path: KeyPath
    groups: tuple[ValueGroup, ...]


def group_by_value(node_values: Iterable[tuple[str, JsonOrAbsent]]) -> tuple[ValueGroup, ...]:
    """Group (node ID, value) pairs by value. The smallest group comes first, because it is the likeliest mistake."""
    groups: dict[str, tuple[JsonOrAbsent, list[str]]] = {}
    for node_id, value in node_values:
        value_text = "" if value is ABSENT else dumps_canonical(value)
        _, group_ids = groups.setdefault(value_text, (value, []))
        group_ids.append(node_id)
    value_groups = (ValueGroup(value, tuple(node_ids)) for value, node_ids in groups.values())
    return tuple(sorted(value_groups, key=lambda group: len(group.nodes)))


def compare_key(nodes: Mapping[str, NodeDocuments], path: KeyPath) -> list[Difference]:
    """Return the values of a key on the nodes, even if they are all equal.

    The result has one entry for each data source that contains the key on at least one node.
    """
    differences = []
    for source in _list_data_sources(nodes):
        values = {node_id: _get_value(documents.get(source), path) for node_id, documents in nodes.items()}
        if any(value is not ABSENT for value in values.values()):
            differences.append(Difference(source, path, group_by_value(values.items())))
    return differences


def compare_nodes(nodes: Mapping[str, NodeDocuments]) -> list[Difference]:
    """Return the keys whose values differ between nodes.

    If a key's value is a mapping on all nodes, each subkey is compared separately.
    """
    differences: list[Difference] = []
    for source in _list_data_sources(nodes):
        values = {node_id: documents.get(source, ABSENT) for node_id, documents in nodes.items()}
        differences += _find_differences(source, (), values)
    return differences


def compare_environments(
    first_nodes: Mapping[str, NodeDocuments], second_nodes: Mapping[str, NodeDocuments]
) -> list[tuple[Difference, Difference]]:
    """Return the keys whose values differ between two environments.

    For each key, the set of values in the first environment is compared with the set in the second. It does not matter
    which nodes, or how many, have each value.

    Returns:
        One pair for each differing key: its values in the first environment, and its values in the second.
    """
    differences = []
    first_leaves, second_leaves = _collect_leaves(first_nodes), _collect_leaves(second_nodes)
    for source, path in {**first_leaves, **second_leaves}:
        first_values, second_values = first_leaves.get((source, path), {}), second_leaves.get((source, path), {})
        if set(map(dumps_canonical, first_values.values())) != set(map(dumps_canonical, second_values.values())):
            differences.append(
                (
                    Difference(source, path, group_by_value(first_values.items())),
                    Difference(source, path, group_by_value(second_values.items())),
                )
            )
    return differences


def has_mixed_layouts(*environments: Mapping[str, NodeDocuments]) -> bool:
    """Return whether the nodes mix Fuel 9's layout (``astute``) with Fuel 10's (``cluster`` and ``node``)."""
    return len({"astute" in documents for nodes in environments for documents in nodes.values()}) > 1


def convert_to_fuel9_layout(nodes: Mapping[str, NodeDocuments]) -> dict[str, NodeDocuments]:
    """Merge the ``cluster`` and ``node`` data sources of each Fuel 10 node into Fuel 9's single ``astute``.

    Values from ``node`` take precedence. Fuel 9 nodes are returned unchanged.
    """

    def convert_node(documents: NodeDocuments) -> NodeDocuments:
        if "astute" in documents:
            return documents
        other_documents = dict(documents)
        base_document = merge_recursively(other_documents.pop("cluster", {}), other_documents.pop("node", {}))
        return {**other_documents, "astute": base_document}

    return {node_id: convert_node(documents) for node_id, documents in nodes.items()}


def _list_data_sources(nodes: Mapping[str, NodeDocuments]) -> list[str]:
    return list(dict.fromkeys(source for documents in nodes.values() for source in documents))


def _find_differences(
    source: str, path: KeyPath, values_by_node_id: Mapping[str, JsonOrAbsent]
) -> Iterator[Difference]:
    first_value, *other_values = values_by_node_id.values()
    if all(is_json_equal(first_value, value) for value in other_values):
        return
    if path[:1] == (CONFIGURATION_KEY,) and all(
        value is ABSENT or (value and isinstance(value, Mapping)) for value in values_by_node_id.values()
    ):
        # Treat a missing mapping as empty, so that each service option is reported separately.
        values_by_node_id = {node_id: {} if value is ABSENT else value for node_id, value in values_by_node_id.items()}
    if not all(isinstance(value, Mapping) for value in values_by_node_id.values()):
        yield Difference(source, path, group_by_value(values_by_node_id.items()))
        return
    for key in dict.fromkeys(key for value in values_by_node_id.values() for key in value):
        children = {node_id: value.get(key, ABSENT) for node_id, value in values_by_node_id.items()}
        if not is_implied_difference((*path, key), values_by_node_id.values()):
            yield from _find_differences(source, (*path, key), children)


def _collect_leaves(nodes: Mapping[str, NodeDocuments]) -> dict[tuple[str, KeyPath], dict[str, Json]]:
    """Flatten the nodes' documents into ``{(data source, key path): {node ID: value}}``."""
    leaves: dict[tuple[str, KeyPath], dict[str, Json]] = defaultdict(dict)
    for node_id, documents in nodes.items():
        for source, document in documents.items():
            for path, value in iter_leaves(document):
                if path and not (is_ensure_key(path) and is_implied_difference(path, [get_value(document, path[:-1])])):
                    leaves[source, path][node_id] = value
    return leaves


def _get_value(document: Document | None, path: KeyPath) -> JsonOrAbsent:
    return edits.get_value(document, path) if document is not None and edits.has_key(document, path) else ABSENT

"""Look up several keys on many nodes, for a tool that needs the values that Puppet reads."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.hiera.gaps import HierarchyGap
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.layers import NodeSettings
from configdb_sync.basics.hiera.lookup import HieraLookupError, Layer, MergeStrategy
from configdb_sync.core.inventory.keys import suggest_keys
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.queries import explanation
from configdb_sync.core.queries.key_readers import find_key_readers
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.errors import NodeError

type VisibleSources = Mapping[str, Callable[[LevelPath], Document]]
"""For each data source that a caller may read, a function that returns its masked data at a level."""


@dataclass(frozen=True)
class NodeLookups:
    """The results of the lookups on one node, by key name. A key that the node does not have is in neither mapping.

    Attributes:
        values: The values, which are masked only if the documents were.
        errors: For each key whose value is unknown, the reason.
    """

    node: Node
    values: dict[str, Json] = field(default_factory=dict, repr=False)
    errors: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class NodeValuesPage:
    """The values of some of an environment's nodes.

    Attributes:
        warnings: Each reason why Puppet may read another value, or why a key was not found, with the node IDs.
        marker: The ID of the last node if more nodes follow, or else None.
    """

    nodes: Sequence[NodeLookups]
    warnings: Mapping[str, Sequence[str]]
    marker: str | None = None


def look_up_values(
    nodes: Iterable[tuple[Node, NodeSettings | NodeError]],
    keys: Mapping[str, KeyPath],
    merge: MergeStrategy | None,
    reader_map: ReaderMap | None,
) -> NodeValuesPage:
    """Look up keys on nodes. A failed lookup is reported for its node and key, and does not affect the others.

    Args:
        nodes: Each node with its settings, or with the error that prevents reading them. It is consumed once.
        keys: The key paths, by the names to use in the result.
        merge: The merge behavior, or None to use the same behavior as the tasks that read each key on each node.
    """
    results = []
    sample_settings: dict[tuple[str, ...], NodeSettings] = {}
    node_ids_by_warning: dict[str, dict[str, None]] = defaultdict(dict)
    for node, settings in nodes:
        if isinstance(settings, NodeError):
            reason = f"ConfigDB's copy of the node's files is incomplete: {settings.message}"
            results.append(NodeLookups(node, errors=dict.fromkeys(keys, reason)))
            continue
        result = NodeLookups(node)
        for name, key in keys.items():
            key_merge = merge or find_key_readers(reader_map, settings, key).default_merge
            try:
                lookup = explanation.look_up(settings, key, key_merge)
            except HieraLookupError as error:
                result.errors[name] = f"the lookup fails in Hiera: {error}"
                continue
            if lookup.exists:
                result.values[name] = lookup.value
            reasons = list(explanation.list_unevaluated(settings, lookup, key_merge))
            if lookup.unknown_variables:
                reasons.append("it uses a Hiera variable that is unknown here, and is treated as empty")
            for reason in reasons:
                node_ids_by_warning[f"Puppet may read another value for {name}: {reason}"][node.id] = None
        results.append(result)
        sample_settings.setdefault(node.roles, settings)

    for name, key in keys.items():
        if results and not any(name in result.values or name in result.errors for result in results):
            node_ids_by_warning[_describe_missing_key(name, key, sample_settings.values())] = {}
    return NodeValuesPage(results, {message: list(node_ids) for message, node_ids in node_ids_by_warning.items()})


def restrict_settings(settings: NodeSettings | NodeError, sources: VisibleSources) -> NodeSettings | NodeError:
    """Return a node's settings as a tenant may see them.

    The documents are masked before the lookup, so that no merge, interpolation, error or suggestion reveals a secret.
    """
    if isinstance(settings, NodeError):
        return NodeError("the node cannot be identified")
    names = [layer.name for layer in settings.layers if layer.name in sources]
    if not settings.documents.keys() <= sources.keys():
        # The variables and the gaps may be derived from another tenant's data.
        gap = HierarchyGap("the data sources of other tenants were not read")
        settings = replace(settings, variables={}, order=replace(settings.order, gaps=(gap,)))
    layers = tuple(Layer(name, sources[name](settings.levels)) for name in names)
    return replace(settings, layers=layers, unused_layers=())


def _describe_missing_key(name: str, key: KeyPath, nodes: Iterable[NodeSettings]) -> str:
    suggestions = suggest_keys((layer.document for node in nodes for layer in node.layers), key)
    message = f"none of these nodes has the key {name}"
    if name in suggestions:
        return f"{message}, because a higher-priority file hides it; try `merge=deep`"
    return f"{message}; did you mean {' or '.join(suggestions)}?" if suggestions else message

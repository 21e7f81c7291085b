"""Arrange a node's documents as layers, in the order in which Puppet reads them (U24)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from configdb_sync.common.jsonvalues import Document, Json
from configdb_sync.common.names import LevelPath
from configdb_sync.hiera.data_source_config import list_data_sources
from configdb_sync.hiera.data_sources import SUFFIX, DataSource, NodeMap, map_data_sources_to_files
from configdb_sync.hiera.hierarchy import Hierarchy
from configdb_sync.hiera.layouts import Layout, NodeFacts, detect_layout, extract_facts
from configdb_sync.hiera.lookup import Layer

BASE_SOURCES = tuple(dict.fromkeys(name.removesuffix(SUFFIX) for layout in Layout for name in layout.base_files))
_CALLER_VARIABLES = {
    "override/class/*": "calling_class",
    "override/module/*": "calling_module",
    "class/*": "calling_class",
    "module/*": "calling_module",
}
"""Families from which Hiera reads only the file of the calling class or module."""


def is_caller_specific(data_source: str) -> bool:
    """Return whether Hiera reads a data source only for one Puppet class or module."""
    return f"{data_source.rpartition('/')[0]}/*" in _CALLER_VARIABLES


def identify_node(documents: Mapping[str, Document]) -> tuple[Layout, NodeFacts]:
    """Return a node's layout and facts from its documents by data source. Raises ``NodeError``."""
    base_files = {name + SUFFIX: documents[name] for name in BASE_SOURCES if documents.get(name)}
    layout = detect_layout(base_files)
    return layout, extract_facts(layout, base_files)


@dataclass(frozen=True)
class SourceOrder:
    """A node's data sources. ``hierarchy`` has those that Hiera reads, highest priority first."""

    facts: NodeFacts
    hierarchy: tuple[str, ...]
    data_sources: tuple[str, ...]


@dataclass(frozen=True)
class PuppetCaller:
    """The Puppet class and module that perform a lookup, if any."""

    calling_class: str | None = None
    calling_module: str | None = None

    @property
    def variables(self) -> dict[str, str]:
        """The caller as Hiera variables."""
        variables = {"calling_class": self.calling_class, "calling_module": self.calling_module}
        return {name: value for name, value in variables.items() if value is not None}


NO_CALLER = PuppetCaller()


@dataclass(frozen=True)
class NodeSettings:
    """The layers and variables of one node.

    Attributes:
        node: The node's value of the node level in ConfigDB.
        layers: The non-empty data sources that Hiera reads, highest priority first.
        unused_layers: The non-empty data sources that are not in the hierarchy.
        notes: The parts of the node's ``hiera.yaml`` that lookups ignore.
    """

    node: str
    levels: LevelPath
    layers: tuple[Layer, ...] = field(repr=False)
    variables: Mapping[str, Json] = field(repr=False)
    unused_layers: tuple[Layer, ...] = field(default=(), repr=False)
    notes: tuple[str, ...] = ()

    @property
    def all_layers(self) -> tuple[Layer, ...]:
        """The layers, followed by those that Hiera does not read."""
        return (*self.layers, *self.unused_layers)

    @property
    def documents(self) -> dict[str, Document]:
        """The effective data by data source, whether Hiera reads it or not."""
        return {layer.name: layer.document for layer in self.all_layers}

    def select_key(self, key: str) -> dict[str, Document]:
        """Return ``documents`` reduced to a single top-level key. Those that lack it are empty."""
        return {name: {key: document[key]} if key in document else {} for name, document in self.documents.items()}


@dataclass(frozen=True)
class LayerBuilder:
    """Builds a node's layers from its documents.

    ``data_sources`` modifies the default data sources. ``hierarchy`` applies to all nodes if it is set. Otherwise each
    node's hierarchy is used if it is known, or else the default order.
    """

    data_sources: Sequence[Json] = ()
    hierarchy: Hierarchy | None = None
    caller: PuppetCaller = NO_CALLER

    def build(
        self,
        node_id: str,
        levels: LevelPath,
        documents: Mapping[str, Document],
        node_hierarchy: Hierarchy | None = None,
    ) -> NodeSettings:
        """Build a node's layers from its effective data by data source.

        Raises ``NodeError`` if no base document identifies the node.
        """
        nonempty_documents = {name: document for name, document in documents.items() if document}
        order = self.order_sources(nonempty_documents, node_hierarchy)
        layers = tuple(Layer(name, nonempty_documents[name]) for name in order.hierarchy)
        unused_layers = tuple(
            Layer(name, nonempty_documents[name]) for name in sorted(nonempty_documents.keys() - set(order.hierarchy))
        )
        notes = node_hierarchy.notes if node_hierarchy is not None and self.hierarchy is None else ()
        return NodeSettings(
            node_id,
            levels,
            layers,
            {**_build_fact_variables(order.facts), **self.caller.variables},
            unused_layers,
            notes,
        )

    def order_sources(self, documents: Mapping[str, Document], node_hierarchy: Hierarchy | None = None) -> SourceOrder:
        """Return the order in which a node reads the data sources of ``documents``, including the empty ones.

        Raises ``NodeError`` if no base document identifies the node.
        """
        layout, facts = identify_node(documents)
        sources = list_data_sources(layout, facts.scope, self.data_sources)
        node_map = map_data_sources_to_files(sources, facts.scope, [name + SUFFIX for name in documents])
        hierarchy = self.hierarchy or node_hierarchy
        if hierarchy is None:
            names = list(self._iter_default_order(sources, node_map))
        else:
            paths = hierarchy.resolve_paths({**_build_fact_variables(facts), **self.caller.variables})
            names = [name for path in paths if (name := node_map.get_data_source(path + SUFFIX)) is not None]
        return SourceOrder(
            facts,
            tuple(name for name in dict.fromkeys(names) if name in documents),
            tuple(name for name in node_map.sources if name in documents),
        )

    def build_from_files(
        self, node_id: str, files: Mapping[str, Document], node_hierarchy: Hierarchy | None = None
    ) -> NodeSettings:
        """Build a node's layers from its files, keyed by path relative to ``/etc/hiera``. Raises ``NodeError``."""
        layout = detect_layout(files)
        facts = extract_facts(layout, {path: files[path] for path in layout.base_files if path in files})
        node_map = map_data_sources_to_files(
            list_data_sources(layout, facts.scope, self.data_sources), facts.scope, files
        )
        documents = {node_map.files[path]: files[path] for path in files if path in node_map.files}
        return self.build(node_id, (), documents, node_hierarchy)

    def _iter_default_order(self, sources: Sequence[DataSource], node_map: NodeMap) -> Iterator[str]:
        """Yield the data source names in the order that applies when a node's ``hiera.yaml`` is unknown."""
        for source in sources:
            if not source.is_family:
                yield source.name
            elif source.path in _CALLER_VARIABLES:
                caller_name = self.caller.variables.get(_CALLER_VARIABLES[source.path])
                if caller_name is not None:
                    yield f"{source.directory}/{caller_name}"
            else:
                yield from sorted(name for name in node_map.sources if name.rpartition("/")[0] == source.directory)


def _build_fact_variables(node_facts: NodeFacts) -> dict[str, Json]:
    """Return the Facter facts that can be derived from the base files."""
    facts = {"fqdn": node_facts.fqdn, "hostname": node_facts.hostname}
    if node_facts.fqdn is not None:
        facts["domain"] = node_facts.fqdn.partition(".")[2]
    variables = {name: value for name, value in facts.items() if value is not None}
    return {**variables, "facts": variables}

"""Arrange a node's documents in the order in which Puppet reads them.

A *layer* is one document in this order. A *gap* is a part of the hierarchy that cannot be evaluated (see ``gaps``).
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from msgspec.structs import replace

from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.hiera.data_source_config import list_data_sources
from configdb_sync.basics.hiera.data_sources import SUFFIX, DataSource, NodeMap, map_data_sources_to_files
from configdb_sync.basics.hiera.gaps import HierarchyGap
from configdb_sync.basics.hiera.hierarchy import HIERA_DATADIR, UNKNOWN_HIERARCHY, HieraLevel, Hierarchy, UnreadFile
from configdb_sync.basics.hiera.layouts import Layout, NodeFacts, detect_layout, extract_facts
from configdb_sync.basics.hiera.lookup import HieraVersion, Layer

BASE_SOURCES = tuple(dict.fromkeys(name.removesuffix(SUFFIX) for layout in Layout for name in layout.base_files))
_CALLER_VARIABLES = {
    "override/class/*": "calling_class",
    "override/module/*": "calling_module",
    "class/*": "calling_class",
    "module/*": "calling_module",
}
"""The directories in which Hiera reads only the calling class's or module's file, and the variable that selects it."""


def is_caller_specific(data_source: str) -> bool:
    """Return whether Hiera reads a data source only for one Puppet class or module."""
    return f"{data_source.rpartition('/')[0]}/*" in _CALLER_VARIABLES


def is_plugin_file(data_source: str) -> bool:
    """Return whether a data source is written by plugin tasks."""
    return data_source.startswith("plugins/") or data_source == "override/plugins"


def identify_node(documents: Mapping[str, Document]) -> tuple[Layout, NodeFacts]:
    """Return the layout of a node's ``/etc/hiera`` (Fuel 9 or 10), and facts such as the node's ID.

    ``documents`` is keyed by data source. Raises ``NodeError`` if a document that identifies the node, such as
    ``astute``, is missing or has invalid facts.
    """
    base_files = {name + SUFFIX: documents[name] for name in BASE_SOURCES if documents.get(name)}
    layout = detect_layout(base_files)
    return layout, extract_facts(layout, base_files)


@dataclass(frozen=True)
class SourceOrder:
    """The order in which Hiera reads a node's data sources.

    Attributes:
        hierarchy: The data sources that Hiera reads, highest priority first.
        data_sources: All of the node's data sources that have a document, whether or not Hiera reads them.
        gaps: The parts of the hierarchy that Hiera may also read, but that cannot be evaluated here.
        unresolved_levels: The hierarchy levels that depend on unknown variables.
    """

    facts: NodeFacts
    hierarchy: tuple[str, ...]
    data_sources: tuple[str, ...]
    gaps: tuple[HierarchyGap, ...]
    unresolved_levels: tuple[str, ...]
    hiera_version: HieraVersion


@dataclass(frozen=True)
class PuppetCaller:
    """The Puppet class and module that perform a lookup, if any."""

    calling_class: str | None = None
    calling_module: str | None = None

    @property
    def variables(self) -> dict[str, str]:
        """The caller as Hiera variables."""
        return {name: value for name, value in vars(self).items() if value is not None}


NO_CALLER = PuppetCaller()


@dataclass(frozen=True)
class NodeSettings:
    """The documents and variables that are needed for Hiera lookups on one node.

    Attributes:
        node: The level value that identifies the node in ConfigDB, such as ``2`` in ``nodes=2``.
        layers: The non-empty data sources that Hiera reads, highest priority first.
        unused_layers: The non-empty data sources that are not in the hierarchy.
        hierarchy: The node's parsed ``hiera.yaml``, if it is known.
        order: The hierarchy as resolved for this node. The positions in ``order.gaps`` are indexes into ``layers``.
    """

    node: str
    levels: LevelPath
    layers: tuple[Layer, ...] = field(repr=False)
    variables: Mapping[str, Json] = field(repr=False)
    unused_layers: tuple[Layer, ...] = field(repr=False)
    hierarchy: Hierarchy
    order: SourceOrder

    @property
    def all_layers(self) -> tuple[Layer, ...]:
        """The layers that Hiera reads, followed by the unused layers."""
        return (*self.layers, *self.unused_layers)

    @property
    def documents(self) -> dict[str, Document]:
        """The effective data of each data source, including the data sources that Hiera does not read."""
        return {layer.name: layer.document for layer in self.all_layers}

    def select_key(self, key: str) -> dict[str, Document]:
        """Return a copy of ``documents`` in which each document contains only the top-level key ``key``.

        A document that does not contain the key becomes empty.
        """
        return {name: {key: document[key]} if key in document else {} for name, document in self.documents.items()}


@dataclass(frozen=True)
class LayerBuilder:
    """Arranges a node's documents in Hiera's lookup order.

    Attributes:
        data_sources: Entries of the ``data_sources`` setting, which modify the default data sources.
        hierarchy: A hierarchy to use for all nodes. If it is None, each node's own hierarchy is used. A node whose
            hierarchy is unknown uses the default order.
    """

    data_sources: Sequence[Json] = ()
    hierarchy: Hierarchy | None = None
    caller: PuppetCaller = NO_CALLER

    def build(
        self,
        node_id: str,
        levels: LevelPath,
        documents: Mapping[str, Document],
        node_hierarchy: Hierarchy = UNKNOWN_HIERARCHY,
    ) -> NodeSettings:
        """Arrange a node's effective data, keyed by data source, in Hiera's lookup order.

        Raises ``NodeError`` if the node cannot be identified from a base document such as ``astute``.
        """
        nonempty_documents = {name: document for name, document in documents.items() if document}
        order = self.order_sources(nonempty_documents, node_hierarchy)
        layers = tuple(Layer(name, nonempty_documents[name]) for name in order.hierarchy)
        unused_layers = tuple(
            Layer(name, nonempty_documents[name]) for name in sorted(nonempty_documents.keys() - set(order.hierarchy))
        )
        variables = {**build_variables(order.facts), **self.caller.variables}
        return NodeSettings(node_id, levels, layers, variables, unused_layers, self.hierarchy or node_hierarchy, order)

    def order_sources(
        self, documents: Mapping[str, Document], node_hierarchy: Hierarchy = UNKNOWN_HIERARCHY
    ) -> SourceOrder:
        """Return the order in which Hiera reads a node's documents, including empty documents.

        ``documents`` is keyed by data source, or by file path for files that are not data sources. Raises ``NodeError``
        if the node cannot be identified from a base document such as ``astute``.

        Each data source appears once, at the first level that reads it. Any other file that Hiera might read is
        reported as a *gap*. A gap's position is the number of data sources that take precedence over it.

        In this example, ``calling_module`` is unknown, so ``module/nova`` may or may not take precedence over
        ``astute``:

        >>> documents = {"astute": {"uid": "1", "deployment_id": 5}, "globals": {}, "module/nova": {"debug": True}}
        >>> hierarchy = Hierarchy(("globals", "module/%{calling_module}", "astute"))
        >>> order = LayerBuilder().order_sources(documents, hierarchy)
        >>> order.hierarchy
        ('globals', 'astute')
        >>> [(gap.position, gap.data_source) for gap in order.gaps]
        [(1, 'module/nova')]
        """
        # Hierarchy levels refer to files, but the documents are keyed by data source.
        layout, facts = identify_node(documents)
        sources = list_data_sources(layout, facts.scope, self.data_sources)
        node_map = map_data_sources_to_files(sources, facts.scope, [name + SUFFIX for name in documents])
        names_by_file = {name: name for name in documents if name.endswith(SUFFIX)}
        names_by_file |= {path: name for name, path in node_map.sources.items() if name in documents}

        hierarchy = self.hierarchy or node_hierarchy
        variables = {**build_variables(facts), **self.caller.variables}
        version = hierarchy.detect_hiera_version(facts.scope)
        levels = hierarchy.resolve(variables, version) or _build_default_hierarchy(sources, node_map).resolve(variables)
        unread_files = self._list_unread_files(levels, node_hierarchy, node_map)
        resolved_files = {level.file for level in levels if level.is_resolved}

        names: list[str] = []
        gaps = hierarchy.list_gaps()
        for level in levels:
            position = len(names)
            gaps += _find_unread_gaps(level, position, unread_files)
            for name, reason in _find_uncertain_sources(level, version, names_by_file, resolved_files).items():
                gaps.append(HierarchyGap(reason, position, frozenset(documents[name]), data_source=name))
            if level.file in names_by_file and names_by_file[level.file] not in names:
                names.append(names_by_file[level.file])
        return SourceOrder(
            facts,
            hierarchy=tuple(names),
            data_sources=tuple(name for name in node_map.sources if name in documents),
            gaps=tuple(gaps),
            unresolved_levels=tuple(str(level) for level in levels if not level.is_resolved),
            hiera_version=version,
        )

    def _list_unread_files(
        self, levels: Sequence[HieraLevel], node_hierarchy: Hierarchy, node_map: NodeMap
    ) -> list[UnreadFile]:
        """Return the files that may exist on the node, but whose values no sync has uploaded."""
        unread_files = list(node_hierarchy.unread_files)
        if self.hierarchy is None:
            return unread_files
        # A sync looks only for data sources, and for the files that the node's own hierarchy refers to.
        for level in levels:
            path = f"{level}{SUFFIX}"
            if level.template not in node_hierarchy.levels and not node_map.get_data_source(path):
                unread_files.append(UnreadFile(path, None))
        return unread_files

    def build_from_files(
        self, node_id: str, files: Mapping[str, Document], unreadable_paths: Collection[str], node_hierarchy: Hierarchy
    ) -> NodeSettings:
        """Arrange all of a node's files in Hiera's lookup order, including files that are not data sources.

        Paths are relative to ``/etc/hiera``. Raises ``NodeError`` if the node cannot be identified from a file such as
        ``astute.yaml``.
        """
        layout = detect_layout(files)
        facts = extract_facts(layout, files)
        node_map = map_data_sources_to_files(
            list_data_sources(layout, facts.scope, self.data_sources), facts.scope, files
        )
        documents = {node_map.files.get(path, path): document for path, document in files.items()}
        unread_files = tuple(UnreadFile(path, None) for path in unreadable_paths)
        return self.build(node_id, (), documents, replace(node_hierarchy, unread_files=unread_files))


def build_variables(node_facts: NodeFacts) -> dict[str, Json]:
    """Return the Hiera variables, such as ``fqdn``, that can be derived from a node's facts."""
    known_facts = {"fqdn": node_facts.fqdn, "hostname": node_facts.hostname}
    if node_facts.fqdn is not None:
        known_facts["domain"] = node_facts.fqdn.partition(".")[2]
    names = {name: value for name, value in known_facts.items() if value is not None}
    facts = {**names, "networking": names}
    # Only Fuel's globals task sets disable_globals_yaml, to exclude files from that task's lookups.
    return {**facts, "facts": facts, "disable_globals_yaml": ""}


def _build_default_hierarchy(sources: Sequence[DataSource], node_map: NodeMap) -> Hierarchy:
    """Return the hierarchy that is assumed if a node's ``hiera.yaml`` is unknown."""
    levels = []
    for source in sources:
        if source.path in _CALLER_VARIABLES:
            levels.append(f"{source.directory}/%{{{_CALLER_VARIABLES[source.path]}}}")
        elif source.is_family:
            levels += sorted(name for name in node_map.sources if name.rpartition("/")[0] == source.directory)
        elif source.name in node_map.sources:
            levels.append(node_map.sources[source.name].removesuffix(SUFFIX))
    return Hierarchy(tuple(levels))


def _find_unread_gaps(level: HieraLevel, position: int, files: Iterable[UnreadFile]) -> Iterator[HierarchyGap]:
    """Yield a gap for each file that a level may refer to, and whose values are unknown."""
    if not {".", ".."}.isdisjoint(str(level).split("/")):
        yield HierarchyGap(f"{level} in hiera.yaml may point outside {HIERA_DATADIR}, and was not read", position)
    for file in filter(lambda file: level.may_read(file.path), files):
        if file.keys is None:
            yield HierarchyGap(f"{file.path} was not read", position)
        elif level.is_resolved:
            description = f"Hiera reads {file.path}, which is not in the data_sources setting"
            yield HierarchyGap(description, position, file.keys, unread_file=file.path)
        else:
            yield HierarchyGap(_describe_candidate(level, file.path), position, file.keys)


def _find_uncertain_sources(
    level: HieraLevel, version: HieraVersion, names_by_file: Mapping[str, str], resolved_files: Collection[str | None]
) -> dict[str, str]:
    """Return the data sources that Hiera may or may not read at a level, mapped to the reason for the uncertainty."""
    if not level.is_resolved:
        # If another level refers to a file explicitly, assume that the file belongs to that level.
        candidates = [file for file in names_by_file if file not in resolved_files and level.may_read(file)]
        return {names_by_file[file]: _describe_candidate(level, file) for file in candidates}
    if level.file and level.file in names_by_file and version is not HieraVersion.V5 and level.has_structured_fact:
        reason = f"Hiera 1, or a Puppet without structured facts, skips {level.template} in hiera.yaml"
        return {names_by_file[level.file]: reason}
    return {}


def _describe_candidate(level: HieraLevel, file: str) -> str:
    return f"{level} in hiera.yaml has an unknown variable, so it is unclear whether Puppet reads {file}"

"""The implementation of ``Environment.lookup``, ``find`` and ``compare`` (U24, U26)."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path

from configdb_sync.api.arguments import Selection
from configdb_sync.api.session import Session
from configdb_sync.common.jsonvalues import is_json_equal
from configdb_sync.common.masking import Masker
from configdb_sync.common.names import LevelPath
from configdb_sync.configdb import changes, model
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.errors import DocumentError, NodeError, SettingsError, UnknownNameError
from configdb_sync.hiera import hierarchy
from configdb_sync.hiera.documents import HieraReader
from configdb_sync.hiera.keys import KeyPath, format_key
from configdb_sync.hiera.layers import LayerBuilder, NodeSettings, PuppetCaller
from configdb_sync.hiera.lookup import HieraLookupError, MergeStrategy
from configdb_sync.inventory.discovery import select_in_source
from configdb_sync.inventory.keys import is_overlapping, suggest_keys
from configdb_sync.inventory.nodes import Node
from configdb_sync.nodes.directory import DirectoryNodes
from configdb_sync.overrides.storage import OverrideStorage
from configdb_sync.queries import comparison, explanation
from configdb_sync.queries.comparison import Difference
from configdb_sync.queries.node_settings import read_node_settings
from configdb_sync.queries.results import Comparison, LookupResult, MissingKeyError, SearchResult
from configdb_sync.queries.search import Pattern, Search, group_matches


@dataclass
class _StoredNodes:
    """The selected nodes of an environment in ConfigDB. ``notes`` collects those that have no usable settings."""

    client: ConfigDBClient
    environment: model.StoredEnvironment
    nodes: Sequence[Node]
    arrangement: LayerBuilder
    parallel: int
    notes: list[str] = field(default_factory=list)

    def read(self) -> Iterator[NodeSettings]:
        """Yield one node at a time: the settings of all nodes may not fit into memory."""
        levels = {node.id: node.levels for node in self.nodes}
        is_empty = True
        for node_id, result in read_node_settings(
            self.client, self.environment, levels, self.arrangement, parallel=self.parallel
        ):
            if isinstance(result, NodeError):
                self.notes.append(f"node {node_id} is skipped: {result.message}")
            else:
                is_empty = False
                yield result
        if is_empty:
            raise UnknownNameError(
                f"ConfigDB has no settings of a node of environment {self.environment.id}",
                hint=f"`configdb-sync sync --env {self.environment.id} --from ...` uploads them",
            )

    def read_documents(self, key: KeyPath | None) -> dict[str, comparison.NodeDocuments]:
        """Return the effective data by node ID, restricted to the block of ``key`` if given."""
        return {node.node: node.documents if key is None else node.select_key(key[0]) for node in self.read()}

    def extend_masker(self, masker: Masker) -> Masker:
        """Return a masker that also hides the values of the environment's sensitive rules."""
        storage = OverrideStorage.open(self.client, self.environment.id)
        return storage.extend_masker(masker, (node.levels for node in self.nodes))


@dataclass(frozen=True)
class Queries:
    """Queries on the selected nodes of one environment. ``Environment`` documents the arguments."""

    session: Session
    environment_id: int
    selection: Selection

    def lookup(
        self,
        key: KeyPath,
        *,
        merge: str,
        explain: bool,
        files: Path | None,
        hiera_yaml: Path | None,
        asker: PuppetCaller,
    ) -> LookupResult:
        """Look a key up on the selected nodes, which must agree."""
        if self.selection.is_all:
            raise SettingsError("a lookup needs a node", hint="give --node or --role")
        behaviour = _parse_merge(merge)
        order = None if hiera_yaml is None else _read_hierarchy(hiera_yaml)
        notes = [f"{hiera_yaml}: {note}" for note in order.notes] if order else []
        with ExitStack() as stack:
            if files is None:
                stored = stack.enter_context(self._open())
                arrangement = replace(stored.arrangement, hierarchy=order, caller=asker)
                nodes = replace(stored, arrangement=arrangement, notes=notes).read()
                client, environment = stored.client, stored.environment
            else:
                nodes = self._read_files(files, LayerBuilder(self.session.settings.data_sources, order, asker), notes)
                client, environment = None, None
            try:
                first, result = _look_up_on_nodes(nodes, key, behaviour)
                details = explanation.explain(client, environment, first, key, behaviour) if explain else None
            except HieraLookupError as error:
                raise SettingsError(f"{format_key(key)}: {error}", hint="Hiera on the node fails as well") from None
        document = None if details is None else explanation.to_json(details, key, self._load_masker(first.levels))
        return replace(result, explanation=document, notes=(*notes, *result.notes))

    def find(self, pattern: Pattern) -> SearchResult:
        """Return the keys that match a pattern."""
        with self._open() as stored:
            masker = stored.extend_masker(self.session.masker)
            search = Search(pattern, masker)
            hits = group_matches(
                (node.node, layer.name, path, value)
                for node in stored.read()
                for layer in node.all_layers
                for path, value in search.find_matches(layer.name, layer.document)
            )
        masked = tuple(replace(hit, value=masker.mask(hit.path, hit.value)) for hit in hits)
        return SearchResult(masked, tuple(stored.notes))

    def compare_nodes(self, key: KeyPath | None) -> Comparison:
        """Compare the selected nodes with each other."""
        with self._open() as stored:
            if key is None and len(stored.nodes) == 1 and not self.selection.is_all:
                raise SettingsError(f"only node {stored.nodes[0].id} is selected", hint="name several: --node 1,2")
            documents = stored.read_documents(key)
            differences = comparison.compare_nodes(documents) if key is None else comparison.compare_key(documents, key)
            if key is not None and not differences:
                raise _build_key_error("no node has the key", key, stored.read())
            masker = stored.extend_masker(self.session.masker)
        keys = tuple((_mask(difference, masker),) for difference in differences)
        return Comparison((self.environment_id,), keys, len(documents), tuple(stored.notes))

    def compare_environments(self, other: Queries, key: KeyPath | None) -> Comparison:
        """Compare the values that occur in this environment and in another."""
        if self.selection.names:
            raise SettingsError("--node excludes two environments", hint="name one environment, or use --role")
        with self._open() as first, other._open() as second:
            sides = first.read_documents(key), second.read_documents(key)
            if key is not None and not any(comparison.compare_key(side, key) for side in sides):
                raise _build_key_error("no node has the key", key, first.read())
            masker = second.extend_masker(first.extend_masker(self.session.masker))
        keys = tuple(
            tuple(_mask(difference, masker) for difference in pair)
            for pair in comparison.compare_environments(*sides)
            if key is None or is_overlapping(key, pair[0].path)
        )
        environment_ids = self.environment_id, other.environment_id
        return Comparison(environment_ids, keys, sum(map(len, sides)), (*first.notes, *second.notes))

    @contextmanager
    def _open(self) -> Iterator[_StoredNodes]:
        with self.session.open_client() as client:
            inventory = self.session.load_inventory(client, self.environment_id)
            yield _StoredNodes(
                client,
                changes.require_environment(client, self.environment_id),
                inventory.select(*self.selection),
                LayerBuilder(self.session.settings.data_sources or inventory.data_sources),
                self.session.reader_threads,
            )

    def _load_masker(self, *level_paths: LevelPath) -> Masker:
        with self.session.open_client() as client:
            try:
                storage = OverrideStorage.open(client, self.environment_id)
            except UnknownNameError:
                return self.session.masker  # Files can be queried before the first sync.
            return storage.extend_masker(self.session.masker, level_paths)

    def _read_files(self, directory: Path, arrangement: LayerBuilder, notes: list[str]) -> Iterator[NodeSettings]:
        source = DirectoryNodes(directory, env=self.environment_id, writable=self.session.settings.writable)
        reader = HieraReader()
        for result in source.read(select_in_source(source, *self.selection, environment_id=self.environment_id)):
            if isinstance(result, NodeError):
                raise result
            node_hierarchy = None
            if result.hiera_yaml is not None and arrangement.hierarchy is None:
                try:
                    node_hierarchy = hierarchy.parse(result.hiera_yaml)
                except DocumentError as error:
                    notes.append(f"The hiera.yaml of node {result.node_id} is not followed: {error.message}")
            documents = {path: reader.read(file.content).values for path, file in result.files.items()}
            yield arrangement.build_from_files(result.node_id, documents, node_hierarchy)


def _look_up_on_nodes(
    nodes: Iterator[NodeSettings], key: KeyPath, merge: MergeStrategy
) -> tuple[NodeSettings, LookupResult]:
    """Return the first node, and the result that all nodes share."""
    first = next(nodes)
    answer = explanation.look_up(first, key, merge)
    node_ids = [first.node]
    for node in nodes:
        other = explanation.look_up(node, key, merge)
        if other.exists != answer.exists or not is_json_equal(other.value, answer.value):
            raise SettingsError(
                f"nodes {first.node} and {node.node} read different values for {format_key(key)}",
                hint="name one node, or see all values with `configdb-sync compare --key`",
            )
        node_ids.append(node.node)
    notes = [f"The hiera.yaml of node {first.node}: {note}" for note in first.notes]
    notes += [
        f"The variable {name} is not known here; it counts as empty." for name in sorted(answer.unknown_variables)
    ]
    error = None if answer.exists else _build_key_error(f"node {first.node} has no key", key, [first])
    return first, LookupResult(answer.value, tuple(node_ids), notes=tuple(notes), error=error)


def _build_key_error(message: str, key: KeyPath, nodes: Iterable[NodeSettings]) -> MissingKeyError:
    suggestions = suggest_keys((layer.document for node in nodes for layer in node.layers), key)
    hint = f"did you mean {' or '.join(suggestions)}?" if suggestions else "`configdb-sync find '*'` lists all keys"
    return MissingKeyError(f"{message} {format_key(key)}", hint=hint)


def _parse_merge(name: str) -> MergeStrategy:
    try:
        return MergeStrategy(name)
    except ValueError:
        choices = ", ".join(merge.value for merge in MergeStrategy)
        raise SettingsError(f"{name!r} is not a merge behaviour", hint=f"use one of {choices}") from None


def _read_hierarchy(path: Path) -> hierarchy.Hierarchy:
    try:
        return hierarchy.parse(path.read_bytes())
    except (OSError, DocumentError) as error:
        reason = error.strerror if isinstance(error, OSError) else error.message
        raise SettingsError(f"{path} cannot be used: {reason}", hint="give a node's hiera.yaml") from None


def _mask(difference: Difference, masker: Masker) -> Difference:
    groups = tuple(replace(group, value=masker.mask(difference.path, group.value)) for group in difference.groups)
    return replace(difference, groups=groups)

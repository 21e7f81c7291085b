"""Search and compare the node settings stored in ConfigDB."""

import shlex
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.keys import KeyPath, format_key, get_option_title
from configdb_sync.basics.hiera.layers import LayerBuilder, NodeSettings
from configdb_sync.basics.hiera.lookup import MergeStrategy
from configdb_sync.configdb.client import model
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.inventory.keys import is_overlapping, suggest_keys
from configdb_sync.core.inventory.nodes import Inventory, Node
from configdb_sync.core.inventory.selection import Selection
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.queries import comparison
from configdb_sync.core.queries.comparison import Difference
from configdb_sync.core.queries.node_settings import read_node_settings
from configdb_sync.core.queries.results import Comparison, MissingKeyError, SearchResult
from configdb_sync.core.queries.search import KeyMatch, Pattern, Search, group_matches
from configdb_sync.core.queries.stored_keys import StoredKey, find_stored_keys
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.errors import NodeError, SettingsError, UnknownNameError
from configdb_sync.infrastructure.store.database import Database
lazy from configdb_sync.core.overrides.view import OverrideView
lazy from configdb_sync.core.queries.node_values import (
    NodeLookups,
    NodeValuesPage,
    VisibleSources,
    look_up_values,
    restrict_settings,
)
lazy from configdb_sync.core.sync.cleanup.stored_data import OUT_OF_REACH, Place, StoredData, iter_stored_data
lazy from configdb_sync.infrastructure.store.text_search import list_tables_with_text


@dataclass
class StoredNodes:
    """Queries on the settings that ConfigDB stores for a selection of nodes.

    See ``Environment`` for the query arguments.

    Attributes:
        notes: Remarks about missing or unusable nodes.
        file_warning: A warning about node files that are known to differ from ConfigDB, or None.
    """

    client: ConfigDBClient
    environment: model.StoredEnvironment
    inventory: Inventory
    selection: Selection
    nodes: Sequence[Node]
    base_masker: Masker
    layer_builder: LayerBuilder
    notes: list[str] = field(default_factory=list)
    file_warning: str | None = None

    def iter_settings(self) -> Iterator[NodeSettings]:
        """Yield the settings of one node at a time, because the settings of all nodes may not fit in memory."""
        is_empty, skipped_ids_by_reason = True, defaultdict(list)
        for node, settings in self._read_settings(self.nodes):
            if isinstance(settings, NodeError):
                skipped_ids_by_reason[settings.message].append(node.id)
            else:
                is_empty = False
                yield settings
        self.notes += [
            f"node {format_names(ids)} is skipped, because ConfigDB's copy of its files is incomplete: {text}"
            for text, ids in skipped_ids_by_reason.items()
        ]
        if is_empty:
            raise UnknownNameError(
                f"ConfigDB has no node settings for environment {self.environment.id}",
                hint=f"upload them with `configdb-sync sync --env {self.environment.id}`",
            )

    def _read_settings(self, nodes: Iterable[Node]) -> Iterator[tuple[Node, NodeSettings | NodeError]]:
        return read_node_settings(self.client, self.environment, nodes, self.layer_builder)

    def _iter_settings_and_note_gaps(self) -> Iterator[NodeSettings]:
        """Yield the settings of each node, then add notes about Hiera data that may be missing from ConfigDB."""
        node_ids_by_gap = defaultdict(list)
        for node in self.iter_settings():
            for description in dict.fromkeys(gap.description for gap in node.order.gaps if gap.data_source is None):
                node_ids_by_gap[description].append(node.node)
            yield node
        self.notes += [
            f"The result may be incomplete for node {format_names(node_ids)}: {description}."
            for description, node_ids in node_ids_by_gap.items()
        ]
        if self.file_warning:
            self.notes.append(f"The nodes may have other values: {self.file_warning}.")

    def _read_documents(self, key: KeyPath | None, base: Masker) -> tuple[dict[str, comparison.NodeDocuments], Masker]:
        """Return the effective data by node ID, and a masker for its secrets.

        If ``key`` is given, only the top-level block that contains the key is returned.
        """
        documents_by_node: dict[str, comparison.NodeDocuments] = {}
        masker = self._load_masker(base)
        for node in self._iter_settings_and_note_gaps():
            masker = masker.with_secrets_in(node.documents.values())
            documents_by_node[node.node] = node.documents if key is None else node.select_key(key[0])
        return documents_by_node, masker

    def _load_masker(self, base: Masker) -> Masker:
        """Return the environment's masker.

        Raises ``DamagedRulesError`` if the rules cannot be read, because they may mark any value as sensitive.
        """
        return load_masker(self.client, self.environment.id, base, [node.levels for node in self.nodes])

    def find(self, pattern: Pattern, *, max_matches: int | None = None) -> SearchResult[KeyMatch]:
        """Return the keys that match a pattern.

        Raises ``SettingsError`` if there are more than ``max_matches`` matches across all nodes.
        """
        search = Search(pattern, self._load_masker(self.base_masker))
        node_matches = (
            (node.node, layer.name, path, value)
            for node in self._iter_settings_and_note_gaps()
            for layer in node.all_layers
            for path, value in search.find_matches(layer.name, layer.document)
        )
        matches = group_matches(islice(node_matches, max_matches))
        if next(node_matches, None) is not None:
            raise SettingsError("too many keys match", hint="use a more specific key or value")
        if pattern.exact:
            self.notes.append("Only the effective data was searched. Add --stored for hidden and earlier values too.")
        if not matches and pattern.value is None:
            # One node is enough for spelling suggestions. Reading all nodes again would double the search time.
            sample = islice(self.iter_settings(), 1)
            documents = (search.masker.mask((), dict(layer.document)) for node in sample for layer in node.layers)
            if suggestions := suggest_keys(documents, pattern.parts):
                self.notes.append(f"Did you mean {' or '.join(suggestions)}?")
        return SearchResult(_mask_matches(matches, pattern, search.masker), tuple(self.notes))

    def read_values(
        self,
        keys: Mapping[str, KeyPath],
        merge: MergeStrategy | None,
        reader_map: ReaderMap | None,
        *,
        marker: str | None,
        limit: int,
        sources: VisibleSources | None,
    ) -> NodeValuesPage:
        """Look up keys on up to ``limit`` nodes after the node ID ``marker``. See ``look_up_values``."""
        nodes = sorted(self.nodes, key=lambda node: natural_sort_key(node.id))
        if marker is not None:
            nodes = [node for node in nodes if natural_sort_key(node.id) > natural_sort_key(marker)]
        nodes, has_next_page = nodes[:limit], len(nodes) > limit
        if keys:
            settings = self._read_settings(nodes)
            if sources is not None:
                settings = ((node, restrict_settings(found, sources)) for node, found in settings)
            page = look_up_values(settings, keys, merge, reader_map)
        else:
            page = NodeValuesPage(list(map(NodeLookups, nodes)), {})
        warnings = dict(page.warnings)
        if missing_ids := [node.id for node in nodes if node.id in self.inventory.missing_ids]:
            warnings[
                "these nodes were erased, or the last full sync did not find them, so their data may be outdated"
            ] = missing_ids
        return NodeValuesPage(page.nodes, warnings, nodes[-1].id if has_next_page else None)

    def find_stored(self, pattern: Pattern) -> SearchResult[StoredKey]:
        """Search the stored values and overrides. If nodes are selected, search only the levels that apply to them."""
        storage = OverrideStorage.open(self.client, self.environment.id)
        innermost_paths = [(), *(node.levels for node in self.nodes)]
        if self.selection.selects_all_nodes:
            innermost_paths += self.inventory.vacant_levels
        search = Search(pattern, load_masker(self.client, self.environment.id, self.base_masker, innermost_paths))
        documents = storage.iter_documents(innermost_paths)
        stored = (StoredData(Place(kind), document, source, levels) for levels, source, kind, document in documents)
        matches = find_stored_keys(stored, search)
        return SearchResult(_mask_matches(matches, pattern, search.masker), tuple(self.notes))

    def find_secret(self, pattern: Pattern, view: OverrideView, database: Database) -> SearchResult[StoredKey]:
        """Like ``find_stored`` for a literal value, but also search the earlier versions, the history and the state."""
        levels = {node.levels[:depth] for node in self.nodes for depth in range(len(node.levels) + 1)}
        stored = iter_stored_data(view, database)
        search = Search(pattern, self._load_masker(self.base_masker))
        matches = find_stored_keys(
            (data for data in stored if self.selection.selects_all_nodes or data.levels in levels), search
        )
        in_tables = (
            StoredKey("", (table,), Place.STATE.value, search.masker.mask((), pattern.value), ((),))
            for table in list_tables_with_text(database, self.environment.id, pattern.is_in_text)
        )
        notes = (*self.notes, f"Not searched: {OUT_OF_REACH}.")
        return SearchResult((*_mask_matches(matches, pattern, search.masker), *in_tables), notes)

    def compare_nodes(self, key: KeyPath | None) -> Comparison:
        """Compare the selected nodes with each other."""
        if key is None and len(self.nodes) == 1 and not self.selection.selects_all_nodes:
            raise SettingsError(f"only node {self.nodes[0].id} is selected", hint="select at least two with `node`")
        node_documents, masker = self._read_documents(key, self.base_masker)
        differences = (
            comparison.compare_nodes(node_documents) if key is None else comparison.compare_key(node_documents, key)
        )
        if key is not None and not differences:
            raise build_missing_key_error("no node has the key", key, self.iter_settings())
        key_differences = tuple((_mask_difference(difference, masker),) for difference in differences)
        return Comparison((self.environment.id,), key_differences, len(node_documents), tuple(self.notes), key)

    def compare_environments(self, other: StoredNodes, key: KeyPath | None) -> Comparison:
        """Compare the values that occur in this environment and in another."""
        first_documents, masker = self._read_documents(key, self.base_masker)
        second_documents, masker = other._read_documents(key, masker)
        env_documents = [first_documents, second_documents]
        if key is not None and not any(comparison.compare_key(documents, key) for documents in env_documents):
            raise build_missing_key_error("no node has the key", key, self.iter_settings())
        notes = [*self.notes, *other.notes]
        if comparison.has_mixed_layouts(*env_documents):
            env_documents = list(map(comparison.convert_to_fuel9_layout, env_documents))
            notes.append(
                "Fuel 9 and 10 use different files. For this comparison, Fuel 10's data sources 'cluster' and 'node'"
                " are merged and shown as 'astute'."
            )
        key_differences = tuple(
            tuple(_mask_difference(difference, masker) for difference in pair)
            for pair in comparison.compare_environments(*env_documents)
            if key is None or is_overlapping(key, pair[0].path)
        )
        environment_ids = self.environment.id, other.environment.id
        return Comparison(environment_ids, key_differences, sum(map(len, env_documents)), tuple(notes), key)


def build_missing_key_error(message: str, key: KeyPath, nodes: Iterable[NodeSettings]) -> MissingKeyError:
    """Return an error that appends the key to ``message``, and suggests similar keys that the nodes have."""
    suggestions = suggest_keys((layer.document for node in nodes for layer in node.layers), key)
    quoted_key = shlex.quote(format_key(key if "*" in key[-1] else key[-1:]))
    hint = f"`configdb-sync find {quoted_key}` searches all keys"
    if suggestions:
        hint = f"did you mean {' or '.join(suggestions)}?"
    if format_key(key) in suggestions:
        hint = "the key exists, but a higher-priority file hides it; try `merge=deep`, or `explain`"
    elif get_option_title(key) and not suggestions:
        hint = "only overridden service options are in Hiera; look in the service's configuration file on the node"
    return MissingKeyError(f"{message} {format_key(key)}", hint=hint)


def load_masker(client: ConfigDBClient, environment_id: int, base: Masker, level_paths: Sequence[LevelPath]) -> Masker:
    """Return a masker for the documents at the given ConfigDB levels.

    Only the documents at the first entry of ``level_paths`` are searched for secret values. To add the secret values of
    other documents, call the masker's ``with_secrets_in`` method.
    """
    if base.show_secrets:
        return base
    storage = OverrideStorage.open(client, environment_id)
    return storage.load_masker(base, storage.read_rules_for_levels(level_paths), level_paths[:1])


def _mask_matches[MatchT: (KeyMatch, StoredKey)](
    matches: Iterable[MatchT], pattern: Pattern, masker: Masker
) -> tuple[MatchT, ...]:
    """Return the matches with secrets masked.

    A wildcard match is omitted if its value was identified as a secret later in the search.
    """
    return tuple(
        replace(match, path=masker.mask_path(match.path), value=masker.mask(match.path, match.value))
        for match in matches
        if pattern.matches_value(match.path, match.value, masker)
    )


def _mask_difference(difference: Difference, masker: Masker) -> Difference:
    groups = tuple(replace(group, value=masker.mask(difference.path, group.value)) for group in difference.groups)
    return replace(difference, path=masker.mask_path(difference.path), groups=groups)

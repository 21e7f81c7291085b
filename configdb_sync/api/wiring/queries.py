"""The implementation of ``Environment.lookup``, ``find`` and ``compare`` (U24, U26)."""

from __future__ import annotations

import shlex
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, nullcontext
from dataclasses import dataclass, field, replace
from itertools import islice
from pathlib import Path

import msgspec

from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath, format_names
from configdb_sync.basics.hiera import hierarchy
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.keys import KeyPath, format_key, get_option_title
from configdb_sync.basics.hiera.layers import LayerBuilder, NodeSettings, PuppetCaller
from configdb_sync.basics.hiera.lookup import HieraLookupError, MergeStrategy
from configdb_sync.configdb.client import changes, model
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.inventory.keys import is_overlapping, suggest_keys
from configdb_sync.core.inventory.nodes import Inventory, Node, UnknownNodeError
from configdb_sync.core.inventory.selection import Selection
from configdb_sync.core.overrides.storage import OverrideStorage
from configdb_sync.core.queries import comparison, explanation
from configdb_sync.core.queries.comparison import Difference
from configdb_sync.core.queries.key_readers import find_key_readers
from configdb_sync.core.queries.node_settings import read_node_settings
from configdb_sync.core.queries.results import Comparison, LookupResult, MatchT, MissingKeyError, SearchResult
from configdb_sync.core.queries.search import KeyMatch, Pattern, Search, group_matches
from configdb_sync.core.queries.stored_keys import StoredKey, find_stored_keys
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.errors import ConfigDBSyncError, DocumentError, NodeError, SettingsError, UnknownNameError
from configdb_sync.infrastructure.http.session import NO_RETRIES
from configdb_sync.operations.findings.model import DIFFERING_FILE_KINDS
from configdb_sync.operations.findings.store import FindingStore


@dataclass
class _StoredNodes:
    """The selected nodes of an environment in ConfigDB. ``notes`` names those that are missing or unusable.

    ``file_warning`` is a clause about the files that are known to differ from ConfigDB, if there are any.
    """

    client: ConfigDBClient
    environment: model.StoredEnvironment
    nodes: Sequence[Node]
    layer_builder: LayerBuilder
    parallel: int
    notes: list[str] = field(default_factory=list)
    file_warning: str | None = None

    def iter_settings(self) -> Iterator[NodeSettings]:
        """Yield one node at a time: the settings of all nodes may not fit into memory."""
        levels_by_node_id = {node.id: node.levels for node in self.nodes}
        is_empty, skipped_ids_by_reason = True, defaultdict(list)
        for node_id, settings in read_node_settings(
            self.client, self.environment, levels_by_node_id, self.layer_builder, parallel=self.parallel
        ):
            if isinstance(settings, NodeError):
                skipped_ids_by_reason[settings.message].append(node_id)
            else:
                is_empty = False
                yield settings
        self.notes += [f"node {format_names(ids)} is skipped: {text}" for text, ids in skipped_ids_by_reason.items()]
        if is_empty:
            raise UnknownNameError(
                f"ConfigDB has no node settings for environment {self.environment.id}",
                hint=f"upload them with `configdb-sync sync --env {self.environment.id}`",
            )

    def iter_settings_and_note_gaps(self) -> Iterator[NodeSettings]:
        """Like ``iter_settings``, and then note what else Hiera may read on these nodes."""
        node_ids_by_gap = defaultdict(list)
        for node in self.iter_settings():
            for description in dict.fromkeys(gap.description for gap in node.order.gaps if gap.data_source is None):
                node_ids_by_gap[description].append(node.node)
            yield node
        self.notes += [
            f"This may be incomplete for node {format_names(node_ids)}: {description}."
            for description, node_ids in node_ids_by_gap.items()
        ]
        if self.file_warning:
            self.notes.append(f"The nodes may have other values: {self.file_warning}.")

    def read_documents(self, key: KeyPath | None, base: Masker) -> tuple[dict[str, comparison.NodeDocuments], Masker]:
        """Return the effective data by node ID, and a masker for it. With ``key``, keep only its top-level key."""
        documents_by_node: dict[str, comparison.NodeDocuments] = {}
        masker = self.load_masker(base)
        for node in self.iter_settings_and_note_gaps():
            masker = masker.with_secrets_in(node.documents.values())
            documents_by_node[node.node] = node.documents if key is None else node.select_key(key[0])
        return documents_by_node, masker

    def load_masker(self, base: Masker) -> Masker:
        """Return the environment's masker. Raises ``DamagedRulesError``, since any value might be sensitive."""
        return _load_masker(self.client, self.environment.id, base, [node.levels for node in self.nodes])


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
        merge: str | None,
        explain: bool,
        files: Path | None,
        hiera_yaml: Path | None,
        caller: PuppetCaller,
        ask_nodes: bool,
        source: str | Path | None,
    ) -> LookupResult:
        """Look a key up on the selected nodes, which must agree."""
        if self.selection.selects_all_nodes:
            raise SettingsError("a lookup needs a node", hint="give `node` or `role`")
        strategy = None if merge is None else _parse_merge_strategy(merge)
        custom_hierarchy = None if hiera_yaml is None else _read_hierarchy(hiera_yaml)
        notes: list[str] = []
        file_warnings: tuple[str, ...] = ()
        with ExitStack() as stack:
            if files is None:
                stored_nodes = stack.enter_context(self._open_stored_nodes())
                layer_builder = replace(stored_nodes.layer_builder, hierarchy=custom_hierarchy, caller=caller)
                notes += stored_nodes.notes
                file_warnings = (stored_nodes.file_warning,) if stored_nodes.file_warning else ()
                nodes = replace(stored_nodes, layer_builder=layer_builder, notes=notes).iter_settings()
                client, environment = stored_nodes.client, stored_nodes.environment
            else:
                nodes = self._read_settings_from_files(files, custom_hierarchy, caller)
                client, environment = None, None
            # The nodes must agree on the value, so the first one stands for all in the masking and the explanation.
            first_node = next(nodes)
            key_readers = find_key_readers(self._load_reader_map() if explain else None, first_node, key)
            strategy = strategy or key_readers.default_merge
            try:
                lookup, unknown_variables = _look_up_on_nodes(first_node, nodes, key, strategy)
                masker, masking_notes = self._load_node_masker(client, first_node, explain=explain)
                notes += masking_notes
                lookup = _mention_unknown_variables(
                    lookup, explanation.mask_variable_names(unknown_variables, first_node, masker)
                )
                lookup = replace(lookup, unevaluated=(*lookup.unevaluated, *file_warnings))
                if lookup.exists:
                    display_value = explanation.look_up_masked(first_node, key, strategy, masker)
                    lookup = replace(lookup, display_value=display_value)
                if explain:
                    details = explanation.explain(
                        client, environment, first_node, key, strategy, key_readers=key_readers, masker=masker
                    )
                    lookup = _add_explanation(lookup, details, file_warnings)
            except HieraLookupError as error:
                raise SettingsError(
                    f"{format_key(key)}: {error}", hint="the same lookup fails in Hiera on the node"
                ) from None
        lookup = replace(lookup, notes=tuple(notes))
        # A merge behavior makes it a question about Hiera, where another file may hide an overridden option.
        if ask_nodes and merge is None and get_option_title(key):
            return self._ask_nodes(lookup, key, files or source, masker)
        return lookup

    def _ask_nodes(self, lookup: LookupResult, key: KeyPath, source: str | Path | None, masker: Masker) -> LookupResult:
        """Add what the nodes have for a service option, if its file is known (U38)."""
        # Deferred: other queries read only ConfigDB.
        from configdb_sync.api.option_check import OptionChecker
        from configdb_sync.core.overrides.option_check import list_questions
        from configdb_sync.core.queries.option_lookup import add_option_facts

        questions = list_questions(key, None)
        if not questions:
            return lookup
        checker = OptionChecker(self.session, self.environment_id, source)
        survey = checker.survey(dict.fromkeys(lookup.node_ids, questions))
        facts_by_node = {node_id: node_facts[questions[0]] for node_id, node_facts in survey.items()}
        return add_option_facts(lookup, key, facts_by_node, masker)

    def find(self, pattern: Pattern, *, max_matches: int | None = None) -> SearchResult[KeyMatch]:
        """Return the keys that match a pattern.

        Raises ``SettingsError`` if the nodes have more than ``max_matches`` in total.
        """
        with self._open_stored_nodes() as stored_nodes:
            search = Search(pattern, stored_nodes.load_masker(self.session.masker))
            node_matches = (
                (node.node, layer.name, path, value)
                for node in stored_nodes.iter_settings_and_note_gaps()
                for layer in node.all_layers
                for path, value in search.find_matches(layer.name, layer.document)
            )
            matches = group_matches(islice(node_matches, max_matches))
            if next(node_matches, None) is not None:
                raise SettingsError("too many keys match", hint="use a more specific key or value")
            if not matches and pattern.value is None:
                # One node is enough to correct a spelling, and reading all of them again would double the time.
                sample = islice(stored_nodes.iter_settings(), 1)
                documents = (search.masker.mask((), dict(layer.document)) for node in sample for layer in node.layers)
                if suggestions := suggest_keys(documents, pattern.parts):
                    stored_nodes.notes.append(f"Did you mean {' or '.join(suggestions)}?")
        return SearchResult(_mask_matches(matches, pattern, search.masker), tuple(stored_nodes.notes))

    def find_stored(self, pattern: Pattern) -> SearchResult[StoredKey]:
        """Return the matching keys at all levels, or at those that the selected nodes read."""
        with self.session.open_client() as client:
            inventory = self.session.load_inventory(client, self.environment_id)
            storage = OverrideStorage.open(client, self.environment_id)
            nodes = inventory.select(*self.selection)
            innermost_paths = [(), *(node.levels for node in nodes)]
            if self.selection.selects_all_nodes:
                innermost_paths += inventory.vacant_levels
            search = Search(pattern, _load_masker(client, self.environment_id, self.session.masker, innermost_paths))
            matches = find_stored_keys(
                client,
                self.environment_id,
                {source: storage.definitions[source] for source in storage.data_sources},
                dict.fromkeys(path[:depth] for path in innermost_paths for depth in range(len(path) + 1)),
                search,
                parallel=self.session.reader_threads,
            )
        masked_matches = _mask_matches(matches, pattern, search.masker)
        return SearchResult(masked_matches, tuple(self._describe_missing_nodes(inventory, nodes)))

    def compare_nodes(self, key: KeyPath | None) -> Comparison:
        """Compare the selected nodes with each other."""
        with self._open_stored_nodes() as stored_nodes:
            if key is None and len(stored_nodes.nodes) == 1 and not self.selection.selects_all_nodes:
                raise SettingsError(
                    f"only node {stored_nodes.nodes[0].id} is selected", hint="name at least two with `node`"
                )
            node_documents, masker = stored_nodes.read_documents(key, self.session.masker)
            differences = (
                comparison.compare_nodes(node_documents) if key is None else comparison.compare_key(node_documents, key)
            )
            if key is not None and not differences:
                raise _build_missing_key_error("no node has the key", key, stored_nodes.iter_settings())
        key_differences = tuple((_mask_difference(difference, masker),) for difference in differences)
        return Comparison((self.environment_id,), key_differences, len(node_documents), tuple(stored_nodes.notes), key)

    def compare_environments(self, other: Queries, key: KeyPath | None) -> Comparison:
        """Compare the values that occur in this environment and in another."""
        if self.selection.names:
            raise SettingsError(
                "`node` cannot be combined with two environments", hint="name one environment, or use `role`"
            )
        with self._open_stored_nodes() as first_nodes, other._open_stored_nodes() as second_nodes:
            first_documents, masker = first_nodes.read_documents(key, self.session.masker)
            second_documents, masker = second_nodes.read_documents(key, masker)
            env_documents = first_documents, second_documents
            if key is not None and not any(comparison.compare_key(documents, key) for documents in env_documents):
                raise _build_missing_key_error("no node has the key", key, first_nodes.iter_settings())
        notes = [*first_nodes.notes, *second_nodes.notes]
        if comparison.has_mixed_layouts(*env_documents):
            env_documents = (
                comparison.convert_to_fuel9_layout(env_documents[0]),
                comparison.convert_to_fuel9_layout(env_documents[1]),
            )
            notes.append("The layouts differ: Fuel 10's cluster and node are merged and shown as astute.")
        key_differences = tuple(
            tuple(_mask_difference(difference, masker) for difference in pair)
            for pair in comparison.compare_environments(*env_documents)
            if key is None or is_overlapping(key, pair[0].path)
        )
        environment_ids = self.environment_id, other.environment_id
        return Comparison(environment_ids, key_differences, sum(map(len, env_documents)), tuple(notes), key)

    @contextmanager
    def _open_stored_nodes(self) -> Iterator[_StoredNodes]:
        with self.session.open_client() as client:
            inventory = self.session.load_inventory(client, self.environment_id)
            try:
                nodes = inventory.select(*self.selection)
            except UnknownNodeError as error:
                raise replace(error, message=f"{error.message} in environment {self.environment_id}") from None
            yield _StoredNodes(
                client,
                changes.require_environment(client, self.environment_id),
                nodes,
                LayerBuilder(self.session.settings.data_sources or inventory.data_sources),
                self.session.reader_threads,
                self._describe_missing_nodes(inventory, nodes),
                self._describe_differing_files(nodes),
            )

    def _describe_differing_files(self, nodes: Iterable[Node]) -> str | None:
        """Return a clause about these nodes' files that differ from ConfigDB according to an open finding, or None.

        A finding does not list all keys that its file has gained or changed, so it casts doubt on every key.
        """
        selected_ids = {node.id for node in nodes}
        with closing(self.session.open_database()) as database:
            findings = FindingStore(database, self.session.clock).list_open(self.environment_id)
        node_ids_by_file = defaultdict(list)
        for finding in findings:
            if finding.kind in DIFFERING_FILE_KINDS and finding.node and finding.node in selected_ids:
                node_ids_by_file[finding.data_source, finding.kind].append(finding.node)
        files = format_names(
            f"{source} on node {format_names(node_ids)} ({kind})"
            for (source, kind), node_ids in node_ids_by_file.items()
        )
        return f"ConfigDB differs from {files}; see `configdb-sync plan --env {self.environment_id}`" if files else None

    def _load_reader_map(self) -> ReaderMap | None:
        # Deferred: only an explanation needs the manifests and Nailgun's tasks.
        from configdb_sync.api.wiring.readers import load_reader_map

        return load_reader_map(self.session, self.environment_id)

    def _describe_missing_nodes(self, inventory: Inventory, nodes: Iterable[Node]) -> list[str]:
        """Return a note if any of the nodes may have been removed from Fuel. ConfigDB keeps the data of such nodes."""
        node_ids = [node.id for node in nodes if node.id in inventory.missing_ids]
        if not node_ids:
            return []
        # Deferred: it loads the clients for all sources of nodes.
        from configdb_sync.api.wiring.sources import can_forget_nodes

        note = f"This includes old data of nodes that the last full sync did not find: {format_names(node_ids)}."
        if can_forget_nodes(self.session, self.environment_id):
            return [f"{note} To drop removed nodes, see `configdb-sync node forget --env {self.environment_id}`."]
        return [f"{note} Check that they are running. Removed nodes can be dropped only if Nailgun is configured."]

    def _load_node_masker(
        self, client: ConfigDBClient | None, node: NodeSettings, *, explain: bool
    ) -> tuple[Masker, list[str]]:
        """Return the masker for a lookup on a node, and notes about it. Without a client, the node is a directory."""
        masker = self.session.masker
        if masker.show_secrets:
            return masker, []
        try:
            with nullcontext(client) if client else self.session.open_client(policy=NO_RETRIES) as open_client:
                masker = _load_masker(open_client, self.environment_id, masker, [node.levels])
        except UnknownNameError:
            pass  # Files can be queried before the first sync.
        except ConfigDBSyncError as error:
            if explain:
                raise
            # The real value is still available, and is needed most when ConfigDB is down or damaged.
            note = f"All values are masked, because it is unknown which are secret: {error.message}"
            return masker.with_secrets(keys=[()]), [note]
        return masker.with_secrets_in(node.documents.values()), []

    def _read_settings_from_files(
        self, directory: Path, custom_hierarchy: hierarchy.Hierarchy | None, caller: PuppetCaller
    ) -> Iterator[NodeSettings]:
        """Yield the settings of each selected node in a directory of node trees."""
        # Deferred: other queries read only ConfigDB.
        from configdb_sync.core.inventory.discovery import select_in_source
        from configdb_sync.fuel.nodes.directory import DirectoryNodes

        layer_builder = LayerBuilder(self.session.settings.data_sources, caller=caller)
        source = DirectoryNodes(directory, env=self.environment_id, writable=self.session.settings.writable)
        reader = HieraReader()
        for node_files in source.read(select_in_source(source, *self.selection, environment_id=self.environment_id)):
            if isinstance(node_files, NodeError):
                raise node_files
            node_hierarchy = custom_hierarchy or hierarchy.UNKNOWN_HIERARCHY
            if node_files.hiera_yaml is not None and custom_hierarchy is None:
                try:
                    node_hierarchy = hierarchy.parse(node_files.hiera_yaml)
                except DocumentError as error:
                    node_hierarchy = node_hierarchy.with_rejection(error)
            documents_by_path = {}
            for path, file in node_files.files.items():
                try:
                    documents_by_path[path] = reader.read(file.content).values
                except DocumentError as error:
                    raise error.with_context(node=node_files.node_id, file=path) from None
            yield layer_builder.build_from_files(
                node_files.node_id, documents_by_path, node_files.errors, node_hierarchy
            )


def _look_up_on_nodes(
    first_node: NodeSettings, other_nodes: Iterable[NodeSettings], key: KeyPath, merge: MergeStrategy
) -> tuple[LookupResult, frozenset[str]]:
    """Return the result that all nodes share, and the variables that are unknown on the first."""
    first_lookup = explanation.look_up(first_node, key, merge)
    node_ids = [first_node.node]
    unevaluated = dict.fromkeys(explanation.list_unevaluated(first_node, first_lookup, merge))
    for node in other_nodes:
        lookup = explanation.look_up(node, key, merge)
        if not explanation.is_same_result(lookup, first_lookup):
            raise SettingsError(
                f"nodes {first_node.node} and {node.node} read different values for {format_key(key)}",
                hint=f"name one node, or see all values with `configdb-sync diff --key {shlex.quote(format_key(key))}`",
            )
        node_ids.append(node.node)
        unevaluated |= dict.fromkeys(explanation.list_unevaluated(node, lookup, merge))
    error = (
        None
        if first_lookup.exists
        else _build_missing_key_error(f"node {first_node.node} has no key", key, [first_node])
    )
    result = LookupResult(first_lookup.value, tuple(node_ids), unevaluated=tuple(unevaluated), error=error)
    return result, first_lookup.unknown_variables


def _mention_unknown_variables(lookup: LookupResult, masked_names: Iterable[str]) -> LookupResult:
    clauses = [f"the variable {name} is unknown, and is treated as empty" for name in masked_names]
    return replace(lookup, unevaluated=(*lookup.unevaluated, *clauses))


def _add_explanation(
    lookup: LookupResult, details: explanation.Explanation, file_warnings: Iterable[str]
) -> LookupResult:
    """Return the result with its explanation. Each can be printed alone, so both say what was not evaluated."""
    details = msgspec.structs.replace(details, unevaluated=(*details.unevaluated, *file_warnings))
    unevaluated = tuple(dict.fromkeys([*lookup.unevaluated, *details.unevaluated]))
    return replace(lookup, explanation=details, unevaluated=unevaluated)


def _build_missing_key_error(message: str, key: KeyPath, nodes: Iterable[NodeSettings]) -> MissingKeyError:
    """Return an error that appends the key to ``message``, and suggests similar keys that the nodes have."""
    suggestions = suggest_keys((layer.document for node in nodes for layer in node.layers), key)
    hint = f"did you mean {' or '.join(suggestions)}?" if suggestions else "`configdb-sync find '*'` lists all keys"
    if format_key(key) in suggestions:
        hint = "a file has it, but a higher one hides it; try `merge=deep`, or `explain`"
    elif get_option_title(key) and not suggestions:
        hint = "Hiera has a service option only while it is overridden; read its value in the file on the node"
    return MissingKeyError(f"{message} {format_key(key)}", hint=hint)


def _parse_merge_strategy(name: str) -> MergeStrategy:
    try:
        return MergeStrategy(name)
    except ValueError:
        choices = ", ".join(merge.value for merge in MergeStrategy)
        raise SettingsError(f"{name!r} is not a merge behavior", hint=f"use one of {choices}") from None


def _read_hierarchy(path: Path) -> hierarchy.Hierarchy:
    try:
        return hierarchy.parse(path.read_bytes())
    except (OSError, DocumentError) as error:
        reason = error.strerror if isinstance(error, OSError) else error.message
        raise SettingsError(f"cannot use {path}: {reason}", hint="give a node's hiera.yaml") from None


def _load_masker(
    client: ConfigDBClient,
    environment_id: int,
    base: Masker,
    level_paths: Sequence[LevelPath],
) -> Masker:
    """Return the masker for the documents at these levels, which knows the secrets at the first of them."""
    if base.show_secrets:
        return base
    storage = OverrideStorage.open(client, environment_id)
    return storage.load_masker(base, storage.read_rules_for_levels(level_paths), level_paths[:1])


def _mask_matches(matches: Iterable[MatchT], pattern: Pattern, masker: Masker) -> tuple[MatchT, ...]:
    """Return the masked matches. A value that turned out to be a secret after a glob had matched it is left out."""
    return tuple(
        replace(match, path=masker.mask_path(match.path), value=masker.mask(match.path, match.value))
        for match in matches
        if pattern.matches_value(match.path, match.value, masker)
    )


def _mask_difference(difference: Difference, masker: Masker) -> Difference:
    groups = tuple(replace(group, value=masker.mask(difference.path, group.value)) for group in difference.groups)
    return replace(difference, path=masker.mask_path(difference.path), groups=groups)

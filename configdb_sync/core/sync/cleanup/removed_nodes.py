"""Find and delete the data that ConfigDB and the state database still hold about removed nodes.

A removed node may return with its old files, or move to another environment. The overrides in those files must not be
mistaken for base values. The sync records of files with overrides are therefore kept, as are the base values of the
overridden keys, unless the operator erases them. Levels above the node, and other environments, are never modified.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import product

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.jsonvalues import Document, Json, hash_document
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, LevelPath, format_level_path
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.basics.common.wording import format_names
from configdb_sync.configdb.client import changes
from configdb_sync.configdb.client.batch_reader import BatchReader
from configdb_sync.configdb.client.model import OVERRIDES, VALUES
from configdb_sync.core.inventory.nodes import Node, get_innermost_name, get_innermost_value
from configdb_sync.core.inventory.storage import remove_from_index
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.model.ledger import Ledger
from configdb_sync.core.overrides.model.rule_set import NO_RULES, RuleSet
from configdb_sync.core.overrides.model.rules import Rule, Scope
from configdb_sync.core.overrides.plan.request import ChangeRequest
from configdb_sync.errors import ConcurrentChangeError, ConfigDBSyncError, SettingsError
from configdb_sync.fuel.nodes.node_files import NAILGUN_LOCATION
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore
lazy from configdb_sync.infrastructure.store.records import (
    LOST_RECORD,
    Record,
    delete_node_records,
    load_environment_records,
    load_fqdns,
)

_REASON = "the node is gone"


@dataclass(frozen=True)
class ExistingNodes:
    """The nodes that currently exist.

    Attributes:
        source: The directory that the node list was read from, or None if the list came from Nailgun.
        is_partial: True if the user did not specify a directory, so the directory of the last sync was used. It might
            contain only some of the nodes. A missing node that was ever synced from another directory might still exist
            there, so it is not treated as removed.
    """

    nodes: Sequence[Node]
    source: str | None = None
    is_partial: bool = False
    is_environment_gone: bool = False


@dataclass(frozen=True)
class StaleDocument:
    """The leftover data of a removed node in one data source.

    Attributes:
        value_count: The number of top-level keys to remove from the values.
        retained_keys: The keys that may be overridden in the node's file. Their values and the sync record are kept.
        has_record: Whether there is a sync record to delete.
        digests: The digests of the documents to clear, indexed by kind (``values`` or ``overrides``).
    """

    data_source: str
    value_count: int
    retained_keys: tuple[str, ...]
    has_record: bool
    digests: Mapping[str, str] = field(repr=False)


@dataclass(frozen=True)
class RemovedNode:
    """A node that no longer exists, and its leftover data.

    Attributes:
        node: The node. Its ``levels`` attribute is empty if ConfigDB has no documents for it.
        sources: The locations, such as directories, that the node was synced from and is now known to be missing from.
            The sync records for these locations are deleted with the node.
        other_sources: The other locations that the node was synced from. They were not checked and might still contain
            the node, so their sync records are kept.
    """

    node: Node
    documents: tuple[StaleDocument, ...]
    rules: tuple[Rule, ...]
    sources: tuple[str, ...]
    other_sources: tuple[str, ...]

    @property
    def has_overrides(self) -> bool:
        """Whether any rules or raw overrides target this node specifically. Role and environment rules are ignored."""
        return bool(self.rules)


@dataclass(frozen=True)
class ForgetResult(NoTruthValue):
    """The result of finding or deleting the leftover data of removed nodes.

    ``forgotten_ids`` lists the nodes whose data was deleted. It is None for a preview.
    """

    _truth_hint = "`forgotten_ids` or `errors`"

    nodes: tuple[RemovedNode, ...]
    is_environment_gone: bool
    notes: tuple[str, ...]
    forgotten_ids: tuple[str, ...] | None = None
    errors: tuple[ConfigDBSyncError, ...] = ()


class RemovedNodeCleaner:
    """Deletes the data of nodes that no longer exist.

    The caller must acquire the environment lock before listing the existing nodes, and hold it throughout. With
    ``erase``, nothing is kept for a node's return.
    """

    def __init__(
        self, editor: OverrideEditor, database: Database, existing_nodes: ExistingNodes, *, erase: bool = False
    ) -> None:
        self._erase = erase
        self._editor = editor
        self._database = database
        self._existing = existing_nodes
        # Include the nodes already marked as removed. Only the current node list determines what may be deleted.
        self._inventory = editor.inventory.with_removed_nodes()
        self._storage = editor.storage
        self._client = editor.storage.client
        self._environment_id = editor.storage.environment_id
        self._records = load_environment_records(database, self._environment_id)
        self._fqdns = load_fqdns(database, self._environment_id)

    def find(self, node_names: Sequence[str] = ()) -> ForgetResult:
        """Return the leftover data of the given nodes, or of all removed nodes if no names are given.

        Raises ``SettingsError`` if one of the given nodes may still exist.
        """
        candidates = self._select_missing_nodes(node_names) if node_names else self._list_missing_nodes()
        rule_set = self._editor.adopt(self._editor.read_rules(), [node.levels for node in candidates]).rule_set
        indexed_ids = {node.id for node in self._inventory.nodes}
        nodes, unconfirmed_ids, retained_ids = [], [], []
        for candidate in candidates:
            removed_node = self._collect_node_data(candidate, rule_set)
            if not self._has_data_to_forget(removed_node) and candidate.id not in indexed_ids:
                retained_ids += [candidate.id] if removed_node.documents else []
            elif self._may_exist_elsewhere(removed_node):
                unconfirmed_ids.append(candidate.id)
            else:
                nodes.append(removed_node)
        notes = []
        if retained_ids:
            notes.append(
                f"node {format_names(retained_ids)} is forgotten, but the original values of its overridden keys are"
                " kept in case it returns; to delete them too, pass `remove` and `erase`"
            )
        if unconfirmed_ids:
            node_list = format_names(unconfirmed_ids)
            message = (
                "these nodes are missing from the directory that the last sync read, but may still exist elsewhere:"
                f" {node_list}"
            )
            error = SettingsError(message, hint="pass `source` or `nailgun` to provide the list of existing nodes")
            if node_names:
                raise error
            notes.append(str(error))
        unknown_ids = {node.id for node in candidates} - {*retained_ids, *(removed.node.id for removed in nodes)}
        if node_names and unknown_ids:
            raise SettingsError(
                f"no data is stored for node {format_names(sorted(unknown_ids))}, so there is nothing to forget",
                hint="see `configdb-sync node list`",
            )
        if not self._client.get_capabilities().supports_level_listing:
            notes.append("this ConfigDB server cannot list nodes, so only nodes with local records were checked")
        return ForgetResult(tuple(nodes), self._existing.is_environment_gone, tuple(notes))

    def forget(self, node_names: Sequence[str] = (), *, remove_overrides: bool) -> ForgetResult:
        """Delete the data of removed nodes. Nodes with overrides are kept unless ``remove_overrides`` is true."""
        result = self.find(node_names)
        skipped_ids = [removed.node.id for removed in result.nodes if removed.has_overrides and not remove_overrides]
        # A general cleanup may skip nodes, but skipping an explicitly requested node is an error.
        if node_names and skipped_ids:
            raise SettingsError(
                f"node {format_names(skipped_ids)} still has overrides",
                hint="move the overrides with `configdb-sync node replace OLD NEW`, or pass `remove_overrides`",
            )
        nodes = [removed for removed in result.nodes if removed.node.id not in skipped_ids]

        # Remove the rules first. Without the node's data, they would look like rules for a future node.
        if rules := {rule for removed in nodes for rule in removed.rules}:
            self._editor.change(ChangeRequest("forget", lambda current: set(current.rules) - rules, _REASON))
        # Removing the rules has changed the documents of the affected nodes, so read them again.
        for index, removed in enumerate(nodes):
            if removed.rules:
                nodes[index] = self._collect_node_data(removed.node, NO_RULES, removed.documents)

        errors = [error for removed in nodes for error in self._remove_node(removed)]
        failed_ids = {error.node for error in errors}
        forgotten_ids = tuple(removed.node.id for removed in nodes if removed.node.id not in failed_ids)
        return replace(result, forgotten_ids=forgotten_ids, errors=tuple(errors))

    def select_forgotten_ids(self, result: ForgetResult, node_names: Sequence[str]) -> set[str]:
        """Return the IDs of the removed nodes whose data has been deleted.

        Pass the result of ``forget``, and the ``node_names`` that it was called with. An empty ``node_names`` means all
        removed nodes. The IDs then also include nodes that an earlier call deleted, and of which only sync records
        remain.
        """
        forgotten_ids = set(result.forgotten_ids or ())
        if not node_names:
            # Include previously forgotten nodes, which may still have sync records but are not in the inventory.
            known_ids = {node.id for node in (*self._existing.nodes, *self._inventory.nodes)}
            forgotten_ids |= {
                node_id
                for node_id in self._records.keys() - known_ids
                if not self._may_exist_elsewhere(self._collect_node_data(Node(node_id), NO_RULES))
            }
        # An orphaned level may have the same name as an existing node.
        return forgotten_ids - {node.id for node in self._existing.nodes}

    def _has_data_to_forget(self, removed_node: RemovedNode) -> bool:
        """Return whether a removed node has any stored data that can be deleted."""
        has_documents = any(document.digests or document.has_record for document in removed_node.documents)
        has_fqdn_only = any(not self._records[removed_node.node.id][source] for source in removed_node.sources)
        return has_documents or has_fqdn_only or bool(removed_node.rules)

    def _may_exist_elsewhere(self, removed_node: RemovedNode) -> bool:
        """Return whether a node that is missing from the listed directory may still exist in another location."""
        has_other_source = bool(set(removed_node.other_sources) - {NAILGUN_LOCATION})
        return self._existing.is_partial and (has_other_source or not removed_node.sources)

    def _select_missing_nodes(self, node_names: Sequence[str]) -> list[Node]:
        """Return the removed nodes with the given names. Raises ``SettingsError`` if any of them still exists."""
        missing_nodes = self._list_missing_nodes()
        nodes_by_id = {node.id: node for node in (*self._existing.nodes, *missing_nodes, *self._inventory.nodes)}
        inventory = replace(self._inventory, nodes=tuple(nodes_by_id.values()))
        selected_nodes = []
        for node_id in dict.fromkeys(map(inventory.resolve_id, node_names)):
            if any(node.id == node_id for node in self._existing.nodes):
                raise SettingsError(f"node {node_id} still exists", hint="remove the node from the environment first")
            selected_nodes += [node for node in missing_nodes if node.id == node_id] or [Node(node_id)]
        return selected_nodes

    def _list_missing_nodes(self) -> list[Node]:
        """Return the nodes that have stored data but no longer exist.

        A level that belongs to no known node is returned as a node too, with the level's value as its ID.
        """
        inventory, addresses = self._inventory, self._inventory.addresses
        present_ids = {node.id for node in self._existing.nodes}
        vacant_levels = {
            get_innermost_value(path): path
            for path in inventory.vacant_levels
            if get_innermost_name(path) == addresses.node_level
        }
        nodes_by_id = {node.id: node for node in inventory.nodes if node.id not in present_ids}
        for node_id in sorted(self._records.keys() - present_ids - nodes_by_id.keys()):
            fqdn = next(reversed(self._fqdns.get(node_id, ())), None)
            levels = vacant_levels.pop(addresses.get_level_value(node_id, fqdn) or "", ())
            nodes_by_id[node_id] = Node(node_id, levels, fqdn)
        missing_nodes = [
            replace(node, levels=()) if self._is_level_in_use(node.levels) else node for node in nodes_by_id.values()
        ]
        # After the level templates have changed, an old level may have the same name as an existing node.
        missing_nodes += [
            Node(format_level_path(path) if value in present_ids else value, path)
            for value, path in vacant_levels.items()
            if not self._is_level_in_use(path)
        ]
        return sorted(missing_nodes, key=lambda node: natural_sort_key(node.id))

    def _is_level_in_use(self, levels: LevelPath) -> bool:
        """Return whether a level path belongs to a node that still exists."""
        return bool(levels) and get_innermost_value(levels) in self._level_values_in_use

    @cached_property
    def _level_values_in_use(self) -> set[str]:
        """The level values that existing nodes use, such as ``2`` in ``nodes=2``.

        A replacement node that reuses a removed node's FQDN may also reuse its level value.
        """
        inventory = self._inventory
        indexed_values = {node.id: get_innermost_value(node.levels) for node in inventory.nodes}
        occupied_values = set()
        for node in self._existing.nodes:
            derived_values = [
                inventory.addresses.get_level_value(node.id, fqdn)
                for fqdn in (node.fqdn, *self._fqdns.get(node.id, ()))
            ]
            values = {value for value in (indexed_values.get(node.id), *derived_values) if value}
            if not values:
                raise SettingsError(
                    f"node {node.id} exists but has not been synced, so its data in ConfigDB could be mistaken for"
                    " the data of removed nodes",
                    hint="run `configdb-sync sync` first",
                )
            occupied_values |= values
        return occupied_values

    def _collect_node_data(self, node: Node, rule_set: RuleSet, earlier: Iterable[StaleDocument] = ()) -> RemovedNode:
        """Collect the documents, rules and records that are stored for a removed node.

        The keys that the ``earlier`` documents retain stay retained, even if their overrides have been removed since.
        """
        all_sources = sorted(self._records.get(node.id, ()))
        sources = tuple(source for source in all_sources if self._existing.source in {None, source})
        raw_rules = rule_set.list_raw_rules(node.levels) if node.levels else ()
        return RemovedNode(
            node,
            tuple(self._find_stale_documents(node, sources, {old.data_source: old.retained_keys for old in earlier})),
            (*(rule for rule in rule_set.rules if rule.scope == Scope("node", node.id)), *raw_rules),
            sources,
            tuple(source for source in all_sources if source not in sources),
        )

    def _find_stale_documents(
        self, node: Node, sources: Collection[str], retained: Mapping[str, Iterable[str]]
    ) -> Iterator[StaleDocument]:
        """Yield each data source in which a removed node still has values, overrides or a record."""
        reader = BatchReader(self._client, self._environment_id)
        reader.fetch([node.levels])

        def read_documents(data_source: str) -> tuple[Document, Document]:
            definition_id = self._storage.definitions.get(data_source)
            if definition_id is None or not node.levels:
                return {}, {}
            return reader.read_level(node.levels, definition_id)

        local_records = self._records.get(node.id, {})
        bookkeeping, ledger_document = read_documents(BOOKKEEPING_DATA_SOURCE)
        formats.NODE_BOOKKEEPING.check(bookkeeping)
        formats.LEDGER.check(ledger_document)
        data_sources = set(self._storage.data_sources).union(*local_records.values())
        for data_source in sorted(data_sources):
            values, overrides = read_documents(data_source)
            records = [by_name[data_source] for by_name in local_records.values() if data_source in by_name]
            retained_keys = _find_overridable_keys(records, values, overrides).union(retained.get(data_source, ()))
            # Always remove the uid, so that the retained keys are no longer recognized as a node.
            retained_keys = set() if self._erase else retained_keys - {"uid"}
            removable_keys = values.keys() - retained_keys

            # The digests are used to detect concurrent writes when the documents are cleared.
            digests = {}
            if overrides:
                digests[OVERRIDES] = hash_document(overrides)
            if removable_keys:
                digests[VALUES] = hash_document(values)
            is_recorded = any(data_source in local_records[source] for source in sources)
            if not digests and not is_recorded:
                continue

            yield StaleDocument(
                data_source=data_source,
                value_count=len(removable_keys),
                retained_keys=tuple(sorted(retained_keys)),
                has_record=is_recorded and not retained_keys,
                digests=digests,
            )

    def _remove_node(self, removed_node: RemovedNode) -> list[ConfigDBSyncError]:
        """Remove a node's documents and, if that succeeds, its sync records. Return any errors."""
        errors = []
        for document in removed_node.documents:
            try:
                for kind in document.digests:
                    self._clear_document(removed_node.node.levels, document, kind)
            except ConfigDBSyncError as error:
                errors.append(error.with_context(node=removed_node.node.id, data_source=document.data_source))
        if not errors:
            if self._erase and self._client.keeps_versions and removed_node.node.levels:
                self._delete_earlier_versions(removed_node.node.levels)
            self._remove_records(removed_node)
        return errors

    def _delete_earlier_versions(self, levels: LevelPath) -> None:
        for source, kind in product(self._storage.data_sources, (VALUES, OVERRIDES)):
            address = self._storage.build_address(levels, source)
            for version in changes.list_versions(self._client, address, kind)[1:2]:
                self._client.delete_versions(address.env, levels, address.definition, kind, version.number)

    def _clear_document(self, levels: LevelPath, document: StaleDocument, kind: str) -> None:
        """Empty the values or overrides, except for retained keys. Raises ``ConcurrentChangeError`` if they changed."""

        def clear(stored: Document) -> dict[str, Json]:
            if hash_document(stored) != document.digests[kind]:
                raise ConcurrentChangeError(
                    f"the {kind} were changed concurrently and were not removed", hint="run the command again"
                )
            return {key: value for key, value in stored.items() if kind == VALUES and key in document.retained_keys}

        self._editor.check_writable(document.data_source)
        changes.update_document(
            self._client, self._storage.build_address(levels, document.data_source), clear, kind=kind, reason=_REASON
        )

    def _remove_records(self, removed_node: RemovedNode) -> None:
        """Remove a node's ledger, hierarchy, index entry and sync records, in that order.

        Clear the overrides first: the ledger lists the blocks rendered from rules, which would otherwise be adopted as
        raw overrides. The index entry and the sync records are removed last, so that a retry can still find the node.
        """
        node = removed_node.node
        if BOOKKEEPING_DATA_SOURCE in self._storage.definitions:
            if node.levels:
                self._storage.update_ledger(
                    node.levels, lambda ledger: Ledger(copied=ledger.copied, plugin_copies=ledger.plugin_copies)
                )
                address = self._storage.build_address(node.levels, BOOKKEEPING_DATA_SOURCE)
                changes.update_document(self._client, address, lambda _: {})
            remove_from_index(self._client, self._storage.build_address((), BOOKKEEPING_DATA_SOURCE), [node.id])
        recorded_sources = [document.data_source for document in removed_node.documents if document.has_record]
        TrackedNodeStore(self._database, self._environment_id).delete(node.id)
        delete_node_records(self._database, self._environment_id, node.id, removed_node.sources, recorded_sources)


def _find_overridable_keys(records: Collection[Record], values: Document, overrides: Document) -> set[str]:
    """Return the keys that may be overridden in a file. If none of its sync records is readable, return all keys."""
    readable_records = [record for record in records if record != LOST_RECORD]
    if not readable_records:
        return {*values, *overrides} if records else set(overrides)
    return {key for record in readable_records for key in (*record.overridden, *record.ambiguous_keys)}

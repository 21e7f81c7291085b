"""Edit values and raw overrides in ConfigDB directly, rather than through rules.

An edit is previewed, written and recorded in the history. The rules are then rendered again.
"""

import logging
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, LevelPath
from configdb_sync.configdb.client import changes
from configdb_sync.configdb.client.model import (
    OVERRIDES,
    VALUES,
    Definition,
    DocumentAddress,
    DocumentEdit,
    StoredEnvironment,
)
from configdb_sync.configdb.client.preview import PreviewClient
from configdb_sync.core.inventory.nodes import Node, UnknownNodeError
from configdb_sync.core.overrides.editor import ChangeRequest, OverrideEditor
from configdb_sync.core.overrides.model.history_entries import BlockChange
from configdb_sync.core.overrides.model.ledger import Ledger, compute_digest
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.parse.raw_warnings import Warnings, find_edit_warnings
from configdb_sync.core.overrides.render.node_data import NodeData, RawAddress, RawOverride
from configdb_sync.core.overrides.report.results import ChangeResult, OverrideStatus
from configdb_sync.core.overrides.tracking.recorders import log_tracking_errors
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.core.overrides.validate import validation
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.errors import ConfigDBSyncError, SettingsError

_LOG = logging.getLogger(__name__)
_DocumentsByAddress = Mapping[DocumentAddress, dict[str, Json]]


@dataclass(frozen=True)
class RawEdit:
    """A request to change one ConfigDB document.

    Attributes:
        kind: ``values`` or ``overrides``.
        update: A function that takes the current document, without its rendered blocks, and returns the new document.
            It is called more than once.
        keys: Top-level keys whose state is reported even if they do not change.
    """

    address: DocumentAddress
    kind: str
    update: Callable[[dict[str, Json]], dict[str, Json]]
    keys: Collection[str] = ()


@dataclass(frozen=True)
class RawResult(ChangeResult):
    """The outcome of changing values or raw overrides.

    ``statuses`` contains the status of the raw overrides, and of any rules that are blocked by those overrides.
    ``change`` is None if nothing changed, or if the environment has no ``bookkeeping`` data source in which to store
    the history.

    Attributes:
        documents: Each document before and after the change, without its rendered blocks. The values are not masked.
        notes: Messages for the user about the change.
    """

    documents: tuple[DocumentEdit, ...] = field(default=(), repr=False)
    notes: tuple[str, ...] = ()


class RawDocuments:
    """Reads the raw documents of one environment. Every method may raise ``ConfigDBError``."""

    def __init__(self, view: OverrideView) -> None:
        self.view = view

    @cached_property
    def _environment(self) -> StoredEnvironment:
        return changes.require_environment(self.view.storage.client, self.view.storage.environment_id)

    @cached_property
    def _definitions(self) -> dict[str, Definition]:
        return self.view.storage.client.get_definitions(self._environment)

    @property
    def can_list_levels(self) -> bool:
        """Whether the server can list all levels, even levels that other tools created. False for tuning-box 0.1.0."""
        return self.view.storage.client.get_capabilities().supports_level_listing

    def resolve_levels(self, levels: LevelPath, *, allow_new: bool = False) -> LevelPath:
        """Like ``Inventory.resolve_levels``, but also accept the levels that other tools have created."""
        inventory, client = self.view.inventory, self.view.storage.client
        try:
            resolved_levels = inventory.resolve_levels(levels)
        except UnknownNodeError:
            node_level = inventory.addresses.node_level
            vacant_levels = {path[-1] for path in inventory.vacant_levels}
            has_all_levels = len(levels) == len(self._environment.levels)
            is_created_by_other_tool = BOOKKEEPING_DATA_SOURCE not in self._definitions
            node_name = dict(levels)[node_level]
            if has_all_levels and (
                (node_level, node_name) in vacant_levels or inventory.addresses.matches_node_template(node_name)
            ):
                resolved_levels = levels
            else:
                resolved_levels = inventory.resolve_levels(levels, allow_new=True)
            is_unverifiable = is_created_by_other_tool and not self.can_list_levels
            if not (allow_new or is_unverifiable or (node_level, dict(resolved_levels)[node_level]) in vacant_levels):
                raise
        return changes.order_levels(client, self._environment, resolved_levels)

    def locate(self, levels: LevelPath, data_source: str) -> DocumentAddress:
        """Return a document's address.

        Raises ``UnknownNameError`` or ``SettingsError`` for an invalid location. The error lists the valid choices.
        """
        return changes.resolve_address_in(
            self.view.storage.client, self._environment, self._definitions, levels, data_source
        )

    def find_nodes(self, level_paths: Iterable[LevelPath]) -> list[Node]:
        """Return the nodes at and below these levels."""
        paths = set(level_paths)
        return [
            node
            for node in self.view.inventory.nodes
            if any(node.levels[:depth] in paths for depth in range(len(node.levels) + 1))
        ]

    def read(self, address: DocumentAddress, kind: str) -> tuple[dict[str, Json], dict[str, Json]]:
        """Return a document in two parts: the directly written (raw) blocks, and the rendered blocks."""
        return self._split_raw_and_rendered(
            address, kind, changes.read_document(self.view.storage.client, address, kind)
        )

    def _split_raw_and_rendered(
        self, address: DocumentAddress, kind: str, document: dict[str, Json]
    ) -> tuple[dict[str, Json], dict[str, Json]]:
        """Split a document into its raw blocks and its rendered blocks."""
        ledger = self._read_ledger(address, kind) if document else Ledger()
        rendered = {
            key: block for key, block in document.items() if ledger.is_rendered(address.data_source, key, block)
        }
        return {key: block for key, block in document.items() if key not in rendered}, rendered

    def _read_ledger(self, address: DocumentAddress, kind: str) -> Ledger:
        return self.view.storage.read_ledger(address.levels) if kind == OVERRIDES else Ledger()


class RawEditor(RawDocuments):
    """Changes the values and raw overrides of one environment. In a dry run, it only previews the changes."""

    def __init__(self, editor: OverrideEditor) -> None:
        super().__init__(editor)
        self.editor = editor

    def write(self, edits: Sequence[RawEdit], request: ChangeRequest) -> RawResult:
        """Apply document edits and the rule changes in ``request``, and record them as one history entry.

        ``edits`` may contain at most one edit per document. All changes are validated first, so nothing has been
        written if ``SettingsError`` or ``DamagedRulesError`` is raised. If a write fails, the edits that were already
        written are recorded in the history, the rules are left unchanged, and the error is raised.
        """
        editor = self.editor
        validation.check_reason(request.reason)
        for edit in edits:
            if edit.kind == OVERRIDES:
                check_not_bookkeeping(edit.address.data_source)
            if edit.address.data_source != BOOKKEEPING_DATA_SOURCE and not editor.is_dry_run:
                editor.check_writable(edit.address.data_source)
        result = self._preview(edits, request)
        if editor.is_dry_run:
            return result
        editor.storage.store_converted_holds()
        written_edits: list[DocumentEdit] = []
        try:
            for edit in edits:
                written_edits.append(self._write_document(edit, request.reason))  # noqa: PERF401  # needed after a failure
        except ConfigDBSyncError:
            if written_edits:
                self._change_rules_and_log_edits(
                    written_edits, build_history_only_request(f"{request.action} (incomplete)", request.reason)
                )
            raise
        recorded = self._record(written_edits, request)
        keys = _collect_top_level_keys(edits, written_edits)
        errors: tuple[ConfigDBSyncError, ...] = ()
        if BOOKKEEPING_DATA_SOURCE in editor.storage.definitions:
            node_data = editor.read_nodes(self._find_edited_nodes(written_edits), keys)
            errors = editor.render_nodes(node_data, editor.storage.read_rules(), keys)
        return replace(result, change=recorded.change, documents=tuple(written_edits), errors=recorded.errors + errors)

    def record_write(
        self, edit: DocumentEdit, old_rendered: Document, request: ChangeRequest
    ) -> tuple[Warnings, tuple[ConfigDBSyncError, ...]]:
        """Complete an edit that the ConfigDB server has stored for another tool, as ``write`` would.

        ``old_rendered`` contains the rendered blocks that the document had before the edit. Returns the warnings, and
        the errors for any nodes that could not be rendered.
        """
        editor, keys = self.editor, {*edit.before, *edit.after}
        recorded = self._record([edit], request)
        new_data = list(editor.read_nodes(self._find_edited_nodes([edit]), keys))
        rule_set = editor.storage.read_rules()
        errors = editor.render_nodes(new_data, rule_set, keys)

        source, depth = edit.address.data_source, len(edit.address.levels)
        old_document = {**old_rendered, **edit.before}
        old_data = (data.with_document(source, depth, edit.kind, old_document) for data in new_data)
        # Warnings show no values, so the masker need not know the secrets in the blocks that were not edited.
        masker = editor.storage.load_masker(editor.base_masker, rule_set).with_secrets_in([edit.before, edit.after])
        raw_overrides = _iter_raw_overrides(edit, edit.after)
        result = self._assess(
            [edit], raw_overrides, rule_set, keys, old_data=old_data, new_data=new_data, masker=masker
        )
        return result.warnings, recorded.errors + errors

    def _record(self, written_edits: Sequence[DocumentEdit], request: ChangeRequest) -> ChangeResult:
        """Apply ``request``, and record written edits in the history and in the status of the nodes' files."""
        result = self._change_rules_and_log_edits(written_edits, request)
        with log_tracking_errors():
            files = [file for edit in written_edits for file in self._find_outdated_files(edit)]
            if files and self.editor.access is not None:
                self.editor.access.record_values(files)
        return result

    def _find_edited_nodes(self, edits: Iterable[DocumentEdit]) -> list[Node]:
        return self.find_nodes(edit.address.levels for edit in edits)

    def _find_outdated_files(self, edit: DocumentEdit) -> list[tuple[str, str]]:
        """Return the ``(node ID, data source)`` of the files whose values a stored edit has changed."""
        address, source = edit.address, edit.address.data_source
        if edit.kind == OVERRIDES or not edit.changed_keys:
            return []
        nodes = self.find_nodes([address.levels])
        if all(node.levels == address.levels for node in nodes):
            return [(node.id, source) for node in nodes]
        # A node inherits a value from a higher level only if it has no value of its own.
        keys = {key[0] for key in edit.changed_keys}
        old_view = self._build_preview({}, {address: edit.before})
        old_and_new_data = zip(old_view.read_nodes(nodes, keys), self.view.read_nodes(nodes, keys), strict=True)
        return [
            (new.node.id, source)
            for old, new in old_and_new_data
            if not is_json_equal(old.values.get(source), new.values.get(source))
        ]

    def _write_document(self, edit: RawEdit, reason: str | None) -> DocumentEdit:
        """Store one edit, and remove the written blocks from the node's ledger of rendered blocks."""
        storage, address = self.editor.storage, edit.address
        attempted_edits = []

        def update(document: dict[str, Json]) -> dict[str, Json]:
            raw_blocks, rendered_blocks = self._split_raw_and_rendered(address, edit.kind, document)
            attempted_edits.append(_compute_document_edit(edit, raw_blocks))
            return rendered_blocks | attempted_edits[-1].after

        changes.update_document(storage.client, address, update, kind=edit.kind, reason=reason)
        _LOG.debug("applied a raw edit to the %s of %s at %s", edit.kind, address.data_source, address.level_text)
        # A raw block may be identical to the rendered block that it replaces. Update the ledger so that the new block
        # is not mistaken for a rendered block.
        final_edit = attempted_edits[-1]
        ledger, keys = self._read_ledger(address, edit.kind), final_edit.after
        if ledger.without_blocks(address.data_source, keys) != ledger:
            storage.update_ledger(
                address.levels, lambda old_ledger: old_ledger.without_blocks(address.data_source, keys)
            )
        return final_edit

    def _change_rules_and_log_edits(
        self, document_edits: Iterable[DocumentEdit], request: ChangeRequest, *, preview_only: bool = False
    ) -> ChangeResult:
        """Apply ``request``, and include the edited blocks in its history entry.

        Nothing is recorded if the environment has no ``bookkeeping`` data source.
        """
        if BOOKKEEPING_DATA_SOURCE not in self.editor.storage.definitions:
            return ChangeResult(None, (), (), {}, self.editor.base_masker)
        blocks = [
            block
            for document_edit in document_edits
            for block in list_block_changes(document_edit)
            if block.data_source != BOOKKEEPING_DATA_SOURCE
        ]
        request = replace(request, blocks=(*request.blocks, *blocks), needs_preview=False)
        return self.editor.change(request, preview_only=preview_only)

    def _simulate_edits(self, edits: Iterable[RawEdit]) -> tuple[list[DocumentEdit], OverrideView]:
        """Return the results of the edits without storing them, and a view that sees those results."""
        document_edits = []
        new_documents: dict[str, dict[DocumentAddress, dict[str, Json]]] = {VALUES: {}, OVERRIDES: {}}
        ledgers: dict[LevelPath, Ledger] = {}
        for edit in edits:
            address = edit.address
            raw_blocks, rendered_blocks = self.read(address, edit.kind)
            document_edit = _compute_document_edit(edit, raw_blocks)
            document_edits.append(document_edit)
            new_documents[edit.kind][address] = rendered_blocks | document_edit.after
            if rendered_blocks:
                ledger = ledgers.get(address.levels) or self._read_ledger(address, edit.kind)
                ledgers[address.levels] = ledger.without_blocks(address.data_source, document_edit.after)
        new_documents[OVERRIDES] |= {
            self.locate(levels, BOOKKEEPING_DATA_SOURCE): ledger.to_document() for levels, ledger in ledgers.items()
        }
        return document_edits, self._build_preview(new_documents[OVERRIDES], new_documents[VALUES])

    def _build_preview(self, overrides: _DocumentsByAddress, values: _DocumentsByAddress) -> OverrideView:
        """Return a view that sees the given documents instead of the stored ones."""
        client = PreviewClient(self.editor.storage.client, overrides, values)
        return replace(self.view, storage=replace(self.view.storage, client=client))

    def _preview(self, edits: Sequence[RawEdit], request: ChangeRequest) -> RawResult:
        """Return the result that ``write`` would have, without storing anything."""
        editor = self.editor
        document_edits, simulated_view = self._simulate_edits(edits)
        change = self._change_rules_and_log_edits(document_edits, request, preview_only=True).change
        rule_set = editor.storage.read_rules()
        keys = _collect_top_level_keys(edits, document_edits)
        nodes = self._find_edited_nodes(document_edits)
        added_rules: set[Rule] = set()
        if change:
            # The request may also change rules, for example during an undo. Those rules can affect additional keys and
            # nodes.
            rule_set = rule_set.apply(change)
            added_rules = set(change.added)
            changed_rules = added_rules.union(change.removed)
            keys |= {rule.key[0] for rule in changed_rules}
            nodes = self._add_nodes_in_scope(nodes, changed_rules)

        raw_overrides = [
            override
            for edit, document_edit in zip(edits, document_edits, strict=True)
            for override in _iter_raw_overrides(document_edit, _collect_top_level_keys([edit], [document_edit]))
        ]
        old_data, new_data = editor.read_nodes(nodes, keys), list(simulated_view.read_nodes(nodes, keys))
        result = self._assess(document_edits, raw_overrides, rule_set, keys, old_data=old_data, new_data=new_data)
        return RawResult(
            change,
            tuple(status for status in result.statuses if _is_reported(status, added_rules)),
            result.value_changes,
            result.warnings,
            result.masker,
            covered=result.covered,
            node_ids=frozenset(node.id for node in nodes),
            documents=tuple(document_edits),
        )

    def _assess(
        self,
        edits: Sequence[DocumentEdit],
        raw_overrides: Iterable[RawOverride],
        rule_set: RuleSet,
        keys: Collection[str],
        *,
        old_data: Iterable[NodeData],
        new_data: Sequence[NodeData],
        masker: Masker | None = None,
    ) -> ChangeResult:
        """Return the effect of edits on the nodes. All warnings of the commands and the ConfigDB API originate here."""
        # An edit can restore or remove the values that identify a node, so a node may exist only before or only after
        # the edit.
        old_data_by_levels = {data.node.levels: data for data in old_data}
        old_and_new_data = ((old_data_by_levels.get(data.node.levels, data), data) for data in new_data)
        # A raw override can block any rule on its top-level key, so all of those are previewed.
        related_rules = {rule for rule in rule_set.rules if rule.key[0] in keys}
        result = self.editor.preview(rule_set, related_rules, old_and_new_data, raw_overrides, masker)
        return replace(result, warnings=find_edit_warnings(edits, new_data, result))

    def _add_nodes_in_scope(self, nodes: Iterable[Node], rules: Iterable[Rule]) -> list[Node]:
        """Return ``nodes`` plus the nodes that ``rules`` apply to, in inventory order."""
        all_nodes = self.view.inventory.nodes
        selected_nodes = set(nodes)
        for scope in {rule.scope for rule in rules}:
            selected_nodes.update(filter(scope.matches, all_nodes))
        return [node for node in all_nodes if node in selected_nodes]


def _iter_raw_overrides(edit: DocumentEdit, keys: Iterable[str]) -> Iterator[RawOverride]:
    """Yield the raw overrides of these top-level keys that exist after an edit."""
    for key in sorted(keys) if edit.kind == OVERRIDES else ():
        if key in edit.after:
            yield RawOverride(RawAddress(edit.address.data_source, edit.address.levels, key), edit.after[key])


def _is_reported(status: OverrideStatus, added_rules: Collection[Rule]) -> bool:
    """Return whether to include an override in the result. Raw overrides, new rules and blocked rules are included."""
    if isinstance(status.override, RawOverride) or status.override in added_rules:
        return True
    return any(node_state.state is State.BLOCKED for node_state in status.nodes.values())


def build_history_only_request(action: str, reason: str | None) -> ChangeRequest:
    """Return a request that adds a history entry without changing any rules."""
    return ChangeRequest(action, lambda current: current.rules, reason)


def check_not_bookkeeping(data_source: str | None) -> None:
    """Raise ``SettingsError`` if ``data_source`` is ``bookkeeping``, which is reserved for internal data."""
    if data_source == BOOKKEEPING_DATA_SOURCE:
        raise SettingsError(
            f"the data source {BOOKKEEPING_DATA_SOURCE!r} is reserved for override rules and sync metadata",
            hint="see the rules with `configdb-sync override list`, and their changes with"
            " `configdb-sync history list`",
        )


def list_block_changes(edit: DocumentEdit) -> list[BlockChange]:
    """Return a ``BlockChange`` for each top-level key that an edit changes, for recording in the history."""
    source, levels = edit.address.data_source, edit.address.levels
    return [
        BlockChange(source, levels, edit.kind, key, compute_digest(before), compute_digest(after))
        for key in edit.before | edit.after
        if not is_json_equal(before := edit.before.get(key, ABSENT), after := edit.after.get(key, ABSENT))
    ]


def _compute_document_edit(edit: RawEdit, document: dict[str, Json]) -> DocumentEdit:
    try:
        return DocumentEdit(edit.address, edit.kind, document, edit.update(document))
    except SettingsError as error:
        raise changes.add_location_to_error(error, edit.address) from None


def _collect_top_level_keys(edits: Iterable[RawEdit], document_edits: Iterable[DocumentEdit]) -> set[str]:
    """Return the top-level keys that the edits specify or change."""
    return {key for edit in edits for key in edit.keys} | {
        leaf[0] for document_edit in document_edits for leaf in document_edit.changed_keys
    }

"""Parse edits of ConfigDB's documents, as the ``config`` commands and ConfigDB's API make them.

In an environment that has been synced, each block of an overrides document becomes a rule. Any other environment has no
rules, so its documents are written as they are.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import product

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, dumps, is_json_equal
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, LevelPath
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.splitter import MAX_DOCUMENT_BYTES
from configdb_sync.configdb.client import changes
from configdb_sync.configdb.client.edits import has_key, replace_blocks, set_value
from configdb_sync.configdb.client.model import (
    OVERRIDES,
    DocumentAddress,
    DocumentEdit,
    StoredEnvironment,
)
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.inventory.nodes import Node, UnknownNodeError
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.model.raw_documents import RawDocument
from configdb_sync.core.overrides.model.rule_set import NO_RULES, RuleSet
from configdb_sync.core.overrides.model.rules import Rule, Scope, Target
from configdb_sync.core.overrides.plan.request import ChangeRequest
from configdb_sync.core.overrides.render.rendering import find_base_block, get_block_value, get_blocks, render
from configdb_sync.core.overrides.report.results import RawResult
from configdb_sync.core.overrides.validate.key_spelling import resolve_key
from configdb_sync.core.overrides.validate.raw_blocks import select_replaced_rules
from configdb_sync.core.overrides.validate.rules import Proposal
from configdb_sync.core.overrides.validate.values import check_no_mask, check_reason
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.errors import SettingsError


@dataclass(frozen=True)
class RawEdit:
    """A request to change one ConfigDB document.

    Attributes:
        kind: ``values`` or ``overrides``.
        update: A function that takes the current document and returns the new one. It may be called more than once.
        named: See ``Proposal``. The state of these keys is reported even if they do not change.
        released: The keys whose kept rules are removed. See ``Rule.is_kept``.
        spelling: The whole document with its scalars as the user wrote them, if it was parsed from YAML.
    """

    address: DocumentAddress
    kind: str
    update: Callable[[dict[str, Json]], dict[str, Json]]
    named: Collection[KeyPath] = ()
    released: Collection[KeyPath] = ()
    spelling: Json = field(default=None, repr=False)

    def apply(self, document: dict[str, Json]) -> DocumentEdit:
        """Return a document before and after the edit. Raises ``SettingsError``."""
        try:
            return DocumentEdit(self.address, self.kind, document, self.update(document))
        except SettingsError as error:
            raise changes.add_location_to_error(error, self.address) from None


class RawDocuments:
    """Reads the raw documents of one environment. Every method may raise ``ConfigDBError``."""

    def __init__(self, view: OverrideView) -> None:
        self.view = view

    @cached_property
    def _environment(self) -> StoredEnvironment:
        return changes.require_environment(self.view.storage.client, self.view.storage.environment_id)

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
            is_created_by_other_tool = BOOKKEEPING_DATA_SOURCE not in self.view.storage.definitions
            node_name = dict(levels)[node_level]
            if node_name in inventory.forgotten_values:
                # The level still has the base values that a sync needs if the node returns.
                raise UnknownNodeError(
                    f"node {node_name!r} was forgotten", hint="see `configdb-sync node list`"
                ) from None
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
        storage = self.view.storage
        return storage.build_address(changes.order_levels(storage.client, self._environment, levels), data_source)

    def find_nodes(self, level_paths: Iterable[LevelPath]) -> list[Node]:
        """Return the nodes at and below these levels."""
        paths = set(level_paths)
        return [
            node
            for node in self.view.inventory.nodes
            if any(node.levels[:depth] in paths for depth in range(len(node.levels) + 1))
        ]

    def has_rules(self, address: DocumentAddress, kind: str) -> bool:
        """Return whether a document's blocks are rules."""
        is_synced = BOOKKEEPING_DATA_SOURCE in self.view.storage.definitions
        return is_synced and kind == OVERRIDES and address.data_source != BOOKKEEPING_DATA_SOURCE

    @cached_property
    def rule_set(self) -> RuleSet:
        """The stored rules."""
        return self.view.storage.read_rules()

    def read(self, address: DocumentAddress, kind: str) -> dict[str, Json]:
        """Return a document as it was written, without the blocks that were rendered into it."""
        if self.has_rules(address, kind):
            return self._read_raw(address, self.rule_set).content
        return changes.read_document(self.view.storage.client, address, kind)

    def read_base(self, address: DocumentAddress) -> dict[str, Json]:
        """Return the effective data at an address without the overrides of its own level."""
        return changes.read_without_overrides(self.view.storage.client, address)

    def list_rules(self, address: DocumentAddress) -> list[Rule]:
        """Return the rules of an overrides document, including those that have not been adopted yet."""
        rule_set = self.rule_set
        if self.has_rules(address, OVERRIDES) and self._read_raw(address, rule_set).edits:
            rule_set = self.view.adopt(rule_set, [address.levels]).rule_set
        return [rule for rule in rule_set.list_raw_rules(address.levels) if rule.data_source == address.data_source]

    def _read_raw(self, address: DocumentAddress, rule_set: RuleSet) -> RawDocument:
        [document] = self.view.storage.read_raw_documents(
            rule_set, self.view.inventory, address.levels, [address.data_source]
        )
        return document

    def add_parents(self, document: Document, address: DocumentAddress, kind: str, key: KeyPath) -> dict[str, Json]:
        """Return a copy of a document with the parents that a nested key has on the nodes, so that it can be set.

        A rule merges, so it needs only empty mappings, and the list if the key is an item of one. Any other block
        replaces the inherited one, and needs all of its keys.
        """
        if not key[1:] or has_key(document, key[:-1]):
            return dict(document)
        if not self.has_rules(address, kind):
            base = self.read_base(address)
            return replace_blocks(document, {key[0]: document.get(key[0], base.get(key[0], ABSENT))})
        parents = self._iter_parents(document, address, key)
        path, parent = next(parents, ((), None))
        if isinstance(parent, list) and not all(is_json_equal(parent, other) for _, other in parents):
            raise SettingsError(
                f"the list {format_key(path)} differs between the nodes, and a list is overridden as a whole",
                hint="set the item at each node's level, or give the whole list",
            )
        return set_value(document, path, parent if isinstance(parent, list) else {}) if path else dict(document)

    def _iter_parents(
        self, document: Document, address: DocumentAddress, key: KeyPath
    ) -> Iterator[tuple[KeyPath, Json]]:
        """Yield for each node the innermost parent of a key that the node has and the document lacks."""
        interpolator = self.view.open_validator(self.rule_set).interpolator
        for data in self.view.read_nodes(self.find_nodes([address.levels]), key[:1]):
            spelled_key = resolve_key(key, Scope("node", data.node.id), address.data_source, [data], interpolator)
            blocks = get_blocks(render(data, self.rule_set, self.view.now).effective, key[0])
            candidates = [find_base_block(data, blocks, address.data_source, key[0]), *blocks.values()]
            for path, block in product((key[:depth] for depth in range(len(key) - 1, 0, -1)), candidates):
                parent = get_block_value(block, spelled_key[: len(path)])
                if isinstance(parent, dict | list) and not has_key(document, path):
                    yield path, parent
                    break


class RawEditor(RawDocuments):
    """Changes the values and raw overrides of one environment. In a dry run, it only previews the changes."""

    def __init__(self, editor: OverrideEditor) -> None:
        super().__init__(editor)
        self.editor = editor

    def write(
        self, edits: Sequence[RawEdit], request: ChangeRequest, *, new_key: bool = False, change_type: bool = False
    ) -> RawResult:
        """Apply document edits, at most one per document, together with ``request``. See ``OverrideEditor.change``."""
        editor = self.editor
        for edit in edits:
            if edit.kind == OVERRIDES:
                check_not_bookkeeping(edit.address.data_source)
            if edit.address.data_source != BOOKKEEPING_DATA_SOURCE:
                editor.check_writable(edit.address.data_source)
        raw = {
            edit.address: self._read_raw(edit.address, self.rule_set)
            for edit in edits
            if self.has_rules(edit.address, edit.kind)
        }
        results = [
            edit.apply(raw[edit.address].content if edit.address in raw else self.read(edit.address, edit.kind))
            for edit in edits
        ]
        sources = {edit.address.data_source for edit in edits}
        if BOOKKEEPING_DATA_SOURCE in sources or BOOKKEEPING_DATA_SOURCE not in editor.storage.definitions:
            check_reason(request.reason)
            for result in () if editor.is_dry_run else results:
                changes.apply_edit(editor.storage.client, result, request.reason)
            node_ids = frozenset(node.id for node in self.find_nodes(edit.address.levels for edit in edits))
            return RawResult(
                None, (), (), {}, editor.load_masker(NO_RULES), node_ids=node_ids, documents=tuple(results)
            )
        for result in (result for result in results if result.address not in raw):
            if len(dumps(result.after)) > max(MAX_DOCUMENT_BYTES, len(dumps(result.before))):
                raise SettingsError(
                    f"the document would be larger than {MAX_DOCUMENT_BYTES >> 20} MiB, the limit for a node's file",
                    hint="copy large content to the nodes, and store its path",
                )
            for key in result.changed_keys:
                check_no_mask(key, get_value(result.after, key))
        results = [result if result.address in raw else self._keep_node_values(result) for result in results]
        plain_edits = [result for result in results if result.address not in raw]

        def edit_rules(rule_set: RuleSet) -> list[Rule | Proposal]:
            replaced: set[Rule] = set()
            proposals = []
            for edit in (edit for edit in edits if edit.address in raw):
                # Another master may have changed the rules since the document was read.
                document = (
                    raw[edit.address]
                    if rule_set.revision == self.rule_set.revision
                    else self._read_raw(edit.address, rule_set)
                )
                result, keys = edit.apply(document.content), [*edit.named, *edit.released]
                blocks = {key[0]: result.after.get(key[0], ABSENT) for key in keys} | result.changed_blocks
                replaced |= select_replaced_rules(rule_set, document, blocks, keys)
                for key, block in replace_blocks({}, blocks).items():
                    rule = document.build_rule(key, block, editor.author, editor.now, request.reason)
                    spelling = (edit.spelling or {}).get(key)
                    named = [path for path in edit.named if path[0] == key]
                    proposals.append(Proposal(rule, spelling, new_key=new_key, change_type=change_type, named=named))
            return [*(rule for rule in request.edit(rule_set) if rule not in replaced), *proposals]

        discarded = [
            Target(document.scope, key, document.data_source)
            for result in results
            if (document := raw.get(result.address))
            for key in document.edits.keys() & result.changed_blocks
        ]
        change = editor.change(replace(request, edit=edit_rules, values=plain_edits, discarded=discarded))
        return RawResult(**vars(change), documents=tuple(results))

    def _keep_node_values(self, edit: DocumentEdit) -> DocumentEdit:
        """Raise ``SettingsError`` if an edit changes values that the next sync takes from a node's file again.

        A tool that uploads the file itself sends the overrides in it too. That is accepted, and changes nothing.
        """
        source, inventory = edit.address.data_source, self.view.inventory
        nodes = [node for node in inventory.nodes if node.levels[-1:] == edit.address.levels[-1:]]
        for data in self.view.read_nodes(nodes if edit.changed_blocks else ()):
            if source in data.values and data.node.id not in inventory.removed_ids:
                if not is_json_equal(edit.after, {**edit.before, **data.rendered.get(source, {})}):
                    raise SettingsError(
                        f"the values of {source} come from the file on node {data.node.id}, so the next sync would"
                        " discard this change",
                        hint=f"use `configdb-sync config override --set KEY=VALUE --node {data.node.id}` or"
                        " `fuel2 config override` instead",
                    )
                return replace(edit, after=edit.before)
        return edit


def check_not_bookkeeping(data_source: str | None) -> None:
    """Raise ``SettingsError`` if ``data_source`` is ``bookkeeping``, which is reserved for internal data."""
    if data_source == BOOKKEEPING_DATA_SOURCE:
        raise SettingsError(
            f"the data source {BOOKKEEPING_DATA_SOURCE!r} is reserved for override rules and sync metadata",
            hint="see the rules with `configdb-sync override list`, and their changes with"
            " `configdb-sync history list`",
        )

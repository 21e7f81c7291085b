"""Change override rules: validate them, store them with a history entry, and render them (U17, U25, U32)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import TypeAlias

from configdb_sync.common import failpoints
from configdb_sync.common.jsonvalues import ABSENT, Document, find_changed_paths, is_json_equal
from configdb_sync.common.masking import Masker, is_secret_path
from configdb_sync.configdb.model import OVERRIDES
from configdb_sync.errors import ConcurrentChangeError, ConfigDBSyncError, ConflictError
from configdb_sync.hiera.layers import LayerBuilder
from configdb_sync.inventory.keys import get_value
from configdb_sync.inventory.nodes import Inventory, Node
from configdb_sync.overrides import validation
from configdb_sync.overrides.ledger import compute_digest
from configdb_sync.overrides.node_data import NodeData, RawAddress, RawOverride
from configdb_sync.overrides.rendering import Rendering, find_target_sources, render
from configdb_sync.overrides.results import ChangeResult, OverrideStatus, ValueChange
from configdb_sync.overrides.rules import NO_RULES, BlockChange, Change, DamagedRulesError, Rule, RuleSet, Scope
from configdb_sync.overrides.states import NodeState, compute_state
from configdb_sync.overrides.storage import OverrideStorage, check_rules_exist
from configdb_sync.overrides.validation import InvalidRuleError, Proposal
from configdb_sync.overrides.warnings import OverrideWarning, check_globals_inputs, check_states

Edit: TypeAlias = Callable[[RuleSet], Iterable[Rule | Proposal]]
"""Returns all the rules that should exist, given the current ones. It is called again after a concurrent change."""

_MAX_ATTEMPTS = 30


@dataclass(frozen=True)
class ChangeRequest:
    """A requested change of the rules.

    Attributes:
        action, reason: For the history entry.
        check: Called with the validated change before it is stored. It may raise to reject the change.
        adopted: Raw overrides that the new rules supersede. Rendering replaces those at a node's level; the caller
            removes the others.
        replace_damaged: Start from no rules if the rules document is unreadable or missing.
        before_render: Called once the rules are stored.
        blocks: Changes of raw documents to record for undo. ``RawDocuments.write`` makes and records such changes.
            The removal of the ``adopted`` overrides is recorded without being listed here.
    """

    action: str
    edit: Edit
    reason: str | None = None
    check: Callable[[Change], None] = lambda _: None
    adopted: frozenset[RawAddress] = frozenset()
    replace_damaged: bool = False
    before_render: Callable[[], None] = lambda: None
    blocks: tuple[BlockChange, ...] = ()


@dataclass(frozen=True)
class OverrideManager:
    """Lists and changes the overrides of one environment. Changes require the environment's lock.

    Attributes:
        max_history: The number of history entries to keep.
        check_writable: Raises ``ConfigDBSyncError`` if the given data source must not be written now.
    """

    storage: OverrideStorage
    inventory: Inventory
    masker: Masker
    author: str
    now: datetime
    max_history: int
    check_writable: Callable[[str], None] = lambda _: None

    def read_rules(self) -> RuleSet:
        """Return the rules. Raises ``DamagedRulesError`` if they are unreadable or have been lost."""
        return self._check_not_lost(self.storage.read_rules())

    def read_nodes(self, nodes: Iterable[Node], keys: Collection[str] | None = None) -> Iterator[NodeData]:
        """Yield the stored data of nodes, restricted to the top-level ``keys`` if given."""
        return self.storage.read_nodes(nodes, LayerBuilder(self.inventory.data_sources), keys)

    def list_overrides(
        self, nodes: Sequence[Node] | None = None, sources: Collection[str] | None = None
    ) -> list[OverrideStatus]:
        """Return all rules and then all raw overrides, or only those that apply to ``nodes`` and ``sources``."""
        rule_set = self.storage.read_rules()
        masker = rule_set.extend_masker(self.masker)
        states: dict[Rule | RawAddress, dict[str, NodeState]] = defaultdict(dict)
        raw_overrides: dict[RawAddress, RawOverride] = {}
        for data in self.read_nodes(self.inventory.nodes if nodes is None else nodes):
            check_rules_exist(rule_set, data.ledger)
            rendering = render(data, rule_set.rules, self.now)
            for rule in rendering.rules:
                if sources is None or any(source in sources for source in find_target_sources(data, rule)):
                    states[rule][data.node.id] = self._compute_state(rendering, rule)
            for override in data.raw:
                raw_overrides[override.address] = replace(override, hidden_by=None)
                states[override.address][data.node.id] = self._compute_state(rendering, override)
        if nodes is None:
            for levels in ((), *self.inventory.vacant_levels):
                raw_overrides |= {override.address: override for override in self.storage.read_raw_overrides(levels)}
        rules = [rule for rule in rule_set.rules if nodes is None or any(map(rule.scope.matches, nodes))]
        if sources is not None:
            rules = [rule for rule in rules if states[rule] or rule.data_source in sources]
            raw_overrides = {
                address: override for address, override in raw_overrides.items() if address.data_source in sources
            }
        return [self._build_status(rule, states[rule], masker) for rule in rules] + [
            OverrideStatus(override, masker.mask((address.key,), override.value), states[address])
            for address, override in raw_overrides.items()
        ]

    def change(self, request: ChangeRequest, *, dry_run: bool = False) -> ChangeResult:
        """Change the rules in one conditional write, and render them for the known nodes.

        Raises ``SettingsError`` for an invalid change, ``DamagedRulesError`` and ``ConfigDBError``.
        """
        validation.check_reason(request.reason)
        for _ in range(_MAX_ATTEMPTS):
            document, etag = self.storage.read_rules_document()
            try:
                current, is_damaged = self._check_not_lost(RuleSet.from_document(document)), False
            except DamagedRulesError:
                if not request.replace_damaged:
                    raise
                current, is_damaged = NO_RULES, True
            entries = list(request.edit(current))
            pending_rules = self._check_proposals(entries, current)
            nodes, keys = (self.inventory.nodes, None) if is_damaged else self._find_affected(entries, current, request)
            node_data = list(self.read_nodes(nodes, keys))
            rules = [self._finalize_rule(entry, pending_rules, node_data, current) for entry in entries]
            change = self._build_change(request, current, rules)
            is_changed = bool(change.added or change.removed or change.blocks or is_damaged)
            new_rule_set = current.apply(change, self.max_history) if is_changed else current
            requested_rules = [rule for rule, entry in zip(rules, entries, strict=True) if isinstance(entry, Proposal)]
            adopted_data = [data.adopt(request.adopted) for data in node_data]
            result = self.preview(
                new_rule_set, {*requested_rules, *change.added}, zip(node_data, adopted_data, strict=True)
            )
            result = replace(result, change=change if is_changed else None, replaced_damaged=is_damaged)
            if dry_run:
                return result
            if not is_changed or self.storage.write_rules(new_rule_set, document, etag):
                failpoints.hit("rules-written")
                request.before_render()
                return replace(result, errors=self._write_nodes(adopted_data, new_rule_set, keys))
        raise ConcurrentChangeError(
            "the override rules kept changing concurrently, so nothing was stored", hint="try again"
        )

    def render_nodes(self, nodes: Iterable[Node], keys: Collection[str] | None = None) -> tuple[ConfigDBSyncError, ...]:
        """Render the current rules, as needed after values or raw overrides change. Return the failures."""
        return self._write_nodes(self.read_nodes(nodes, keys), self.storage.read_rules(), keys)

    def _check_not_lost(self, rule_set: RuleSet) -> RuleSet:
        """Return ``rule_set``. Raises ``DamagedRulesError`` if it is missing although a node has rendered blocks."""
        if rule_set.revision == 0:
            for node in self.inventory.nodes:
                ledger = self.storage.read_ledger(node.levels)
                if ledger.blocks:
                    # Read again: another master may have just set the first rule.
                    check_rules_exist(self.storage.read_rules(), ledger)
                    break
        return rule_set

    def _check_proposals(self, entries: Sequence[Rule | Proposal], current: RuleSet) -> set[Rule]:
        """Check the proposals that request a new value, and return their rules.

        A value that is already stored was checked when it was set. Converting it again could change it.
        """
        stored_values = defaultdict(list)
        for rule in current.rules:
            stored_values[rule.scope, rule.key, rule.data_source].append(rule.target)
        pending_rules, rule_ids = set(), set()
        for entry in entries:
            rule = _get_rule(entry)
            if rule.id in rule_ids:
                raise InvalidRuleError(f"{rule} is specified twice", hint="remove one of the two entries")
            rule_ids.add(rule.id)
            if isinstance(entry, Proposal):
                validation.check_reason(rule.reason)
                if not any(
                    is_json_equal(rule.target, value) for value in stored_values[rule.scope, rule.key, rule.data_source]
                ):
                    validation.check_proposal(entry, self.inventory, self.storage.data_sources)
                    pending_rules.add(rule)
        return pending_rules

    def _find_affected(
        self, entries: Sequence[Rule | Proposal], current: RuleSet, request: ChangeRequest
    ) -> tuple[Sequence[Node], set[str] | None]:
        """Return the nodes and top-level keys to render. Repeating a request repairs an interrupted rendering."""
        rules = {*current.rules} ^ {entry for entry in entries if isinstance(entry, Rule)}
        rules |= {entry.rule for entry in entries if isinstance(entry, Proposal)}
        scopes = {rule.scope for rule in rules}
        adopted_levels = {address.levels for address in request.adopted}
        nodes = [
            node
            for node in self.inventory.nodes
            if adopted_levels & {(), node.levels} or any(scope.matches(node) for scope in scopes)
        ]
        return nodes, {rule.key[0] for rule in rules} | {address.key for address in request.adopted}

    def _finalize_rule(
        self, entry: Rule | Proposal, pending_rules: set[Rule], node_data: Sequence[NodeData], current: RuleSet
    ) -> Rule:
        """Return the rule to store: a new value is checked against the nodes, and a secret is marked as sensitive."""
        rule = _get_rule(entry)
        if isinstance(entry, Proposal) and rule in pending_rules:
            nodes_in_scope = [data for data in node_data if rule.scope.matches(data.node)]
            # One change may set both a mapping and a key in it.
            rules = [*current.rules, *validation.find_parents(rule, pending_rules)]
            rule = validation.fit_to_nodes(entry, nodes_in_scope, rules, self.now, self._read_samples(rule.scope))
        return replace(rule, sensitive=True) if is_secret_path(rule.key) and not rule.sensitive else rule

    def _read_samples(self, scope: Scope) -> Iterator[Document]:
        """Yield the documents of one node per combination of roles in the scope, for suggesting similar keys."""
        one_per_role_set = {node.roles: node for node in self.inventory.nodes if scope.matches(node)}
        for data in self.read_nodes(one_per_role_set.values()):
            yield from data.values.values()

    def _build_change(self, request: ChangeRequest, current: RuleSet, rules: Sequence[Rule]) -> Change:
        old_rules, new_rules = set(current.rules), set(rules)
        change = Change(
            revision=current.revision + 1,
            action=request.action,
            author=self.author,
            time=self.now,
            reason=request.reason,
            removed=tuple(rule for rule in current.rules if rule not in new_rules),
            added=tuple(rule for rule in rules if rule not in old_rules),
            blocks=(*request.blocks, *self._describe_adopted(request.adopted)),
        )
        validation.check_conflicts(rules, new_rules - old_rules, self.inventory.nodes, self.now)
        request.check(change)
        return change

    def _describe_adopted(self, addresses: Collection[RawAddress]) -> Iterator[BlockChange]:
        """Yield the history records for the removal of adopted raw overrides."""
        for levels in sorted({address.levels for address in addresses}):
            for override in self.storage.read_raw_overrides(levels):
                if override.address in addresses:
                    source, _, key = override.address
                    before, after = compute_digest(override.value), compute_digest(ABSENT)
                    yield BlockChange(source, levels, OVERRIDES, key, before, after)

    def preview(
        self,
        rule_set: RuleSet,
        reported_rules: set[Rule],
        node_data: Iterable[tuple[NodeData, NodeData]],
        reported_raw: Iterable[RawOverride] = (),
    ) -> ChangeResult:
        """Return the effect of rendering ``rule_set``, with the states of the reported overrides.

        ``node_data`` holds each node's data as it is stored, and as it will be before rendering.
        """
        raw_overrides = {override.address: override for override in reported_raw}
        raw_states: dict[RawAddress, dict[str, NodeState]] = defaultdict(dict)
        masker = rule_set.extend_masker(self.masker)
        states: dict[Rule, dict[str, NodeState]] = {rule: {} for rule in rule_set.rules if rule in reported_rules}
        value_changes: dict[tuple[object, ...], ValueChange] = {}
        warnings: dict[OverrideWarning, list[str]] = defaultdict(list)
        for data, new_data in node_data:
            rendering = render(new_data, rule_set.rules, self.now)
            self._check_writable(rendering)
            for override in new_data.raw:
                if override.address in raw_overrides:
                    raw_states[override.address][data.node.id] = self._compute_state(rendering, override)
            for rule in reported_rules.intersection(rendering.rules):
                states[rule][data.node.id] = self._compute_state(rendering, rule)
            before, after = data.merge(data.rendered), rendering.effective
            for source in {**before, **after}:
                for key in find_changed_paths(before.get(source, {}), after.get(source, {})):
                    old, new = (masker.mask(key, get_value(documents, (source, *key))) for documents in (before, after))
                    group = (source, key, compute_digest(old), compute_digest(new))
                    value_change = value_changes.setdefault(group, ValueChange(source, key, old, new, []))
                    value_change.node_ids.append(data.node.id)
            # A change can block other rules, as when it removes the node rule that settled a conflict.
            blocked_warnings = check_states(
                rendering, [rule for rule in rendering.blocked if rule not in reported_rules]
            )
            for warning in (*blocked_warnings, *check_globals_inputs(before, after, data.ledger.copied)):
                warnings[warning].append(data.node.id)
        statuses = tuple(self._build_status(rule, nodes, masker) for rule, nodes in states.items())
        statuses += tuple(
            OverrideStatus(override, masker.mask((address.key,), override.value), raw_states[address])
            for address, override in raw_overrides.items()
        )
        permanent_rules = {(rule.scope, rule.key): rule for rule in rule_set.rules if rule.expires_at is None}
        covered = {
            rule: permanent_rules[rule.scope, rule.key]
            for rule in states
            if rule.expires_at and not rule.is_expired(self.now) and (rule.scope, rule.key) in permanent_rules
        }
        return ChangeResult(None, statuses, tuple(value_changes.values()), dict(warnings), masker, covered=covered)

    def _compute_state(self, rendering: Rendering, override: Rule | RawOverride) -> NodeState:
        return compute_state(rendering, override, self.inventory.missing_ids)

    def _build_status(self, rule: Rule, nodes: dict[str, NodeState], masker: Masker) -> OverrideStatus:
        return OverrideStatus(rule, masker.mask(rule.key, rule.target), nodes, rule.is_expired(self.now))

    def _check_writable(self, rendering: Rendering) -> None:
        for source in filter(rendering.is_changed, rendering.data.values):
            self.check_writable(source)

    def _write_nodes(
        self, node_data: Iterable[NodeData], rule_set: RuleSet, keys: Collection[str] | None
    ) -> tuple[ConfigDBSyncError, ...]:
        """Render and store the nodes' blocks. Start over if a master that does not share our lock interferes."""
        conflicts: list[ConfigDBSyncError] = []
        try:
            for _ in range(_MAX_ATTEMPTS):
                conflicts, nodes = [], []
                for data in node_data:
                    nodes.append(data.node)
                    check_rules_exist(rule_set, data.ledger)
                    rendering = render(data, rule_set.rules, self.now)
                    self._check_writable(rendering)
                    try:
                        if not any(map(rendering.is_changed, data.values)):
                            # No conditional write will show that the data, read before the rules changed, is current.
                            self.storage.check_unchanged(data)
                        self.storage.write_rendering(rendering, rule_set.revision, data.values)
                    except ConflictError as error:
                        conflicts.append(error.with_context(node=data.node.id))
                latest = self.storage.read_rules()
                if latest.revision == rule_set.revision and not conflicts:
                    break
                node_data, rule_set = self.read_nodes(nodes, keys), latest
        except ConfigDBSyncError as error:
            return (*conflicts, error)
        return tuple(conflicts)


def _get_rule(entry: Rule | Proposal) -> Rule:
    return entry.rule if isinstance(entry, Proposal) else entry

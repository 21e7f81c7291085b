"""Change override rules: validate them, store them with a history entry, and render them.

The editor also stores the holds, which keep a change from the nodes that its rollout has not reached.
"""

import logging
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from itertools import chain, islice
from typing import NamedTuple

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.blocks import LargeBlockCache
from configdb_sync.basics.common.jsonvalues import Document, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.optional_steps import OptionalSteps, Step
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.history_entries import FAILURE_ACTION, BlockChange, Change
from configdb_sync.core.overrides.model.holds import HoldSummary
from configdb_sync.core.overrides.model.rule_set import NO_RULES, DamagedRulesError, RuleSet
from configdb_sync.core.overrides.model.rules import Rule, Scope
from configdb_sync.core.overrides.model.secrets import is_secret_key
from configdb_sync.core.overrides.plan.hold_editor import HoldEditor
from configdb_sync.core.overrides.plan.preview import ValueChanges, find_covered_rules, iter_node_warnings
from configdb_sync.core.overrides.render.node_data import NodeData, RawAddress, RawOverride
from configdb_sync.core.overrides.render.rendering import Rendering, render
from configdb_sync.core.overrides.report.debug_log import log_rule_outcomes
from configdb_sync.core.overrides.report.results import ChangeResult, OverrideStatus
from configdb_sync.core.overrides.report.rule_readers import (
    find_fragment_warnings,
    find_late_writer_warnings,
    find_reader_warnings,
    list_reading_tasks,
)
from configdb_sync.core.overrides.report.warnings import (
    OverrideWarning,
    find_interpolation_warnings,
    find_literal_key_warnings,
    find_logging_warnings,
    find_other_name_warnings,
)
from configdb_sync.core.overrides.store.storage import check_rules_exist
from configdb_sync.core.overrides.tracking.observations import ChangedNode
from configdb_sync.core.overrides.tracking.states import NodeState
from configdb_sync.core.overrides.validate import validation
from configdb_sync.core.overrides.validate.mapping_warnings import find_rule_mapping_warnings
from configdb_sync.core.overrides.validate.validation import InvalidRuleError, Proposal
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.errors import ConcurrentChangeError, ConfigDBSyncError, ConflictError

type Edit = Callable[[RuleSet], Iterable[Rule | Proposal]]
"""A function that takes the current rules and returns all rules that should exist afterward.

The function is called again if another process changes the rules concurrently.
"""

_LOG = logging.getLogger(__name__)
_MAX_TRIES = 30


@dataclass(frozen=True)
class ChangeRequest:
    """A request to change the rules.

    Attributes:
        action, reason: The action and the reason to record in the history entry.
        check: Called with the validated change before it is stored. It may raise an exception to reject the change.
        replace_damaged: Start with an empty rule set if the rules document is unreadable or missing.
        blocks: The changes to values and raw overrides, which are stored in the history so that they can be undone.
            ``RawEditor.write`` performs and records these changes.
        needs_preview: Whether the result must contain the states, value changes, warnings and the complete masker.
    """

    action: str
    edit: Edit
    reason: str | None = None
    check: Callable[[Change], None] = lambda _: None
    replace_damaged: bool = False
    blocks: tuple[BlockChange, ...] = ()
    needs_preview: bool = True


@dataclass(frozen=True)
class HoldRequest:
    """A rollout event, such as the start or failure of a batch, to record in the rules document.

    Attributes:
        edit: A function that applies the event. It is called again after a concurrent change.
        keys: The top-level keys that the event affects. ``RuleSet.watched_keys`` are always included.
        node_ids: The nodes that the event affects, or None for all nodes.
        failure_reason: The reason to record in the history if the event is a failure. Other events are not recorded in
            the history.
    """

    edit: Callable[[HoldEditor], None]
    keys: frozenset[str] = frozenset()
    node_ids: Collection[str] | None = None
    failure_reason: str | None = None


class _PlannedChange(NamedTuple):
    """A validated rule change that has not been stored yet.

    Attributes:
        rule_set: The rules to store.
        node_data: The nodes to render.
        keys: The top-level keys to render, or None for all keys.
        result: The preview of the change.
        held: The changes that will be held afterward, or None if no hold or failed value is affected.
    """

    rule_set: RuleSet
    node_data: Sequence[NodeData]
    keys: Collection[str] | None
    result: ChangeResult
    held: HoldSummary | None


class WriteAccess(NamedTuple):
    """The callbacks that an editor needs to store changes. The holder of the environment lock provides them.

    Attributes:
        check_writable: Raises ``ConfigDBSyncError`` if the given data source must not be written now, because the lock
            was lost or the tenant registry forbids it.
        record_nodes: See ``ChangeTracker.record``.
        record_held: Called with all changes that are held on any node, whenever that set may have changed.
        record_values: Called with the ``(node ID, data source)`` pairs whose uploaded values were edited in ConfigDB.
    """

    check_writable: Callable[[str], None]
    record_nodes: Callable[[Mapping[str, ChangedNode], Collection[str] | None, bool], None]
    record_held: Callable[[HoldSummary], None]
    record_values: Callable[[Collection[tuple[str, str]]], None] = lambda _files: None


@dataclass(frozen=True, kw_only=True)
class OverrideEditor(OverrideView):
    """Changes the overrides of one environment.

    An editor without ``access`` performs a dry run and stores nothing.

    Attributes:
        access: The callbacks that authorize and record writes, or None for a dry run.
        reader_map: The Fuel tasks that may read each key, or None if they are unknown.
        has_nailgun: Whether Nailgun is configured, which is required to run the tasks.
        secret_options: The keys of options that a service declares as secret. Rules that are set on these keys are
            marked as sensitive.
    """

    access: WriteAccess | None
    author: str
    reader_map: ReaderMap | None
    has_nailgun: bool
    secret_options: Collection[KeyPath] = ()

    @property
    def is_dry_run(self) -> bool:
        """Whether changes are only validated and previewed."""
        return self.access is None

    def check_writable(self, data_source: str) -> None:
        """Raise ``ConfigDBSyncError`` if a data source must not be written now. A dry run must not call this."""
        self._require_access().check_writable(data_source)

    def _require_access(self) -> WriteAccess:
        if self.access is None:
            raise RuntimeError("an editor that was opened for a dry run cannot write")
        return self.access

    def change(self, request: ChangeRequest, *, preview_only: bool = False) -> ChangeResult:
        """Change the rules in one conditional write, and render them for the known nodes.

        Another master that does not share the environment lock may change the rules concurrently. In that case the
        write fails, and the request is applied again to the updated rules. Nothing is stored in a dry run or if
        ``preview_only`` is true.

        Raises:
            SettingsError: The change is invalid.
            DamagedRulesError: The stored rules are unreadable or missing.
            ConfigDBError: A request to ConfigDB failed.
        """
        validation.check_reason(request.reason)
        for _ in range(_MAX_TRIES):
            document, etag = self.storage.read_rules_document()
            plan = self._plan_change(request, document)
            if preview_only or self.is_dry_run:
                _LOG.debug("did not store the rules: this is only a preview")
                return plan.result
            if plan.result.change is None:
                _LOG.debug("did not store the rules: the request changes nothing")
            elif self.storage.write_rules(plan.rule_set, document, etag):
                _LOG.debug("stored revision %d of the rules", plan.rule_set.revision)
            else:
                _LOG.debug("someone else has changed the rules; starting again")
                continue
            failpoints.hit("rules-written")
            if plan.held is not None:
                self._require_access().record_held(plan.held)
            # The change is now committed. If a node cannot be rendered, the error is reported and the next sync repairs
            # the node.
            with LargeBlockCache().activate():
                errors = self.render_nodes(plan.node_data, plan.rule_set, plan.keys)
            return replace(plan.result, errors=errors)
        raise _build_contention_error()

    def change_holds(self, request: HoldRequest) -> HoldSummary:
        """Record a rollout event, such as the start or failure of a batch.

        The overrides of the affected nodes are rendered again. Returns the changes that are now held on those nodes.

        A failure to render a node is only logged, because every sync renders the node again before writing its files.

        Raises:
            DamagedRulesError: The stored rules are unreadable or missing.
            ConfigDBError: A request to ConfigDB failed.
        """
        nodes = [node for node in self.inventory.nodes if request.node_ids is None or node.id in request.node_ids]
        for _ in range(_MAX_TRIES):
            document, etag = self.storage.read_rules_document()
            current = self._check_rules_not_lost(self.storage.parse_rules(document))
            keys = request.keys | current.watched_keys
            node_data = list(self.read_nodes(nodes, keys))
            hold_editor = self._build_hold_editor(current, node_data)
            request.edit(hold_editor)
            rule_set = hold_editor.rule_set
            if not rule_set.is_same_version(current):
                if request.failure_reason:
                    entry = ChangeRequest(FAILURE_ACTION, lambda rules: rules.rules, request.failure_reason)
                    rule_set = rule_set.apply(self._build_validated_change(entry, current, current.rules))
                if not self.storage.write_rules(
                    rule_set, document, etag, has_history_entry=bool(request.failure_reason)
                ):
                    continue
                for error in self.render_nodes(node_data, rule_set, keys):
                    _LOG.warning("the effective data in ConfigDB is outdated until the next sync: %s", error)
            held = hold_editor.summarize()
            if request.node_ids is None:
                self._require_access().record_held(held)
            return held
        raise _build_contention_error()

    def would_change_holds(self, request: HoldRequest) -> bool:
        """Return whether ``change_holds`` would store anything. This also works in a dry run."""
        current = self.read_rules()
        node_data = list(self.read_nodes(self.inventory.nodes, request.keys | current.watched_keys))
        hold_editor = self._build_hold_editor(current, node_data)
        request.edit(hold_editor)
        return not hold_editor.rule_set.is_same_version(current)

    def _plan_change(self, request: ChangeRequest, rules_document: Document) -> _PlannedChange:
        """Apply a request to the stored rules in memory, validate the outcome against the nodes, and preview it."""
        try:
            current, is_damaged = self._check_rules_not_lost(self.storage.parse_rules(rules_document)), False
        except DamagedRulesError:
            if not request.replace_damaged:
                raise
            current, is_damaged = NO_RULES, True
        entries = list(request.edit(current))
        rules_with_new_value = self._validate_and_select_new_values(entries, current)

        nodes, keys = self._find_affected_nodes_and_keys(entries, current)
        node_ids = frozenset(node.id for node in nodes)
        edited_keys = keys.union(block.key for block in request.blocks)
        concerns_holds = not edited_keys.isdisjoint(current.watched_keys)
        if concerns_holds:
            # The change may create or delete a hold, which affects all of its keys on any node.
            nodes, keys = self.inventory.nodes, keys | current.watched_keys
        if is_damaged:
            # The lost rules may have been rendered into any key of any node.
            nodes, node_ids = self.inventory.nodes, frozenset(node.id for node in self.inventory.nodes)
        rendered_keys = None if is_damaged else keys
        node_data = list(self.read_nodes(nodes, rendered_keys))

        proposals = (entry for entry in entries if isinstance(entry, Proposal) and entry.rule in rules_with_new_value)
        validation.check_services(proposals, node_data)
        rules = [self._build_rule_to_store(entry, rules_with_new_value, node_data, current) for entry in entries]
        rules = _keep_authors(rules, current)
        change = self._build_validated_change(request, current, rules)
        rule_set = current.apply(change)
        is_changed = bool(change.added or change.removed or change.blocks or is_damaged)
        held = HoldSummary() if is_damaged else None
        if concerns_holds and is_changed:
            hold_editor = self._build_hold_editor(rule_set, node_data)
            hold_editor.update()
            rule_set, held = hold_editor.rule_set, hold_editor.summarize()
        rule_set, history_entry = (rule_set, change) if is_changed else (current, None)

        # A requested rule is reported even if it already exists.
        requested_rules = {rule for rule, entry in zip(rules, entries, strict=True) if isinstance(entry, Proposal)}
        result = ChangeResult(None, (), (), {}, self.base_masker)
        if request.needs_preview:
            result = self.preview(rule_set, requested_rules.union(change.added), ((data, data) for data in node_data))
            warnings = dict(result.warnings)
            for rule in change.without_takeovers().added:
                warnings.update(find_rule_mapping_warnings(rule, node_data, result.masker))
            result = replace(result, warnings=warnings)
        result = replace(
            result,
            change=history_entry,
            replaced_damaged=is_damaged,
            node_ids=node_ids,
            failures=held.failures if held else (),
        )
        result = self._add_readers(result, [data.node for data in node_data])
        return _PlannedChange(rule_set, node_data, rendered_keys, result, held)

    def _build_hold_editor(self, rule_set: RuleSet, node_data: Sequence[NodeData]) -> HoldEditor:
        nodes = [data for data in node_data if data.node.id not in self.inventory.removed_ids]
        return HoldEditor(nodes, self.open_deployed(rule_set), self.load_masker(rule_set))

    def _validate_and_select_new_values(
        self, rules_and_proposals: Sequence[Rule | Proposal], current: RuleSet
    ) -> set[Rule]:
        """Check the proposals that request a new value, and return their rules.

        A value that is already stored was checked when it was set. Converting it again could change it.
        """
        stored_values = defaultdict(list)
        for rule in current.rules:
            stored_values[rule.scope, rule.key, rule.data_source].append(rule.target)
        rules_with_new_value, rule_ids = set(), set()
        for entry in rules_and_proposals:
            rule = _unwrap_rule(entry)
            if rule.id in rule_ids:
                raise InvalidRuleError(f"{rule} is specified twice", hint="remove one of the two entries")
            rule_ids.add(rule.id)
            if isinstance(entry, Proposal):
                validation.check_reason(rule.reason)
                if not any(
                    is_json_equal(rule.target, value) for value in stored_values[rule.scope, rule.key, rule.data_source]
                ):
                    validation.check_proposal(entry, self.inventory, self.storage.data_sources)
                    rules_with_new_value.add(rule)
        return rules_with_new_value

    def _find_affected_nodes_and_keys(
        self, rules_and_proposals: Sequence[Rule | Proposal], current: RuleSet
    ) -> tuple[Sequence[Node], set[str]]:
        """Return the nodes and top-level keys to render.

        Requested rules are included even if they are unchanged, so that repeating a request completes an interrupted
        rendering.
        """
        rules = {*current.rules} ^ {entry for entry in rules_and_proposals if isinstance(entry, Rule)}
        rules |= {entry.rule for entry in rules_and_proposals if isinstance(entry, Proposal)}
        scopes = {rule.scope for rule in rules}
        nodes = [node for node in self.inventory.nodes if any(scope.matches(node) for scope in scopes)]
        return nodes, {rule.key[0] for rule in rules}

    def _build_rule_to_store(
        self,
        rule_or_proposal: Rule | Proposal,
        rules_with_new_value: set[Rule],
        node_data: Sequence[NodeData],
        current: RuleSet,
    ) -> Rule:
        """Return the rule to store, after validating a new value against the nodes and marking secrets as sensitive."""
        rule = _unwrap_rule(rule_or_proposal)
        is_proposal = isinstance(rule_or_proposal, Proposal)
        nodes_in_scope = [data for data in node_data if rule.scope.matches(data.node)] if is_proposal else []
        if isinstance(rule_or_proposal, Proposal) and rule in rules_with_new_value:
            # One change may set both a mapping and a key in it.
            rules = [*current.rules, *validation.find_parent_rules(rule, rules_with_new_value)]
            rule = validation.validate_and_convert_value(
                rule_or_proposal,
                nodes_in_scope,
                rules,
                self.now,
                self._read_sample_documents(rule.scope),
                reader_map=self.reader_map,
            )
        if is_proposal and rule.key in self.secret_options:
            return replace(rule, sensitive=True)
        documents = (document for data in nodes_in_scope for document in data.values.values())
        return replace(rule, sensitive=True) if not rule.sensitive and is_secret_key(rule.key, documents) else rule

    def _read_sample_documents(self, scope: Scope) -> Iterator[Document]:
        """Yield the documents of one node per combination of roles in the scope, for suggesting similar keys."""
        one_per_role_set = {node.roles: node for node in self.inventory.nodes if scope.matches(node)}
        for data in self.read_nodes(one_per_role_set.values()):
            yield from data.values.values()

    def _build_validated_change(self, request: ChangeRequest, current: RuleSet, rules: Sequence[Rule]) -> Change:
        """Return the history entry that turns ``current`` into ``rules``. Raises if a check rejects the change."""
        old_rules, new_rules = set(current.rules), set(rules)
        change = Change(
            revision=current.revision + 1,
            action=request.action,
            author=self.author,
            time=self.now,
            reason=request.reason,
            removed=tuple(rule for rule in current.rules if rule not in new_rules),
            added=tuple(rule for rule in rules if rule not in old_rules),
            blocks=request.blocks,
        )
        validation.check_conflicts(rules, new_rules - old_rules, self.inventory.nodes, self.now)
        request.check(change)
        return change

    def preview(
        self,
        rule_set: RuleSet,
        reported_rules: set[Rule],
        old_and_new_data: Iterable[tuple[NodeData, NodeData]],
        reported_raw: Iterable[RawOverride] = (),
        masker: Masker | None = None,
    ) -> ChangeResult:
        """Return the effect that ``rule_set`` would have on the nodes, without storing anything.

        Each node is rendered in memory to compute the override states, the changes to effective values, and the
        warnings. For example, suppose that Fuel sets ``workers_max: 2`` on nodes 1 and 2, and that a rule changes it to
        4 on node 2. A new rule ``workers_max = 8`` for all nodes is then pending on node 1 and shadowed on node 2. The
        only value change is 2 -> 8 on node 1.

        Args:
            rule_set: The rules as they will be after the change.
            reported_rules, reported_raw: The overrides whose status is included in the result.
            old_and_new_data: For each node, the stored data and the data to render. They differ only if raw documents
                are being edited. The iterable is consumed once, so it may read the nodes lazily.
            masker: Replaces the default masker, which has to scan all documents of one node.

        Raises:
            ConfigDBSyncError: A data source that would change is not writable. This is not checked in a dry run.
        """
        # The masker needs the secrets of one node, so look at the first one ahead of the loop.
        remaining_pairs = iter(old_and_new_data)
        first_pairs = list(islice(remaining_pairs, 1))
        sample_levels = next((old_data.node.levels for old_data, _ in first_pairs), ())
        value_changes = ValueChanges(masker or self.load_masker(rule_set, sample_levels))

        rules = [rule for rule in rule_set.rules if rule in reported_rules]
        active_rules = [rule for rule in rule_set.rules if not rule.is_expired(self.now)]
        raw_overrides = {override.address: override for override in reported_raw}
        states: dict[Rule | RawAddress, dict[str, NodeState]] = defaultdict(dict)

        # These warnings are about the overrides themselves, so their lists of nodes stay empty.
        warnings: dict[OverrideWarning, list[str]] = defaultdict(list)
        for warning in find_interpolation_warnings([*rules, *raw_overrides.values()]):
            warnings[warning] = []
        for warning in find_literal_key_warnings(raw_overrides.values()):
            warnings[warning] = []
        for warning in find_logging_warnings(rules, rule_set, value_changes.masker):
            warnings[warning] = []

        for old_data, new_data in chain(first_pairs, remaining_pairs):
            rendering = self._render_as_if_stored(new_data, rule_set)
            node_raw = [override for override in new_data.raw if override.address in raw_overrides]
            node_rules = [rule for rule in rendering.rules if rule in reported_rules]
            for override in node_raw:
                states[override.address] |= self._compute_node_state(rendering, override)
            for rule in node_rules:
                states[rule] |= self._compute_node_state(rendering, rule)
            before = old_data.compute_effective(old_data.rendered)
            value_changes.add_node(before, rendering)
            for warning in chain(
                iter_node_warnings(before, rendering, reported_rules),
                dict.fromkeys(find_fragment_warnings(rendering, self.reader_map)),
                find_other_name_warnings(new_data, [*node_rules, *node_raw], active_rules),
            ):
                warnings[warning].append(old_data.node.id)

        # Mask the override values last, after the secrets of all nodes have been collected.
        masker = value_changes.masker
        statuses = [self._build_status(rule, states[rule], masker) for rule in rules]
        for address, override in raw_overrides.items():
            statuses.append(OverrideStatus(override, masker.mask(override.key, override.value), states[address]))
        covered_rules = find_covered_rules(rules, rule_set, self.now)
        return ChangeResult(None, tuple(statuses), tuple(value_changes), dict(warnings), masker, covered=covered_rules)

    def _render_as_if_stored(self, data: NodeData, rule_set: RuleSet) -> Rendering:
        """Return a node's rendering as it will be after the change and before the next sync."""
        rendering = render(data, rule_set, self.now)
        log_rule_outcomes(rendering, rule_set)
        if not self.is_dry_run:
            # Once the rules are stored, it is too late to refuse the change as a whole.
            self._check_changed_sources_writable(rendering)
        return rendering.assume_stored(data.ledger)

    def _add_readers(self, result: ChangeResult, nodes: Sequence[Node]) -> ChangeResult:
        """Return ``result`` with the tasks that may read its keys on ``nodes``, and warnings about them."""
        nodes_by_set_rule = {}
        for status in result.statuses:
            if isinstance(status.override, Rule):
                # Where a rule is blocked or shadowed, no task reads its value.
                reached_ids = {node_id for node_id, state in status.nodes.items() if state.has_effect}
                nodes_by_set_rule[status.override] = [node for node in nodes if node.id in reached_ids]
        # The same tasks must run again when a rule is removed.
        nodes_by_rule = {rule: list(filter(rule.scope.matches, nodes)) for rule in result.removed_rules}
        nodes_by_rule |= nodes_by_set_rule

        readers, warnings = {}, dict(result.warnings)
        if self.reader_map is not None:
            list_tasks = cache(partial(list_reading_tasks, self.reader_map))
            for rule, affected_nodes in nodes_by_rule.items():
                readers[rule] = {node.id: list_tasks(rule.key, node.roles) for node in affected_nodes}
            set_keys = [status.key for status in result.statuses]
            warnings |= find_late_writer_warnings(set_keys, result.value_changes, nodes, self.reader_map)
        for rule, affected_nodes in nodes_by_set_rule.items():
            if affected_nodes:
                for warning in find_reader_warnings(rule, readers.get(rule, {}), self.reader_map):
                    warnings[warning] = [node.id for node in affected_nodes]
        can_deploy = self.has_nailgun and any(nodes_by_rule.values())
        return replace(result, readers=readers, warnings=warnings, can_deploy=can_deploy)

    def _check_changed_sources_writable(self, rendering: Rendering) -> None:
        """Raise ``ConfigDBSyncError`` if the rendering changes a data source that must not be written now."""
        for source in filter(rendering.is_changed, rendering.data.values):
            self.check_writable(source)

    def render_nodes(
        self, node_data: Iterable[NodeData], rule_set: RuleSet, keys: Collection[str] | None
    ) -> tuple[ConfigDBSyncError, ...]:
        """Render and store the blocks of nodes that were read with these top-level ``keys``, and return any errors.

        The operation is retried if another master, which does not share the lock, makes a concurrent change.
        """
        access = self._require_access()
        conflicts: list[ConfigDBSyncError] = []
        changed_nodes: dict[str, ChangedNode] = {}
        optional_steps = OptionalSteps()
        try:
            for _ in range(_MAX_TRIES):
                conflicts, nodes = [], []
                for data in node_data:
                    nodes.append(data.node)
                    check_rules_exist(rule_set, data.ledger)
                    rendering = render(data, rule_set, self.now)
                    self._check_changed_sources_writable(rendering)
                    try:
                        if not any(map(rendering.is_changed, data.values)):
                            # The node data was read before the rules changed and may be outdated. A conditional write
                            # would detect this, but there is nothing to write, so check explicitly.
                            self.storage.check_unchanged(data)
                        self.storage.write_rendering(rendering, rule_set.revision, data.values)
                        rendering = rendering.assume_stored(data.ledger)
                    except ConflictError as error:
                        conflicts.append(error.with_context(node=data.node.id))
                    if data.node.id not in self.inventory.removed_ids:
                        with optional_steps.guard(Step.COUNTS):
                            is_missing = data.node.id in self.inventory.missing_ids
                            changed_nodes[data.node.id] = ChangedNode.build(
                                rendering, self._get_tracked(data.node).keys, is_missing=is_missing
                            )
                if not nodes:
                    break
                latest_rule_set = self.storage.read_rules()
                if latest_rule_set.is_same_version(rule_set) and not conflicts:
                    break
                node_data, rule_set = self.read_nodes(nodes, keys), latest_rule_set
        except ConfigDBSyncError as error:
            conflicts.append(error)
        access.record_nodes(changed_nodes, keys, not conflicts and not optional_steps.failures)
        return tuple(conflicts)


def _build_contention_error() -> ConcurrentChangeError:
    message = "someone else kept changing the override rules, so nothing was stored"
    return ConcurrentChangeError(message, hint="try again")


def _keep_authors(rules: Iterable[Rule], current: RuleSet) -> list[Rule]:
    """Return the rules, preserving the original author and creation time if only a rule's manager changes."""
    current_by_id = {rule.id: rule for rule in current.rules}
    return [
        replace(rule, author=old.author, created_at=old.created_at)
        if (old := current_by_id.get(rule.id)) and rule.takes_over(old)
        else rule
        for rule in rules
    ]


def _unwrap_rule(rule_or_proposal: Rule | Proposal) -> Rule:
    return rule_or_proposal.rule if isinstance(rule_or_proposal, Proposal) else rule_or_proposal

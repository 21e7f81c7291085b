"""Apply a change request in memory: validate it, update the holds, and preview its effect on the nodes."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial, reduce
from itertools import chain
from typing import NamedTuple

from configdb_sync.basics.common.jsonvalues import Document, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.adoption import Adoption
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.holds import HoldSummary
from configdb_sync.core.overrides.model.rule_set import NO_RULES, DamagedRulesError, RuleSet
from configdb_sync.core.overrides.model.rules import ALL_NODES, Rule, Scope, Target, iter_rule_leaves, list_keys
from configdb_sync.core.overrides.plan.hold_editor import HoldEditor
from configdb_sync.core.overrides.plan.preview import (
    ValueChanges,
    find_covered_rules,
    find_value_warnings,
    iter_node_warnings,
)
from configdb_sync.core.overrides.plan.request import ChangeRequest
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import Rendering, render
from configdb_sync.core.overrides.report.debug_log import log_rule_outcomes
from configdb_sync.core.overrides.report.history_keys import add_key_changes
from configdb_sync.core.overrides.report.results import ChangeResult
from configdb_sync.core.overrides.report.rule_readers import (
    find_fragment_warnings,
    find_late_writer_warnings,
    find_reader_warnings,
    list_tasks_of_rule,
)
from configdb_sync.core.overrides.report.warnings import (
    OverrideWarning,
)
from configdb_sync.core.overrides.tracking.states import NodeState
from configdb_sync.core.overrides.validate.limits import check_growth, measure_rules
from configdb_sync.core.overrides.validate.ownership import check_restored_rules, resolve_ownership
from configdb_sync.core.overrides.validate.rules import (
    Proposal,
    check_conflicts,
    check_proposal,
    check_services,
)
from configdb_sync.core.overrides.validate.values import InvalidRuleError, check_reason
from configdb_sync.core.overrides.view import OverrideView, share_by_group
from configdb_sync.core.readers.model import ReaderMap
lazy from configdb_sync.core.overrides.validate.validator import list_implied_names


class Plan(NamedTuple):
    """A validated change that has not been stored yet.

    Attributes:
        rule_set: The rules to store. Their ``unfinished`` targets are to be rendered.
        node_data: The stored data of the nodes and keys in those targets.
        adoption: The outside edits that ``rule_set`` includes.
        result: The preview of the change.
        held: The changes that will be held afterward, or None if no hold or failed value is affected.
    """

    rule_set: RuleSet
    node_data: Sequence[NodeData]
    adoption: Adoption
    result: ChangeResult
    held: HoldSummary | None


@dataclass(frozen=True, kw_only=True)
class ChangePlanner(OverrideView):
    """Plans changes to the overrides of one environment.

    Attributes:
        reader_map: The Fuel tasks that may read each key, or None if they are unknown.
        has_nailgun: Whether Nailgun is configured, which is required to run the tasks.
        secret_options: The keys of options that a service declares as secret. Rules that are set on these keys are
            marked as sensitive.
    """

    author: str
    reader_map: ReaderMap | None
    has_nailgun: bool
    secret_options: Collection[KeyPath] = ()

    def plan(self, request: ChangeRequest, rules_document: Document) -> Plan:
        """Plan a change to the stored rules. Raises ``SettingsError`` if it is invalid, and ``DamagedRulesError``."""
        check_reason(request.reason)
        try:
            stored, is_damaged = self._check_rules_not_lost(self.storage.parse_rules(rules_document)), False
        except DamagedRulesError:
            if not request.replace_damaged:
                raise
            # The lost rules may have been rendered into any key of any node.
            stored, is_damaged = replace(NO_RULES, unfinished=(Target(ALL_NODES),)), True
        is_complete = request.adopts_all or not stored.revision
        plan = self._plan(
            request, self.adopt_and_hold(stored, None) if is_complete else Adoption(stored), is_damaged=is_damaged
        )
        # A tool may have copied from the values that this change is about to replace.
        paths = list_edited_levels(plan.node_data, stored)
        if paths and not is_complete:
            return self._plan(request, self.adopt_and_hold(stored, paths), is_damaged=False)
        return plan

    def adopt_and_hold(self, stored: RuleSet, paths: Iterable[LevelPath] | None) -> Adoption:
        """Like ``adopt``, but hold a failed value that a tool has set again."""
        adoption = self.adopt(stored, paths)
        if stored.watched_keys.isdisjoint(key for document in adoption.documents for key in document.edits):
            return adoption
        hold_editor = self.build_hold_editor(
            adoption.rule_set, list(self.read_nodes(self.inventory.nodes, stored.watched_keys))
        )
        hold_editor.update()
        return replace(adoption, rule_set=hold_editor.rule_set)

    def read_targets(self, targets: Collection[Target]) -> list[NodeData]:
        """Return the stored data that is needed to render targets."""
        return list(self.read_nodes(self.select_nodes(targets), list_keys(targets)))

    def build_hold_editor(self, rule_set: RuleSet, node_data: Sequence[NodeData]) -> HoldEditor:
        """Return an editor for the holds in ``rule_set``."""
        nodes = [data for data in node_data if data.node.id not in self.inventory.removed_ids]
        return HoldEditor(nodes, self.open_deployed(rule_set), self.load_masker(rule_set))

    def build_change(self, request: ChangeRequest, current: RuleSet, rules: Sequence[Rule]) -> Change:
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
        check_conflicts(rules, new_rules - old_rules, self.inventory.nodes, self.now)
        request.check(change)
        return change

    def _plan(self, request: ChangeRequest, adoption: Adoption, *, is_damaged: bool, may_repeat: bool = True) -> Plan:
        current = adoption.rule_set
        entries = list(request.edit(current))
        proposals = [entry for entry in entries if isinstance(entry, Proposal)]
        other_rules = [entry for entry in entries if isinstance(entry, Rule)]
        # Check the limits before the slow validation too. It has yet to find out what a raw block pins.
        usage = measure_rules(current.rules)
        known_parts = [replace(item.rule, value={}) if item.rule.sent else item.rule for item in proposals]
        check_growth(usage, measure_rules([*other_rules, *known_parts]))
        self._check_request(current, other_rules, proposals)

        # A requested rule is a target even if it is unchanged, because its state is reported.
        changed_rules = {*current.rules}.symmetric_difference(other_rules)
        edited = _list_targets(request, changed_rules.union(proposal.rule for proposal in proposals))
        concerns_holds = not current.watched_keys.isdisjoint(target.key for target in edited)
        # The change may create or delete a hold, which affects all of its keys on any node.
        targets = {
            *edited,
            *current.unfinished,
            *(Target(ALL_NODES, key) for key in current.watched_keys if concerns_holds),
        }
        # Tools repeat their requests. If nothing changes, one node can stand for all equivalent nodes.
        is_repeat = may_repeat and not concerns_holds and _is_repeated(request, entries, current)
        selected = self.select_nodes(targets)
        groups = self.choose_representatives(selected, current, keys=list_keys(targets)) if is_repeat else {}
        selected = [node for node in selected if groups.get(node.id, node) is node]
        stored_data = list(self.read_nodes(selected, list_keys(targets)))
        node_data = [reduce(NodeData.with_values, request.values, data) for data in stored_data]

        requested, secret_keys = self._validate(proposals, current, node_data)
        # A key may have been resolved to that of an existing rule.
        _check_ids_are_unique(requested)
        requested_ids = {rule.id for rule in requested}
        other_rules = [rule for rule in other_rules if rule.id not in requested_ids]
        rules = resolve_ownership(current.rules, [*other_rules, *requested], requested, request.ownership, self.now)
        rules = _keep_authors(rules, current)
        check_growth(usage, measure_rules(rules))
        change = self.build_change(request, current, rules)
        is_changed = bool(change.added or change.removed or change.blocks or is_damaged)
        rule_set, held = current, HoldSummary() if is_damaged else None
        if is_changed:
            rule_set = replace(current, sensitive_keys=(*current.sensitive_keys, *secret_keys))
            rule_set = self._mask_copied_secrets(rule_set.apply(change))
        rule_set = replace(rule_set, unfinished=tuple(sorted(targets, key=str)))
        if concerns_holds and is_changed:
            hold_editor = self.build_hold_editor(rule_set, node_data)
            hold_editor.update()
            rule_set, held = hold_editor.rule_set, hold_editor.summarize()

        reported_ids = {rule.id for rule in (*requested, *change.added)}
        reported = [shown for rule in rule_set.rules if rule.id in reported_ids for shown in rule.shown]
        preview = self._preview(request, rule_set, reported, stored_data, node_data)
        nodes = [data.node for data in node_data]
        if len(groups) > len(selected):
            if is_changed or preview.value_changes:
                return self._plan(request, adoption, is_damaged=is_damaged, may_repeat=False)
            preview = _extend_to_groups(preview, groups, self.add_all_secrets(preview.masker, current, reported))
            nodes = self.select_nodes(targets)
        if is_changed:
            change = add_key_changes(change, preview.masker, nodes, preview.value_changes)
            rule_set = replace(rule_set, history=(*rule_set.history[:-1], change))
        result = replace(
            preview,
            change=change if is_changed else None,
            replaced_damaged=is_damaged,
            node_ids=frozenset(node.id for node in self.select_nodes([*edited, *current.unfinished])),
            failures=held.failures if held else (),
        )
        return Plan(rule_set, stored_data, adoption, self._add_readers(result, nodes), held)

    def _check_request(self, current: RuleSet, other_rules: Sequence[Rule], proposals: Sequence[Proposal]) -> None:
        """Make the checks that need no node."""
        _check_ids_are_unique([*other_rules, *(proposal.rule for proposal in proposals)])
        check_restored_rules(current.rules, other_rules, self.now)
        for proposal in _select_new_values(proposals, current):
            if not proposal.rule.sent:
                check_proposal(proposal, self.inventory, self.storage.data_sources)

    def _validate(
        self, proposals: Sequence[Proposal], current: RuleSet, node_data: Sequence[NodeData]
    ) -> tuple[list[Rule], set[KeyPath]]:
        """Validate the new values against the nodes. Return the rules of all proposals, and their secret keys."""
        scopes = {proposal.rule.scope for proposal in proposals}
        nodes = {scope: [data for data in node_data if scope.matches(data.node)] for scope in scopes}
        validator = replace(
            self.open_validator(current), reader_map=self.reader_map, secret_options=self.secret_options
        )
        proposals = [validator.resolve_keys(proposal, nodes[proposal.rule.scope]) for proposal in proposals]
        new_proposals = _select_new_values(proposals, current)
        check_services(new_proposals, node_data)
        validator = replace(validator, proposed={proposal.rule for proposal in new_proposals})
        rules, secret_keys = [], set()
        for proposal in proposals:
            check_reason(proposal.rule.reason)
            members = nodes[proposal.rule.scope]
            if rule := validator.validate(proposal, members, is_new=proposal.rule in validator.proposed):
                rules.append(rule)
                secret_keys |= validator.find_secret_keys(rule, members)
        return rules, secret_keys

    def _mask_copied_secrets(self, rule_set: RuleSet) -> RuleSet:
        """Mark each key as sensitive to which the last change gives a copy of a secret.

        Most readers know the secrets of only some nodes, and would not recognize the copy. An adoption omits this step,
        because a stage has no time to read all nodes from tuning-box.
        """
        change = rule_set.history[-1]
        masker = self.add_all_secrets(self.storage.load_masker(self.base_masker, rule_set), rule_set, change.added)
        copies = {
            leaf.key
            for leaf in iter_rule_leaves(change.added)
            if masker.with_keys_of_copies(leaf.value, leaf.key) is not masker
        }
        return replace(rule_set, sensitive_keys=tuple(sorted(copies.union(rule_set.sensitive_keys))))

    def _preview(
        self,
        request: ChangeRequest,
        rule_set: RuleSet,
        rules: Sequence[Rule],
        stored_data: Sequence[NodeData],
        node_data: Sequence[NodeData],
    ) -> ChangeResult:
        """Return the effect that ``rule_set`` would have on the nodes, with the statuses of ``rules``.

        Each node is rendered in memory to compute the override states, the changes to effective values, and the
        warnings. For example, suppose that Fuel sets ``workers_max: 2`` on nodes 1 and 2, and that a rule changes it to
        4 on node 2. A new rule ``workers_max = 8`` for all nodes is then pending on node 1 and shadowed on node 2. The
        only value change is 2 -> 8 on node 1.
        """
        if request.shows_values:
            masker = self.load_masker(rule_set, next((data.node.levels for data in node_data), ()))
        else:
            masker = self.storage.load_masker(self.base_masker, rule_set)
        value_changes = ValueChanges(masker.with_secrets_in(edit.after for edit in request.values))
        leaves = set(iter_rule_leaves(rules))
        states: dict[Rule, dict[str, NodeState]] = defaultdict(dict)
        warnings: dict[OverrideWarning, list[str]] = defaultdict(list)

        for stored, data in zip(stored_data, node_data, strict=True):
            rendering = render(data, rule_set, self.now)
            log_rule_outcomes(rendering, rule_set)
            self.check_rendering(rendering)
            before = stored.compute_effective(rendering.data.rendered)
            rendering = rendering.assume_stored(data.ledger)
            node_rules = [rule for rule in rendering.rules if rule in leaves]
            for rule in node_rules:
                states[rule] |= self._compute_node_state(rendering, rule)
            value_changes.add_node(before, rendering)
            for warning in chain(
                iter_node_warnings(before, rendering, leaves),
                dict.fromkeys(find_fragment_warnings(rendering, self.reader_map)),
                find_value_warnings(request.values, rendering, masker),
            ):
                warnings[warning].append(data.node.id)

        # Mask the override values last, after the secrets of all nodes have been collected.
        masker = value_changes.masker
        statuses = tuple(self._build_status(rule, states, masker) for rule in rules)
        covered_rules = find_covered_rules(rules, rule_set, self.now)
        return ChangeResult(None, statuses, tuple(value_changes), dict(warnings), masker, covered=covered_rules)

    def check_rendering(self, rendering: Rendering) -> None:
        """Raise ``ConfigDBSyncError`` if a rendering must not be stored. An editor overrides this method."""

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
            list_tasks = cache(partial(list_tasks_of_rule, self.reader_map))
            for rule, affected_nodes in nodes_by_rule.items():
                readers[rule] = {node.id: list_tasks(rule, node.roles) for node in affected_nodes}
            set_keys = [status.key for status in result.statuses]
            warnings |= find_late_writer_warnings(set_keys, result.value_changes, nodes, self.reader_map)
        for rule, affected_nodes in nodes_by_set_rule.items():
            if affected_nodes:
                for warning in find_reader_warnings(rule, readers.get(rule, {}), self.reader_map):
                    warnings[warning] = [node.id for node in affected_nodes]
        can_deploy = self.has_nailgun and any(nodes_by_rule.values())
        return replace(result, readers=readers, warnings=warnings, can_deploy=can_deploy)


def _list_targets(request: ChangeRequest, edited_rules: Iterable[Rule]) -> set[Target]:
    targets = {*request.discarded, *(Target(Scope.for_levels(block.levels, 0), block.key) for block in request.blocks)}
    for rule in edited_rules:
        targets.add(Target(rule.scope, rule.key[0], rule.id.data_source))
        targets.update(Target(rule.scope, key[0]) for _, key in (*rule.implied, *list_implied_names(rule)))
    return targets


def _extend_to_groups(result: ChangeResult, groups: Mapping[str, Node], masker: Masker) -> ChangeResult:
    """Return a result with each node's states and warnings, given those of the node that represents its group."""
    statuses = tuple(
        replace(status, value=masker.mask(rule.key, rule.target), nodes=share_by_group(groups, status.nodes))
        for status in result.statuses
        if isinstance(rule := status.override, Rule)
    )
    warnings = {warning: list(share_by_group(groups, dict.fromkeys(ids))) for warning, ids in result.warnings.items()}
    return replace(result, statuses=statuses, warnings=warnings, masker=masker)


def list_edited_levels(node_data: Iterable[NodeData], rule_set: RuleSet) -> set[LevelPath]:
    """Return the levels at and above these nodes that have outside edits."""
    return {levels for data in node_data for levels, *_ in data.iter_outside_edits(rule_set)}


def _check_ids_are_unique(rules: Iterable[Rule]) -> None:
    rule_ids = set()
    for rule in rules:
        if rule.id in rule_ids:
            raise InvalidRuleError(f"{rule} is specified twice", hint="remove one of the two entries")
        rule_ids.add(rule.id)


def _is_repeated(request: ChangeRequest, entries: Sequence[Rule | Proposal], current: RuleSet) -> bool:
    """Return whether a request seems to ask only for what is stored. Only the full plan can confirm this."""
    if current.unfinished or request.values or request.discarded or len(entries) != len(current.rules):
        return False
    return not _select_new_values([entry for entry in entries if isinstance(entry, Proposal)], current)


def _select_new_values(proposals: Iterable[Proposal], current: RuleSet) -> list[Proposal]:
    """Omit the proposals whose value is stored. It has been checked, and converting it again could change it."""
    stored_values = defaultdict(list)
    for rule in current.rules:
        stored_values[rule.scope, rule.key, rule.data_source].append(rule.sent or rule.target)
    return [
        proposal
        for proposal in proposals
        if not any(
            is_json_equal(proposal.rule.sent or proposal.rule.target, value)
            for value in stored_values[proposal.rule.scope, proposal.rule.key, proposal.rule.data_source]
        )
    ]


def _keep_authors(rules: Iterable[Rule], current: RuleSet) -> list[Rule]:
    """Return the rules, preserving the original author and creation time if only a rule's manager changes."""
    current_by_id = {rule.id: rule for rule in current.rules}
    return [
        replace(rule, author=old.author, created_at=old.created_at)
        if (old := current_by_id.get(rule.id)) and rule.takes_over(old)
        else rule
        for rule in rules
    ]

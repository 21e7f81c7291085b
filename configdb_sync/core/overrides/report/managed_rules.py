"""Group the rules by the overrides file or tool that manages them, and summarize their states.

This module performs no I/O.
"""

import hmac
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum

from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.history_entries import ArchivedRule, Change
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule, Scope
from configdb_sync.core.overrides.report.results import OverrideStatus, RemovedOverride
from configdb_sync.core.overrides.tracking.states import NodeState, State


class RuleState(StrEnum):
    """The state of a rule on all of its nodes. A set of rules has the first state that one of its rules has.

    A rule remains ``synced`` after it is deployed, so a tool that waits for this state cannot miss it.
    """

    BLOCKED = "blocked"
    SHADOWED = "shadowed"
    PENDING = "pending"
    SYNCED = "synced"
    UNUSED = "unused"
    EXPIRED = "expired"


@dataclass(frozen=True)
class ManagedRules:
    """The rules of one manager.

    Attributes:
        statuses: The status of each rule.
        removals: The states of the manager's removed and expired rules on the nodes that still use their values.
    """

    statuses: Sequence[OverrideStatus] = ()
    removals: Collection[State] = ()

    @property
    def rules(self) -> list[Rule]:
        """The rules, including the expired ones."""
        return [status.override for status in self.statuses if isinstance(status.override, Rule)]

    @property
    def state(self) -> RuleState:
        """The state of the whole set. It is not ``synced`` until the removed values have left the nodes' files."""
        states = {RuleState(state.value) for state in self.removals if state in {State.PENDING, State.BLOCKED}}
        return _select_first_state(states.union(map(_summarize_rule, self.statuses)))

    @property
    def is_deployed(self) -> bool:
        """Whether the set is synced, and its values and removals are known to be deployed on every node."""
        node_states = {node_state.state for status in self.statuses for node_state in status.nodes.values()}
        return self.state is RuleState.SYNCED and State.SYNCED not in node_states.union(self.removals)


def list_known_rules(rule_set: RuleSet, changes: Iterable[Change]) -> list[Rule | ArchivedRule]:
    """Return the leaves of all current and former rules. ``changes`` is the whole history."""
    changed_rules = (rule for change in changes for rule in change.split(lambda rule: rule.leaves).changed_rules)
    return [*rule_set.leaves, *rule_set.held_rules, *changed_rules]


def group_by_manager(
    statuses: Sequence[OverrideStatus],
    rule_set: RuleSet,
    known_rules: Iterable[Rule | ArchivedRule],
    nodes: Sequence[Node],
    now: datetime,
) -> dict[str, ManagedRules]:
    """Return the current and former managers' rules by manager name, sorted by name.

    ``statuses`` must list all overrides on ``nodes``, including the removed ones. ``known_rules`` shows who managed a
    removed rule. A manager that has removed all of its rules has no statuses.
    """
    statuses_by_name: dict[str, list[OverrideStatus]] = defaultdict(list)
    for status in statuses:
        if isinstance(status.override, Rule) and status.override.manager is not None:
            statuses_by_name[status.override.manager].append(status)

    active_rules = {(rule.manager, rule.scope, rule.key) for rule in rule_set.leaves if not rule.is_expired(now)}
    removed_scopes: dict[str, dict[KeyPath, set[Scope]]] = defaultdict(lambda: defaultdict(set))
    for rule in known_rules:
        if rule.manager is not None and (rule.manager, rule.scope, rule.key) not in active_rules:
            removed_scopes[rule.manager][rule.key].add(rule.scope)

    return {
        name: ManagedRules(statuses_by_name[name], set(_iter_removal_states(statuses, nodes, removed_scopes[name])))
        for name in sorted({*statuses_by_name, *removed_scopes})
    }


def _iter_removal_states(
    statuses: Iterable[OverrideStatus], nodes: Sequence[Node], removed_scopes: Mapping[KeyPath, Collection[Scope]]
) -> Iterator[State]:
    for status in statuses:
        if scopes := removed_scopes.get(status.key):
            affected_nodes = (node for node in nodes if node.id in status.nodes)
            states = {
                status.nodes[node.id].state for node in affected_nodes if any(scope.matches(node) for scope in scopes)
            }
            # If a removal uncovers another override, the node keeps the old value while that override is pending.
            yield from states if isinstance(status.override, RemovedOverride) else states & {State.PENDING}


def _summarize_rule(status: OverrideStatus) -> RuleState:
    if status.is_expired:
        return RuleState.EXPIRED
    states = set(map(_convert_state, status.nodes.values()))
    # A more specific override is an intended exception, unless other owners leave the rule without any node.
    if not status.has_effect and any(_is_shadowed_by_other_owner(status, state) for state in status.nodes.values()):
        states.add(RuleState.SHADOWED)
    return _select_first_state(states)


def _is_shadowed_by_other_owner(status: OverrideStatus, node_state: NodeState) -> bool:
    rule, winner = status.override, node_state.winner
    is_own_rule = isinstance(rule, Rule) and isinstance(winner, Rule) and winner.manager == rule.manager
    return winner is not None and not is_own_rule


def _convert_state(node_state: NodeState) -> RuleState:
    if node_state.state in {State.SYNCED, State.DEPLOYED}:
        return RuleState.SYNCED
    if node_state.is_problem or node_state.state is State.PENDING:
        return RuleState(node_state.state.value)
    return RuleState.UNUSED


def _select_first_state(states: Collection[RuleState]) -> RuleState:
    return next((state for state in RuleState if state in states), RuleState.UNUSED)


def compute_version(rules: Iterable[Rule], now: datetime, secret_key: bytes) -> str:
    """Return a hexadecimal digest that changes whenever one of the active ``rules`` changes.

    The digest depends on ``secret_key``, so that it cannot be used to confirm a guess at a masked value.
    """
    digests = sorted(rule.digest for rule in rules if not rule.is_expired(now))
    return hmac.digest(secret_key, " ".join(["rules", *digests]).encode(), "sha256").hex()[:20]

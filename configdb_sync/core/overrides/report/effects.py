"""Determine whether an override takes effect on a node, or is shadowed or blocked there.

This module performs no I/O.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import reduce

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.lookup import deep_merge
from configdb_sync.core.inventory.keys import get_value, is_overlapping, is_prefix
from configdb_sync.core.overrides.model.holds import UNFINISHED_CAUSE
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.render.hidden_results import find_hidden_results
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import (
    Blocks,
    Rendering,
    apply_rules,
    find_target_sources,
    get_block_value,
    get_blocks,
)
from configdb_sync.core.overrides.tracking.pending import compute_key_state, compute_key_states
from configdb_sync.core.overrides.tracking.states import KeyDeployment, NodeState, State


def compute_state(
    rendering: Rendering,
    rule: Rule,
    missing_ids: Collection[str] = (),
    deployment: KeyDeployment | None = None,
) -> NodeState:
    """Return the state of a rule on one node.

    Args:
        rendering: The node's rendered overrides.
        rule: One of the rendering's rules.
        missing_ids: The nodes that the last full sync did not find.
        deployment: The deployment state of the rule's key on the node.
    """
    if rendering.data.node.id in missing_ids:
        return NodeState(State.MISSING)
    if state := find_ineffective_state(rendering, rule):
        return state
    state = compute_key_state(rendering, rule.key, deployment)
    documents = rendering.data.values, rendering.effective
    if is_json_equal(*(_get_values_by_source(get_blocks(files, rule.key[0]), rule.key) for files in documents)):
        state = replace(state, equals_fuel=True)
    if find_hidden_list_sources(rendering, rule):
        state = replace(state, hides_list_change=True)
    gaps = rendering.data.find_competing_gaps(rendering.effective, rule.key, rule.target)
    return replace(state, may_be_shadowed=True) if gaps or find_hidden_results(rendering, rule.key) else state


def find_ineffective_state(rendering: Rendering, rule: Rule) -> NodeState | None:
    """Return a rule's state if it is held, blocked or shadowed on a node. This is the cheaper half of its state."""
    if rule in rendering.ignored:
        return _build_held_state(rendering, rule.key)
    if state := _get_blocked_or_shadowed_state(rendering, rule) or _get_overruled_option_state(rendering, rule):
        return state
    hidden_results = find_hidden_results(rendering, rule.key)
    causes = [next((item for item in results if item.is_certain), None) for results in hidden_results.values()]
    return NodeState(State.SHADOWED, str(causes[0])) if causes and all(causes) else None


def combine_states(states: Sequence[NodeState]) -> NodeState:
    """Return the state of a merged mapping on a node, given those of its leaves: the one that is furthest behind."""
    order = [State.PENDING, State.SYNCED, State.DEPLOYED, State.SHADOWED, State.BLOCKED, State.MISSING]
    return replace(
        min(states, key=lambda state: (not state.is_problem, order.index(state.state))),
        may_be_shadowed=any(state.may_be_shadowed for state in states),
        equals_fuel=all(state.equals_fuel for state in states),
        hides_list_change=any(state.hides_list_change for state in states),
    )


def compute_removal_states(rendering: Rendering, deployments: Collection[KeyDeployment]) -> dict[KeyPath, NodeState]:
    """Return the state of each override removal that is still held or undeployed on a node, by key."""
    key_states = compute_key_states(rendering, deployments)
    states = {key: state for key, state in key_states.items() if key not in rendering.targets}
    current_keys = {rule.key for rule in rendering.ignored}
    return states | {key: _build_held_state(rendering, key) for key in rendering.held.causes.keys() - current_keys}


def _build_held_state(rendering: Rendering, key: KeyPath) -> NodeState:
    causes = (failure for held_key, failure in rendering.held.causes.items() if is_overlapping(held_key, key))
    failure = next(filter(None, causes), None)
    cause = f"its failure {failure.circumstances}" if failure else UNFINISHED_CAUSE
    return NodeState(State.BLOCKED, cause, is_held=True, has_failed=failure is not None)


def find_hidden_list_sources(rendering: Rendering, rule: Rule) -> set[str]:
    """Return the data sources in which a rule hides a change that Fuel made to a list.

    A rule replaces the entire list, so the node does not receive Fuel's later changes to that list.
    """
    return {
        source
        for source, key, rule_digest, _ in rendering.data.ledger.changed_lists
        if key in rule.lists
        and rule_digest == rule.review_digest
        and is_json_equal(get_value(rendering.effective, (source, *key)), rule.lists[key])
        and not is_json_equal(get_value(rendering.data.values, (source, *key)), rule.lists[key])
    }


def _get_values_by_source(blocks: Blocks, key: KeyPath) -> dict[str, Json]:
    return {source: value for source, block in blocks.items() if (value := get_block_value(block, key)) is not ABSENT}


def _get_blocked_or_shadowed_state(rendering: Rendering, rule: Rule) -> NodeState | None:
    """Return the blocked or shadowed state of a rule, or None if the rule takes effect."""
    if rule in rendering.blocked:
        return NodeState(State.BLOCKED, rendering.blocked[rule])
    if cause := rendering.data.explain_unread(find_target_sources(rendering.data, rule)):
        return NodeState(State.SHADOWED, cause)
    return (
        _find_shadow_of_later_rule(rendering, rule)
        or _find_shadow_of_unread_file(rendering, rule)
        or _find_shadow_of_other_source(rendering, rule)
    )


def _find_shadow_of_later_rule(rendering: Rendering, rule: Rule) -> NodeState | None:
    """Return the shadowed state if rules that are applied later completely hide ``rule``, or else None.

    For example, the node rule ``a.x = 3`` shadows the all-nodes rule ``a.x = 1``. It does not shadow the rule
    ``a = {x: 1, y: 2}``, provided that this rule still changes ``y``.
    """
    data, top_key = rendering.data, rule.key[0]
    rules, related_rules = rendering.applied[top_key], rendering.applied_index.find_overlapping(rule.key)
    later_rules = related_rules[related_rules.index(rule) + 1 :]
    if not later_rules:
        return None
    if top_key == CONFIGURATION_KEY:
        # The effective data has the implied `ensure: present`, which would count as a difference below.
        blocks, _ = apply_rules(data, top_key, rules)
    else:
        blocks = get_blocks(rendering.effective, top_key)
    results = _look_up_first_and_merged(data, blocks, rule.key)
    first_match_value, _ = results
    covering_rules = [other for other in later_rules if is_prefix(other.key, rule.key)]
    if not covering_rules and is_json_equal(first_match_value, rule.target):
        return None  # The later rules only repeat parts of this rule's value.
    blocks_without_rule, _ = apply_rules(data, top_key, [other for other in rules if other != rule])
    if not is_json_equal(results, _look_up_first_and_merged(data, blocks_without_rule, rule.key)):
        return None  # Part of this rule's value still reaches the node.
    winner = (covering_rules or later_rules)[-1]
    return NodeState(State.SHADOWED, str(winner), winner)


def _find_shadow_of_unread_file(rendering: Rendering, rule: Rule) -> NodeState | None:
    """Return the shadowed state if Hiera finds the rule's key first in a file that is not synced, or else None."""
    # Only the top-level keys of such a file are known, so it is impossible to tell whether it hides a nested key.
    if len(rule.key) == 1 and not isinstance(rule.target, dict | list):
        for gap in rendering.data.find_unread_gaps(rendering.effective, rule.key[0]):
            if gap.unread_file is not None and rule.key[0] in (gap.keys or ()):
                return NodeState(State.SHADOWED, f"{gap.unread_file}, which is not a data source")
    return None


def _find_shadow_of_other_source(rendering: Rendering, rule: Rule) -> NodeState | None:
    """Return the shadowed state if a rule is limited to one data source and Hiera prefers a different source."""
    if rule.data_source is None:
        return None  # Such a rule is rendered into every data source that could hide it.
    blocks = get_blocks(rendering.effective, rule.key[0])
    first_match_winner, merge_winner = _find_hiding_sources(rendering.data, blocks, rule.data_source, rule.key)
    if first_match_winner and merge_winner:
        return NodeState(State.SHADOWED, first_match_winner)
    if merge_winner:
        return NodeState(State.SHADOWED, f"{merge_winner} in merging lookups")
    # Fuel tasks never use a first-match lookup for service options.
    if first_match_winner and rule.key[0] != CONFIGURATION_KEY:
        return NodeState(State.SHADOWED, f"{first_match_winner} in first-match lookups")
    return None


def _get_overruled_option_state(rendering: Rendering, rule: Rule) -> NodeState | None:
    """Return the shadowed state if all service options in a rule are overruled, or else None.

    An option's value can be overruled by ``ensure: absent``, and ``ensure: absent`` can be overruled by a value.
    """
    state = None
    for path, leaf in rule.option_parameters.items():
        ensure_key = (*path[:-1], "ensure")
        source = rendering.find_first_source(ensure_key)
        if source is None:
            return None
        if path == ensure_key and leaf == "absent" and (winner := rendering.implied.get((source, path))):
            state = NodeState(State.SHADOWED, str(winner), winner)
        elif path[-1] == "value" and get_value(rendering.effective[source], ensure_key) == "absent":
            rules = reversed(rendering.applied[CONFIGURATION_KEY])
            winner = next((other for other in rules if other.option_parameters.get(ensure_key) == "absent"), None)
            # If the rules have equal rank, they contradict each other. Report this as a problem rather than as an
            # intended exception.
            is_intended = winner is not None and winner.outranks(rule)
            cause = str(winner or f"ensure: absent in {source}")
            state = NodeState(State.SHADOWED, cause, winner if is_intended else None)
        else:
            return None
    return state


def _look_up_first_and_merged(data: NodeData, blocks: Blocks, key: KeyPath) -> list[JsonOrAbsent]:
    """Return the results of a first-match lookup and of a deep merge, without interpolation."""
    values = [get_block_value(blocks[source], key) for source in data.hierarchy if source in blocks]
    existing_values = [value for value in values if value is not ABSENT]
    return [values[0], reduce(deep_merge, existing_values)] if existing_values else [ABSENT, ABSENT]


def _find_hiding_sources(data: NodeData, blocks: Blocks, source: str, key: KeyPath) -> tuple[str | None, str | None]:
    """Return the data sources that hide the value in ``source`` from a first-match and from a merging lookup.

    Each item is None if that kind of lookup finds the value.
    """
    if source not in data.hierarchy:
        return None, None  # The position of a file that only some lookups read is unknown.
    values = _get_values_by_source(blocks, key)
    expected_value = values.get(source, ABSENT)
    first_match, merged_value = _look_up_first_and_merged(data, blocks, key)
    other_sources = [name for name in data.hierarchy if name in blocks and name != source]
    differing_sources = (
        name for name in other_sources if name in values and not is_json_equal(values[name], expected_value)
    )
    return (
        None if is_json_equal(first_match, expected_value) else other_sources[0],
        None if is_json_equal(merged_value, expected_value) else next(differing_sources, None),
    )

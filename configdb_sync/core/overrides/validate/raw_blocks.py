"""Find out what a raw block changes, and validate that part like any other rule.

A tool that wants to change one nested key often sends the whole block. A nested leaf that equals the current value is
therefore a *copy*, which keeps following Fuel and the other rules. Every other leaf is *pinned*. A leaf that is sent
again keeps its class, so an old document cannot bring back a password that has been rotated since.

This module performs no I/O.
"""

import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime

from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    JsonOrAbsent,
    find_changed_paths,
    is_json_equal,
)
from configdb_sync.basics.common.masking import is_secret_path
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.configdb.client.model import UNREADABLE_BLOCK
from configdb_sync.core.inventory.keys import (
    get_value,
    is_prefix,
    iter_leaves,
    overlaps_any,
)
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.model.raw_documents import RawDocument, build_mapping, is_copy
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule, select_active_rules
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import find_base_block, get_blocks, render_overrides
from configdb_sync.core.overrides.validate.rules import Proposal
from configdb_sync.core.overrides.validate.values import InvalidRuleError, check_value
from configdb_sync.errors import ConfigDBSyncError


def select_replaced_rules(
    rule_set: RuleSet, document: RawDocument, blocks: Mapping[str, JsonOrAbsent], named: Collection[KeyPath] = ()
) -> set[Rule]:
    """Return the rules that end when these blocks of a document are written or deleted.

    A rule that the upgrade has kept ends when its key is changed or ``named``, or when its level loses the block.
    """
    rules = [rule for rule in rule_set.list_raw_rules(document.scope.levels) if rule.key[0] in blocks]
    own_rules = {rule for rule in rules if rule.data_source == document.data_source}
    old_blocks = {key: document.sent.get(key, ABSENT) for key in blocks}
    changed = [*named, *(path for key in blocks for path in find_changed_paths(old_blocks[key], blocks[key], (key,)))]
    remaining = {key for key in blocks if blocks[key] is not ABSENT}
    remaining.update(rule.key[0] for rule in rules if rule.sent and rule not in own_rules)
    replaced = {rule for rule in own_rules if rule.sent or overlaps_any(rule.key, changed)}
    return replaced.union(rule for rule in rules if rule.key[0] not in remaining)


def validate_raw_block(
    proposal: Proposal,
    rule_set: RuleSet,
    nodes: Sequence[NodeData],
    now: datetime,
    *,
    resolve: Callable[[Rule], Rule],
    validate: Callable[[Proposal], Rule],
) -> Rule:
    """Return the rule for a raw block, whose value has only the pinned leaves. Raises ``SettingsError``.

    ``resolve`` spells a rule's keys as the files do, and ``validate`` checks and converts the leaves that change.
    """
    rule = proposal.rule
    if rule.value == UNREADABLE_BLOCK:
        raise InvalidRuleError(f"{format_key(rule.key)} is not JSON {UNREADABLE_BLOCK}", hint="send the block again")
    related_rules = [
        other for other in rule_set.rules if any(leaf.key[0] == rule.key[0] for leaf in (other, *other.leaves))
    ]
    old = next((other for other in related_rules if other.id == rule.id and other.sent), None)
    old_sent = {rule.key[0]: resolve(replace(old, value=get_value(old.sent, old.key))).value} if old else {}
    old_values = {leaf.key: leaf.value for leaf in old.own_leaves} if old else {}
    current = _list_current_blocks(rule, [other for other in related_rules if other is not old], nodes, now)
    fuel_blocks = _list_fuel_blocks(rule, nodes)
    retired = _list_retired_secrets(rule, rule_set, nodes, fuel_blocks)
    pinned, changed = {}, {}
    for key, leaf in iter_leaves(rule.value, rule.key):
        is_same = is_json_equal(leaf, get_value(old_sent, key))
        # Editing a pinned leaf keeps it pinned, unless the tool has gone back to Fuel's value.
        copied_from = [[block] for block in fuel_blocks] if key in old_values else current
        if key in old_values and (is_same or is_json_equal(leaf, old_values[key])):
            pinned[key] = old_values[key]
        elif any(is_prefix(key, path) for path in proposal.named) or not (
            is_same or is_copy(key, leaf, copied_from) or (key, compute_digest(leaf)) in retired
        ):
            if not any(is_json_equal(leaf, get_value(block, key[1:])) for block in fuel_blocks):
                check_value(key, leaf)
            changed[key] = leaf
    if len(pinned) + len(changed) < len(list(iter_leaves(rule.value))):
        unnamed_keys = changed.keys() - {*proposal.named}
        if any(rule.scope.matches(data.node) for data in nodes):
            _check_not_copied_from_one_node(rule, unnamed_keys, fuel_blocks)
        elif secret_key := min(filter(is_secret_path, unnamed_keys), default=None):
            # A block for a node that does not exist yet may have waited for weeks.
            raise InvalidRuleError(
                f"{format_key(secret_key)} differs from the other nodes' secret, so the block seems to be an old copy",
                hint=f"send only the keys in {format_key(rule.key)} that the new node should get",
            )
    if changed:
        proposal = replace(proposal, rule=replace(rule, value=build_mapping(changed)[rule.key[0]], sent=None))
        try:
            pinned |= iter_leaves(validate(proposal).value, rule.key)
        except InvalidRuleError as error:
            # Only rules have these flags.
            hint = re.sub("`(interpolate|replace)`", r"a rule that has \1: true", error.hint)
            raise replace(error, hint=hint) from None
    rule = replace(rule, value=build_mapping(pinned).get(rule.key[0], {}), replace=pinned == {rule.key: {}})
    return old if old and is_json_equal([old.sent, old.value], [rule.sent, rule.value]) else rule


def describe_refusal(error: ConfigDBSyncError) -> str:
    """Return an error's text for a client of ConfigDB's API, which has no parameters for these flags."""
    text = str(error).replace("`change_type`", "`configdb-sync config override --set KEY=VALUE --change-type`")
    return text.replace("`new_key`", "`configdb-sync config override --set KEY=VALUE --new-key`")


def _list_current_blocks(
    rule: Rule, other_rules: Collection[Rule], nodes: Iterable[NodeData], now: datetime
) -> Iterable[Sequence[JsonOrAbsent]]:
    """Return for each node the blocks from which a tool may have copied. Nodes with the same blocks appear once.

    These are the block that Hiera finds with all other rules, the one with only the rules that this rule outranks, and
    the stored one, which differs while a change is held.
    """
    source, (key,) = rule.data_source or "", rule.key
    found = {}
    for data in nodes:
        leaves = select_active_rules(other_rules, data.node, now)
        variants = dict.fromkeys([tuple(leaves), tuple(leaf for leaf in leaves if rule.outranks(leaf))])
        documents = [render_overrides(data, variant).effective for variant in variants]
        blocks = [find_base_block(data, get_blocks(effective, key), source, key) for effective in documents]
        blocks.append(get_value(data.rendered, (source, key)))
        found[tuple(map(id, blocks))] = blocks
    return found.values()


def _list_fuel_blocks(rule: Rule, nodes: Iterable[NodeData]) -> list[JsonOrAbsent]:
    """Return the block that each node has without any override."""
    source, (key,) = rule.data_source or "", rule.key
    return [find_base_block(data, get_blocks(data.values, key), source, key) for data in nodes]


def _list_retired_secrets(
    rule: Rule, rule_set: RuleSet, nodes: Collection[NodeData], fuel_blocks: Collection[JsonOrAbsent]
) -> set[tuple[KeyPath, str]]:
    """Return the keys and digests of nested secrets that a node has had, and that Fuel or a rule may have replaced."""
    former_rules = (leaf for leaf in rule_set.former_rules if leaf.key[0] == rule.key[0] and leaf.scope != rule.scope)
    values = [(leaf.key, leaf.value) for leaf in former_rules if any(leaf.scope.matches(data.node) for data in nodes)]
    retired = set()
    for key, leaf in iter_leaves(rule.value, rule.key):
        if key[1:] and is_secret_path(key):
            old_values = [get_value(value, key[len(path) :]) for path, value in values if is_prefix(path, key)]
            if leaf in old_values or is_copy(key, leaf, ([block] for block in fuel_blocks)):
                retired.add((key, compute_digest(leaf)))
    return retired | {(entry.key, entry.digest) for data in nodes for entry in data.ledger.retired if entry.key[1:]}


def _check_not_copied_from_one_node(rule: Rule, keys: Iterable[KeyPath], blocks: Collection[JsonOrAbsent]) -> None:
    """Raise ``InvalidRuleError`` if a block with copies would give all nodes what Fuel gives only some of them."""
    for key in sorted(keys):
        leaf = get_value(rule.value, key[1:])
        if {is_json_equal(leaf, get_value(block, key[1:])) for block in blocks} == {True, False}:
            raise InvalidRuleError(
                f"{format_key(key)} has Fuel's value for only some nodes, so the block seems to be copied from one",
                hint=f"send only the keys in {format_key(rule.key)} that all nodes should get",
            )

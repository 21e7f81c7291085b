"""Keep one owner's write from changing another owner's keys.

A rule's owner is its overrides file or rule set, or else the command line. Within a scope, two owners must not set
the same key, whichever of them came first, and whichever would win. This module performs no I/O.
"""

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import replace
from datetime import datetime
from enum import Enum, auto
from functools import cache
from itertools import product

from configdb_sync.basics.common.wording import format_names
from configdb_sync.core.inventory.keys import KeyIndex, get_value, is_prefix
from configdb_sync.core.overrides.model.raw_documents import build_mapping
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.errors import SettingsError

_OPTION_DEPTH = 3


class TakeoverError(SettingsError):
    """A change would replace or cover another owner's rule."""


class Ownership(Enum):
    """What a change does about another owner's rule on the same key and scope.

    ``SHARE`` leaves an equal rule with its owner, and refuses any other. ``REFUSE`` refuses an equal rule too, because
    a tool would not notice that it depends on that owner. ``TAKE`` takes the key over.
    """

    SHARE = auto()
    REFUSE = auto()
    TAKE = auto()


def describe_manager(rule: Rule) -> str:
    """Return a noun phrase for a rule's owner: its overrides file or rule set, or else its author."""
    return f"the file or rule set {rule.manager!r}" if rule.manager else rule.author


def describe_origin(rule: Rule) -> str:
    """Return where a rule was set (an overrides file, a rule set or the command line), as a noun phrase."""
    return f"the file or rule set {rule.manager}" if rule.manager else "the command line"


def resolve_ownership(
    old_rules: Collection[Rule], rules: Sequence[Rule], requested: Collection[Rule], ownership: Ownership, now: datetime
) -> list[Rule]:
    """Return the rules to store when a request for the rules in ``requested`` turns ``old_rules`` into ``rules``.

    Raises ``TakeoverError``.
    """
    old_by_id = {rule.id: rule for rule in old_rules if not rule.is_expired(now)}
    rules_by_id, conflicts = {rule.id: rule for rule in rules}, []
    old_by_scope, removed = defaultdict(list), defaultdict(list)
    for rule in old_by_id.values():
        old_by_scope[rule.scope].append(rule)
        if rule.id not in rules_by_id:
            removed[rule.scope, rule.key[0], rule.manager].append(rule)
    index_scope = cache(lambda scope: KeyIndex(old_by_scope[scope]))
    managers = {manager for *_, manager in removed}
    for rule in requested:
        old = old_by_id.get(rule.id)
        # The parameters of one service option can cover each other.
        nearby = index_scope(rule.scope).find_overlapping(rule.key[:_OPTION_DEPTH])
        nearby += (item for name in managers - {rule.manager} for item in removed[rule.scope, rule.key[0], name])
        others = [item for item in dict.fromkeys(nearby) if item.manager != rule.manager]
        if ownership is Ownership.SHARE and old and old.manager != rule.manager and rule.has_same_effect(old):
            rules_by_id |= {other.id: other for other in others if rule.replaces(other)}
            continue
        for other in others:
            # An overlap that was once forced does not need force again.
            is_covered = _find_overlaps(other, rule) - (_find_overlaps(other, old) if old else set())
            if is_covered or other.id == rule.id or other.id not in rules_by_id:
                conflicts.append(f"{other} (set by {describe_manager(other)})")
                if rules_by_id.get(other.id) == other:
                    del rules_by_id[other.id]
                    rules_by_id |= {rest.id: rest for rest in _give_way(other, rule)}
    if conflicts and ownership is not Ownership.TAKE:
        raise TakeoverError(
            f"the change would replace or cover {format_names(dict.fromkeys(conflicts))}",
            hint="use `force` to take the keys over, and `dry_run` to preview the change",
        )
    return list(rules_by_id.values())


def check_restored_rules(old_rules: Collection[Rule], rules: Sequence[Rule], now: datetime) -> None:
    """Raise ``TakeoverError`` if a rule that an undo or a move brings covers a rule that another owner keeps."""
    restored = [rule for rule in {*rules} - {*old_rules} if not rule.is_expired(now)]
    versions = {(rule.id, rule.manager) for rule in rules}
    try:
        kept = [rule for rule in old_rules if (rule.id, rule.manager) in versions]
        resolve_ownership(kept, rules, restored, Ownership.REFUSE, now)
    except TakeoverError as error:
        hint = "remove that rule first, or run `configdb-sync override set KEY=VALUE --node NODE --force`"
        raise replace(error, hint=hint) from None


def is_in_the_way(other: Rule, rule: Rule) -> bool:
    """Return whether another owner's rule puts a scalar or a list where ``rule`` needs a mapping."""
    if other.scope != rule.scope or other.manager == rule.manager:
        return False
    parents = (leaf for leaf in other.own_leaves if is_prefix(leaf.key, rule.key[:-1]))
    return any(not isinstance(leaf.value, dict | None) for leaf in parents)


def _find_overlaps(rule: Rule, other: Rule) -> set[Rule]:
    """Return the leaves of ``rule`` that cover a part of the other rule, or are covered by it."""
    pairs = product(rule.own_leaves, other.own_leaves)
    return {leaf for leaf, other_leaf in pairs if _covers(leaf, other_leaf) or _covers(other_leaf, leaf)}


def _give_way(rule: Rule, winner: Rule) -> list[Rule]:
    """Return what remains of a rule when ``winner`` takes its keys over.

    A rule that loses anyway stays if the winner is temporary, or sets only a part of its value.
    """
    losing = _find_overlaps(rule, winner)
    is_partial = winner.expires_at or all(len(leaf.key) < len(winner.key) for leaf in losing)
    if rule.precedence < winner.precedence and is_partial and not is_in_the_way(rule, winner):
        return [rule]
    rest = {leaf.key: leaf.value for leaf in rule.own_leaves if leaf not in losing}
    return [replace(rule, value=get_value(build_mapping(rest), rule.key))] if rest else []


def _covers(leaf: Rule, other: Rule) -> bool:
    """Return whether a leaf replaces the other leaf's key, or deletes the service option to which it gives a value."""
    options = (path[:-1] for path in other.option_parameters if path[-1] == "value")
    if any(leaf.option_parameters.get((*option, "ensure")) == "absent" for option in options):
        return True
    # An empty mapping that merges leaves the keys inside it alone.
    return is_prefix(leaf.key, other.key) and not (leaf.parent and leaf.value == {})

"""Keep a value that has failed a rollout's check away from the nodes that do not run it (U39). No I/O.

Only ``render`` calls ``stop_failed_values``, and every path to a node leads through ``render``: a sync, a stage of
Fuel's deployment, ``deploy`` and ConfigDB's effective data. A failure names a value and not a rule, so it holds for any
override that has the value, whatever its scope, data source, expiry or depth. ``failures`` keeps the records.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from typing import NamedTuple

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath, get_option_title
from configdb_sync.core.inventory.keys import get_value, is_prefix
from configdb_sync.core.overrides.ledger import compute_digest
from configdb_sync.core.overrides.node_data import NodeData, RawAddress, RawOverride
from configdb_sync.core.overrides.rules import FailedLeaf, Failure, Rule, RuleID, select_active_rules
from configdb_sync.core.overrides.service_options import format_option_texts

FAILURE_HINT = "give it another value, or try it again with `configdb-sync deploy --retry`"


class Stops(NamedTuple):
    """What the failed values mean for one node.

    Attributes:
        rules: The rules to apply, in order. Fallbacks have the places of the stopped rules.
        stopped: The overrides that must not be applied.
        unstoppable: The raw overrides that have a failed value, but that ConfigDB gives the node in any case.
    """

    rules: Sequence[Rule]
    stopped: Mapping[Rule | RawAddress, Failure]
    unstoppable: Mapping[RawAddress, Failure]


def digest_leaf(key: KeyPath, value: JsonOrAbsent) -> FailedLeaf:
    """Identify a value. An option counts by its text in the service's file, so ``4`` and ``"4"`` are the same."""
    if get_option_title(key) and value is not ABSENT:
        value = list(format_option_texts(value))
    return FailedLeaf(key, compute_digest(value))


def find_overrides_with_value(failure: Failure, overrides: Iterable[Rule | RawOverride]) -> list[Rule | RawOverride]:
    """Return the overrides that have a part of a failed value, provided that together they have all of it."""
    matches, missing_leaves = [], set(failure.leaves)
    for override in overrides:
        leaves = {
            digest_leaf(key, get_value(override.target, key[len(override.key) :]))
            for key, _ in failure.leaves
            if is_prefix(override.key, key)
        }
        if not leaves.isdisjoint(failure.leaves):
            matches.append(override)
            missing_leaves -= leaves
    return [] if missing_leaves else matches


def stop_failed_values(data: NodeData, rules: Sequence[Rule], failures: Iterable[Failure], now: datetime) -> Stops:
    """Take the failed values out of a node's active ``rules`` and its raw overrides.

    A fallback has the precedence of the rule that it stands in for. For example, on a controller::

        for all nodes        workers = 2
        for the role         workers = 999    failed; the rule that it replaced, workers = 4, is applied instead
        for this node        workers = 8      still wins
    """
    failures = [failure for failure in failures if data.node.id not in failure.allowed_ids]
    rules, raw_overrides = list(rules), data.visible_raw
    stopped: dict[Rule | RawAddress, Failure] = {}
    unstoppable: dict[RawAddress, Failure] = {}
    fallbacks: list[Rule] = []
    # A fallback may have failed too, so the search starts again after each match. Every match removes an override.
    while failure := next(
        (entry for entry in failures if find_overrides_with_value(entry, [*raw_overrides, *rules])), None
    ):
        matches = find_overrides_with_value(failure, [*raw_overrides, *rules])
        for match in matches:
            if isinstance(match, Rule):
                stopped[match] = failure
            elif find_covering_block(data, match) is ABSENT:
                unstoppable[match.address] = failure
            else:
                stopped[match.address] = failure
        # A raw override is below all rules.
        position = rules.index(matches[0]) if isinstance(matches[0], Rule) else 0
        raw_overrides = [override for override in raw_overrides if override not in matches]
        rules = [rule for rule in rules if rule not in stopped]
        fallbacks += select_active_rules(failure.fallbacks, data.node, now)
        rules[position:position] = _choose_fallbacks([rule for rule in fallbacks if rule not in stopped], rules)
    return Stops(rules, stopped, unstoppable)


def _choose_fallbacks(fallbacks: Iterable[Rule], rules: Iterable[Rule]) -> list[Rule]:
    """Return the first fallback for each scope and key that has no rule."""
    chosen: dict[RuleID, Rule] = {}
    rule_ids = {rule.id for rule in rules}
    for rule in fallbacks:
        if rule.id not in rule_ids:
            chosen.setdefault(rule.id, rule)
    return list(chosen.values())


def find_covering_block(data: NodeData, override: RawOverride) -> JsonOrAbsent:
    """Return the block with which a node sees nothing of a raw override, or ``ABSENT`` if there is none.

    A block at the node's level hides one above it. But it cannot remove a top-level key, and a raw override at the
    node's own level is in the very place where that block would go.
    """
    source, levels, key = override.address
    if levels == data.node.levels:
        return ABSENT
    if key == CONFIGURATION_KEY:  # Service options are always merged.
        return data.values[source].get(key, {})
    lower_sources = data.hierarchy[data.hierarchy.index(source) :] if source in data.hierarchy else [source]
    return next((data.values[name][key] for name in lower_sources if key in data.values.get(name, {})), ABSENT)

"""Group the rules by the overrides file or tool that manages them, and summarize their states (U46).

This module performs no I/O.
"""

from __future__ import annotations

import hmac
from collections import defaultdict
from collections.abc import Iterable
from datetime import datetime
from enum import StrEnum

from configdb_sync.core.overrides.results import OverrideStatus
from configdb_sync.core.overrides.rules import Rule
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


def group_by_manager(statuses: Iterable[OverrideStatus]) -> dict[str, list[OverrideStatus]]:
    """Return the statuses of the managed rules by manager name, sorted by name."""
    statuses_by_name = defaultdict(list)
    for status in statuses:
        if isinstance(status.override, Rule) and status.override.manager is not None:
            statuses_by_name[status.override.manager].append(status)
    return dict(sorted(statuses_by_name.items()))


def summarize_state(statuses: Iterable[OverrideStatus]) -> RuleState:
    """Return the state of one or more rules. Rules that apply to no node are ``unused``."""
    states: set[RuleState] = set()
    for status in statuses:
        states.update([RuleState.EXPIRED] if status.is_expired else map(_convert_state, status.nodes.values()))
    return next((state for state in RuleState if state in states), RuleState.UNUSED)


def _convert_state(node_state: NodeState) -> RuleState:
    if node_state.state in {State.SYNCED, State.DEPLOYED}:
        return RuleState.SYNCED
    if node_state.is_problem:
        return RuleState(node_state.state.value)
    # A node that has a more specific override is an intended exception, and does not hold up the rule.
    return RuleState.UNUSED if node_state.winner is not None else RuleState.PENDING


def is_deployed(status: OverrideStatus) -> bool:
    """Return whether a rule is synced, and is known to be deployed on every node that has its value (U34)."""
    has_undeployed_node = any(node_state.state is State.SYNCED for node_state in status.nodes.values())
    return summarize_state([status]) is RuleState.SYNCED and not has_undeployed_node


def compute_version(rules: Iterable[Rule], now: datetime, secret_key: bytes) -> str:
    """Return a hexadecimal digest that changes whenever one of the active ``rules`` changes.

    The digest depends on ``secret_key``, so that it cannot be used to confirm a guess at a masked value.
    """
    digests = sorted(rule.digest for rule in rules if not rule.is_expired(now))
    return hmac.digest(secret_key, " ".join(["rules", *digests]).encode(), "sha256").hex()[:20]

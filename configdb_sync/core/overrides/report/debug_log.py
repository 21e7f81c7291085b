"""Write the outcome of each rule on a node to the debug log.

The log must not contain values or keys, because even a key can be a secret, as in ``tokens: {TOKEN: user}``. For the
same reason, do not log ``str(rule)`` or ``NodeState.cause``. Rules are identified by their position in
``override list`` and by their scope.
"""

import logging
from collections.abc import Mapping

from configdb_sync.core.overrides.model.holds import UNFINISHED_CAUSE
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.render.rendering import Rendering, find_conflicts, find_target_sources
from configdb_sync.core.overrides.report.effects import compute_state
from configdb_sync.core.overrides.tracking.states import State

_LOG = logging.getLogger(__name__)


def log_rule_outcomes(rendering: Rendering, rule_set: RuleSet) -> None:
    """Log whether each active rule on a node is applied, held, blocked or shadowed.

    ``rendering`` must have been computed from ``rule_set``.
    """
    if not _LOG.isEnabledFor(logging.DEBUG):
        return
    listed_rules = enumerate((shown for rule in rule_set.rules for shown in rule.shown), 1)
    names = {leaf: f"rule {number} for {rule.scope}" for number, rule in listed_rules for leaf in rule.leaves}
    names = {rule: f"a former rule for {rule.scope}" for rule in rule_set.held_rules} | names
    for rule in rendering.rules:
        _LOG.debug("node %s: %s is %s", rendering.data.node.id, names[rule], _describe_outcome(rendering, rule, names))


def _describe_outcome(rendering: Rendering, rule: Rule, names: Mapping[Rule, str]) -> str:
    state = compute_state(rendering, rule)
    if state.is_held:
        return f"held by {'a failed deployment of its value' if state.has_failed else UNFINISHED_CAUSE}"
    if state.state is State.BLOCKED:
        return f"blocked by {_describe_obstacle(rendering, rule, names)}"
    if isinstance(state.winner, Rule):
        return f"shadowed by {names[state.winner]}"
    if state.state is State.SHADOWED:
        return "shadowed by other data in the node's hierarchy"
    return f"applied to {', '.join(find_target_sources(rendering.data, rule))}"


def _describe_obstacle(rendering: Rendering, rule: Rule, names: Mapping[Rule, str]) -> str:
    for first, second in find_conflicts(rendering.rules):
        if rule in {first, second}:
            return f"the conflict between {names[first]} and {names[second]}"
    return "a key path or data source that does not fit the node's data"

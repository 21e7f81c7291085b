"""Keep an environment's rules small enough for ConfigDB's documents and the nodes' files."""

from collections import Counter
from collections.abc import Collection

from configdb_sync.basics.common.jsonvalues import dumps
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.validate.values import InvalidRuleError, iter_sizes

MAX_RULES = 10_000
MAX_RULE_SETS = 1000
MAX_TOTAL_BYTES = 8 << 20
"""Half of the largest file that a sync can read, because all rules may change the same file."""


def measure_rules(rules: Collection[Rule]) -> Counter[str]:
    """Return how much of each limit the rules use."""
    return Counter(
        {
            "rules": len(rules),
            "rule sets": len({rule.manager for rule in rules} - {None}),
            "bytes of overrides": sum(map(_measure_rule, rules)),
        }
    )


def check_growth(before: Counter[str], after: Counter[str]) -> None:
    """Raise ``InvalidRuleError`` if a change ends above a limit. Rules that are already above it may shrink."""
    limits = {"rules": MAX_RULES, "rule sets": MAX_RULE_SETS, "bytes of overrides": MAX_TOTAL_BYTES}
    for name, limit in limits.items():
        if after[name] > max(limit, before[name]):
            raise InvalidRuleError(
                f"the environment would have {after[name]:,} {name}, but the limit is {limit:,}",
                hint="remove the rules that you no longer need, or replace rules for single nodes with one for a role",
            )


def _measure_rule(rule: Rule) -> int:
    """Return the size of a rule's value under each of its names, plus the text that is stored only with the rule."""
    copies = [leaf for leaf in rule.leaves if leaf.is_implied] if rule.implied else []
    file_size = sum(size for part in (rule, *copies) for size, _ in iter_sizes(part.value, len(part.key)))
    return file_size + len(dumps([rule.key, rule.reason, rule.sent]))

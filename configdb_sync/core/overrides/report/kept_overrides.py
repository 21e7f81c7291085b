"""Describe what the upgrade has kept of overrides that used to replace whole mappings."""

import shlex
from collections.abc import Iterator

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.overrides.model.rule_set import RuleSet


def describe_kept_overrides(rule_set: RuleSet, environment_id: int, masker: Masker) -> Iterator[str]:
    """Yield a line for each override that hides a value of Fuel's, with the command that lets the value through."""
    for rule in rule_set.rules:
        scope, key = rule.scope, format_key(masker.mask_path(rule.key))
        if rule.is_kept:
            levels = (word for level in scope.levels for word in ("--level", "=".join(level)))
            words = ["config", "rm-override", "--data-source", rule.data_source or "", *levels, "--key", key]
            effect = f"{'removes' if rule.remove else 'pins'} {key} in {rule.data_source} at {scope.name}"
            problem = f"an earlier raw override still {effect}; to let Fuel's value through,"
        elif rule.id in rule_set.kept_mappings:
            words = ["override", "unset", key, f"--{scope.kind}", *filter(None, [scope.name])]
            problem = (
                f"the rule on {key} for {scope} still removes the keys that it does not name; to let Fuel's values"
                " through, set it again without `replace`, or"
            )
        else:
            continue
        yield f"{problem} run `{shlex.join(['configdb-sync', *words, '--env', str(environment_id)])}`"

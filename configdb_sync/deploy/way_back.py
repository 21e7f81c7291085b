"""Name the commands that take back a rollout that has stopped halfway (U37). This module does no I/O.

``history undo last`` would not do: the last change may concern another key, or be the undo of the bad value itself.
"""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterator, Sequence

from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.rules import Change, Rule, RuleSet


def list_revert_commands(rule_set: RuleSet, rules: Collection[Rule], raw_keys: Collection[str]) -> list[str]:
    """Return the commands that revert some rules in force, and the raw overrides of some top-level keys.

    A rule's own change is undone, because that restores the value that it has replaced. If that is no longer possible,
    the rule is unset. An undo is never undone, so following the advice twice cannot bring a bad value back.
    """
    commands = []
    remaining_rules, remaining_keys = set(rules), set(raw_keys)
    for change in _iter_undoable_changes(rule_set.history):
        block_keys = {block.key for block in change.blocks if block.kind == "overrides"}
        if remaining_rules.intersection(change.added) or remaining_keys & block_keys:
            commands.append(f"configdb-sync history undo {change.revision}")
            remaining_rules -= set(change.added)
            remaining_keys -= block_keys
    for rule in sorted(remaining_rules, key=lambda rule: rule.precedence):
        scope = ["--all"] if rule.scope.kind == "all" else [f"--{rule.scope.kind}", rule.scope.name]
        commands.append(shlex.join(["configdb-sync", "override", "unset", format_key(rule.key), *scope]))
    return commands


def _iter_undoable_changes(history: Sequence[Change]) -> Iterator[Change]:
    """Yield the changes whose rules and blocks no later one has touched, apart from undos. The newest is first."""
    touched: set[object] = set()
    for change in reversed(history):
        subjects = {*(rule.id for rule in (*change.added, *change.removed)), *(block.id for block in change.blocks)}
        if touched.isdisjoint(subjects) and not change.action.startswith("undo"):
            yield change
        touched |= subjects


def describe_way_back(commands: Sequence[str], deploy_options: Sequence[str]) -> str:
    """Return the advice, given the result of ``list_revert_commands`` and the options that ``deploy`` will need."""
    deploy = f"`{' '.join(['configdb-sync deploy', *deploy_options])}`"
    if not commands:
        return (
            f"If the override is already reverted, run {deploy} to finish going back. Otherwise, first undo the change;"
            " `configdb-sync history list` shows it."
        )
    steps = ", ".join(f"`{command}`" for command in commands)
    return f"To go back, run {steps}, and then {deploy}. Until then, any deployment in Fuel may spread the value."

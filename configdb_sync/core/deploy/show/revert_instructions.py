"""Name the commands that take back a rollout that has stopped halfway (U37). This module does no I/O.

``history undo last`` would not do: the last change may concern another key, or be the undo of the bad value itself. So
the advice starts from the last change of each key that the rollout has begun to deploy:

==========================  ===========================================================================
that change                 advice
==========================  ===========================================================================
set a value                 Undo it.
removed a rule              Undo it, unless the removal was itself the way back. Only the operator knows.
is an undo                  None, so that following the advice twice cannot bring a bad value back.
has expired, or is unknown  None. The operator is pointed to the history.
==========================  ===========================================================================
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Sequence
from datetime import datetime

from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.rules import Change


def find_causes(history: Sequence[Change], keys: Iterable[tuple[Node, KeyPath]], now: datetime) -> list[Change]:
    """Return the changes whose undo would revert these keys on these nodes. The newest is first."""
    causes = {}
    history = [change.without_takeovers() for change in history]
    for node, key in keys:
        change = find_last_change(history, node, key)
        if change is None or change.action.startswith("undo"):
            continue
        if not any(rule.key == key and rule.is_expired(now) for rule in change.added):
            causes[change.revision] = change
    return [causes[revision] for revision in sorted(causes, reverse=True)]


def find_last_change(history: Sequence[Change], node: Node, key: KeyPath) -> Change | None:
    """Return the newest history entry that has changed a key's overrides on a node, if it is still kept."""
    return next((change for change in reversed(history) if _concerns(change, node, key)), None)


def _concerns(change: Change, node: Node, key: KeyPath) -> bool:
    has_rule = any(rule.key == key and rule.scope.matches(node) for rule in (*change.added, *change.removed))
    return has_rule or any(
        (block.key,) == key and block.levels == node.levels[: len(block.levels)] for block in change.blocks
    )


def describe_way_back(
    causes: Sequence[Change], deploy_arguments: Sequence[str], *, is_rolled_back: bool, has_failed: bool = False
) -> str:
    """Return the advice, given the result of ``find_causes`` and the arguments that ``deploy`` will need.

    ``is_rolled_back`` means that the nodes that failed are well again, so that only the override is left.
    ``has_failed`` means that a task or a check has failed, and the rollout was not merely interrupted.
    """
    deploy = f"`{shlex.join(['configdb-sync', 'deploy', *deploy_arguments])}`"
    settings = [change for change in causes if change.added or change.blocks]
    removals = [change for change in causes if change not in settings]
    if settings and is_rolled_back:
        advice = "Correct it" if has_failed else "It has failed no check. If it is wrong all the same, correct it"
        sentences = [
            f"The override is still set. {advice}, or remove it now with {_format_undos(settings)}.",
            f"Then run {deploy}.",
        ]
    elif settings:
        sentences = [f"To go back, run {_format_undos(settings)}, and then {deploy}."]
    else:
        sentences = [f"To go back, restore the overrides with which the nodes were well, and run {deploy}."]
    if removals:
        sentences.append(f"If it was removing an override that did the harm, first run {_format_undos(removals)}.")
    if any(change.removed for change in settings):
        sentences.append("An undo restores the previous value; if that never worked either, unset the override.")
    if not causes:
        sentences.append("`configdb-sync history list` shows whether you have already restored them.")
    return " ".join(sentences)


def _format_undos(changes: Sequence[Change]) -> str:
    return ", ".join(f"`configdb-sync history undo {change.revision}`" for change in changes)

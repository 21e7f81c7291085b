"""Build the instructions for reverting a rollout that stopped partway. This module performs no I/O.

Suggesting ``history undo last`` would be unsafe: the last change may affect another key, or may itself be the undo of
the bad value. The advice is therefore based on the last change to each key that the rollout started to deploy:

======================  ================================================================================
last change to the key  advice
======================  ================================================================================
set a value             Undo the change.
removed an override     Undo the change if the operator finds that the removal caused the failure.
was an undo             No undo, because undoing an undo could restore the bad value.
expired or is unknown   No undo. The operator is referred to the history.
======================  ================================================================================
"""

import shlex
from collections.abc import Iterable, Sequence
from datetime import datetime

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.ledger import compute_digest


def find_causes(history: Sequence[Change], keys: Iterable[tuple[Node, KeyPath]], now: datetime) -> list[Change]:
    """Return the history entries to undo in order to revert the given ``(node, key)`` pairs, newest first."""
    causes = {}
    history = [change.without_takeovers().split(lambda rule: rule.leaves) for change in history]
    for node, key in keys:
        change = find_last_change(history, node, key)
        if change is None or change.action.startswith("undo"):
            continue
        if not any(rule.key == key and rule.is_expired(now) for rule in change.added):
            causes[change.revision] = change
    return [causes[revision] for revision in sorted(causes, reverse=True)]


def find_last_change(history: Sequence[Change], node: Node, key: KeyPath) -> Change | None:
    """Return the newest history entry that changed a key's overrides on a node, or None if none is stored."""
    return next((change for change in reversed(history) if _concerns(change, node, key)), None)


def _concerns(change: Change, node: Node, key: KeyPath) -> bool:
    rules = change.split(lambda rule: rule.leaves).changed_rules
    has_rule = any(rule.key == key and rule.scope.matches(node) for rule in rules)
    return has_rule or any(
        block.key == key[0] and block.levels == node.levels[: len(block.levels)] for block in change.blocks
    )


def format_revert_instructions(causes: Sequence[Change], deploy_arguments: Sequence[str] | None) -> str:
    """Return instructions for reverting a rollout.

    Args:
        causes: The result of ``find_causes``.
        deploy_arguments: The arguments that ``deploy`` needs for the revert, or None if all nodes were rolled back. The
            operator can then correct the change instead, and must repeat options such as ``--check`` and ``--node``.
    """
    deploy, action = "`configdb-sync deploy` with the same options", "Correct the override, or revert it"
    if deploy_arguments is not None:
        deploy, action = f"`{shlex.join(['configdb-sync', 'deploy', *deploy_arguments])}`", "Revert the change"
    settings = list(filter(_has_set_value, causes))
    removals = [change for change in causes if change not in settings]
    sentences = [f"{action} with {_format_undos(settings)}."] if settings else []
    lead = "Then" if sentences else "To revert, restore the last working overrides, and"
    sentences.append(f"{lead} run {deploy}.")
    if removals:
        sentences.append(f"If removing an override caused the failure, first run {_format_undos(removals)}.")
    if any(change.removed for change in settings):
        sentences.append("An undo restores the previous value. If that value never worked either, unset the override.")
    if not causes:
        sentences.append("`configdb-sync history list` shows whether you have already restored the overrides.")
    return " ".join(sentences)


def _has_set_value(change: Change) -> bool:
    return bool(change.added) or any(block.after != compute_digest(ABSENT) for block in change.blocks)


def _format_undos(changes: Sequence[Change]) -> str:
    return ", ".join(f"`configdb-sync history undo {change.revision}`" for change in changes)

"""Argument types and defaults that are shared by the API's methods."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TypeAlias

from configdb_sync.basics.common.names import LevelPath
from configdb_sync.configdb.client.changes import parse_levels
from configdb_sync.errors import SettingsError

DEFAULT_BATCH_SIZE = "20%"
"""The share of the nodes that ``deploy`` redeploys in one batch by default."""

REMOVED_DEPLOY_ARGUMENTS = dict.fromkeys(
    ("quick", "task"),
    "omit this argument. It skipped some of Fuel's tasks, so a change did not always reach the services."
    " For a faster rollout,"
    " override a service option such as nova.conf:DEFAULT/debug",
)
"""The ``deploy`` arguments that were removed after release 0.1.1, each mapped to the hint for its error."""

Key: TypeAlias = str | Sequence[str]
"""A key, either as a string in Puppet's dotted syntax (``a."b.c".d``) or as a sequence of segments."""

Level: TypeAlias = str | None
"""A level in ConfigDB's hierarchy, such as ``nodes=node-2`` or ``role=compute,nodes=2``.

Both ``/`` and None mean the environment level.
"""


def parse_level(level: Level) -> LevelPath:
    """Parse a level into ``(name, value)`` pairs, without resolving node names.

    Raises ``SettingsError`` if the syntax is invalid.
    """
    return () if level is None or level == "/" else parse_levels([level])


def reject_removed_arguments(names: Iterable[str]) -> None:
    """Reject any extra keyword arguments that were passed to ``deploy`` or ``plan_rollout``.

    Raises ``SettingsError`` with advice for ``quick`` and ``task``, which are no longer supported. Any other name
    raises ``TypeError``, as is usual for an unknown argument.
    """
    for name in names:
        if name not in REMOVED_DEPLOY_ARGUMENTS:
            raise TypeError(f"unexpected keyword argument {name!r}")
        raise SettingsError(f"`{name}` was removed", hint=REMOVED_DEPLOY_ARGUMENTS[name])

"""Argument types that mean the same in every method of the API."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TypeAlias

from configdb_sync.basics.common.names import LevelPath
from configdb_sync.configdb.client.changes import parse_levels
from configdb_sync.errors import SettingsError

DEFAULT_BATCH_SIZE = "20%"
"""How many nodes ``deploy`` redeploys at once."""

REMOVED_DEPLOY_ARGUMENTS = dict.fromkeys(
    ("quick", "task"),
    "with only some of the tasks, services could keep the old value. Leave it out, or override a service option such as"
    " nova.conf:DEFAULT/debug, which needs no task",
)
"""The arguments that ``deploy`` had up to release 0.1.1, each with the reason and what to use instead."""

Key: TypeAlias = str | Sequence[str]
"""A key in Puppet's syntax (``a."b.c".d``), or its segments."""

Level: TypeAlias = str | None
"""A level of ConfigDB's hierarchy, such as ``nodes=node-2`` or ``role=compute,nodes=2``. ``/`` is the environment's."""


def parse_level(level: Level) -> LevelPath:
    """Return the names and values of a level, with node names unresolved. Raises ``SettingsError``."""
    return () if level is None or level == "/" else parse_levels([level])


def reject_removed_arguments(names: Iterable[str]) -> None:
    """Raise ``SettingsError`` for one of the ``REMOVED_DEPLOY_ARGUMENTS``, and ``TypeError`` for any other name."""
    for name in names:
        if name not in REMOVED_DEPLOY_ARGUMENTS:
            raise TypeError(f"unexpected keyword argument {name!r}")
        raise SettingsError(f"`{name}` was removed", hint=REMOVED_DEPLOY_ARGUMENTS[name])

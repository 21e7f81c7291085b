"""Argument types and defaults that are shared by the API's methods."""

from collections.abc import Sequence

from configdb_sync.basics.common.names import LevelPath
from configdb_sync.configdb.client.changes import parse_levels

DEFAULT_BATCH_SIZE = "20%"
"""The share of the nodes that ``deploy`` redeploys in one batch by default."""

type Key = str | Sequence[str]
"""A key, either as a string in Puppet's dotted syntax (``a."b.c".d``) or as a sequence of segments."""

type Level = str | None
"""A level in ConfigDB's hierarchy, such as ``nodes=node-2`` or ``role=compute,nodes=2``.

Both ``/`` and None mean the environment level.
"""


def parse_level(level: Level) -> LevelPath:
    """Parse a level into ``(name, value)`` pairs, without resolving node names.

    Raises ``SettingsError`` if the syntax is invalid.
    """
    return () if level is None or level == "/" else parse_levels([level])

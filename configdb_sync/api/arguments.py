"""Argument types that mean the same in every method of the API."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple, TypeAlias

from configdb_sync.basics.common.names import MAX_NAME_LENGTH, LevelPath
from configdb_sync.configdb.client.changes import parse_levels
from configdb_sync.core.inventory.nodes import Inventory
from configdb_sync.core.overrides.rules import ALL_NODES, Scope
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

Names: TypeAlias = str | int | Iterable[str | int]
"""One or more roles, or nodes by ID, ``node-<ID>``, FQDN, host name or name in the Fuel UI."""


def parse_names(names: Names | None, kind: str) -> tuple[str, ...]:
    """Return the names without duplicates, or () for None. ``kind`` is ``node``, ``role`` or ``task``.

    Raises ``SettingsError`` for an invalid name, and for an empty list, which must never mean all nodes.
    """
    if names is None:
        return ()
    distinct_names = tuple(dict.fromkeys(map(str, [names] if isinstance(names, (str, int)) else names)))
    if not distinct_names:
        raise SettingsError(f"the list of {kind}s is empty", hint=f"name at least one {kind}")
    for name in distinct_names:
        if not name.strip() or not name.isprintable():
            hint = "see `configdb-sync deploy --dry-run`" if kind == "task" else "see `configdb-sync node list`"
            raise SettingsError(f"{name[:MAX_NAME_LENGTH]!a} is not the name of a {kind}", hint=hint)
    return distinct_names


class Selection(NamedTuple):
    """The named nodes, plus the nodes that have any of the roles."""

    names: tuple[str, ...] = ()
    roles: tuple[str, ...] = ()

    @property
    def selects_all_nodes(self) -> bool:
        """Whether there are neither names nor roles, which selects all nodes."""
        return not self.names and not self.roles


def parse_selection(node: Names | None, role: Names | None) -> Selection:
    """Validate the ``node`` and ``role`` arguments of a method; see ``parse_names``."""
    return Selection(parse_names(node, "node"), parse_names(role, "role"))


def resolve_scopes(inventory: Inventory, node: Names | None, role: Names | None, *, all_nodes: bool) -> list[Scope]:
    """Return the distinct scopes. Raises ``SettingsError`` unless exactly one of the three selectors is given."""
    if [node is not None, role is not None, bool(all_nodes)].count(True) != 1:
        raise SettingsError("an override needs exactly one kind of scope", hint="give `node`, `role` or `all_nodes`")
    scopes = [Scope("node", inventory.resolve_id(name)) for name in parse_names(node, "node")]
    scopes += [Scope("role", name) for name in parse_names(role, "role")]
    return [ALL_NODES] if all_nodes else list(dict.fromkeys(scopes))


def parse_level(level: Level) -> LevelPath:
    """Return the names and values of a level, with node names unresolved. Raises ``SettingsError``."""
    return () if level is None or level == "/" else parse_levels([level])


def reject_removed_arguments(names: Iterable[str]) -> None:
    """Raise ``SettingsError`` for one of the ``REMOVED_DEPLOY_ARGUMENTS``, and ``TypeError`` for any other name."""
    for name in names:
        if name not in REMOVED_DEPLOY_ARGUMENTS:
            raise TypeError(f"unexpected keyword argument {name!r}")
        raise SettingsError(f"`{name}` was removed", hint=REMOVED_DEPLOY_ARGUMENTS[name])

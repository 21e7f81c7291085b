"""Parse the ``node`` and ``role`` arguments, which select nodes."""

import re
from collections.abc import Iterable
from typing import Literal, NamedTuple

from configdb_sync.basics.common.names import MAX_NAME_LENGTH
from configdb_sync.errors import SettingsError

type Names = str | int | Iterable[str | int]
"""One or more roles or nodes. A node is specified by ID, ``node-<ID>``, FQDN, host name or its name in the Fuel UI."""


def list_names(names: Names | None) -> tuple[str, ...]:
    """Return the names without duplicates. None and an empty list both give an empty tuple."""
    if names is None:
        return ()
    return tuple(dict.fromkeys(map(str, [names] if isinstance(names, (str, int)) else names)))


def parse_names(names: Names | None, kind: Literal["node", "role"]) -> tuple[str, ...]:
    """Return the names of nodes or roles without duplicates, or an empty tuple if ``names`` is None.

    Raises ``SettingsError`` for an invalid name. An empty list is also rejected, so that it cannot accidentally select
    all nodes.
    """
    distinct_names = list_names(names)
    if names is not None and not distinct_names:
        raise SettingsError(f"the list of {kind}s is empty", hint=f"name at least one {kind}")
    for name in distinct_names:
        if not name.strip() or not name.isprintable():
            raise SettingsError(
                f"{name[:MAX_NAME_LENGTH]!a} is not the name of a {kind}", hint="see `configdb-sync node list`"
            )
        if kind == "role" and re.search(r"[,; ]", name.strip()):
            raise SettingsError(
                f"{name[:MAX_NAME_LENGTH]!a} is not the name of one role",
                hint="name each role separately; an overrides file or rule set needs one entry for each role",
            )
    return distinct_names


class Selection(NamedTuple):
    """The named nodes, plus the nodes that have any of the roles."""

    names: tuple[str, ...] = ()
    roles: tuple[str, ...] = ()

    @property
    def selects_all_nodes(self) -> bool:
        """Whether all nodes are selected, because no names or roles were given."""
        return not self.names and not self.roles


def parse_selection(node: Names | None, role: Names | None) -> Selection:
    """Validate the ``node`` and ``role`` arguments of a method; see ``parse_names``."""
    return Selection(parse_names(node, "node"), parse_names(role, "role"))

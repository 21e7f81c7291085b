"""The nodes of an environment, and the resolver for their names and roles."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.common.suggestions import suggest_names
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.layouts import NodeFacts
from configdb_sync.configdb.client.addresses import Addresses
from configdb_sync.errors import SettingsError


class UnknownNodeError(SettingsError):
    """No node has the given name or role."""


class AmbiguousNodeError(SettingsError):
    """Several nodes have the given name."""


@dataclass(frozen=True)
class Node:
    """A node as Fuel describes it.

    Attributes:
        id: The node ID in Nailgun, which is the ``uid`` key in the node's files.
        levels: Where ConfigDB stores the node's documents.
        name: The name in the Fuel UI.
        roles: Fuel's role names, such as ``primary-controller``.
    """

    id: str
    levels: LevelPath = ()
    fqdn: str | None = None
    name: str | None = None
    roles: tuple[str, ...] = ()

    @classmethod
    def from_facts(cls, facts: NodeFacts, levels: LevelPath = ()) -> Node:
        """Create a node from the data in its base files, such as ``astute.yaml``."""
        role_list, name = facts.scope.get("roles"), facts.scope.get("user_node_name")
        role_candidates = [*(role_list if isinstance(role_list, list) else []), facts.scope.get("role")]
        roles = tuple(dict.fromkeys(role for role in role_candidates if isinstance(role, str) and role))
        return cls(facts.uid, levels, facts.fqdn, name if isinstance(name, str) else None, roles)

    @property
    def aliases(self) -> tuple[str, ...]:
        """All names that identify the node.

        These are its ID, ``node-<ID>``, its FQDN, its host name, its name in the Fuel UI, and the last segment of its
        ConfigDB level path.
        """
        hostname = self.fqdn and self.fqdn.partition(".")[0]
        level_value = get_innermost_value(self.levels) if self.levels else None
        names = (self.id, f"node-{self.id}", self.fqdn, hostname, self.name, level_value)
        return tuple(dict.fromkeys(name for name in names if name))

    def has_name(self, name: str) -> bool:
        """Return whether ``name`` is one of the node's aliases, ignoring case."""
        return name.casefold() in map(str.casefold, self.aliases)

    def has_role(self, role: str) -> bool:
        """Return whether the node has a role. A ``primary-controller`` is also a ``controller``."""
        return role in self.roles or f"primary-{role}" in self.roles


def get_innermost_name(levels: LevelPath) -> str:
    """Return the name of the last level in a path, such as ``nodes`` for ``/cluster/5/nodes/46/``."""
    name, _ = levels[-1]
    return name


def get_innermost_value(levels: LevelPath) -> str:
    """Return the value of the last level in a path, such as ``46`` for ``/cluster/5/nodes/46/``."""
    _, value = levels[-1]
    return value


def is_node_id(name: str) -> bool:
    """Return whether a name has the form of Nailgun's node IDs."""
    return name.isascii() and name.isdigit() and not name.startswith("0")


def resolve_node(name: str, nodes: Sequence[Node]) -> Node:
    """Return the node with this name. An ID takes precedence over the other aliases.

    Raises ``UnknownNodeError`` with close matches, or ``AmbiguousNodeError``.
    """
    matches = [node for node in nodes if node.id == name] or [node for node in nodes if node.has_name(name)]
    if len(matches) > 1:
        node_ids = format_names(node.id for node in matches)
        raise AmbiguousNodeError(f"nodes {node_ids} all have the name {name!r}", hint="use the node's ID")
    if not matches:
        suggestion = suggest_names(name, (alias for node in nodes for alias in node.aliases))
        hint = f"{suggestion}known nodes: {format_names(node.id for node in nodes) or 'none'}"
        if any(node.has_role(name) for node in nodes):
            hint = f"that name is a role; use `role={name}`"
        elif "," in name:
            hint = "name each node separately; an overrides file or rule set needs one entry for each node"
        raise UnknownNodeError(f"there is no node {name!r}", hint=hint)
    return matches[0]


def select_nodes(nodes: Sequence[Node], names: Iterable[str] = (), roles: Iterable[str] = ()) -> list[Node]:
    """Return the nodes that match any of the names or roles, or all nodes if both are empty.

    Raises ``UnknownNodeError`` if a name or role matches no node, and ``AmbiguousNodeError`` if a name matches several.
    """
    selected_nodes = [resolve_node(name, nodes) for name in names]
    selected_nodes += [node for role in roles for node in _find_by_role(role, nodes)]
    return list(dict.fromkeys(selected_nodes) or nodes)


def _find_by_role(role: str, nodes: Sequence[Node]) -> list[Node]:
    matches = [node for node in nodes if node.has_role(role)]
    if not matches:
        roles = sorted({name.removeprefix("primary-") for node in nodes for name in node.roles})
        hint = f"{suggest_names(role, roles)}known roles: {', '.join(roles) or 'none'}"
        if any(node.id == role or node.has_name(role) for node in nodes):
            hint = f"that name is a node; use `node={role}`"
        raise UnknownNodeError(f"no node has the role {role!r}", hint=hint)
    return matches


@dataclass(frozen=True)
class Inventory:
    """The nodes that have been uploaded to ConfigDB.

    Attributes:
        nodes: The existing nodes, ordered by ID.
        data_sources: The ``data_sources`` setting of the last sync.
        vacant_levels: ConfigDB levels that do not belong to an existing node. They may still hold raw overrides.
        missing_ids: The nodes that the last full sync did not find. They may have been removed or just powered off. The
            nodes that Fuel has erased are missing too.
        removed_nodes: Nodes that no longer exist, but whose data has not been deleted with ``node forget``. Selecting a
            role or all nodes does not include them, but they can be selected by name.
        forgotten_values: The level values of the nodes that ``node forget`` has deleted, such as ``2`` in ``nodes=2``.
    """

    addresses: Addresses
    nodes: tuple[Node, ...]
    data_sources: tuple[Json, ...] = ()
    vacant_levels: tuple[LevelPath, ...] = ()
    missing_ids: tuple[str, ...] = ()
    removed_nodes: tuple[Node, ...] = ()
    forgotten_values: frozenset[str | None] = frozenset()

    @cached_property
    def removed_ids(self) -> frozenset[str]:
        """The IDs of ``removed_nodes``."""
        return frozenset(node.id for node in self.removed_nodes)

    @cached_property
    def absent_ids(self) -> frozenset[str]:
        """The IDs of the missing and the removed nodes, whose stored data may not match any files."""
        return self.removed_ids.union(self.missing_ids)

    @property
    def stored_nodes(self) -> tuple[Node, ...]:
        """All nodes with data in ConfigDB, including removed nodes."""
        return (*self.nodes, *self.removed_nodes)

    def mark_as_missing(self, node_ids: Collection[str]) -> Inventory:
        """Return a copy of the inventory in which the given nodes are missing too."""
        missing_ids = {*self.missing_ids, *node_ids}
        return replace(self, missing_ids=tuple(node.id for node in self.nodes if node.id in missing_ids))

    def mark_as_removed(self, removed_ids: Collection[str]) -> Inventory:
        """Return a copy of the inventory with the given nodes marked as removed. See ``store.removed_nodes``."""
        removed_nodes = tuple(node for node in self.nodes if node.id in removed_ids)
        return replace(
            self,
            nodes=tuple(node for node in self.nodes if node.id not in removed_ids),
            vacant_levels=(*self.vacant_levels, *(node.levels for node in removed_nodes)),
            missing_ids=tuple(node_id for node_id in self.missing_ids if node_id not in removed_ids),
            removed_nodes=(*self.removed_nodes, *removed_nodes),
        )

    def with_removed_nodes(self) -> Inventory:
        """Return a copy of the inventory in which ``nodes`` also includes the removed nodes."""
        removed_levels = {node.levels for node in self.removed_nodes}
        vacant_levels = tuple(path for path in self.vacant_levels if path not in removed_levels)
        return replace(self, nodes=self.stored_nodes, vacant_levels=vacant_levels, removed_nodes=())

    def resolve(self, name: str) -> Node:
        """Return the node with this name, searching existing nodes first and then removed nodes.

        See ``resolve_node``.
        """
        try:
            return resolve_node(name, self.nodes)
        except UnknownNodeError:
            if not any(node.has_name(name) for node in self.removed_nodes):
                raise
        return resolve_node(name, self.removed_nodes)

    def resolve_existing(self, name: str) -> Node:
        """Like ``resolve``, but raise ``UnknownNodeError`` for a removed node too."""
        node = self.resolve(name)
        if node.id in self.removed_ids:
            raise UnknownNodeError(
                f"node {node.id} was removed from the environment",
                hint="`configdb-sync node list` shows the nodes that exist",
            )
        return node

    def resolve_id(self, name: str) -> str:
        """Return the ID for a node name. ``7`` and ``node-7`` are accepted even if there is no such node."""
        try:
            return self.resolve(name).id
        except UnknownNodeError:
            node_id = name.removeprefix("node-")
            if is_node_id(node_id):
                return node_id
            raise

    def find_by_role(self, role: str) -> list[Node]:
        """Return the nodes with a role. If there are none, raise ``UnknownNodeError`` and suggest similar roles."""
        return _find_by_role(role, self.nodes)

    def select(self, names: Iterable[str] = (), roles: Iterable[str] = ()) -> list[Node]:
        """Return the nodes with any of these names or roles; see ``select_nodes``."""
        selected_nodes = [*map(self.resolve, names), *(node for role in roles for node in self.find_by_role(role))]
        return list(dict.fromkeys(selected_nodes) or self.nodes)

    def resolve_levels(self, levels: LevelPath, *, allow_new: bool = False) -> LevelPath:
        """Expand a level path that a user specified into the path under which ConfigDB stores the node.

        The user may give any name of the node, and omit parent levels. For example, ``nodes=node-46`` may become
        ``cluster=5,nodes=46``. If ``allow_new`` is true, the path may refer to a node that has not been synced yet.

        Raises ``SettingsError`` if the node is unknown, or if the path specifies the wrong parent level for the node.
        """
        name = dict(levels).get(self.addresses.node_level)
        if name is None:
            return levels
        try:
            node = self.resolve(name)
        except UnknownNodeError:
            if not allow_new:
                raise
            return self._build_new_node_levels(name, levels)
        for level, value in levels:
            if level != self.addresses.node_level and (level, value) not in node.levels:
                actual_levels = ",".join(map("=".join, node.levels))
                raise SettingsError(
                    f"node {node.id} does not have the level {level}={value}",
                    hint=f"the node's levels are {actual_levels}",
                )
        return node.levels

    def _build_new_node_levels(self, name: str, levels: LevelPath) -> LevelPath:
        """Return the full level path of a node that has not been synced, filling in the levels that are constant."""
        addresses = self.addresses
        node_level_value = (
            name if addresses.matches_node_template(name) else addresses.get_level_value(self.resolve_id(name), None)
        )
        values_by_level = {**addresses.constant_levels, **dict(levels), addresses.node_level: node_level_value}
        level_names = [level for level, _ in addresses.levels]
        path = tuple((level, value) for level in level_names if (value := values_by_level.get(level)))
        if not len(path) == len(level_names) == len(values_by_level):
            raise SettingsError(
                f"the ConfigDB levels of the new node {name!r} cannot be derived from its name",
                hint=f"give a value for each level: {','.join(map('='.join, addresses.levels))}",
            )
        return path

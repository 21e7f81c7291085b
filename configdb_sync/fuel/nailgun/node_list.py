"""Nailgun's node list for an environment, and the checks that decide whether a node can be synced."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nailgun.model import MASTER_UID, NailgunNode

DEPLOYING = "deploying"
"""The status of a node that is being deployed. Nailgun sets it only after the node's first task has finished."""

READY = "ready"
"""The status of a deployed node outside a running deployment."""

FAILED_STATUSES = frozenset({"error", "stopped"})
"""The statuses of a node whose last deployment did not finish."""

_UNDEPLOYED_STATUSES = frozenset({"discover", "provisioning", "provisioned"})
"""The statuses of a node on which no task has run since it was added or reset."""

_SKIP_REASONS = {
    "discover": "the node has no operating system yet",
    "provisioning": "the node's operating system is being installed",
}


def is_undeployed(node: NailgunNode) -> bool:
    """Return whether no task has run on a node since it was added, reset or reinstalled."""
    has_failed_provisioning = node.status == "error" and node.error_type == "provision"
    return node.status in _UNDEPLOYED_STATUSES or has_failed_provisioning


def may_be_unfinished(node: NailgunNode, environment_status: str | None) -> bool:
    """Return whether a node's last deployment may have ended before all tasks had run.

    When a deployment is stopped, Fuel 9 reports its nodes as ready, even if they have not run a single task.
    """
    return node.status in FAILED_STATUSES or (node.status == READY and environment_status == "stopped")


def get_skip_reason(node: NailgunNode) -> str | None:
    """Return why a node cannot be synced now, or None if it can."""
    if node.pending_deletion:
        return "the node is pending deletion"
    if node.status == "removing":
        return "the node is being deleted"
    if node.status in _SKIP_REASONS:
        return _SKIP_REASONS[node.status]
    return None if node.online else "the node is offline"


class RoleCheck(NamedTuple):
    """The result of comparing the roles in a node's files with the roles in Nailgun.

    Attributes:
        roles: The node's roles according to Nailgun.
        unassigned: The roles that appear in the files but are not assigned to the node.
        omitted: The assigned roles that are missing from the files.
    """

    roles: tuple[str, ...]
    unassigned: tuple[str, ...]
    omitted: tuple[str, ...]


@dataclass(frozen=True)
class NailgunNodeList:
    """The nodes of one environment, as listed by the Nailgun server at ``url``.

    Since Fuel 9.2, a node's files list role tags instead of role names. ``tags_by_role`` maps each role to its tags. A
    role without an entry has a single tag, which is the role name.
    """

    url: str
    environment: int
    nodes: Sequence[NailgunNode]
    tags_by_role: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    environment_name: str | None = None
    environment_status: str | None = None

    @cached_property
    def by_id(self) -> Mapping[str, NailgunNode]:
        """The nodes by node ID."""
        return {node.uid: node for node in self.nodes}

    @cached_property
    def _by_fqdn(self) -> Mapping[str, Sequence[NailgunNode]]:
        return dict(group_pairs((node.fqdn.lower(), node) for node in self.nodes if node.fqdn is not None))

    @property
    def statuses(self) -> Mapping[str, str]:
        """Each node's status by node ID."""
        return {node.uid: node.status for node in self.nodes}

    @property
    def has_role_tags(self) -> bool:
        """Whether Nailgun supports tags. A plugin's role proves nothing, because older releases repeat its fields."""
        return "controller" in self.tags_by_role

    @property
    def has_running_deployment(self) -> bool:
        """Whether any online node is being deployed.

        Offline nodes are ignored, because a node that goes offline during a deployment can keep the ``deploying``
        status for a long time.
        """
        return any(node.online and node.status == DEPLOYING for node in self.nodes)

    def is_deploying(self, uid: str) -> bool:
        """Return whether a deployment is running tasks on a node."""
        return uid in self.by_id and self.by_id[uid].status == DEPLOYING

    def may_be_unfinished(self, uid: str) -> bool:
        """Return whether a node's last deployment may have been stopped, or has failed."""
        return uid in self.by_id and may_be_unfinished(self.by_id[uid], self.environment_status)

    def find_ids_by_fqdn(self, fqdn: str) -> tuple[str, ...]:
        """Return the IDs of the nodes with this FQDN. There is at most one, unless Nailgun's data is inconsistent."""
        return tuple(node.uid for node in self._by_fqdn.get(fqdn.lower(), ()))

    def check_node_identity(self, uid: str, fqdn: str | None) -> None:
        """Raise ``NodeError`` unless Nailgun has exactly one node with this FQDN, and its ID is ``uid``."""
        environment_label = f"environment {self.environment} of Nailgun {self.url}"
        if uid == MASTER_UID:
            raise NodeError("this is the Fuel Master, not a node", hint="exclude the master from the sync")
        if fqdn is None:
            raise NodeError("the node has no fqdn fact, so it cannot be found in Nailgun", hint="deploy the node")
        node_ids = self.find_ids_by_fqdn(fqdn)
        if not node_ids:
            raise NodeError(
                f"{environment_label} has no node {fqdn}",
                hint="run `fuel node` to see whether the node belongs to another environment",
            )
        if node_ids != (uid,):
            raise NodeError(
                f"{environment_label} lists {fqdn} with ID {' and '.join(node_ids)}, but the node's uid fact is {uid}",
                hint="the node was not changed; check whether its Hiera files are left over from a node that was"
                " replaced",
            )

    def check_roles(self, uid: str, claimed_roles: Sequence[str], denied_roles: Collection[str] = ()) -> RoleCheck:
        """Compare the roles in a node's files (``claimed_roles``) with the roles assigned in Nailgun.

        A claimed role is accepted if Nailgun has assigned it to the node, even if it is not deployed yet.

        Nailgun's node list does not identify primary nodes, so any controller can claim to be the
        ``primary-controller``. If you know from the deployment data that a claim is false, pass the role in
        ``denied_roles`` to reject it.
        """
        node = self.by_id[uid]
        tags = self._list_tags(node.roles)
        allowed_names = {*tags, *node.roles, *self._list_tags(node.pending_roles), *node.pending_roles}
        confirmed = [
            role
            for role in claimed_roles
            if {role, role.removeprefix("primary-")} & allowed_names and role not in denied_roles
        ]
        confirmed_names = {*confirmed, *(role.removeprefix("primary-") for role in confirmed)}
        return RoleCheck(
            roles=(*confirmed, *(name for name in dict.fromkeys((*node.roles, *tags)) if name not in confirmed_names)),
            unassigned=tuple(role for role in claimed_roles if role not in confirmed),
            omitted=tuple(role for role in node.roles if confirmed_names.isdisjoint({role, *self._list_tags([role])})),
        )

    def describe_node(self, uid: str) -> str:
        """Return a string for detecting changes to a node's name, roles or role tags in Nailgun."""
        node = self.by_id.get(uid)
        if node is None:
            return ""
        return repr((node.name, node.roles, node.pending_roles, self._list_tags([*node.roles, *node.pending_roles])))

    def _list_tags(self, roles: Sequence[str]) -> list[str]:
        return [tag for role in roles for tag in self.tags_by_role.get(role, (role,))]

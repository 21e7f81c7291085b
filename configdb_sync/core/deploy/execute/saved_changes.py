"""Decide whether tasks may run while Fuel has changes that are saved but not deployed (U34, U39). No I/O.

Such a run has two effects. Its nodes get the saved changes early, which cannot be helped. And Nailgun notes that its
tasks have seen them, so Deploy Changes would skip those tasks on all other nodes. That note is the transaction's
history, so ``FuelTransactions.forget`` deletes the transaction as soon as it has ended.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from configdb_sync.basics.common.names import format_names
from configdb_sync.core.deploy.clusters import CONTROL_PLANE
from configdb_sync.errors import UnsafeError
from configdb_sync.fuel.nailgun.model import NailgunNode, UndeployedChange


class UndeployedChangesError(UnsafeError):
    """Changes were saved in Fuel but not deployed, and the nodes of a batch would get them."""


@dataclass(frozen=True)
class SavedChanges:
    """What Deploy Changes would deploy in an environment.

    Attributes:
        are_disruptive: They concern the networks or who is a controller. A node that gets those ahead of the others
            may be cut off, or count a member that does not exist toward its quorum.
    """

    environment_id: int
    names: tuple[str, ...] = ()
    are_disruptive: bool = False

    @classmethod
    def build(
        cls, environment_id: int, changes: Sequence[UndeployedChange], nodes: Sequence[NailgunNode]
    ) -> SavedChanges:
        """Return the saved changes, given Nailgun's list of them and its nodes."""
        names = [change.name if change.node is None else f"{change.name} of node {change.node}" for change in changes]
        moved_roles = {
            role
            for node in nodes
            for role in (*node.pending_roles, *(node.roles if node.pending_addition or node.pending_deletion else ()))
        }
        has_networks = any(change.name == "networks" for change in changes)
        return cls(environment_id, tuple(names), has_networks or not moved_roles.isdisjoint(CONTROL_PLANE.roles))

    def check(self, *, is_repair: bool, is_allowed: bool) -> None:
        """Raise ``UndeployedChangesError`` unless there are none, the operator consents, or a repair can bear them."""
        if not self.names or is_allowed or (is_repair and not self.are_disruptive):
            return
        risk = ", which may cut them off from their cluster" if self.are_disruptive else ""
        raise UndeployedChangesError(
            f"environment {self.environment_id} has changes that were saved in Fuel but not deployed:"
            f" {format_names(self.names)}; the nodes that run tasks would get them early{risk}",
            # Discarding saves the old values as one more change, and disables the UI's button.
            hint=f"press Deploy Changes first; if Fuel shows none, run `fuel2 env deploy {self.environment_id}`. If a"
            " repair cannot wait for that, give `allow_saved_changes`",
        )

    def list_warnings(self) -> list[str]:
        """Return what the operator must know about a plan that runs tasks all the same."""
        if not self.names:
            return []
        warning = (
            f"the nodes that run tasks also get what was saved in Fuel but not deployed: {format_names(self.names)}."
            " Their transactions are then deleted from Fuel's history, so that Deploy Changes skips none of it"
        )
        return [warning]

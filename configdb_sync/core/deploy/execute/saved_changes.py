"""Decide whether a rollout may run tasks while Fuel has changes that are saved but not deployed.

Running tasks in this situation has two effects. First, the nodes in the batch receive the saved changes early, which is
unavoidable. Second, Nailgun records in the transaction history that the tasks have applied the changes, so Fuel's
"Deploy Changes" action would skip those tasks on all other nodes. To prevent the second effect,
``FuelTransactions.forget`` deletes the transaction as soon as it finishes.

This module performs no I/O.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from configdb_sync.basics.common.wording import format_names
from configdb_sync.core.deploy.clusters import CONTROL_PLANE
from configdb_sync.errors import UnsafeError
from configdb_sync.fuel.nailgun.model import NailgunNode, UndeployedChange


class UndeployedChangesError(UnsafeError):
    """The rollout was refused, because its tasks would also apply changes saved in Fuel but not yet deployed."""


@dataclass(frozen=True)
class SavedChanges:
    """The changes that were saved in Fuel, but not yet applied with Fuel's "Deploy Changes" action.

    Attributes:
        are_disruptive: Whether the changes affect the networks or the set of controllers. A node that receives such
            changes before the other nodes may lose connectivity, or include a nonexistent member in its quorum.
    """

    environment_id: int
    names: tuple[str, ...] = ()
    are_disruptive: bool = False

    @classmethod
    def build(
        cls, environment_id: int, changes: Sequence[UndeployedChange], nodes: Sequence[NailgunNode]
    ) -> SavedChanges:
        """Build an instance from Nailgun's list of undeployed changes and its node list."""
        names = [change.name if change.node is None else f"{change.name} of node {change.node}" for change in changes]
        moved_roles = {
            role
            for node in nodes
            for role in (*node.pending_roles, *(node.roles if node.pending_addition or node.pending_deletion else ()))
        }
        has_networks = any(change.name == "networks" for change in changes)
        return cls(environment_id, tuple(names), has_networks or not moved_roles.isdisjoint(CONTROL_PLANE.roles))

    def check(self, *, is_repair: bool, is_allowed: bool) -> None:
        """Raise ``UndeployedChangesError`` if saved changes prevent the rollout from running tasks.

        Saved changes are tolerated in two cases:

        - The operator has explicitly allowed them (``is_allowed``).
        - The rollout repairs a failed node (``is_repair``), and the saved changes leave the networks and the set of
          controllers as they are.
        """
        if not self.names or is_allowed or (is_repair and not self.are_disruptive):
            return
        risk = ", which may cut the nodes off from their cluster" if self.are_disruptive else ""
        raise UndeployedChangesError(
            f"environment {self.environment_id} has changes that were saved in Fuel but not deployed:"
            f" {format_names(self.names)}; the rollout would also apply them to the nodes that it redeploys{risk}",
            # The hint includes a command because Fuel stores a discard as another change, but disables the Deploy
            # Changes button.
            hint=f"press Deploy Changes first; if Fuel shows no changes, run `fuel2 env deploy {self.environment_id}`."
            " If a repair is urgent, use `allow_saved_changes`",
        )

    def list_warnings(self) -> list[str]:
        """Return the warnings for a plan that runs Fuel tasks despite the saved changes."""
        if not self.names:
            return []
        warning = (
            "redeployed nodes also receive the changes that were saved in Fuel but not deployed:"
            f" {format_names(self.names)}. The rollout will remove itself from Fuel's history, so that"
            " Deploy Changes does not skip these changes later"
        )
        return [warning]

"""Update the record of earlier rollouts after Fuel has reinstalled or deployed nodes.

The *rollout history* consists of the rollout journal, the holds, the failed values and the unverified changes.
"""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass

from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.overrides.plan.request import HoldRequest
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.fuel.nailgun.model import NailgunNode
from configdb_sync.fuel.nailgun.node_list import is_undeployed


@dataclass(frozen=True)
class RolloutHistory:
    """The rollout history of one environment. Its methods may raise ``ConfigDBSyncError``.

    The ``change_holds`` callback updates the holds, as in ``RolloutTarget``.
    """

    tracker: DeploymentTracker
    journal: RolloutJournal
    change_holds: Callable[[HoldRequest], object]

    def forget_reinstalled(self, nodes: Sequence[NailgunNode], erased_ids: Collection[str] = ()) -> None:
        """Delete the history of the nodes that are not deployed, for example after Reset Environment.

        Args:
            nodes: All nodes of the environment.
            erased_ids: Nodes that were reinstalled, although their status in Nailgun no longer shows it.
        """
        reinstalled_ids = {*erased_ids, *(node.uid for node in nodes if is_undeployed(node))}
        deployed_ids = {node.uid for node in nodes} - reinstalled_ids
        if deployed_ids and not reinstalled_ids:
            return
        entry = self.journal.load()
        self.journal.replace(entry, entry.select(deployed_ids))
        self.tracker.record_unverified(dict.fromkeys(reinstalled_ids))
        self.change_holds(
            HoldRequest(lambda editor: editor.forget(reinstalled_ids, has_deployed_nodes=bool(deployed_ids)))
        )

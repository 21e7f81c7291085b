"""Detection of the changes that were saved in Fuel but not deployed. Nailgun itself lists only some of them."""

from collections.abc import Iterator
from functools import cache

from configdb_sync.fuel.nailgun import model, transactions
from configdb_sync.fuel.nailgun.client import NailgunClient
from configdb_sync.fuel.nailgun.model import UndeployedChange
from configdb_sync.fuel.nailgun.node_list import READY
from configdb_sync.fuel.nailgun.transactions import TaskStatus, Transaction

_UPLOAD_TASKS = ("upload_configuration", "upload_node_configuration")
"""The names of the task that uploads deployment data to a node. The task was renamed after Fuel 9."""


class UndeployedChangeFinder:
    """Compares an environment's settings with those of its last deployments."""

    def __init__(self, client: NailgunClient) -> None:
        self._client = client
        # Cache the data of finished transactions. They never change, and `deploy` needs them before each batch.
        self._get_uploaded_ids = cache(self._fetch_uploaded_ids)
        self._get_common_data = cache(lambda path: client.get_required(path, model.parse_common_data))

    def list_changes(self, env: int) -> tuple[UndeployedChange, ...]:
        """Return the changes that were saved in Fuel but have not been deployed.

        Check for these changes before calling ``run_tasks`` on only some of the nodes. Once a task has run on one node,
        Nailgun assumes that the task has applied the shared deployment data on every node. A later deployment might
        therefore skip a change that the other nodes still need.
        """
        nodes = self._client.list_nodes(env)
        ready_ids = {node.uid for node in nodes if node.online and node.status == READY}
        cluster = self._client.get_cluster(env)
        if self._client.has_deployment_sequence(cluster):
            changes = [UndeployedChange("attributes")] if self._has_undeployed_attributes(env, ready_ids) else []
        else:
            changes = list(cluster.changes)
        for node in nodes:
            flags = {"addition": node.pending_addition, "deletion": node.pending_deletion, "roles": node.pending_roles}
            changes += [UndeployedChange(name, node.id) for name, is_pending in flags.items() if is_pending]
        if self._has_undeployed_networks(env):
            changes.append(UndeployedChange("networks"))
        return tuple(dict.fromkeys(changes or self._find_common_data_changes(env, ready_ids)))

    def _has_undeployed_attributes(self, env: int, node_ids: set[str]) -> bool:
        """Return whether the environment's settings have changed since they were last sent to any of the nodes."""
        current = self._client.get_cluster_resource(env, "attributes", model.digest_attribute_values)
        return any(
            self._client.get_required(f"/api/transactions/{transaction.id}/settings", model.digest_attribute_values)
            != current
            for transaction in self._find_last_uploads(env, node_ids)
        )

    def _has_undeployed_networks(self, env: int) -> bool:
        """Return whether the network settings have changed since the last deployment.

        Nailgun does not record network changes in the environment's ``changes`` field.
        """
        deployed = self._client.get(f"/api/clusters/{env}/network_configuration/deployed", model.parse_network_settings)
        return deployed is not None and deployed != self._client.get_cluster_resource(
            env, "network_configuration/neutron", model.parse_network_settings
        )

    def _find_common_data_changes(self, env: int, node_ids: set[str]) -> Iterator[UndeployedChange]:
        """Yield the changes to the shared deployment data that have not been sent to all of the given nodes.

        Nailgun records the shared data per task, not per node. Once a task has run on one node, Nailgun therefore
        considers the data unchanged on every node.

        Node-specific data does not need to be compared, because Nailgun records it per node and every rollout uploads
        it. Fuel 9.0 has only node-specific data.
        """
        if not node_ids or self._client.is_fuel_9_0():
            return
        resource = f"orchestrator/deployment/defaults?split=1&nodes={min(node_ids)}"
        defaults = self._client.get_cluster_resource(env, resource, model.parse_deployment_data)
        current = model.digest_unlisted_keys(defaults.apply_custom_data(self._client.get_custom_data(env)).common)
        for transaction in self._find_last_uploads(env, node_ids):
            deployed = self._get_common_data(f"/api/transactions/{transaction.id}/deployment_info")
            if keys := [key for key in deployed if deployed[key] != current.get(key)]:
                yield UndeployedChange(f"deployment data ({', '.join(keys)})")

    def _find_last_uploads(self, env: int, node_ids: set[str]) -> Iterator[Transaction]:
        """Yield the transactions that last wrote Fuel's data to these nodes."""
        for transaction in reversed(self._client.list_recorded_transactions(env)):
            is_candidate = node_ids and transaction.is_real_deployment and not transaction.is_running
            if is_candidate and (uploaded_ids := node_ids & self._get_uploaded_ids(transaction.id)):
                yield transaction
                node_ids = node_ids - uploaded_ids

    def _fetch_uploaded_ids(self, transaction_id: int) -> set[str]:
        """Return the nodes to which a transaction wrote Fuel's data."""
        path = f"/api/transactions/{transaction_id}/deployment_history?tasks_names={','.join(_UPLOAD_TASKS)}"
        runs = self._client.get(path, transactions.parse_task_runs) or ()
        return {run.node for run in runs if run.task in _UPLOAD_TASKS and run.status == TaskStatus.READY}

"""The Nailgun API client.

The client mostly reads. It writes to Nailgun only to manage dashboard links, notifications and task runs. A transaction
is Nailgun's term for a job, such as a deployment.

Any method may raise ``NailgunUnavailableError``, ``NailgunResponseError``, an error from the token source, or
``AccessError`` if Nailgun rejects the token.
"""

import dataclasses
import json
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import cached_property
from itertools import batched
from urllib.parse import urlencode

from configdb_sync.basics.common import urls
from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.wording import format_names
from configdb_sync.errors import (
    EnvironmentBusyError,
    EnvironmentMismatchError,
    NailgunError,
    NailgunResponseError,
    RunOutcomeUnknownError,
    RunRefusedError,
    StaleResponseError,
)
from configdb_sync.fuel.nailgun import model, transactions
from configdb_sync.fuel.nailgun.connection import ADDRESS_HINT, NailgunConnection
from configdb_sync.fuel.nailgun.model import Cluster, DeploymentData, NailgunNode, PluginLink, PluginSettings
from configdb_sync.fuel.nailgun.transactions import TaskDefinition, TaskRun, Transaction
from configdb_sync.infrastructure.http import json_bodies
from configdb_sync.infrastructure.http.session import ApiCall

NODES_PER_REQUEST = 20
"""The number of nodes to pass to one ``get_deployment_data`` call.

Larger batches are faster, because most of the cost is per request. However, in a 200-node environment, the response for
20 nodes is already 10 MB.
"""

_CLIENT_ERROR_STATUSES = frozenset(range(400, 500)) - {401}
_HISTORY_BATCH_SIZE = 50
"""The number of nodes per deployment history request.

A response is limited to 64 MiB. Each node adds about 200 rows, and every row includes a full task definition.
"""
_TASK_FILTER = re.compile(r"[\w.,-]{1,3000}", re.ASCII)
"""A task filter that is safe in a URL. The master's web server rejects request lines over 8 KiB."""


class NailgunClient(NailgunConnection):
    """A thread-safe client for one Nailgun server. It adds the API's resources to the connection."""

    @cached_property
    def _custom_data_by_env(self) -> dict[int, DeploymentData]:
        return {}

    @cached_property
    def _sequences(self) -> tuple[model.GraphSequence, ...] | None:
        return self.get("/api/sequences", model.parse_sequences)

    def is_fuel_9_0(self) -> bool:
        """Return whether Nailgun lacks the features that Fuel 9.1 added, whichever release it reports.

        - Simulating tasks with ``noop_run``. Fuel 9.0 ignores this parameter and really runs the tasks.
        - Forcing all tasks to run on given nodes. In Fuel 9.0, the request must list every task by name.
        - Separating the deployment data that all nodes share.

        The sequences resource appeared in the same release, and is safe to ask for.
        """
        return self._sequences is None

    def has_deployment_sequence(self, cluster: Cluster) -> bool:
        """Return whether "Deploy Changes" runs a sequence of graphs, which never clears ``Cluster.changes``."""
        return any(
            sequence.name == "deploy-changes" and sequence.release_id == cluster.release_id
            for sequence in self._sequences or ()
        )

    def get_cluster(self, env: int) -> Cluster:
        """Return an environment. Raises ``EnvironmentMismatchError`` if it does not exist."""
        path = f"/api/clusters/{env}"
        cluster = self.get(path, model.parse_cluster)
        if cluster is None:
            raise EnvironmentMismatchError(
                f"Nailgun {self.url} has no environment {env}",
                hint="run `fuel env` on the master to list the environment IDs",
            )
        if cluster.id != env:
            raise NailgunResponseError(
                f"GET {self.url}{path} returned environment {cluster.id} instead", hint=ADDRESS_HINT
            )
        return cluster

    def list_cluster_ids(self) -> list[int]:
        """Return the IDs of all environments."""
        return self.get_required("/api/clusters", model.parse_cluster_ids)

    def is_cluster_deleted(self, env: int) -> bool:
        """Return whether Nailgun confirms that the environment does not exist.

        Raises ``NailgunResponseError`` for a 404 response that lacks Nailgun's error message, such as a 404 from a
        proxy.
        """
        path = f"/api/clusters/{env}"
        response = self.send(ApiCall("GET", path, idempotent=True, accept=frozenset({404})))
        if response.status == 404 and json_bodies.extract_error_message(response) != "Cluster not found":
            raise NailgunResponseError(f"GET {self.url}{path} returned 404", hint=ADDRESS_HINT)
        return response.status == 404

    def list_nodes(self, env: int) -> tuple[NailgunNode, ...]:
        """Return an environment's nodes, sorted by ID.

        Raises ``EnvironmentMismatchError`` if the environment does not exist.
        """
        # Do not treat a 404 as an empty list, because the caller could then delete the data of every node.
        nodes = self.get_required(f"/api/nodes?cluster_id={env}", lambda body: model.parse_nodes(body, env))
        if not nodes:
            # Nailgun also returns an empty list for an unknown environment.
            self.get_cluster(env)
        return nodes

    def get_role_tags(self, env: int) -> Mapping[str, tuple[str, ...]]:
        """Return a mapping from each role in an environment to its tags.

        Fuel's own roles have no tags before Fuel 9.2.
        """
        return self.get(f"/api/clusters/{env}/roles", model.parse_role_tags) or {}

    def confirm_node_list(self, env: int, node_ids: Collection[str]) -> None:
        """Verify with a second, independent request that ``node_ids`` includes all of an environment's nodes.

        A node that is missing from Nailgun's node list has normally been removed. However, the response could also have
        been empty or outdated, or a 404 from a proxy. Call this method before deleting a missing node's data.

        Raises:
            NailgunResponseError: The second request returned additional nodes, or a 404.
        """
        listed_ids = self.get_required("/api/nodes", lambda body: model.parse_node_ids(body, env))
        if other_ids := sorted(listed_ids.difference(node_ids)):
            raise NailgunResponseError(
                f"Nailgun returned two different node lists for environment {env}: only the second includes"
                f" node {format_names(other_ids)}",
                hint=StaleResponseError.hint,
            )

    def get_plugin_settings(self, env: int, plugin: str) -> PluginSettings | None:
        """Return a plugin's settings in an environment, or None if the plugin is not available there."""
        # Wrap the result in a tuple, because a bare None would be mistaken for a 404 response.
        (settings,) = self.get_cluster_resource(
            env, "attributes", lambda body: (model.parse_plugin_settings(body, plugin),)
        )
        return settings

    def get_secret_fields(self, env: int) -> frozenset[tuple[str, ...]]:
        """Return the keys of the environment and plugin settings that the Fuel UI treats as secret."""
        return self.get_cluster_resource(env, "attributes", model.parse_cluster_secret_fields)

    def get_node_secret_fields(self, node_id: str) -> frozenset[tuple[str, ...]]:
        """Return the keys of the secret attributes that plugins add to a node.

        The result is empty if the node no longer exists.
        """
        return self.get(f"/api/nodes/{node_id}/attributes", model.parse_node_secret_fields) or frozenset()

    def get_interface_secret_fields(self, node_id: str) -> frozenset[tuple[str, ...]]:
        """Return the keys of the secret attributes that plugins add to a node's NICs and bonds."""
        nic_fields = self.get(f"/api/nodes/{node_id}/interfaces", model.parse_interface_secret_fields)
        # Also read the bond defaults, because other nodes may have bonds even if this node does not. Fuel 9.0 responds
        # to this request with 404.
        bond_fields = self.get(f"/api/nodes/{node_id}/bonds/attributes/defaults", model.parse_bond_secret_fields)
        return frozenset().union(nic_fields or (), bond_fields or ())

    def get_deployment_data(self, env: int, node_ids: Sequence[str]) -> dict[str, Mapping[str, Json]]:
        """Return the data that Nailgun would deploy to the given nodes now, by node ID.

        The result omits the master, as well as any node that has no deployment data.
        """
        # With split=1, Fuel 9.1 and later send the data shared by all nodes only once.
        resource = f"orchestrator/deployment/defaults?split=1&nodes={','.join(node_ids)}"
        defaults = self.get_cluster_resource(env, resource, model.parse_deployment_data)
        data_by_node = defaults.apply_custom_data(self.get_custom_data(env)).merge_per_node()
        return {node_id: data for node_id, data in data_by_node.items() if node_id in node_ids}

    def get_custom_data(self, env: int) -> DeploymentData:
        """Return the deployment data that an operator uploaded to replace Nailgun's defaults. The result is cached."""
        if env not in self._custom_data_by_env:
            is_customized = self.get_cluster(env).is_customized
            self._custom_data_by_env[env] = (
                self.get_cluster_resource(env, "orchestrator/deployment?split=1", model.parse_deployment_data)
                if is_customized
                else DeploymentData()
            )
        return self._custom_data_by_env[env]

    def get_release_version(self, env: int) -> str:
        """Return the version of an environment's release, such as ``mitaka-9.0``. It is safe to use in a file name."""
        return self.get_required(f"/api/releases/{self.get_cluster(env).release_id}", model.parse_release_version)

    def get_deployment_tasks(self, env: int) -> tuple[TaskDefinition, ...]:
        """Return the tasks of an environment's default graph, including those of enabled plugins."""
        return self.get_cluster_resource(env, "deployment_tasks", transactions.parse_deployment_tasks)

    def list_transactions(self, env: int) -> tuple[Transaction, ...]:
        """Return all of an environment's transactions, oldest first.

        Nailgun deletes the deployment transactions when the environment is reset.
        """
        return tuple(self._end_if_deleted(transaction) for transaction in self.list_recorded_transactions(env))

    def list_running_transactions(self, env: int) -> tuple[Transaction, ...]:
        """Return the transactions that keep an environment busy, oldest first."""
        # The "tasks" resource omits transactions that were superseded or deleted.
        return tuple(transaction for transaction in self._list_transactions("tasks", env) if transaction.is_running)

    def list_recorded_transactions(self, env: int) -> tuple[Transaction, ...]:
        """Return the same transactions as ``list_transactions``, without checking whether running ones were deleted."""
        return self._list_transactions("transactions", env)

    def _list_transactions(self, resource: str, env: int) -> tuple[Transaction, ...]:
        path = f"/api/{resource}?cluster_id={env}"
        return self.get_required(path, lambda body: transactions.parse_transactions(body, env))

    def get_transaction(self, transaction_id: int) -> Transaction | None:
        """Return a transaction, or None if it does not exist."""
        transaction = self.get(f"/api/transactions/{transaction_id}", transactions.parse_transaction)
        return transaction and self._end_if_deleted(transaction)

    def delete_transaction(self, transaction_id: int) -> None:
        """Delete a finished transaction, including its child transactions and their history.

        Nailgun decides whether a task must run again by comparing the current data with the data of the task's last
        run. Deleting a transaction makes Nailgun forget that run, so that it does not mistake pending changes for
        deployed ones. ``DELETE /tasks/ID`` would not achieve this, because it only hides the transaction.

        This method does nothing if the transaction does not exist.
        """
        path = f"/api/transactions/{transaction_id}"
        self.send(ApiCall("DELETE", path, idempotent=True, accept=frozenset({404})))

    def _end_if_deleted(self, transaction: Transaction) -> Transaction:
        """Return the transaction, marked as failed if an operator deleted it while it was running.

        Nailgun reports such a transaction as running forever.
        """
        if not transaction.is_running:
            return transaction
        if self.get(f"/api/tasks/{transaction.id}", transactions.parse_transaction) is not None:
            return transaction
        # /api/tasks also hides a transaction that has just finished if the next one has started, so check again.
        latest = self.get(f"/api/transactions/{transaction.id}", transactions.parse_transaction) or transaction
        if not latest.is_running:
            return latest
        return dataclasses.replace(latest, status="error", message="The transaction was deleted while it was running.")

    def get_task_runs(
        self,
        transaction: Transaction,
        nodes: Collection[str],
        tasks: Collection[str] | None = None,
        *,
        include_summary: bool = False,
    ) -> tuple[TaskRun, ...]:
        """Return the task runs that a transaction has recorded so far, in no particular order.

        Args:
            transaction: A transaction whose ``has_history`` is true, or the result of ``run_tasks``. For a parent
                transaction, the history is read from its child.
            nodes: Node IDs, or ``master``. Nothing is returned for nodes that Nailgun excluded from the transaction.
            tasks: The tasks to include, or None for all tasks.
            include_summary: Whether to fetch the Puppet reports too.
        """
        owner = self.find_history_owner(transaction)
        if owner is None:
            return ()
        query = {"include_summary": "1"} if include_summary else {}
        task_filter = ",".join(sorted(tasks or ()))
        # Nailgun splits the filter at commas, so it would not find a task whose ID has one.
        if _TASK_FILTER.fullmatch(task_filter) and not any("," in task for task in tasks or ()):
            query["tasks_names"] = task_filter
        node_ids, runs = sorted(set(nodes)), list[TaskRun]()
        for batch in batched(node_ids, _HISTORY_BATCH_SIZE, strict=False):
            batch_query = urlencode({"nodes": ",".join(batch), **query}, safe=",")
            path = f"/api/transactions/{owner.id}/deployment_history?{batch_query}"
            batch_runs = self.get(path, transactions.parse_task_runs) or ()
            runs += [run for run in batch_runs if run.node in batch and (tasks is None or run.task in tasks)]
        return tuple(runs)

    def find_history_owner(self, transaction: Transaction) -> Transaction | None:
        """Return the transaction that holds the task history of ``transaction``.

        This is ``transaction`` itself if it runs deployment tasks, or its child if it is a parent transaction. Return
        None if there is no history, as for a network check.
        """
        if transaction.has_history:
            return transaction
        if transaction.name != transactions.PARENT_NAME or transaction.env is None:
            return None
        return transactions.find_child(transaction, self.list_recorded_transactions(transaction.env))

    def run_tasks(
        self, env: int, nodes: Collection[str], tasks: Collection[str] | None, *, noop: bool = False
    ) -> Transaction:
        """Force tasks to run on the given nodes, and return the transaction, which may already be finished.

        Nailgun silently skips offline nodes, tasks for other roles and tasks whose condition is false, so check
        ``get_task_runs`` afterward. The request is never retried.

        Args:
            env: The environment ID.
            nodes: The node IDs.
            tasks: The task IDs, or None to run all tasks.
            noop: If true, Puppet only reports what it would change.

        Raises:
            ValueError: ``nodes`` or ``tasks`` is empty, or a node ID is invalid. Nailgun might apply such a request to
                all nodes.
            RunRefusedError: The tasks were not started. The error is an ``EnvironmentBusyError`` if another transaction
                is running.
            RunOutcomeUnknownError: The request failed, but the tasks may have started.
        """
        if (
            not nodes
            or (tasks is not None and not tasks)
            or not all(model.UID_PATTERN.fullmatch(node_id) for node_id in nodes)
        ):
            raise ValueError("run_tasks needs at least one task and one node, and node IDs must be numbers")
        if noop and self.is_fuel_9_0():
            raise RunRefusedError(
                "Fuel 9.0 does not support `noop`, and would really run the tasks", hint="use Fuel 9.1 or later"
            )
        query = f"nodes={','.join(sorted(set(nodes), key=int))}&force=1" + ("&noop_run=1" if noop else "")
        if tasks is None and self.is_fuel_9_0():
            tasks = [task.id for task in self.get_deployment_tasks(env)]
        # In Fuel 9.1 and later, use "deploy" to run all tasks. An explicit task list would miss the tasks of old-style
        # plugins, because Nailgun does not list them.
        resource, body = ("deploy", {}) if tasks is None else ("deploy_tasks", sorted(set(tasks)))
        path = f"/api/clusters/{env}/{resource}/?{query}"
        call = ApiCall("PUT", path, json.dumps(body).encode(), accept=_CLIENT_ERROR_STATUSES)
        try:
            response = self.send(call)
            if response.status not in _CLIENT_ERROR_STATUSES:
                return self.parse_response(call, response, transactions.parse_transaction)
        except NailgunError as error:
            raise RunOutcomeUnknownError(
                f"the tasks may or may not have started: {error.message}",
                hint="run `fuel task` on the master to see whether a deployment is running",
            ) from None
        reason = json_bodies.extract_error_message(response) or f"HTTP {response.status}"
        message = f"Nailgun refused to run tasks in environment {env}: {reason}"
        # If the environment is busy, Fuel 9.0 responds with 400 instead of 409.
        if response.status == 409 or "task is already" in reason:
            raise EnvironmentBusyError(message, hint="wait until the running deployment has ended")
        raise RunRefusedError(message, hint="check the environment and its nodes in the Fuel UI")

    def list_links(self, env: int) -> tuple[PluginLink, ...]:
        """Return all links on an environment's dashboard. The result is empty if Nailgun responds with 404."""
        return self.get(f"/api/clusters/{env}/plugin_links", model.parse_links) or ()

    def put_link(self, env: int, link: PluginLink) -> None:
        """Create a dashboard link, or update it if ``link.id`` is set.

        If another link already has the same URL, that link is kept instead: ``link`` is not created, or is deleted if
        it exists. Raises ``EnvironmentMismatchError`` if the environment does not exist.
        """
        path = f"/api/clusters/{env}/plugin_links"
        # Nailgun rejects any other field.
        content = json_bodies.encode(
            {"title": link.title, "url": link.url, "description": link.description, "hidden": False}
        )
        if link.id is None:
            # Check first, because Nailgun responds with a server error if the environment does not exist.
            self.get_cluster(env)
            self.send(ApiCall("POST", path, content, accept=frozenset({409})))
            return
        call = ApiCall("PUT", f"{path}/{link.id}", content, idempotent=True, accept=frozenset({404, 409}))
        status = self.send(call).status
        if status == 404:
            self.get_cluster(env)  # raises if the environment does not exist
        elif status == 409:
            # Since Fuel 10, URLs are unique per environment. Another link already has this URL, so ours is redundant.
            self.delete_link(env, link.id)

    def delete_link(self, env: int, link_id: int) -> None:
        """Delete a dashboard link. Does nothing if it does not exist."""
        path = f"/api/clusters/{env}/plugin_links/{link_id}"
        self.send(ApiCall("DELETE", path, idempotent=True, accept=frozenset({404})))

    def notify(self, env: int, message: str) -> int:
        """Create a warning notification for an environment in the Fuel UI and return its ID."""
        # Check first, because Nailgun responds with a server error if the environment does not exist.
        self.get_cluster(env)
        content = json_bodies.encode({"topic": "warning", "message": message, "cluster_id": env})
        call = ApiCall("POST", "/api/notifications", content)
        return self.parse_response(call, self.send(call), model.parse_notification_id)

    def mark_as_read(self, notification_id: int) -> None:
        """Mark a notification as read. Does nothing if it does not exist."""
        body = json_bodies.encode({"status": "read"})
        path = f"/api/notifications/{notification_id}"
        self.send(ApiCall("PUT", path, body, idempotent=True, accept=frozenset({404})))

    def get_cluster_resource[T](self, env: int, resource: str, parse: Callable[[Json], T]) -> T:
        """GET and parse an environment's subresource. Raises an error if the environment or resource is missing."""
        path = f"/api/clusters/{env}/{resource}"
        parsed_body = self.get(path, parse)
        if parsed_body is None:
            self.get_cluster(env)  # raises if the environment does not exist
            raise NailgunResponseError(
                f"GET {self.url}{urls.redact_url(path)} returned 404", hint="Fuel 9.0 or later is required"
            )
        return parsed_body

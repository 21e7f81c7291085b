"""The Nailgun API client.

The client mostly reads. It writes to Nailgun only to manage dashboard links, notifications and task runs. A transaction
is Nailgun's term for a job, such as a deployment.

Any method may raise ``NailgunUnavailableError``, ``NailgunResponseError``, an error from the token source, or
``AccessError`` if Nailgun rejects the token.
"""

from __future__ import annotations

import dataclasses
import json
import logging
import threading
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import TypeVar
from urllib.parse import urlencode, urlsplit

from configdb_sync.basics.common import urls
from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.names import format_names
from configdb_sync.errors import (
    AccessError,
    ConfigDBError,
    ConfigDBSyncError,
    EnvironmentBusyError,
    EnvironmentMismatchError,
    NailgunError,
    NailgunResponseError,
    NailgunUnavailableError,
    RunOutcomeUnknownError,
    RunRefusedError,
    StaleResponseError,
    TLSError,
    UnavailableError,
)
from configdb_sync.fuel.nailgun import model, transactions
from configdb_sync.fuel.nailgun.model import (
    Cluster,
    DeploymentData,
    NailgunNode,
    NailgunVersion,
    PluginLink,
    PluginSettings,
    UndeployedChange,
)
from configdb_sync.fuel.nailgun.node_list import READY
from configdb_sync.fuel.nailgun.transactions import TaskDefinition, TaskRun, TaskStatus, Transaction
from configdb_sync.infrastructure.http import json_bodies
from configdb_sync.infrastructure.http.peer import Peer
from configdb_sync.infrastructure.http.session import ApiCall, ApiSession, RetryPolicy, Timing, get_auth_scheme
from configdb_sync.infrastructure.http.tokens import TokenSource
from configdb_sync.infrastructure.http.transport import HttpResponse, Transport

T = TypeVar("T")

NAILGUN = Peer(
    "Nailgun",
    example_url="https://<master>:8443 or http://<master>:8000",
    credentials_hint="set the credentials in the OS_* variables",
    ca_option="--nailgun-ca FILE",
)

NODES_PER_REQUEST = 20
"""The number of nodes to pass to one ``get_deployment_data`` call.

Larger batches are faster, because most of the cost is per request. However, in a 200-node environment, the response for
20 nodes is already 10 MB.
"""

_LOG = logging.getLogger(__name__)
_VERSION_PATH = "/api/version"
_LOGIN_HINT = (
    "set the credentials of a Fuel Keystone user in one of these places: the plugin's settings, 'login' in the"
    " settings file, or the variables OS_AUTH_URL, OS_USERNAME, OS_PASSWORD and OS_PROJECT_NAME"
)
_ADDRESS_HINT = "check that Nailgun is running and that --nailgun is correct"
_CLIENT_ERROR_STATUSES = frozenset(range(400, 500)) - {401}
_UPLOAD_TASKS = ("upload_configuration", "upload_node_configuration")
"""The names of the task that uploads deployment data to a node. The task was renamed after Fuel 9."""
_HISTORY_BATCH_SIZE = 50
"""The number of nodes per deployment history request.

A response is limited to 64 MiB. Each node adds about 200 rows, and every row includes a full task definition.
"""
_MAX_TASK_FILTER_LENGTH = 3000
"""The maximum length of the task filter in a URL. The master's web server rejects request lines over 8 KiB."""


def normalize_url(url: str) -> str:
    """Return Nailgun's base URL without a trailing ``/api`` or ``/api/v1``. Raises ``SettingsError`` if invalid."""
    return NAILGUN.parse_base_url(url).removesuffix("/v1").removesuffix("/api").rstrip("/")


def resolve_redirect(base_url: str, path: str, location: str) -> str | None:
    """Return the new base URL after a redirect from ``base_url + path``, or None if the redirect is unsafe.

    A Fuel master may redirect from HTTP port 8000 to HTTPS port 8443. Because later requests carry a token, only a
    redirect from HTTP to HTTPS with the same host and path is followed.
    """
    origin = urls.get_https_origin(base_url + path, location)
    return None if origin is None else origin + urlsplit(base_url).path


class NailgunClient:
    """A thread-safe client for one Nailgun server.

    The client resolves any redirect before it sends credentials or a token.

    Args:
        url: Nailgun's base URL.
        connect: A function that creates the transport for a base URL.
        login: A function that returns the token source for a base URL, or None if no credentials are configured. It is
            called only if Nailgun requires authentication.
    """

    def __init__(
        self,
        url: str,
        connect: Callable[[str], Transport],
        login: Callable[[str], TokenSource | None],
        policy: RetryPolicy | None = None,
        timing: Timing | None = None,
    ) -> None:
        self._url = normalize_url(url)
        self._create_transport = connect
        self._create_token_source = login
        self._policy = policy
        self._timing = timing
        self._lock = threading.Lock()
        self._session: ApiSession | None = None
        self._version: NailgunVersion | None = None
        self._custom_data_by_env: dict[int, DeploymentData] = {}
        # Cache the data of finished transactions. They never change, and `deploy` needs them before each batch.
        self._uploaded_ids_by_transaction: dict[int, set[str]] = {}
        self._common_data_by_transaction: dict[int, Mapping[str, str]] = {}

    def __enter__(self) -> NailgunClient:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the pooled connections."""
        with self._lock:
            if self._session is not None:
                self._session.close()
            self._session = None

    @property
    def url(self) -> str:
        """Nailgun's base URL as configured. It contains no credentials."""
        return self._url

    @property
    def resolved_url(self) -> str:
        """The base URL that requests go to: ``url``, or the HTTPS URL it redirects to. Connects if necessary."""
        return self._get_session().base_url

    def get_version(self) -> NailgunVersion:
        """Return Nailgun's version."""
        self._get_session()
        assert self._version is not None
        return self._version

    def get_cluster(self, env: int) -> Cluster:
        """Return an environment. Raises ``EnvironmentMismatchError`` if it does not exist."""
        path = f"/api/clusters/{env}"
        cluster = self._get(path, model.parse_cluster)
        if cluster is None:
            raise EnvironmentMismatchError(
                f"Nailgun {self._url} has no environment {env}",
                hint="run `fuel env` on the master to list the environment IDs",
            )
        if cluster.id != env:
            raise NailgunResponseError(
                f"GET {self._url}{path} returned environment {cluster.id} instead", hint=_ADDRESS_HINT
            )
        return cluster

    def list_cluster_ids(self) -> list[int]:
        """Return the IDs of all environments."""
        return self._get_required("/api/clusters", model.parse_cluster_ids)

    def is_cluster_deleted(self, env: int) -> bool:
        """Return whether Nailgun confirms that the environment does not exist.

        Raises ``NailgunResponseError`` for a 404 response that lacks Nailgun's error message, such as a 404 from a
        proxy.
        """
        path = f"/api/clusters/{env}"
        response = self._send(self._get_session(), ApiCall("GET", path, idempotent=True, accept=frozenset({404})))
        if response.status == 404 and json_bodies.extract_error_message(response) != "Cluster not found":
            raise NailgunResponseError(f"GET {self._url}{path} returned 404", hint=_ADDRESS_HINT)
        return response.status == 404

    def list_nodes(self, env: int) -> tuple[NailgunNode, ...]:
        """Return an environment's nodes, sorted by ID.

        Raises ``EnvironmentMismatchError`` if the environment does not exist.
        """
        nodes = self._get(f"/api/nodes?cluster_id={env}", lambda body: model.parse_nodes(body, env))
        if nodes is None:
            # Do not treat a 404 as an empty list, because the caller could then delete the data of every node.
            raise NailgunResponseError(f"GET {self._url}/api/nodes returned HTTP 404", hint=_ADDRESS_HINT)
        if not nodes:
            # Nailgun also returns an empty list for an unknown environment.
            self.get_cluster(env)
        return nodes

    def get_role_tags(self, env: int) -> Mapping[str, tuple[str, ...]]:
        """Return a mapping from each role in an environment to its tags.

        The result is empty in Fuel 9.0, which does not have tags.
        """
        return self._get(f"/api/clusters/{env}/roles", model.parse_role_tags) or {}

    def confirm_node_list(self, env: int, node_ids: Collection[str]) -> None:
        """Verify with a second, independent request that ``node_ids`` includes all of an environment's nodes.

        A node that is missing from Nailgun's node list has normally been removed. However, the response could also have
        been empty or outdated, or a 404 from a proxy. Call this method before deleting a missing node's data.

        Raises:
            NailgunResponseError: The second request returned additional nodes, or a 404.
        """
        listed_ids = self._get("/api/nodes", lambda body: model.parse_node_ids(body, env))
        if listed_ids is None:
            raise NailgunResponseError(f"GET {self._url}/api/nodes returned 404", hint=_ADDRESS_HINT)
        if other_ids := sorted(listed_ids.difference(node_ids)):
            raise NailgunResponseError(
                f"Nailgun returned two different node lists for environment {env}: only the second includes"
                f" node {format_names(other_ids)}",
                hint=StaleResponseError.hint,
            )

    def get_plugin_settings(self, env: int, plugin: str) -> PluginSettings | None:
        """Return a plugin's settings in an environment, or None if the plugin is not available there."""
        # Wrap the result in a tuple, because a bare None would be mistaken for a 404 response.
        (settings,) = self._get_cluster_resource(
            env, "attributes", lambda body: (model.parse_plugin_settings(body, plugin),)
        )
        return settings

    def get_secret_fields(self, env: int) -> frozenset[tuple[str, ...]]:
        """Return the keys of the environment and plugin settings that the Fuel UI treats as secret."""
        return self._get_cluster_resource(env, "attributes", model.parse_cluster_secret_fields)

    def get_node_secret_fields(self, node_id: str) -> frozenset[tuple[str, ...]]:
        """Return the keys of the secret attributes that plugins add to a node.

        The result is empty if the node no longer exists.
        """
        return self._get(f"/api/nodes/{node_id}/attributes", model.parse_node_secret_fields) or frozenset()

    def get_interface_secret_fields(self, node_id: str) -> frozenset[tuple[str, ...]]:
        """Return the keys of the secret attributes that plugins add to a node's NICs and bonds."""
        nic_fields = self._get(f"/api/nodes/{node_id}/interfaces", model.parse_interface_secret_fields)
        # Also read the bond defaults, because other nodes may have bonds even if this node does not. Fuel 9.0 responds
        # to this request with 404.
        bond_fields = self._get(f"/api/nodes/{node_id}/bonds/attributes/defaults", model.parse_bond_secret_fields)
        return frozenset().union(nic_fields or (), bond_fields or ())

    def get_deployment_data(self, env: int, node_ids: Sequence[str]) -> dict[str, Mapping[str, Json]]:
        """Return the data that Nailgun would deploy to the given nodes now, by node ID.

        The result omits the master, as well as any node that has no deployment data.
        """
        # With split=1, Fuel 9.2 and later send the data shared by all nodes only once.
        resource = f"orchestrator/deployment/defaults?split=1&nodes={','.join(node_ids)}"
        defaults = self._get_cluster_resource(env, resource, model.parse_deployment_data)
        data_by_node = defaults.apply_custom_data(self._get_custom_data(env)).merge_per_node()
        return {node_id: data for node_id, data in data_by_node.items() if node_id in node_ids}

    def _get_custom_data(self, env: int) -> DeploymentData:
        """Return the deployment data that an operator uploaded to replace Nailgun's defaults. The result is cached."""
        if env not in self._custom_data_by_env:
            is_customized = self.get_cluster(env).is_customized
            self._custom_data_by_env[env] = (
                self._get_cluster_resource(env, "orchestrator/deployment?split=1", model.parse_deployment_data)
                if is_customized
                else DeploymentData()
            )
        return self._custom_data_by_env[env]

    def get_release_version(self, env: int) -> str:
        """Return the version of an environment's release, such as ``mitaka-9.0``. It is safe to use in a file name."""
        return self._get_required(f"/api/releases/{self.get_cluster(env).release_id}", model.parse_release_version)

    def get_deployment_tasks(self, env: int) -> tuple[TaskDefinition, ...]:
        """Return the tasks of an environment's default graph, including those of enabled plugins."""
        return self._get_cluster_resource(env, "deployment_tasks", transactions.parse_deployment_tasks)

    def list_undeployed_changes(self, env: int) -> tuple[UndeployedChange, ...]:
        """Return the changes that were saved in Fuel but have not been deployed.

        Check for these changes before calling ``run_tasks`` on only some of the nodes. Once a task has run on one node,
        Nailgun assumes that the task has applied the shared deployment data on every node. A later deployment might
        therefore skip a change that the other nodes still need.
        """
        nodes = self.list_nodes(env)
        ready_ids = {node.uid for node in nodes if node.online and node.status == READY}
        if self.get_version().clears_changes:
            changes = list(self.get_cluster(env).changes)
        else:
            changes = [UndeployedChange("attributes")] if self._has_undeployed_attributes(env, ready_ids) else []
        for node in nodes:
            flags = {"addition": node.pending_addition, "deletion": node.pending_deletion, "roles": node.pending_roles}
            changes += [UndeployedChange(name, node.uid) for name, is_pending in flags.items() if is_pending]
        if self._has_undeployed_networks(env):
            changes.append(UndeployedChange("networks"))
        return tuple(dict.fromkeys(changes or self._find_common_data_changes(env, ready_ids)))

    def _has_undeployed_attributes(self, env: int, node_ids: set[str]) -> bool:
        """Return whether the environment's settings have changed since they were last sent to any of the nodes."""
        current = self._get_cluster_resource(env, "attributes", model.digest_attribute_values)
        return any(
            self._get_required(f"/api/transactions/{transaction.id}/settings", model.digest_attribute_values) != current
            for transaction in self._find_last_uploads(env, node_ids)
        )

    def _has_undeployed_networks(self, env: int) -> bool:
        """Return whether the network settings have changed since the last deployment.

        Nailgun does not record network changes in the environment's ``changes`` field.
        """
        deployed = self._get(f"/api/clusters/{env}/network_configuration/deployed", model.parse_network_settings)
        return deployed is not None and deployed != self._get_cluster_resource(
            env, "network_configuration/neutron", model.parse_network_settings
        )

    def _find_common_data_changes(self, env: int, node_ids: set[str]) -> Iterator[UndeployedChange]:
        """Yield the changes to the shared deployment data that have not been sent to all of the given nodes.

        Nailgun records the shared data per task, not per node. Once a task has run on one node, Nailgun therefore
        considers the data unchanged on every node.

        Node-specific data does not need to be compared, because Nailgun records it per node and every rollout uploads
        it. Fuel 9.0 has only node-specific data.
        """
        if not node_ids or self.get_version().release == "9.0":
            return
        resource = f"orchestrator/deployment/defaults?split=1&nodes={min(node_ids)}"
        defaults = self._get_cluster_resource(env, resource, model.parse_deployment_data)
        current = model.digest_unlisted_keys(defaults.apply_custom_data(self._get_custom_data(env)).common)
        for transaction in self._find_last_uploads(env, node_ids):
            if transaction.id not in self._common_data_by_transaction:
                path = f"/api/transactions/{transaction.id}/deployment_info"
                self._common_data_by_transaction[transaction.id] = self._get_required(path, model.parse_common_data)
            deployed = self._common_data_by_transaction[transaction.id]
            if keys := [key for key in deployed if deployed[key] != current.get(key)]:
                yield UndeployedChange(f"deployment data ({', '.join(keys)})")

    def _find_last_uploads(self, env: int, node_ids: set[str]) -> Iterator[Transaction]:
        """Yield the transactions that last wrote Fuel's data to these nodes."""
        history = list(self._list_transactions("transactions", env))
        while node_ids and history:
            if (transaction := history.pop()).is_real_deployment and not transaction.is_running:
                if transaction.id not in self._uploaded_ids_by_transaction:
                    path = (
                        f"/api/transactions/{transaction.id}/deployment_history?tasks_names={','.join(_UPLOAD_TASKS)}"
                    )
                    runs = self._get(path, transactions.parse_task_runs) or ()
                    self._uploaded_ids_by_transaction[transaction.id] = {
                        run.node for run in runs if run.task in _UPLOAD_TASKS and run.status == TaskStatus.READY
                    }
                if node_ids & (uploaded_ids := self._uploaded_ids_by_transaction[transaction.id]):
                    yield transaction
                    node_ids = node_ids - uploaded_ids

    def list_transactions(self, env: int) -> tuple[Transaction, ...]:
        """Return all of an environment's transactions, oldest first.

        Nailgun deletes the deployment transactions when the environment is reset.
        """
        return tuple(self._end_if_deleted(transaction) for transaction in self._list_transactions("transactions", env))

    def list_running_transactions(self, env: int) -> tuple[Transaction, ...]:
        """Return the transactions that keep an environment busy, oldest first."""
        return tuple(transaction for transaction in self._list_transactions("tasks", env) if transaction.is_running)

    def _list_transactions(self, resource: str, env: int) -> tuple[Transaction, ...]:
        """Return the transactions from the ``transactions`` or ``tasks`` API resource.

        The ``tasks`` resource omits transactions that were superseded or deleted.
        """
        path = f"/api/{resource}?cluster_id={env}"
        return self._get_required(path, lambda body: transactions.parse_transactions(body, env))

    def get_transaction(self, transaction_id: int) -> Transaction | None:
        """Return a transaction, or None if it does not exist."""
        transaction = self._get(f"/api/transactions/{transaction_id}", transactions.parse_transaction)
        return transaction and self._end_if_deleted(transaction)

    def delete_transaction(self, transaction_id: int) -> None:
        """Delete a finished transaction, including its child transactions and their history.

        Nailgun decides whether a task must run again by comparing the current data with the data of the task's last
        run. Deleting a transaction makes Nailgun forget that run, so that it does not mistake pending changes for
        deployed ones. ``DELETE /tasks/ID`` would not achieve this, because it only hides the transaction.

        This method does nothing if the transaction does not exist.
        """
        path = f"/api/transactions/{transaction_id}"
        self._send(self._get_session(), ApiCall("DELETE", path, idempotent=True, accept=frozenset({404})))

    def _end_if_deleted(self, transaction: Transaction) -> Transaction:
        """Return the transaction, marked as failed if an operator deleted it while it was running.

        Nailgun reports such a transaction as running forever.
        """
        if not transaction.is_running:
            return transaction
        if self._get(f"/api/tasks/{transaction.id}", transactions.parse_transaction) is not None:
            return transaction
        # /api/tasks also hides a transaction that has just finished if the next one has started, so check again.
        latest = self._get(f"/api/transactions/{transaction.id}", transactions.parse_transaction) or transaction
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
        if tasks and len(task_filter := ",".join(sorted(tasks))) <= _MAX_TASK_FILTER_LENGTH:
            query["tasks_names"] = task_filter
        node_ids, runs = sorted(set(nodes)), list[TaskRun]()
        for start in range(0, len(node_ids), _HISTORY_BATCH_SIZE):
            batch = node_ids[start : start + _HISTORY_BATCH_SIZE]
            batch_query = urlencode({"nodes": ",".join(batch), **query}, safe=",")
            path = f"/api/transactions/{owner.id}/deployment_history?{batch_query}"
            batch_runs = self._get(path, transactions.parse_task_runs) or ()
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
        return transactions.find_child(transaction, self._list_transactions("transactions", transaction.env))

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
        version = self.get_version()
        if noop and not version.supports_run_options:
            raise RunRefusedError(
                f"Fuel {version.release} is not known to support noop runs, and might apply the tasks instead of"
                " simulating them",
                hint="`noop` requires Fuel 9.1 to 11",
            )
        query = f"nodes={','.join(sorted(set(nodes), key=int))}&force=1" + ("&noop_run=1" if noop else "")
        if tasks is None and not version.supports_run_options:
            tasks = [task.id for task in self.get_deployment_tasks(env)]
        # In Fuel 9.1 and later, use "deploy" to run all tasks. An explicit task list would miss the tasks of old-style
        # plugins, because Nailgun does not list them.
        resource, body = ("deploy", {}) if tasks is None else ("deploy_tasks", sorted(set(tasks)))
        session, path = self._get_session(), f"/api/clusters/{env}/{resource}/?{query}"
        call = ApiCall("PUT", path, json.dumps(body).encode(), accept=_CLIENT_ERROR_STATUSES)
        try:
            response = self._send(session, call)
            if response.status not in _CLIENT_ERROR_STATUSES:
                return self._parse_response(session, call, response, transactions.parse_transaction)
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
        return self._get(f"/api/clusters/{env}/plugin_links", model.parse_links) or ()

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
            self._send(self._get_session(), ApiCall("POST", path, content, accept=frozenset({409})))
            return
        call = ApiCall("PUT", f"{path}/{link.id}", content, idempotent=True, accept=frozenset({404, 409}))
        status = self._send(self._get_session(), call).status
        if status == 404:
            self.get_cluster(env)  # raises if the environment does not exist
        elif status == 409:
            # Since Fuel 10, URLs are unique per environment. Another link already has this URL, so ours is redundant.
            self.delete_link(env, link.id)

    def delete_link(self, env: int, link_id: int) -> None:
        """Delete a dashboard link. Does nothing if it does not exist."""
        path = f"/api/clusters/{env}/plugin_links/{link_id}"
        self._send(self._get_session(), ApiCall("DELETE", path, idempotent=True, accept=frozenset({404})))

    def notify(self, env: int, message: str) -> int:
        """Create a warning notification for an environment in the Fuel UI and return its ID."""
        # Check first, because Nailgun responds with a server error if the environment does not exist.
        self.get_cluster(env)
        content = json_bodies.encode({"topic": "warning", "message": message, "cluster_id": env})
        session, call = self._get_session(), ApiCall("POST", "/api/notifications", content)
        return self._parse_response(session, call, self._send(session, call), model.parse_notification_id)

    def mark_as_read(self, notification_id: int) -> None:
        """Mark a notification as read. Does nothing if it does not exist."""
        body = json_bodies.encode({"status": "read"})
        path = f"/api/notifications/{notification_id}"
        self._send(self._get_session(), ApiCall("PUT", path, body, idempotent=True, accept=frozenset({404})))

    def _get_cluster_resource(self, env: int, resource: str, parse: Callable[[Json], T]) -> T:
        """GET and parse an environment's subresource. Raises an error if the environment or resource is missing."""
        path = f"/api/clusters/{env}/{resource}"
        parsed_body = self._get(path, parse)
        if parsed_body is None:
            self.get_cluster(env)  # raises if the environment does not exist
            raise NailgunResponseError(
                f"GET {self._url}{urls.redact_url(path)} returned 404", hint="Fuel 9.0 or later is required"
            )
        return parsed_body

    def _get_required(self, path: str, parse: Callable[[Json], T]) -> T:
        """GET ``path`` and return the parsed body. A 404 is an error."""
        parsed_body = self._get(path, parse)
        if parsed_body is None:
            raise NailgunResponseError(f"GET {self._url}{urls.redact_url(path)} returned 404", hint=_ADDRESS_HINT)
        return parsed_body

    def _get(self, path: str, parse: Callable[[Json], T]) -> T | None:
        """GET ``path`` and return the parsed body, or None if the status is 404."""
        session = self._get_session()
        call = ApiCall("GET", path, idempotent=True, accept=frozenset({404}))
        response = self._send(session, call)
        return None if response.status == 404 else self._parse_response(session, call, response, parse)

    def _parse_response(
        self, session: ApiSession, call: ApiCall, response: HttpResponse, parse: Callable[[Json], T]
    ) -> T:
        try:
            return session.parse_response(call, response, parse)
        except ConfigDBError as error:
            raise self._translate_error(error) from None

    def _get_session(self) -> ApiSession:
        with self._lock:
            if self._session is None:
                self._session = self._open_session(self._url)
            return self._session

    def _create_session(self, transport: Transport, token_source: TokenSource | None) -> ApiSession:
        return ApiSession(transport, NAILGUN, token_source, policy=self._policy, timing=self._timing)

    def _open_session(self, base_url: str) -> ApiSession:
        """Open an API session.

        The first request is sent without a token, to detect redirects and to find out whether authentication is
        required.
        """
        transport = self._create_transport(base_url)
        try:
            call = ApiCall("GET", _VERSION_PATH, idempotent=True, accept=urls.REDIRECT_STATUSES | {401})
            session = self._create_session(transport, None)
            response = self._send(session, call)
            if response.status not in urls.REDIRECT_STATUSES:
                return self._authenticate(base_url, transport, session, call, response)
            location = response.headers.get("location", "")
            https_base_url = resolve_redirect(base_url, _VERSION_PATH, location) if base_url == self._url else None
            if https_base_url is None:
                redacted_location = urls.redact_url(location)[:120] or "an empty location"
                raise NailgunResponseError(
                    f"{session.describe_call(call)} redirects to {redacted_location}; the redirect was not followed,"
                    " because that would send the token there",
                    hint="set --nailgun to Nailgun's actual URL",
                )
        except BaseException:
            transport.close()
            raise
        transport.close()
        return self._open_session(https_base_url)

    def _authenticate(
        self, base_url: str, transport: Transport, session: ApiSession, call: ApiCall, response: HttpResponse
    ) -> ApiSession:
        """Return the session to use after the unauthenticated version request, logging in if necessary.

        A master that requires authentication responds with 401 even to the version request.
        """
        is_unauthorized = response.status == 401
        if is_unauthorized and get_auth_scheme(response) not in {"keystone", None}:
            raise NailgunResponseError(
                f"{session.describe_call(call)} returned 401; the server does not accept Keystone tokens",
                hint=f"check that {base_url} is Nailgun's URL",
            )
        if not is_unauthorized:
            self._version = self._parse_response(session, call, response, model.parse_version)
            if not self._version.auth_required:
                return session
        token_source = self._create_token_source(base_url)
        if token_source is None:
            raise AccessError(
                f"Nailgun {base_url} requires authentication, but no credentials are set", hint=_LOGIN_HINT
            )
        if base_url.startswith("http:") and not urls.is_loopback_host(urls.get_host(base_url)):
            _LOG.warning(
                "Nailgun %s does not use TLS, so the token is sent in plain text; use https://<master>:8443", base_url
            )
        authenticated_session = self._create_session(transport, _ErrorWrappingTokenSource(token_source))
        if is_unauthorized:
            call = dataclasses.replace(call, accept=frozenset())
            response = self._send(authenticated_session, call)
            self._version = self._parse_response(authenticated_session, call, response, model.parse_version)
        return authenticated_session

    def _send(self, session: ApiSession, call: ApiCall) -> HttpResponse:
        """Send a request and return the response, translating session errors into Nailgun errors."""
        try:
            response = session.call(dataclasses.replace(call, accept=call.accept | {403}))
        except _LoginError as error:
            raise error.cause from None
        except ConfigDBError as error:
            raise self._translate_error(error) from None
        if response.status != 403:
            return response
        detail = json_bodies.extract_error_message(response)
        raise AccessError(
            f"Nailgun denied access: {session.describe_call(call)} returned 403" + (f": {detail}" if detail else ""),
            hint="give the user the admin role in their project; since Fuel 10, other users have read-only access",
        )

    def _translate_error(self, error: ConfigDBError) -> ConfigDBSyncError:
        if isinstance(error, AccessError):
            return AccessError(
                f"Nailgun denied access: {error.message}",
                hint="Nailgun rejected the token from Keystone; check that OS_AUTH_URL is this master's Keystone",
                request_id=error.request_id,
            )
        if isinstance(error, TLSError):
            return NailgunUnavailableError(error.message, hint=error.hint)
        if isinstance(error, UnavailableError):
            return NailgunUnavailableError(error.message, hint=_ADDRESS_HINT, request_id=error.request_id)
        return NailgunResponseError(error.message, hint=f"check that {self._url} is Nailgun's URL")


class _LoginError(Exception):
    """Wraps a Keystone error so that it is not translated into a Nailgun error."""

    def __init__(self, cause: ConfigDBError) -> None:
        self.cause = cause


@dataclasses.dataclass(frozen=True)
class _ErrorWrappingTokenSource:
    """A token source that raises ``_LoginError``, to distinguish login failures from request failures."""

    source: TokenSource

    def get_token(self) -> str:
        return self._wrap_errors(self.source.get_token)

    def renew(self, rejected_token: str) -> str | None:
        return self._wrap_errors(lambda: self.source.renew(rejected_token))

    def _wrap_errors(self, operation: Callable[[], T]) -> T:
        try:
            return operation()
        except ConfigDBError as error:
            raise _LoginError(error) from None

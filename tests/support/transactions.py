"""The part of the fake Nailgun that runs tasks: its transaction managers, Astute and the nodes.

``tests/fuel/nailgun/test_replay.py`` compares it with recordings of the real ones. No thread runs the tasks. A
transaction advances right after the response to a request about transactions has been built, so the first poll sees it
running.
"""

import contextlib
import re
import threading
import uuid
from collections import Counter
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import yaml
from werkzeug.wrappers import Request

from tests.support.clocks import cloud_ticks
from tests.support.fixtures import YAML_LOADER

MASTER = "master"
STAGE_TASKS = {
    "pre": "upload_data_to_configdb_pre",
    "main": "upload_data_to_configdb",
    "post": "upload_data_to_configdb_post",
}
_ALWAYS_DUE = frozenset({"upload_configuration", "globals", "create_resources", *STAGE_TASKS.values()})
"""The tasks that Deploy Changes runs even if nothing has changed."""

JSONObject = dict[str, Any]
Reply = tuple[int, Any]
"""A status and a body. A string is sent as plain text."""


class TaskFailedError(Exception):
    """An action raises this to make its task fail."""


@dataclass
class StoredTransaction:
    """A row of Nailgun's table of tasks, with its history."""

    fields: JSONObject
    parent: StoredTransaction | None = None
    is_hidden: bool = False
    is_noop: bool = False
    is_legacy: bool = False
    """Whether it uses the code path of 9.0.1, as Deploy Changes does in all releases."""
    nodes: list[JSONObject] = field(default_factory=list)
    selected_tasks: Collection[str] | None = None
    runnable: set[tuple[str, str]] = field(default_factory=set)
    new_node_ids: set[str] = field(default_factory=set)
    rows: list[JSONObject] = field(default_factory=list)
    settled: set[tuple[str, str]] = field(default_factory=set)
    """The (node, task) pairs that are no longer due because of its history."""

    @property
    def is_running(self) -> bool:
        """Whether it is pending or running."""
        return self.fields["status"] in {"pending", "running"}


def define_task(task_id: str, roles: Collection[str], task_type: str = "puppet", **fields: Any) -> JSONObject:
    """Return a task's definition as Nailgun lists it."""
    return {"id": task_id, "task_name": task_id, "type": task_type, "version": "2.1.0", "roles": list(roles), **fields}


@dataclass
class TransactionEngine:
    """Runs the transactions of one environment. Tests may change any public attribute at any time.

    Attributes:
        tasks: The graph, in the order in which it runs. Each task finishes on all nodes before the next one starts.
        actions: What a task does, by task ID. It gets the node ID or ``master``, and may call Nailgun. Noop runs and
            dry runs do not call it.
        failing: The (node, task) pairs that fail. The tasks after it stay pending on all nodes.
        disabled: The tasks whose condition is false even when they are forced.
        due: The (node, task) pairs whose data has changed in Fuel, so that they run without being forced.
        noop_reports: The (source, message) pairs that Puppet reports for a task in a noop run.
        executed: The (node, task) pairs that have really run, in order, including those that failed.
        starts: The query string and the body of each request to run tasks, even if it was refused. None stands for all.
        hold_at: A task ID. Transactions stay running when they reach it, if it is to run. See also ``hold``.
        serialization_error: If set, a transaction fails with this message before it gets a history.
        lost_responses: How many of the next requests to run tasks take effect but end in a gateway timeout.
        action_errors: Unexpected exceptions of actions. The server raises the first one when it stops.
    """

    release: str
    cluster: JSONObject
    get_nodes: Callable[[], list[JSONObject]]
    tasks: list[JSONObject] = field(
        default_factory=lambda: [
            define_task("upload_configuration", [MASTER, "/.*/"], "upload_file"),
            define_task(STAGE_TASKS["pre"], [MASTER], "shell"),
            define_task("deploy_start", [], "stage"),
            define_task("globals", ["/.*/"]),
            define_task(STAGE_TASKS["main"], [MASTER], "shell"),
            define_task(STAGE_TASKS["post"], [MASTER], "shell"),
        ]
    )
    actions: dict[str, Callable[[str], object]] = field(default_factory=dict)
    failing: set[tuple[str, str]] = field(default_factory=set)
    disabled: set[str] = field(default_factory=set)
    due: set[tuple[str, str]] = field(default_factory=set)
    noop_reports: dict[str, list[tuple[str, str]]] = field(default_factory=dict)
    executed: list[tuple[str, str]] = field(default_factory=list)
    starts: list[tuple[str, Any]] = field(default_factory=list)
    hold_at: str | None = None
    serialization_error: str | None = None
    lost_responses: int = 0
    action_errors: list[Exception] = field(default_factory=list)
    transactions: dict[int, StoredTransaction] = field(default_factory=dict)
    on_deployment: Callable[[StoredTransaction], object] = lambda _: None
    on_saved_setting: Callable[[], object] = lambda: None
    _is_held: bool = False
    _last_id: int = 0
    _advancing: threading.Lock = field(default_factory=threading.Lock)

    def add_task(self, task_id: str, roles: Collection[str], task_type: str = "puppet", **fields: Any) -> None:
        """Replace the task with this ID, or add one that runs after the others and before the ``post`` stage."""
        task_ids = [task["id"] for task in self.tasks]
        start = task_ids.index(task_id) if task_id in task_ids else len(task_ids) - 1
        self.tasks[start : start + (task_id in task_ids)] = [define_task(task_id, roles, task_type, **fields)]

    def load_tasks(self, modules: Path) -> None:
        """Add the tasks of all task files below a directory, in the order of the files."""
        for path in sorted(modules.rglob("*tasks.yaml")):
            for task in yaml.load(path.read_text(), YAML_LOADER):
                roles = task.pop("tags", None) or task.pop("role", None) or task.pop("groups", None) or []
                roles = [roles] if isinstance(roles, str) else roles
                self.add_task(task.pop("id"), task.pop("roles", roles), task.pop("type"), **task)

    @contextlib.contextmanager
    def hold(self) -> Iterator[None]:
        """Keep transactions from advancing. One that starts meanwhile has no history yet."""
        self._is_held = True
        try:
            yield
        finally:
            self._is_held = False

    def save_setting(self, *affected_tasks: str) -> None:
        """Save a setting in the UI, which makes these tasks due on all nodes."""
        self.cluster.setdefault("changes", []).append({"name": "attributes", "node_id": None})
        self.on_saved_setting()
        self.due |= {(str(node["id"]), task) for node in self.get_nodes() for task in affected_tasks}

    def deploy_changes(self, *, force: bool = False) -> int:
        """Press Deploy Changes, or with ``force`` redeploy. Runs until it ends or is held. Returns the parent ID."""
        parent = self._begin_deployment(force=force, is_dry_run=False)
        self.advance()
        return int(parent.fields["id"])

    def add_transaction(self, name: str, status: str = "ready") -> int:
        """Add a transaction that runs no tasks, such as ``verify_networks``, and return its ID."""
        return int(self._create(name, status).fields["id"])

    def delete_transaction(self, transaction_id: int) -> None:
        """Do what ``fuel task --delete --force`` does: hide it, and never update it again."""
        deleted = self.transactions[transaction_id]
        for transaction in self.transactions.values():
            transaction.is_hidden |= transaction is deleted or transaction.parent is deleted

    def reset(self) -> None:
        """Do Nailgun's part of Reset Environment. It deletes all transactions, and treats offline nodes as erased."""
        self.transactions.clear()
        self.add_transaction("reset_environment")
        self.cluster["status"] = "new"
        for node in self.get_nodes():
            node |= {"status": "discover", "pending_addition": True, "pending_deletion": False}

    def provision(self, nodes: list[JSONObject], status: str = "provisioned") -> None:
        """Do Nailgun's part of provisioning. ``status`` is ``error`` after a failure, and ``discover`` after a stop."""
        self.add_transaction("provision", "error" if status == "error" else "ready")
        if status == "discover":
            # A stop hides the transactions of Deploy Changes, which then never end.
            self._create("deployment", "pending").is_hidden = True
            self.add_transaction("stop_deployment")
        self.cluster["status"] = {"error": "error", "discover": "stopped"}.get(status, "partially_deployed")
        for node in nodes:
            error_type = "provision" if status == "error" else None
            node |= {"status": status, "error_type": error_type, "pending_addition": status == "discover"}

    def stop(self) -> None:
        """Do what ``fuel stop`` does. The rows stay as they are, and the transaction is ready.

        Fuel 9 reports the nodes as ready too, even if none of their tasks has run. Newton fixed that.
        """
        for transaction in self._list_running():
            # The next deployment runs the tasks that have never succeeded on a node.
            unfinished = {(row["node_id"], row["task_name"]) for row in transaction.rows if row["status"] != "ready"}
            self.due |= {pair for pair in unfinished if pair[0] in transaction.new_node_ids}
            _set_statuses(transaction.nodes, "ready" if self.release.startswith("9.") else "stopped")
            self._end(transaction, "ready", None)
        self.cluster["status"] = "stopped"
        self.add_transaction("stop_deployment")

    def get_time(self) -> str:
        """Return Nailgun's time, which is later on each call."""
        return datetime.fromtimestamp(next(cloud_ticks) + 0.25, UTC).replace(tzinfo=None).isoformat()

    def advance(self) -> None:
        """Run the current transaction until it ends or is held. Does nothing when an action has caused the call."""
        if not self._advancing.acquire(blocking=False):
            return
        try:
            for transaction in self._list_running():
                if transaction.fields["name"].endswith("deployment") and not self._is_held:
                    self._run(transaction)
        finally:
            self._advancing.release()

    # The API

    def start_tasks(self, request: Request) -> Reply:
        """``PUT /clusters/ID/deploy_tasks``, and ``PUT /clusters/ID/deploy``, which runs all tasks."""
        is_whole_graph = request.path.rstrip("/").endswith("/deploy")
        task_ids = None if is_whole_graph else request.get_json(force=True, silent=True)
        self.starts.append((request.query_string.decode(), task_ids))
        flags = {name: request.args.get(name, "0").lower() for name in ("force", "dry_run", "noop_run")}
        if not {*flags.values()} <= {"1", "t", "true", "0", "f", "false"}:
            return 500, "Unexpected exception, please check logs"
        force, is_dry_run, is_noop = (value in {"1", "t", "true"} for value in flags.values())
        force = force and not (is_whole_graph and self._is_9_0)  # 9.0.1 ignores it there.
        if not (task_ids or is_whole_graph):
            return _build_error(400, "Tasks list must be specified.")
        if unknown_ids := {*(task_ids or ())} - {task["id"] for task in self.tasks}:
            return _build_error(400, f"Tasks {','.join(sorted(unknown_ids))} are not present in deployment graph")
        nodes = self._select_nodes(request.args.get("nodes"))
        if nodes is None:
            return _build_error(404, "NodeCollection not found")
        if error := self._find_start_error(nodes):
            return error

        if self._is_9_0:
            transaction = owner = self._create("dry_run_deployment" if is_dry_run else "deployment", "pending")
            owner.is_legacy = True
            self.cluster["status"] = "deployment"
        else:
            self._hide_ended()
            transaction = self._create("deploy", "running", dry_run=is_dry_run or is_noop)
            owner = self._create("deployment", "pending", transaction, graph_type="default")
            owner.is_noop = is_noop
            nodes = [node for node in nodes if node["online"]]
        self._plan(owner, nodes, task_ids, force=force)
        if self.lost_responses:
            self.lost_responses -= 1
            return 504, "Gateway Time-out"
        return 202 if transaction.is_running else 200, self._serialize(transaction, has_parent_id=True)

    def start_deployment(self, request: Request) -> Reply:
        """``PUT /clusters/ID/changes``"""
        if self._list_running():
            return _build_error(400, "Cannot perform the actions because there are running tasks")
        parent = self._begin_deployment(force=False, is_dry_run=request.args.get("dry_run") == "1")
        return 202 if parent.is_running else 200, self._serialize(parent, has_parent_id=True)

    def get_transactions(self, request: Request, transaction_id: int | None) -> Reply:
        """``GET /transactions``, ``/tasks``, and one of either. Only the former show hidden ones, but no parents."""
        is_task_api = "/tasks" in request.path
        # Nailgun does not sort, so PostgreSQL tends to return recently updated rows last.
        bodies = [
            self._serialize(transaction, has_parent_id=is_task_api)
            for transaction in reversed(list(self.transactions.values()))
            if transaction_id in {None, transaction.fields["id"]}
            and request.args.get("cluster_id") in {None, str(self.cluster["id"])}
            and not (is_task_api and transaction.is_hidden)
        ]
        self.advance()
        if transaction_id is None:
            return 200, bodies
        return (
            (200, bodies[0]) if bodies else _build_error(404, f"{'Task' if is_task_api else 'Transaction'} not found")
        )

    def erase_transaction(self, transaction_id: int) -> Reply:
        """``DELETE /transactions/ID``, which takes the children and their history too. Their IDs are not used again."""
        if transaction_id not in self.transactions:
            return _build_error(404, "Transaction not found")
        deleted = self.transactions[transaction_id]
        if deleted.is_running:
            return _build_error(400, "You cannot delete running task manually")
        for other_id, other in list(self.transactions.items()):
            if other is deleted or other.parent is deleted:
                self.due |= self.transactions.pop(other_id).settled
        return 204, ""

    def get_history(self, request: Request, transaction_id: int) -> Reply:
        """``GET /transactions/ID/deployment_history``, with the padding that stands for tasks without a row."""
        if transaction_id not in self.transactions:
            return _build_error(404, "Transaction not found")
        transaction = self.transactions[transaction_id]
        filters = {
            name: request.args[parameter].split(",")
            for name, parameter in {"node_id": "nodes", "status": "statuses", "task_name": "tasks_names"}.items()
            if request.args.get(parameter)
        }

        def is_match(row: JSONObject) -> bool:
            return all(row[name] in values for name, values in filters.items())

        has_summary = not self._is_9_0 and request.args.get("include_summary") == "1"
        rows = [
            {key: value for key, value in row.items() if key != "summary" or has_summary}
            for row in transaction.rows
            if is_match(row)
        ]
        listed_tasks = {row["task_name"] for row in (rows if self._is_9_0 else transaction.rows)}
        padding = [
            self._build_row(transaction, task, None if self._is_9_0 else "-") | {"status": "skipped"}
            for task in self.tasks
            if transaction.rows and task["id"] not in listed_tasks
        ]
        return 200, rows + [
            {key: value for key, value in row.items() if key not in {"custom", "summary"}}
            for row in padding
            if self._is_9_0 or is_match(row)
        ]

    # Nailgun

    @property
    def _is_9_0(self) -> bool:
        return self.release == "9.0"

    def _list_running(self) -> list[StoredTransaction]:
        return [other for other in list(self.transactions.values()) if other.is_running and not other.is_hidden]

    def _hide_ended(self) -> None:
        for transaction in self.transactions.values():
            transaction.is_hidden |= not transaction.is_running

    def _select_nodes(self, node_filter: str | None) -> list[JSONObject] | None:
        """Return the nodes that a ``nodes`` parameter selects, or None if one does not exist."""
        if node_filter is None or (self._is_9_0 and not node_filter):
            return list(self.get_nodes())
        node_ids = set(filter(None, node_filter.split(",")))
        nodes = [node for node in self.get_nodes() if str(node["id"]) in node_ids]
        return nodes if len(nodes) == len(node_ids) else None

    def _find_start_error(self, nodes: list[JSONObject]) -> Reply | None:
        running = self._list_running()
        if not self._is_9_0:
            return _build_error(409, "Deployment already started") if running else None
        if any(node.get("pending_addition") or node["pending_deletion"] for node in nodes):
            return _build_error(400, "Deployment operation cannot be started.")
        # 9.0.1 does not mind any other kind of transaction, not even a provisioning.
        statuses = [other.fields["status"] for other in running if other.fields["name"] == "deployment"]
        return _build_error(400, f"deployment task is already {statuses[0]}") if statuses else None

    def _create(
        self, name: str, status: str, parent: StoredTransaction | None = None, **fields: Any
    ) -> StoredTransaction:
        # All environments share the sequence, so IDs have gaps.
        self._last_id += 2
        all_fields = {
            "id": self._last_id,
            "uuid": str(uuid.uuid4()),
            "cluster": self.cluster["id"],
            "name": name,
            "status": status,
            "progress": 100 if status == "ready" else 0,
            "message": None,
            "result": {},
            "dry_run": parent is not None and parent.fields["dry_run"],
            "parent_id": parent and parent.fields["id"],
            "graph_type": None,
            "time_start": None if status == "pending" else self.get_time(),
            "time_end": None,
        }
        self.transactions[self._last_id] = StoredTransaction(all_fields | fields, parent)
        return self.transactions[self._last_id]

    def _serialize(self, transaction: StoredTransaction, *, has_parent_id: bool) -> JSONObject:
        omitted = set() if has_parent_id else {"parent_id"}
        if self._is_9_0:
            omitted = {"dry_run", "parent_id", "graph_type", "time_start", "time_end"}
        return {key: value for key, value in transaction.fields.items() if key not in omitted}

    def _begin_deployment(self, *, force: bool, is_dry_run: bool) -> StoredTransaction:
        assert not self._list_running(), "another transaction is running"
        self._hide_ended()
        parent = self._create("deploy", "running", dry_run=is_dry_run)
        self._create("check_before_deployment", "ready", parent)
        child = self._create("dry_run_deployment" if is_dry_run else "deployment", "pending", parent)
        child.is_legacy = True
        self.cluster["status"] = "deployment"
        self._plan(child, [node for node in self.get_nodes() if not node["pending_deletion"]], None, force=force)
        return parent

    def _plan(
        self, transaction: StoredTransaction, nodes: list[JSONObject], task_ids: Collection[str] | None, *, force: bool
    ) -> None:
        """Decide which tasks run on which nodes. After a failure, a node counts as new."""
        if self.serialization_error is not None:
            self._end(transaction, "error", self.serialization_error)
            return
        transaction.nodes, transaction.selected_tasks = nodes, task_ids
        new_node_ids = transaction.new_node_ids = {str(node["id"]) for node in nodes if node["status"] != "ready"}
        transaction.runnable = {
            (node_id, task["id"])
            for task in self.tasks
            if task["type"] not in {"skipped", "stage"}
            and task["id"] not in self.disabled
            and (task_ids is None or task["id"] in task_ids)
            for node_id in self._resolve(task, nodes)
            if node_id is not None
            and (force or node_id in new_node_ids or task["id"] in _ALWAYS_DUE or (node_id, task["id"]) in self.due)
        }
        if not transaction.is_legacy and self.release.startswith("9.") and not _is_dry_run(transaction):
            _set_statuses(nodes, "deploying")

    def _resolve(self, task: JSONObject, nodes: list[JSONObject]) -> list[str | None]:
        """Return the IDs of the nodes whose graph has a task. A stage belongs to a virtual node without an ID."""
        if task["type"] in {"stage", "group"}:
            return [None] if task["type"] == "stage" else []
        groups = [group for group in self.tasks if group["type"] == "group" and task["id"] in group.get("tasks", ())]
        selectors = [selector for owner in (task, *groups) for selector in owner["roles"]]
        node_ids = [
            str(node["id"])
            for node in nodes
            if any(_is_selected(role, selector) for role in self._list_roles(node) for selector in selectors)
        ]
        return [*node_ids, *([MASTER] if MASTER in selectors else [])]

    def _list_roles(self, node: JSONObject) -> list[str]:
        """Return a node's roles in the graph, where the first controller is the primary one."""
        primary = next((other for other in self.get_nodes() if "controller" in other["roles"]), None)
        return ["primary-controller" if role == "controller" and node is primary else role for role in node["roles"]]

    def _build_row(self, transaction: StoredTransaction, task: JSONObject, node_id: str | None) -> JSONObject:
        row = {key: value for key, value in task.items() if key != "id"}
        row |= {"node_id": node_id, "status": "pending", "time_start": None, "time_end": None, "summary": {}}
        is_left_out = transaction.selected_tasks is not None and task["id"] not in transaction.selected_tasks
        if is_left_out and not self._is_9_0 and task["type"] != "stage":
            row["type"] = "skipped"
        return row | ({"custom": {}} if self.release.startswith("9.") else {})

    # Astute

    def _run(self, transaction: StoredTransaction) -> None:
        if transaction.fields["status"] == "pending":
            transaction.fields |= {"status": "running", "time_start": self.get_time()}
            transaction.rows = [
                self._build_row(transaction, task, node_id)
                for task in self.tasks
                for node_id in self._resolve(task, transaction.nodes)
            ]
            if not _is_dry_run(transaction):
                _set_statuses(transaction.nodes, "deploying")
                self.on_deployment(transaction)
        if transaction.is_noop or not _is_dry_run(transaction):
            for row in transaction.rows:
                # Few roles tolerate a failed node, so Astute finishes only what has started.
                failed_tasks = set() if transaction.is_noop else {task_id for _, task_id in _list_failed(transaction)}
                if row["status"] in {"pending", "running"} and failed_tasks <= {row["task_name"]}:
                    progress = self._average_progress(transaction)
                    for owner in filter(None, (transaction, transaction.parent)):
                        owner.fields["progress"] = progress
                    self._run_task(transaction, row)
                    if row["status"] == "running" or not transaction.is_running:
                        return
        self._finish(transaction)

    def _average_progress(self, transaction: StoredTransaction) -> int:
        """Like Nailgun, average over the environment's nodes, and leave out those that are at 0."""
        totals = Counter(row["node_id"] for row in transaction.rows)
        ended = Counter(row["node_id"] for row in transaction.rows if row["status"] not in {"pending", "running"})
        node_ids = (str(node["id"]) for node in self.get_nodes())
        percentages = [100 * ended[node_id] // totals[node_id] if node_id in totals else 100 for node_id in node_ids]
        counted = list(filter(None, percentages))
        return sum(counted) // len(counted) if counted else 0

    def _run_task(self, transaction: StoredTransaction, row: JSONObject) -> None:
        node_id, task_id = pair = row["node_id"], row["task_name"]
        row["time_start"] = row["time_start"] or self.get_time()
        if pair not in transaction.runnable:
            row |= {"status": "skipped", "time_end": row["time_start"]}
            return
        row["status"] = "running"
        if task_id == self.hold_at:
            return
        # Only 9.0.1 and Deploy Changes try to reach an offline node.
        has_failed = pair in self.failing or any(
            str(node["id"]) == node_id and not node["online"] for node in transaction.nodes
        )
        if not transaction.is_noop:
            self.executed.append(pair)
            has_failed = has_failed or not self._perform_action(node_id, task_id)
        if not transaction.is_noop and not has_failed:
            # Nailgun now believes that the task has seen the current settings: since 9.1, on all nodes.
            settled = {due for due in self.due if due == pair or (due[1] == task_id and not transaction.is_legacy)}
            transaction.settled |= settled
            self.due -= settled
        summary = self._build_summary(task_id, has_failed=has_failed, is_noop=transaction.is_noop)
        row |= {"status": "error" if has_failed else "ready", "time_end": self.get_time(), "summary": summary}

    def _perform_action(self, node_id: str, task_id: str) -> bool:
        """Return whether a task's action succeeded."""
        try:
            if task_id in self.actions:
                self.actions[task_id](node_id)
        except TaskFailedError:
            return False
        except Exception as error:  # a response of 500 would only make the client retry
            self.action_errors.append(error)
            return False
        return True

    def _build_summary(self, task_id: str, *, has_failed: bool, is_noop: bool) -> JSONObject:
        resources = {"failed": int(has_failed), "failed_to_restart": 0}
        if not is_noop:
            return {"status": "stopped", "resources": resources}
        changes = self.noop_reports.get(task_id, [])
        lines = [*changes, ("Puppet", "Finished catalog run in 0.08 seconds")]
        return {
            "status": "stopped",
            "resources": resources | {"out_of_sync": len(changes)},
            "events": {"noop": len(changes)},
            "raw_report": [{"source": source, "message": message} for source, message in lines],
        }

    def _finish(self, transaction: StoredTransaction) -> None:
        for row in transaction.rows if transaction.is_noop else ():
            if row["status"] == "ready" and row["type"] in {"upload_file", "copy_files", "sync"}:
                row |= {"status": "running", "time_end": None, "summary": {}}  # Astute never reports their end.
        if _is_dry_run(transaction):
            # 9.0.1 leaves the environment in the status "deployment".
            if not self._is_9_0 and self.cluster["status"] == "deployment":
                self.cluster["status"] = "operational"
            self._end(transaction, "ready", None)
            return
        failed_pairs = _list_failed(transaction)
        failed_node_ids = {node_id for node_id, _ in failed_pairs}
        unfinished_node_ids = {row["node_id"] for row in transaction.rows if row["status"] == "pending"}
        for node in transaction.nodes:
            node["status"] = (
                "stopped" if MASTER in failed_node_ids or str(node["id"]) in unfinished_node_ids else "ready"
            )
        _set_statuses([node for node in transaction.nodes if str(node["id"]) in failed_node_ids], "error")
        is_complete = all(node["status"] == "ready" for node in self.get_nodes())
        self.cluster["status"] = "operational" if is_complete else "partially_deployed"
        if failed_node_ids - ({MASTER} if self._is_9_0 else set()):
            names = ", ".join(f"Task[{task_id}/{node_id}]" for node_id, task_id in failed_pairs)
            message = f"All nodes are finished. Failed tasks: {names} Stopping the deployment process!"
            if transaction.is_legacy:
                self.cluster["status"], message = "error", f"Deployment has failed. {message}"
            self._end(transaction, "error", message)
            return
        if transaction.is_legacy:
            if self.release.startswith("9."):  # Later masters may use a graph sequence, which leaves the list.
                self.cluster["changes"] = []
            for node in transaction.nodes:
                node |= {"pending_addition": False, "pending_roles": []}
        self._end(transaction, "ready", "Deployment is done. No changes." if transaction.is_legacy else None)

    def _end(self, transaction: StoredTransaction, status: str, message: str | None) -> None:
        for owner in filter(None, (transaction, transaction.parent)):
            owner.fields |= {"status": status, "progress": 100, "message": message, "time_end": self.get_time()}


def _build_error(status: int, message: str) -> Reply:
    return status, {"message": message, "errors": []}


def _is_dry_run(transaction: StoredTransaction) -> bool:
    return bool(transaction.fields["dry_run"] or transaction.fields["name"] == "dry_run_deployment")


def _is_selected(role: str, selector: str) -> bool:
    return bool(re.match(selector.strip("/"), role)) if selector.startswith("/") else selector in {role, "*"}


def _list_failed(transaction: StoredTransaction) -> list[tuple[str, str]]:
    return [(row["node_id"], row["task_name"]) for row in transaction.rows if row["status"] == "error"]


def _set_statuses(nodes: list[JSONObject], status: str) -> None:
    for node in nodes:
        node["status"] = status

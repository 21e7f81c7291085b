"""A cloud that goes through Fuel's life cycle, and knows what is true without asking the product.

Nailgun 9.2 has the following states. The transitions follow what a real master does.

===========  ===================================================================================================
environment  ``new`` (also after a reset), ``deployment``, ``stopped``, ``error``, ``partially_deployed``,
             ``operational``, ``remove``
node         ``discover``, ``provisioning``, ``provisioned``, ``deploying``, ``ready``, ``stopped``, ``removing``,
             ``error`` (of the provisioning or of a task); each online or offline, and pending deletion or not
plugin       enabled or disabled. Nailgun allows a change at any time between deployments.
===========  ===================================================================================================
"""

import os
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from configdb_sync.api.status import export_status
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.overrides.tracking.states import DeploymentState
from configdb_sync.operations.findings.model import FindingKind
from configdb_sync.operations.status.export import StatusExport
from tests.core.deploy.conftest import FuelCloud
from tests.support.clocks import cloud_ticks
from tests.support.cloud import DATA_SOURCES, Cloud
from tests.support.node_services import ServiceNode
from tests.support.transactions import STAGE_TASKS, JSONObject

KEYS = ("workers", "debug", "verbose", "extra")
"""The keys that tests override. They are in the base file, in both files, only in ``globals.yaml``, and in no file."""


@dataclass
class LifeCycle:
    """Fuel's transitions, and the assertions that compare the status with their effects.

    Attributes:
        last_read: The values of ``KEYS`` that each node's tasks last read.
        settled: The values that a complete deployment has read, and whose files and overrides have not changed since.
        edited_ids: The nodes whose files a person has changed since their installation.
        ever_edited_ids: Like ``edited_ids``, but including earlier installations.
        reinstalled_ids: The deployed nodes that were provisioned again without a reset.
    """

    fuel: FuelCloud
    last_read: dict[int, dict[str, Any]] = field(default_factory=dict)
    settled: dict[int, dict[str, Any]] = field(default_factory=dict)
    edited_ids: set[int] = field(default_factory=set)
    ever_edited_ids: set[int] = field(default_factory=set)
    reinstalled_ids: set[int] = field(default_factory=set)

    def __post_init__(self) -> None:
        actions = self.fuel.engine.actions
        # As in Fuel's graph, this task precedes the stages.
        self.fuel.engine.tasks.sort(key=lambda task: task["id"] != "pre_hiera_config")
        actions["pre_hiera_config"] = lambda _: None
        actions["upload_configuration"] = partial(self._write_file, "astute", self._upload)
        actions["globals"] = partial(self._write_file, "globals", self._compute_globals)
        actions["create_resources"] = self._read_keys
        self.fuel.nailgun.set_plugin(is_enabled=True)
        self.deploy(force=True)

    @property
    def cloud(self) -> Cloud:
        return self.fuel.cloud

    @property
    def nodes(self) -> list[JSONObject]:
        return self.fuel.nailgun.nodes

    def look_up(self, node_id: int) -> dict[str, Any]:
        """Return the values of ``KEYS`` that Hiera finds in a node's files."""
        files = [self.cloud.read(node_id, source) for source in DATA_SOURCES]
        return {key: next((file[key] for file in files if key in file), None) for key in KEYS}

    # Fuel

    def add_node(self, role: str = "compute") -> int:
        """Add a discovered node to the environment, and return its ID."""
        node_id = self.fuel.add_new_node(role)
        self._erase(node_id)
        self.nodes[-1].update(status="discover", pending_addition=True)
        return node_id

    def delete_node(self, node: JSONObject) -> None:
        self.cloud.remove_node(node["id"])
        self.nodes.remove(node)
        self.fuel.engine.add_transaction("node_deletion")

    def reset(self) -> None:
        """Press Reset Environment. An offline node keeps its files until it is provisioned again."""
        self.fuel.engine.reset()
        self.reinstalled_ids.clear()
        for node in self.nodes:
            self._erase(node["id"], keeps_files=not node["online"])

    def provision(self, nodes: list[JSONObject], status: str = "provisioned") -> None:
        """Install the operating system on nodes. See ``TransactionEngine.provision``."""
        self.reinstalled_ids |= {node["id"] for node in nodes if not _is_erased(node)}
        self.fuel.engine.provision(nodes, status)
        for node in nodes:
            self._erase(node["id"])

    def deploy(self, *, force: bool = False, stop_at: str | None = None, fail_at: str | None = None) -> None:
        """Press Deploy Changes. It can be stopped when it reaches a task, or a task can fail on the last node."""
        engine = self.fuel.engine
        if new_nodes := [node for node in self.nodes if _needs_provisioning(node)]:
            self.provision(new_nodes)
        engine.hold_at = STAGE_TASKS.get(stop_at or "", stop_at)
        engine.failing = {(str(self.nodes[-1]["id"]), fail_at)} if fail_at else set()
        engine.executed.clear()
        empty_ids = {node["id"] for node in self.nodes if not self.cloud.path(node["id"], "globals").exists()}
        if engine.disabled:
            # No stage sees the reinstalled nodes, so only a check before this deployment can explain their lost files.
            self.edited_ids |= self.ever_edited_ids
        transaction = engine.transactions[engine.deploy_changes(force=force)]
        if transaction.is_running:
            engine.stop()
        elif transaction.fields["status"] == "ready" and not engine.disabled:
            complete_ids = empty_ids | {int(node_id) for node_id, task in engine.executed if task == "pre_hiera_config"}
            self.settled |= {node_id: dict(self.last_read[node_id]) for node_id in complete_ids}
        for row in (row for child in engine.transactions.values() if child.parent is transaction for row in child.rows):
            # Nobody can know whether a task that did not finish has written its file.
            if row["task_name"] in {"upload_configuration", "globals"} and row["status"] in {"running", "error"}:
                self.settled = {key: values for key, values in self.settled.items() if str(key) != row["node_id"]}
        engine.hold_at, engine.failing = None, set()
        self.note_changed_files()

    def note_changed_files(self) -> None:
        """Forget the ``settled`` values that are no longer in the files. Call this after anything that writes files."""
        for node_id, values in self.settled.items():
            current_values = self.look_up(node_id)
            self.settled[node_id] = {key: value for key, value in values.items() if current_values[key] == value}

    def add_file_by_hand(self, node_id: int) -> None:
        self.cloud.write(node_id, "override/node", {"local": next(cloud_ticks)})
        self._set_modification_time(node_id, "override/node")
        self.edited_ids.add(node_id)
        self.ever_edited_ids.add(node_id)

    def _erase(self, node_id: int, *, keeps_files: bool = False) -> None:
        if not keeps_files:
            self.cloud.remove_node(node_id)
            (self.cloud.root / f"node-{node_id}/etc").mkdir(parents=True)
        self.fuel.bus.nodes[str(node_id)] = ServiceNode()
        self.last_read.pop(node_id, None)
        self.settled.pop(node_id, None)
        self.edited_ids.discard(node_id)

    def _write_file(self, source: str, write: Callable[[int], None], node_id: str) -> None:
        if node_id != "master":
            write(int(node_id))
            self._set_modification_time(int(node_id), source)

    def _set_modification_time(self, node_id: int, source: str) -> None:
        now = next(cloud_ticks)
        os.utime(self.cloud.path(node_id, source), (now, now))

    def _upload(self, node_id: int) -> None:
        if self.cloud.path(node_id).exists():
            self.cloud.rewrite(node_id)
        else:
            (role,) = self.fuel.nailgun.get_node(str(node_id))["roles"]
            self.fuel.provision(node_id, role)

    def _compute_globals(self, node_id: int) -> None:
        self.cloud.write(node_id, "globals", {"debug": self.cloud.read(node_id)["debug"], "verbose": False})

    def _read_keys(self, node_id: str) -> None:
        self.last_read[int(node_id)] = self.look_up(int(node_id))

    # Assertions

    def export_status(self) -> StatusExport:
        return export_status(self.cloud.env.session, self.cloud.environment_id)

    def assert_keys_are_true(self, *, has_read_files: bool = True) -> None:
        """A deployed key is what the node last read, and no complete deployment has read a key that is not deployed."""
        for node_id, entry in self.export_status().deployments[self.cloud.environment_id].iter_keys():
            key, number = format_key(entry.key), int(node_id)
            assert not _is_erased(self.fuel.nailgun.get_node(node_id)), (node_id, entry)
            if not has_read_files and number in self.reinstalled_ids and number not in self.last_read:
                continue  # Nailgun does not say which nodes a past transaction has provisioned.
            if entry.state is DeploymentState.DEPLOYED:
                assert self.last_read[number][key] == self._read_effective(number)[key], (node_id, entry)
            elif not entry.is_removed:
                assert key not in self.settled.get(number, ()), (node_id, entry)

    def assert_files_are_true(self) -> None:
        """After a sync or a watch, the status and the findings must describe the files that exist."""
        export = self.export_status()
        (environment,) = export.environments
        details = environment.status_details or ""
        online_ids = [node["id"] for node in self.nodes if node["online"] and not node["pending_deletion"]]
        deployed_ids = [node_id for node_id in online_ids if self.cloud.path(node_id, "globals").exists()]
        deployed_ids = [node_id for node_id in deployed_ids if not _is_erased(self.fuel.nailgun.get_node(str(node_id)))]
        unchecked_count = len(self.nodes) - len(online_ids)
        assert environment.nodes.count <= len(deployed_ids) + unchecked_count, details
        if not deployed_ids and not unchecked_count:
            assert (environment.status, "waiting for a deployment" in details) in {(None, True), ("ERROR", True)}
        if environment.status in {"ACTIVE", None}:
            assert environment.nodes.count >= len(deployed_ids), details
            for node_id in deployed_ids:
                for source in DATA_SOURCES:
                    assert self.cloud.read(node_id, source) == self.cloud.read_effective(node_id, source), details
        for finding in export.findings:
            assert finding.node is None or int(finding.node) in deployed_ids or int(finding.node) not in online_ids
            assert finding.kind is not FindingKind.DRIFT or int(finding.node or 0) in self.edited_ids, finding
        assert environment.status != "ERROR" or self.fuel.engine.disabled, details

    def _read_effective(self, node_id: int) -> dict[str, Any]:
        documents = [self.cloud.read_effective(node_id, source) for source in DATA_SOURCES]
        return {key: next((document[key] for document in documents if key in document), None) for key in KEYS}


def _is_erased(node: JSONObject) -> bool:
    return node["status"] == "provisioned" or _needs_provisioning(node)


def _needs_provisioning(node: JSONObject) -> bool:
    return node["status"] == "discover" or (node["status"], node.get("error_type")) == ("error", "provision")

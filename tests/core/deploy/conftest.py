"""A cloud whose fake Nailgun runs tasks that read the nodes' files, and manage services, as Fuel's manifests do."""

from collections.abc import Collection, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
import yaml
from werkzeug.wrappers import Request

from configdb_sync.api import Environment, Report, RolloutListener, RolloutReport, TransactionResult
from configdb_sync.api.wiring import sources
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.keys import OPTION_PARAMETERS
from configdb_sync.basics.hiera.option_files import OPTION_PATHS
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.errors import ConfigDBSyncError
from tests.core.deploy.memory_cloud import MemoryCloud, open_memory_cloud
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine
from tests.support.manifests import build_puppet_task, write_files
from tests.support.nailgun import Nailgun, create_nailgun, serve_in_process
from tests.support.node_services import TYPES_BY_ROLE, ServiceBus, ServiceNode
from tests.support.transactions import STAGE_TASKS, TaskFailedError, TransactionEngine

RELEASES = ("9.0.1", "9.2", "newton")
OLD_PASSWORD, NEW_PASSWORD = "old-Neutron-pw-1", "new-Neutron-pw-2"
PASSWORD_KEY = "quantum_settings.database.passwd"
NOVA = "nova-compute"
NEW_OPTION, MANAGED_OPTION = "DEFAULT/instance_build_timeout", "DEFAULT/workers"

_CONTROLLERS, _COMPUTES, _ALL = ("primary-controller", "controller"), ("compute",), ("/.*/",)
_NOVA_CONDITION = "changedAny($.configuration, $.debug, $.get('workers', 2))"
TASKS: dict[str, tuple[tuple[str, ...], str | None, list[str]]] = {
    "pre_hiera_config": (_ALL, "$.uid in added($.nodes).uid", []),
    "globals": (_ALL, "changed($)", ["debug", "quantum_settings"]),
    "logging": (_ALL, "changedAny($.debug, $.syslog)", ["debug"]),
    "neutron-db": (_CONTROLLERS, "changed($.quantum_settings)", ["quantum_settings"]),
    "neutron-server": (_CONTROLLERS, "changed($.quantum_settings)", ["neutron_config"]),
    "neutron-agent": (_COMPUTES, "changed($.quantum_settings)", ["neutron_config"]),
    # The pair of real Fuel: the first stops Nova, and the second, which reads no key, starts it.
    "top-role-compute": (_COMPUTES, _NOVA_CONDITION, ["debug", "workers", "use_cow_images", "configuration"]),
    "enable_nova_compute_service": (_COMPUTES, _NOVA_CONDITION, []),
    "ceilometer-compute": (_COMPUTES, "$.ceilometer.enabled and changed($.ceilometer)", ["workers"]),
    "ntp-server": (_CONTROLLERS, "changed($.external_ntp)", ["external_ntp"]),
    "create_resources": (_ALL, None, ["configuration"]),
    "update_hosts": (_ALL, "changed($.network_metadata)", []),
}
"""The roles, the condition and the keys of each task, in the order in which they run."""


def on_all_releases(*, default: str) -> pytest.MarkDecorator:
    """Run a test on each release. All but one are long tests."""
    releases = [pytest.param(release, marks=() if release == default else pytest.mark.long) for release in RELEASES]
    return pytest.mark.parametrize("release", releases)


def format_option_key(title: str) -> str:
    return f"nova.conf:{title}"


class Interrupter(RolloutListener):
    def on_progress(self, transaction: TransactionResult) -> None:
        del transaction
        raise KeyboardInterrupt


@dataclass
class FuelCloud:
    """The first ``controller_count`` nodes are controllers, and the others are computes.

    Attributes:
        seen: What each (node, task) last read.
        stage_reports: The reports of the plugin's stages, in order.
    """

    cloud: Cloud
    nailgun: Nailgun
    modules: Path
    bus: ServiceBus = field(default_factory=ServiceBus)
    seen: dict[tuple[str, str], dict[str, Any]] = field(default_factory=dict)
    stage_reports: list[Report] = field(default_factory=list)

    @property
    def env(self) -> Environment:
        return self.cloud.env

    @property
    def engine(self) -> TransactionEngine:
        return self.nailgun.engine

    def get_node(self, node_id: int | str) -> ServiceNode:
        """Return a node's services."""
        return self.bus.nodes[str(node_id)]

    def read_nova(self, node_id: int) -> dict[str, Any]:
        """Return the options with which Nova runs. It must run."""
        return self.get_node(node_id).processes[NOVA].options

    def read_configuration(self, node_id: int) -> Any:
        """Return what ``hiera_hash('configuration')`` gives on a node."""
        lower, higher = (
            self.cloud.read(node_id, name).get("configuration", {}) for name in ("astute", "override/node")
        )
        return {name: lower.get(name, {}) | higher.get(name, {}) for name in lower | higher}

    def add_node(self, node_id: int, role: str = "compute") -> None:
        """Create the files and services of a deployed node."""
        self.provision(node_id, role)
        self.run_task("globals", str(node_id))
        self.install(node_id, TYPES_BY_ROLE[role.removeprefix("primary-")])
        for task in ("top-role-compute", "enable_nova_compute_service") if role == "compute" else ():
            self.run_task(task, str(node_id))

    def add_new_node(self, role: str) -> int:
        """Add a node that Fuel has provisioned, and return its ID. It gets its packages after the stage ``main``."""
        node_id = max(node["id"] for node in self.nailgun.nodes) + 1
        (node,) = create_nailgun("9.2", self.cloud.environment_id, {node_id: [role]}).nodes
        self.nailgun.nodes.append(node | {"status": "provisioned"})
        self.provision(node_id, role)
        return int(node_id)

    def provision(self, node_id: int, role: str) -> None:
        """Create the files and services of a node on which no task has run."""
        neutron = {"database": {"passwd": OLD_PASSWORD}}
        self.cloud.add_node(node_id, role, debug=False, external_ntp="a", use_cow_images=True, quantum_settings=neutron)
        node = self.get_node(node_id)
        node.option_types = frozenset()
        node.start("ssh")

    def install(self, node_id: int, option_types: Collection[str]) -> None:
        """Create the services' files of some resource types, as their packages do."""
        self.get_node(node_id).option_types |= frozenset(option_types)
        write_files(self.cloud.root / f"node-{node_id}", {OPTION_PATHS[name].lstrip("/"): "" for name in option_types})

    def add_task(
        self, task_id: str, roles: tuple[str, ...], condition: str | None, manifest: str, **fields: Any
    ) -> None:
        """Add a Puppet task to the modules and to Nailgun, or replace it."""
        task = build_puppet_task(
            task_id, roles, **fields, **({"condition": {"yaql_exp": condition}} if condition else {})
        )
        write_files(self.modules, {f"{task_id}/tasks.yaml": yaml.safe_dump([task]), f"site/{task_id}.pp": manifest})
        self.engine.load_tasks(self.modules / task_id)

    def remove_task(self, task_id: str) -> None:
        """Take a task out of Nailgun's graph."""
        self.engine.tasks[:] = [task for task in self.engine.tasks if task["id"] != task_id]

    def deploy(self, **options: Any) -> RolloutReport:
        """Run a rollout, which must succeed."""
        report = self.env.deploy(**options)
        assert report.exit_code == 0, (report.problems, report.undeployed, report.notes)
        return report

    def run_by_hand(self, node_id: str, *tasks: str, force: bool = False) -> None:
        """Do what ``fuel node --node ID --tasks TASK...`` does."""
        query = {"nodes": node_id, "force": str(int(force))}
        self.engine.start_tasks(Request.from_values(method="PUT", query_string=query, json=list(tasks)))
        self.engine.advance()

    def pop_executed(self) -> dict[str, list[str]]:
        """Return, by node ID, the tasks that have run on the nodes since the last call."""
        tasks_by_node: dict[str, list[str]] = {}
        for node_id, task in self.engine.executed:
            if node_id != "master":
                tasks_by_node.setdefault(node_id, []).append(task)
        self.engine.executed.clear()
        return tasks_by_node

    def list_batches(self) -> list[str]:
        """Return the nodes of each request to run tasks, such as ``2,3``."""
        return [query.partition("&")[0].removeprefix("nodes=") for query, _ in self.engine.starts]

    def interrupt_noop_run(self) -> None:
        """Interrupt ``deploy --noop``, so that its batch stays in the journal after Fuel has finished it."""
        interruption = mock.patch.object(FuelTransactions, "follow", side_effect=KeyboardInterrupt)
        with interruption, pytest.raises(KeyboardInterrupt):
            self.env.deploy(noop=True)
        self.engine.advance()

    def list_remaining(self) -> list[str]:
        """Return the nodes that another rollout would deploy."""
        return list(self.env.plan_rollout().keys)

    def run_stage(self, stage: Stage, _node_id: str) -> None:
        """Run a stage. Like a tolerated failure, a problem does not fail the task."""
        self.stage_reports.append(self.env.sync(stage=stage))
        if stage is Stage.POST:
            with suppress(ConfigDBSyncError):  # It runs in the background, so Fuel never sees its outcome.
                self.env.finish_new_nodes()

    def run_task(self, task: str, node_id: str) -> None:
        """Do on a node what one of ``TASKS`` does."""
        astute, node = self.cloud.read(int(node_id)), self.get_node(node_id)
        if task == "globals":
            derived = {"debug": astute["debug"], "neutron_config": astute["quantum_settings"]}
            self.cloud.write(int(node_id), "globals", derived)
            return
        data = astute | self.cloud.read(int(node_id), "globals") | self.cloud.read(int(node_id), "override/node")
        self.seen[node_id, task] = {key: data.get(key) for key in TASKS[task][2]}
        resources = data.get("configuration", {}).get("nova_config", {})
        options = {title: parameters.get("value") for title, parameters in resources.items()}
        if task == "logging":  # It is the first task after the stage `main`, and stands for all that install packages.
            self.install(int(node_id), TYPES_BY_ROLE.get(astute["role"].removeprefix("primary-"), ()))
        elif task == "create_resources" and not all(map(node.has_directory, data.get("configuration", {}))):
            raise TaskFailedError
        elif task == "top-role-compute":
            managed = {"DEFAULT/debug": data["debug"], MANAGED_OPTION: data["workers"]}
            node.write_options({title: options.get(title, value) for title, value in managed.items()})
            node.stop(NOVA)
        elif task == "enable_nova_compute_service":
            node.start(NOVA)
        elif task == "create_resources" and all(set(entry) <= {*OPTION_PARAMETERS} for entry in resources.values()):
            # Puppet skips all of them if one is invalid, and still succeeds.
            node.write_options(options)


@contextmanager
def open_fuel_cloud(directory: Path, cli: CommandLine, release: str, node_roles: Sequence[str]) -> Iterator[FuelCloud]:
    """Yield a deployed and synced cloud with a node for each role. The first node is the primary controller."""
    modules = directory / "modules"
    cloud = Cloud(directory / "trees", cli, {**DEFAULT_SETTINGS, "manifests": str(modules)})
    roles = {node_id: [role] for node_id, role in enumerate(node_roles, start=1)}
    fuel = FuelCloud(cloud, create_nailgun(release, cloud.environment_id, roles), modules)
    for task, (task_roles, condition, keys) in TASKS.items():
        fuel.add_task(task, task_roles, condition, "".join(f"$_ = hiera('{key}')\n" for key in keys))
    fuel.engine.actions = {
        **{task: partial(fuel.run_task, task) for task in TASKS},
        **{STAGE_TASKS[stage.value]: partial(fuel.run_stage, stage) for stage in Stage},
        "upload_configuration": lambda node_id: node_id == "master" or cloud.rewrite(int(node_id)),
    }
    for node_id, (role,) in roles.items():
        fuel.add_node(node_id, role if node_id > 1 else "primary-controller")
    with pytest.MonkeyPatch.context() as patch, serve_in_process(fuel.nailgun) as url, closing(cloud):
        # Health checks advance the test's clock, while the lock is renewed in real time.
        patch.setattr("configdb_sync.infrastructure.store.lease.LEASE_SECONDS", 3600)
        # Nova is the only daemon that these nodes' tasks start.
        patch.setattr(
            "configdb_sync.core.deploy.prepare.service_starts.STARTED_DAEMONS", {"compute": {"nova_config": (NOVA,)}}
        )
        patch.setattr(type(sources.get_provider(cloud.root)), "get_services", lambda *_: fuel.bus.services)
        cloud.settings["nailgun"] = url
        cloud.sync()
        yield fuel


@pytest.fixture
def release() -> str:
    return "9.2"


@pytest.fixture
def node_count() -> int:
    return 3


@pytest.fixture
def controller_count() -> int:
    return 1


@pytest.fixture
def fuel(
    release: str,
    node_count: int,
    controller_count: int,
    cli: CommandLine,
    tmp_path: Path,
) -> Iterator[FuelCloud]:
    roles = ["controller" if number < controller_count else "compute" for number in range(node_count)]
    with open_fuel_cloud(tmp_path, cli, release, roles) as fuel:
        yield fuel


@pytest.fixture
def computes(tmp_path: Path) -> Iterator[MemoryCloud]:
    """Three computes for a fast test. A change of all goes to node 1 alone, and then to the other two."""
    with open_memory_cloud(tmp_path, "compute") as cloud:
        yield cloud


@pytest.fixture
def controllers(tmp_path: Path) -> Iterator[MemoryCloud]:
    """Three controllers for a fast test."""
    with open_memory_cloud(tmp_path, "controller") as cloud:
        yield cloud

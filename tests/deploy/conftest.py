"""A cloud whose fake Nailgun runs tasks that read the nodes' files as Fuel's manifests do."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from werkzeug.wrappers import Request

from configdb_sync.api import DeploymentReport, Environment
from configdb_sync.sync.run_options import Stage
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine
from tests.support.manifests import write_modules
from tests.support.nailgun import Nailgun, create_nailgun, serve_with_login
from tests.support.transactions import STAGE_TASKS, TransactionEngine

RELEASES = ("9.0.1", "9.2", "newton")
OLD_PASSWORD, NEW_PASSWORD = "old-Neutron-pw-1", "new-Neutron-pw-2"
PASSWORD_KEY = "quantum_settings.database.passwd"

KEYS_BY_TASK = {
    "globals": ["debug", "quantum_settings"],
    "logging": ["debug"],
    "neutron-db": ["quantum_settings"],
    "neutron-server": ["neutron_config"],
    "neutron-agent": ["neutron_config"],
    "top-role-compute": ["debug", "workers"],
    "ceilometer-compute": ["workers"],
    "ntp-server": ["external_ntp"],
}
ROLES_BY_TASK = {
    **dict.fromkeys(("neutron-db", "neutron-server", "ntp-server"), ("primary-controller",)),
    **dict.fromkeys(("neutron-agent", "top-role-compute", "ceilometer-compute"), ("compute",)),
}


@dataclass
class FuelCloud:
    """Node 1 is the controller, 2 and 3 are computes. ``services`` has what each (node, task) last read."""

    cloud: Cloud
    nailgun: Nailgun
    services: dict[tuple[str, str], dict[str, Any]] = field(default_factory=dict)

    @property
    def env(self) -> Environment:
        return self.cloud.env

    @property
    def engine(self) -> TransactionEngine:
        return self.nailgun.engine

    def deploy(self, **options: Any) -> DeploymentReport:
        """Run a deployment, which must succeed."""
        report = self.env.deploy(**options)
        assert report.exit_code == 0, report.problems
        return report

    def run_by_hand(self, node_id: str, task: str) -> None:
        """Do what ``fuel node --node ID --tasks TASK`` does. Fuel skips the task unless its own data has changed."""
        self.engine.start_tasks(Request.from_values(method="PUT", query_string={"nodes": node_id}, json=[task]))
        self.engine.advance()

    def pop_executed(self) -> list[tuple[str, str]]:
        """Return the tasks that have run on the nodes since the last call."""
        executed = [(node_id, task) for node_id, task in self.engine.executed if node_id != "master"]
        self.engine.executed.clear()
        return executed

    def list_remaining(self) -> list[tuple[str, str]]:
        """Return the tasks that another deployment would run."""
        return sorted(self.env.plan_deployment().node_tasks)

    def run_globals(self, node_id: str) -> None:
        astute = self.cloud.read(int(node_id))
        self.cloud.write(
            int(node_id), "globals", {"debug": astute["debug"], "neutron_config": astute["quantum_settings"]}
        )

    def run_reader(self, task: str, node_id: str) -> None:
        data: dict[str, Any] = {}
        for source in ("astute", "globals", "override/node"):
            data |= self.cloud.read(int(node_id), source)
        self.services[node_id, task] = {key: data.get(key) for key in KEYS_BY_TASK[task]}


@pytest.fixture
def release() -> str:
    return "9.2"


@pytest.fixture
def fuel(release: str, cli: CommandLine, tmp_path: Path) -> Iterator[FuelCloud]:
    manifests = {task: "".join(f"$_ = hiera('{key}')\n" for key in keys) for task, keys in KEYS_BY_TASK.items()}
    modules = write_modules(tmp_path / "modules", manifests, roles=ROLES_BY_TASK)
    cloud = Cloud(tmp_path / "trees", cli, {**DEFAULT_SETTINGS, "manifests": str(modules)})
    nailgun = create_nailgun(release, cloud.environment_id, {1: ["controller"], 2: ["compute"], 3: ["compute"]})
    fuel = FuelCloud(cloud, nailgun)
    fuel.engine.load_tasks(modules)
    fuel.engine.actions = {task: partial(fuel.run_reader, task) for task in KEYS_BY_TASK}
    fuel.engine.actions["globals"] = fuel.run_globals
    fuel.engine.actions[STAGE_TASKS["main"]] = lambda _: cloud.sync(stage=Stage.MAIN)
    for node_id, role in {1: "primary-controller", 2: "compute", 3: "compute"}.items():
        neutron = {"database": {"passwd": OLD_PASSWORD}}
        cloud.add_node(node_id, role, debug=False, external_ntp="a", quantum_settings=neutron)
        fuel.run_globals(str(node_id))
    with serve_with_login(nailgun) as url:
        cloud.settings["nailgun"] = url
        cloud.sync()
        yield fuel
    cloud.close()

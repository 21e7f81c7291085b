"""Fuel's deployments on a ``Cloud``, with the tasks that compute files.

The behavior is that of Fuel 9.2. The upload and ``globals`` are skipped unless a node's settings have changed, and
``globals`` reads only the base file. A plugin's task runs in every deployment, sees its own earlier file, and is not
ordered with the stages ``main`` and ``post``.
"""

import re
from collections.abc import Callable, Collection, Iterator
from contextlib import closing, contextmanager
from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any

from configdb_sync.operations.findings.model import Finding
from configdb_sync.operations.findings.store import FindingStore
from tests.support.cloud import Cloud
from tests.support.command_line import Result
from tests.support.nailgun import Nailgun, create_nailgun, serve_in_process

COMPUTED, COPIED = "plugins/computed", "plugins/copied"
HIERARCHY = (COMPUTED, COPIED, "override/node", "globals", "astute")
STAGES = ("pre", "main", "post")
PASSWORD, FIRST_PASSWORD = "nova.db_password", "first-Secret"
OFFLINE_ID = 9
SETTINGS = {
    "storage": {"size": "small", "lvm": False},
    "nova": {"db_password": FIRST_PASSWORD, "port": 1},
    "example": {"mode": "local", "is_full": True},
}


def format_url(password: str) -> str:
    return f"mysql://nova:{password}@db/nova"


def compute_globals(astute: dict[str, Any]) -> dict[str, Any]:
    url = format_url(astute["nova"]["db_password"])
    storage = astute["storage"]
    return {"storage": storage, "nova": astute["nova"], "manage_volumes": storage["lvm"], "sql_connection": url}


def compute_plugin_values(settings: dict[str, Any]) -> dict[str, Any]:
    """Return the five keys of a plugin's file, or two unless ``example.is_full``."""
    values = {"endpoint": f"{settings['example']['mode']}.example", "url": format_url(settings["nova"]["db_password"])}
    return values | (
        {"host": "a", "port": 1, "limits": {"low": 1, "high": 2}} if settings["example"]["is_full"] else {}
    )


def run_computing_plugin(fuel: Fuel, node_id: int) -> None:
    settings = {key: fuel.look_up(node_id, key) for key in SETTINGS}
    fuel.cloud.write(node_id, COMPUTED, compute_plugin_values(settings))


def run_copying_plugin(fuel: Fuel, node_id: int) -> None:
    fuel.cloud.write(node_id, COPIED, {"storage": fuel.look_up(node_id, "storage")})


def run_dumping_plugin(fuel: Fuel, node_id: int) -> None:
    for source in (COMPUTED, COPIED, "globals", "astute"):
        if fuel.cloud.path(node_id, source).exists():
            fuel.cloud.load_and_dump(node_id, source)


@dataclass
class Fuel:
    """Deploys the online nodes of a cloud. ``plugins`` has each plugin's task, with the stage that it follows."""

    cloud: Cloud
    nailgun: Nailgun
    settings: dict[str, Any] = field(default_factory=lambda: deepcopy(SETTINGS))
    plugins: dict[Callable[[Fuel, int], object], str] = field(default_factory=dict)
    node_ids: list[int] = field(default_factory=list)
    deployed_settings: dict[int, dict[str, Any]] = field(default_factory=dict)

    def add_node(self, role: str = "compute") -> int:
        """Add a provisioned node, and return its ID."""
        node_id = len(self.node_ids) + 1
        self.node_ids.append(node_id)
        self.cloud.add_node(node_id, role, **self.settings)
        self.nailgun.nodes += create_nailgun("9.0.1", self.cloud.environment_id, {node_id: [role]}).nodes
        self.nailgun.deployment.append(self.cloud.read(node_id))
        return node_id

    def save(self, key: str, value: Any) -> None:
        """Change a setting such as ``storage.size`` in Nailgun."""
        block, name = key.split(".")
        self.settings.setdefault(block, {})[name] = value
        for node_id in self.node_ids:
            self.nailgun.get_deployment_data(str(node_id)).update(deepcopy(self.settings))

    def look_up(self, node_id: int, key: str) -> Any:
        """Return what Hiera's first match gives for a key such as ``storage`` or ``storage.size``, or None."""
        block, _, name = key.partition(".")
        files = (self.cloud.read(node_id, source) for source in HIERARCHY)
        value = next((file[block] for file in files if block in file), None)
        return value.get(name) if name and value else value

    def look_up_all(self, key: str) -> set[Any]:
        """Return the distinct values of a key on all nodes."""
        return {self.look_up(node_id, key) for node_id in self.node_ids}

    def run_stage(self, stage: str, *arguments: object) -> Result:
        """Run a stage under a policy that tolerates nothing."""
        policy = ("--failure-policy", "deploying,ready,configdb,post")
        return self.cloud.cli("sync", "--from", self.cloud.root, "--stage", stage, *policy, *arguments)

    def deploy(
        self, node_ids: Collection[int] = (), *, force: bool = False, run_stage: Callable[[str], Result] | None = None
    ) -> None:
        """Deploy these nodes, or all. Every stage must succeed."""
        node_ids = node_ids or self.node_ids
        changed_ids = [node_id for node_id in node_ids if force or self.deployed_settings.get(node_id) != self.settings]
        for node_id in node_ids:
            self.nailgun.get_node(str(node_id))["status"] = "deploying"
        for node_id in changed_ids:
            self.cloud.rewrite(node_id, **self.settings)
            self.deployed_settings[node_id] = deepcopy(self.settings)
        for stage in STAGES:
            result = (run_stage or self.run_stage)(stage)
            assert result.code == 0, result.out
            for node_id in node_ids:
                if stage == "pre" and node_id in changed_ids:
                    self.cloud.write(node_id, "globals", compute_globals(self.cloud.read(node_id)))
                for run_task, previous_stage in self.plugins.items():
                    if previous_stage == stage:
                        run_task(self, node_id)
        self.nailgun.set_all_statuses("ready")

    def list_findings(self, *kinds: str) -> list[Finding]:
        """Return the open findings of these kinds, or all, without running the watch."""
        with closing(self.cloud.env.session.open_database()) as database:
            findings = FindingStore(database, self.cloud.clock).list_open(self.cloud.environment_id)
        return [finding for finding in findings if finding.kind in kinds or not kinds]

    def follow_advice(self, finding: Finding, containing: str = "") -> None:
        """Run the commands that a finding names, or only those that contain a text."""
        commands = [text for text in re.findall(r"`configdb-sync (.*?)`", finding.text) if containing in text]
        assert commands, finding.text
        for command in commands:
            result = self.cloud.cli(*command.split())
            assert result.code == 0, result.out + result.err


@contextmanager
def open_fuel(cloud: Cloud, *roles: str) -> Iterator[Fuel]:
    """Yield a Fuel with an offline node, and an undeployed node for each role."""
    nailgun = create_nailgun("9.0.1", cloud.environment_id, {OFFLINE_ID: ["compute"]})
    nailgun.get_node(str(OFFLINE_ID))["online"] = False
    nailgun.deployment = [{"uid": str(OFFLINE_ID)}]
    fuel = Fuel(cloud, nailgun)
    for role in roles:
        fuel.add_node(role)
    with serve_in_process(nailgun) as url:
        cloud.settings["nailgun"] = url
        yield fuel

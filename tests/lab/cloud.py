"""The cloud that ``script/lab`` runs: the nodes of ``examples/small-cloud`` on a real message bus.

Each node is a ``Container``, so its ``/etc`` exists only in memory, and the kernel ends its processes when this one
ends. The master is a directory with a settings file, a state and a few commands.
"""

import shlex
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import yaml

from tests.fuel.nodes.containers import Container, run_container
from tests.fuel.nodes.small_services import start_job
from tests.lab.example_nodes import PROJECT, ExampleNode
from tests.lab.laboratory import Laboratory, run_laboratory
from tests.lab.nodes import build_mcollective_command, configure_daemon
from tests.lab.processes import PATH, Program
from tests.support.nailgun import Nailgun, create_nailgun, serve_nailgun
from tests.support.transactions import MASTER, STAGE_TASKS, TaskFailedError

ENVIRONMENT_ID = 1
ROLES_BY_NODE = {"1": "controller", "2": "compute", "3": "compute"}
MODULES = PROJECT / "examples/modules"
TASK = PROJECT / "deployment_scripts/upload_data_to_configdb"

DESCRIPTION = """\
The example cloud is running: node 1 is a controller, and nodes 2 and 3 are compute nodes.
  Real:       configdb-sync, its ConfigDB, RabbitMQ, and on each node an MCollective daemon,
              the Hiera files, nova.conf, and Mitaka's oslo.config on Python 2.7.
  Simulated:  Fuel (Nailgun, Astute, Puppet and its MCollective agents), Upstart and Nova.
              Nova is a small daemon that reads five options, and crashes on an unknown driver."""

_ACTIVATE = """\
# Source this file to make a shell the lab's Fuel master.
# Variables that were meant for a real cloud would take precedence over the lab's settings.
for name in $(env | sed -nE 's/^((CONFIGDB_SYNC|OS)_[A-Za-z0-9_]*)=.*/\\1/p'); do unset "$name"; done
export CONFIGDB_SYNC_SETTINGS={directory}/settings.yaml
export PATH="{directory}/bin:$PATH"
export no_proxy="127.0.0.1,${{no_proxy:-${{NO_PROXY:-}}}}"
PS1="(lab) ${{PS1:-}}"
"""
# The program /run/bin/enter exists only on a node. If the lab was killed and another process has a node's ID by now,
# the command therefore fails, and does not run on the host.
_ON_NODE = """\
case ${{1:-}} in
{cases}
*) echo "usage: on-node {node_ids} [COMMAND...]" >&2; exit 2 ;;
esac
shift
exec $enter /run/bin/enter "${{@:-bash}}"
"""


@dataclass(frozen=True)
class LabCloud:
    """The running nodes by ID, and the ``directory`` that has the master's settings, state and commands."""

    directory: Path
    nodes: Mapping[str, ExampleNode]
    nailgun: Nailgun

    @property
    def activate_script(self) -> Path:
        """The file that a shell sources in order to use the lab."""
        return self.directory / "activate"

    def wrap_command(self, command: str) -> list[str]:
        """Return a command line that runs a simple shell command in the same environment as a user's."""
        return ["setpriv", "--pdeathsig", "KILL", "sh", "-c", f". {self.activate_script}; exec {command}"]

    def run_stage(self, stage: str, _node_id: str) -> None:
        """Run one of the plugin's tasks, as Astute would, and log its output. Raises ``TaskFailedError``."""
        command = self.wrap_command(f"{TASK.name} --stage {stage} --env {ENVIRONMENT_ID}")
        process = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        with (self.directory / "puppet.log").open("a") as log:
            log.write(process.stdout + process.stderr)
        if process.returncode:
            sys.stderr.write(process.stdout + process.stderr)
            raise TaskFailedError

    def configure_master(self, lab: Laboratory) -> None:
        """Write the settings, the activation script and the commands."""
        settings = {
            "state": str(self.directory / "state"),
            "env": ENVIRONMENT_ID,
            "mco_config": str(lab.config),
            "manifests": str(MODULES),
            "nailgun": self.nailgun.url,
            "login": {name.removeprefix("OS_").lower(): value for name, value in self.nailgun.login.items()},
        }
        settings_file = self.directory / "settings.yaml"
        settings_file.touch(mode=0o600)
        settings_file.write_text(yaml.safe_dump(settings))
        self.activate_script.write_text(_ACTIVATE.format(directory=self.directory))

        mco = shlex.join(build_mcollective_command("usr/bin/mco"))
        cases = [
            f"{node_id}) enter='{' '.join(node.container.enter_command)}' ;;" for node_id, node in self.nodes.items()
        ]
        scripts = {
            "configdb-sync": f'exec {shlex.quote(str(PROJECT / ".venv/bin/configdb-sync"))} "$@"\n',
            TASK.name: f'exec {shlex.quote(str(TASK))} "$@"\n',
            "mco": f'exec {mco} "$@" --config {lab.config}\n',
            "on-node": _ON_NODE.format(cases="\n".join(cases), node_ids="|".join(ROLES_BY_NODE)),
        }
        (self.directory / "bin").mkdir()
        for name, script in scripts.items():
            path = self.directory / "bin" / name
            path.write_text(f"#!/bin/sh\n{script}")
            path.chmod(0o755)


@contextmanager
def run_cloud(log_level: str = "info") -> Iterator[LabCloud]:
    """Run the cloud, and delete it on exit. It is deployed, but ConfigDB does not know it yet."""
    with ExitStack() as stack:
        lab = stack.enter_context(run_laboratory([]))
        master_directory = lab.directory / "master"
        master_directory.mkdir(mode=0o700)
        broker_socket = stack.enter_context(_forward_broker(lab, master_directory))

        nodes = {}
        for node_id, role in ROLES_BY_NODE.items():
            container = stack.enter_context(run_container(node_id))
            container.write("/run/bin/enter", f'#!/bin/sh\nPATH=/run/bin:{PATH} exec "$@"\n')
            nodes[node_id] = ExampleNode(container, role)
            nodes[node_id].install()
            _join_bus(container, lab, broker_socket, log_level)
        lab.wait_for_nodes(list(nodes))

        roles = {int(node_id): [role] for node_id, role in ROLES_BY_NODE.items()}
        cloud = LabCloud(master_directory, nodes, create_nailgun("9.2", ENVIRONMENT_ID, roles))
        _configure_fuel(cloud)
        stack.enter_context(serve_nailgun(cloud.nailgun))
        cloud.configure_master(lab)
        yield cloud


@contextmanager
def _forward_broker(lab: Laboratory, directory: Path) -> Iterator[Path]:
    """Yield a Unix socket that leads to the broker. Through it, the nodes need no interface in the host's network."""
    path = directory / "broker.sock"
    command = ["socat", f"UNIX-LISTEN:{path},fork", f"TCP:127.0.0.1:{lab.broker.stomp_port}"]
    forwarder = Program(command, {"PATH": PATH}, directory / "socat.log")
    try:
        forwarder.start()
        forwarder.wait_until(path.exists, 60, "socat")
        yield path
    finally:
        forwarder.kill()


def _join_bus(node: Container, lab: Laboratory, broker_socket: Path, log_level: str) -> None:
    """Start a node's MCollective daemon, which finds the broker at the same address as the master does."""
    node.start(f"socat TCP-LISTEN:{lab.broker.stomp_port},bind=127.0.0.1,fork UNIX-CONNECT:{broker_socket}")
    directory = lab.directory / "nodes" / node.node_id
    daemon = configure_daemon(directory, node.node_id, lab.bus_config, log_level)
    node.run(f"ln -s {directory}/mcollective.log /var/log")
    # The nodes share the host's /tmp, where a command that is interrupted would leave its temporary files.
    start_job(node, "mcollective", f"env TMPDIR=/dev/shm {shlex.join(daemon)} >&2")


def _configure_fuel(cloud: LabCloud) -> None:
    """Give the tests' Nailgun the example's tasks and the plugin's real stages."""
    nailgun = cloud.nailgun
    for node_id, node in cloud.nodes.items():
        nailgun.get_node(node_id)["fqdn"] = node.fqdn

    def run_task(task_id: str, node_id: str) -> None:
        if node_id != MASTER:
            cloud.nodes[node_id].run_task(task_id)

    engine = nailgun.engine
    engine.load_tasks(MODULES)
    engine.actions = {task["id"]: partial(run_task, task["id"]) for task in engine.tasks}
    engine.actions |= {task_id: partial(cloud.run_stage, stage) for stage, task_id in STAGE_TASKS.items()}

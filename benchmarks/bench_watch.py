"""The CPU time of an idle watch of 200 nodes with 20 deployed options, with and without the check of their files.

The Hiera files are read from directories, and the nodes' replies are prepared, so neither side pays for a broker.
"""

import logging
import statistics
import tempfile
import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import closing, nullcontext
from pathlib import Path
from typing import Any
from unittest.mock import patch

import msgspec

from benchmarks.measurement import Measurement, main
from benchmarks.trees import ENVIRONMENT_ID, LISTED_NODES_400_KB, choose_roles, format_fqdn, write_environment
from configdb_sync.api import Environment, Workspace
from configdb_sync.api.watch import Watcher
from configdb_sync.api.wiring.sources import get_provider
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.fuel.mcollective.outcomes import Outcome, Reply, Rpc
from configdb_sync.fuel.nodes.service_files import Daemon, OptionSource, ServiceFile
from configdb_sync.fuel.nodes.services import NodeServices
from tests.support.manifests import write_files
from tests.support.nailgun import create_nailgun, serve_with_login

OPTION_NAMES = [f"option_{number}" for number in range(20)]
ROUNDS = 3
PATHS = ("/etc/nova/nova.conf", "/etc/nova/nova-compute.conf")
NOVA_CONF = ServiceFile(
    own=OptionSource(PATHS[0], {f"DEFAULT/{name}": ("1",) for name in OPTION_NAMES}),
    others=(OptionSource(PATHS[1]),),
    daemons=(Daemon("nova-compute", "nova-compute", PATHS),),
)


class _UneditedNodes(Rpc):
    """Nodes whose ``nova.conf`` has all options."""

    request_count = 0

    def call_each(
        self, agent: str, action: str, requests: Mapping[str, Mapping[str, Any]], **_options: Any
    ) -> Iterator[Outcome]:
        del agent, action
        self.request_count += len(requests)
        output = {"stdout": msgspec.json.encode({"result": {"nova_config": NOVA_CONF}}), "stderr": b"", "exit_code": 0}
        return (Reply(node_id, output) for node_id in requests)

    def discover(self, *, timeout: float, expected: Collection[str] = ()) -> list[str]:
        raise NotImplementedError


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the ratio and the additional requests, with 10 nodes in a quick run."""
    logging.getLogger("werkzeug").setLevel(logging.WARNING)  # The fake Nailgun would log every request.
    node_count, bus = 200 if full else 10, _UneditedNodes()
    roles = {node_id: choose_roles(node_id) for node_id in range(1, node_count + 1)}
    nailgun = create_nailgun("9.2", ENVIRONMENT_ID, roles)
    for node in nailgun.engine.get_nodes():
        node["fqdn"] = format_fqdn(node["id"])
    with (
        tempfile.TemporaryDirectory() as directory,
        serve_with_login(nailgun) as url,
        Workspace(Path(directory, "state"), nailgun=url) as workspace,
    ):
        trees = Path(directory, "trees")
        write_environment(trees, node_count, ENVIRONMENT_ID, listed_nodes=LISTED_NODES_400_KB)
        for tree in trees.iterdir():  # An option goes only to the nodes that have its file.
            write_files(tree, {PATHS[0].lstrip("/"): ""})
        env = workspace.environment(ENVIRONMENT_ID, trees)
        _deploy_options(env)
        services = NodeServices(lambda: nullcontext(bus), 60)
        samples = [(_time_watch(env, trees, services), _time_watch(env, trees, None)) for _ in range(ROUNDS)]
    checked, unchecked = map(statistics.median, zip(*samples, strict=True))
    name = f"idle watch of {node_count} nodes, {len(OPTION_NAMES)} options checked / unchecked"
    yield Measurement(name, checked / unchecked, maximum=1.3, detail=f"{checked:.2f} s and {unchecked:.2f} s of CPU")
    yield Measurement("additional requests per node", bus.request_count / ROUNDS / node_count, "", maximum=1, minimum=1)


def _deploy_options(env: Environment) -> None:
    """Set and sync the options, and record them as a rollout would."""
    env.sync()
    env.overrides.set_many({f"nova.conf:DEFAULT/{name}": 1 for name in OPTION_NAMES}, all_nodes=True)
    env.sync()
    with closing(env.session.open_database()) as database:
        for batch in env.plan_rollout().batches:
            DeploymentTracker(database, ENVIRONMENT_ID).record_options(batch.keys, {})
    env.sync()  # It stores the fingerprints with which an idle watch skips the nodes.


def _time_watch(env: Environment, trees: Path, services: NodeServices | None) -> float:
    """Return the CPU time of one check in seconds. Without ``services``, the watch cannot read the options."""
    with patch.object(type(get_provider(trees)), "get_services", return_value=services):
        started_at = time.process_time()
        report = Watcher(session=env.session, environment_ids=[ENVIRONMENT_ID], source=trees).check()
        assert not report.exit_code, report
        return time.process_time() - started_at


if __name__ == "__main__":
    main(measure)

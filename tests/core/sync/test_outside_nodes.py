"""Nodes outside a deployment never fail it, and nodes inside it must have their files."""

import contextlib
from collections.abc import Collection
from pathlib import Path

import pytest

from configdb_sync.api.wiring import session, sources
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.fuel.plugin.fuel_settings import PLUGIN_NAME, Master
from tests.simulator.direct import SIGNER, DirectRpc
from tests.support.command_line import CommandLine, Result
from tests.support.deployment_data import serialize_environment, serialize_plugin, write_yaml
from tests.support.nailgun import Nailgun
from tests.support.simulator.nodes import SimulatedNodes
from tests.support.simulator.tree import Directory, File, Link, Tree, load_tree
from tests.support.trees import create_node_trees

ENV = 5
PROVISIONED_FILES: dict[str, File | Directory | Link] = {
    "/etc": Directory(),
    "/etc/hiera.yaml": File(b":yaml:\n  :datadir: /var/lib/hiera\n"),
}
DAMAGED_TREES = {
    "empty directory": PROVISIONED_FILES | {"/etc/hiera": Directory()},
    "dangling link": PROVISIONED_FILES
    | {"/etc/hiera": Directory(), "/etc/hiera/astute.yaml": Link("/etc/astute.yaml")},
    "deleted directory": PROVISIONED_FILES
    | {"/etc/hiera.yaml": File(b'  !ruby/sym yaml:\n    !ruby/sym datadir: "/etc/hiera"')},
}


@pytest.fixture
def bus(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, Tree]:
    """The nodes on the bus of a Fuel master whose environment has the deployed nodes 1 to 3. Nailgun is not used."""
    data = serialize_environment(ENV) | {PLUGIN_NAME: serialize_plugin({"configdb": "embedded"})}
    write_yaml(tmp_path / f"etc/fuel/cluster/{ENV}/astute.yaml", data)
    monkeypatch.setattr(session, "MASTER", Master(tmp_path))
    trees = {node_id: create_simulated_tree(tmp_path, node_id, ENV) for node_id in "123"}
    monkeypatch.setattr(
        sources, "open_bus", lambda _: contextlib.nullcontext(DirectRpc(SimulatedNodes(trees, SIGNER, {})))
    )
    return trees


def create_simulated_tree(directory: Path, node_id: str, env: int) -> Tree:
    return Tree(load_tree(create_node_trees(directory, node_id, env=env) / f"node-{node_id}"))


def run_stage(cli: CommandLine, *options: object, stage: str = "main") -> Result:
    return cli("sync", "--env", ENV, "--from", "mcollective", "--stage", stage, *options)


@pytest.mark.parametrize("stage", ["pre", "main", "post"])
def test_nodes_outside_the_deployment_are_skipped_without_nailgun(
    cli: CommandLine, bus: dict[str, Tree], tmp_path: Path, stage: str
) -> None:
    del bus["2"]
    bus.update({"3": Tree(PROVISIONED_FILES), "8": Tree({}), "9": create_simulated_tree(tmp_path, "9", ENV + 1)})
    result = run_stage(cli, stage=stage)
    assert result.code == ExitCode.OK, result.out
    assert [line for line in result.out.splitlines() if line.startswith("note:")] == [
        "note: nodes 8, 9: skipped: not in environment 5",
        "note: node 2: skipped: the node does not respond",
        "note: node 3: skipped: the node has not been deployed yet",
    ]
    assert ": 1 node, 2 documents uploaded" in result.out
    assert result.out.splitlines()[-1].startswith("ok:")


@pytest.mark.slow
def test_undeployed_node_is_skipped_if_the_master_has_no_astute_yaml(
    cli: CommandLine, bus: dict[str, Tree], tmp_path: Path
) -> None:
    (tmp_path / f"etc/fuel/cluster/{ENV}/astute.yaml").unlink()
    bus["8"] = Tree({})
    result = cli("sync", "--env", ENV, "--from", "mcollective")
    assert result.code == ExitCode.OK, result.out
    assert "not been deployed" in result.out


@pytest.mark.slow
@pytest.mark.parametrize("damage", DAMAGED_TREES)
def test_partly_deployed_node_without_files_fails(cli: CommandLine, bus: dict[str, Tree], damage: str) -> None:
    bus["3"] = Tree(DAMAGED_TREES[damage])
    assert run_stage(cli).code == ExitCode.PARTIAL


@pytest.mark.slow
@pytest.mark.parametrize(
    "files", [PROVISIONED_FILES, DAMAGED_TREES["dangling link"]], ids=["provisioned", "interrupted"]
)
@pytest.mark.parametrize(
    ("status", "log_status"),
    [("provisioned", "ok"), ("stopped", "ok"), ("error", "ok"), ("ready", "warning"), ("deploying", "failed")],
)
def test_nailgun_status_decides_whether_a_node_without_files_is_skipped_or_fails(
    cli: CommandLine, bus: dict[str, Tree], nailgun: Nailgun, files: dict[str, File], status: str, log_status: str
) -> None:
    nailgun.set_all_statuses("deploying").get_node("3")["status"] = status
    bus["3"] = Tree(files)
    result = run_stage(cli, "--nailgun", nailgun.url)
    assert result.out.splitlines()[-1].startswith(f"{log_status}:"), result.out
    assert (result.code == ExitCode.OK) is (log_status != "failed")
    assert ("node 3: skipped" in result.out) is (log_status == "ok")


@pytest.mark.slow
@pytest.mark.parametrize("status", ["provisioned", "stopped", "error"])
def test_broken_node_outside_the_deployment_only_warns(
    cli: CommandLine, bus: dict[str, Tree], nailgun: Nailgun, status: str
) -> None:
    nailgun.set_all_statuses("deploying").get_node("3")["status"] = status
    bus["3"].put("/etc/hiera/globals.yaml", File(b"a: ["))
    result = run_stage(cli, "--nailgun", nailgun.url)
    assert result.code == ExitCode.OK
    assert result.out.splitlines()[-1].startswith("warning:")


@pytest.mark.parametrize("node_id", ["3", "8"])
def test_node_that_the_user_names_is_not_skipped(cli: CommandLine, bus: dict[str, Tree], node_id: str) -> None:
    bus[node_id] = Tree(PROVISIONED_FILES)
    assert cli("sync", "--env", ENV, "--from", "mcollective", "--node", node_id).code != ExitCode.OK


def test_log_warns_if_every_node_is_skipped(cli: CommandLine, bus: dict[str, Tree]) -> None:
    bus.update({node_id: Tree(PROVISIONED_FILES) for node_id in bus})
    assert run_stage(cli).out.splitlines()[-1].startswith("warning: no node was synced")


@pytest.mark.slow
@pytest.mark.usefixtures("bus")
def test_node_missed_by_the_first_discovery_is_still_synced(cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> None:
    def discover(_rpc: DirectRpc, *, timeout: float, expected: Collection[str]) -> list[str]:
        # The first, open-ended discovery misses node 3. Only the one that expects it finds it.
        return list(expected or ("1", "2"))

    monkeypatch.setattr(DirectRpc, "discover", discover)
    assert ": 3 nodes, 6 documents uploaded" in run_stage(cli).out


@pytest.mark.slow
def test_skipped_node_keeps_its_open_problems(cli: CommandLine, bus: dict[str, Tree]) -> None:
    bus["3"].put("/etc/hiera/globals.yaml", File(b"a: ["))
    run_stage(cli)
    del bus["3"]
    assert run_stage(cli).code == ExitCode.OK
    assert "ERROR" in cli("status", "--env", ENV).out


@pytest.mark.slow
def test_watch_does_not_report_an_undeployed_node(cli: CommandLine, bus: dict[str, Tree]) -> None:
    bus["3"] = Tree(PROVISIONED_FILES)
    run_stage(cli)
    result = cli("watch", "--env", ENV, "--from", "mcollective")
    assert result.code == ExitCode.OK, result.out + result.err


@pytest.mark.slow
def test_pending_finding_stays_open_while_its_node_is_skipped(cli: CommandLine, bus: dict[str, Tree]) -> None:
    run_stage(cli)
    assert cli("config", "override", "--env", ENV, "--level", "nodes=3", "--set", "debug=true").code == ExitCode.OK
    watch = ("watch", "--env", ENV, "--from", "mcollective")
    assert "pending: node 3" in cli(*watch).out
    del bus["3"]
    assert "pending: node 3" in cli(*watch).out

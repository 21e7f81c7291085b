"""Which nodes ``doctor`` contacts and what it reports about each, on a simulated bus."""

from contextlib import nullcontext
from pathlib import Path

import pytest

from configdb_sync.api.admin import doctor
from configdb_sync.api.wiring import sources
from configdb_sync.basics.common.exit_codes import ExitCode
from tests.cli.support import get_node_results
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.simulator.direct import SIGNER, DirectRpc
from tests.support.command_line import CommandLine
from tests.support.nailgun import serve_with_login
from tests.support.simulator.faults import parse_faults
from tests.support.simulator.nodes import SimulatedNodes
from tests.support.simulator.tree import Tree, build_sample_tree
from tests.support.trees import create_node_trees


def install_simulated_bus(monkeypatch: pytest.MonkeyPatch, *node_ids: str) -> None:
    """Put simulated nodes on the bus, behind a broker that passes its check."""
    trees = {node_id: Tree(build_sample_tree(node_id, 5)) for node_id in node_ids}
    bus = DirectRpc(SimulatedNodes(trees, SIGNER, parse_faults([])))
    monkeypatch.setattr(sources, "open_bus", lambda _settings: nullcontext(bus))
    monkeypatch.setattr(doctor, "_check_brokers", lambda _session: "simulated")
    monkeypatch.setenv("CONFIGDB_SYNC_MCO_CONFIG", __file__)


def test_every_replying_node_is_listed(cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> None:
    install_simulated_bus(monkeypatch, "10", "9", "master")
    result = cli("doctor")
    assert result.code == ExitCode.OK, result.out
    node_lines = result.out.partition("Nodes:\n")[2].splitlines()
    assert [line.split() for line in node_lines[:2]] == [["ok", "9,", "10"], ["not", "checked", "master"]]


def test_selected_node_that_does_not_reply_fails_the_check(cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> None:
    install_simulated_bus(monkeypatch, "9", "10", "master")
    assert cli("doctor", "--node", "9, 10").code == ExitCode.OK
    assert cli("doctor", "--node", "master").code == ExitCode.OK
    result = cli("doctor", "--node", "9,3", "--node", "4", "--mco-timeout", 60, "--format", "json")
    assert result.code == ExitCode.PARTIAL
    assert get_node_results(result.json) == {
        "3": "no-reply",
        "4": "no-reply",
        "9": "ok",
    }
    (nodes_check,) = [check for check in result.json["checks"] if check["name"] == "nodes"]
    assert "60 s" in nodes_check["message"]
    assert "psk" in nodes_check["hint"]


@pytest.mark.slow
@pytest.mark.parametrize("has_nailgun", [True, False])
def test_nodes_of_other_environments_are_not_listed(
    cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, has_nailgun: bool
) -> None:
    """All environments share one bus, so node 77 replies although it is not in environment 5."""
    assert cli("sync", "--env", 5, "--from", create_node_trees(tmp_path / "trees", "1", "2", "3")).code == ExitCode.OK
    install_simulated_bus(monkeypatch, "1", "2", "3", "77", "master")
    with serve_with_login(create_small_nailgun()) as url:
        nailgun_options = ["--nailgun", url] if has_nailgun else []
        result = cli("doctor", "--env", 5, *nailgun_options, "--format", "json")
    assert get_node_results(result.json).keys() == {"1", "2", "3"}


def test_reply_of_an_unselected_node_shows_that_the_bus_works(
    cli: CommandLine, monkeypatch: pytest.MonkeyPatch
) -> None:
    install_simulated_bus(monkeypatch, "9")
    assert cli("doctor", "--node", "3").code == ExitCode.PARTIAL


@pytest.mark.slow
@pytest.mark.parametrize("selection", ["--role=compute", "--node=node-3,node-9.example.com"])
def test_nodes_are_selected_by_name_or_role(
    cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, selection: str
) -> None:
    assert cli("sync", "--env", 5, "--from", create_node_trees(tmp_path / "trees", "3", "9")).code == ExitCode.OK
    install_simulated_bus(monkeypatch, "9")
    result = cli("doctor", selection, "--format", "json")
    assert (result.code, get_node_results(result.json)) == (ExitCode.PARTIAL, {"3": "no-reply", "9": "ok"})


@pytest.mark.parametrize("node_ids", [(), ("master",)])
def test_bus_without_nodes_fails(cli: CommandLine, monkeypatch: pytest.MonkeyPatch, node_ids: tuple[str, ...]) -> None:
    install_simulated_bus(monkeypatch, *node_ids)
    assert cli("doctor").code == ExitCode.NODES

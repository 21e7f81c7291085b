"""With Nailgun configured, its node list verifies, selects and skips nodes."""

from pathlib import Path
from typing import Any

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.support.command_line import CommandLine
from tests.support.nailgun import Nailgun
from tests.support.trees import create_node_tree


def sync(cli: CommandLine, nailgun: Nailgun, nodes_dir: Path, *options: object) -> tuple[int, dict[str, Any]]:
    """Run a sync. Return its exit code and each node's report by node ID."""
    arguments = ("sync", "--env", 5, "--from", nodes_dir, "--nailgun", nailgun.url, "--format", "json")
    result = cli(*arguments, *options)
    assert result.out, result.err
    return result.code, {node["node"]: node for node in result.json["nodes"]}


def join_problem_messages(node: Any) -> str:
    return " ".join(problem["message"] for problem in node["problems"])


@pytest.mark.slow
def test_known_nodes_are_synced(cli: CommandLine, nailgun: Nailgun, nodes_dir: Path) -> None:
    code, nodes = sync(cli, nailgun, nodes_dir)
    assert code == ExitCode.OK
    assert all(sorted(node["uploaded_sources"]) == ["astute", "globals"] for node in nodes.values())
    assert sorted(nodes) == ["1", "2", "3"]


@pytest.mark.slow
def test_unknown_node_fails_without_stopping_the_others(cli: CommandLine, nailgun: Nailgun, nodes_dir: Path) -> None:
    create_node_tree(nodes_dir, "9")
    code, nodes = sync(cli, nailgun, nodes_dir)
    assert code == ExitCode.PARTIAL
    assert "has no node node-9.example.com" in join_problem_messages(nodes["9"])
    assert [node for node in nodes if nodes[node]["problems"]] == ["9"]
    assert not any("/nodes/9/" in request.path for request in cli.pop_writes())


@pytest.mark.slow
def test_node_with_a_different_id_in_nailgun_is_reported_as_a_problem(
    cli: CommandLine, nailgun: Nailgun, nodes_dir: Path
) -> None:
    """The node was replaced, and the directory of the old one still has the old ID."""
    nailgun.get_node("2")["id"] = 12
    code, nodes = sync(cli, nailgun, nodes_dir)
    assert code == ExitCode.PARTIAL
    assert "with ID 12" in join_problem_messages(nodes["2"])
    (note,) = nodes["12"]["notes"]
    assert note.startswith("skipped:")
    assert str(nodes_dir) in note


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "reason"),
    [({"online": False}, "offline"), ({"pending_deletion": True}, "deletion"), ({"status": "provisioning"}, "system")],
)
def test_unavailable_node_is_skipped_with_a_note(
    cli: CommandLine, nailgun: Nailgun, nodes_dir: Path, change: dict[str, Any], reason: str
) -> None:
    nailgun.get_node("2").update(change)
    code, nodes = sync(cli, nailgun, nodes_dir)
    assert code == ExitCode.OK
    assert reason in nodes["2"]["notes"][0]
    assert nodes["2"]["uploaded_sources"] == []
    assert not any("/nodes/2/" in request.path for request in cli.pop_writes())
    assert nodes["3"]["uploaded_sources"]


@pytest.mark.slow
def test_unselected_skipped_node_is_not_reported(cli: CommandLine, nailgun: Nailgun, nodes_dir: Path) -> None:
    nailgun.get_node("2")["online"] = False
    code, nodes = sync(cli, nailgun, nodes_dir, "--node", "3")
    assert code == ExitCode.OK
    assert sorted(nodes) == ["3"]
    code, nodes = sync(cli, nailgun, nodes_dir, "--node", "node-2.example.com")
    assert code == ExitCode.OK
    assert sorted(nodes) == ["2"]


@pytest.mark.slow
def test_environment_unknown_to_nailgun_is_rejected(cli: CommandLine, nailgun: Nailgun, nodes_dir: Path) -> None:
    result = cli("sync", "--env", 6, "--from", nodes_dir, "--nailgun", nailgun.url)
    assert result.code == ExitCode.ENVIRONMENT
    assert "has no environment 6" in result.err
    assert cli.pop_writes() == []


@pytest.mark.slow
@pytest.mark.parametrize(("status", "code"), [("ready", ExitCode.OK), ("deploying", ExitCode.PARTIAL)])
def test_node_status_decides_whether_a_failure_is_fatal(
    cli: CommandLine, nailgun: Nailgun, nodes_dir: Path, status: str, code: ExitCode
) -> None:
    """The failure of a ready node is only a warning."""
    nailgun.get_node("2")["status"] = status
    (nodes_dir / "node-2/etc/fuel/cluster/5/astute.yaml").write_text("a: [")
    result = cli("sync", "--env", 5, "--from", nodes_dir, "--nailgun", nailgun.url, "--stage", "main")
    assert result.code == code, result.out
    assert ("warning:" in result.out.splitlines()[-1]) == (code is ExitCode.OK)


@pytest.mark.slow
def test_nailguns_names_and_roles_select_nodes(cli: CommandLine, nailgun: Nailgun, nodes_dir: Path) -> None:
    nailgun.get_node("2").update(name="Big box", roles=["mongo"])
    for selection in ("--node=Big box", "--node=node-2", "--role=mongo"):
        code, nodes = sync(cli, nailgun, nodes_dir, selection)
        assert (code, list(nodes)) == (ExitCode.OK, ["2"])
    nailgun.get_node("3").update(name="Big box")
    assert cli("sync", "--nailgun", nailgun.url, "--node", "Big box").code == ExitCode.USAGE


@pytest.mark.slow
def test_upload_by_role_omits_nodes_that_are_being_deleted(cli: CommandLine, nailgun: Nailgun) -> None:
    nailgun.get_node("2").update(roles=["mongo"])
    nailgun.get_node("3").update(roles=["mongo"], pending_deletion=True)
    result = cli("plan", "--env", 5, "--from", "nailgun", "--nailgun", nailgun.url, "--role", "mongo", "-f", "json")
    assert [node["node"] for node in result.json["nodes"]] == ["2"]

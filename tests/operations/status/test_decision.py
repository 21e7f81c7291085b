"""What each kind of finding means for the status."""

import re
from datetime import UTC, datetime
from pathlib import Path

import pytest

from configdb_sync.core.overrides.tracking.states import KeyCheck, TrackedNode
from configdb_sync.infrastructure.store.runs import Problem
from configdb_sync.infrastructure.store.sync_states import MatrixInput, SyncMatrix, build_matrix
from configdb_sync.operations.findings.model import Finding, FindingKind
from configdb_sync.operations.status.decision import STATUS_BY_FINDING, EnvironmentFacts, decide_status
from configdb_sync.tenants.status import UNKNOWN_PREFIX, Status

NOW = datetime(2026, 1, 1, tzinfo=UTC)
SOURCES = ("cluster", "node", "unused")
REFERENCE = Path(__file__).parents[3] / "docs/reference/monitoring.md"


def build_synced_matrix(*problems: Problem, node_id: str = "1") -> SyncMatrix:
    inputs = MatrixInput({"1": None, node_id: None}, {"1": ("cluster", "node")}, {node_id: problems}, runs=[])
    return build_matrix(5, inputs, SOURCES)


@pytest.mark.parametrize("kind", FindingKind)
def test_finding_has_the_documented_status_and_reveals_nothing(kind: FindingKind) -> None:
    (documented,) = re.findall(rf"^\| `{kind}` \| `?(\w*)`? ?\|", REFERENCE.read_text(), re.MULTILINE)
    finding = Finding(5, kind, "private text", "1", "node", key="private.key", count=0)
    sources = decide_status(EnvironmentFacts(build_synced_matrix(), SOURCES, [finding]), NOW).sources
    status, details = sources["node"]
    if documented == "null":
        assert (status, details.startswith(UNKNOWN_PREFIX), "private" in details) == (None, True, False)
        assert sources["cluster"] == sources["node"]
        return
    assert (sources["cluster"], sources["unused"]) == ((Status.ACTIVE, None), (None, None))
    if STATUS_BY_FINDING[kind] is not None:
        assert status is Status["ACTIVE" if documented == "details" else documented]
        assert details
        assert "private" not in details


@pytest.mark.parametrize("node_id", ["1", "2"], ids=["synced node", "new node"])
def test_failure_of_a_whole_node_is_quoted_only_for_the_file_that_it_names(node_id: str) -> None:
    matrix = build_synced_matrix(Problem(None, "private", file="node.yaml"), node_id=node_id)
    assert decide_status(EnvironmentFacts(matrix, SOURCES), NOW).sources == {
        "node": (Status.ERROR, f"node {node_id}: private"),
        "cluster": (Status.ERROR, f"node {node_id}: cannot be synced"),
        "unused": (None, None),
    }


def test_failure_that_names_both_base_files_is_not_quoted() -> None:
    matrix = build_synced_matrix(Problem(None, "private", file="node.yaml and cluster.yaml"))
    sources = decide_status(EnvironmentFacts(matrix, SOURCES), NOW).sources
    assert sources["node"] == sources["cluster"] == (Status.ERROR, "node 1: cannot be synced")


def test_failure_of_a_base_file_that_the_node_never_synced_is_not_quoted() -> None:
    problems = {"1": [Problem(None, "private", file="astute.yaml")]}
    matrix = build_matrix(5, MatrixInput({"1": None}, {"1": ("cluster", "node")}, problems, runs=[]), SOURCES)
    sources = decide_status(EnvironmentFacts(matrix, (*SOURCES, "astute")), NOW).sources
    assert sources["node"] == sources["cluster"] == (Status.ERROR, "node 1: cannot be synced")


def test_failure_of_a_file_without_an_owner_is_not_lost() -> None:
    sources = decide_status(
        EnvironmentFacts(build_synced_matrix(Problem("plugins/new", "broken")), SOURCES), NOW
    ).sources
    assert sources["node"] == (Status.ERROR, "node 1: broken")


def test_pending_key_from_an_earlier_release_applies_to_all_files_of_its_node() -> None:
    nodes = {"1": TrackedNode(check=KeyCheck(frozenset({("debug",)})))}
    sources = decide_status(EnvironmentFacts(build_synced_matrix(), SOURCES, tracked_nodes=nodes), NOW).sources
    assert [status for status, _ in sources.values()] == [Status.BUILD, Status.BUILD, None]

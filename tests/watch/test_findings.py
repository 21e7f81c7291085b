"""U29: what is the matter with an environment, from plans and runs alone."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.errors import AmbiguousError, BusError, ConfigDBSyncError, NodeError, UnavailableError, UnsafeError
from configdb_sync.overrides.node_data import RawAddress
from configdb_sync.overrides.warnings import OverrideWarning, WarningKind
from configdb_sync.store.approvals import UnsafeChange
from configdb_sync.store.findings import Finding, FindingKind
from configdb_sync.store.runs import StoredRun
from configdb_sync.sync.decision import FileAction
from configdb_sync.sync.diff import LeafChange
from configdb_sync.sync.plan import Digests, DocumentChange, EnvironmentChange, NodePlan, Plan
from configdb_sync.watch.findings import (
    build_error_finding,
    build_recheck_filter,
    collect_plan_findings,
    collect_run_findings,
    get_findings_exit_code,
)
from configdb_sync.watch.override_findings import OverrideFindings

NOW = datetime(2026, 11, 30, 12, tzinfo=UTC)
DAYS = timedelta(days=30)
NOTHING = EnvironmentChange(False, "", ())


def leaves(*paths: str) -> tuple[LeafChange, ...]:
    return tuple(LeafChange(tuple(path.split(".")), "1", "2") for path in paths)


def change(
    name: str, upload: Sequence[str] = (), written: Sequence[str] = (), *, first: bool = False
) -> DocumentChange:
    digests = Digests(None, "a", "a", "b", "b")
    return DocumentChange(name, f"{name}.yaml", first, leaves(*upload), FileAction.NONE, leaves(*written), digests)


def plan(*nodes: NodePlan, environment: EnvironmentChange = NOTHING, **more: Any) -> Plan:
    return Plan(5, environment, nodes, **more)


def texts(found: Sequence[Finding]) -> list[str]:
    return [f"{one.kind} {one.node} {one.data_source} {one.count}: {one.text}" for one in found]


def test_a_document_that_differs_is_one_finding_with_its_keys() -> None:
    many = [f"key{number}" for number in range(1000)]
    found = collect_plan_findings(
        plan(
            NodePlan("3", changes=(change("astute", ["nova.debug"], ["nova.debug", "a"]), change("globals", many))),
            NodePlan("4", changes=(change("globals", first=True),), unchanged_sources=("astute",)),
            NodePlan("5", changes=(change("globals"),)),
        )
    )
    assert texts(found) == [
        "drift 3 astute 2: changed on the node: nova.debug; to be written to the node: a",
        "drift 3 globals 1000: changed on the node: key0, key1, key10, key100, key101 and 995 more",
        "drift 4 globals 1: ConfigDB holds nothing of it yet",
        "drift 5 globals 1: the file is to be written again",
    ]
    assert [len(one.changes) for one in found] == [3, 21, 0, 0]
    assert found[0].changes[0].startswith("on the node: ~ nova.debug: ")
    assert found[1].changes[-1] == "and 980 more"
    assert found[0] == replace(found[0], changes=()), "how it differs is no part of what it is"
    assert collect_plan_findings(plan(NodePlan("3"))) == []


def test_what_configdb_lacks_is_one_finding() -> None:
    (found,) = collect_plan_findings(plan(environment=EnvironmentChange(True, "admin/5", ("astute", "globals"))))
    assert texts([found]) == ["drift   2: ConfigDB lacks astute, globals"]


def test_problems_of_a_node_are_one_finding_and_withheld_changes_another() -> None:
    change = UnsafeChange("3", "globals", "globals.yaml", ("a", "b"), 3, "x", "y")
    problems = (UnsafeError("it would"), NodeError("no answer", node="3"), NodeError("more\nlines", node="3"))
    found = collect_plan_findings(plan(NodePlan("3", problems=problems, unsafe_changes=(change,))))
    assert texts(found) == [
        "withheld 3 globals 2: would remove 2 of 3 keys: withheld until someone approves it",
        "node-failed 3  2: node 3: no answer (and 1 more)",
    ]


def test_a_skipped_node_neither_hides_nor_settles_override_findings() -> None:
    raw = [RawAddress("globals", (), "a")]
    warnings = (
        OverrideWarning(WarningKind.SHADOWED, ("a",), "shadowed", (), "globals"),
        OverrideWarning(WarningKind.GLOBALS_STALE, ("b",), "stale"),
        OverrideWarning(WarningKind.GLOBALS_INPUT, ("c",), "part of the drift"),
    )
    findings = OverrideFindings(
        plan(NodePlan("1", warnings=warnings), NodePlan("2", is_skipped=True)), raw=raw
    ).collect()
    assert [finding.kind for finding in findings] == [FindingKind.OVERRIDE_WITHOUT_EFFECT, FindingKind.GLOBALS_STALE]
    assert all(map(OverrideFindings(plan(NodePlan("1", is_skipped=True)), raw=raw).may_still_hold, findings))
    assert not any(map(OverrideFindings(plan(NodePlan("1")), raw=raw).may_still_hold, findings))


def past(outcome: str, days: float = 1) -> StoredRun:
    counts = dict.fromkeys(("exit", "nodes", "uploads", "writes", "problems", "bytes"))
    about = {"number": 7, "started": NOW - timedelta(days=days), "finished": None, "outcome": outcome, "digest": None}
    return StoredRun("req-1", 5, "nodes", "ann", "h", 1, **about, **counts)  # type: ignore[arg-type]


def runs(newest: StoredRun | None, last: dict[str, datetime] | None = None) -> list[str]:
    done = {node: (last or {}).get(node) for node in ("10", "2")}
    return [f"{one.kind} {one.node} {one.text}" for one in collect_run_findings(5, newest, done, NOW, DAYS)]


def test_runs_that_failed_or_are_missing() -> None:
    fresh = {"2": NOW, "10": NOW}
    assert runs(None) == ["run-missing  no run was made yet"]
    assert runs(past("OK"), fresh) == []
    assert runs(past("DIED"), fresh) == ["run-failed  the last run req-1 of 2026-11-29 12:00 UTC ended with DIED"]
    assert runs(past("OK", 31)) == ["run-missing  the last run was on 2026-10-30 12:00 UTC"], "not one for each node"
    assert runs(past("OK"), {"2": NOW - timedelta(days=40)}) == [
        "node-without-run 2 the last run that did it was on 2026-10-21 12:00 UTC",
        "node-without-run 10 no run has done it yet",
    ]


@pytest.mark.parametrize(
    ("error", "kind", "code"),
    [
        (UnavailableError("away"), FindingKind.CONFIGDB_UNAVAILABLE, ExitCode.CONFIGDB),
        (BusError("away"), FindingKind.NODES_UNAVAILABLE, ExitCode.NODES),
        (ConfigDBSyncError("odd"), FindingKind.NOT_WATCHED, ExitCode.PARTIAL),
    ],
)
def test_a_peer_that_is_away(error: ConfigDBSyncError, kind: FindingKind, code: ExitCode) -> None:
    found = build_error_finding(5, error)
    assert (found.kind, found.text) == (kind, str(error))
    assert get_findings_exit_code([found], error) is code


def test_what_could_not_be_looked_at_is_not_settled() -> None:
    drift = Finding(5, FindingKind.DRIFT, "", node="3", data_source="globals")
    other = Finding(5, FindingKind.DRIFT, "", node="3", data_source="astute")
    away = Finding(5, FindingKind.NODES_UNAVAILABLE, "")
    failed = Finding(5, FindingKind.RUN_FAILED, "")

    def settled(found: Plan | None) -> list[Finding]:
        return [one for one in (drift, other, away, failed) if build_recheck_filter(found)(one)]

    assert settled(None) == [away, failed]
    assert settled(plan(NodePlan("3", problems=(NodeError("no answer", node="3"),)))) == [away, failed]
    partly = NodePlan("3", problems=(AmbiguousError("both changed", data_source="globals"),))
    assert settled(plan(partly)) == [other, away, failed]
    assert settled(plan()) == [drift, other, away, failed]


def test_the_exit_code_is_that_of_the_gravest() -> None:
    def code(*kinds: FindingKind) -> ExitCode:
        return get_findings_exit_code(Finding(5, kind, "") for kind in kinds)

    assert code() is ExitCode.OK
    assert code(FindingKind.DRIFT, FindingKind.RUN_MISSING) is ExitCode.DRIFT
    assert code(FindingKind.DRIFT, FindingKind.WITHHELD) is ExitCode.UNSAFE
    assert code(FindingKind.WITHHELD, FindingKind.NODE_FAILED) is ExitCode.PARTIAL


def test_an_identity_is_of_the_place_and_not_of_the_text() -> None:
    one = Finding(5, FindingKind.DRIFT, "a", node="3", data_source="globals")
    assert one.id == Finding(5, FindingKind.DRIFT, "b", node="3", data_source="globals", count=9).id
    assert one.id != Finding(5, FindingKind.DRIFT, "a", node="globals", data_source="3").id

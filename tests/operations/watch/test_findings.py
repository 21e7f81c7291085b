"""Findings derived from plans, runs and errors."""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
from configdb_sync.core.overrides.tracking.states import KeyState, State
from configdb_sync.core.sync.diff import LeafChange
from configdb_sync.core.sync.plan import Digests, DocumentChange, EnvironmentChange, FileAction, NodePlan, Plan
from configdb_sync.errors import (
    AccessError,
    AmbiguousError,
    BusError,
    ConfigDBSyncError,
    NodeError,
    UnavailableError,
    UnsafeError,
)
from configdb_sync.infrastructure.store.approvals import UnsafeChange
from configdb_sync.infrastructure.store.runs import StoredRun
from configdb_sync.operations.findings.detection import (
    build_error_finding,
    collect_plan_findings,
    collect_run_findings,
    get_findings_exit_code,
)
from configdb_sync.operations.findings.lifecycle import build_recheck_filter
from configdb_sync.operations.findings.model import Finding, FindingKind
from configdb_sync.operations.findings.overrides import OverrideFindings
from tests.core.overrides.builders import build_raw_rule

NOW = datetime(2026, 11, 30, 12, tzinfo=UTC)
MAX_RUN_AGE = timedelta(days=30)
NO_CHANGE = EnvironmentChange(False, "", ())


def build_leaf_changes(*paths: str) -> tuple[LeafChange, ...]:
    return tuple(LeafChange(tuple(path.split(".")), "1", "2") for path in paths)


def build_change(
    data_source: str,
    uploaded_keys: Sequence[str] = (),
    written_keys: Sequence[str] = (),
    *,
    is_first_upload: bool = False,
) -> DocumentChange:
    """Return a change of the data source ``data_source`` that uploads and writes these keys."""
    digests = Digests(None, "a", "a", "b", "b")
    return DocumentChange(
        data_source,
        f"{data_source}.yaml",
        is_first_upload,
        build_leaf_changes(*uploaded_keys),
        FileAction.NONE,
        build_leaf_changes(*written_keys),
        digests,
        node_changes=build_leaf_changes(*uploaded_keys),
    )


def build_plan(*nodes: NodePlan, environment: EnvironmentChange = NO_CHANGE, **fields: Any) -> Plan:
    return Plan(5, environment, nodes, **fields)


def format_findings(findings: Sequence[Finding]) -> list[str]:
    """Format each finding as ``<kind> <node> <data source> <count>: <text>``."""
    return [
        f"{finding.kind} {finding.node or ''} {finding.data_source or ''} {finding.count}: {finding.text}"
        for finding in findings
    ]


def test_changed_document_has_one_finding_for_each_of_its_states() -> None:
    many_keys = [f"key{number}" for number in range(1000)]
    findings = collect_plan_findings(
        build_plan(
            NodePlan(
                "3",
                changes=(
                    build_change("astute", ["nova.debug"], ["nova.debug", "a"]),
                    build_change("globals", many_keys),
                ),
            ),
            NodePlan("4", changes=(build_change("globals", is_first_upload=True),), unchanged_sources=("astute",)),
            NodePlan("5", changes=(build_change("globals"),)),
        ),
        [KeyState("3", ("a",), ["astute"], State.PENDING), KeyState("3", ("b",), ["astute"], State.SYNCED)],
    )
    assert format_findings(findings) == [
        "pending 3 astute 1: waiting for a sync: a",
        "pending 4 globals 0: not uploaded to ConfigDB yet",
        "pending 5 globals 0: differs from ConfigDB",
        "drifted 3 astute 1: changed on the node: nova.debug",
        "drifted 3 globals 1000: changed on the node: key0, key1, key10, key100, key101 and 995 more",
    ]
    assert [len(finding.changes) for finding in findings] == [2, 0, 0, 1, 21]  # At most 20 lines, and "and N more".
    assert findings[3].changes[0].startswith("~ nova.debug: ")
    assert findings[4].changes[-1] == "and 980 more"
    assert collect_plan_findings(build_plan(NodePlan("3"))) == []


def test_missing_data_sources_are_one_finding() -> None:
    (finding,) = collect_plan_findings(
        build_plan(environment=EnvironmentChange(True, "admin/5", ("astute", "globals")))
    )
    assert format_findings([finding]) == ["pending   0: ConfigDB lacks astute, globals"]


def test_node_problems_and_withheld_changes_are_separate_findings() -> None:
    unsafe_change = UnsafeChange(
        "3", "globals", "globals.yaml", removed_keys=("a", "b"), total_keys=3, before="x", after="y"
    )
    problems = (UnsafeError("it would"), NodeError("no response", node="3"), NodeError("more\nlines", node="3"))
    plan = build_plan(NodePlan("3", problems=problems, unsafe_changes=(unsafe_change,)))
    findings = collect_plan_findings(plan)
    assert format_findings(findings) == [
        "withheld 3 globals 2: would remove 2 of 3 keys: waiting for approval;"
        f" run `configdb-sync approve {plan.unsafe_digest}`, then `configdb-sync sync --env {plan.environment}`",
        "node-failed 3  2: no response (and 1 more)",
    ]


def test_skipped_node_neither_hides_nor_resolves_override_findings() -> None:
    rules = [build_raw_rule("globals", "a", 1)]
    warnings = (
        OverrideWarning(WarningKind.SHADOWED, ("a",), "shadowed", rules[0].scope, "globals"),
        OverrideWarning(WarningKind.GLOBALS_STALE, ("b",), "stale"),
        OverrideWarning(WarningKind.GLOBALS_INPUT, ("c",), "part of the drift"),
    )
    findings = OverrideFindings(
        build_plan(NodePlan("1", warnings=warnings), NodePlan("2", is_skipped=True)), rules=rules
    ).collect()
    assert [finding.kind for finding in findings] == [FindingKind.OVERRIDE_WITHOUT_EFFECT, FindingKind.GLOBALS_STALE]
    assert all(map(OverrideFindings(build_plan(NodePlan("1", is_skipped=True)), rules=rules).must_stay_open, findings))
    assert not any(map(OverrideFindings(build_plan(NodePlan("1")), rules=rules).must_stay_open, findings))


def build_run(outcome: str, days_ago: float = 1) -> StoredRun:
    counts = dict.fromkeys(("exit", "nodes", "uploads", "writes", "problems", "bytes"))
    attributes = {
        "number": 7,
        "started": NOW - timedelta(days=days_ago),
        "finished": None,
        "outcome": outcome,
        "digest": None,
    }
    return StoredRun("req-1", 5, "nodes", "ann", "h", 1, **attributes, **counts)


def format_run_findings(last_run: StoredRun | None, sync_times: dict[str, datetime] | None = None) -> list[str]:
    node_sync_times = {node: (sync_times or {}).get(node) for node in ("10", "2")}
    return [
        f"{finding.kind} {finding.node or ''} {finding.text}"
        for finding in collect_run_findings(5, last_run, node_sync_times, NOW, MAX_RUN_AGE)
    ]


def test_failed_and_missing_runs_become_findings() -> None:
    recent_times = {"2": NOW, "10": NOW}
    assert format_run_findings(None) == ["run-missing  there has been no run yet"]
    assert format_run_findings(build_run("OK"), recent_times) == []
    assert format_run_findings(build_run("DIED"), recent_times) == [
        "run-failed  the last run (req-1, started 2026-11-29 12:00 UTC) ended with DIED"
    ]
    assert format_run_findings(build_run("OK", days_ago=31)) == [
        "run-missing  the last run was on 2026-10-30 12:00 UTC"
    ], "an old run is one finding, not one for each node"
    assert format_run_findings(build_run("OK"), {"2": NOW - timedelta(days=40)}) == [
        "node-without-run 2 last synced on 2026-10-21 12:00 UTC",
        "node-without-run 10 never synced",
    ]


@pytest.mark.parametrize(
    ("error", "kind", "code"),
    [
        (UnavailableError("down"), FindingKind.CONFIGDB_UNAVAILABLE, ExitCode.CONFIGDB),
        (AccessError("Nailgun denied access"), FindingKind.NOT_WATCHED, ExitCode.ACCESS),
        (BusError("down"), FindingKind.NODES_UNAVAILABLE, ExitCode.NODES),
        (ConfigDBSyncError("unexpected"), FindingKind.NOT_WATCHED, ExitCode.PARTIAL),
    ],
)
def test_planning_error_becomes_a_finding(error: ConfigDBSyncError, kind: FindingKind, code: ExitCode) -> None:
    finding = build_error_finding(5, error)
    assert (finding.kind, finding.text) == (kind, str(error))
    assert get_findings_exit_code([finding], error) is code


def test_unchecked_findings_are_not_resolved() -> None:
    drift = Finding(5, FindingKind.DRIFT, "", node="3", data_source="globals")
    other_drift = Finding(5, FindingKind.DRIFT, "", node="3", data_source="astute")
    unavailable = Finding(5, FindingKind.NODES_UNAVAILABLE, "")
    run_failed = Finding(5, FindingKind.RUN_FAILED, "")

    def list_rechecked(round_plan: Plan | None) -> list[Finding]:
        return [
            finding
            for finding in (drift, other_drift, unavailable, run_failed)
            if build_recheck_filter(round_plan)(finding)
        ]

    assert list_rechecked(None) == [unavailable, run_failed]
    assert list_rechecked(build_plan(NodePlan("3", problems=(NodeError("no response", node="3"),)))) == [
        unavailable,
        run_failed,
    ]
    partly_read_node = NodePlan("3", problems=(AmbiguousError("both changed", data_source="globals"),))
    assert list_rechecked(build_plan(partly_read_node)) == [other_drift, unavailable, run_failed]
    assert list_rechecked(build_plan()) == [drift, other_drift, unavailable, run_failed]


def test_exit_code_is_that_of_the_most_serious_finding() -> None:
    def get_exit_code(*kinds: FindingKind) -> ExitCode:
        return get_findings_exit_code(Finding(5, kind, "") for kind in kinds)

    assert get_exit_code() is ExitCode.OK
    assert get_exit_code(FindingKind.DRIFT, FindingKind.RUN_MISSING) is ExitCode.DRIFT
    assert get_exit_code(FindingKind.DRIFT, FindingKind.WITHHELD) is ExitCode.UNSAFE
    assert get_exit_code(FindingKind.WITHHELD, FindingKind.NODE_FAILED) is ExitCode.PARTIAL


def test_finding_id_depends_on_subject_but_not_on_text() -> None:
    finding = Finding(5, FindingKind.DRIFT, "a", node="3", data_source="globals")
    assert finding.id == Finding(5, FindingKind.DRIFT, "b", node="3", data_source="globals", count=9).id
    assert finding.id != Finding(5, FindingKind.DRIFT, "a", node="globals", data_source="3").id

"""The Prometheus gauges of environments."""

from datetime import timedelta

import msgspec
import pytest
import sqlalchemy as sa
from prometheus_client.parser import text_string_to_metric_families

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.runs import Problem, RunInfo, RunJournal, RunNode
from configdb_sync.infrastructure.store.tenant_schema import HOLDINGS, TENANTS
from configdb_sync.operations.findings.model import Finding, FindingKind
from configdb_sync.operations.findings.store import SKIPPED, FindingStore, WatchRound
from configdb_sync.operations.status.gauges import GAUGES, render_gauges
from tests.support.clocks import ManualClock


def read_samples(database: Database, clock: ManualClock) -> dict[str, float]:
    """Return the samples by ``<environment><tenant> <name> <kind>``, omitting kinds without findings."""
    samples = {}
    for family in text_string_to_metric_families(render_gauges(database, clock).decode()):
        assert family.name.removeprefix("configdb_sync_") in GAUGES
        for sample in family.samples:
            labels = sample.labels
            kind = f" {labels['kind']}" if "kind" in labels else ""
            name = sample.name.removeprefix("configdb_sync_")
            samples[f"{labels['environment']}{labels['tenant']} {name}{kind}"] = sample.value
    return {name: value for name, value in samples.items() if value or " findings " not in name}


@pytest.fixture
def findings(store_database: Database, clock: ManualClock) -> FindingStore:
    return FindingStore(store_database, clock)


def record_run(database: Database, clock: ManualClock, run_id: str, outcome: str) -> None:
    """Store a run of environment 5 in which one node failed."""
    run_info = RunInfo(run_id, environment=5, source="nodes", author="ann", host="elsewhere", pid=1)
    journal = RunJournal(database, run_info, clock)
    journal.begin()
    journal.record_node(RunNode("3", "failed", uploads=0, writes=0, problems=1), [Problem(None, "timed out")])
    journal.abort(outcome, ExitCode.PARTIAL, {})


def test_environment_without_a_watch_round_has_only_run_gauges(store_database: Database, clock: ManualClock) -> None:
    assert read_samples(store_database, clock) == {}
    record_run(store_database, clock, "req-1", "PARTIAL")
    assert read_samples(store_database, clock) == {
        "5 nodes": 1,
        "5 nodes_failed": 1,
        "5 last_run_timestamp_seconds": clock.now().timestamp(),
        "5 last_run_success": 0,
        "5 last_run_nodes_failed": 1,
        "5 keys_pending": 0,
    }


def test_round_and_open_findings_are_exported(
    findings: FindingStore, store_database: Database, clock: ManualClock
) -> None:
    now = clock.now()
    drift = Finding(5, FindingKind.DRIFT, "x", node="3", data_source="globals", count=4)
    open_findings = [
        *(drift, msgspec.structs.replace(drift, node="4", count=1)),
        Finding(5, FindingKind.OVERRIDE_WITHOUT_EFFECT, "x", key="a"),
        Finding(5, FindingKind.OVERRIDE_EXPIRED, "x", key="b"),
        Finding(5, FindingKind.NODE_FAILED, "x", node="9", count=7),
    ]
    findings.save(5, open_findings, lambda _: True)
    findings.save_round(WatchRound(5, now, now, "DRIFT", last_completed=now, nodes=12, overrides=8, expiring=2))
    expected = {
        "5 watch_timestamp_seconds": now.timestamp(),
        "5 watch_complete_timestamp_seconds": now.timestamp(),
        "5 watch_success": 1,
        "5 nodes": 1,
        "5 nodes_failed": 1,
        "5 keys_pending": 0,
        "5 keys_drifted": 5,
        "5 overrides": 8,
        "5 overrides_expiring": 2,
        "5 overrides_expired": 1,
        "5 overrides_without_effect": 1,
        "5 findings drifted": 2,
        "5 findings override-without-effect": 1,
        "5 findings override-expired": 1,
        "5 findings node-failed": 1,
    }
    assert read_samples(store_database, clock) == expected
    clock.sleep(60)
    findings.resolve(5, lambda finding: finding.kind is FindingKind.DRIFT)
    findings.save_round(WatchRound(5, now, clock.now(), "CONFIGDB", "unavailable"))
    after = read_samples(store_database, clock)
    assert after["5 keys_drifted"] == 0, "resolved findings must disappear without a complete round"
    assert after["5 watch_success"] == 0
    assert after["5 watch_complete_timestamp_seconds"] == now.timestamp()
    findings.save_round(WatchRound(5, now, clock.now() + timedelta(1), SKIPPED, "a run is active"))
    assert read_samples(store_database, clock)["5 watch_success"] == 1


def test_tenant_label_is_the_home_tenant(findings: FindingStore, store_database: Database, clock: ManualClock) -> None:
    findings.save_round(WatchRound(5, clock.now(), clock.now(), "CONFIGDB", "unavailable"))
    with store_database.transaction() as connection:
        timestamps = {"created": 1, "updated": 1}
        connection.execute(sa.insert(TENANTS).values(id='ac"me', **timestamps))
        tenant_number = connection.execute(sa.select(TENANTS.c.number)).scalar_one()
        connection.execute(sa.insert(HOLDINGS).values(tenant=tenant_number, environment=5, home=True, **timestamps))
    assert read_samples(store_database, clock)['5ac"me watch_success'] == 0

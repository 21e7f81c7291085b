"""U29: what Prometheus reads of environments, from the product's own database."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest
import sqlalchemy as sa
from prometheus_client.parser import text_string_to_metric_families

from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.store.database import Database
from configdb_sync.store.findings import SKIPPED, Finding, FindingKind, FindingStore, WatchRound
from configdb_sync.store.gauges import GAUGES, render_gauges
from configdb_sync.store.runs import Problem, RunInfo, RunJournal, RunNode
from configdb_sync.store.tenant_schema import HOLDINGS, TENANTS
from tests.support.clocks import ManualClock


def values(database: Database, clock: ManualClock) -> dict[str, float]:
    """All samples with a value above 0, by their names and labels but those of the environment."""
    found = {}
    for family in text_string_to_metric_families(render_gauges(database, clock).decode()):
        assert family.name.removeprefix("configdb_sync_") in GAUGES
        for sample in family.samples:
            labels = sample.labels
            kind = f" {labels['kind']}" if "kind" in labels else ""
            found[f"{labels['environment']}{labels['tenant']} {sample.name.removeprefix('configdb_sync_')}{kind}"] = (
                sample.value
            )
    return {name: value for name, value in found.items() if value or " findings " not in name}


@pytest.fixture
def findings(store_database: Database, clock: ManualClock) -> FindingStore:
    return FindingStore(store_database, clock)


def run(database: Database, clock: ManualClock, identity: str, outcome: str) -> None:
    journal = RunJournal(database, RunInfo(identity, 5, "nodes", "ann", "elsewhere", 1), clock)
    journal.begin()
    journal.record_node(RunNode("3", "failed", 0, 0, 1), [Problem(None, "no answer")])
    journal.abort(outcome, ExitCode.PARTIAL, {})


def test_an_environment_with_runs_and_no_round(store_database: Database, clock: ManualClock) -> None:
    assert values(store_database, clock) == {}
    run(store_database, clock, "req-1", "PARTIAL")
    assert values(store_database, clock) == {
        "5 last_run_timestamp_seconds": clock.now().timestamp(),
        "5 last_run_success": 0,
        "5 last_run_nodes_failed": 1,
    }


def test_counts_of_the_round_and_of_what_is_so(
    findings: FindingStore, store_database: Database, clock: ManualClock
) -> None:
    now = clock.now()
    drift = Finding(5, FindingKind.DRIFT, "x", node="3", data_source="globals", count=4)
    found = [
        *(drift, replace(drift, node="4", count=1)),
        Finding(5, FindingKind.OVERRIDE_WITHOUT_EFFECT, "x", key="a"),
        Finding(5, FindingKind.OVERRIDE_EXPIRED, "x", key="b"),
        Finding(5, FindingKind.NODE_FAILED, "x", node="9", count=7),
    ]
    findings.save(5, found, lambda _: True)
    findings.save_round(WatchRound(5, now, now, "DRIFT", last_completed=now, nodes=12, overrides=8, expiring=2))
    expected = {
        "5 watch_timestamp_seconds": now.timestamp(),
        "5 watch_complete_timestamp_seconds": now.timestamp(),
        "5 watch_success": 1,
        "5 nodes": 12,
        "5 nodes_failed": 1,
        "5 keys_drifted": 5,
        "5 overrides": 8,
        "5 overrides_expiring": 2,
        "5 overrides_expired": 1,
        "5 overrides_without_effect": 1,
        "5 findings drift": 2,
        "5 findings override-without-effect": 1,
        "5 findings override-expired": 1,
        "5 findings node-failed": 1,
    }
    assert values(store_database, clock) == expected
    clock.sleep(60)
    findings.resolve(5, {FindingKind.DRIFT}, {"3", "4"})
    findings.save_round(WatchRound(5, now, clock.now(), "CONFIGDB", "away"))
    after = values(store_database, clock)
    assert (after["5 keys_drifted"], after["5 watch_success"]) == (0, 0), "at once, before the next round"
    assert after["5 watch_complete_timestamp_seconds"] == now.timestamp()
    findings.save_round(WatchRound(5, now, clock.now() + timedelta(1), SKIPPED, "a run is at work"))
    assert values(store_database, clock)["5 watch_success"] == 1


def test_the_environments_home_is_its_tenant(
    findings: FindingStore, store_database: Database, clock: ManualClock
) -> None:
    findings.save_round(WatchRound(5, clock.now(), clock.now(), "CONFIGDB", "away"))
    with store_database.transaction() as one:
        row = {"created": 1, "updated": 1}
        one.execute(sa.insert(TENANTS).values(id='ac"me', **row))
        number = one.execute(sa.select(TENANTS.c.number)).scalar_one()
        one.execute(sa.insert(HOLDINGS).values(tenant=number, environment=5, home=True, **row))
    assert values(store_database, clock)['5ac"me watch_success'] == 0

"""Findings are stored with their history, on both databases."""

import dataclasses
from datetime import timedelta

import pytest
from msgspec.structs import replace

from configdb_sync.infrastructure.store.database import Database
from configdb_sync.operations.findings.model import Finding, FindingKind
from configdb_sync.operations.findings.store import SKIPPED, FindingStore, WatchRound
from tests.support.clocks import ManualClock

DRIFT = Finding(5, FindingKind.DRIFT, "debug", node="3", data_source="globals", count=2)
OTHER_DRIFT = replace(DRIFT, node="10", count=5)
FAILED_RUN = Finding(5, FindingKind.RUN_FAILED, "the last run ended with DIED")


@pytest.fixture
def findings(store_database: Database, clock: ManualClock) -> FindingStore:
    return FindingStore(store_database, clock)


def test_finding_keeps_its_history_until_it_is_resolved(findings: FindingStore, clock: ManualClock) -> None:
    first_seen = clock.now()
    findings.save(5, [DRIFT, OTHER_DRIFT], should_resolve=lambda _: True)
    clock.sleep(60)
    findings.save(
        5, [replace(DRIFT, text="debug and more", count=3)], should_resolve=lambda finding: finding.node != "10"
    )
    updated_finding, unchecked_finding = findings.list_open(5)
    assert updated_finding.text == "debug and more"
    assert updated_finding.count == 3
    assert updated_finding.first_seen_at == first_seen
    assert updated_finding.last_seen_at == first_seen + timedelta(seconds=60)
    assert unchecked_finding.id == OTHER_DRIFT.id, "node 10 was not checked, so its finding must stay open"
    findings.save(5, [], should_resolve=lambda _: True)
    assert findings.list_open() == []
    assert [stored.resolved_at for stored in findings.list_resolved_since(first_seen, 5)] == [clock.now()] * 2
    clock.sleep(60)
    findings.save(5, [DRIFT], should_resolve=lambda _: True)
    (reopened_finding,) = findings.list_open()
    assert (reopened_finding.first_seen_at, reopened_finding.resolved_at) == (clock.now(), None)


def test_findings_are_listed_and_resolved_per_environment(findings: FindingStore) -> None:
    findings.save(5, [DRIFT], should_resolve=lambda _: True)
    findings.save(
        6, [replace(DRIFT, environment=6), replace(OTHER_DRIFT, environment=6)], should_resolve=lambda _: True
    )
    assert [(stored.environment, stored.kind, stored.count) for stored in findings.list_open()] == [
        (5, FindingKind.DRIFT, 2),
        (6, FindingKind.DRIFT, 2),
        (6, FindingKind.DRIFT, 5),
    ]
    findings.resolve(6, lambda _: True)
    assert [stored.id for stored in findings.list_open()] == [DRIFT.id]


def test_resolve_closes_only_the_selected_findings(findings: FindingStore) -> None:
    findings.save(5, [DRIFT, OTHER_DRIFT, FAILED_RUN], should_resolve=lambda _: True)
    findings.resolve(5, lambda finding: finding.node == "3")
    assert [stored.id for stored in findings.list_open()] == [FAILED_RUN.id, OTHER_DRIFT.id]


def test_notification_is_resolved_only_when_all_its_findings_are_resolved(findings: FindingStore) -> None:
    findings.save(5, [DRIFT, OTHER_DRIFT], should_resolve=lambda _: True)
    findings.set_notification([DRIFT, OTHER_DRIFT], 7)
    assert findings.list_unreported(5) == []
    findings.save(5, [DRIFT], should_resolve=lambda _: True)
    assert findings.list_resolved_notifications(5) == []
    findings.save(5, [], should_resolve=lambda _: True)
    assert findings.list_resolved_notifications(5) == [7]
    assert findings.list_resolved_notifications(6) == []
    findings.clear_notification(7)
    assert findings.list_resolved_notifications(5) == []


def test_resolved_findings_are_deleted_after_30_days(findings: FindingStore, clock: ManualClock) -> None:
    started_at = clock.now()
    findings.save(5, [DRIFT, OTHER_DRIFT], should_resolve=lambda _: True)
    findings.set_notification([OTHER_DRIFT], 7)
    findings.save(5, [], should_resolve=lambda _: True)
    clock.sleep(31 * 86400)
    findings.save(5, [], should_resolve=lambda _: True)
    assert [stored.id for stored in findings.list_resolved_since(started_at)] == [OTHER_DRIFT.id], (
        "a finding with an unread notification must be kept"
    )


def test_skipped_round_keeps_the_counts_of_the_last_complete_round(findings: FindingStore, clock: ManualClock) -> None:
    now = clock.now()
    complete_round = WatchRound(5, now, now, "OK", last_completed=now, nodes=3, overrides=2, expiring=1)
    findings.save_round(WatchRound(6, now, now, "CONFIGDB", "unavailable"))
    findings.save_round(complete_round)
    assert findings.read_rounds() == {5: complete_round, 6: WatchRound(6, now, now, "CONFIGDB", "unavailable")}
    clock.sleep(60)
    skipped_round = WatchRound(5, clock.now(), clock.now(), SKIPPED, "a run is active")
    findings.save_round(skipped_round)
    assert findings.read_rounds()[5] == dataclasses.replace(
        skipped_round, last_completed=now, nodes=3, overrides=2, expiring=1
    )

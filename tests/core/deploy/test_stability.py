"""When a series of samples shows that an item is stable, and when that it has failed."""

from collections.abc import Callable

import pytest

from configdb_sync.core.deploy.verify.stability import HealthHistory
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.health import HealthSample

JOB, RESOURCE, ROW = "nova-scheduler", "pacemaker:p_heat-engine", "haproxy:keystone-1"
MISSING, STOPPED, SILENT = "-", "x", "?"


def judge(item: str, get_mark: Callable[[int], str], step: int = 2) -> tuple[str, int]:
    """Return the verdict on an item that has these marks by time, and when it is reached."""
    history = HealthHistory()
    for time in range(0, 150, step):
        mark = get_mark(time)
        healthy = {} if mark in {MISSING, STOPPED} else {item: mark}
        sample = HealthSample(healthy, stopped=frozenset([item] if mark == STOPPED else []))
        history.add(NodeError("no reply") if mark == SILENT else sample, time, time)
        if history.list_failed(frozenset({item})):
            return "failed", time
        if item in history.stable and not history.error:
            return "stable", time
    return "open", 150


@pytest.mark.parametrize(
    ("item", "marks", "expected"),
    [
        pytest.param(JOB, "a", ("stable", 22), id="well"),
        pytest.param(JOB, "aaaaaaaaab", ("stable", 40), id="one restart"),
        pytest.param(JOB, "aaaaaaaaa--b", ("stable", 44), id="one restart with a gap"),
        pytest.param(JOB, "abcd", ("stable", 28), id="crashes until its database is back"),
        pytest.param(JOB, MISSING * 40 + "a", ("stable", 102), id="slow start"),
        pytest.param(JOB, "axxxb", ("stable", 30), id="stopped and started"),
        pytest.param(JOB, "aax", ("failed", 20), id="stopped for good"),
        pytest.param(JOB, "aaa?a", ("stable", 22), id="missed reply"),
        pytest.param(JOB, "a" * 11 + "?a", ("stable", 24), id="missed last reply"),
        pytest.param(JOB, "a" * 11 + MISSING, ("open", 150), id="missing from the last sample"),
        pytest.param(RESOURCE, "a--bbbbbbb-b", ("stable", 44), id="one restart and a failed check"),
        pytest.param(RESOURCE, "aaaaaaaab---c", ("stable", 46), id="worker outlives its parent"),
        pytest.param(ROW, "0-1-2-3" + MISSING * 30 + "4", ("stable", 96), id="rise in HAProxy"),
    ],
)
def test_verdict_comes_as_soon_as_the_samples_allow(item: str, marks: str, expected: tuple[str, int]) -> None:
    assert judge(item, lambda time: marks[min(time // 2, len(marks) - 1)]) == expected


@pytest.mark.parametrize("step", [2, 3, 4])
@pytest.mark.parametrize("period", range(2, 13))
def test_job_that_is_respawned_fails_within_30_seconds(period: int, step: int) -> None:
    verdict, time = judge(JOB, lambda time: str(time // period), step)
    assert (verdict, time <= 30) == ("failed", True)


@pytest.mark.parametrize("lifetime", [3, 6, 11])
def test_resource_that_pacemaker_keeps_starting_fails_within_40_seconds(lifetime: int) -> None:
    verdict, time = judge(RESOURCE, lambda time: str(time // 22) if time % 22 < lifetime else MISSING)
    assert (verdict, time < 40) == ("failed", True)


def test_item_that_is_merely_young_does_not_share_the_failure_of_another() -> None:
    history, connection = HealthHistory(), f"rabbitmq:{JOB}"
    for time in range(0, 18, 2):
        history.add(HealthSample({JOB: str(time), connection: str(time), "nova-api": "1"}), time, time)
    assert history.list_failed(frozenset({JOB, connection, "nova-api"})) == {JOB, connection}


def test_duration_of_a_sample_is_no_evidence() -> None:
    history = HealthHistory()
    for began, ended in [(0, 20), (22, 60)]:
        history.add(HealthSample({JOB: "1"}), began, ended)
    assert not history.stable

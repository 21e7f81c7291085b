"""Only what was seen in a node's files changes the state of its keys, and all outputs have that state."""

from collections import Counter
from collections.abc import Callable
from typing import Any
from unittest import mock

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.overrides.tracking.recorders import SyncTracker
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.core.sync.stages import StageResult, format_stage_log
from configdb_sync.errors import ConfigDBSyncError, NodeFileError
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from tests.core.overrides.outputs import Outputs
from tests.support.cloud import Cloud
from tests.support.nailgun import create_nailgun, serve_in_process

pytestmark = pytest.mark.slow


def list_states(cloud: Cloud) -> list[str]:
    """Run the watch, and return the states of the keys on which all outputs agree."""
    states, _ = Outputs(cloud).assert_all_agree()
    return [f"{entry.node} {'.'.join(entry.key)} {entry.state}" for entry in states]


def list_open_findings(cloud: Cloud) -> list[str]:
    (environment,) = cloud.cli("watch", "--last", "-f", "json").json["environments"]
    return [f"{item['node']} {item['data_source']} {item['kind']}" for item in environment["findings"]]


@pytest.mark.sample("sqlite-9-*")
@pytest.mark.parametrize("command", ["sync", "watch"])
@pytest.mark.parametrize("workers_in_fuel", [2, 9])
def test_nailguns_data_changes_no_state_and_closes_no_finding(cloud: Cloud, command: str, workers_in_fuel: int) -> None:
    nailgun = create_nailgun("9.2", cloud.environment_id, {node: cloud.read(node)["roles"] for node in (1, 2)})
    nailgun.deployment = [cloud.read(node) | {"workers": workers_in_fuel if node == 2 else 2} for node in (1, 2)]
    cloud.env.overrides.set("workers", 9, node=2)
    cloud.rewrite(1, workers=3)
    assert list_states(cloud) == ["2 workers pending"]
    with serve_in_process(nailgun) as url:
        assert cloud.cli(command, "--from", "nailgun", "--nailgun", url).code in {ExitCode.OK, ExitCode.DRIFT}
    assert {"1 astute drifted", "2 astute pending"} <= set(list_open_findings(cloud))
    status = cloud.cli("status", "--exit-code", "-f", "json")
    assert (status.code, status.json["environments"][0]["overridden_keys"]["pending"]) == (ExitCode.DRIFT, 1)
    assert list_states(cloud) == ["2 workers pending"]


@pytest.mark.sample("sqlite")
def test_pre_stage_settles_only_the_files_that_it_handles(cloud: Cloud) -> None:
    cloud.env.overrides.set_many({"motto": "hi", "workers": 9}, node=2, new_key=True)
    assert list_states(cloud) == ["2 motto pending", "2 workers pending"]
    cloud.sync(stage=Stage.PRE)
    assert list_open_findings(cloud) == ["2 override/node pending"]
    assert Outputs(cloud).read_gauges()["keys_pending"] == 1
    assert cloud.cli("status", "--exit-code").code == ExitCode.DRIFT
    assert list_states(cloud) == ["2 motto pending", "2 workers synced"]


@pytest.mark.sample("sqlite")
def test_clock_does_not_decide_what_is_pending(cloud: Cloud) -> None:
    cloud.clock.advance(-3600)
    cloud.env.overrides.set("workers", 9, node=2)
    status = cloud.cli("status", "--exit-code", "-f", "json")
    assert (status.code, status.json["environments"][0]["overridden_keys"]["pending"]) == (ExitCode.DRIFT, 1)


@pytest.mark.sample("sqlite")
def test_file_can_be_both_pending_and_drifted(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 9, all_nodes=True)
    cloud.path(2).write_text(cloud.path(2).read_text().replace("port: 1", "port: 5"))
    assert list_states(cloud) == ["1 workers pending", "2 workers pending"]
    assert list_open_findings(cloud) == ["1 astute pending", "2 astute drifted", "2 astute pending"]
    page = Outputs(cloud).read_page()
    assert (page["1", "astute"], page["2", "astute"]) == (("pending",), ("pending", "drifted"))


@pytest.mark.sample("sqlite", "tuning-box")
def test_override_that_fuel_has_wiped_is_pending_once_the_watch_has_seen_that(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 9, node=2)
    cloud.sync()
    cloud.rewrite(2)
    assert list_states(cloud) == ["2 workers pending"]
    cloud.sync()
    assert [status.progress for status in cloud.env.overrides.list()] == ["synced on 1 of 1, deployment unknown"]
    assert list_open_findings(cloud) == []


@pytest.mark.sample("sqlite")
def test_removal_that_could_not_be_written_stays_pending(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: Any) -> None:
        raise NodeFileError("the disk is full")

    cloud.env.overrides.set("nova", {"port": 7, "db_password": "new"}, node=2, replace=True)
    cloud.sync()
    cloud.env.overrides.unset("nova", node=2)
    monkeypatch.setattr(DirectoryNodes, "write", fail)
    *_, last_line = format_stage_log(cloud.env.sync(stage=Stage.POST), StageResult(ExitCode.OK))
    assert "overridden keys: 1 pending, 0 synced" in last_line
    assert [status.progress for status in cloud.env.overrides.list(include_removed=True)] == ["pending on 1 of 1"]
    assert list_states(cloud) == ["2 nova pending"]


@pytest.mark.sample("sqlite-command0")
@pytest.mark.parametrize("command", [("watch",), ("sync",), ("sync", "--node", 1)])
def test_node_that_nailgun_no_longer_lists_counts_for_no_rule(cloud: Cloud, command: tuple[str]) -> None:
    cloud.env.overrides.set("nova.port", 7, node=2)
    cloud.sync()
    cloud.remove_node(2)
    with serve_in_process(create_nailgun("9.2", cloud.environment_id, {1: cloud.read(1)["roles"]})) as url:
        cloud.cli(*command, "--nailgun", url)
    (status,) = cloud.env.overrides.set("workers", 9, all_nodes=True).statuses
    assert status.progress == "pending on 1 of 1"
    assert [status.progress for status in cloud.env.overrides.list()] == ["pending on 1 of 1", "no node"]
    assert list_states(cloud) == ["1 workers pending"]


@pytest.mark.sample("sqlite", "tuning-box")
def test_metrics_count_a_key_whose_sync_was_killed_before_it_was_tracked(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 9, node=1)
    cloud.sync()
    cloud.env.overrides.unset("workers", node=1)
    cloud.sync()
    cloud.env.overrides.set("workers", 8, node=1)
    with mock.patch.object(SyncTracker, "record", side_effect=ConfigDBSyncError("not stored")):
        cloud.sync()
    assert list_states(cloud) == ["1 workers synced"]


@pytest.mark.sample("sqlite", "tuning-box")
@pytest.mark.slow
def test_gauges_follow_a_change_without_waiting_for_the_watch(cloud: Cloud) -> None:
    outputs, overrides = Outputs(cloud), cloud.env.overrides
    cloud.sync()
    steps: list[Callable[[], object]] = [
        lambda: overrides.set("workers", 7, all_nodes=True),
        lambda: overrides.set("nova.port", 7, node=1),
        lambda: overrides.unset("workers", all_nodes=True),
        cloud.sync,
        lambda: overrides.set("nova.port", 8, node=1),
        lambda: overrides.set("nova.port", 7, node=1),
        lambda: cloud.env.config.override({"workers": 9}, node=1),
        lambda: overrides.unset("nova.port", node=1),
    ]
    for number, step in enumerate(steps):
        step()
        counts, gauges = Counter(entry.state for entry in outputs.list_key_states()), outputs.read_gauges()
        assert (gauges["keys_pending"], gauges["keys_synced"]) == (counts[State.PENDING], counts[State.SYNCED]), number


@pytest.mark.sample("sqlite")
def test_expired_rule_has_no_state_on_a_missing_node(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 9, role="compute", duration="1h")
    cloud.remove_node(2)
    cloud.sync()
    assert [entry.state for entry in Outputs(cloud).list_key_states()] == [State.MISSING]
    cloud.clock.advance(3600)
    assert Outputs(cloud).list_key_states() == []


@pytest.mark.parametrize("server", ["sqlite"])
@pytest.mark.parametrize(("old", "new"), [("workers: 9", "workers: 5"), ("workers: 9", "other: 9")])
def test_edit_of_an_overridden_key_is_one_finding_that_the_watch_repairs(cloud: Cloud, old: str, new: str) -> None:
    cloud.env.overrides.set("workers", 9, node=2)
    cloud.sync()
    cloud.edit(2, "astute", old, new)
    _, (finding,) = Outputs(cloud).assert_all_agree()
    assert finding["kind"] == "drifted"
    assert finding["text"].endswith("the next sync will discard the edit to workers, because overrides take precedence")
    cloud.cli("watch", "--apply")
    assert cloud.read(2)["workers"] == 9

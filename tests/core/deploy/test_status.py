"""Status, lists, the watch, the metrics and the post stage tell pending, synced and deployed apart."""

from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from prometheus_client.parser import text_string_to_metric_families
from werkzeug.wrappers import Response

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.optional_steps import STRICT_VARIABLE
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.core.sync.stages import StageResult, format_stage_log
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore
from configdb_sync.operations.status.gauges import render_gauges
from tests.core.deploy.conftest import FuelCloud
from tests.support.transactions import STAGE_TASKS

WAITING, DEPLOYED = "synced on 1 of 1, not deployed", "deployed on 1 of 1"
UNKNOWN = "synced on 1 of 1, deployment unknown"


def list_progress(fuel: FuelCloud) -> list[str]:
    return [status.progress for status in fuel.env.overrides.list(include_removed=True)]


def count_keys(fuel: FuelCloud) -> Any:
    return fuel.cloud.cli("status", "-f", "json").json["environments"][0]["overridden_keys"]


def read_gauges(fuel: FuelCloud) -> dict[str, float]:
    with closing(fuel.env.session.open_database()) as database:
        text = render_gauges(database, fuel.cloud.clock).decode()
    samples = (sample for family in text_string_to_metric_families(text) for sample in family.samples)
    return {sample.name.removeprefix("configdb_sync_"): sample.value for sample in samples}


def watch(fuel: FuelCloud) -> list[tuple[str, str]]:
    (environment,) = fuel.cloud.cli("watch", "-f", "json").json["environments"]
    return [(finding["kind"], finding["key"]) for finding in environment["findings"]]


def set_and_sync(fuel: FuelCloud, key: str = "workers", value: Any = 9) -> str:
    fuel.env.overrides.set(key, value, node="2")
    return str(fuel.cloud.sync())


def read_post_line(fuel: FuelCloud) -> str:
    """Return the last line of the last ``post`` stage."""
    return list(format_stage_log(fuel.stage_reports[-1], StageResult(ExitCode.OK)))[-1]


@pytest.mark.slow
def test_override_and_its_expiry_pass_through_all_states(fuel: FuelCloud) -> None:
    assert count_keys(fuel) is None
    fuel.env.overrides.set("debug", value=True, role="compute", duration="8h")
    assert (list_progress(fuel), count_keys(fuel)["pending"]) == (["pending on 2 of 2"], 2)
    assert "change to debug takes effect when you run `configdb-sync deploy --env 5`" in str(fuel.cloud.sync())
    assert count_keys(fuel) == {"pending": 0, "synced": 2, "deployed": 0}
    fuel.deploy(node="2")
    listing = fuel.cloud.cli("override", "list")
    assert "1 deployed, 1 synced" in listing.out
    assert listing.err == "Not deployed: debug.\n"
    gauges = read_gauges(fuel)
    assert [gauges[f"keys_{name}"] for name in ("synced", "deployed", "undeployed")] == [1, 1, 1]
    fuel.deploy()
    assert count_keys(fuel) == {"pending": 0, "synced": 0, "deployed": 2}

    fuel.cloud.clock.sleep(9 * 3600)
    assert list_progress(fuel) == ["expired", "pending on 2 of 2"]
    assert count_keys(fuel) == {"pending": 2, "synced": 0, "deployed": 0}
    fuel.cloud.sync()
    _, removed = fuel.cloud.cli("override", "list", "-f", "json").json["overrides"]
    assert (removed["kind"], removed["states"][0]["deployment"]) == ("removed", "not deployed")
    assert "debug (reverted)" in fuel.cloud.cli("status").err
    assert read_gauges(fuel)["removals_undeployed"] == 2
    fuel.deploy()
    assert (list_progress(fuel), count_keys(fuel)) == (["expired"], None)


@pytest.mark.slow
@pytest.mark.parametrize("release", ["9.0.1", pytest.param("9.2", marks=pytest.mark.long)])
def test_only_a_complete_deployment_by_fuel_counts(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", value=True, node="2")
    fuel.engine.deploy_changes()
    assert "0 pending, 1 synced, 0 deployed; not deployed yet: debug" in read_post_line(fuel)
    fuel.run_by_hand("2", "pre_hiera_config", "logging", "top-role-compute", "update_hosts", force=True)
    assert list_progress(fuel) == [WAITING]
    fuel.engine.deploy_changes(force=True)
    assert list_progress(fuel) == [DEPLOYED]
    fuel.engine.deploy_changes()
    assert list_progress(fuel) == [DEPLOYED]


@pytest.mark.slow
@pytest.mark.parametrize("key", ["debug", "neutron_config.database.passwd"])
@pytest.mark.parametrize("node_count", [2])
def test_new_node_is_deployed_after_its_first_deployment(fuel: FuelCloud, key: str) -> None:
    fuel.env.overrides.set(key, "a-value", role="compute", change_type=True)
    fuel.deploy()
    fuel.nailgun.nodes.append(fuel.nailgun.get_node("2") | {"id": 3, "fqdn": "node-3.example.com"})
    fuel.nailgun.get_node("3")["status"] = "provisioned"
    fuel.add_node(3)
    fuel.cloud.path(3, "globals").unlink()
    fuel.engine.deploy_changes()
    assert "not deployed" not in read_post_line(fuel)
    assert (list_progress(fuel), fuel.list_remaining()) == (["deployed on 2 of 2"], [])


@pytest.mark.slow
def test_post_stage_of_a_batch_does_not_advise_to_deploy_its_nodes(fuel: FuelCloud) -> None:
    set_and_sync(fuel)
    fuel.deploy()
    assert read_post_line(fuel) == "ok: all in sync; overridden keys: 0 pending, 1 synced, 0 deployed"


@pytest.mark.slow
def test_key_is_no_longer_deployed_once_tasks_have_run_without_it(fuel: FuelCloud) -> None:
    set_and_sync(fuel)
    fuel.deploy()
    del fuel.engine.actions[STAGE_TASKS["pre"]], fuel.engine.actions[STAGE_TASKS["main"]]  # tolerated failures
    fuel.engine.deploy_changes(force=True)
    assert (fuel.read_nova(2)["DEFAULT/workers"], list_progress(fuel)) == (2, [WAITING])


@pytest.mark.slow
@pytest.mark.parametrize("node_count", [2])
def test_environment_override_and_its_removal_are_deployed(fuel: FuelCloud) -> None:
    for overrides, workers in (({"workers": 9}, 9), ({}, 2)):
        fuel.cloud.call_api("PUT", None, "overrides", overrides)
        fuel.cloud.sync()
        assert "not deployed" in list_progress(fuel)[0]
        fuel.deploy()
        assert fuel.read_nova(2)["DEFAULT/workers"] == workers
        assert [progress.split()[0] for progress in list_progress(fuel)] == ["deployed"] * len(overrides)


@pytest.mark.long
def test_raw_override_and_undo_are_tracked(fuel: FuelCloud) -> None:
    fuel.cloud.put_overrides(2, "astute", {"quantum_settings": {"database": {"passwd": "raw-password"}}})
    fuel.cloud.sync()
    assert list_progress(fuel) == [WAITING]
    set_and_sync(fuel)
    fuel.deploy()
    assert fuel.cloud.cli("history", "undo", "last").code == 0
    fuel.cloud.sync()
    assert list_progress(fuel) == [DEPLOYED, WAITING]


@pytest.mark.slow
@pytest.mark.parametrize("missing", [pytest.param("nailgun", marks=pytest.mark.long), "response"])
def test_deployed_is_unknown_without_nailgun(fuel: FuelCloud, missing: str) -> None:
    set_and_sync(fuel)
    fuel.engine.deploy_changes()
    settings = dict(fuel.cloud.settings)
    if not fuel.cloud.settings.pop(missing, None):
        fuel.nailgun.handlers["/transactions"] = lambda _: Response("down", 503)
    assert list_progress(fuel) == [UNKNOWN]
    assert count_keys(fuel) == {"pending": 0, "synced": 1, "deployed": None}
    gauges = read_gauges(fuel)
    assert (gauges["deployment_known"], gauges.keys() & {"keys_deployed", "keys_undeployed"}) == (0, set())
    assert "configdb-sync deploy" in set_and_sync(fuel, "debug", value=True)
    fuel.cloud.settings |= settings
    fuel.nailgun.handlers.clear()
    assert list_progress(fuel) == [WAITING, WAITING]


@pytest.mark.slow
def test_watch_notifies_after_an_hour_and_never_deploys(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, role="compute")
    watch(fuel)
    assert read_gauges(fuel)["keys_pending"] == 2
    fuel.nailgun.notifications.clear()
    assert fuel.cloud.cli("watch", "--apply", "--no-notify").code == ExitCode.DRIFT
    fuel.nailgun.handlers["/transactions"] = lambda _: Response("down", 503)
    assert watch(fuel) == [("not-deployed", "workers")], "not knowing resolves nothing"
    fuel.nailgun.handlers.clear()
    for hours in (0, 1, 1):
        fuel.cloud.clock.sleep(hours * 3600)
        watch(fuel)
        assert len(fuel.nailgun.notifications) == hours
    assert not fuel.engine.starts
    fuel.deploy()
    assert fuel.cloud.cli("watch", "--last").code == ExitCode.OK


@pytest.mark.slow
def test_unchanged_nodes_cost_no_requests(fuel: FuelCloud) -> None:
    set_and_sync(fuel)
    fuel.deploy()
    fuel.cloud.clock.sleep(1)
    fuel.cloud.sync()
    fuel.nailgun.requests.clear()
    fuel.cloud.sync()
    assert not [path for path, _ in fuel.nailgun.requests if "transactions" in path]
    fuel.cloud.command_line.requests.clear()
    assert count_keys(fuel)["deployed"] == 1
    assert not [path for path, _ in fuel.nailgun.requests if "history" in path]
    node_paths = {request.path for request in fuel.cloud.command_line.requests if "/nodes/" in request.path}
    assert all("/nodes/2/" in path for path in node_paths if "values" in path), "only node 2 has an override"


@pytest.mark.slow
def test_override_that_was_synced_before_tracking_is_not_deployed(fuel: FuelCloud) -> None:
    set_and_sync(fuel)
    fuel.cloud.sync()  # stores the fingerprint
    with closing(fuel.env.session.open_database()) as database:
        TrackedNodeStore(database, 5).delete()
    assert list_progress(fuel) == [UNKNOWN]
    fuel.cloud.sync()
    assert list_progress(fuel) == [WAITING]


@pytest.mark.slow
def test_reinstalled_and_removed_nodes(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, role="compute")
    fuel.deploy()
    fuel.engine.add_transaction("provision")
    fuel.nailgun.get_node("2")["status"] = "provisioned"
    fuel.nailgun.nodes.remove(fuel.nailgun.get_node("3"))
    assert count_keys(fuel) is None


@pytest.mark.slow
def test_deployment_from_before_a_restored_backup_does_not_count_if_fuel_has_run_since(
    fuel: FuelCloud, tmp_path: Path
) -> None:
    set_and_sync(fuel)
    fuel.deploy()
    assert fuel.cloud.cli("admin", "backup", tmp_path / "backup.tgz").code == 0
    set_and_sync(fuel, value=10)
    fuel.deploy()
    set_and_sync(fuel)
    fuel.cloud.close()
    assert fuel.cloud.cli("admin", "restore", tmp_path / "backup.tgz", "--replace").code == 0
    fuel.cloud.sync()
    assert list_progress(fuel) == [WAITING]


@pytest.mark.slow
def test_tracking_never_fails_a_sync(
    fuel: FuelCloud, monkeypatch: pytest.MonkeyPatch, internal_errors: list[str]
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(DeploymentTracker, "record_sync", None)
        patch.delenv(STRICT_VARIABLE)
        set_and_sync(fuel)
        fuel.cloud.sync()
    assert internal_errors
    internal_errors.clear()
    fuel.cloud.sync()
    assert list_progress(fuel) == [WAITING]


@pytest.mark.slow
def test_override_that_arrives_after_globals_waits_for_the_next_deployment(fuel: FuelCloud) -> None:
    def run_globals(node_id: str) -> None:
        fuel.run_task("globals", node_id)
        fuel.env.overrides.set("debug", value=True, node=2)

    fuel.engine.actions["globals"] = run_globals
    fuel.engine.deploy_changes(force=True)
    assert list_progress(fuel) == [WAITING]


def test_sync_without_nailgun_reminds_to_deploy_a_removal(fuel: FuelCloud) -> None:
    del fuel.cloud.settings["nailgun"]
    set_and_sync(fuel)
    fuel.env.overrides.unset("workers", node=2)
    assert "The change to workers takes effect" in str(fuel.cloud.sync())

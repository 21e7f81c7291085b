"""ConfigDB catches up with the registry, even after an outage or a SIGKILL at any step."""

import contextlib
import signal
from pathlib import Path

import pytest

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.configdb.client.capabilities import TUNING_BOX_MASTER
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.infrastructure.store.lease import lock_environment
from configdb_sync.infrastructure.store.runs import RunInfo, RunJournal
from configdb_sync.tenants.paths import ResourcePath
from tests.support import processes
from tests.support.service import run_configdb_server
from tests.support.tenant_urls import build_move_url
from tests.support.waiting import wait_until
from tests.tenants.support import (
    SERVE_TENANTS,
    create_change_info,
    run_tenant_service,
    url_for,
    wait_for_admin_endpoint,
)
from tests.tenants.synced_state import ENVIRONMENT_ID, SyncedState


def mark_as_long_tests(*failpoints: str) -> list[object]:
    return [pytest.param(failpoint, marks=pytest.mark.long) for failpoint in failpoints]


def run_until_killed(state: SyncedState, failpoint: str, *arguments: object) -> None:
    process = processes.run(state.path, "tenant", *arguments, CONFIGDB_SYNC_FAILPOINT=failpoint)
    assert process.returncode == -signal.SIGKILL, process.stderr


def delete_and_purge(state: SyncedState) -> str:
    """Delete and purge tenant ``a``, and return the output of the purge."""
    state.run("delete", "a", "--retention", 0)
    return state.run("purge").out


def test_purge_waits_for_the_environment_lock(state: SyncedState, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CONFIGDB_SYNC_WAIT", "0")
    state.run("delete", "a", "--retention", 0)
    with lock_environment(
        state.registry.database, state.path, ENVIRONMENT_ID, holder="req-1", host="here", wait=0, clock=SystemClock()
    ):
        state.run("purge", exit_code=ExitCode.CONFIGDB)
    assert state.list_tenant_component_sources("a")
    state.run("repair")
    assert state.list_tenant_component_sources("a") is None


@pytest.mark.parametrize(("stage", "waits"), [("pre", True), ("main", True), ("post", False), (None, False)])
def test_purge_waits_between_the_stages_of_a_deployment(state: SyncedState, stage: str | None, waits: bool) -> None:
    run_info = RunInfo("req-1", ENVIRONMENT_ID, "nodes", "ann", "here", 1, stage=stage)
    RunJournal(state.registry.database, run_info, SystemClock()).begin()
    state.run("delete", "a", "--retention", 0)
    state.run("purge", exit_code=ExitCode.CONFIGDB if waits else 0)
    assert bool(state.list_tenant_component_sources("a")) is waits


@pytest.mark.slow
@pytest.mark.parametrize(
    "failpoint",
    [
        *("tenant-moved", "definition-moved:2"),
        *mark_as_long_tests("component-created", "component-attached", "definition-moved", "outbox-done"),
    ],
)
def test_repair_finishes_a_killed_move(state: SyncedState, failpoint: str) -> None:
    run_until_killed(state, failpoint, "move", "a", "b")
    state.assert_readable_by("b")
    state.run("repair")
    state.assert_owned_by("b")
    assert "in sync" in state.run("repair").out


@pytest.mark.slow
@pytest.mark.parametrize(
    "failpoint",
    [
        "tenant-purged",
        "definition-deleted:2",
        *mark_as_long_tests("tenant-marked", "definition-deleted", "outbox-done"),
    ],
)
def test_killed_purge_can_be_finished(state: SyncedState, failpoint: str) -> None:
    if failpoint == "tenant-marked":
        run_until_killed(state, failpoint, "delete", "a", "--retention", 0)
    else:
        state.run("delete", "a", "--retention", 0)
        run_until_killed(state, failpoint, "purge")
    state.run("purge")
    state.run("repair")
    assert state.registry.find_tenant("a") is None
    assert state.list_definition_ids() == [state.bookkeeping_id]
    assert state.list_tenant_component_sources("a") is None
    environment = state.client.get_environment(ENVIRONMENT_ID)
    assert environment is not None
    assert len(environment.components) == 1


def test_purge_keeps_a_definition_whose_id_was_reused(state: SyncedState) -> None:
    (definition,) = state.client.create_component("legacy", ["unrelated"]).definitions
    state.registry.register(create_change_info(), "a", ENVIRONMENT_ID, {"stale": definition.id})
    assert f"kept definition {definition.id}" in delete_and_purge(state)
    assert state.list_component_sources("legacy") == ["unrelated"]
    assert state.list_tenant_component_sources("a") is None


def test_purge_keeps_a_definition_of_the_same_name_in_another_environment(state: SyncedState) -> None:
    (definition,) = state.client.create_component("shortened~0123", ["stale"]).definitions
    state.registry.register(create_change_info(), "a", ENVIRONMENT_ID, {"stale": definition.id})
    delete_and_purge(state)
    assert state.list_component_sources("shortened~0123") == ["stale"]


def test_purge_keeps_a_component_that_gained_a_definition_meanwhile(
    state: SyncedState, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A new tenant with the same ID may already be creating data sources."""
    delete_empty_component = ConfigDBClient.delete_empty_component

    def add_definition_then_delete(client: ConfigDBClient, component_id: int) -> bool:
        state.client.add_definition(component_id, "new")
        return delete_empty_component(client, component_id)

    monkeypatch.setattr(ConfigDBClient, "delete_empty_component", add_definition_then_delete)
    assert "deleted component" not in delete_and_purge(state)
    assert state.list_tenant_component_sources("a") == ["new"]


def test_purge_keeps_the_component_on_tuning_box(state: SyncedState, monkeypatch: pytest.MonkeyPatch) -> None:
    """tuning-box cannot make the deletion conditional on the component being empty."""
    monkeypatch.setattr(ConfigDBClient, "get_capabilities", lambda _client: TUNING_BOX_MASTER)
    assert "kept the empty component" in delete_and_purge(state)
    assert state.list_tenant_component_sources("a") == []
    assert "in sync" in state.run("repair").out


@pytest.mark.slow
@pytest.mark.parametrize("failpoint", ["component-attached", *mark_as_long_tests("tenant-moved", "definition-moved:2")])
def test_restarted_service_finishes_a_killed_move(state: SyncedState, tmp_path: Path, failpoint: str) -> None:
    state.run("repair")  # Empty the outbox, so that only the move reaches the failpoint.
    command = (*SERVE_TENANTS, "--workers", "1")
    environ = processes.build_environ(state.path, CONFIGDB_SYNC_FAILPOINT=failpoint)
    log_path = tmp_path / "service.log"
    with log_path.open("w") as log, processes.run_in_background(command, environ, log=log) as service:
        api = wait_for_admin_endpoint(service, state.path)
        # A background thread applies the move, so it can kill the worker before or after the response is sent.
        with contextlib.suppress(ConnectionError):
            assert api.post(build_move_url(ResourcePath("a", ENVIRONMENT_ID), "b")).status == 303
        wait_until(lambda: f"exited with status {-signal.SIGKILL}" in log_path.read_text())
    state.assert_readable_by("b")
    with run_tenant_service(state.path, "--workers", "1"):
        wait_until(lambda: state.read_recorded_home() == "b")
    state.assert_owned_by("b")


@pytest.mark.slow
def test_service_purges_expired_tenants(state: SyncedState) -> None:
    with run_tenant_service(state.path, "--retention", "0", "--workers", "1") as (api, _):
        assert api.delete(url_for("a")).status == 204
        wait_until(lambda: api.get(url_for("a")).status == 404)
        wait_until(lambda: state.list_tenant_component_sources("a") is None)
        assert api.put(url_for("a")).status == 201


@pytest.mark.slow
def test_service_serves_stored_state_while_configdb_is_down(state: SyncedState) -> None:
    """Reads give 203, and a move is refused because ConfigDB might not support it."""
    arguments = ("--configdb", "http://127.0.0.1:1", "--max-age", "0", "--workers", "1")
    with run_tenant_service(state.path, *arguments) as (api, _):
        response = api.get(url_for("a"))
        assert (response.status, response.json["resource_count"]) == (203, 3)
        assert api.get(url_for("a", ENVIRONMENT_ID)).status == 203
        response = api.get(f"{url_for('a', ENVIRONMENT_ID, 'astute')}?level=nodes=46")
        assert response.status == 203
        assert "effective" not in response.json
        assert api.get(f"{url_for('a')}?fields=id").status == 200
        move_url = build_move_url(ResourcePath("a"), "b")
        assert (api.get(move_url).status, api.post(move_url).status) == (203, 503)
        assert api.delete(url_for("a")).status == 204
        assert api.post(f"{url_for('a')}/action/recover").status == 204
    state.assert_owned_by("a")


@pytest.mark.slow
def test_workers_that_used_configdb_refuse_moves_once_it_is_down(state: SyncedState) -> None:
    with (
        run_configdb_server("--auth", "none", environ=processes.build_environ(state.path)) as (url, configdb),
        run_tenant_service(state.path, "--configdb", url, "--workers", "2", "--drivers", "none") as (api, _),
    ):
        values_url = f"{url_for('a', ENVIRONMENT_ID, 'astute')}?level=nodes=46"
        assert {api.get(values_url).status for _ in range(4)} == {200}
        for source, destination in [("a", "b"), ("b", "a")] * 2:
            assert api.post(build_move_url(ResourcePath(source), destination)).status == 303
        wait_until(lambda: state.registry.count_outbox_entries() == 0)
        configdb.terminate()
        configdb.wait(60)
        responses = [api.post(build_move_url(ResourcePath("a"), "b")) for _ in range(4)]
        assert {(response.status, response.headers.get("retry-after")) for response in responses} == {(503, "5")}
    state.assert_owned_by("a")

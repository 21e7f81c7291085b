"""An edit of an overridden option in its service's file is a finding, and ``deploy`` repairs it."""

import json
from typing import Any

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from tests.core.deploy.conftest import MANAGED_OPTION, NEW_OPTION, NOVA, FuelCloud, format_option_key
from tests.core.deploy.controllers import set_online

pytestmark = pytest.mark.slow

KEY = format_option_key(NEW_OPTION)
EDIT = f"{KEY} was changed in the service's configuration file"


@pytest.fixture(autouse=True)
def _deploy_option(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(KEY, 600, role="compute")
    fuel.deploy()
    fuel.bus.calls.clear()


def watch(fuel: FuelCloud) -> str:
    return fuel.cloud.cli("watch", "--format", "json").out


def test_edit_is_a_finding_until_it_is_repaired(fuel: FuelCloud) -> None:
    assert (fuel.cloud.cli("watch").code, fuel.bus.calls) == (ExitCode.OK, [("read", ["2", "3"])])
    fuel.get_node(3).write_options({NEW_OPTION: "hunter"})
    for _ in range(2):
        result = fuel.cloud.cli("watch", "--format", "json")
        assert (result.code, EDIT in result.out, "hunter" in result.out + result.err) == (ExitCode.DRIFT, True, False)
    (status,) = fuel.env.overrides.list()
    assert {node_id: str(state) for node_id, state in status.nodes.items()} == {"2": "deployed", "3": "synced"}
    fuel.deploy()
    assert (fuel.get_node(3).options[NEW_OPTION], fuel.cloud.cli("watch").code) == (600, ExitCode.OK)
    assert EDIT not in watch(fuel)


def test_deploy_repairs_a_deleted_line_without_the_watch(fuel: FuelCloud) -> None:
    for node_id in (2, 3):
        fuel.get_node(node_id).write_options({NEW_OPTION: None})
        fuel.get_node(node_id).restart(NOVA)
    fuel.deploy()
    assert [fuel.read_nova(node_id)[NEW_OPTION] for node_id in (2, 3)] == [600, 600]


def test_changed_rule_is_no_edit_and_hides_none_on_another_node(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(KEY, 700, node=2)
    assert EDIT not in watch(fuel)
    for node_id in (2, 3):
        fuel.get_node(node_id).write_options({NEW_OPTION: 700})
    assert watch(fuel).count(EDIT) == 1


def test_offline_node_and_open_batch_are_not_asked(fuel: FuelCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(*_: Any) -> None:
        raise KeyboardInterrupt

    fuel.env.overrides.set(format_option_key(MANAGED_OPTION), 9, node=2)
    monkeypatch.setattr(ServiceSupervisor, "reload_options", interrupt)
    with pytest.raises(KeyboardInterrupt):
        fuel.env.deploy()
    set_online(fuel, 3, is_online=False)
    fuel.bus.calls.clear()
    watch(fuel)
    assert fuel.bus.calls == []


def test_interrupted_noop_run_does_not_hide_an_edit(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.interrupt_noop_run()
    fuel.get_node(2).write_options({NEW_OPTION: 700})
    assert EDIT in watch(fuel)


def test_interrupted_noop_run_does_not_change_the_plan(fuel: FuelCloud) -> None:
    fuel.get_node(2).write_options({NEW_OPTION: 700})
    fuel.get_node(2).restart(NOVA)
    fuel.env.overrides.set(format_option_key(NEW_OPTION), 700, node=2)
    batches = fuel.env.plan_rollout().batches
    fuel.interrupt_noop_run()
    assert fuel.env.plan_rollout().batches == batches


def test_file_without_a_reader_counts_only_where_a_rollout_would_write_it(fuel: FuelCloud) -> None:
    fuel.cloud.rewrite(2, configuration_options={"types_filter": ["package"]})
    fuel.cloud.sync()
    for node_id in (2, 3):
        fuel.get_node(node_id).write_options({NEW_OPTION: None})
        fuel.get_node(node_id).stop(NOVA)
    watch(fuel)
    assert fuel.list_remaining() == ["3"]


def test_node_that_does_not_reply_is_named_and_hides_no_edit_on_another(
    fuel: FuelCloud, caplog: pytest.LogCaptureFixture
) -> None:
    fuel.get_node(2).is_reachable = False
    fuel.get_node(3).write_options({NEW_OPTION: 700})
    assert (watch(fuel).count(EDIT), "service options of node 2" in caplog.text) == (1, True)


def test_file_that_changes_while_fuel_deploys_is_no_edit(fuel: FuelCloud) -> None:
    fuel.get_node(3).write_options({NEW_OPTION: 700})
    fuel.engine.add_transaction("deployment", "running")
    with fuel.engine.hold():
        assert EDIT not in watch(fuel)


def test_edit_is_one_finding_and_another_node_that_waits_has_its_own(fuel: FuelCloud) -> None:
    def list_findings() -> list[tuple[str, str]]:
        (environment,) = json.loads(watch(fuel))["environments"]
        return sorted((finding["node"], finding["text"]) for finding in environment["findings"])

    fuel.get_node(3).write_options({NEW_OPTION: 700})
    assert [list_findings(), list_findings()] == [[("3", EDIT)]] * 2
    fuel.env.overrides.set(KEY, 800, node=2)
    fuel.cloud.sync()
    (_, waiting_text), edit = list_findings()
    assert (waiting_text.startswith("node 2: "), edit) == (True, ("3", EDIT))
    fuel.deploy(node=2)
    assert list_findings() == [("3", EDIT)]

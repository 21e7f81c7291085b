"""``deploy`` succeeds only if every service still runs, and has read its options."""

from unittest import mock

import pytest

from configdb_sync.api import ExitCode, RolloutFailedError, ServiceStoppedError
from configdb_sync.api.wiring import sources
from configdb_sync.core.deploy.show.report_text import render_rollout_report
from tests.core.deploy.conftest import MANAGED_OPTION, NEW_OPTION, NOVA, FuelCloud, format_option_key
from tests.core.deploy.memory_cloud import OPTION, SERVICE, MemoryCloud

pytestmark = pytest.mark.slow


def plant_task_that_stops_nova(fuel: FuelCloud) -> None:
    fuel.add_task("planted", ("compute",), None, "")
    fuel.engine.actions["planted"] = lambda node_id: fuel.get_node(node_id).stop(NOVA)


def test_stopped_service_fails_the_first_node_and_no_later_batch_starts(fuel: FuelCloud) -> None:
    plant_task_that_stops_nova(fuel)
    fuel.env.overrides.set("debug", True, all_nodes=True)
    result = fuel.cloud.cli("deploy", "--yes")
    assert (result.code, fuel.list_batches()) == (ExitCode.PARTIAL, ["1", "2"])
    assert "Problem: unhealthy on node 2 after the change: nova-compute" in result.out
    assert "Completed: node 1\nMay be partially deployed: debug (node 2)\nNot started: node 3\n" in result.out
    assert "Next: revert the change with `configdb-sync history undo" in result.out
    # Nailgun's history shows a complete deployment, which must not count.
    assert [status.progress for status in fuel.env.overrides.list()] == ["deployed on 1 of 3, held on 2"]
    assert fuel.cloud.cli("history", "undo", "last").code == ExitCode.OK
    assert fuel.list_remaining() == ["1", "2"]


def test_service_that_an_earlier_attempt_stopped_is_still_expected_until_the_stop_is_accepted(
    computes: MemoryCloud,
) -> None:
    computes.engine.actions["update_hosts"] = lambda node_id: computes.nodes[node_id].stop(SERVICE)
    computes.override("workers", 9, "1")
    for retry in (False, True):
        assert [type(error) for error in computes.deploy(retry=retry).errors] == [ServiceStoppedError]
    assert computes.deploy(retry=True, allow_stop=["nova-*"]).exit_code == ExitCode.OK
    computes.override("workers", None, "1")
    assert computes.deploy().exit_code == ExitCode.OK


def test_service_that_a_failed_transaction_left_stopped_is_named(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    fuel.engine.failing.add(("2", "enable_nova_compute_service"))
    assert [type(error) for error in fuel.env.deploy().errors] == [ServiceStoppedError, RolloutFailedError]


def test_service_that_keeps_crashing_fails_only_its_node(computes: MemoryCloud) -> None:
    computes.engine.actions["update_hosts"] = lambda node_id: computes.nodes[node_id].crashing.update(
        [SERVICE] if node_id == "3" else []
    )
    computes.override("workers", 9, "123")
    report = computes.deploy()
    assert [type(error) for error in report.errors] == [ServiceStoppedError]
    assert (report.deployed_ids, computes.list_undeployed()) == (("1", "2"), "3")


def test_service_that_comes_back_within_the_wait_passes(fuel: FuelCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    def sleep(seconds: float) -> None:
        fuel.cloud.clock.advance(seconds)
        if fuel.cloud.clock.elapsed > 10:
            fuel.get_node(2).start(NOVA)

    plant_task_that_stops_nova(fuel)
    fuel.get_node(2).start("user@0")
    fuel.engine.actions["logging"] = lambda _: fuel.get_node(2).stop("user@0")  # Someone logs out.
    monkeypatch.setattr(fuel.cloud.clock, "sleep", sleep)
    fuel.env.overrides.set("debug", True, node=2)
    fuel.deploy()


def test_node_that_does_not_respond_to_the_check_fails(computes: MemoryCloud) -> None:
    computes.override("workers", 9, "1")
    node = computes.nodes["1"]
    node.is_reachable = False
    assert "cannot list the services on node 1" in computes.deploy().errors[0].message
    assert computes.engine.starts == []

    node.is_reachable = True
    computes.engine.actions["update_hosts"] = lambda _: setattr(node, "is_reachable", False)
    (error,) = computes.deploy().errors
    assert ("cannot finish the health check on node 1" in error.message, computes.list_undeployed()) == (True, "1")


def test_check_that_cannot_run_is_reported(fuel: FuelCloud) -> None:
    fuel.get_node(2).init_system = "none"
    fuel.env.overrides.set("debug", True, node=2)
    text = fuel.cloud.cli("deploy", "--yes").out
    assert "Not checked: services (neither Upstart" in text
    assert text.endswith("Deployed node 2, but not everything could be checked.\n")
    # The fixture ``monkeypatch`` outlives ``fuel``, so it would put that one's patch back for all later tests.
    with mock.patch.object(type(sources.get_provider(fuel.cloud.root)), "get_services", return_value=None):
        fuel.env.overrides.set(format_option_key(NEW_OPTION), 600, node=3)
        report = fuel.env.deploy()
        assert report.details == ("not checked: services (MCollective is required) (node 3)",)
        assert (report.exit_code, fuel.list_remaining()) == (ExitCode.PARTIAL, ["3"])


def test_new_option_is_read_by_the_service_and_leaves_the_file_when_it_expires(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(format_option_key(NEW_OPTION), 600, node=2, duration="1h")
    assert fuel.deploy(redeploy=True).details == ("restarted nova-compute to read /etc/nova/nova.conf (node 2)",)
    assert fuel.read_nova(2)[NEW_OPTION] == 600
    fuel.cloud.clock.advance(7200)
    assert fuel.deploy().details == ()
    assert NEW_OPTION not in {*fuel.read_nova(2), *fuel.get_node(2).options}


def test_option_that_fuel_manages_returns_to_fuels_value(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(format_option_key(MANAGED_OPTION), 9, node=2)
    assert (fuel.deploy(redeploy=True).details, fuel.read_nova(2)[MANAGED_OPTION]) == ((), 9)
    fuel.env.overrides.unset(format_option_key(MANAGED_OPTION), node=2)
    fuel.deploy()
    assert fuel.read_nova(2)[MANAGED_OPTION] == 2


def test_option_that_a_larger_rule_drops_is_removed_and_one_that_moves_to_another_rule_stays(fuel: FuelCloud) -> None:
    options = {title: {"value": 1} for title in ("a/dropped", "a/moved", "a/kept")}
    fuel.env.overrides.set("configuration.nova_config", options, node=2)
    fuel.deploy()
    fuel.env.overrides.set("configuration.nova_config", {"a/kept": {"value": 1}}, node=2)
    fuel.cloud.sync()
    fuel.env.overrides.set(format_option_key("a/moved"), 1, node=2)
    assert [option.title for key in fuel.deploy().plan.keys["2"] for option in key.dropped_options] == ["a/dropped"]
    assert fuel.read_nova(2).keys() & options == {"a/moved", "a/kept"}


def test_option_that_puppet_skipped_in_a_successful_task_is_not_deployed(fuel: FuelCloud) -> None:
    invalid_key = "configuration.nova_config.DEFAULT/a.valeu"
    fuel.env.overrides.set_many({format_option_key(NEW_OPTION): 600, invalid_key: 1}, role="compute", new_key=True)
    (error,) = fuel.env.deploy().errors
    assert f"did not write {NEW_OPTION}" in error.message
    assert (fuel.list_batches(), fuel.list_remaining()) == (["2"], ["2", "3"])
    fuel.env.overrides.unset(invalid_key, role="compute")
    fuel.deploy(node=2)
    assert fuel.read_nova(2)[NEW_OPTION] == 600


def test_resource_that_is_no_option_is_never_removed(computes: MemoryCloud) -> None:
    del computes.engine.actions["create_resources"]
    computes.override("configuration.package.htop.ensure", "present", "1")
    assert computes.deploy().exit_code == ExitCode.OK
    computes.override("configuration.package.htop.ensure", None, "1")
    report = computes.deploy()
    assert report.notes == (
        "package[htop] is no longer overridden, but was left unchanged. A rollout can only undo options"
        " in configuration files, so undo this change manually (node 1)",
    )
    assert (report.exit_code, "write" in dict(computes.bus.calls)) == (ExitCode.OK, False)


def test_option_is_not_deployed_until_a_daemon_that_we_cannot_restart_has_read_it(fuel: FuelCloud) -> None:
    node = fuel.get_node(1)
    node.start("nova-api")
    node.unmanaged.add("nova-api")
    fuel.env.overrides.set(format_option_key(NEW_OPTION), 600, node=[1, 2])
    report = fuel.env.deploy()
    assert (report.exit_code, report.deployed_ids, list(report.undeployed)) == (ExitCode.PARTIAL, (), ["1"])
    assert "nova-api started before /etc/nova/nova.conf changed" in report.notes[0]
    node.restart("nova-api")
    assert fuel.deploy().deployed_ids == ("1", "2")


def test_removal_ends_once_a_daemon_that_we_cannot_restart_was_restarted(fuel: FuelCloud) -> None:
    node = fuel.get_node(2)
    fuel.env.overrides.set(format_option_key(MANAGED_OPTION), 9, node=2)
    fuel.deploy()
    node.start("nova-api")
    node.unmanaged.add("nova-api")
    fuel.env.overrides.unset(format_option_key(MANAGED_OPTION), node=2)
    for _ in range(2):
        assert list(fuel.env.deploy().undeployed) == ["2"]
    node.restart("nova-api")
    assert (fuel.deploy().deployed_ids, node.options[MANAGED_OPTION]) == (("2",), 2)


def test_removal_gets_fuels_value_from_a_task_that_does_not_read_the_key(fuel: FuelCloud) -> None:
    fuel.add_task("network", ("compute",), "changed($.other)", "nova_config { 'neutron/url': value => 'fuel' }")
    fuel.engine.actions["network"] = lambda _: fuel.get_node(2).write_options({"neutron/url": "fuel"})
    fuel.env.overrides.set(format_option_key("neutron/url"), "ours", node=2)
    fuel.deploy(redeploy=True)
    fuel.env.overrides.unset(format_option_key("neutron/url"), node=2)
    fuel.deploy()
    assert fuel.read_nova(2)["neutron/url"] == "fuel"


def test_removal_that_only_the_sync_finds_needs_confirmation(fuel: FuelCloud) -> None:
    fuel.cloud.rewrite(2, configuration={"nova_config": {"a/b": {"value": 1}}})
    fuel.cloud.sync()
    fuel.env.overrides.set("configuration.nova_config", {"c/d": {"value": 2}}, node=2, replace=True)
    report = fuel.env.deploy(confirm=lambda plan: not plan.keys["2"][0].dropped_options)
    assert (report.is_declined, {script for script, _ in fuel.bus.calls}) == (True, {"health", "read"})


def test_fuels_own_deployment_neither_deploys_nor_removes_an_option(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(format_option_key(NEW_OPTION), 600, node=2)
    fuel.engine.deploy_changes(force=True)
    assert (NEW_OPTION in fuel.read_nova(2), fuel.list_remaining()) == (False, ["2"])
    fuel.env.overrides.unset(format_option_key(NEW_OPTION), node=2)
    fuel.engine.deploy_changes(force=True)
    assert (NEW_OPTION in fuel.read_nova(2), fuel.list_remaining()) == (True, ["2"])
    fuel.deploy()
    assert NEW_OPTION not in fuel.read_nova(2)


def test_failure_after_an_option_was_removed_says_that_fuels_value_may_be_missing(computes: MemoryCloud) -> None:
    computes.override(OPTION, 9, "1")
    computes.deploy(redeploy=True)
    computes.override(OPTION, None, "1")
    computes.engine.failing.add(("1", "nova"))
    text = " ".join(render_rollout_report(computes.deploy()))
    warning = "These options may be missing from their files until the node is deployed"
    assert f"{warning}: {OPTION} (node 1)" in text

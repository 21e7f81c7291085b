"""One bad value costs one controller of three, and the printed way back repairs it."""

import re
import shlex
from pathlib import Path

import pytest

from configdb_sync.api import DegradedClusterError, ExitCode, SettingsError
from tests.core.deploy.conftest import NEW_PASSWORD, PASSWORD_KEY, FuelCloud, Interrupter
from tests.core.deploy.controllers import (
    BAD_VALUES,
    GOOD_OPTION,
    list_outages,
    list_serving,
    set_online,
    start_controllers,
)
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, MemoryCloud

pytestmark = pytest.mark.slow


@pytest.fixture
def node_count() -> int:
    return 3


@pytest.fixture
def controller_count() -> int:
    return 3


@pytest.fixture
def fuel(fuel: FuelCloud) -> FuelCloud:
    start_controllers(fuel)
    # Options run Fuel's tasks here, as before 9.2. `test_direct` has the other way.
    fuel.remove_task("create_resources")
    return fuel


def go_back(fuel: FuelCloud, output: str, exit_code: ExitCode = ExitCode.OK) -> None:
    (line,) = re.findall(r"^Next: [^\n]*?`configdb-sync deploy[^`]*`", output, re.MULTILINE)
    *reverts, deploy = (shlex.split(command) for command in re.findall(r"`configdb-sync ([^`]+)`", line))
    for command in reverts:
        assert fuel.cloud.cli(*command).code == ExitCode.OK
    assert fuel.cloud.cli(*deploy, "--yes").code == exit_code


@pytest.mark.sample("nova.conf:DEFAULT/scheduler_driver*")
@pytest.mark.parametrize(("key", "value", "item"), BAD_VALUES)
def test_bad_value_stops_at_the_first_controller(fuel: FuelCloud, key: str, value: str, item: str) -> None:
    fuel.env.overrides.set(key, value, role="controller")
    for flags in ([], ["--retry"]):
        result = fuel.cloud.cli("deploy", "--yes", *flags)
        assert (result.code, list_serving(fuel)) == (ExitCode.PARTIAL, [2, 3])
        assert re.search(rf"^Problem: unhealthy on node 1.*{item}", result.out, re.MULTILINE)
    assert fuel.cloud.cli("deploy", "--yes", "--retry", "--node", "2").code == ExitCode.UNSAFE
    assert item in list_outages(fuel, "--last")[0]
    go_back(fuel, result.out)
    assert (list_serving(fuel), set(fuel.list_batches()), list_outages(fuel, "--last")) == ([1, 2, 3], {"1"}, [])


def test_good_option_is_read_and_the_result_names_the_checks(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(GOOD_OPTION, 7200, role="controller")
    result = fuel.cloud.cli("deploy", "--yes")
    assert (result.code, fuel.list_batches(), list_serving(fuel)) == (ExitCode.OK, ["1", "2", "3"], [1, 2, 3])
    assert "Checked: services (nodes 1, 2, 3)\nNot checked: whether real requests succeed" in result.out
    assert fuel.get_node(3).processes["keystone-main"].options == {"token/expiration": 7200}


@pytest.mark.parametrize("policy", ["stop", "ignore"])
def test_quorum_is_required_again_after_a_failed_batch_unless_it_never_was(
    controllers: MemoryCloud, policy: str
) -> None:
    node = controllers.nodes["2"]
    node.quorum_policy = policy
    controllers.engine.actions["nova"] = lambda _: setattr(node, "quorum_policy", "ignore")
    controllers.engine.failing.add(("2", "update_hosts"))
    controllers.override("workers", 5, "2")
    assert (len(controllers.deploy().errors), node.quorum_policy) == (1, policy)


@pytest.mark.sample("True")
@pytest.mark.parametrize("is_whole_block", [False, True])
def test_shared_password_goes_together_and_takes_no_other_key_along(fuel: FuelCloud, is_whole_block: bool) -> None:
    if is_whole_block:
        fuel.env.overrides.set("quantum_settings", {"database": {"passwd": NEW_PASSWORD}}, role="controller")
    else:
        fuel.env.overrides.set(PASSWORD_KEY, NEW_PASSWORD, role="controller")
    assert f"In one batch because {PASSWORD_KEY} must be the same" in fuel.cloud.cli("deploy", "--dry-run").out
    fuel.env.overrides.set(GOOD_OPTION, 7200, role="controller")
    result = fuel.cloud.cli("deploy", "--yes")
    assert (result.code, "--together controller" in result.err, fuel.list_batches()) == (ExitCode.UNSAFE, True, [])
    assert (fuel.cloud.cli("deploy", "--yes", "--together", "controller").code, fuel.list_batches()) == (0, ["1,2,3"])


def test_way_back_works_after_all_controllers_broke_together(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(*BAD_VALUES[2][:2], role="controller")
    result = fuel.cloud.cli("deploy", "--yes", "--together", "controller")
    assert list_serving(fuel) == []
    go_back(fuel, result.out)
    assert list_serving(fuel) == [1, 2, 3]


@pytest.mark.parametrize("node_count", [4])
def test_way_back_reverts_all_begun_keys_and_never_brings_one_back(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(*BAD_VALUES[0][:2], role="controller")
    fuel.env.overrides.set(GOOD_OPTION, 7200, role="controller")
    fuel.env.overrides.set("workers", 5, node=4)
    output = fuel.cloud.cli("deploy", "--yes").out
    for revision in re.findall(r"history undo (\d+)", output):
        assert fuel.cloud.cli("history", "undo", revision).code == ExitCode.OK
    fuel.engine.failing.add(("1", "logging"))
    output = fuel.cloud.cli("deploy", "--yes").out
    fuel.engine.failing.clear()
    go_back(fuel, output)
    assert (list_serving(fuel), len(fuel.env.overrides.list())) == ([1, 2, 3], 1)


@pytest.mark.sample("replaced twice")
@pytest.mark.parametrize("change", ["replaced", "temporary", "per node", "replaced twice", "unset"])
def test_way_back_keeps_a_deployed_value_and_touches_no_other_node(fuel: FuelCloud, change: str) -> None:
    overrides = fuel.env.overrides
    overrides.set("workers", 3, node=[1, 2])
    fuel.deploy()
    if change == "unset":
        overrides.unset("workers", node=[1, 2])
    elif change == "per node":
        overrides.set("workers", 5, node=1)
        overrides.set("workers", 5, node=2)
    else:
        for value in (4, 5) if change == "replaced twice" else (5,):
            overrides.set("workers", value, node=[1, 2], duration="1h" if change == "temporary" else None)
    for _ in range(2):  # The second failure must not advise to go back any further.
        output = fuel.cloud.cli("deploy", "--yes", "--check", "false").out
        for revision in re.findall(r"history undo (\d+)", output):
            assert fuel.cloud.cli("history", "undo", revision).code == ExitCode.OK
    # The value 4 has failed in the second attempt, so it is left out.
    go_back(fuel, output, ExitCode.PARTIAL if change == "replaced twice" else ExitCode.OK)
    assert fuel.list_batches()[2:] == ["1"] * 3
    assert fuel.cloud.read_key("workers") == [3, 3]
    assert [status.value for status in overrides.list()] == [4 if change == "replaced twice" else 3] * 2


def test_resumed_rollout_does_not_activate_a_value_that_was_withdrawn(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(*BAD_VALUES[4][:2], role="controller")
    with pytest.raises(KeyboardInterrupt):
        fuel.env.deploy(listener=Interrupter())
    fuel.engine.advance()
    fuel.env.overrides.unset(BAD_VALUES[4][0], role="controller")
    fuel.deploy()


def test_accepted_stop_counts_only_once_the_node_is_deployed(controllers: MemoryCloud) -> None:
    controllers.override("workers", BAD, "123")
    assert controllers.deploy().errors
    assert controllers.deploy(allow_stop=["nova-*"], confirm=lambda _: False).is_declined
    assert controllers.journal.stopped_services == {"1": {SERVICE}}


class TestWeakCluster:
    @pytest.mark.sample("offline", "unreachable", "keystone-main")
    @pytest.mark.parametrize("fault", ["offline", "unreachable", "keystone-main", "nova-scheduler"])
    def test_is_refused_before_anything_changes(self, fuel: FuelCloud, fault: str) -> None:
        set_online(fuel, 3, is_online=fault != "offline")
        fuel.get_node(3).is_reachable &= fault != "unreachable"
        fuel.get_node(3).stop(fault)
        fuel.env.overrides.set("workers", 5, node=1)
        with pytest.raises(DegradedClusterError, match=rf"{fault}.*\(node 3\)"):
            fuel.env.deploy()
        assert fuel.cloud.read(1)["workers"] != 5
        assert fuel.deploy(allow_degraded=True).deployed_ids == ("1",)

    @pytest.mark.parametrize("node_count", [4])
    def test_stops_neither_a_compute_nor_a_noop_run(self, fuel: FuelCloud) -> None:
        set_online(fuel, 3, is_online=False)
        fuel.env.overrides.set("workers", 5, node=[1, 4])
        fuel.deploy(role="compute")
        fuel.deploy(noop=True)

    def test_consent_covers_every_batch(self, controllers: MemoryCloud) -> None:
        controllers.nodes["3"].stop(SERVICE)
        controllers.override("workers", 5, "12")
        assert controllers.deploy(allow_degraded=True).deployed_ids == ("1", "2")

    @pytest.mark.parametrize("node_count", [4])
    def test_offline_compute_is_no_obstacle(self, fuel: FuelCloud) -> None:
        set_online(fuel, 4, is_online=False)
        fuel.env.overrides.set("workers", 5, node=1)
        fuel.deploy()

    def test_member_that_goes_offline_meanwhile_stops_the_rollout(self, fuel: FuelCloud) -> None:
        fuel.engine.actions["logging"] = lambda _: fuel.nailgun.get_node("3").update(online=False)
        fuel.env.overrides.set("workers", 5, role="controller")
        report = fuel.env.deploy()
        assert (report.exit_code, fuel.list_batches(), fuel.cloud.read(2)["workers"]) == (ExitCode.UNSAFE, ["1"], 2)
        go_back(fuel, f"Next: {report.way_back}")

    def test_harm_to_a_peer_fails_even_the_last_batch(self, controllers: MemoryCloud) -> None:
        controllers.engine.actions["update_hosts"] = lambda _: controllers.nodes["3"].stop(SERVICE)
        controllers.override("workers", 5, "1")
        report = controllers.deploy()
        assert (report.exit_code, "unhealthy on node 3" in report.errors[0].message) == (ExitCode.PARTIAL, True)

        del controllers.engine.actions["update_hosts"]
        controllers.override("workers", None, "1")
        assert (controllers.deploy().exit_code, controllers.list_values("workers")) == (ExitCode.OK, [2, 2, 2])

    @pytest.mark.sample("sync")
    @pytest.mark.parametrize("command", ["status", "sync", "watch --apply", "deploy --yes --noop"])
    def test_second_attempt_does_not_give_the_value_to_a_peer_that_it_has_harmed(
        self, fuel: FuelCloud, command: str
    ) -> None:
        fuel.engine.actions["logging"] = lambda _: fuel.get_node(3).stop("nova-scheduler")
        fuel.env.overrides.set("workers", 5, role="controller")
        output = fuel.cloud.cli("deploy", "--yes").out
        del fuel.engine.actions["logging"]
        assert fuel.cloud.cli(*command.split()).code in {ExitCode.OK, ExitCode.PARTIAL}
        for selection in (["--node", "3"], []):
            assert fuel.cloud.cli("deploy", "--yes", *selection).code == ExitCode.PARTIAL
            assert fuel.cloud.read(3)["workers"] == 2
        go_back(fuel, output)
        assert list_serving(fuel) == [1, 2, 3]

    def test_broken_member_itself_can_be_deployed(self, controllers: MemoryCloud) -> None:
        controllers.nodes["3"].stop(SERVICE)
        controllers.override("workers", 5, "123")
        controllers.selected_ids = ["3"]
        assert controllers.deploy().exit_code == ExitCode.OK

    def test_going_back_needs_no_option(self, controllers: MemoryCloud) -> None:
        controllers.set_offline("3")
        controllers.override(OPTION, BAD, "123")
        assert controllers.deploy(redeploy=True, allow_degraded=True).errors
        with pytest.raises(DegradedClusterError):
            controllers.deploy(redeploy=True, retry=True)
        controllers.override(OPTION, None, "123")
        assert controllers.deploy(redeploy=True).exit_code == ExitCode.OK

    def test_intended_stop_does_not_block_the_next_member(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set(*BAD_VALUES[3][:2], node=[1, 2])
        assert fuel.deploy(allow_stop="heat-engine").deployed_ids == ("1", "2")


def test_routing_agent_is_restarted_only_with_consent(fuel: FuelCloud) -> None:
    agent = fuel.get_node(1).processes["neutron-l3-agent"]
    fuel.env.overrides.set("neutron.conf:DEFAULT/dhcp_lease_duration", 90, node=[1, 2])
    result = fuel.cloud.cli("deploy", "--yes")
    assert (result.code, fuel.list_batches()) == (ExitCode.PARTIAL, ["1"])
    assert "requires `configdb-sync deploy --allow-agent-restart" in result.out
    assert fuel.get_node(1).processes["neutron-l3-agent"] is agent
    assert fuel.cloud.cli("deploy", "--yes", "--allow-agent-restart").code == ExitCode.OK


class TestProbe:
    def test_runs_after_each_batch_and_its_node_is_repaired_first(self, fuel: FuelCloud, tmp_path: Path) -> None:
        log = tmp_path / "probed"
        fuel.env.overrides.set("workers", 5, role="controller")
        result = fuel.cloud.cli(
            "deploy", "--yes", "--check", f"echo $ROLLOUT_NODES >>{log}; ! grep -q 2 {log} # CANARY"
        )
        assert (result.code, log.read_text()) == (ExitCode.PARTIAL, "1\n2\n")
        assert "--check command exited with 1 after the deployment of node 2" in result.out
        assert "CANARY" not in result.out + result.err
        fuel.engine.failing.add(("2", "logging"))
        assert fuel.env.deploy(check="true").errors
        fuel.engine.failing.clear()
        assert fuel.cloud.cli("deploy", "--yes").code == ExitCode.UNSAFE
        go_back(fuel, result.out)
        assert (fuel.list_batches(), list_outages(fuel)) == (["1", "2", "2", "2", "1"], [])

    def test_must_not_be_empty(self, fuel: FuelCloud) -> None:
        with pytest.raises(SettingsError, match="`check` is empty"):
            fuel.env.deploy(check=" ")


def test_empty_lists_of_clusters_and_stops_mean_none(fuel: FuelCloud) -> None:
    """A script can pass a variable that may be empty. Unlike an empty selection of nodes, this risks nothing."""
    fuel.env.overrides.set("workers", 5, node=2)
    assert fuel.cloud.cli("deploy", "--dry-run", "--together", "", "--allow-stop", "").code == ExitCode.OK
    fuel.deploy(together=[], allow_stop=[])
    assert fuel.list_batches() == ["2"]


class TestCause:
    def test_stop_is_named_once_after_the_service_that_is_down(self, fuel: FuelCloud) -> None:
        def stop(node_id: str) -> None:
            fuel.get_node(node_id).stop("nova-scheduler")
            fuel.engine.stop()

        fuel.engine.actions["logging"] = stop
        fuel.env.overrides.set("workers", 5, role="controller")
        output = fuel.cloud.cli("deploy", "--yes").out
        first, second = re.findall(r"^Problem: .*", output, re.MULTILINE)
        assert ("nova-scheduler" in first, "was stopped in Fuel" in second) == (True, True)
        del fuel.engine.actions["logging"]
        go_back(fuel, output)

    def test_noop_succeeds_and_shows_the_overrides_change_first(self, fuel: FuelCloud) -> None:
        fuel.engine.noop_reports = {
            "logging": [("/Main/Exec[wait]/returns", "current_value notrun, should be 0 (noop)")],
            "update_hosts": [("/Main/Heat_config[a/size]/value", "current_value 1, should be 2 (noop)")],
        }
        fuel.env.overrides.set("heat.conf:a/size", 2, role="controller")
        result = fuel.cloud.cli("deploy", "--yes", "--noop")
        assert result.code == ExitCode.OK
        assert result.out.index("Heat_config[a/size]") < result.out.index("would change")

    @pytest.mark.sample("deploy", "watch after a start")
    @pytest.mark.parametrize("repair", ["deploy", "watch after a start", "deploy after a start"])
    def test_service_stays_a_finding_until_it_runs(self, fuel: FuelCloud, repair: str) -> None:
        fuel.engine.actions["update_hosts"] = lambda node_id: fuel.get_node(node_id).stop("nova-scheduler")
        fuel.env.overrides.set("workers", 5, node=1)
        assert fuel.env.deploy().errors
        fuel.env.overrides.unset("workers", node=1)
        fuel.engine.deploy_changes(force=True)  # The removal is deployed now, and the service is still down.
        del fuel.engine.actions["update_hosts"]
        fuel.cloud.sync()
        assert list_outages(fuel) == ["down since a deployment: nova-scheduler"]
        assert "down since a deployment: nova-scheduler (node 1)" in fuel.cloud.cli("deploy", "--dry-run").out
        status = fuel.cloud.cli("status", "--exit-code")
        assert (status.code, "node 1: down since a deployment" in status.err) == (ExitCode.PARTIAL, True)
        if repair.endswith("start"):
            fuel.get_node(1).start("nova-scheduler")
        if repair.startswith("deploy"):
            assert len(fuel.deploy().transactions) == (repair == "deploy")
        else:
            fuel.cloud.cli("watch")
        assert (list_outages(fuel, "--last"), fuel.list_remaining()) == ([], [])

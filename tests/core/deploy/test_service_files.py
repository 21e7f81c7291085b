"""A change is judged by what each daemon will read, and the way back costs what the way there did."""

from typing import Any

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.core.deploy.show.plan_text import render_rollout_plan
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.errors import UnsafeError
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, TITLE, BeforeBatch, MemoryCloud

DEBUG, AGENT_DEBUG = "neutron.conf:DEFAULT/debug", "metadata_agent.ini:DEFAULT/debug"
METADATA_AGENT, L3_AGENT = "neutron-metadata-agent", "neutron-l3-agent"
TICKET = "1.5 # ticket 7"


def read_plan(cloud: MemoryCloud) -> str:
    return " ".join(" ".join(render_rollout_plan(cloud.plan())).split())


def deploy(cloud: MemoryCloud, value: Any, node_ids: str = "1", key: str = OPTION) -> None:
    """Set or remove a rule, and roll that out successfully."""
    cloud.override(key, value, node_ids)
    report = cloud.deploy()
    assert (report.exit_code, cloud.list_undeployed()) == (ExitCode.OK, ""), report.errors


class TestLaterFile:
    @pytest.fixture
    def cloud(self, controllers: MemoryCloud) -> MemoryCloud:
        """As Fuel leaves them, the agents have ``debug`` in their own files."""
        for node in controllers.nodes.values():
            node.own_options = {agent: {"DEFAULT/debug": False} for agent in (METADATA_AGENT, L3_AGENT)}
            for name in ("neutron-server", METADATA_AGENT, L3_AGENT):
                node.start(name)
        return controllers

    def test_plan_names_the_file_that_wins_and_the_key_to_set(self, cloud: MemoryCloud) -> None:
        cloud.override(DEBUG, True, "1")
        text = read_plan(cloud)
        assert (
            f"{DEBUG} does not reach {METADATA_AGENT}, because DEFAULT/debug in /etc/neutron/metadata_agent.ini"
            " takes precedence;"
            f" set {AGENT_DEBUG} (node 1)"
        ) in text
        assert cloud.plan().restarts == {"1": ("neutron-server",)}

    def test_only_the_daemon_whose_value_changes_is_restarted_there_and_back(self, cloud: MemoryCloud) -> None:
        node = cloud.nodes["1"]
        for value in (True, None):
            before = dict(node.processes)
            deploy(cloud, value, key=DEBUG)
            assert [name for name in before if node.processes[name] != before[name]] == ["neutron-server"]

    def test_rule_for_the_winning_file_ends_the_warning(self, cloud: MemoryCloud) -> None:
        for key in (DEBUG, AGENT_DEBUG):
            cloud.override(key, True, "1")
        assert (f"reach {METADATA_AGENT}" in read_plan(cloud), f"reach {L3_AGENT}" in read_plan(cloud)) == (False, True)

    def test_option_that_no_daemon_would_read_is_left_out_and_holds_nothing_up(self, computes: MemoryCloud) -> None:
        computes.nodes["1"].own_options[SERVICE] = {TITLE: 1}
        computes.override(OPTION, 9, "123")
        computes.override("nova.conf:a/b", 2, "123")
        report = computes.deploy()
        assert (report.exit_code, list(report.plan.left_out), report.errors) == (ExitCode.PARTIAL, ["1"], ())
        assert (computes.list_values(), computes.list_values("a/b")) == ([1, 9, 9], [2, 2, 2])
        assert (list(computes.plan().left_out), computes.plan().batches) == (["1"], ())

    def test_way_back_of_a_hidden_line_shows_that_the_daemon_keeps_its_value(self, computes: MemoryCloud) -> None:
        deploy(computes, 9)
        computes.nodes["1"].own_options[SERVICE] = {TITLE: 1}
        computes.override(OPTION, None, "1")
        assert f"{OPTION}: stays 1" in read_plan(computes)

    def test_line_that_comes_to_win_during_the_rollout_stops_it(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 9, "12")
        listener = BeforeBatch(2, lambda: computes.nodes["2"].own_options.update({SERVICE: {TITLE: 1}}))
        (error,) = computes.deploy(listener=listener).errors
        assert ("does not reach" in error.message, computes.list_undeployed()) == (True, "2")


class TestOtherLines:
    def add_bad_line(self, cloud: MemoryCloud, node_id: str) -> None:
        node = cloud.nodes[node_id]
        node.rejected_values, node.bad_values = {TICKET}, {TICKET: SERVICE}
        node.write_options({"DEFAULT/ram_allocation_ratio": TICKET})

    @pytest.mark.parametrize("redeploy", [False, True])
    def test_line_on_which_a_restart_would_fail_is_named(self, computes: MemoryCloud, redeploy: bool) -> None:
        self.add_bad_line(computes, "2")
        computes.override(OPTION, 9, "12")
        with pytest.raises(
            UnsafeError, match=r"line 3 of /etc/nova/nova.conf \(DEFAULT/ram_allocation_ratio\).*node 2"
        ):
            computes.deploy(redeploy=redeploy)
        assert computes.list_values() == [None] * 3

    def test_line_that_is_added_during_the_rollout_blocks_no_value(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 9, "12")
        report = computes.deploy(listener=BeforeBatch(2, lambda: self.add_bad_line(computes, "2")))
        assert ("line 3" in report.errors[0].message, report.failures) == (True, ())
        assert (computes.list_values(), computes.journal.open_batch) == ([9, None, None], None)

    def test_rule_may_correct_such_a_line_and_its_removal_does_not_bring_it_back(self, computes: MemoryCloud) -> None:
        self.add_bad_line(computes, "1")
        for value in (2, None):
            deploy(computes, value, key="nova.conf:DEFAULT/ram_allocation_ratio")
        assert (computes.list_values("DEFAULT/ram_allocation_ratio")[0], len(computes.engine.starts)) == (None, 1)

    def test_fatal_line_of_the_right_type_is_announced_and_suspected(self, computes: MemoryCloud) -> None:
        computes.nodes["1"].write_options({"a/b": BAD})
        computes.override(OPTION, 9, "1")
        assert "nova.conf has changed since its service started" in read_plan(computes)
        assert "an unrelated edit to the service's files" in str(computes.deploy().errors[-1])
        assert "its override is held" in read_plan(computes)

    def test_repeated_section_is_a_warning_unless_fuels_tasks_would_write_the_file(self, computes: MemoryCloud) -> None:
        computes.nodes["1"].repeated_sections = ("libvirt",)
        computes.override(OPTION, 9, "1")
        warning = "/etc/nova/nova.conf has [libvirt] more than once, so Fuel's tasks may delete options"
        assert warning in read_plan(computes)
        with pytest.raises(UnsafeError, match="more than once"):
            computes.deploy(redeploy=True)
        deploy(computes, 9)

    @pytest.mark.parametrize("key", ["workers", "debug", "configuration.neutron_config.DEFAULT/debug.value"])
    def test_repeated_section_stops_fuels_tasks_whichever_key_changes(self, computes: MemoryCloud, key: str) -> None:
        computes.nodes["1"].repeated_sections = ("libvirt",)
        computes.override(key, 3, "1")
        with pytest.raises(UnsafeError, match=r"has \[libvirt\] more than once"):
            computes.deploy(redeploy=True)
        computes.nodes["1"].repeated_sections = ()
        assert computes.deploy(redeploy=True).deployed_ids == ("1",)

    def test_value_that_puppet_cannot_write_is_refused(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, "a\tb", "1")
        with pytest.raises(UnsafeError, match="a tab or a line break"):
            computes.deploy()


class TestDaemons:
    PROGRAM, JOB = "neutron-sriov-nic-agent", "neutron-sriov-agent"

    @pytest.mark.parametrize("value", ["good", BAD])
    def test_job_with_another_name_is_restarted_and_revived(self, computes: MemoryCloud, value: str) -> None:
        node = computes.nodes["1"]
        node.jobs, node.bad_values = {self.PROGRAM: self.JOB}, {BAD: self.PROGRAM}
        node.start(self.PROGRAM)
        computes.override(DEBUG, value, "1")
        report = computes.deploy()
        outcome = report.rolled_back_ids, node.processes[self.PROGRAM].options.get("DEFAULT/debug")
        assert outcome == ((("1",), None) if value == BAD else ((), "good"))

    @pytest.mark.parametrize("value", [9, BAD])
    def test_stopped_service_stays_stopped_and_gets_only_a_good_value(self, computes: MemoryCloud, value: Any) -> None:
        computes.nodes["1"].stop(SERVICE)
        computes.override(OPTION, value, "123")
        assert "is running; the value will be written, but no service will be started (node 1)" in read_plan(computes)
        report = computes.deploy()
        assert (computes.list_values()[0], computes.engine.starts) == ("down", [])
        assert computes.nodes["1"].options.get(TITLE) == (None if value == BAD else 9)
        assert ("none was started (node 1)" in str(report.not_checked)) is (value != BAD)


class TestWayBack:
    @pytest.mark.parametrize("original", [None, "by hand"])
    @pytest.mark.parametrize("values", [[9], [9, 8]])
    def test_removal_restores_the_earlier_line_without_a_task(
        self, controllers: MemoryCloud, original: str | None, values: list[int]
    ) -> None:
        for node in controllers.nodes.values():
            node.write_options({TITLE: original})
        for value in values:
            deploy(controllers, value, "123")
        controllers.override(OPTION, None, "123")
        shown = '"by hand"' if original else "(not in the file)"
        assert f"{OPTION}: {values[-1]} -> {shown}" in read_plan(controllers)
        deploy(controllers, None, "123")
        assert (controllers.list_values(), controllers.engine.starts) == ([original] * 3, [])
        assert (controllers.tracker.list_keys(), controllers.nodes["1"].originals) == ({}, {})

    def test_one_option_of_a_mapping_goes_back_alone(self, computes: MemoryCloud) -> None:
        deploy(computes, {TITLE: {"value": 1}, "a/b": {"value": 2}}, key="configuration.nova_config")
        deploy(computes, {"a/b": {"value": 3}}, key="configuration.nova_config")
        assert (computes.list_values()[0], computes.list_values("a/b")[0], computes.engine.starts) == (None, 3, [])

    def test_failed_value_in_between_does_not_cost_the_way_back(self, computes: MemoryCloud) -> None:
        deploy(computes, 9)
        computes.override(OPTION, BAD, "1")
        assert computes.deploy().rolled_back_ids == ("1",)
        deploy(computes, None)
        assert (computes.list_values()[0], computes.engine.starts) == (None, [])

    @pytest.mark.parametrize("is_removed_first", [False, True])
    def test_tasks_are_needed_only_where_fuel_has_run_one(self, computes: MemoryCloud, is_removed_first: bool) -> None:
        deploy(computes, 9, "12")
        if is_removed_first:
            computes.override(OPTION, None, "12")
            computes.sync("12")
        computes.engine.add_transaction("verify_networks")
        computes.client.run_tasks(computes.nailgun.env, ["2"], ["nova"], noop=False)
        computes.engine.advance()
        computes.override(OPTION, None, "12")
        assert [(batch.node_ids, batch.is_direct) for batch in computes.plan().batches] == [
            (["2"], False),
            (["1"], True),
        ]
        deploy(computes, None, "12")
        assert computes.list_values() == [None] * 3

    def test_line_that_fuel_has_written_is_never_taken_for_the_original(self, computes: MemoryCloud) -> None:
        deploy(computes, 9)
        computes.deploy_in_fuel()
        deploy(computes, 8)
        computes.override(OPTION, None, "1")
        assert computes.plan().runs_tasks

    def test_line_of_another_rule_is_never_taken_for_the_original(self, computes: MemoryCloud) -> None:
        deploy(computes, {TITLE: {"value": 1}}, key="configuration.nova_config")
        deploy(computes, 9)
        computes.override("configuration.nova_config", None, "1")
        deploy(computes, None)
        assert computes.list_values()[0] is None

    def test_tasks_are_needed_if_the_node_has_lost_its_copy(self, computes: MemoryCloud) -> None:
        deploy(computes, 9)
        computes.nodes["1"].originals.clear()
        deploy(computes, None)
        assert (computes.list_values()[0], len(computes.engine.starts)) == (None, 1)

    def test_earlier_line_that_fails_is_rolled_back_and_can_be_tried_again(self, computes: MemoryCloud) -> None:
        node = computes.nodes["1"]
        node.write_options({TITLE: "old"})
        deploy(computes, 9)
        node.bad_values["old"] = SERVICE
        computes.override(OPTION, None, "1")
        report = computes.deploy()
        assert (report.rolled_back_ids, computes.list_values()[0], "--redeploy" in str(report.notes)) == (
            ("1",),
            9,
            True,
        )
        node.bad_values.clear()
        assert computes.deploy(retry=True).exit_code is ExitCode.OK
        assert (computes.list_values()[0], computes.engine.starts) == ("old", [])

    @pytest.mark.parametrize("step", [(HealthMonitor, "find_stopped"), (DeploymentTracker, "record_options")])
    def test_interrupted_batches_keep_the_way_back(self, computes: MemoryCloud, step: tuple[type, str]) -> None:
        computes.nodes["1"].write_options({TITLE: "old"})
        for value, expected in ((9, 9), (None, "old")):
            computes.override(OPTION, value, "1")
            computes.deploy_until(*step)
            deploy(computes, value)
            assert (computes.list_values()[0], computes.engine.starts) == (expected, [])


class TestValueInUse:
    @pytest.fixture
    def cloud(self, computes: MemoryCloud) -> MemoryCloud:
        for node in computes.nodes.values():
            node.write_options({TITLE: 9})
        computes.nodes["1"].restart(SERVICE)
        return computes

    def test_rule_and_its_removal_need_no_batch(self, cloud: MemoryCloud) -> None:
        process = cloud.nodes["1"].processes[SERVICE]
        for value in (9, None):
            cloud.override(OPTION, value, "1")
            assert (cloud.plan().batches, "already runs with that value" in read_plan(cloud)) == ((), True)
            deploy(cloud, value)
        assert (cloud.nodes["1"].processes[SERVICE], cloud.tracker.list_keys()) == (process, {})

    def test_daemon_that_is_older_than_the_line_is_restarted(self, cloud: MemoryCloud) -> None:
        cloud.override(OPTION, 9, "12")
        assert cloud.plan().restarts == {"2": (SERVICE,)}
        deploy(cloud, 9, "12")
        assert cloud.list_values() == [9, 9, None]

    def test_it_is_deployed_next_to_a_key_that_needs_a_batch(self, cloud: MemoryCloud) -> None:
        cloud.override("nova.conf:a/b", 1, "123")
        cloud.nodes["3"].restart(SERVICE)
        deploy(cloud, 9, "123")
        assert not any(changes.keys for changes in cloud.finder.find(cloud.view, cloud.transactions.find_conditions()))

    def test_value_that_fuels_tasks_have_brought_is_still_checked(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 9, "1")
        computes.deploy_in_fuel()
        assert (len(computes.plan().batches), computes.plan().restarts) == (1, {"1": ()})

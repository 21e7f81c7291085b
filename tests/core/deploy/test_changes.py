"""Which keys are due, which of them need Fuel's tasks, and which options the services refuse."""

from pathlib import Path
from typing import Any

import pytest

from configdb_sync.core.deploy.execute.option_drift import OptionEditFinder, list_deployed_options
from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from configdb_sync.core.deploy.plan import NodeCondition
from configdb_sync.core.deploy.prepare.batching import build_plan
from configdb_sync.core.deploy.prepare.direct_or_tasks import find_data_obstacle, find_release_obstacle
from configdb_sync.core.deploy.prepare.option_preflight import PlanOptionCheck
from configdb_sync.fuel.nodes.option_definitions import OptionDescription
from configdb_sync.fuel.nodes.option_facts import OptionFacts, OptionInspection, OptionQueries
from configdb_sync.fuel.nodes.service_files import Daemon, OptionSource, ServiceFile
from tests.core.deploy.memory_cloud import MASKER, OPTION, SECRET, SERVICE, TITLE, MemoryCloud

BLOCK = "configuration.nova_config"


class TestChangeFinder:
    def test_secret_in_a_key_is_masked(self, computes: MemoryCloud) -> None:
        computes.override(f"users.{SECRET}", 1, "1")
        assert SECRET not in repr(computes.plan())

    @pytest.mark.parametrize(("key", "value"), [("password", "new"), ("password", ""), ("motd", SECRET)])
    def test_secret_that_reaches_only_some_of_its_nodes_is_announced(
        self, computes: MemoryCloud, key: str, value: str
    ) -> None:
        computes.override(key, value, "12")
        computes.selected_ids = {"1"}
        (warning,) = computes.plan().interruptions
        assert "will keep a different value on node 2" in warning

    @pytest.mark.parametrize("source", ["astute", "globals"])
    def test_secret_that_fuel_gave_two_nodes_is_announced_if_only_one_gets_another(
        self, computes: MemoryCloud, source: str
    ) -> None:
        # An earlier override has left a copy in globals.
        computes.set_fuel_values("1", "globals", password="earlier")
        for node_id in "12":
            computes.set_fuel_values(node_id, source, password="shared")
        computes.override("password", "new", "1")
        assert any("will keep a different value on node 2" in warning for warning in computes.plan().interruptions)

    def test_option_that_another_key_has_taken_over_is_not_removed(self, computes: MemoryCloud) -> None:
        computes.override(BLOCK, {TITLE: {"value": 1}, "a/b": {"value": 1}}, "1")
        computes.sync("1")
        computes.override(BLOCK, None, "1")
        computes.sync("1")
        computes.override(OPTION, 2, "1")
        assert {option.title for key in computes.find_changes("1")["1"].keys for option in key.dropped_options} == {
            "a/b"
        }

    def test_shared_secret_is_recognized_inside_a_larger_rule(self, controllers: MemoryCloud) -> None:
        controllers.override("configuration.heat_config", {"DEFAULT/auth_encryption_key": {"value": "new"}}, "123")
        assert [batch.node_ids for batch in controllers.plan().batches] == [["1", "2", "3"]]

    def test_unsynced_node_that_lacks_its_override_is_reported(self, computes: MemoryCloud) -> None:
        computes.nailgun.nodes.append(computes.nailgun.get_node("3") | {"id": 4, "online": False})
        computes.override("workers", 9, "4")
        assert list(computes.plan().left_out) == ["4"]


class TestDirectObstacle:
    @pytest.mark.parametrize(
        ("key", "value"),
        [
            ("workers", 9),
            ("configuration.example_config", {"a/b": {"value": 1}}),
            ("nova.conf:a/b", "<SERVICE DEFAULT>"),
        ],
    )
    def test_key_without_a_line_in_a_known_file_needs_tasks(self, computes: MemoryCloud, key: str, value: Any) -> None:
        computes.nodes["1"].write_options({"a/b": 1})
        computes.override(OPTION, 9, "1")
        computes.override(key, value, "1")
        assert computes.plan().runs_tasks

    def test_option_that_a_rule_no_longer_has_needs_tasks_once_fuel_has_had_it(self, computes: MemoryCloud) -> None:
        computes.override(BLOCK, {TITLE: {"value": 1}, "a/b": {"value": 1}}, "1")
        computes.deploy_in_fuel()
        computes.override(BLOCK, {TITLE: {"value": 1}}, "1")
        assert computes.plan().runs_tasks

    def test_release_without_the_task_for_options_needs_tasks(self) -> None:
        assert find_release_obstacle(["globals"])

    @pytest.mark.parametrize(
        "configuration",
        [{"nova_config": "text"}, {"heat": {"a/b": {"value": 1}}}, {"nova_config": {SECRET: {"typo": 1}}}],
        ids=["malformed", "name of 9.0", "unknown parameter"],
    )
    def test_data_that_makes_fuel_skip_options_is_named_without_secrets(self, configuration: dict[str, Any]) -> None:
        obstacle = find_data_obstacle({"astute": {"configuration": configuration}}, MASKER)
        assert obstacle
        assert SECRET not in obstacle


class TestRejectedValue:
    @pytest.mark.parametrize(
        ("line", "is_synced", "is_down", "is_refused"),
        [
            pytest.param("old", False, False, True, id="new value"),
            pytest.param("many", True, False, True, id="line that Fuel may have written"),
            pytest.param("many", False, False, False, id="line from before the override"),
            pytest.param("old", False, True, False, id="repair"),
        ],
    )
    def test_is_refused_unless_it_may_be_the_way_back(
        self, computes: MemoryCloud, tmp_path: Path, *, line: str, is_synced: bool, is_down: bool, is_refused: bool
    ) -> None:
        path = "/etc/nova/nova.conf"
        file = ServiceFile(OptionSource(path, {TITLE: (line,)}), daemons=(Daemon(SERVICE, SERVICE, (path,), (path,)),))

        def reject_all(queries: OptionQueries) -> OptionInspection:
            facts = OptionFacts(TITLE, file, OptionDescription((TITLE,), is_rejected=True))
            return {node_id: dict.fromkeys(group, facts) for node_id, group in queries.items()}

        computes.override(OPTION, "many", "1")
        computes.sync("1" if is_synced else "")
        condition = NodeCondition(down=frozenset({SERVICE} if is_down else ()))
        nodes = computes.finder.find(computes.view, {"1": condition})
        check = PlanOptionCheck(reject_all, None, lambda: MASKER, tmp_path / "cache", is_dry_run=True)
        plan = check.plan(nodes, lambda changes: build_plan(1, changes, None, computes.options), computes.options)
        assert (bool(plan.errors), "cannot read" in str(plan.warnings)) == (is_refused, not is_refused)


class TestOptionEdits:
    @pytest.fixture
    def cloud(self, computes: MemoryCloud) -> MemoryCloud:
        """A cloud in which someone has edited a deployed option on node 2."""
        computes.override(OPTION, 9, "12")
        computes.sync("12")
        computes.tracker.record_options(computes.plan().keys, {})
        computes.nodes["1"].write_options({TITLE: 9})
        computes.nodes["2"].write_options({TITLE: 5})
        return computes

    def list_edited(self, cloud: MemoryCloud) -> list[str]:
        tracked = cloud.tracker.list_keys()
        finder = OptionEditFinder(cloud.finder, cloud.view, cloud.transactions, cloud.bus.services)
        return [edit.node_id for edit in finder.mark_edits(tracked, list_deployed_options(tracked, None))]

    def test_edited_line_is_found(self, cloud: MemoryCloud) -> None:
        assert self.list_edited(cloud) == ["2"]

    def test_line_in_a_file_that_wins_is_an_edit(self, cloud: MemoryCloud) -> None:
        cloud.nodes["2"].write_options({TITLE: 9})
        cloud.nodes["2"].own_options[SERVICE] = {TITLE: 5}
        assert self.list_edited(cloud) == ["2"]

    def test_changed_rule_is_no_edit(self, cloud: MemoryCloud) -> None:
        cloud.override(OPTION, 7, "2")
        assert self.list_edited(cloud) == []

    def test_changed_rule_hides_no_edit_on_a_node_with_the_same_lines(self, cloud: MemoryCloud) -> None:
        cloud.override(OPTION, 5, "1")
        cloud.nodes["1"].write_options({TITLE: 5})
        assert self.list_edited(cloud) == ["2"]

    def test_line_is_no_edit_while_a_rollout_has_the_node(self, cloud: MemoryCloud) -> None:
        cloud.override("nova.conf:a/b", 1, "2")
        cloud.deploy_until(ServiceSupervisor, "ensure_options")
        assert self.list_edited(cloud) == []

    def test_line_is_no_edit_if_fuel_has_begun_to_deploy_meanwhile(self, cloud: MemoryCloud) -> None:
        cloud.bus.on_call = lambda: cloud.engine.add_transaction("deployment", "running")
        with cloud.engine.hold():
            assert self.list_edited(cloud) == []

"""No outdated value stays on a node without a warning."""

import shutil

import pytest

from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.overrides.report.warnings import WarningKind
from configdb_sync.operations.status.views.overrides import build_override_item
from tests.support.cloud import Cloud

pytestmark = pytest.mark.parametrize("server", ["sqlite", "tuning-box"])


def sync_and_get_warned_keys(cloud: Cloud, kind: WarningKind) -> set[str]:
    """Return the keys that a sync warns about. The plan before it must agree."""
    plan_warnings = {warning for node in cloud.env.plan().nodes for warning in node.warnings}
    assert plan_warnings == {warning for node in cloud.sync().nodes for warning in node.plan.warnings}
    return {".".join(warning.key) for warning in plan_warnings if warning.kind is kind}


def run_globals(cloud: Cloud) -> None:
    """Write ``globals.yaml`` on node 1, as Fuel's task would derive it from ``astute.yaml``."""
    astute = cloud.read(1)
    cloud.write(1, "globals", {"workers": astute["workers"], "neutron_config": astute["quantum_settings"]})


@pytest.mark.sample("False-sqlite", "True-tuning-box")
@pytest.mark.slow
@pytest.mark.parametrize("is_first_deployment", [False, True])
def test_override_copied_into_globals_is_reported_until_the_globals_task_runs_again(
    cloud: Cloud, is_first_deployment: bool
) -> None:
    cloud.rewrite(1, quantum_settings={"mtu": 1500, "vlan": 9000})
    if not is_first_deployment:
        run_globals(cloud)
    cloud.sync()
    result = cloud.env.overrides.set_many({"quantum_settings.mtu": 9000, "workers": 4}, node=1)
    assert [warning.key for warning in result.warnings] == [("quantum_settings",)]
    cloud.sync(stage=Stage.PRE)
    run_globals(cloud)
    assert sync_and_get_warned_keys(cloud, WarningKind.GLOBALS_STALE) == set()

    result = cloud.env.overrides.unset("quantum_settings.mtu", "workers", node=1)
    # If globals had the key before, its original value is known and is restored automatically.
    also_stale = {"workers"} if is_first_deployment else set()
    assert {warning.key[0] for warning in result.warnings} == {"quantum_settings"} | also_stale
    shutil.rmtree(cloud.command_line.state)
    cloud.sync(accept="configdb")
    for _ in range(3):
        assert sync_and_get_warned_keys(cloud, WarningKind.GLOBALS_STALE) == {"neutron_config.mtu"} | also_stale
    run_globals(cloud)
    assert sync_and_get_warned_keys(cloud, WarningKind.GLOBALS_STALE) == set()


@pytest.mark.sample("sqlite")
@pytest.mark.slow
def test_sync_reports_an_expired_value_once(cloud: Cloud) -> None:
    cloud.write(1, "globals", {"region": "one"})
    cloud.env.overrides.set("nova.port", 2, node=1, duration="1m")
    cloud.sync()
    cloud.sync()
    cloud.clock.advance(60)
    assert {warning.kind.value for warning in cloud.env.plan().nodes[0].warnings} == {"expired"}
    assert sync_and_get_warned_keys(cloud, WarningKind.EXPIRED) == {"nova.port"}
    assert sync_and_get_warned_keys(cloud, WarningKind.EXPIRED) == set()


@pytest.mark.slow
def test_only_node_specific_overrides_of_a_removed_node_are_reported_as_orphaned(cloud: Cloud) -> None:
    cloud.put_overrides(2, "astute", {"extra": 1})
    cloud.env.overrides.set("workers", 4, all_nodes=True)
    cloud.env.overrides.set("nova.port", 2, node=2)
    cloud.remove_node(2)
    warnings = cloud.env.plan().warnings
    assert [warning.key for warning in warnings] == [("nova", "port"), ("extra",)]
    assert "workers" not in str(warnings)


@pytest.mark.sample("sqlite")
@pytest.mark.slow
def test_plan_list_and_status_page_report_the_same_ineffective_rules(cloud: Cloud) -> None:
    """A rule in a shadowed data source is ineffective, but one with an exception for a single node is not."""
    cloud.rewrite(1, "globals", nova={"port": 1})
    cloud.sync()
    cloud.env.overrides.set("nova.port", 2, all_nodes=True, data_source="astute")
    cloud.env.overrides.set("workers", 4, all_nodes=True)
    cloud.env.overrides.set("workers", 8, node=1)

    warnings = [warning for node in cloud.env.plan().nodes for warning in node.warnings]
    assert [warning.key for warning in warnings if warning.kind is WarningKind.SHADOWED] == [("nova", "port")]
    list_items = cloud.cli("override", "list", "--format", "json").json["overrides"]
    page_items = [build_override_item(status, {}) for status in cloud.env.overrides.list()]
    assert [item["key"] for item in list_items if item["ineffective"]] == [["nova", "port"]]
    assert [item.key for item in page_items if item.ineffective] == [("nova", "port")]


@pytest.mark.sample("sqlite")
@pytest.mark.slow
def test_new_key_that_the_globals_task_reads_gives_a_warning(cloud: Cloud) -> None:
    cloud.write(1, "globals", {"workers_max": 2})
    cloud.sync()
    result = cloud.env.overrides.set("workers_ratio", 8, node=1, new_key=True)
    assert [(warning.kind, warning.data_source) for warning in result.warnings] == [(WarningKind.GLOBALS_INPUT, None)]
    cloud.sync()
    assert cloud.read(1)["workers_ratio"] == 8
    cloud.write(1, "globals", {"workers_max": 16})
    assert sync_and_get_warned_keys(cloud, WarningKind.GLOBALS_STALE) == set()
    assert cloud.env.overrides.unset("workers_ratio", node=1).warnings
    assert sync_and_get_warned_keys(cloud, WarningKind.GLOBALS_STALE) == {"workers_max"}


@pytest.mark.sample("sqlite")
@pytest.mark.slow
def test_unset_warns_about_a_conflict_that_the_removed_rule_had_resolved(cloud: Cloud) -> None:
    cloud.add_node(3, "compute", "cinder")
    cloud.sync()
    overrides = cloud.env.overrides
    overrides.set("workers", 9, node=3)
    overrides.set("workers", 4, role="compute")
    overrides.set("workers", 5, role="cinder")
    warnings = overrides.unset("workers", node=3).warnings
    assert [(warning.kind, node_ids) for warning, node_ids in warnings.items()] == [(WarningKind.BLOCKED, ["3"])] * 2


@pytest.mark.sample("sqlite")
@pytest.mark.slow
def test_stage_sync_prints_the_number_of_warnings_that_it_omits(cloud: Cloud) -> None:
    cloud.env.overrides.set_many({f"key{index}": 1 for index in range(12)}, node=1, new_key=True, duration="1m")
    cloud.sync()
    cloud.clock.advance(60)
    assert "and 2 more" in cloud.cli("sync", "--stage", "main", "--from", cloud.root).out

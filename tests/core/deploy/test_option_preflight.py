"""A rollout asks the installed services about its options before its first batch."""

from pathlib import Path

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.errors import UnsafeError
from tests.core.deploy.conftest import NOVA, FuelCloud, format_option_key
from tests.support.installed_services import InstalledServices

pytestmark = pytest.mark.slow

QUOTA = "DEFAULT/quota_instances"
QUOTA_KEY = format_option_key(QUOTA)


def install_nova(fuel: FuelCloud, tmp_path: Path) -> InstalledServices:
    """Let oslo.config judge from now on. Until then, every option passes."""
    nodes = InstalledServices(tmp_path / "services")
    for node_id in fuel.bus.nodes:
        nodes.write(node_id, "")
    fuel.bus.installed = nodes.services
    return nodes


def test_a_rejected_value_stops_only_the_rollouts_that_include_it(fuel: FuelCloud, tmp_path: Path) -> None:
    fuel.env.overrides.set(QUOTA_KEY, 5, node="2")
    fuel.env.overrides.set(QUOTA_KEY, "many", node="3")
    install_nova(fuel, tmp_path)
    assert "Refused: nova cannot read" in fuel.cloud.cli("deploy", "--dry-run").out
    with pytest.raises(UnsafeError, match="Integer"):
        fuel.env.deploy()
    assert (fuel.cloud.read(2, "override/node"), QUOTA in fuel.read_nova(2)) == ({}, False)
    fuel.deploy(node="2")
    assert fuel.read_nova(2)[QUOTA] == 5


def test_a_line_that_fuel_has_written_causes_no_restart_and_can_be_removed(fuel: FuelCloud, tmp_path: Path) -> None:
    fuel.env.overrides.set(QUOTA_KEY, "many", node="2")
    fuel.cloud.sync()
    fuel.get_node(2).write_options({QUOTA: "many"})
    install_nova(fuel, tmp_path)
    with pytest.raises(UnsafeError):
        fuel.env.deploy()
    fuel.env.overrides.unset(QUOTA_KEY, node="2")
    fuel.deploy()


def test_an_unknown_name_is_in_the_plan_and_then_in_the_list(fuel: FuelCloud, tmp_path: Path) -> None:
    fuel.env.overrides.set("nova.conf:quota/instances", 50, role="compute")
    nodes = install_nova(fuel, tmp_path)
    assert QUOTA_KEY in fuel.cloud.cli("deploy", "--dry-run").out
    assert any(QUOTA_KEY in warning for warning in fuel.deploy(redeploy=True).plan.warnings)
    assert nodes.asked_ids == ["2", "2"]
    assert QUOTA_KEY in fuel.cloud.cli("override", "list").err


def test_a_check_that_cannot_run_does_not_block(fuel: FuelCloud, tmp_path: Path) -> None:
    fuel.env.overrides.set(QUOTA_KEY, 5, node="2")
    install_nova(fuel, tmp_path).silent_ids.add("2")
    assert any("were not checked" in warning for warning in fuel.deploy().plan.warnings)


def test_an_offline_node_is_not_contacted(fuel: FuelCloud, tmp_path: Path) -> None:
    nodes = install_nova(fuel, tmp_path)
    fuel.nailgun.get_node("2")["online"] = False
    assert not fuel.env.overrides.set(QUOTA_KEY, 5, role="compute").warnings
    assert (nodes.asked_ids, fuel.bus.calls) == (["3"], [("read", ["3"])])


@pytest.mark.sample("old line restored")
@pytest.mark.parametrize("redeploy", [False, True], ids=["old line restored", "service left down"])
def test_the_way_back_may_lead_to_a_rejected_value(fuel: FuelCloud, tmp_path: Path, redeploy: bool) -> None:
    fuel.env.overrides.set(QUOTA_KEY, "unused", node="2")
    fuel.deploy()
    fuel.get_node(2).bad_values["fatal"] = NOVA
    fuel.env.overrides.set(QUOTA_KEY, "fatal", node="2")
    assert fuel.env.deploy(redeploy=redeploy).exit_code is not ExitCode.OK
    install_nova(fuel, tmp_path)
    assert fuel.cloud.cli("history", "undo", "last").code == ExitCode.OK
    assert any("cannot read" in warning for warning in fuel.deploy(redeploy=True).plan.warnings)
    assert fuel.read_nova(2)[QUOTA] == "unused"

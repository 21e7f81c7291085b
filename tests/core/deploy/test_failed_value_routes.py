"""A failed value stays stopped by whatever route it comes back, and every overview says so."""

from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from configdb_sync.api import ExitCode, Secret, SettingsError
from tests.core.deploy.conftest import NEW_OPTION, NOVA, FuelCloud, format_option_key
from tests.core.deploy.memory_cloud import BeforeBatch

pytestmark = pytest.mark.slow

KEY, BAD = format_option_key(NEW_OPTION), 666
BLOCK = {"nova_config": {NEW_OPTION: {"value": BAD}}}


def break_nova_with(fuel: FuelCloud, value: Any) -> None:
    for node_id in (2, 3):
        fuel.get_node(node_id).bad_values = {value: NOVA}


def fail_first_value(fuel: FuelCloud) -> None:
    """Have a rollout of ``BAD`` fail on node 2."""
    break_nova_with(fuel, BAD)
    fuel.env.overrides.set(KEY, BAD, role="compute")
    assert fuel.env.deploy().rolled_back_ids == ("2",)


def fail_value(fuel: FuelCloud) -> None:
    """Deploy 600 on the computes, and then have a rollout of ``BAD`` fail on node 2."""
    fuel.env.overrides.set(KEY, 600, role="compute")
    fuel.deploy()
    fail_first_value(fuel)


def list_values_after_scale_out(fuel: FuelCloud) -> list[Any]:
    """Add a compute, and return the option in ConfigDB and in the file of each compute."""
    node_ids = (2, 3, fuel.add_new_node("compute"))
    fuel.engine.deploy_changes()
    values = [fuel.get_node(node_id).options.get(NEW_OPTION) for node_id in node_ids]
    for node_id, value in zip(node_ids, values, strict=True):
        options = fuel.cloud.read_effective(node_id, "override/node").get("configuration", {}).get("nova_config", {})
        assert options.get(NEW_OPTION, {}).get("value") == value
    return values


def apply_from_git(fuel: FuelCloud) -> Any:
    path = fuel.cloud.root.with_name("overrides.yaml")
    path.write_text(f"version: 1\nname: git\noverrides:\n- {{key: '{KEY}', value: {BAD}, role: compute}}\n")
    return fuel.cloud.cli("override", "apply", path, "--force")


ROUTES: dict[str, Callable[[FuelCloud], Any]] = {
    "undo": lambda fuel: fuel.cloud.cli("history", "undo", "last"),
    "git": apply_from_git,
    "as text": lambda fuel: fuel.cloud.cli(
        "override", "set", f"{KEY}='\"{BAD}\"'".replace("'", ""), "--role", "compute", "--change-type"
    ),
    "temporary": lambda fuel: fuel.cloud.cli("override", "set", f"{KEY}={BAD}", "--role", "compute", "--for", "1h"),
    "other scope": lambda fuel: fuel.cloud.cli("override", "set", f"{KEY}={BAD}", "--node", "2,3", "--sync"),
    "in a mapping": lambda fuel: fuel.cloud.cli("override", "set", f"configuration={BLOCK}", "--node", "2,3"),
}


@pytest.mark.sample("git", "in a mapping")
@pytest.mark.parametrize("route", ROUTES)
def test_command_that_brings_it_back_says_so_and_changes_no_node(fuel: FuelCloud, route: str) -> None:
    fail_value(fuel)
    assert fuel.cloud.cli("history", "undo", "last").code == ExitCode.OK
    result = ROUTES[route](fuel)
    assert "failed on node 2" in result.out + result.err
    assert "deploy --retry" in result.out + result.err
    assert list_values_after_scale_out(fuel) == [600] * 3


def test_record_of_the_failure_cannot_be_undone(fuel: FuelCloud) -> None:
    fail_first_value(fuel)
    with pytest.raises(SettingsError, match="outcome of a rollout"):
        fuel.env.history.undo(2)


def test_every_overview_says_which_value_failed_where_why_and_when(fuel: FuelCloud, tmp_path: Path) -> None:
    fail_first_value(fuel)
    cli, page, metrics = fuel.cloud.cli, tmp_path / "status.html", tmp_path / "metrics.prom"
    texts = [cli("override", "list").err, cli("status", "--html", page).err, cli("deploy", "--dry-run").out]
    texts += [page.read_text(), *(entry["message"] for entry in fuel.nailgun.notifications)]
    assert cli("watch", "--text-file", metrics).code == ExitCode.DRIFT
    texts += [line for line in metrics.read_text().splitlines() if line.startswith("configdb_sync_failed_value_info")]
    assert len(texts) == 6
    for text in texts:
        for part in ("instance_build_timeout", "666", "on node 2 at 2026-01-01 00:", "down: nova-compute"):
            assert part in " ".join(text.split())
    assert "value-failed" in cli("watch", "--last").out

    fuel.env.overrides.set(KEY, 700, role="compute")
    assert "failed" not in cli("status").err + cli("watch", "--last").out


def test_notification_needs_no_watch_to_be_explained_or_ended(fuel: FuelCloud) -> None:
    fail_first_value(fuel)
    (notification,) = fuel.nailgun.notifications
    assert "`configdb-sync status`" in notification["message"]
    break_nova_with(fuel, "another value")
    assert fuel.env.deploy(retry=True).exit_code == ExitCode.OK
    assert [entry["status"] for entry in fuel.nailgun.notifications] == ["read"]


@pytest.mark.sample("scope0-read")
@pytest.mark.parametrize(("scope", "first_status"), [({"role": "compute"}, "read"), ({"node": 3}, "unread")])
def test_each_failed_value_of_a_key_has_its_own_finding_and_notification(
    fuel: FuelCloud, scope: dict[str, Any], first_status: str
) -> None:
    fail_first_value(fuel)
    break_nova_with(fuel, 777)
    fuel.env.overrides.set(KEY, 777, **scope)
    fuel.env.deploy()
    first, second = fuel.nailgun.notifications
    assert (first["status"], second["status"], "= 777 failed" in second["message"]) == (first_status, "unread", True)
    status = fuel.cloud.cli("status").err
    assert ("= 666 failed" in status, "= 777 failed" in status) == (first_status == "unread", True)
    fuel.cloud.cli("watch")
    assert sum("= 777 failed" in entry["message"] for entry in fuel.nailgun.notifications) == 1


def test_service_that_is_left_down_is_posted_at_once(fuel: FuelCloud) -> None:
    break_nova_with(fuel, BAD)
    fuel.env.overrides.set(KEY, BAD, role="compute")
    fuel.env.deploy(redeploy=True)
    assert "a deployment has left services down: node 2" in str(fuel.nailgun.notifications)


def test_secret_is_masked_wherever_its_failure_is_shown(fuel: FuelCloud) -> None:
    secret = "Tr0ub4dor-and-more"
    break_nova_with(fuel, secret)
    fuel.env.overrides.set(KEY, Secret(secret), role="compute")
    commands = [("deploy", "--yes"), ("deploy", "--dry-run", "--retry"), ("status",), ("watch",), ("history", "list")]
    texts = [result.out + result.err for result in (fuel.cloud.cli(*command) for command in commands)]
    assert "will not be applied to more nodes" in texts[0]
    assert "failed on node 2" in texts[2]
    assert secret not in str([texts, fuel.nailgun.notifications])


def test_failure_survives_backup_and_restore(fuel: FuelCloud, tmp_path: Path) -> None:
    fail_value(fuel)
    assert fuel.cloud.cli("admin", "backup", tmp_path / "backup.tar.gz").code == ExitCode.OK
    original, fuel.cloud = fuel.cloud, fuel.cloud.add_master()
    assert fuel.cloud.cli("admin", "restore", tmp_path / "backup.tar.gz").code == ExitCode.OK
    assert list_values_after_scale_out(fuel) == [600] * 3
    fuel.cloud = original


@pytest.mark.parametrize("duration", [None, "1h"], ids=["unset", "expired"])
def test_failed_removal_is_held_and_shown(fuel: FuelCloud, duration: str | None) -> None:
    for node_id in (2, 3):
        fuel.get_node(node_id).write_options({NEW_OPTION: BAD})
    fuel.env.overrides.set(KEY, 600, role="compute", duration=duration)
    fuel.deploy()
    break_nova_with(fuel, BAD)
    if duration:
        fuel.cloud.clock.advance(7200)
    else:
        fuel.env.overrides.unset(KEY, role="compute")
    assert fuel.env.deploy().rolled_back_ids == ("2",)
    assert list_values_after_scale_out(fuel) == [600] * 3
    fuel.cloud.cli("watch")
    status = fuel.cloud.cli("status", "--exit-code")
    assert (status.code, f"the removal of {KEY} failed" in " ".join(status.err.split())) == (ExitCode.PARTIAL, True)
    assert f"The removal of {KEY} is held" in " ".join(fuel.cloud.cli("override", "list").err.split())


def test_rollout_that_is_killed_between_batches_is_shown_until_it_is_continued(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(KEY, 600, role="compute")
    with pytest.raises(KeyboardInterrupt):
        fuel.env.deploy(listener=BeforeBatch(2, mock.Mock(side_effect=KeyboardInterrupt)))
    assert "held until a rollout succeeds" in " ".join(fuel.cloud.cli("status").err.split())
    assert list_values_after_scale_out(fuel) == [600, None, None]
    assert "rollout-unfinished" in fuel.cloud.cli("watch").out
    assert "has not succeeded yet" in " ".join(fuel.cloud.cli("override", "list").err.split())
    assert fuel.deploy().deployed_ids == ("3", "4")
    assert fuel.cloud.cli("status", "--exit-code").code == ExitCode.OK
    # The rollouts have used up neither entries of the history nor their numbers.
    change = fuel.env.overrides.set(KEY, 700, role="compute").change
    assert change is not None
    assert change.revision == 2


def test_new_node_gets_a_value_that_all_nodes_run_but_the_one_on_which_it_failed(fuel: FuelCloud) -> None:
    fuel.get_node(2).bad_values = {BAD: NOVA}
    fuel.env.overrides.set(KEY, BAD, role="compute")
    fuel.env.deploy()
    fuel.env.overrides.set(KEY, 600, node=2)
    fuel.deploy(retry=True)
    assert list_values_after_scale_out(fuel) == [600, BAD, BAD]


def test_expiry_of_another_key_is_no_correction(fuel: FuelCloud) -> None:
    break_nova_with(fuel, BAD)
    fuel.env.overrides.set("nova.conf:DEFAULT/other", 1, role="compute", duration="1h")
    fuel.env.overrides.set(KEY, BAD, role="compute")
    fuel.env.deploy()
    fuel.cloud.clock.advance(7200)
    assert [fuel.env.deploy().plan.batches for _ in range(2)] == [(), ()]


def test_held_mapping_does_not_delay_a_rule_on_another_option(fuel: FuelCloud) -> None:
    other_title = "DEFAULT/report_interval"
    break_nova_with(fuel, BAD)
    fuel.env.overrides.set(KEY, BAD, node=[2, 3])
    fuel.env.deploy()
    mapping = {NEW_OPTION: {"value": 5}, other_title: {"value": 6}}
    fuel.env.overrides.set("configuration.nova_config", mapping, node=[2, 3], replace=True)
    fuel.env.overrides.set(format_option_key(other_title), 7, role="compute")
    fuel.engine.deploy_changes(force=True)
    assert [fuel.get_node(3).options.get(title) for title in (NEW_OPTION, other_title)] == [None, 7]


class TestRawOverride:
    def set_raw(self, fuel: FuelCloud, value: int, *scope: str) -> Any:
        block = {"nova_config": {NEW_OPTION: {"value": value}}}
        arguments = (
            "--key",
            "configuration",
            "--type",
            "yaml",
            "--value",
            str(block),
            "--new-key",
            "--data-source",
            "override/node",
        )
        return fuel.cloud.cli("config", "override", *arguments, *scope)

    def test_of_the_environment_falls_back_to_its_earlier_version(self, fuel: FuelCloud) -> None:
        break_nova_with(fuel, BAD)
        assert self.set_raw(fuel, 600).code == ExitCode.OK
        fuel.deploy()
        self.set_raw(fuel, BAD)
        assert fuel.env.deploy().rolled_back_ids == ("2",)
        assert list_values_after_scale_out(fuel) == [600] * 3

    @pytest.mark.sample("None-666", "600-700")
    @pytest.mark.parametrize("value", [BAD, 700])
    @pytest.mark.parametrize("previous", [None, 600])
    def test_is_not_uncovered_by_the_hold_on_a_rule(self, fuel: FuelCloud, previous: int | None, value: int) -> None:
        break_nova_with(fuel, BAD)
        if previous:
            self.set_raw(fuel, previous)
            fuel.deploy()
        fuel.env.overrides.set(KEY, BAD, role="compute")
        fuel.env.deploy()
        self.set_raw(fuel, value)
        assert list_values_after_scale_out(fuel) == [previous] * 3

    def test_of_a_node_is_held_like_a_rule(self, fuel: FuelCloud) -> None:
        fail_first_value(fuel)
        assert self.set_raw(fuel, BAD, "--node", "3").code == ExitCode.OK
        assert list_values_after_scale_out(fuel) == [None] * 3

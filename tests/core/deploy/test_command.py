"""The ``deploy`` command."""

from dataclasses import replace

import pytest

from configdb_sync.api.status import export_status
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.cli import deploy_progress, output
from tests.core.deploy.conftest import NEW_PASSWORD, NOVA, OLD_PASSWORD, PASSWORD_KEY, FuelCloud

pytestmark = pytest.mark.slow


def test_plan_is_shown_and_needs_confirmation(fuel: FuelCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    fuel.env.overrides.set_many({"debug": True, "external_ntp": "b"}, role="compute")
    plan_text = fuel.cloud.cli("deploy", "--node", 2, "--dry-run").out
    assert plan_text == (
        "Rollout plan for environment 5: 1 node in 1 batch\n"
        "\nChanges:\n"
        "  ~ debug: false -> true (node 2)\n"
        "      may be read by globals, logging, top-role-compute\n"
        '  ~ external_ntp: "a" -> "b" (node 2)\n'
        "      no task seems to read it\n"
        "\nBatches:\n"
        "  1. redeploy node 2: may restart any service\n"
        "\nNotes:\n"
        "  - the first failure stops the rollout; a redeployment is not rolled back\n"
        "\nNot selected: node 3\n"
    )
    result = fuel.cloud.cli("deploy", "--node", 2, stdin="y\n")
    assert (result.code, "--yes" in result.err) == (ExitCode.USAGE, True)
    monkeypatch.setattr(output, "_is_interactive", lambda: True)
    result = fuel.cloud.cli("deploy", "--node", 2, stdin="n\n")
    assert (result.code, plan_text in result.err) == (ExitCode.PARTIAL, True)
    assert (fuel.cloud.read(2)["debug"], fuel.engine.starts) == (False, [])

    result = fuel.cloud.cli("deploy", "--node", 2, stdin="y\n")
    assert (result.code, result.out.split("\n")[-2]) == (ExitCode.OK, "Deployed node 2.")
    assert "Batch 1 of 1: redeploy node 2" in result.err
    result = fuel.cloud.cli("deploy", "--node", 2)
    assert (result.code, result.out.split("\n")[0]) == (ExitCode.OK, "Nothing to deploy in environment 5.")


@pytest.mark.long
def test_failure_is_reported_as_json(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.failing.add(("2", "top-role-compute"))
    assert fuel.cloud.cli("deploy", "--dry-run", "-f", "json").json["batches"] == [{"nodes": ["2"], "direct": False}]
    result = fuel.cloud.cli("deploy", "--yes", "-f", "json")
    assert result.code == result.json["exit_code"] == ExitCode.PARTIAL
    assert [problem["kind"] for problem in result.json["problems"]] == ["RolloutFailed"]
    assert (result.json["deployed"], result.json["undeployed"]) == ([], {"2": [["workers"]]})
    statuses = {task["task"]: task["status"] for task in result.json["transactions"][0]["tasks"]}
    assert statuses["top-role-compute"] == "error"


@pytest.mark.parametrize("output_format", ["text", pytest.param("json", marks=pytest.mark.long)])
def test_noop_output_has_no_secret(fuel: FuelCloud, output_format: str) -> None:
    fuel.env.overrides.set(PASSWORD_KEY, NEW_PASSWORD, all_nodes=True)
    message = f"current_value {OLD_PASSWORD}, should be {NEW_PASSWORD} (noop)"
    fuel.engine.noop_reports["neutron-db"] = [("/Stage[main]/Main/Mysql_user[neutron@localhost]/plugin", message)]
    result = fuel.cloud.cli("deploy", "--noop", "--yes", "--debug", "-f", output_format)
    assert (result.code, "Mysql_user[neutron@localhost]" in result.out) == (ExitCode.OK, True)
    assert "Neutron-pw" not in result.out + result.err


@pytest.mark.long
def test_terminal_gets_a_bar_instead_of_lines(fuel: FuelCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    monkeypatch.setattr(deploy_progress, "can_show_bar", lambda: True)
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")
    result = fuel.cloud.cli("deploy", "--yes")
    assert (result.code, "/100" in result.err, result.err.count("ready, 100 %")) == (ExitCode.OK, True, 1)


@pytest.mark.parametrize(("arguments", "code"), [([], ExitCode.PARTIAL), (["--health-timeout", "5m"], ExitCode.OK)])
def test_slow_daemon_is_named_while_it_is_awaited_and_needs_a_higher_limit(
    fuel: FuelCloud, arguments: list[str], code: ExitCode
) -> None:
    node, item = fuel.get_node(2), f"rabbitmq:{NOVA}"
    node.items.add(item)
    fuel.engine.actions["logging"] = lambda _: node.items.clear()
    ready_at = fuel.cloud.clock.elapsed + 200
    fuel.bus.on_call = lambda: node.items.update([item] if fuel.cloud.clock.elapsed > ready_at else [])
    fuel.env.overrides.set("workers", 9, node=2)
    result = fuel.cloud.cli("deploy", "--yes", *arguments)
    assert (result.code, "the --health-timeout of 150 s" in result.out) == (code, not arguments)
    assert 8 <= result.err.count(f"{item} not up") <= 13


@pytest.mark.sample("2m", "300")
@pytest.mark.parametrize("timeout", ["2m", "300", ""])
def test_health_timeout_must_be_a_duration_above_the_default(fuel: FuelCloud, timeout: str) -> None:
    result = fuel.cloud.cli("deploy", "--yes", "--health-timeout", timeout)
    assert (result.code, "--health-timeout" in result.err) == (ExitCode.USAGE, True)


def test_status_of_all_environments_finds_nailgun_in_the_plugin_settings(fuel: FuelCloud) -> None:
    fuel.env.overrides.set_many({"workers": 4}, node=2)
    fuel.deploy()
    session = fuel.env.session
    settings = replace(session.settings, nailgun=None)
    on_master = replace(
        session, settings=settings, environment_id=None, load_settings=lambda *_, **__: session.settings
    )
    assert export_status(on_master, None).progress[fuel.env.id].deployed == 1

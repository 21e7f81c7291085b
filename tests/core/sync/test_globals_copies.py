"""An override that Fuel's ``globals`` task copied to a new node does not become a base value."""

from typing import Any

import pytest
import yaml

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.overrides.render.derived_values import predict_forwarded_values
from configdb_sync.core.overrides.report.warnings import WarningKind
from configdb_sync.core.sync.report.outcome import Report
from tests.core.overrides.builders import build_rule
from tests.core.sync.master import Master


def run_globals_task(master: Master) -> str:
    """Write ``globals.yaml`` as Fuel's task does, and return its text."""
    astute = master.read("astute")
    values = {
        "debug": astute["debug"],
        "default_log_levels": {"oslo_messaging": "DEBUG" if astute["debug"] else "INFO"},
        "nova": astute["nova"],
        "nova_db_password": astute["nova"]["db_password"],
        "rabbit": {"user": "nova"} | astute["rabbit"],
    }
    master.get_path("globals").write_text(yaml.safe_dump(values, sort_keys=False))
    return master.get_path("globals").read_text()


@pytest.fixture
def fuel_text(master: Master) -> str:
    """Turn node 1 into a new node, and return the ``globals.yaml`` that it would get without overrides."""
    master.rewrite("astute", rabbit={"password": "CANARY-rabbit"})
    text = run_globals_task(master)
    master.get_path("globals").unlink()
    master.sync(stage=Stage.PRE)
    return text


def deploy(master: Master) -> Report:
    master.sync(stage=Stage.PRE)
    run_globals_task(master)
    return master.sync(stage=Stage.MAIN)


def list_warned_keys(report: Report, kind: WarningKind = WarningKind.GLOBALS_STALE) -> list[str]:
    return [".".join(item.key) for node in report.nodes for item in node.plan.warnings if item.kind is kind]


@pytest.mark.parametrize(
    ("key", "value", "derived_keys"),
    [
        ("nova.workers", 8, []),
        ("rabbit.user", "tool", []),
        ("rabbit.added", "tool", []),
        ("debug", True, ["default_log_levels"]),
        ("nova.db_password", "CANARY-tool", ["nova_db_password"]),
    ],
)
def test_removed_rule_leaves_fuels_value(
    master: Master, fuel_text: str, key: str, value: Any, derived_keys: list[str]
) -> None:
    """Values under other names are only reported. They stay until the task runs again."""
    master.set_rules(build_rule(key, value))
    assert list_warned_keys(deploy(master)) == []
    derived_values = {name: master.read("globals")[name] for name in derived_keys}
    expected = yaml.safe_load(fuel_text) | derived_values
    assert master.get_values("globals") == expected != master.read("globals")

    master.set_rules()
    assert list_warned_keys(master.sync()) == derived_keys
    assert master.get_path("globals").read_text() == yaml.safe_dump(expected, sort_keys=False)


def test_copy_of_a_raw_override_of_the_base_file_stays_until_the_override_is_removed(
    master: Master, fuel_text: str
) -> None:
    master.set_overrides("astute", {"rabbit": {"password": "CANARY-rabbit", "user": "tool"}})
    deploy(master)
    assert master.read("globals")["rabbit"]["user"] == "tool"
    master.set_overrides("astute", {})
    assert list_warned_keys(master.sync()) == []
    assert master.get_path("globals").read_text() == fuel_text


@pytest.mark.usefixtures("fuel_text")
def test_copy_stays_if_fuel_may_have_adopted_the_override(master: Master) -> None:
    master.set_overrides("astute", {"debug": True})
    deploy(master)
    master.rewrite("astute")
    master.set_overrides("astute", {})
    master.sync()
    assert master.read("astute")["debug"] is master.read("globals")["debug"] is True


@pytest.mark.parametrize("step", ["before-upload", "after-upload", "after-record", "after-confirm"])
def test_killed_sync_does_not_forget_the_copy(master: Master, fuel_text: str, step: str) -> None:
    master.set_overrides("astute", {"nova": master.read("astute")["nova"] | {"workers": 8}})
    deploy(master)
    master.set_overrides("astute", {})
    master.kill_sync(step)
    master.sync()
    assert master.get_path("globals").read_text() == fuel_text


@pytest.mark.parametrize(
    ("key", "computed_key", "is_warned"),
    [
        ("rabbit.user", "transport_url", True),
        ("rabbit.user", "sql_connection", False),
        ("nova.db_password", "sql_connection", True),
        ("nova.workers", "sql_connection", False),
    ],
)
def test_sync_asks_for_the_task_only_if_a_computed_key_of_the_node_is_affected(
    master: Master, key: str, computed_key: str, is_warned: bool
) -> None:
    master.rewrite("astute", rabbit={"password": "CANARY-rabbit"})
    master.rewrite("globals", **{computed_key: "url"})
    master.sync()
    master.set_rules(build_rule(key, "tool"))
    assert bool(list_warned_keys(master.sync(), WarningKind.GLOBALS_INPUT)) == is_warned


@pytest.mark.parametrize(
    ("key", "expected"),
    [
        ("rabbit.user", "cluster"),
        ("nova.port", 1),
        ("nova.added", ABSENT),
        ("nova", None),
        ("rabbit", None),
        ("nova.vncproxy_protocol", None),
        ("ceilometer.event_time_to_live", None),
        ("management_vip", None),
        ("debug", None),
    ],
)
def test_only_known_values_are_predicted(key: str, expected: Any) -> None:
    node = {"nova": {"port": 1}, "rabbit": {}, "ceilometer": {}, "management_vip": "10.0.0.2"}
    cluster = {"nova": {"port": 2}, "rabbit": {"user": "cluster"}}
    path = tuple(key.split("."))
    assert predict_forwarded_values([path], [node, cluster]).get(path) == expected

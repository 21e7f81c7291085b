"""Fuel's ``globals`` task stores some settings under several names, and an override changes only one."""

import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.inventory.keys import get_value, parse_key
from configdb_sync.core.overrides.render.derived_values import is_derived_key, list_other_names
from configdb_sync.core.overrides.report.warnings import WarningKind
from tests.core.overrides.builders import build_rule
from tests.core.sync.conftest import clock, master
from tests.core.sync.master import Master
from tests.hiera_backend.backend import require_programs
from tests.support import fixtures
from tests.support.cloud import Cloud
from tests.support.command_line import CommandLine

__all__ = ["clock", "master"]

PLAIN, NOVA, HEAT = (f"{prefix}default_log_levels" for prefix in ("", "nova::logging::", "heat::logging::"))
LOG_LEVELS = {name: {"amqp": "WARN"} for name in (PLAIN, NOVA, HEAT)}


@pytest.mark.parametrize(
    ("key", "expected"),
    [
        (f"{PLAIN}.amqp", [f"{NOVA}.amqp"]),
        (f"{NOVA}.amqp", []),
        ("node.node_roles", ["roles"]),
        ("management_vip", ["network_metadata.vips.management.ipaddr"]),
        ("nova.nova_report_interval", ["nova_report_interval"]),
        ("neutron_config.neutron_report_interval", []),
        ("nova.db_password", []),
        ("service_endpoint", []),
    ],
)
def test_other_names(key: str, expected: list[str]) -> None:
    globals_keys = [PLAIN, NOVA, "node", "roles", "management_vip", "nova", "neutron_config", "service_endpoint"]
    assert list(map(format_key, list_other_names(parse_key(key), globals_keys))) == expected


def test_sync_warns_once_about_the_raw_override_of_another_tool(master: Master) -> None:
    master.rewrite("globals", **LOG_LEVELS)
    master.sync()
    master.set_rules(build_rule(HEAT, {"amqp": "DEBUG"}))
    master.set_overrides("globals", {PLAIN: {"amqp": "DEBUG"}})
    [warning] = master.sync().nodes[0].plan.warnings
    assert (warning.kind, warning.message.rpartition("also override ")[2]) == (WarningKind.OTHER_NAME, f"{NOVA}.amqp")
    assert not master.sync().nodes[0].plan.warnings


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite"])
def test_following_the_warning_ends_it(empty_cloud: Cloud) -> None:
    cloud = empty_cloud
    cloud.add_node(1)
    cloud.write(1, "globals", LOG_LEVELS)
    cloud.sync()
    raw_edit = ("config", "override", "-r", "globals", "--key", PLAIN, "--type", "json", "--value", "{}", "--dry-run")
    assert f"also override {HEAT}, {NOVA}" in cloud.cli(*raw_edit).out

    def set_level(*names: str) -> str:
        return cloud.cli("override", "set", *(f"{name}.amqp=DEBUG" for name in names), "--all", "--sync").out

    assert f"also override {HEAT}.amqp, {NOVA}.amqp" in set_level(PLAIN)
    assert "another name" not in set_level(HEAT, NOVA) + set_level(PLAIN)
    assert cloud.read(1, "globals") == {name: {"amqp": "DEBUG"} for name in LOG_LEVELS}


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("node", ["fuel-9.2/node-8", "newton/node-1", "ocata/node-4"])
def test_names_agree_with_a_recorded_node(node: str, tmp_path: Path) -> None:
    release, _, name = node.partition("/")
    directory = fixtures.copy_nodes(f"recorded/{release}", tmp_path / "nodes") / name / "etc/hiera"
    paths = [directory / f"{name}.yaml" for name in ("cluster", "node", "astute", "globals")]
    documents = [HieraReader().read(path.read_bytes()).values for path in paths if path.exists()]
    values: Any = {key: value for document in documents for key, value in document.items()}
    globals_keys = list(filter(is_derived_key, documents[-1]))
    for name in globals_keys:
        for other_name in list_other_names((name,), globals_keys):
            value = get_value(values, other_name)
            # The task adds some keys to `neutron_config`.
            assert value is ABSENT or value == values[name] or value.items() <= values[name].items(), name
    aliases = {(name,) for name in documents[-1] if name != PLAIN and values[name] == values[PLAIN]}
    assert set(list_other_names((PLAIN,), globals_keys)) == aliases
    assert len(aliases) == 11


@pytest.mark.needs("puppet")
def test_puppet_gives_nova_the_log_level_of_the_example(cli: CommandLine, tmp_path: Path) -> None:
    nodes = shutil.copytree(fixtures.ROOT / "examples/small-cloud", tmp_path / "nodes", symlinks=True)
    modules = fixtures.ROOT / "examples/modules"
    assert cli("sync", "--from", nodes).code == 0
    result = cli("override", "apply", fixtures.ROOT / "examples/overrides.yaml", "--sync", "--manifests", modules)
    assert result.code == 0
    assert NOVA not in "".join(line for line in result.out.splitlines() if "Warning" in line)

    config, datadir = tmp_path / "hiera.yaml", nodes / "node-2/etc/hiera"
    config.write_text(f":backends: [yaml]\n:hierarchy: [globals, astute]\n:yaml:\n  :datadir: {datadir}\n")
    manifest = "include cloud::compute notice(File['/var/lib/small-cloud/nova.conf']['content'])"
    command = ["puppet", "apply", "--noop", f"--modulepath={modules}", f"--hiera_config={config}", "-e", manifest]
    command += [f"--{name}={tmp_path}" for name in ("confdir", "vardir", "codedir")]
    require_programs("puppet")
    output = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    assert "DEFAULT/default_log_levels = amqp=DEBUG,sqlalchemy=WARN" in output

"""Fuel's ``globals`` task stores some settings under several names, and an override changes all of them."""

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
from tests.hiera_backend.backend import require_programs
from tests.support import fixtures
from tests.support.cloud import Cloud
from tests.support.command_line import CommandLine

PLAIN, NOVA, HEAT = (f"{prefix}default_log_levels" for prefix in ("", "nova::logging::", "heat::logging::"))


@pytest.mark.parametrize(
    ("key", "expected"),
    [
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
    assert list(map(format_key, list_other_names(parse_key(key)))) == expected


def read_levels(cloud: Cloud) -> list[str]:
    return [block["amqp"] for block in cloud.read(1, "globals").values()]


@pytest.fixture
def cloud(empty_cloud: Cloud) -> Cloud:
    """A node whose log levels are one YAML mapping with four names. Only three are names of the setting."""
    empty_cloud.add_node(1)
    levels = {"amqp": "WARN", "boto": "WARN"}
    empty_cloud.write(1, "globals", dict.fromkeys((PLAIN, NOVA, HEAT, "other_levels"), levels))
    empty_cloud.sync()
    return empty_cloud


WRITES = {
    "rule": lambda cloud: cloud.env.overrides.set(f"{PLAIN}.amqp", "DEBUG", all_nodes=True),
    "mapping": lambda cloud: cloud.env.overrides.set(PLAIN, {"amqp": "DEBUG"}, node=1),
    "raw": lambda cloud: cloud.env.config.override({f"{PLAIN}.amqp": "DEBUG"}),
    "another tool": lambda cloud: cloud.put_overrides(1, "globals", {PLAIN: {"amqp": "DEBUG", "boto": "WARN"}}),
}


@pytest.mark.parametrize("server", ["sqlite"])
@pytest.mark.parametrize(
    "write", [pytest.param(name, marks=() if name == "rule" else pytest.mark.slow) for name in WRITES]
)
def test_every_name_gets_the_value_until_the_override_is_removed(cloud: Cloud, write: str) -> None:
    WRITES[write](cloud)
    cloud.sync()
    assert read_levels(cloud) == ["DEBUG", "DEBUG", "DEBUG", "WARN"]
    assert {block["boto"] for block in cloud.read(1, "globals").values()} == {"WARN"}
    assert not cloud.path(1, "override/node").exists()
    assert [status.nodes["1"].state for status in cloud.env.overrides.list()] == ["synced"]
    cloud.env.overrides.clear()
    assert cloud.read_effective(1, "globals")[NOVA]["amqp"] == "WARN"
    cloud.sync()
    assert cloud.path(1, "globals").read_bytes() == cloud.read_original(1, "globals")


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite"])
@pytest.mark.parametrize("step", [1, -1])
def test_rule_for_one_name_wins_in_its_scope(cloud: Cloud, step: int) -> None:
    for name, level in [(PLAIN, "DEBUG"), (NOVA, "ERROR")][::step]:
        cloud.env.overrides.set(f"{name}.amqp", level, all_nodes=True)
    cloud.sync()
    assert read_levels(cloud) == ["DEBUG", "ERROR", "DEBUG", "WARN"]
    assert not any(status.is_ineffective for status in cloud.env.overrides.list())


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
        for other_name in list_other_names((name,)):
            value = get_value(values, other_name)
            # The task adds some keys to `neutron_config`.
            assert value is ABSENT or value == values[name] or value.items() <= values[name].items(), name
    aliases = {(name,) for name in documents[-1] if name != PLAIN and values[name] == values[PLAIN]}
    assert set(list_other_names((PLAIN,))) == aliases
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

"""Lookups and new values follow the Hiera version of the node's release."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.hiera.hierarchy import Hierarchy
from configdb_sync.basics.hiera.layers import LayerBuilder, NodeSettings
from configdb_sync.basics.hiera.lookup import MergeStrategy
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.queries.node_values import look_up_values
from tests.support.command_line import CommandLine

FUEL9, FUEL10 = "mitaka-9.0", "newton-10.0"
ASTUTE = {"uid": "1", "deployment_id": 5, "fqdn": "node-1.x", "base": {"tls": True}, "names": ["a", "b"], "text": "x"}


def build_node(release: str | None, value: object, format_version: int = 3) -> NodeSettings:
    astute = {**ASTUTE, "openstack_version": release, "key": value, "undefined": ":undef"}
    return LayerBuilder().build("1", (), {"astute": astute}, Hierarchy(("astute",), version=format_version))


def read_value(settings: NodeSettings, *path: str) -> tuple[Any, str]:
    """Return the value and the warnings that the values route reports."""
    node = Node.from_facts(settings.order.facts, ())
    page = look_up_values([(node, settings)], {"key": ("key", *path)}, MergeStrategy.FIRST, None)
    return page.nodes[0].values["key"], " ".join(page.warnings)


@pytest.mark.parametrize(
    ("text", "in_fuel9", "in_fuel10", "in_newest"),
    [
        ("%{alias('base.tls')}", "", True, True),
        ("%{lookup('text')}", "", "", "x"),
        ("%{literal('%')}", "", "%", "%"),
        ("%{hiera('base.tls')}", "", "true", "true"),
        ("%{facts.fqdn}", "", "node-1.x", "node-1.x"),
    ],
)
def test_value_depends_on_the_release(text: str, in_fuel9: object, in_fuel10: object, in_newest: object) -> None:
    assert read_value(build_node(FUEL9, text)) == (in_fuel9, "")
    assert read_value(build_node(FUEL10, text)) == (in_fuel10, "")
    assert read_value(build_node(FUEL9, text, format_version=5)) == (in_newest, "")
    value, warnings = read_value(build_node(None, text))
    assert value == in_newest
    assert "version is unknown" in warnings


def test_value_on_which_all_versions_agree_has_no_warning() -> None:
    settings = build_node(None, {"old": "%{hiera('names')}", "new": "%{alias('names')}"})
    assert read_value(settings, "old") == ('["a", "b"]', "")


@pytest.mark.parametrize(("text", "reason"), [("%%{}{x}", "Puppet's scope"), ("%{hiera('undefined')}", "Symbol")])
def test_value_that_cannot_be_known_has_a_warning(text: str, reason: str) -> None:
    assert reason in read_value(build_node(FUEL10, text))[1]


def sync(cli: CommandLine, root: Path, release: str | None) -> None:
    path = root / "trees/node-1/etc/hiera/astute.yaml"
    path.parent.mkdir(parents=True)
    path.write_text(
        yaml.safe_dump({**ASTUTE, "openstack_version": release, "web_tls": "%{alias('base.tls')}", "key": "a"})
    )
    assert cli("sync", "--env", 5, "--from", root / "trees").code == ExitCode.OK


def set_and_look_up(cli: CommandLine, key: str, value: str) -> Any:
    result = cli("override", "set", "--env", 5, "--all", f"{key}={value}")
    assert result.code == ExitCode.OK, result.err
    return cli("lookup", key, "--env", 5, "--node", 1, "--format", "json").json


@pytest.mark.parametrize(
    ("release", "text"),
    [
        (FUEL9, "%{alias('text')}"),
        (FUEL9, "%{literal('%')}"),
        (FUEL9, "%{hiera('base.tls')}"),
        (FUEL9, "%{facts.os.family}"),
        (FUEL9, "%{hiera('web_tls')}"),
        (FUEL10, "%{lookup('text')}"),
        (FUEL10, "%%{}{x}"),
    ],
)
def test_expression_that_the_node_cannot_evaluate_is_rejected(
    cli: CommandLine, tmp_path: Path, release: str, text: str
) -> None:
    sync(cli, tmp_path, release)
    for flags in ((), ("--interpolate",)):
        result = cli("override", "set", "--env", 5, "--all", f"key=-{text}", *flags)
        assert result.code == ExitCode.USAGE
        assert all(part in result.err for part in ("cannot evaluate", "%%{::}{", "%{::NAME}", "%{hiera('KEY')}"))


@pytest.mark.slow
@pytest.mark.parametrize("release", [FUEL9, FUEL10, None])
def test_advice_works_and_an_alias_gives_the_type(cli: CommandLine, tmp_path: Path, release: str | None) -> None:
    sync(cli, tmp_path, release)
    assert set_and_look_up(cli, "key", "%%{::}{x} %{::fqdn} %{hiera('text')}") == "%{x} node-1.x x"
    assert set_and_look_up(cli, "web_tls", "false") is False

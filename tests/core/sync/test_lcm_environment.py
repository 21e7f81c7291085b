"""An environment that fuel-plugin-lcm filled is refused, and the steps of the guide work."""

import re
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connect import connect
from tests.peers import tuning_box
from tests.support.command_line import CommandLine, snapshot_contents
from tests.support.fixtures import ROOT
from tests.support.trees import create_node_tree

GUIDE = "docs/how-to/migrate-from-lcm.md"
LCM_DATA_SOURCES = (
    *(f"override/{name}" for name in ("node", "class", "module", "plugins", "common", "configuration")),
    *("override/configuration/role", "override/configuration/cluster", "class", "module", "nodes", "globals"),
    *("deleted_nodes", "astute", "plugins", "override"),
)
LDAP = {"ldap": {"url": "ldap://old", "page_size": 0}}


@pytest.fixture
def nodes(tmp_path: Path) -> Path:
    for node_id in ("1", "2"):
        create_node_tree(tmp_path / "trees", node_id, 1, plugins__ldap=yaml.safe_dump(LDAP))
    return tmp_path / "trees"


def fill_as_lcm(client: ConfigDBClient) -> None:
    """Create environment 1 as the LCM plugin does, with an override of ``plugins/ldap.yaml`` on node 1."""
    component = client.create_component("fuel9.0", LCM_DATA_SOURCES)
    client.create_environment(1, [component.id], ["nodes"])
    plugins_id = next(definition.id for definition in component.definitions if definition.name == "plugins")
    for node_id in ("1", "2"):
        client.put_values(1, (("nodes", node_id),), plugins_id, {"ldap": LDAP})
    client.put_overrides(1, (("nodes", "1"),), plugins_id, {"ldap": {"ldap": {"url": "ldap://new"}}})


@pytest.mark.parametrize("command", ["plan", "sync"])
def test_lcm_environment_is_refused_before_any_write(cli: CommandLine, nodes: Path, command: str) -> None:
    cli.state.mkdir(mode=0o700)
    with connect_embedded(f"sqlite:///{cli.state}/configdb.sqlite") as client:
        fill_as_lcm(client)
    files = snapshot_contents(nodes)
    cli.pop_writes()
    result = cli(command, "--env", 1, "--from", nodes)
    assert result.code == ExitCode.ENVIRONMENT
    assert GUIDE in result.out + result.err
    assert cli.pop_writes() == []
    assert snapshot_contents(nodes) == files


@pytest.mark.slow
def test_dropping_a_data_source_that_is_named_like_a_directory_is_not_taken_for_lcm(
    cli: CommandLine, nodes: Path
) -> None:
    sync = ("sync", "--env", 1, "--from", nodes)
    assert cli(*sync).code == ExitCode.OK
    option = "configuration.nova_config.DEFAULT/debug.value=true"
    assert cli("override", "set", option, "--node", 1, "--sync").code == ExitCode.OK
    result = cli(*sync, "--data-sources=-override/node")
    assert result.code == ExitCode.OK, result
    assert "lcm" not in result.out + result.err
    assert "directory" not in result.out + result.err


@pytest.mark.slow
def test_files_that_are_named_like_lcms_directories_are_synced(cli: CommandLine, tmp_path: Path) -> None:
    create_node_tree(tmp_path / "trees", "1", 1, plugins="a: 1\n", override="b: 2\n")
    for uploads in (True, False):
        result = cli(
            "sync", "--env", 1, "--from", tmp_path / "trees", "--data-sources=+plugins,+override", "-f", "json"
        )
        assert (result.code, bool(result.json["uploads"])) == (ExitCode.OK, uploads)


def iter_guide_commands() -> Iterator[str]:
    for block in re.findall(r"```sh\n(.*?)```", (ROOT / GUIDE).read_text(), re.DOTALL):
        yield from map(str.strip, block.strip().splitlines())


@pytest.mark.needs("tuning-box")
def test_guide_carries_an_override_over_from_tuning_box(
    cli: CommandLine, nodes: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    dump, grep, sync, set_rule = iter_guide_commands()
    with tuning_box.run_server(f"sqlite:///{tmp_path}/tuning-box.sqlite", "/api/v1/config") as url:
        with connect(url) as client:
            fill_as_lcm(client)
        assert cli("sync", "--env", 1, "--from", nodes, "--configdb", url).code == ExitCode.ENVIRONMENT
        assert cli(*shlex.split(dump.replace("catalog", url))[1:]).code == ExitCode.OK
    (path,) = subprocess.run(["sh", "-c", grep], capture_output=True, text=True, check=False).stdout.split()
    assert "ldap://new" in Path(path).read_text()
    for command in (sync.replace("mcollective", str(nodes)), set_rule):
        assert cli(*shlex.split(command)[1:]).code == ExitCode.OK
    files = [yaml.safe_load((nodes / f"node-{n}/etc/hiera/plugins/ldap.yaml").read_text()) for n in (1, 2)]
    assert files == [{"ldap": {"url": "ldap://new", "page_size": 0}}, LDAP]

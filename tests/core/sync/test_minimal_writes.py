"""A sync changes only the lines of overridden values, so that other tools can edit the file as text."""

from dataclasses import replace
from pathlib import Path

import pytest

from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.marker import replace_marker
from tests.basics.hiera.conftest import ruby
from tests.basics.hiera.ruby_oracle import RubyOracle, encode_ruby_value
from tests.core.overrides.builders import build_rule
from tests.core.sync.master import Master
from tests.support import fixtures
from tests.support.command_line import CommandLine

__all__ = ["ruby"]


def read_without_marker(path: Path) -> str:
    return replace_marker(path.read_bytes(), None).decode()


def test_each_line_is_restored_beside_the_edit_of_another_tool(master: Master) -> None:
    path = master.get_path("plugins/sdn")
    path.parent.mkdir(exist_ok=True)
    path.write_text("net:\n  mtu: 0x10\n  provider: ovs\n  debug: no  # quiet\n")
    master.sync_override("plugins/sdn", {"net": {"mtu": 9000, "provider": "ovs", "debug": True}})
    assert read_without_marker(path) == "net:\n  mtu: 9000\n  provider: ovs\n  debug: true  # quiet\n"

    master.edit("plugins/sdn", "provider: ovs", "provider:  'lnx'")
    master.set_overrides("plugins/sdn", {"net": {"mtu": 1500, "provider": "lnx", "debug": False}})
    master.sync()
    assert read_without_marker(path) == "net:\n  mtu: 1500\n  provider:  'lnx'\n  debug: no  # quiet\n"

    master.set_overrides("plugins/sdn", {})
    master.sync()
    assert path.read_text() == "net:\n  mtu: 0x10\n  provider:  'lnx'\n  debug: no  # quiet\n"


@pytest.mark.parametrize("key", ["use_syslog", "added"])
def test_override_does_not_remain_above_an_appended_line(master: Master, key: str) -> None:
    master.sync()
    master.set_rules(build_rule(key, "ours", data_source="globals"))
    master.sync()
    path = master.get_path("globals")
    path.write_text(f"{path.read_text()}{key}: true\n")
    master.sync()
    assert master.read("globals")[key] == "ours"
    master.set_rules()
    master.sync()
    assert "ours" not in path.read_text()


@pytest.mark.slow
@pytest.mark.parametrize("is_edit_synced", [False, True])
def test_plugin_can_edit_the_overridden_block_of_a_recorded_node(
    cli: CommandLine, tmp_path: Path, is_edit_synced: bool
) -> None:
    """The PLUMgrid plugin replaces this line with ``file_line``, which breaks the file if the line is missing."""
    old_line, new_line = "\n    provider: ovs\n", "\n    provider: lnx\n"
    root = fixtures.copy_nodes("recorded/fuel-9.2", tmp_path / "nodes")
    path = root / "node-5/etc/astute.yaml"
    original = path.read_text()
    assert old_line in original

    def run(*arguments: str | Path) -> None:
        result = cli(*arguments, "--env", 1, "--node", 5)
        assert result.code == 0, result.out + result.err

    run("sync", "--from", root)
    run("override", "set", 'network_scheme.version="1.2"', "--sync")
    line_pairs = zip(original.split("\n"), read_without_marker(path).split("\n"), strict=True)
    assert [(old, new) for old, new in line_pairs if old != new] == [("  version: '1.1'", "  version: '1.2'")]

    edited = path.read_text().replace(old_line, new_line)
    path.write_text(edited)
    if is_edit_synced:
        run("sync", "--from", root, "--stage", "post")
        assert path.read_text() == edited
    run("override", "unset", "network_scheme.version", "--sync")
    assert path.read_text() == original.replace(old_line, new_line)


def override_missing_file(master: Master, data_source: str, *, is_raw: bool = False) -> Path:
    """Override ``mtu`` in a file that only node 2 has so far, and return the path of that file on node 1."""
    master.add_node("2")
    master.get_path(data_source, "2").parent.mkdir(exist_ok=True)
    master.get_path(data_source, "2").write_text("mtu: 1500\n")
    master.sync()
    if is_raw:
        master.set_overrides(data_source, {"mtu": 9000})
    else:
        master.set_rules(replace(build_rule("mtu", 9000), data_source=data_source))
    return master.get_path(data_source)


@pytest.mark.parametrize(
    ("data_source", "is_raw"), [("plugins/sdn", False), ("plugins/sdn", True), ("override/plugins", False)]
)
def test_plugin_creates_its_own_file(master: Master, ruby: RubyOracle, data_source: str, is_raw: bool) -> None:
    path = override_missing_file(master, data_source, is_raw=is_raw)
    for stage in (Stage.PRE, Stage.MAIN):
        report = master.sync(stage=stage, nodes=("1",))
        assert (report.problems, path.exists()) == ((), False)
    assert report.nodes[0].pending_keys == {(("mtu",), data_source)}

    # This is what `file_line` does with the indented lines of a plugin's manifest.
    path.parent.mkdir(exist_ok=True)
    with path.open("a") as file:
        file.write("  mtu: 1500\n  provider: ovs\n")
    assert master.sync(stage=Stage.POST).problems == ()
    assert ruby.read_one(path.read_bytes()) == encode_ruby_value({"mtu": 9000, "provider": "ovs"})


@pytest.mark.parametrize(
    ("stage", "status", "is_created"),
    [
        (None, "ready", True),
        (Stage.POST, "deploying", True),
        (Stage.POST, "error", False),
        *((None, status, False) for status in ("provisioned", "deploying", "stopped")),
    ],
)
def test_file_of_a_plugin_is_created_only_after_a_complete_deployment(
    master: Master, stage: Stage | None, status: str, is_created: bool
) -> None:
    path = override_missing_file(master, "plugins/sdn")
    master.use_nailgun(status)
    [node] = master.sync(stage=stage, nodes=("1",)).nodes
    assert (node.problems, path.exists()) == ((), is_created)
    assert any("may still create" in note for note in node.plan.notes) != is_created

"""U45: a sync changes only the lines of overridden values, so that other tools can edit the file as text."""

from __future__ import annotations

from pathlib import Path

import pytest

from configdb_sync.basics.hiera.marker import replace_marker
from tests.core.sync.master import Master
from tests.support import fixtures
from tests.support.command_line import CommandLine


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
    master.sync_override("globals", {key: "ours"})
    path = master.get_path("globals")
    path.write_text(f"{path.read_text()}{key}: true\n")
    master.sync()
    assert master.read("globals")[key] == "ours"
    master.set_overrides("globals", {})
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

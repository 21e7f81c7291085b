"""Lookups and overrides follow each node's hiera.yaml."""

import os
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.hiera.hierarchy import UNKNOWN_HIERARCHY, Hierarchy, UnreadFile, from_json, to_json
from tests.configdb.client.legacy import legacy_url
from tests.hiera_backend.backend import require_programs, run_hiera3
from tests.support.command_line import CommandLine

__all__ = ["legacy_url"]

ASTUTE = {"debug": True, "list": [1], "only": "a", "fqdn": "", "deployment_id": 5}
GLOBALS = {"debug": False, "list": [2], "more": "g"}
REVERSED = {":backends": ["yaml"], ":hierarchy": ["astute", "globals"], ":yaml": {":datadir": "/etc/hiera"}}


@pytest.fixture
def nodes_dir(tmp_path: Path) -> Path:
    """Two nodes of environment 5. The hierarchy of the second has astute first."""
    root = tmp_path / "trees"
    for node_id in ("1", "2"):
        hiera_dir = root / f"node-{node_id}/etc/hiera"
        hiera_dir.mkdir(parents=True)
        astute = {**ASTUTE, "uid": node_id, "fqdn": f"node-{node_id}.example.com"}
        (hiera_dir / "astute.yaml").write_text(yaml.safe_dump(astute))
        (hiera_dir / "globals.yaml").write_text(yaml.safe_dump(GLOBALS))
    write_hiera_yaml(root, REVERSED)
    return root


def write_hiera_yaml(nodes_dir: Path, config: object, node_id: str = "2") -> Path:
    """Write a node's hiera.yaml and return its path."""
    path = nodes_dir / f"node-{node_id}/etc/hiera.yaml"
    path.write_text(yaml.safe_dump(config))
    return path


def sync(cli: CommandLine, nodes_dir: Path, *options: object) -> Any:
    result = cli("sync", "--env", 5, "--from", nodes_dir, "--format", "json", *options)
    assert result.code == ExitCode.OK, result.err
    return result.json


def look_up_debug(cli: CommandLine, node_id: int, *options: object) -> str:
    result = cli("lookup", "debug", "--env", 5, "--node", node_id, *options)
    assert result.code == ExitCode.OK, result.err
    return result.out.strip()


def get_notes(report: Any, node_id: str) -> str:
    (node_report,) = [entry for entry in report["nodes"] if entry["node"] == node_id]
    return " ".join(node_report["notes"])


@pytest.mark.slow
def test_each_node_uses_its_hierarchy(cli: CommandLine, nodes_dir: Path, tmp_path: Path) -> None:
    sync(cli, nodes_dir)
    assert (look_up_debug(cli, 1), look_up_debug(cli, 2)) == ("false", "true")
    assert (look_up_debug(cli, 1, "--from", nodes_dir), look_up_debug(cli, 2, "--from", nodes_dir)) == ("false", "true")
    path = tmp_path / "given.yaml"
    path.write_text(yaml.safe_dump({**REVERSED, ":hierarchy": ["globals", "astute"]}))
    for options in ((), ("--from", nodes_dir)):
        assert look_up_debug(cli, 2, "--hiera-yaml", path, *options) == "false"
    explanation = cli("lookup", "debug", "--env", 5, "--node", 2, "--explain", "--format", "json").json
    assert [(layer["data_source"], layer["outcome"]) for layer in explanation["layers"]] == [
        ("astute", "wins"),
        ("globals", "hidden"),
    ]


@pytest.mark.slow
def test_find_and_diff_include_data_sources_outside_the_hierarchy(cli: CommandLine, nodes_dir: Path) -> None:
    write_hiera_yaml(nodes_dir, {**REVERSED, ":hierarchy": ["astute"]})
    sync(cli, nodes_dir)
    assert cli("lookup", "more", "--env", 5, "--node", 2).code == ExitCode.USAGE
    assert cli("lookup", "more", "--env", 5, "--node", 1).out == "g\n"
    (row,) = cli("find", "more", "--env", 5, "--format", "json").json["keys"]
    assert (row["data_source"], row["nodes"]) == ("globals", ["1", "2"])
    assert cli("diff", "--env", 5, "--key", "more", "--exit-code").code == ExitCode.OK
    differences = cli("diff", "--env", 5, "--node", "1,2", "--format", "json").json["differences"]
    keys = {tuple(difference["key"]) for difference in differences}
    assert keys == {("uid",), ("fqdn",)}


@pytest.mark.slow
def test_lookups_match_ruby_hiera(cli: CommandLine, nodes_dir: Path) -> None:
    require_programs("ruby", "hiera")
    sync(cli, nodes_dir)
    etc_dir = nodes_dir / "node-2/etc"
    config = nodes_dir / "for-ruby.yaml"
    config.write_text((etc_dir / "hiera.yaml").read_text().replace("/etc/hiera", str(etc_dir / "hiera")))
    keys = ["debug", "list", "only", "more"]
    (lookups,) = run_hiera3([{"config": str(config), "scope": {}, "keys": keys}])
    merges = {"priority": "first", "array": "unique"}
    assert len(lookups) > len(keys)
    for key, kind, expected_value in lookups:
        for options in ((), ("--from", nodes_dir)):
            lookup_options = ("--env", 5, "--node", 2, "--merge", merges[kind], "--format", "json")
            assert cli("lookup", key, *lookup_options, *options).json == expected_value, (key, kind)


@pytest.mark.slow
def test_raw_override_uses_the_data_source_that_the_node_reads(cli: CommandLine, nodes_dir: Path) -> None:
    sync(cli, nodes_dir)
    for node_id, data_source in ((1, "globals"), (2, "astute")):
        address = ("--env", 5, "--level", f"nodes={node_id}", "--key", "debug", "--type", "bool", "--value", "false")
        result = cli("config", "override", *address)
        assert result.code == ExitCode.OK, result.err
        result = cli(
            "config", "get", "--env", 5, "--level", f"nodes={node_id}", "-r", data_source, "--overrides", "-f", "json"
        )
        assert result.json == {"debug": False}, result.err


@pytest.mark.slow
@pytest.mark.parametrize("is_tuning_box", [False, True])
def test_hierarchy_is_stored_only_when_it_changes(cli: CommandLine, nodes_dir: Path, *, is_tuning_box: bool) -> None:
    cli.mimics_tuning_box = is_tuning_box
    sync(cli, nodes_dir)
    assert any(request.method == "PUT" for request in cli.pop_writes())
    for _ in range(2):
        assert sync(cli, nodes_dir)["uploads"] == 0
        assert cli.pop_writes() == []
    write_hiera_yaml(nodes_dir, {**REVERSED, ":hierarchy": ["globals", "astute"]})
    assert cli("plan", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    assert cli.pop_writes() == []
    sync(cli, nodes_dir)
    assert [request.method for request in cli.pop_writes()] == ["PUT"]
    assert look_up_debug(cli, 2) == "false"
    for _ in range(2):
        cli.requests.clear()
        sync(cli, nodes_dir)
        assert cli.pop_writes() == []


@pytest.mark.slow
def test_hierarchy_is_stored_once_hiera_yaml_appears_and_kept_when_it_disappears(
    cli: CommandLine, nodes_dir: Path
) -> None:
    """A sync that finds no hiera.yaml keeps the stored hierarchy. ``debug`` is true only if astute comes first."""
    path = nodes_dir / "node-2/etc/hiera.yaml"
    text = path.read_text()
    path.unlink()
    sync(cli, nodes_dir)
    assert look_up_debug(cli, 2) == "false"
    path.write_text(text)
    sync(cli, nodes_dir)
    assert look_up_debug(cli, 2) == "true"
    path.unlink()
    sync(cli, nodes_dir)
    assert look_up_debug(cli, 2) == "true"


@pytest.mark.slow
def test_hierarchy_and_sync_records_do_not_overwrite_each_other(cli: CommandLine, nodes_dir: Path) -> None:
    sync(cli, nodes_dir)
    file = nodes_dir / "node-2/etc/hiera/astute.yaml"
    astute = yaml.safe_load(file.read_bytes())
    address = ("--env", 5, "--level", "nodes=2", "-r", "astute", "--key", "debug")
    assert cli("config", "override", *address, "--type", "bool", "--value", "false").code == ExitCode.OK
    sync(cli, nodes_dir)
    assert look_up_debug(cli, 2) == "false"
    assert yaml.safe_load(file.read_bytes())["debug"] is False
    write_hiera_yaml(nodes_dir, {**REVERSED, ":hierarchy": ["globals", "astute"]})
    sync(cli, nodes_dir)
    write_hiera_yaml(nodes_dir, REVERSED)
    # Simulate another master, which has only the records in ConfigDB.
    for path in cli.state.glob("configdb-sync.sqlite*"):
        path.unlink()
    sync(cli, nodes_dir)
    assert cli("config", "rm-override", *address).code == ExitCode.OK
    sync(cli, nodes_dir)
    assert yaml.safe_load(file.read_bytes()) == astute
    assert look_up_debug(cli, 2) == "true"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("content", "reason"),
    [
        ("[]", "mapping"),
        ("a: [", "line"),
        (":hierarchy: [a]\n:yaml:\n  :datadir: /srv/data", "/srv/data"),
        ("version: 5", "/etc/hiera"),
        ("[" * 60_000, ""),
        ("&a " * 10_000, ""),
        ("\0\ufffe", ""),
    ],
    ids=["list", "syntax", "datadir", "version", "deep", "anchors", "binary"],
)
def test_invalid_hiera_yaml_is_ignored_with_a_note(
    cli: CommandLine, nodes_dir: Path, content: str, reason: str
) -> None:
    (nodes_dir / "node-2/etc/hiera.yaml").write_text(content)
    report = sync(cli, nodes_dir)
    assert "lookups ignore the node's hiera.yaml" in get_notes(report, "2")
    assert reason in get_notes(report, "2")
    assert get_notes(report, "1") == ""
    assert (look_up_debug(cli, 1), look_up_debug(cli, 2)) == ("false", "false")
    for options in ((), ("--from", nodes_dir)):
        result = cli("lookup", "debug", "--env", 5, "--node", 2, *options)
        assert (result.code, result.out) == (ExitCode.OK, "false\n")
        assert "hiera.yaml: the whole file is ignored" in result.err
    cli.requests.clear()
    assert "lookups" in get_notes(sync(cli, nodes_dir), "2")
    assert cli.pop_writes() == []


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["huge", "fifo", "link"])
def test_hiera_yaml_that_is_too_large_a_fifo_or_a_symlink_is_ignored(
    cli: CommandLine, nodes_dir: Path, kind: str
) -> None:
    path = nodes_dir / "node-2/etc/hiera.yaml"
    if kind == "huge":
        path.write_text(path.read_text() + "#" * 65_536)
    else:
        outside_path = nodes_dir.parent / "outside.yaml"
        path.rename(outside_path)
        os.mkfifo(path) if kind == "fifo" else path.symlink_to(outside_path)
    assert get_notes(sync(cli, nodes_dir), "2") == ""
    assert look_up_debug(cli, 2) == look_up_debug(cli, 2, "--from", nodes_dir) == "false"


@pytest.mark.slow
def test_ignored_backend_is_reported(cli: CommandLine, nodes_dir: Path) -> None:
    write_hiera_yaml(nodes_dir, {**REVERSED, ":backends": ["eyaml", "yaml"]})
    sync(cli, nodes_dir)
    for options in ((), ("--from", nodes_dir)):
        result = cli("lookup", "debug", "--env", 5, "--node", 2, *options)
        assert result.out == "true\n"
        assert "hiera.yaml: the backend 'eyaml' is ignored" in result.err


@pytest.mark.parametrize(
    "value", [None, [], "a", {}, {"levels": []}, {"levels": [1]}, {"levels": ["a"], "notes": [1]}, {"levels": "a"}]
)
def test_invalid_stored_hierarchy_is_ignored(value: Any) -> None:
    assert from_json(value) == UNKNOWN_HIERARCHY


def test_stored_hierarchy_round_trips() -> None:
    for hierarchy in (
        Hierarchy(("a", "b/%{fqdn}")),
        Hierarchy(("a",), ("a note",), unread_files=(UnreadFile("a.yaml", None),)),
    ):
        assert from_json(to_json(hierarchy)) == hierarchy


def test_sync_works_on_a_server_without_bookkeeping(cli: CommandLine, nodes_dir: Path, legacy_url: str) -> None:
    nodes_dir = nodes_dir.rename(nodes_dir.with_name("legacy"))
    for node_id in ("1", "2"):
        file = nodes_dir / f"node-{node_id}/etc/hiera/astute.yaml"
        file.write_text(file.read_text().replace("deployment_id: 5", "deployment_id: 7501"))
    server_options = ("--env", 7501, "--configdb", legacy_url)
    for _ in range(2):
        result = cli("sync", *server_options, "--from", nodes_dir)
        assert result.code == ExitCode.OK, result.err
    assert get_notes(cli("sync", *server_options, "--from", nodes_dir, "--format", "json").json, "2") == ""
    assert cli("lookup", "debug", "--env", 7501, "--node", 2, "--from", nodes_dir).out == "true\n"

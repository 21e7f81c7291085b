"""The commands ``lookup``, ``find`` and ``diff``."""

import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.hiera_backend.real_nodes import iter_real_nodes
from tests.support import fixtures
from tests.support.command_line import CommandLine

GLOBALS = {"debug": False, "nova": {"debug": False, "workers": 4}, "list": [1], "db_password": "s3cret"}
ASTUTE = {"debug": True, "nova": {"debug": True, "more": 1}, "list": [2], "roles": ["compute"]}
SET_TRUE = ("--type", "bool", "--value", "true")


def write_node(root: Path, node_id: str, globals_data: dict[str, Any], *, environment_id: int = 5) -> None:
    facts = {"uid": node_id, "deployment_id": environment_id, "fqdn": f"node-{node_id}.example.com"}
    files = {"astute.yaml": ASTUTE | facts, "globals.yaml": globals_data, "plugins/ldap.yaml": {"l": 1}}
    for name, content in files.items():
        path = root / f"node-{node_id}/etc/hiera" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(yaml.safe_dump(content))


@pytest.fixture
def nodes_dir(tmp_path: Path) -> Path:
    """Three nodes of environment 5. The third differs in one key."""
    for node_id in ("1", "2", "3"):
        write_node(tmp_path / "trees", node_id, GLOBALS | {"nova": {"debug": node_id == "3", "workers": 4}})
    return tmp_path / "trees"


@pytest.fixture
def synced_cli(cli: CommandLine, nodes_dir: Path) -> CommandLine:
    result = cli("sync", "--env", 5, "--from", nodes_dir)
    assert result.code == ExitCode.OK, result.err
    return cli


def add_second_environment(synced_cli: CommandLine, globals_data: dict[str, Any]) -> None:
    root = synced_cli.state.parent / "second"
    write_node(root, "9", globals_data, environment_id=6)
    assert synced_cli("sync", "--env", 6, "--from", root).code == ExitCode.OK


@pytest.mark.slow
def test_lookup_follows_the_hierarchy(synced_cli: CommandLine, nodes_dir: Path) -> None:
    for options in (("--node", 1), ("--node", 1, "--from", nodes_dir)):
        assert synced_cli("lookup", "debug", *options).out == "false\n"
        assert synced_cli("lookup", "roles.0", *options).out == "compute\n"
        merged_value = synced_cli("lookup", "nova", "--merge", "deep", "-f", "json", *options).json
        assert merged_value == {"debug": False, "workers": 4, "more": 1}
        assert synced_cli("lookup", "list", "--merge", "unique", "-f", "json", *options).json == [1, 2]


@pytest.mark.slow
def test_explanation_lists_all_documents_with_the_key(synced_cli: CommandLine) -> None:
    for data_source in ("globals", "astute"):
        result = synced_cli("config", "override", "-r", data_source, "--level", "nodes=1", "--key", "debug", *SET_TRUE)
        assert result.code == ExitCode.OK
    explanation = synced_cli("lookup", "debug", "--node", "node-1.example.com", "--explain", "-f", "json").json
    assert (explanation["exists"], explanation["value"], explanation["data_source"]) == (True, True, "globals")
    assert [layer.pop("change") is not None for layer in explanation["layers"]] == [True, False, True, False]
    fields = ("data_source", "level", "kind", "outcome", "value")
    assert all(tuple(layer) == fields for layer in explanation["layers"])
    assert [tuple(layer.values()) for layer in explanation["layers"]] == [
        ("globals", "/nodes/1/", "overrides", "wins", True),
        ("globals", "/nodes/1/", "values", "covered", False),
        ("astute", "/nodes/1/", "overrides", "hidden", True),
        ("astute", "/nodes/1/", "values", "hidden", True),
    ]
    lines = synced_cli("lookup", "debug", "--node", 1, "--explain").out.splitlines()
    assert lines[0] == "debug on node 1: true"
    assert lines[1].split() == ["wins", "globals", "/nodes/1/", "overrides:", "true"]


@pytest.mark.slow
def test_node_can_be_named_by_id_host_name_or_fqdn(synced_cli: CommandLine) -> None:
    """An unknown node is refused, so each of a node's names must be known."""
    for name in ("3", "node-3", "NODE-3.example.com"):
        assert synced_cli("lookup", "nova.debug", "--node", name).out == "true\n"
    result = synced_cli("config", "override", "--level", "nodes=node-3", "--set", "nova.workers=9")
    assert result.code == ExitCode.OK
    assert synced_cli("lookup", "nova.workers", "--node", 3).out == "9\n"


@pytest.mark.slow
def test_queries_mask_secrets(synced_cli: CommandLine) -> None:
    for command in (
        "lookup db_password --node 1 --explain",
        "find *pass*",
        "find *pass* --stored",
        "diff -k db_password",
    ):
        output = synced_cli(*command.split()).out
        assert "<masked" in output
        assert "s3cret" not in output


@pytest.mark.slow
def test_errors_name_the_missing_key_or_node(synced_cli: CommandLine, nodes_dir: Path) -> None:
    result = synced_cli("lookup", "none", "--node", 1)
    assert (result.code, result.out) == (ExitCode.USAGE, "")
    assert "no key none" in result.err
    for options in ((), ("--from", nodes_dir)):
        result = synced_cli("lookup", "debug", "--node", "nodee", *options)
        assert result.code == ExitCode.USAGE
        assert "'nodee'" in result.err
        assert "--new-node" not in result.err
    assert synced_cli("lookup", "a..b", "--node", 1).code == ExitCode.USAGE
    for command in ("find none", "find none --stored"):
        result = synced_cli(*command.split())
        assert (result.code, result.out) == (ExitCode.OK, "")
        assert "matches none" in result.err


@pytest.mark.slow
def test_find_stored_abbreviates_long_level_lists_to_a_count(synced_cli: CommandLine) -> None:
    _header, rows = synced_cli("find", "*", "--stored").out.split("\n", 1)
    assert " levels  " in rows  # As in "3 levels".
    assert "/nodes/1/, /nodes/2/" in synced_cli("find", "*", "--stored", "-c", "levels").out


@pytest.mark.slow
def test_lookup_names_the_file_that_it_cannot_parse(synced_cli: CommandLine, nodes_dir: Path) -> None:
    (nodes_dir / "node-1/etc/hiera/globals.yaml").write_text('a: "unclosed\n')
    assert "node 1, file globals.yaml" in synced_cli("lookup", "debug", "--node", 1, "--from", nodes_dir).err


@pytest.mark.slow
def test_find_groups_nodes_by_value(synced_cli: CommandLine) -> None:
    rows = synced_cli("find", "nova.debug", "-f", "json").json["keys"]
    assert [(row["data_source"], row["value"], row["nodes"]) for row in rows] == [
        ("globals", True, ["3"]),
        ("globals", False, ["1", "2"]),
        ("astute", True, ["1", "2", "3"]),
    ]
    assert synced_cli("find", "nova.debug").out.splitlines()[1].split() == ["globals", "nova.debug", "3", "true"]
    assert synced_cli("find", "nova.debug", "--node", 1, "-f", "json").json["keys"][0]["nodes"] == ["1"]


@pytest.mark.slow
def test_find_matches_a_secret_by_its_exact_value_but_not_by_a_glob(synced_cli: CommandLine) -> None:
    assert synced_cli("find", "*", "--value", "s3cret").out.count("db_password") == 1
    assert synced_cli("find", "*", "--value-file", "-", stdin="s3cret\n").out.count("db_password") == 1
    result = synced_cli("find", "*", "--value", "s3c*")
    assert not result.out
    assert "s3c" not in result.err


@pytest.mark.slow
def test_find_value_is_a_glob_unless_it_comes_from_a_file(synced_cli: CommandLine) -> None:
    assert synced_cli("find", "roles.*", "--value", "comp*").out
    assert not synced_cli("find", "roles.*", "--value-file", "-", stdin="comp*").out
    assert synced_cli("find", "*", "--value-file", "-", "--value", "x").code == ExitCode.USAGE


@pytest.mark.slow
@pytest.mark.parametrize("has_etags", [True, False])
def test_find_stored_shows_levels_and_kinds(synced_cli: CommandLine, *, has_etags: bool) -> None:
    assert (
        synced_cli("config", "set", "-r", "globals", "--key", "list", "--type", "json", "--value", "[0]").code
        == ExitCode.OK
    )
    assert synced_cli("config", "override", "--node", 2, "--set", "list=[5]").code == ExitCode.OK
    synced_cli.mimics_tuning_box = not has_etags

    def find_stored(*options: object) -> list[tuple[Any, ...]]:
        rows = synced_cli("find", "list", "--stored", "-f", "json", *options).json["keys"]
        return [(row["data_source"], row["kind"], row["value"], row["levels"]) for row in rows]

    all_nodes = ["/nodes/1/", "/nodes/2/", "/nodes/3/"]
    assert find_stored() == [
        ("astute", "values", [2], all_nodes),
        ("globals", "values", [0], ["/"]),
        ("globals", "values", [1], all_nodes),
        ("globals", "overrides", [5], ["/nodes/2/"]),
    ]
    assert [levels for *_, levels in find_stored("--node", 3)] == [["/nodes/3/"], ["/"], ["/nodes/3/"]]
    assert find_stored("--value", "[5]") == [("globals", "overrides", [5], ["/nodes/2/"])]


@pytest.mark.slow
def test_diff_of_nodes_shows_the_smallest_group_first(synced_cli: CommandLine) -> None:
    result = synced_cli("diff", "--key", "nova.debug", "--exit-code")
    assert result.code == ExitCode.DRIFT
    assert result.out.splitlines()[:3] == ["globals  nova.debug", "  true  (1 node: 3)", "  false  (2 nodes: 1, 2)"]
    assert synced_cli("diff", "--key", "nova.workers", "--exit-code").code == ExitCode.OK
    differences = synced_cli("diff", "--node", "1,3", "-f", "json").json["differences"]
    assert {tuple(difference["key"]) for difference in differences} == {("nova", "debug"), ("uid",), ("fqdn",)}
    assert '"globals","nova.debug",5,"[""3""]","true"' in synced_cli("diff", "-f", "csv").out.splitlines()


@pytest.mark.slow
def test_diff_and_dry_run_show_where_long_values_differ(synced_cli: CommandLine) -> None:
    prefix = "x" * 300
    assert synced_cli("override", "set", f"list=[{prefix}-first]", "--all", "--change-type").code == ExitCode.OK
    dry_run_output = synced_cli(
        "override", "set", f"list=[{prefix}-second]", "--node", 2, "--change-type", "--dry-run"
    ).out
    assert synced_cli("override", "set", f"list=[{prefix}-second]", "--node", 2, "--change-type").code == ExitCode.OK
    for output in (dry_run_output, synced_cli("diff", "--key", "list").out):
        assert "x-first" in output
        assert "x-second" in output


@pytest.mark.slow
def test_diff_of_environments_compares_their_values(synced_cli: CommandLine) -> None:
    add_second_environment(synced_cli, GLOBALS | {"debug": True})
    result = synced_cli("diff", "--env", "5,6", "--key", "debug")
    assert result.code == ExitCode.OK
    assert "differ in 1 key" in result.out.splitlines()[0]
    assert result.out.splitlines()[-3:] == [
        "globals  debug",
        "  environment 5: false  (3 nodes: 1, 2, 3)",
        "  environment 6: true  (1 node: 9)",
    ]
    assert synced_cli("diff", "--env", 5, "--env", 6, "--key", "debug").out == result.out
    assert "same values" in synced_cli("diff", "--env", "5,6", "--key", "list").out


@pytest.mark.slow
def test_diff_of_environments_names_the_one_that_lacks_a_role(synced_cli: CommandLine) -> None:
    add_second_environment(synced_cli, GLOBALS)
    result = synced_cli("diff", "--env", "6,5", "--role", "none")
    assert (result.code, "'none' in environment 6" in result.err) == (ExitCode.USAGE, True)


@pytest.mark.slow
def test_diff_of_fuel9_and_fuel10_ignores_which_base_file_has_a_key(synced_cli: CommandLine, tmp_path: Path) -> None:
    write_node(tmp_path / "fuel10", "9", GLOBALS, environment_id=6)
    hiera = tmp_path / "fuel10/node-9/etc/hiera"
    (hiera / "astute.yaml").rename(hiera / "cluster.yaml")
    (hiera / "node.yaml").write_text("roles: [cinder]\n")
    assert synced_cli("sync", "--env", 6, "--from", tmp_path / "fuel10").code == ExitCode.OK
    result = synced_cli("diff", "--env", "5,6", "-f", "json")
    keys = {difference["key"][0] for difference in result.json["differences"] if difference["data_source"] != "globals"}
    assert keys == {"uid", "fqdn", "deployment_id", "roles"}
    assert "use different files" in result.err
    assert synced_cli("diff", "--env", "5,6", "--key", "list", "--exit-code").code == ExitCode.OK


@pytest.mark.slow
def test_queries_name_a_node_that_the_last_full_sync_did_not_find(
    synced_cli: CommandLine, nodes_dir: Path, tmp_path: Path
) -> None:
    def reports_missing_node(command: str) -> bool:
        return "did not find: 3." in synced_cli(*command.split()).err

    synced_cli("sync", "--node", 1)
    assert not reports_missing_node("find debug")
    removed_directory = (nodes_dir / "node-3").rename(tmp_path / "removed")
    synced_cli("sync")
    synced_cli("sync", "--node", 1)
    for command in ("find debug", "find debug --stored", "diff", "lookup debug --node 3"):
        assert reports_missing_node(command), command
    assert not reports_missing_node("diff --node 1,2")
    removed_directory.rename(nodes_dir / "node-3")
    synced_cli("sync", "--node", 3)
    assert not reports_missing_node("find debug")


@pytest.mark.slow
def test_raw_override_leaves_a_rule_in_the_same_block_alone(synced_cli: CommandLine) -> None:
    assert synced_cli("override", "set", "nova.workers=8", "--all").code == ExitCode.OK
    result = synced_cli("config", "override", "--node", 1, "--set", "nova.debug=true")
    assert ("nova.debug: false -> true" in result.out, "nova.workers" in result.out) == (True, False)


@pytest.mark.slow
def test_large_diff_is_summarized_unless_details_are_requested(synced_cli: CommandLine) -> None:
    blocks = {f"block{number}": {"a": 1, "b": 2} for number in range(100)}
    add_second_environment(synced_cli, GLOBALS | blocks | {"largest": dict.fromkeys("abc", 1)})
    lines = synced_cli("diff", "--env", "5,6").out.splitlines()
    assert "207 keys" in lines[0]
    largest_block_row = lines[4]  # Its counts are: different, only in 5, only in 6.
    assert largest_block_row.split() == ["globals", "largest", "0", "0", "3"]
    assert "--details" in lines[-1]
    assert len(lines) <= 25
    assert max(map(len, lines)) <= 80
    assert "block99.b" in synced_cli("diff", "--env", "5,6", "--details").out
    assert len(synced_cli("diff", "--env", "5,6", "-f", "json").json["differences"]) == 207


@pytest.mark.needs("real-data")
def test_real_environment_gives_the_same_lookups_from_configdb_and_files(cli: CommandLine, tmp_path: Path) -> None:
    root = fixtures.copy_environment(16, tmp_path / "env-16")
    assert cli("sync", "--env", 16, "--from", root).code == ExitCode.OK
    for node in iter_real_nodes(16, root):
        for key in node.keys[::50]:
            command = (
                "lookup",
                json.dumps(key) if "." in key else key,
                "--node",
                node.uid,
                "--merge",
                "deep",
                "--show-secrets",
            )
            assert cli(*command).out == cli(*command, "--from", root).out


@pytest.mark.slow
def test_raw_override_defaults_to_the_data_source_that_puppet_reads(synced_cli: CommandLine, nodes_dir: Path) -> None:
    """An override in a data source that a higher one hides would have no effect."""
    result = synced_cli("config", "override", "--level", "nodes=1", "--key", "debug", *SET_TRUE)
    assert result.code == ExitCode.OK, result.err
    assert "globals" in result.out
    assert synced_cli("lookup", "debug", "--node", 1).out == "true\n"
    assert synced_cli("sync").code == ExitCode.OK
    assert synced_cli("lookup", "debug", "--node", 1, "--from", nodes_dir).out == "true\n"


@pytest.mark.slow
def test_override_in_a_hidden_data_source_is_reported_as_shadowed(synced_cli: CommandLine) -> None:
    """The override is stored, so only the report tells the user that Puppet will not see it."""
    command = ("override", "set", "--node", 1, "--data-source", "astute")
    assert "shadowed" in synced_cli(*command, "debug=true").out
    assert synced_cli("lookup", "debug", "--node", 1).out == "false\n"
    assert "pending" in synced_cli(*command, "roles=[cinder]").out


@pytest.mark.slow
def test_override_for_all_nodes_is_returned_by_a_lookup_on_each_node(synced_cli: CommandLine) -> None:
    """In ConfigDB a node's own value beats the environment's, which must not defeat a rule."""
    assert synced_cli("override", "set", "nova.workers=8", "--all").code == ExitCode.OK
    assert synced_cli("lookup", "nova.workers", "--node", "1,2,3").out == "8\n"


@pytest.mark.slow
def test_search_fetches_the_documents_in_batches(synced_cli: CommandLine) -> None:
    synced_cli.requests.clear()
    assert synced_cli("find", "uid").code == ExitCode.OK
    requests = synced_cli.requests
    # The masker also reads the values of one node, which overrides may hide.
    assert sum("/documents" in request.path for request in requests) == 1 + 1
    assert not [request.path for request in requests if "/nodes/" in request.path and "/values" in request.path]

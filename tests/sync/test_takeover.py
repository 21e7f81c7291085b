"""U31: taking over a ConfigDB that fuel-plugin-lcm filled.

Overrides move from directory documents to the files' data sources. None is lost, replaced or duplicated, and no key is
reported as ambiguous without reason.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.failpoints import TAKEOVER_NAMES
from configdb_sync.hiera.keys import format_key
from tests.support import lcm
from tests.support.command_line import CommandLine, snapshot_contents
from tests.support.processes import fork, wait_for_child
from tests.support.takeover import DIRECTORIES, DIRECTORY_ENTRIES, FILES, FQDN, LcmCloud, build_levels, create_lcm_cloud
from tests.sync.helpers import delete_local_records, run_config, set_override

EMBEDDED, TUNING_BOX = SERVERS = ("embedded", "tuning-box master")


@pytest.fixture(params=[EMBEDDED, pytest.param(TUNING_BOX, marks=pytest.mark.long)])
def cloud(request: pytest.FixtureRequest, cli: CommandLine, tmp_path: Path) -> LcmCloud:
    cli.mimics_tuning_box = request.param == TUNING_BOX
    return create_lcm_cloud(cli, tmp_path).upload()


both_servers = pytest.mark.parametrize("cloud", SERVERS, indirect=True)
"""Marks the tests that depend most on the server. The others use the second server only in the long suite."""


def test_takeover_without_overrides_only_uploads_the_files(cloud: LcmCloud) -> None:
    before = snapshot_contents(cloud.nodes_dir)
    directories = {name: cloud.get_values(name) for name in DIRECTORIES}
    result = cloud.sync()
    assert (result.code, result.err) == (ExitCode.OK, "")
    assert snapshot_contents(cloud.nodes_dir) == before
    data_sources = {entry.path: entry.data_source for entry in DIRECTORY_ENTRIES}
    for name, values in FILES.items():
        assert cloud.get_values(data_sources.get(name, name)) == values
    # override/node is also the data source of the node's own file. The other directory documents are unchanged.
    assert {name: cloud.get_values(name) for name in DIRECTORIES if name != "override/node"} == {
        name: values for name, values in directories.items() if name != "override/node"
    }
    cloud.assert_idle()


@pytest.mark.parametrize(
    ("directory", "stem", "data_source"),
    [
        entry if entry.directory in {"override", "override/node"} else pytest.param(*entry, marks=pytest.mark.long)
        for entry in DIRECTORY_ENTRIES
    ],
)
def test_override_in_a_directory_document_reaches_the_file(
    cloud: LcmCloud, directory: str, stem: str, data_source: str
) -> None:
    node_values = FILES[f"{directory}/{stem}"]
    key = next(iter(node_values))
    content = node_values | {key: "overridden"}
    cloud.put_overrides(directory, {stem: content})
    before, paths = snapshot_contents(cloud.nodes_dir), cloud.list_paths()
    plan = cloud.plan()
    assert plan.code == ExitCode.OK
    assert f"{format_key((directory, stem))} at /nodes/1/ -> {data_source}" in plan.out
    assert "taking over from fuel-plugin-lcm" in plan.out
    assert cloud.get_overrides(directory) == {stem: content}
    assert cloud.sync().code == ExitCode.OK
    assert cloud.get_overrides(data_source) == content
    assert data_source == directory or cloud.get_overrides(directory) == {}
    assert cloud.get_values(data_source) == node_values
    assert cloud.read_file(f"{directory}/{stem}") == content
    assert cloud.list_paths() == paths
    cloud.assert_idle()
    run_config(cloud.command_line, "rm-override", data_source, "1", "--all-keys", env=cloud.env)
    assert cloud.sync().code == ExitCode.OK
    assert snapshot_contents(cloud.nodes_dir) == before


@both_servers
def test_all_overrides_move_in_one_run(cloud: LcmCloud) -> None:
    original_files = snapshot_contents(cloud.nodes_dir)
    documents: dict[str, dict[str, Any]] = {}
    for directory, stem, _ in DIRECTORY_ENTRIES:
        documents.setdefault(directory, {})[stem] = {"added": stem}
    for directory, document in documents.items():
        cloud.put_overrides(directory, document)
    cloud.put_overrides("globals", {"use_syslog": False})
    cloud.put_overrides("plugins", {"backup": {"backup": {"on": False}}}, node=None)
    report = cloud.sync_json()
    assert report["exit_code"] == ExitCode.OK
    assert len(report["nodes"][0]["moves"]) == len(DIRECTORY_ENTRIES) + 1
    for directory, stem, data_source in DIRECTORY_ENTRIES:
        assert cloud.get_overrides(data_source) == {"added": stem}
        assert cloud.read_file(f"{directory}/{stem}") == {**FILES[f"{directory}/{stem}"], "added": stem}
    assert cloud.read_file("globals")["use_syslog"] is False
    assert cloud.get_overrides("plugins/backup", None) == {"backup": {"on": False}}
    assert cloud.get_overrides("plugins", None) == {}
    cloud.assert_idle()
    for _, _, data_source in DIRECTORY_ENTRIES:
        cloud.put_overrides(data_source, {})
    cloud.put_overrides("globals", {})
    cloud.put_overrides("plugins/backup", {}, node=None)
    assert cloud.sync().code == ExitCode.OK
    assert snapshot_contents(cloud.nodes_dir) == original_files


@pytest.fixture
def real_cloud(environment: Callable[[int], Path], cli: CommandLine, request: pytest.FixtureRequest) -> LcmCloud:
    url = request.getfixturevalue("legacy_url") if request.param == "tuning-box" else None
    return LcmCloud(cli, environment(16), 16, url).upload()


@pytest.mark.parametrize("real_cloud", ["embedded", "tuning-box"], indirect=True)
def test_real_environment_is_taken_over(real_cloud: LcmCloud) -> None:
    """tuning-box 0.1.0 cannot add ``plugins/ldap``, so only that file fails (U6) and its override is not moved."""
    cloud, node = real_cloud, "46"
    before, paths = snapshot_contents(cloud.nodes_dir), cloud.list_paths()
    ldap = {"ldap": {"enabled": False, "url": "ldap://ldap.example.com", "page_size": 0}}
    cluster = {"configuration": {"nova_config": {"DEFAULT/debug": {"value": False}}}}
    cloud.put_overrides("plugins", {"ldap": ldap}, node)
    cloud.put_overrides("override/configuration", {"cluster": cluster}, node)
    cloud.put_overrides("override", {"common": {"added": 1}}, node)
    cloud.put_overrides("override/node", {FQDN: {"debug": False, "nova": {"debug": True}}}, node)
    cloud.put_overrides("astute", {"debug": True}, node)
    directories = {name: cloud.get_values(name, node) for name in ("plugins", "override/configuration", "override")}
    problems = [problem for entry in cloud.sync_json()["nodes"] for problem in entry["problems"]]
    assert {name: cloud.get_values(name, node) for name in directories} == directories
    assert cloud.read_file("override/configuration/cluster", node) == cluster
    assert cloud.read_file(f"override/node/{FQDN}", node) == {"debug": False, "nova": {"debug": True}}
    assert cloud.read_file("override/common", node) == {"added": 1}
    assert cloud.list_paths() == paths | {"node-46/etc/hiera/override/common.yaml"}
    if not cloud.server_options:
        assert problems == []
        assert cloud.read_file("plugins/ldap", node) == ldap
        assert cloud.get_overrides("plugins", node) == {}
        cloud.assert_idle()
    else:
        assert {(problem["data_source"], problem["kind"]) for problem in problems} == {("plugins/ldap", "Unsupported")}
        assert cloud.get_overrides("plugins", node) == {"ldap": ldap}
        assert cloud.read_file("plugins/ldap", node)["ldap"]["enabled"] is True
        report = cloud.sync_json()
        assert (report["uploads"], report["writes"]) == (0, 0)
        assert [entry["moves"] for entry in report["nodes"]] == [[], [], []]
    assert snapshot_contents(cloud.nodes_dir)["node-47"] == before["node-47"]


def test_takeover_on_tuning_box_0_1_moves_overrides_of_existing_data_sources(
    cli: CommandLine, tmp_path: Path, legacy_url: str
) -> None:
    cloud = create_lcm_cloud(cli, tmp_path, 117, legacy_url).upload()
    entries = [entry for entry in DIRECTORY_ENTRIES if entry.data_source in lcm.DATA_SOURCES]
    assert len(entries) == 3
    for directory, stem, _ in entries:
        cloud.put_overrides(directory, {stem: {"added": stem}})
    cloud.put_overrides("override", {"common": {"common": 2}}, node=None)
    report = cloud.sync_json()
    problems = {(problem["data_source"], problem["kind"]) for problem in report["nodes"][0]["problems"]}
    assert {name for name, _ in problems} == {
        *("plugins/ldap", "plugins/backup", "class/one", "override/class/two", "override/configuration/node")
    }
    assert {kind for _, kind in problems} == {"Unsupported"}
    for directory, stem, data_source in entries:
        assert cloud.get_overrides(data_source) == {"added": stem}
        assert cloud.read_file(f"{directory}/{stem}") == {**FILES[f"{directory}/{stem}"], "added": stem}
    assert cloud.get_overrides("override/common", None) == {"common": 2}
    assert cloud.get_overrides("override", None) == {}
    assert cloud.get_overrides("override/configuration") == {}
    second_report = cloud.sync_json()
    assert (second_report["uploads"], second_report["writes"]) == (0, 0)
    history = cli(
        "history", "list", "--env", 117, "-r", "override/plugins", "--level", "nodes=1", *cloud.server_options
    )
    assert "moved from override.plugins" in history.out


def test_file_written_by_the_old_plugin_is_not_ambiguous(cloud: LcmCloud) -> None:
    """fuel-plugin-lcm writes the effective data to the files, where an override replaces the whole file."""
    content = {"ldap": {"url": "ldap://over"}}
    cloud.put_overrides("plugins", {"ldap": content})
    path = cloud.nodes_dir / "node-1/etc/hiera/plugins/ldap.yaml"
    path.write_text(yaml.safe_dump(content))
    plan = cloud.plan()
    assert plan.code == ExitCode.OK
    assert "restores 'more'" in plan.out
    assert cloud.sync().code == ExitCode.OK
    assert cloud.get_values("plugins/ldap") == FILES["plugins/ldap"]
    assert cloud.read_file("plugins/ldap") == {**content, "more": 1}
    cloud.assert_idle()


def test_changed_file_is_ambiguous_and_new_files_are_uploaded(cloud: LcmCloud) -> None:
    hiera = cloud.nodes_dir / "node-1/etc/hiera"
    (hiera / "plugins/ldap.yaml").write_text("ldap: {url: changed, page: 0}\nmore: 1\n")
    (hiera / "plugins/fresh.yaml").write_text("fresh: 1\n")
    (hiera / "old_admin_user.yaml").write_text("old: 1\n")
    result = cloud.sync()
    assert result.code == ExitCode.PARTIAL
    problems = [line for line in result.out.splitlines() if line.startswith("  node 1, ")]
    assert len(problems) == 1
    assert "plugins/ldap.yaml" in problems[0]
    assert "'ldap'" in problems[0]
    assert cloud.get_values("plugins/fresh") == {"fresh": 1}
    assert cloud.get_values("old_admin_user") == {"old": 1}
    assert cloud.get_values("plugins/ldap") == FILES["plugins/ldap"]
    assert cloud.sync("--accept-node").code == ExitCode.OK
    assert cloud.get_values("plugins/ldap")["ldap"] == {"url": "changed", "page": 0}
    cloud.assert_idle()


def test_symbol_in_rubys_json_is_not_ambiguous(cli: CommandLine, tmp_path: Path) -> None:
    cloud = create_lcm_cloud(cli, tmp_path)
    path = cloud.nodes_dir / "node-1/etc/hiera/plugins/ldap.yaml"
    path.write_text("mode: :deeper\n:top:\n- 1\n- :x\n")
    cloud.upload()
    with cloud.open_client() as client:
        definition_id = cloud.get_definition_id(client, "plugins")
        values = client.get_values(5, build_levels("1"), definition_id)
        client.put_values(5, build_levels("1"), definition_id, values | {"ldap": {"mode": "deeper", "top": [1, "x"]}})
    before = snapshot_contents(cloud.nodes_dir)
    assert cloud.sync().code == ExitCode.OK
    assert cloud.get_values("plugins/ldap") == {"mode": ":deeper", ":top": [1, ":x"]}
    assert snapshot_contents(cloud.nodes_dir) == before
    cloud.assert_idle()


@both_servers
def test_conflicting_overrides_are_reported_and_kept(cloud: LcmCloud) -> None:
    original_files = snapshot_contents(cloud.nodes_dir)
    assert cloud.sync().code == ExitCode.OK
    cloud.put_overrides("plugins/ldap", {"ldap": "one", "more": 2})
    cloud.put_overrides("plugins", {"ldap": {"ldap": "other", "more": 2}, "backup": {"backup": 0}})
    for _ in range(2):
        report = cloud.sync_json()
        assert report["exit_code"] == ExitCode.PARTIAL
        [problem] = report["nodes"][0]["problems"]
        assert (problem["kind"], problem["data_source"]) == ("Ambiguous", "plugins/ldap")
        assert problem["message"].startswith("ldap:")
        assert "/nodes/1/" in problem["message"]
        assert "other" not in problem["message"], "values must not be revealed"
    assert cloud.get_overrides("plugins") == {"ldap": {"ldap": "other", "more": 2}}
    assert cloud.get_overrides("plugins/ldap") == {"ldap": "one", "more": 2}
    assert cloud.read_file("plugins/ldap") == FILES["plugins/ldap"]
    assert cloud.read_file("plugins/backup") == {"backup": 0}
    remove_command = ("config", "rm-override", "--env", 5, "--level", "nodes=1", "-r")
    assert cloud.command_line(*remove_command, "plugins/ldap", "--key", "ldap").code == ExitCode.OK
    assert cloud.sync().code == ExitCode.OK
    assert cloud.read_file("plugins/ldap") == {"ldap": "other", "more": 2}
    cloud.assert_idle()
    for name in ("plugins/ldap", "plugins/backup"):
        assert cloud.command_line(*remove_command, name, "--all-keys").code == ExitCode.OK
    assert cloud.sync().code == ExitCode.OK
    assert snapshot_contents(cloud.nodes_dir) == original_files


def test_outer_override_of_a_per_node_file_moves_to_that_node(cli: CommandLine, tmp_path: Path) -> None:
    cloud = create_lcm_cloud(cli, tmp_path, 5, None, "1", "2")
    for node in ("1", "2"):
        (cloud.nodes_dir / f"node-{node}/etc/hiera/override/node/node-{node}.example.com.yaml").unlink()
    (cloud.nodes_dir / "node-2/etc/hiera/override/configuration/node-2.example.com.yaml").unlink()
    cloud.upload()
    cloud.put_overrides(
        "override/node", {FQDN: {"one": 1}, "node-2.example.com": {"two": 2}, "node-9.x": {"n": 9}}, None
    )
    configuration_overrides = {FQDN: {"hidden": 1}, "node-2.example.com": {"seen": 2}}
    cloud.put_overrides("override/configuration", configuration_overrides, None)
    result = cloud.sync()
    assert result.code == ExitCode.OK, result.out
    assert 'override/node."node-9.x" at / cannot be moved' in result.out
    assert cloud.read_file(f"override/node/{FQDN}") == {"one": 1}
    assert cloud.read_file("override/node/node-2.example.com", "2") == {"two": 2}
    assert cloud.read_file("override/configuration/node-2.example.com", "2") == {"seen": 2}
    assert cloud.get_overrides("override/node", None) == {"node-9.x": {"n": 9}}
    # The node's values in the directory document shadow this override, so moving it would activate it.
    assert cloud.get_overrides("override/configuration", None) == {FQDN: {"hidden": 1}}
    assert f'override/configuration."{FQDN}" at / cannot be moved' in result.out
    assert "shadowed" in result.out
    cloud.assert_idle()


def test_outer_overrides_keep_their_level(cli: CommandLine, tmp_path: Path) -> None:
    cloud = create_lcm_cloud(cli, tmp_path, 5, None, "1", "2")
    role = (("role", "compute"),)
    with cloud.open_client() as client:
        lcm.upload_trees(client, 5, cloud.nodes_dir, role)
        plugins = cloud.get_definition_id(client, "plugins")
        client.put_overrides(5, (), plugins, {"ldap": {"everywhere": 1}, "fresh": {"made": 1}})
        client.put_overrides(5, role, plugins, {"ldap": {"of the role": 1}})
        client.put_overrides(5, (*role, ("nodes", "1")), plugins, {"ldap": {"of the node": 1}})
    levels = ("--levels", "role=%{role},nodes=%{uid}")
    assert cloud.sync(*levels).code == ExitCode.OK
    with cloud.open_client() as client:
        for name, content in (("plugins/ldap", {"everywhere": 1}), ("plugins/fresh", {"made": 1})):
            assert client.get_overrides(5, (), cloud.get_definition_id(client, name)) == content
        definition_id = cloud.get_definition_id(client, "plugins/ldap")
        assert client.get_overrides(5, role, definition_id) == {"of the role": 1}
        assert client.get_overrides(5, (*role, ("nodes", "1")), definition_id) == {"of the node": 1}
        for level in ((), role, (*role, ("nodes", "1"))):
            assert client.get_overrides(5, level, plugins) == {}
    expected_values = {**FILES["plugins/ldap"], "everywhere": 1, "of the role": 1}
    assert cloud.read_file("plugins/ldap", "2") == expected_values
    assert cloud.read_file("plugins/ldap", "1") == {**expected_values, "of the node": 1}
    assert cloud.read_file("plugins/fresh", "1") == cloud.read_file("plugins/fresh", "2") == {"made": 1}
    cli.pop_writes()
    assert cloud.sync(*levels).code == ExitCode.OK
    assert cli.pop_writes() == []


def test_invalid_override_is_kept_and_reported(cloud: LcmCloud) -> None:
    invalid_overrides = {"ldap": {}, "backup": "text", "a/b": {"x": 1}, "": {"x": 1}, "new": None}
    cloud.put_overrides("plugins", invalid_overrides)
    cloud.put_overrides("override/configuration", {"unknown": {"x": 1}})
    paths = cloud.list_paths()
    report = cloud.sync_json()
    assert report["exit_code"] == ExitCode.OK
    reasons = {
        (override["directory"], override["key"]): override["reason"]
        for override in report["nodes"][0]["stranded_overrides"]
    }
    assert {key for directory, key in reasons if directory == "plugins"} == set(invalid_overrides)
    assert "override/configuration/unknown.yaml" in reasons["override/configuration", "unknown"]
    assert cloud.get_overrides("plugins") == invalid_overrides
    assert cloud.get_overrides("override/configuration") == {"unknown": {"x": 1}}
    assert cloud.list_paths() == paths
    cloud.assert_idle()


def test_overrides_of_single_files_are_not_moved(cli: CommandLine, tmp_path: Path) -> None:
    """``override/node`` names both a directory and each node's file. Without a takeover it is only the file."""
    cloud = create_lcm_cloud(cli, tmp_path)
    assert cloud.sync().code == ExitCode.OK
    cloud.put_overrides("override/node", {"nova": {"debug": False}})
    cloud.put_overrides("override/configuration", {"cluster": {"x": 1}})
    report = cloud.sync_json()
    assert report["exit_code"] == ExitCode.OK
    assert not any(node["moves"] or node["stranded_overrides"] for node in report["nodes"])
    assert cloud.read_file(f"override/node/{FQDN}") == {"debug": True, "nova": {"debug": False}}
    assert cloud.read_file("override/configuration") == {"cluster": {"x": 1}}
    assert cloud.get_overrides("override/configuration") == {"cluster": {"x": 1}}


def test_node_file_can_be_overridden_after_the_takeover(cloud: LcmCloud) -> None:
    assert cloud.sync().code == ExitCode.OK
    set_override(cloud.command_line, "override/node", "1", "nova.debug", False)
    assert cloud.sync().code == ExitCode.OK
    assert cloud.read_file(f"override/node/{FQDN}") == {"debug": True, "nova": {"debug": False}}
    cloud.assert_idle()


def test_directory_document_is_ignored_after_the_takeover(cloud: LcmCloud) -> None:
    assert cloud.sync().code == ExitCode.OK
    paths = [cloud.nodes_dir / f"node-1/etc/hiera/{name}.yaml" for name in ("plugins/ldap", f"override/node/{FQDN}")]
    for path in paths:
        path.unlink()
    assert cloud.sync().code == ExitCode.OK
    assert cloud.get_values("plugins/ldap") == cloud.get_values("override/node") == {}
    for path in paths:
        path.write_text("quite: another\n")
    assert cloud.sync().code == ExitCode.OK
    assert cloud.get_values("plugins/ldap") == cloud.get_values("override/node") == {"quite": "another"}
    cloud.assert_idle()


def test_file_that_failed_in_the_first_run_is_taken_over_later(cloud: LcmCloud) -> None:
    cloud.put_overrides("plugins", {"ldap": {"more": 2}})
    path = cloud.nodes_dir / "node-1/etc/hiera/plugins/ldap.yaml"
    path.write_text("broken: [\n")
    assert cloud.sync().code == ExitCode.PARTIAL
    assert cloud.get_overrides("plugins") == {"ldap": {"more": 2}}
    path.write_text("more: 2\n")
    assert cloud.sync().code == ExitCode.OK
    assert cloud.get_values("plugins/ldap") == FILES["plugins/ldap"]
    assert cloud.read_file("plugins/ldap") == {**FILES["plugins/ldap"], "more": 2}
    cloud.assert_idle()


def test_plan_digest_changes_with_the_overrides_to_move(cloud: LcmCloud) -> None:
    cloud.put_overrides("plugins", {"ldap": {"more": 7}})
    cloud.put_overrides("plugins", {"backup": {"backup": 7}}, node=None)
    digest = cloud.plan("--format", "json").json["digest"]
    assert cloud.plan("--exit-code").code == ExitCode.DRIFT
    cloud.put_overrides("plugins", {"ldap": {"more": 8}})
    assert cloud.sync("--digest", digest).code == ExitCode.CHANGED
    assert cloud.get_overrides("plugins") == {"ldap": {"more": 8}}
    digest = cloud.plan("--format", "json").json["digest"]
    report = cloud.sync_json("--digest", digest)
    assert (report["exit_code"], report["digest"]) == (ExitCode.OK, digest)
    assert cloud.read_file("plugins/ldap")["more"] == 8
    cloud.assert_idle()


def test_history_shows_the_origin_and_author_of_a_moved_override(cli: CommandLine, tmp_path: Path) -> None:
    cloud = create_lcm_cloud(cli, tmp_path).upload()
    cloud.put_overrides("plugins", {"ldap": {"more": 7}}, author="Zoë", comment="ticket 7")
    assert cloud.sync().code == ExitCode.OK
    address = ("--env", 5, "--level", "nodes=1")
    history = cli("history", "list", *address, "-r", "plugins/ldap", "-c", "comment").out
    assert "moved from plugins.ldap, set by Zoë on" in history
    assert "ticket 7" in history
    assert "moved to plugins/ldap" in cli("history", "list", *address, "-r", "plugins").out
    assert "moved from plugins.ldap" in " ".join(cli("override", "list", "--env", 5, "--details").out.split())


def test_every_format_reports_the_takeover(cloud: LcmCloud) -> None:
    cloud.put_overrides("plugins", {"ldap": {"ldap": {"password": "CANARY"}}, "odd": 1})
    for output_format in ("text", "json", "markdown"):
        for result in (cloud.plan("--format", output_format), cloud.sync("--format", output_format)):
            assert "CANARY" not in result.out
            assert "plugins/ldap" in result.out
            assert "fuel-plugin-lcm" in result.out
            assert "not a mapping" in result.out
        cloud.put_overrides("plugins/ldap", {})
        cloud.put_overrides("plugins", {"ldap": {"ldap": {"password": "CANARY"}}, "odd": 1})
        delete_local_records(cloud.command_line)
        with cloud.open_client() as client:
            definition_id = cloud.get_definition_id(client, "records")
            client.put_values(5, build_levels("1"), definition_id, {})


DEFAULT_KILLS = [
    ("override-copied", "embedded"),
    ("override-replaced", "embedded"),
    ("override-copied", "tuning-box"),
]
KILLS = [
    kill if kill in DEFAULT_KILLS else pytest.param(*kill, marks=pytest.mark.long)
    for kill in itertools.product(sorted(TAKEOVER_NAMES), ("embedded", "tuning-box"))
]


@pytest.mark.parametrize(("point", "server"), KILLS)
def test_killed_move_neither_loses_nor_duplicates_overrides(
    cli: CommandLine, tmp_path: Path, request: pytest.FixtureRequest, point: str, server: str
) -> None:
    url = None if server == "embedded" else request.getfixturevalue("legacy_url")
    env = 5 if url is None else 200 + sorted(TAKEOVER_NAMES).index(point)
    cloud = create_lcm_cloud(cli, tmp_path, env, url).upload()
    entries = [entry for entry in DIRECTORY_ENTRIES if url is None or entry.data_source in lcm.DATA_SOURCES]
    contents = {(directory, stem): {"added": stem} for directory, stem, _ in entries}
    documents: dict[str, dict[str, Any]] = {}
    for (directory, stem), content in contents.items():
        documents.setdefault(directory, {})[stem] = content
    for directory, document in documents.items():
        cloud.put_overrides(directory, document)
    for _ in range(2):
        if not wait_for_child(fork(cloud.sync, point)):
            break
        for directory, stem, data_source in entries:
            old_override, new_overrides = cloud.get_overrides(directory).get(stem), {}
            with cloud.open_client() as client:
                environment = client.get_environment(env)
                assert environment is not None
                definitions = client.get_definitions(environment)
                if data_source in definitions:
                    new_overrides = client.get_overrides(env, build_levels("1"), definitions[data_source].id)
            assert old_override == {"added": stem} or new_overrides.get("added") == stem
    else:
        assert point != "override-replaced"
    cloud.sync("--wait", 0)
    for directory, stem, data_source in entries:
        assert cloud.get_overrides(data_source) == {"added": stem}
        assert directory == data_source or cloud.get_overrides(directory) == {}
        assert cloud.read_file(f"{directory}/{stem}") == {**FILES[f"{directory}/{stem}"], "added": stem}
        assert cloud.get_values(data_source) == FILES[f"{directory}/{stem}"]
    if url is None:
        cloud.assert_idle()

"""The backend fetches each data source once, caches it for the TTL, and then revalidates it."""

import json
from contextlib import closing
from pathlib import Path
from urllib.parse import quote

import pytest

from tests.basics.hiera.ruby_oracle import encode_ruby_value
from tests.hiera_backend.backend import Driver
from tests.hiera_backend.lookup_node import (
    ASTUTE_LEVEL,
    CLASS_LEVEL,
    COMMON_LEVEL,
    EXPECTED_DATA,
    FIRST_RUN_REQUESTS,
    GLOBALS_LEVEL,
    LDAP_LEVEL,
    NODE_LEVEL,
    LookupNode,
)
from tests.hiera_backend.servers import ASTUTE, GLOBALS, Server, serve_configdb
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine


@pytest.fixture
def node(ruby: Driver, server: Server, tmp_path: Path) -> LookupNode:
    return LookupNode(ruby, tmp_path / "node", url=server.url)


@pytest.mark.slow
def test_each_nonempty_data_source_is_fetched_once(node: LookupNode, server: Server) -> None:
    for _ in range(3):
        assert node.get_data() == EXPECTED_DATA
    assert server.pop_paths() == FIRST_RUN_REQUESTS


@pytest.mark.slow
def test_second_run_within_the_ttl_sends_no_requests(node: LookupNode, server: Server) -> None:
    node.get_data()
    server.pop_paths()
    node.start_new_run()
    assert node.get_data(elapsed=290) == EXPECTED_DATA
    assert server.pop_paths() == []


def test_cache_is_revalidated_after_the_ttl(node: LookupNode, server: Server) -> None:
    node.get_data()
    server.pop_paths()
    node.start_new_run()
    assert node.get_data(elapsed=310) == EXPECTED_DATA
    assert [path for path, _ in server.requests] == ["/components", "/environments/5/nodes/1/etags"]
    assert server.pop_statuses() == {304}
    # Revalidation restarts the TTL.
    assert node.get_data(elapsed=600) == EXPECTED_DATA
    assert server.pop_paths() == []
    # A long-lived process, such as a Puppet master, also revalidates.
    assert node.get_data(elapsed=620) == EXPECTED_DATA
    assert server.pop_statuses() == {304}


def test_only_changed_documents_are_fetched_again(node: LookupNode, server: Server) -> None:
    node.get_data()
    server.put("astute", {"debug": True}, "overrides")
    node.start_new_run()
    assert node.get_data(elapsed=10) == EXPECTED_DATA
    assert node.get_data(elapsed=310)[ASTUTE_LEVEL] == encode_ruby_value({**ASTUTE, "debug": True})
    assert server.pop_paths() == ["/components", "etags", "resources/1/values?effective"]


def test_new_data_source_is_seen_after_the_ttl(node: LookupNode, server: Server) -> None:
    node.get_data()
    server.put("plugins/ldap", {"ldap": {"url": "x"}})
    server.put("override/node", {"uid": "1"})
    data = node.get_data(elapsed=310)
    assert data[LDAP_LEVEL] == encode_ruby_value({"ldap": {"url": "x"}})
    assert data[NODE_LEVEL] == encode_ruby_value({"uid": "1"})


def test_component_added_to_the_environment_is_seen(node: LookupNode, server: Server) -> None:
    """The list of all components does not change, so only the digests reveal the addition."""
    node.get_data()
    both_components = {"components": [1, 2]}
    # Rename a data source of the other component to a level of the node's hierarchy.
    server.send("PATCH", "/resource_definitions/6", {"name": "override/common"})
    node.get_data(elapsed=310)
    server.send("PATCH", "/environments/5", both_components)
    server.put("override/common", {"from": "the other"})
    assert node.get_data(elapsed=620)[COMMON_LEVEL] == encode_ruby_value({"from": "the other"})
    server.send("PATCH", "/environments/5", {"components": [1]})
    assert node.get_data(elapsed=930)[COMMON_LEVEL] == encode_ruby_value({})
    server.send("PATCH", "/environments/5", both_components)
    assert node.get_data(elapsed=1240)[COMMON_LEVEL] == encode_ruby_value({"from": "the other"})


@pytest.mark.slow
def test_lookups_for_many_nodes_in_one_process_fetch_each_document_once(node: LookupNode, server: Server) -> None:
    for number in range(40):
        server.put("astute", {"uid": number}, node=f"n{number}")
    for number in (*range(40), 0):
        assert node.look_up(node_id=f"n{number}")["ok"][ASTUTE_LEVEL] == encode_ruby_value({"uid": number})
    paths = [path for path, _ in server.requests]
    assert len(paths) == len(set(paths)) + 39  # Only the list of components is requested for every node.


def test_cache_expires_if_the_clock_is_set_back(node: LookupNode, server: Server) -> None:
    node.get_data()
    server.pop_paths()
    node.start_new_run()
    assert node.get_data(elapsed=-3600) == EXPECTED_DATA
    assert server.pop_statuses() == {304}


def test_cache_is_accessible_only_to_its_owner(node: LookupNode, server: Server) -> None:
    node.get_data()
    cache = node.directory / "cache"
    assert cache.stat().st_mode & 0o777 == 0o700
    files = list(cache.iterdir())
    assert len(files) == 3
    assert {path.stat().st_mode & 0o777 for path in files} == {0o600}


@pytest.mark.parametrize(
    "content", ["", "{", "[]", "{}", '{"ids": 5}', "\xff", '{"ids": {}, "digests": {}}', "9" * 500]
)
def test_corrupt_cache_is_ignored(node: LookupNode, server: Server, content: str) -> None:
    node.get_data()
    for path in (node.directory / "cache").iterdir():
        path.write_bytes(content.encode("latin-1"))
    server.pop_paths()
    node.start_new_run()
    assert node.get_data() == EXPECTED_DATA
    assert server.pop_paths() == FIRST_RUN_REQUESTS


def test_world_readable_cache_file_is_ignored_with_a_warning(node: LookupNode, server: Server) -> None:
    node.get_data()
    (exposed_file,) = (path for path in (node.directory / "cache").iterdir() if "CANARY" in path.read_text())
    exposed_file.chmod(0o644)
    node.start_new_run()
    response = node.look_up()
    assert response["ok"] == EXPECTED_DATA
    assert len(response["warnings"]) == 1
    assert "mode 0644" in response["warnings"][0]
    assert exposed_file.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("problem", ["mode", "link", "file"])
def test_unsafe_cache_directory_is_not_used(node: LookupNode, server: Server, tmp_path: Path, problem: str) -> None:
    cache = node.directory / "cache"
    if problem == "mode":
        cache.mkdir(mode=0o755)
        cache.chmod(0o755)
    elif problem == "link":
        (tmp_path / "else").mkdir(mode=0o700)
        cache.symlink_to(tmp_path / "else")
    else:
        cache.write_text("")
    response = node.look_up()
    assert response["ok"] == EXPECTED_DATA
    assert response["warnings"]
    assert not cache.is_dir() or list(cache.iterdir()) == []


class TestNodeFiles:
    """The node's files are the fallback, the source of types, and a signal to refresh the cache."""

    @pytest.fixture
    def datadir(self, node: LookupNode, tmp_path: Path) -> Path:
        directory = tmp_path / "hiera"
        (directory / "class").mkdir(parents=True)
        (directory / "globals.yaml").write_text("debug: :sometimes\nrates: [1, 2.5]\n")
        (directory / "class/nova.yaml").write_text("day: 2016-01-31\n")
        node.datadir = directory
        return directory

    def test_file_is_used_if_configdb_has_no_data(self, node: LookupNode, datadir: Path) -> None:
        # The driver encodes a Ruby Hash as "h", a String as "s" and a Date as "d".
        assert node.get_data()[CLASS_LEVEL] == {"h": [[{"s": "day"}, {"d": "2016-01-31"}]]}

    def test_ruby_types_are_taken_from_the_local_file(self, node: LookupNode, server: Server, datadir: Path) -> None:
        server.put("globals", {"debug": ":always"})
        # The driver encodes a Ruby Hash as "h", a String as "s" and a Symbol as "y".
        assert node.get_data()[GLOBALS_LEVEL] == {"h": [[{"s": "debug"}, {"y": "always"}]]}
        (datadir / "globals.yaml").write_text("debug: 'text'\n")
        assert node.get_data()[GLOBALS_LEVEL] == encode_ruby_value({"debug": ":always"})

    def test_modified_file_triggers_a_refresh(self, node: LookupNode, server: Server, datadir: Path) -> None:
        """A sync writes ConfigDB's changes to the file, so a newer file means that the cache is stale."""
        node.get_data()
        server.put("astute", {"debug": True}, "overrides")
        assert node.get_data()[ASTUTE_LEVEL] == encode_ruby_value(ASTUTE)
        (datadir / "astute.yaml").write_text(json.dumps({**ASTUTE, "debug": True}))
        node.start_new_run()
        assert node.get_data(elapsed=5)[ASTUTE_LEVEL] == encode_ruby_value({**ASTUTE, "debug": True})
        assert server.pop_paths() == ["/components", "etags", "resources/1/values?effective"]
        assert node.get_data(elapsed=5)[ASTUTE_LEVEL] == encode_ruby_value({**ASTUTE, "debug": True})
        assert server.pop_paths() == []

    def test_files_setting_bypasses_configdb(self, ruby: Driver, server: Server, datadir: Path, tmp_path: Path) -> None:
        node = LookupNode(ruby, tmp_path / "other", url=server.url, files=["globals", "class/*", "override/node"])
        node.datadir = datadir
        (datadir / "override/node").mkdir(parents=True)
        (datadir / "override/node/node-1.domain.tld.yaml").write_text("from: file\n")
        server.put("override/node", {"from": "ConfigDB"})
        data = node.get_data()
        assert data[NODE_LEVEL] == encode_ruby_value({"from": "file"})
        # The driver encodes a Ruby Hash as "h", a String as "s" and a Symbol as "y".
        assert data[GLOBALS_LEVEL] == {
            "h": [[{"s": "debug"}, {"y": "sometimes"}], [{"s": "rates"}, encode_ruby_value([1, 2.5])]]
        }
        assert data[ASTUTE_LEVEL] == encode_ruby_value(ASTUTE)

    @pytest.mark.parametrize("content", [b"a: [", b"a: \xff", b"- list", b"a: !ruby/object:Object {}", b"--- text"])
    def test_invalid_local_file_does_not_prevent_reading_from_configdb(
        self, node: LookupNode, server: Server, datadir: Path, content: bytes
    ) -> None:
        (datadir / "globals.yaml").write_bytes(content)
        assert node.look_up()["ok"][GLOBALS_LEVEL] == encode_ruby_value(GLOBALS)

    def test_invalid_file_is_an_error_if_configdb_has_no_data(self, node: LookupNode, datadir: Path) -> None:
        (datadir / "class/nova.yaml").write_text("password: [CANARY")
        response = node.look_up()
        assert response["error"] == "SettingsError"
        assert "class/nova.yaml is not valid YAML (line" in response["message"]
        assert "CANARY" not in response["message"]

    @pytest.mark.parametrize("path", ["../globals", "class/../globals", "/globals", "", "a//b", ".", "a\\b", "a\nb"])
    def test_invalid_level_path_has_no_data(self, node: LookupNode, datadir: Path, path: str) -> None:
        assert node.get_data(levels=[path]) == [encode_ruby_value({})]


@pytest.mark.parametrize("value", ["", "a/b", "..", "x" * 129, "a\nb"])
def test_invalid_level_value_is_rejected(node: LookupNode, server: Server, value: str) -> None:
    response = node.look_up(node_id=value)
    assert response["error"] == "SettingsError"
    assert "the value of the level nodes" in response["message"]
    assert server.pop_paths() == []


def test_level_value_is_url_encoded(node: LookupNode, server: Server) -> None:
    value = "Bob's ∑ %41?#&"
    path = f"/environments/5/nodes/{quote(value, safe='')}/resources/astute/values"
    assert server.send("PUT", path, {"odd": True}).status_code == 204
    assert node.look_up(node_id=value)["ok"][ASTUTE_LEVEL] == encode_ruby_value({"odd": True})


def test_bookkeeping_and_data_sources_of_other_environments_are_ignored(node: LookupNode, server: Server) -> None:
    server.put("bookkeeping", {"globals": {"created": True}})
    assert node.get_data(levels=["bookkeeping", "elsewhere"]) == [encode_ruby_value({}), encode_ruby_value({})]
    assert server.pop_paths() == ["/components", "etags"]


def test_archive_of_the_history_is_ignored(node: LookupNode, server: Server) -> None:
    """A node may not read it, so fetching all data sources would fail."""
    server.send("POST", "/resource_definitions", {"name": "bookkeeping-history", "component_id": 1})
    server.put("bookkeeping-history", {"1": {}})
    assert node.get_data(levels=["bookkeeping-history"]) == [encode_ruby_value({})]


def test_duplicate_data_source_name_is_rejected(node: LookupNode, server: Server) -> None:
    body = {"name": "twice", "resource_definitions": [{"name": "astute"}]}
    component = server.send("POST", "/components", body).json()["id"]
    server.send("PATCH", "/environments/5", {"components": [1, component]})
    response = node.look_up()
    assert response["error"] == "UnavailableError"
    assert 'two data sources named "astute"' in response["message"]


@pytest.mark.slow
def test_environment_override_is_served_after_a_sync(ruby: Driver, cli: CommandLine, tmp_path: Path) -> None:
    """The server has Nailgun's prefix here."""
    with closing(Cloud(tmp_path / "nodes", cli, dict(DEFAULT_SETTINGS))) as cloud:
        cloud.add_node(1)
        cloud.sync()
        cloud.call_api("PUT", None, "overrides", {"workers": 9})
        cloud.sync()
    with serve_configdb(cli.state / "configdb.sqlite") as server:
        node = LookupNode(ruby, tmp_path / "node", url=f"{server.url}/api/v1/config")
        other_values = {key: value for key, value in cloud.read(1).items() if key != "workers"}
        assert node.get_data(levels=["astute"]) == [encode_ruby_value({"workers": 9, **other_values})]

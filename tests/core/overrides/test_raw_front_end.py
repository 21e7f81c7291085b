"""A raw write over HTTP changes the keys that it names, and nothing else.

The server ``sqlite`` is ``serve configdb``, which turns each write into rules at once. A real tuning-box only stores
the document, and the next sync adopts it.
"""

import json
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest
import requests

from configdb_sync.api import TypeMismatchError
from configdb_sync.basics.common.exit_codes import ExitCode
from tests.core.overrides.outputs import Outputs
from tests.peers import tuning_box
from tests.support.admin_endpoint import open_admin_endpoint
from tests.support.cloud import DATA_SOURCES, ENVIRONMENT_ID, Cloud
from tests.support.processes import build_environ
from tests.support.service import run_configdb_server

pytestmark = pytest.mark.slow

both_servers = pytest.mark.parametrize("server", ["sqlite", "tuning-box"])
embedded_only = pytest.mark.parametrize("server", ["sqlite"])
both_levels = pytest.mark.parametrize("node_id", [None, 2], ids=["environment", "node"])

NODE_IDS = (1, 2)
RABBIT = {"user": "nova", "password": "first-secret", "tls": {"port": 5671, "enabled": True}, "hosts": ["a", "b"]}
GLOBALS = {"rabbit": RABBIT, "debug": True, "workers": 2}
OPS = RABBIT | {"user": "ops"}
ROTATED = {"password": "second-secret"}
INVALID_BLOCKS = [
    pytest.param({"rabbit": {"password": "<masked 00000000>"}}, "rabbit.password", id="mask"),
    pytest.param({"rabbit": {"tls": {"port": "many"}}}, "rabbit.tls.port", id="type"),
    pytest.param({"rabbit": "ops"}, "rabbit", id="scalar-for-mapping"),
    pytest.param({"rabbit.user": "ops"}, "rabbit.user", id="path-as-name"),
    pytest.param({"configuration": {"nova_config": {"A/b": {"value": {"c": 1}}}}}, "A/b", id="mapping-for-option"),
]
# tuning-box has no executable of its own. `fuel2 config` starts the same application, with a URL from Keystone.
CLIENT_PROGRAM = """
import sys
from tuning_box import cli, client
sys.exit(cli.TuningBoxApp(client.HTTPClient(sys.argv[1])).run(sys.argv[2:]))
"""


@dataclass(frozen=True)
class Tool:
    """A client of ConfigDB that knows nothing of rules. The node None stands for the environment's level."""

    url: str
    cloud: Cloud

    def send(
        self, method: str, node_id: int | None, suffix: str, body: Any = None, source: str = "globals"
    ) -> requests.Response:
        level = "" if node_id is None else f"/nodes/{node_id}"
        url = f"{self.url}/environments/{ENVIRONMENT_ID}{level}/resources/{source}/{suffix}"
        return requests.request(method, url, json=body, timeout=60)

    def get(self, node_id: int | None, suffix: str = "overrides", source: str = "globals") -> Any:
        response = self.send("GET", node_id, suffix, source=source)
        assert response.status_code == 200, response.text
        return response.json()

    def put(self, node_id: int | None, document: Any, source: str = "globals", kind: str = "overrides") -> None:
        response = self.send("PUT", node_id, kind, document, source)
        assert response.status_code == 204, response.text

    def change_keys(self, operation: str, node_id: int | None, *paths: list[Any]) -> None:
        response = self.send("PATCH", node_id, f"overrides/keys/{operation}", paths)
        assert response.status_code == 204, response.text

    def run_client(self, command: str, node_id: int | None, *arguments: str, stdin: str = "") -> str:
        """Run a command of tuning-box's own client, and return its output."""
        program = [str(tuning_box.install()), "-I", "-W", "ignore", "-c", CLIENT_PROGRAM, self.url, command]
        level = [] if node_id is None else [f"--level=nodes={node_id}"]
        location = [f"--env={ENVIRONMENT_ID}", "--resource=globals", *level]
        process = subprocess.run(
            [*program, *location, *arguments], input=stdin, capture_output=True, text=True, timeout=60, check=False
        )
        assert process.returncode == 0, process.stderr
        return process.stdout

    def sync_and_read(self, key: str = "rabbit", source: str = "globals") -> list[Any]:
        """Sync, check that the effective data equals the files, and return a key's value on each node."""
        self.cloud.sync()
        files = [self.cloud.read(node_id, source) for node_id in NODE_IDS]
        assert [self.get(node_id, "values?effective", source) for node_id in NODE_IDS] == files
        return [file.get(key) for file in files]


@pytest.fixture
def tool(empty_cloud: Cloud) -> Iterator[Tool]:
    """A client of a server on loopback. The cloud has been synced, and both nodes have ``GLOBALS``."""
    cloud = empty_cloud
    for node_id, role in zip(NODE_IDS, ("primary-controller", "compute"), strict=True):
        cloud.add_node(node_id, role)
        cloud.write(node_id, "globals", GLOBALS)
    cloud.sync()
    if cloud.is_tuning_box:
        yield Tool(cloud.settings["configdb"], cloud)
        return
    settings = cloud.command_line.state.with_name("server.yaml")
    settings.touch(0o600)
    settings.write_text(json.dumps(cloud.settings))
    arguments = ("--settings", str(settings), "--auth=none", "--workers=1")
    with run_configdb_server(*arguments, environ=build_environ(cloud.command_line.state)) as (url, _):
        yield Tool(url, cloud)


def change_rabbit_in_fuel(cloud: Cloud, changes: dict[str, Any]) -> None:
    for node_id in NODE_IDS:
        cloud.rewrite(node_id, "globals", rabbit=RABBIT | changes)


def predict_rabbit(node_id: int | None, written: dict[str, Any], fuel: dict[str, Any]) -> list[dict[str, Any]]:
    """Return each node's ``rabbit`` after a write at a level, and after Fuel's changes."""
    return [RABBIT | fuel | (written if node_id in {None, member} else {}) for member in NODE_IDS]


def assert_files_are_original(cloud: Cloud) -> None:
    for node_id in NODE_IDS:
        assert cloud.path(node_id, "globals").read_bytes() == cloud.read_original(node_id, "globals")


@both_servers
@both_levels
@pytest.mark.sample("*-sqlite", "partial-node-*", "copied-environment-*")
@pytest.mark.parametrize("block", [{"user": "ops"}, OPS], ids=["partial", "copied"])
def test_siblings_survive_and_follow_fuel(tool: Tool, node_id: int | None, block: dict[str, Any]) -> None:
    tool.put(node_id, {"rabbit": block})
    assert tool.sync_and_read() == predict_rabbit(node_id, {"user": "ops"}, {})
    change_rabbit_in_fuel(tool.cloud, ROTATED)
    assert tool.sync_and_read() == predict_rabbit(node_id, {"user": "ops"}, ROTATED)
    assert Outputs(tool.cloud).watch() == []
    tool.put(node_id, {})
    tool.sync_and_read()
    assert_files_are_original(tool.cloud)


@both_servers
def test_siblings_of_config_override_follow_fuel(tool: Tool) -> None:
    assert tool.cloud.cli("config", "override", "--node", 2, "--set", "rabbit.user=ops").code == ExitCode.OK
    change_rabbit_in_fuel(tool.cloud, ROTATED | {"user": "fuel"})
    assert tool.sync_and_read() == predict_rabbit(2, {"user": "ops"}, ROTATED | {"user": "fuel"})
    assert tool.cloud.cli("config", "rm-override", "--node", 2, "--key", "rabbit.user").code == ExitCode.OK
    tool.sync_and_read()
    assert_files_are_original(tool.cloud)


@both_servers
@pytest.mark.sample("*-sqlite", "copied-*")
@pytest.mark.parametrize("block", [{"user": "ops"}, OPS | {"password": "from-rule"}], ids=["partial", "copied"])
def test_password_of_a_rule_passes_a_raw_override_of_the_node(tool: Tool, block: dict[str, Any]) -> None:
    tool.cloud.env.overrides.set("rabbit.password", "from-rule", all_nodes=True)
    tool.put(2, {"rabbit": block})
    assert tool.sync_and_read() == predict_rabbit(2, {"user": "ops"}, {"password": "from-rule"})
    tool.cloud.env.overrides.set("rabbit.password", "rotated-by-rule", all_nodes=True)
    assert tool.sync_and_read() == predict_rabbit(2, {"user": "ops"}, {"password": "rotated-by-rule"})


@both_servers
def test_precedence_applies_to_each_leaf(tool: Tool) -> None:
    tool.put(None, {"rabbit": {"user": "all", "hosts": ["all"], "tls": {"port": 1}}})
    tool.put(2, {"rabbit": {"user": "node"}})
    tool.cloud.env.overrides.set_many({"rabbit.user": "rule", "rabbit.hosts": ["rule"]}, all_nodes=True)
    common = RABBIT | {"hosts": ["rule"], "tls": {"port": 1, "enabled": True}}
    assert tool.sync_and_read() == [common | {"user": "rule"}, common | {"user": "node"}]


@both_servers
@both_levels
def test_string_is_converted_to_the_type_that_it_replaces(tool: Tool, node_id: int | None) -> None:
    tool.put(node_id, {"debug": "false", "rabbit": {"tls": {"port": "5672"}}})
    assert tool.sync_and_read("debug")[1] is False
    assert tool.sync_and_read()[1]["tls"] == {"port": 5672, "enabled": True}


@embedded_only
@pytest.mark.parametrize("replace", [False, True])
@pytest.mark.parametrize("front_end", ["command", "http"])
def test_mapping_in_a_rule_drops_keys_only_on_request(tool: Tool, front_end: str, replace: bool) -> None:
    if front_end == "command":
        flags = ["--replace"] if replace else []
        assert tool.cloud.cli("override", "set", "rabbit={user: ops}", "--all", *flags).code == ExitCode.OK
    else:
        entry = {"key": "rabbit", "value": {"user": "ops"}, "all": True} | ({"replace": True} if replace else {})
        with open_admin_endpoint(tool.cloud.env.session) as api:
            assert api("PUT", f"/environments/{ENVIRONMENT_ID}/rules/play", {"overrides": [entry]}).status == 200
    change_rabbit_in_fuel(tool.cloud, ROTATED)
    assert tool.sync_and_read() == [{"user": "ops"} if replace else OPS | ROTATED] * 2


@both_servers
@both_levels
@pytest.mark.sample("*-sqlite", "environment-*")
def test_siblings_come_from_a_lower_file(tool: Tool, node_id: int | None) -> None:
    tool.put(node_id, {"rabbit": OPS}, source="override/node")
    change_rabbit_in_fuel(tool.cloud, ROTATED)
    assert tool.sync_and_read(source="override/node") == [None if node_id else OPS | ROTATED, OPS | ROTATED]
    assert_files_are_original(tool.cloud)


@both_servers
@both_levels
@pytest.mark.sample("*-sqlite", "node-*")
def test_new_keys_are_accepted(tool: Tool, node_id: int | None) -> None:
    tool.put(node_id, {"site.example.com": {"size": 5}, "rabbit": {"vhost": "/ops"}})
    assert tool.sync_and_read("site.example.com")[1] == {"size": 5}
    assert tool.sync_and_read() == predict_rabbit(node_id, {"vhost": "/ops"}, {})


@embedded_only
@both_levels
def test_get_returns_what_was_put(tool: Tool, node_id: int | None) -> None:
    document = {"rabbit": OPS, "debug": "false"}
    tool.cloud.env.overrides.set("workers", 8, all_nodes=True)
    tool.put(node_id, document)
    assert tool.get(node_id) == document
    assert tool.get(2, "values?effective") == {"rabbit": OPS, "debug": False, "workers": 8}
    change_rabbit_in_fuel(tool.cloud, ROTATED)
    assert tool.sync_and_read() == predict_rabbit(node_id, {"user": "ops"}, ROTATED)
    assert (tool.get(node_id), tool.get(1)) == (document, {})


@both_servers
@both_levels
@pytest.mark.sample("*-sqlite", "node-*")
def test_stale_document_does_not_bring_an_old_password_back(tool: Tool, node_id: int | None) -> None:
    tool.put(node_id, {"rabbit": OPS})
    change_rabbit_in_fuel(tool.cloud, ROTATED)  # With tuning-box, one sync finds both the block and the new password.
    assert tool.sync_and_read() == predict_rabbit(node_id, {"user": "ops"}, ROTATED)
    for user in ("ops", "edited"):
        tool.put(node_id, {"rabbit": RABBIT | {"user": user}})
        assert tool.sync_and_read() == predict_rabbit(node_id, {"user": user}, ROTATED)
    tool.put(node_id, {"rabbit": OPS | {"password": "chosen"}})
    assert tool.sync_and_read() == predict_rabbit(node_id, {"user": "ops", "password": "chosen"}, ROTATED)


@both_servers
@both_levels
@pytest.mark.sample("*-sqlite", "environment-*")
def test_copy_that_is_sent_again_stays_a_copy(tool: Tool, node_id: int | None) -> None:
    tool.put(node_id, {"rabbit": OPS})
    change_rabbit_in_fuel(tool.cloud, {"hosts": ["c"]})
    tool.sync_and_read()
    tool.put(node_id, {"rabbit": RABBIT | {"user": "edited"}})
    assert tool.sync_and_read() == predict_rabbit(node_id, {"user": "edited"}, {"hosts": ["c"]})


@both_servers
@pytest.mark.sample("*-sqlite", "overrides-*")
@pytest.mark.parametrize("suffix", ["overrides", "values?effective"])
def test_block_that_was_read_before_a_rotation_does_not_bring_the_password_back(tool: Tool, suffix: str) -> None:
    tool.put(2, {"rabbit": {"user": "ops"}})
    tool.sync_and_read()
    block = tool.get(2, suffix)["rabbit"]
    for password in ("second-secret", "third-secret"):
        change_rabbit_in_fuel(tool.cloud, {"password": password})
        tool.sync_and_read()
    tool.put(2, {"rabbit": block | {"user": "edited"}})
    assert tool.sync_and_read() == predict_rabbit(2, {"user": "edited"}, {"password": "third-secret"})


@both_servers
@pytest.mark.parametrize("between", [{}, {"rabbit": OPS | ROTATED}], ids=["removal", "newer copy"])
def test_stale_document_is_recognized_after_another_write(tool: Tool, between: dict[str, Any]) -> None:
    tool.put(2, {"rabbit": OPS})
    tool.sync_and_read()
    change_rabbit_in_fuel(tool.cloud, ROTATED)
    for document in (between, {"rabbit": OPS}):
        tool.sync_and_read()
        tool.put(2, document)
    assert tool.sync_and_read() == predict_rabbit(2, {"user": "ops"}, ROTATED)


@both_servers
def test_stale_document_is_recognized_if_the_rotation_followed_its_removal(tool: Tool) -> None:
    for document in ({"rabbit": OPS}, {}):
        tool.put(2, document)
        tool.sync_and_read()
    change_rabbit_in_fuel(tool.cloud, ROTATED)
    tool.sync_and_read()
    tool.put(2, {"rabbit": OPS})
    assert tool.sync_and_read() == predict_rabbit(2, {"user": "ops"}, ROTATED)


@both_servers
@pytest.mark.parametrize("stale", [RABBIT["password"], "from-rule"])
def test_stale_block_does_not_bring_back_a_password_that_a_rule_has_replaced(tool: Tool, stale: str) -> None:
    for password in ("from-rule", "rotated-by-rule"):
        tool.cloud.env.overrides.set("rabbit.password", password, all_nodes=True)
        tool.sync_and_read()
    tool.put(2, {"rabbit": OPS | {"password": stale}})
    assert tool.sync_and_read() == predict_rabbit(2, {"user": "ops"}, {"password": "rotated-by-rule"})


@both_servers
def test_edited_leaf_stays_pinned_if_another_rule_has_the_same_value(tool: Tool) -> None:
    tool.put(2, {"rabbit": {"user": "old"}})
    tool.cloud.env.overrides.set("rabbit.user", "ops", all_nodes=True)
    tool.put(2, {"rabbit": {"user": "ops"}})
    tool.cloud.env.overrides.unset("rabbit.user", all_nodes=True)
    assert tool.sync_and_read() == predict_rabbit(2, {"user": "ops"}, {})


@both_servers
def test_write_for_a_future_node_is_checked_against_the_existing_nodes(tool: Tool) -> None:
    cloud = tool.cloud
    tool.put(7, {"debug": "false", "rabbit": OPS})
    cloud.env.overrides.set("workers", "8", node=7, new_node=True)
    with pytest.raises(TypeMismatchError):
        cloud.env.overrides.set("rabbit", "text", role="ironic", new_node=True)
    change_rabbit_in_fuel(cloud, ROTATED)
    cloud.sync()
    cloud.add_node(7)
    cloud.write(7, "globals", GLOBALS | {"rabbit": RABBIT | ROTATED})
    cloud.sync()
    # tuning-box shows the block only now, when its password no longer passes for a copy. It becomes a finding.
    rabbit = RABBIT if cloud.is_tuning_box else OPS
    assert cloud.read(7, "globals") == {"rabbit": rabbit | ROTATED, "debug": False, "workers": 8}
    assert len(Outputs(cloud).watch()) == cloud.is_tuning_box


@embedded_only
def test_fuels_own_values_are_accepted_as_they_are(tool: Tool) -> None:
    values = {"auth_key": "", "nova_db_password": "a$b ", "motd": "%{asctime}"}
    tool.cloud.rewrite(2, "globals", **values)
    tool.cloud.sync()
    tool.put(2, tool.get(2, "values?effective") | {"debug": False})
    tool.cloud.sync()
    assert tool.cloud.read(2, "globals") == GLOBALS | values | {"debug": False}


@embedded_only
def test_one_nodes_values_do_not_spread_to_the_others(tool: Tool) -> None:
    own = RABBIT | {"hosts": ["b", "c"]}
    tool.cloud.rewrite(2, "globals", rabbit=own)
    before = tool.sync_and_read()
    for response in (
        tool.send("PUT", None, "overrides", {"rabbit": own | {"user": "ops"}}),
        tool.send("PATCH", None, "overrides/keys/set", [["rabbit", "hosts", 0, "x"]]),
    ):
        assert (response.status_code, "rabbit.hosts" in response.text) == (409, True)
    assert tool.sync_and_read() == before
    tool.put(None, {"rabbit": {"hosts": own["hosts"]}})
    assert tool.sync_and_read() == [own, own]


@both_servers
def test_pinned_leaf_stays_pinned_when_fuel_has_had_the_same_value(tool: Tool) -> None:
    for fuel_user in ("ops", "fuel"):
        tool.put(2, {"rabbit": OPS})
        change_rabbit_in_fuel(tool.cloud, {"user": fuel_user})
        assert tool.sync_and_read() == predict_rabbit(2, {"user": "ops"}, {"user": fuel_user})


@both_servers
@both_levels
def test_top_level_scalar_is_pinned_at_its_current_value(tool: Tool, node_id: int | None) -> None:
    tool.put(node_id, {"workers": 2})
    tool.cloud.rewrite(2, "globals", workers=16)
    assert tool.sync_and_read("workers") == [2, 2]


@embedded_only
@both_levels
def test_keys_set_pins_a_value_until_keys_delete(tool: Tool, node_id: int | None) -> None:
    tool.change_keys("set", node_id, ["rabbit", "password", RABBIT["password"]], ["rabbit", "tls", "port", 1])
    fuel, tls = ROTATED | {"user": "fuel"}, {"tls": {"port": 1, "enabled": True}}
    change_rabbit_in_fuel(tool.cloud, fuel)
    assert tool.sync_and_read() == predict_rabbit(node_id, tls | {"password": RABBIT["password"]}, fuel)
    tool.change_keys("delete", node_id, ["rabbit", "password"])
    assert tool.sync_and_read() == predict_rabbit(node_id, tls, fuel)
    tool.change_keys("delete", node_id, ["rabbit", "tls", "port"])
    tool.sync_and_read()
    assert_files_are_original(tool.cloud)


@embedded_only
def test_deleting_an_item_does_not_shorten_fuels_list(tool: Tool) -> None:
    tool.change_keys("set", 2, ["rabbit", "hosts", 0, "x"])
    response = tool.send("PATCH", 2, "overrides/keys/delete", [["rabbit", "hosts", 0]])
    assert (response.status_code, "rabbit.hosts is a list" in response.text) == (409, True)
    tool.change_keys("delete", 2, ["rabbit", "hosts"])
    assert tool.sync_and_read() == [RABBIT] * 2


@pytest.mark.sample("NaN-node-*", "deep-environment-*")
@pytest.mark.parametrize("server", ["tuning-box"])
@both_levels
@pytest.mark.parametrize("text", ["NaN", "[1e400]", pytest.param("[" * 300 + "]" * 300, id="deep")])
def test_block_in_tuning_box_that_is_not_json_fails_no_stage(tool: Tool, node_id: int | None, text: str) -> None:
    cloud, level = tool.cloud, "" if node_id is None else f"/nodes/{node_id}"
    url = f"{tool.url}/environments/{ENVIRONMENT_ID}{level}/resources/globals/overrides"
    body = f'{{"workers": 4, "odd": {text}}}'
    assert requests.put(url, data=body, headers={"Content-Type": "application/json"}, timeout=60).ok
    cloud.env.overrides.set("debug", False, all_nodes=True)
    change_rabbit_in_fuel(cloud, ROTATED)
    result = cloud.cli("sync", "--stage", "main")
    assert result.code == ExitCode.OK, result.out + result.err
    assert cloud.read(2, "globals") == {"rabbit": RABBIT | ROTATED, "workers": 4, "debug": False}
    [finding] = Outputs(cloud).watch()
    assert "odd is not JSON" in finding["text"]
    cloud.env.overrides.clear()
    tool.sync_and_read()
    assert_files_are_original(cloud)


@embedded_only
@both_levels
@pytest.mark.parametrize(("block", "key"), INVALID_BLOCKS)
def test_rejected_write_names_the_key_and_changes_nothing(
    tool: Tool, node_id: int | None, block: dict[str, Any], key: str
) -> None:
    tool.put(node_id, {"workers": 4})

    def read_everything() -> list[Any]:
        suffixes = ("overrides", "values?effective")
        documents = [tool.get(node_id, suffix, source) for suffix in suffixes for source in DATA_SOURCES]
        return [documents, tool.cloud.cli("history", "list", "--format", "json").json]

    before = read_everything()
    for response in (
        tool.send("PUT", node_id, "overrides", {"debug": False} | block),
        tool.send("PATCH", node_id, "overrides/keys/set", [["debug", False], *block.items()]),
    ):
        assert response.status_code == 409
        assert key in response.text
        assert RABBIT["password"] not in response.text
    assert read_everything() == before
    assert tool.sync_and_read() == [RABBIT] * 2


@pytest.mark.sample("mask-node-*", "type-environment-*", "scalar-for-mapping-node-*", "path-as-name-environment-*")
@pytest.mark.parametrize("server", ["tuning-box"])
@both_levels
@pytest.mark.parametrize(("block", "key"), INVALID_BLOCKS)
def test_invalid_block_in_tuning_box_is_a_finding_and_the_stage_succeeds(
    tool: Tool, node_id: int | None, block: dict[str, Any], key: str
) -> None:
    cloud = tool.cloud
    tool.put(node_id, {"workers": 4} | block)
    change_rabbit_in_fuel(cloud, ROTATED)
    result = cloud.cli("sync", "--stage", "post")
    assert result.code == ExitCode.OK, result.out + result.err
    assert cloud.read(2, "globals") == GLOBALS | {"rabbit": RABBIT | ROTATED, "workers": 4}
    [finding] = Outputs(cloud).watch()
    assert key in finding["text"]

    tool.put(node_id, {"workers": 4, "rabbit": {"user": "ops"}})
    assert tool.sync_and_read() == predict_rabbit(node_id, {"user": "ops"}, ROTATED)
    assert Outputs(cloud).watch() == []


@both_servers
def test_environment_that_was_never_synced_keeps_the_semantics_of_tuning_box(tool: Tool) -> None:
    def send(method: str, path: str, body: Any = None) -> Any:
        response = requests.request(method, tool.url + path, json=body, timeout=60)
        assert response.ok, response.text
        return response.json() if response.content else None

    component = send("POST", "/components", {"name": "lcm", "resource_definitions": [{"name": "data", "content": {}}]})
    send("POST", "/environments", {"id": 77, "components": [component["id"]], "hierarchy_levels": ["nodes"]})
    node = "/environments/77/nodes/node-2.example.com/resources/data"
    overrides = {"rabbit": {"password": "<masked 00000000>"}, "rabbit.user": "ops", "debug": "false"}
    send("PUT", f"{node}/values", GLOBALS)
    send("PUT", f"{node}/overrides", overrides)
    tool.cloud.sync()
    assert send("GET", f"{node}/overrides") == overrides
    assert send("GET", f"{node}/values?effective") == GLOBALS | overrides


@pytest.mark.sample("node-*")
@pytest.mark.needs("tuning-box")
@both_servers
@both_levels
def test_client_of_tuning_box_works_unchanged(tool: Tool, node_id: int | None) -> None:
    tool.run_client("override", node_id, "--key=rabbit", "--type=json", '--value={"user": "ops"}')
    tool.sync_and_read()
    # The client reads the document and sends all of it back.
    tool.run_client("override", node_id, "--key=workers", "--type=int", "--value=8")
    change_rabbit_in_fuel(tool.cloud, ROTATED)
    assert tool.sync_and_read() == predict_rabbit(node_id, {"user": "ops"}, ROTATED)
    assert json.loads(tool.run_client("get", 2)) == GLOBALS | {"rabbit": OPS | ROTATED, "workers": 8}
    tool.run_client("override", node_id, "--format=json", stdin="{}")
    tool.sync_and_read()
    assert_files_are_original(tool.cloud)

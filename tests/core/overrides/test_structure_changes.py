"""A request that would lose overrides is refused. If the damage exists already, the repair from ``doctor`` works."""

import json
import re
from collections.abc import Iterator
from contextlib import closing
from functools import partial

import pytest

from configdb_sync.api.wiring.server_hooks import SessionHooks
from configdb_sync.configdb.server.app import create_app
from tests.support.cloud import Cloud
from tests.support.configdb_server import Api
from tests.support.nailgun import create_nailgun, run_wsgi_server, serve_in_process

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("server", ["sqlite"])]

ENV = "/environments/5"
REVERSIBLE_CHANGES = (
    ("PUT", ENV, {"hierarchy_levels": ["nodes", "racks"]}),
    ("PATCH", ENV, {"hierarchy_levels": ["racks", "nodes"]}),
    ("PUT", f"{ENV}/hierarchy_levels/nodes", {"name": "hosts"}),
    ("PATCH", ENV, {"components": [1]}),
    ("PATCH", "/components/2", {"name": "renamed"}),
    ("PATCH", "/resource_definitions/4", {"name": "renamed"}),
)


@pytest.fixture
def unguarded_api(cloud: Cloud) -> Iterator[Api]:
    """A server that accepts every change, as tuning-box and release 0.1.5 do."""
    with closing(create_app(cloud.env.session.configdb_database_url)) as application:
        yield Api(application)


@pytest.fixture
def api(cloud: Cloud) -> Iterator[Api]:
    """The server of a cloud with one synced rule. Component 2 has definition 4, which is ``bookkeeping``."""
    assert cloud.cli("override", "set", "workers=4", "--all", "--sync").code == 0
    session = cloud.env.session
    with closing(create_app(session.configdb_database_url)) as application:
        yield Api(application.with_hooks(partial(SessionHooks, session)))


def follow_doctor(cloud: Cloud, api: Api) -> str:
    """Make the repair that ``doctor`` names, and return its hint."""
    checks = cloud.cli("doctor", "--format", "json").json["checks"]
    (hint,) = (check["hint"] for check in checks if check["result"] == "failed")
    for path, body in re.findall(r"PATCH (\S+) (\{.*?\})", hint):
        api.request_ok("PATCH", path, json.loads(body))
    if command := re.search(r"`configdb-sync (sync .*?)`", hint):
        assert cloud.cli(*command[1].split()).code == 0
    return str(hint)


def assert_deployment_keeps_the_rule(cloud: Cloud) -> None:
    for node_id in (1, 2):
        cloud.rewrite(node_id)
    assert [cloud.cli("sync", "--stage", stage).code for stage in ("pre", "main", "post")] == [0, 0, 0]
    assert cloud.read_key("workers") == [4, 4]


def test_no_request_can_remove_what_the_overrides_depend_on(cloud: Cloud, api: Api) -> None:
    api.request_ok("POST", "/components", {"name": "other", "resource_definitions": [{"name": "astute"}]})
    catalog = [api.get(path).json for path in ("/components", "/environments")]
    for method, path, body in (
        *REVERSIBLE_CHANGES,
        ("DELETE", ENV, ...),
        ("PATCH", ENV, {"hierarchy_levels": []}),
        ("PATCH", ENV, {"components": [1, 2, 3]}),
        ("DELETE", "/components/1", ...),
        ("PATCH", "/components/1", {"resource_definitions": []}),
        ("PATCH", "/components/3", {"resource_definitions": [{"id": 1}]}),
        ("PATCH", "/resource_definitions/1", {"component_id": None}),
        ("POST", "/resource_definitions", {"name": "astute", "component_id": 2}),
        *(("DELETE", f"/resource_definitions/{definition_id}", ...) for definition_id in range(1, 5)),
    ):
        response = api(method, path, body)
        assert (response.status_code, "node forget --env 5" in response.text) == (409, True), (path, body)
    for path in ("resources/bookkeeping/overrides", "resources/4/values", "nodes/2/resources/bookkeeping/overrides"):
        assert api.put(f"{ENV}/{path}", {}).status_code == 409
    assert [api.get(path).json for path in ("/components", "/environments")] == catalog
    assert_deployment_keeps_the_rule(cloud)


def test_own_commands_move_and_purge_data_sources_over_http(cloud: Cloud, api: Api) -> None:
    with run_wsgi_server(api.application, None) as port:
        cloud.settings["configdb"] = f"http://127.0.0.1:{port}"
        for command in ("create blue", "move admin blue --env 5", "delete blue --retention 0", "purge"):
            result = cloud.cli("tenant", *command.split())
            assert result.code == 0, result.out + result.err
    assert "astute" not in api.get("/resource_definitions").text


def test_an_environment_can_be_deleted_as_the_refusal_says(cloud: Cloud, api: Api) -> None:
    (command,) = re.findall(r"`configdb-sync (.*?)`", api("DELETE", ENV).json["msg"])
    with serve_in_process(create_nailgun("9.0.1", 6, {9: ["compute"]})) as url:
        cloud.settings["nailgun"] = url
        result = cloud.cli(*command.split())
    assert result.code == 0, result.out + result.err
    assert api("DELETE", ENV).status_code == 204


def test_a_nodes_values_can_be_uploaded_but_not_changed(cloud: Cloud, api: Api) -> None:
    url = f"{ENV}/nodes/2/resources/astute/values"
    values = api.get(url).json
    for method, path, body in (
        ("PUT", url, values | {"workers": 9}),
        ("PUT", url, {}),
        ("PUT", f"{url}/keys/set", [["nova", "port", 9]]),
        ("PUT", f"{url}/keys/delete", [["workers"]]),
        ("PUT", f"{ENV}/nodes/node-2.example.com/resources/globals/values", {"debug": True}),
    ):
        response = api(method, path, body)
        assert (response.status_code, "config override" in response.text) == (409, True), body
    for command in ("set --key workers --value 9 --type int", "del --key workers"):
        result = cloud.cli("config", *command.split(), "--level", "nodes=2", "-r", "astute")
        assert (result.code, "config override" in result.err) == (2, True)
    # A tool on the node uploads the file, which has the override in it.
    assert (api.put(url, values).status_code, api.put(url, cloud.read(2)).status_code) == (204, 204)
    assert api.get(url).json == values
    assert_deployment_keeps_the_rule(cloud)


def test_reversible_changes_are_repaired_without_loss(cloud: Cloud, api: Api, unguarded_api: Api) -> None:
    for method, path, body in REVERSIBLE_CHANGES:
        unguarded_api.request_ok(method, path, body)
        follow_doctor(cloud, api)
    unguarded_api.request_ok("PATCH", f"{ENV}/hierarchy_levels/nodes", {"name": "hosts"})
    api.request_ok("PATCH", ENV, {"hierarchy_levels": ["hosts", "racks"]})
    follow_doctor(cloud, api)
    assert cloud.cli("doctor").code == 0
    assert cloud.sync().is_idle


@pytest.mark.parametrize("levels", [["hosts"], [], None])
def test_deleted_data_is_uploaded_again(cloud: Cloud, api: Api, unguarded_api: Api, levels: list[str] | None) -> None:
    unguarded_api.request_ok(*(("DELETE", ENV) if levels is None else ("PATCH", ENV, {"hierarchy_levels": levels})))
    if levels is not None:
        follow_doctor(cloud, api)
    assert "--accept-configdb" in follow_doctor(cloud, api)
    assert cloud.cli("doctor").code == cloud.cli("sync", "--stage", "pre").code == 0
    if levels is not None:
        assert cloud.read_key("workers") == [4, 4]
        cloud.cli("override", "unset", "workers", "--all", "--sync")
    assert cloud.read_key("workers") == [2, 2]


def test_a_tool_can_manage_its_own_data_sources(cloud: Cloud, api: Api) -> None:
    for method, path, body in (
        ("PUT", ENV, {"hierarchy_levels": ["nodes"]}),
        ("POST", "/components", {"name": "other", "resource_definitions": [{"name": "monitoring"}]}),
        ("POST", "/environments", {"id": 6, "components": [3], "hierarchy_levels": ["racks"]}),
        ("DELETE", "/environments/6", ...),
        ("PATCH", ENV, {"components": [1, 2, 3]}),
        ("PUT", f"{ENV}/nodes/2/resources/monitoring/values", {"port": 1}),
        ("DELETE", "/components/3", ...),
    ):
        api.request_ok(method, path, body)
    assert_deployment_keeps_the_rule(cloud)

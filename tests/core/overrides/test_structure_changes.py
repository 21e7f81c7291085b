"""An API request that breaks the next sync gets a warning, and the repair from ``doctor`` works."""

import json
import re
from collections.abc import Iterator
from contextlib import closing
from functools import partial

import pytest

from configdb_sync.api.wiring.server_hooks import SessionHooks
from configdb_sync.configdb.server.app import create_app
from configdb_sync.infrastructure.web.responses import WARNING_HEADER
from tests.support.cloud import Cloud
from tests.support.configdb_server import Api

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("server", ["sqlite"])]

ENV = "/environments/5"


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


def test_reversible_changes_are_repaired_without_loss(cloud: Cloud, api: Api) -> None:
    for method, path, body in (
        ("PUT", ENV, {"hierarchy_levels": ["nodes", "racks"]}),
        ("PATCH", ENV, {"hierarchy_levels": ["racks", "nodes"]}),
        ("PUT", f"{ENV}/hierarchy_levels/nodes", {"name": "hosts"}),
        ("PATCH", ENV, {"components": [1]}),
        ("PATCH", "/components/2", {"name": "renamed"}),
        ("PATCH", "/resource_definitions/4", {"name": "renamed"}),
    ):
        response = api(method, path, body)
        assert response.status_code == 204
        assert follow_doctor(cloud, api).partition("`")[0] in response.headers[WARNING_HEADER]
    api.request_ok("PATCH", f"{ENV}/hierarchy_levels/nodes", {"name": "hosts"})
    api.request_ok("PATCH", ENV, {"hierarchy_levels": ["hosts", "racks"]})
    follow_doctor(cloud, api)
    assert cloud.cli("doctor").code == 0
    assert cloud.sync().is_idle


@pytest.mark.parametrize("levels", [["hosts"], [], None])
def test_deleted_data_is_uploaded_again(cloud: Cloud, api: Api, levels: list[str] | None) -> None:
    response = api("DELETE", ENV) if levels is None else api("PATCH", ENV, {"hierarchy_levels": levels})
    assert (response.status_code, WARNING_HEADER in response.headers) == (204, True)
    if levels is not None:
        follow_doctor(cloud, api)
    assert "--accept-configdb" in follow_doctor(cloud, api)
    assert cloud.cli("doctor").code == cloud.cli("sync", "--stage", "pre").code == 0
    if levels is not None:
        assert cloud.read_key("workers") == [4, 4]
        cloud.cli("override", "unset", "workers", "--all", "--sync")
    assert cloud.read_key("workers") == [2, 2]


def test_only_harmful_changes_get_a_warning(cloud: Cloud, api: Api) -> None:
    for method, path, body, is_harmful in (
        ("PUT", ENV, {"hierarchy_levels": ["nodes"]}, False),
        ("POST", "/components", {"name": "other", "resource_definitions": [{"name": "astute"}]}, False),
        ("POST", "/environments", {"id": 6, "components": [3], "hierarchy_levels": ["racks"]}, False),
        ("DELETE", "/environments/6", ..., False),
        ("PATCH", ENV, {"components": [1, 2, 3]}, True),
        ("PATCH", ENV, {"components": [1, 2]}, False),
        ("DELETE", "/resource_definitions/3", ..., False),
    ):
        response = api(method, path, body)
        assert (response.status_code < 300, WARNING_HEADER in response.headers) == (True, is_harmful), body
    assert cloud.cli("sync", "--stage", "pre").code == 0
    assert "backup" in api("DELETE", "/resource_definitions/4").headers[WARNING_HEADER]

"""A tool lists the nodes with the values that Puppet reads, and can tell them from masked values."""

from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.overrides.validate.values import Secret
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from configdb_sync.tenant_service.routes import ROUTES
from tests.support.admin_endpoint import AdminEndpoint, open_admin_endpoint
from tests.support.cloud import ENVIRONMENT_ID, Cloud
from tests.support.manifests import write_modules
from tests.tenants.support import Reply

URL = "/environments/5/nodes"


@pytest.fixture
def server() -> str:
    return "sqlite"


@pytest.fixture
def api(cloud: Cloud) -> Iterator[AdminEndpoint]:
    with open_admin_endpoint(cloud.env.session) as endpoint:
        yield endpoint


def read_values(api: AdminEndpoint, query: str) -> list[dict[str, Any]]:
    return [node["values"] for node in api.get(f"{URL}?{query}").json["nodes"]]


def mark_as_removed(cloud: Cloud, node_id: str) -> None:
    with closing(cloud.env.session.open_database()) as database:
        RemovedNodeStore(database, ENVIRONMENT_ID).update([node_id])


@pytest.mark.parametrize("server", ["sqlite", "tuning-box"])
def test_values_are_real_and_a_missing_key_is_omitted(cloud: Cloud, api: AdminEndpoint) -> None:
    cloud.write(1, "globals", {"workers": 3, "empty key": None, "banner": "<masked 7d9b95a8>"})
    cloud.sync()
    cloud.env.overrides.set("nova.db_password", Secret("CANARY"), role="compute")
    reply = api.get(f"{URL}?key=workers&key=nova.db_password&key=empty+key&key=banner")
    controller, compute = reply.json["nodes"]
    assert controller["values"] == {
        "workers": 3,
        "nova.db_password": "old",
        "empty key": None,
        "banner": "<masked 7d9b95a8>",
    }
    assert compute == {
        "node": "2",
        "fqdn": "node-2.example.com",
        "name": "Server 2",
        "roles": ["compute"],
        "values": {"workers": 2, "nova.db_password": "CANARY"},
        "errors": {},
        "states": {
            "workers": ["current"],
            "nova.db_password": ["pending"],
            "empty key": ["current"],
            "banner": ["current"],
        },
    }
    assert ("masked" in reply.json, reply.json["warnings"]) == (False, [])


def test_default_merge_is_that_of_the_tasks_that_read_the_key(cloud: Cloud, tmp_path: Path) -> None:
    cloud.write(2, "globals", {"nova": {"port": 2}})
    cloud.sync()
    with open_admin_endpoint(cloud.env.session) as api:
        assert read_values(api, "key=nova&role=compute") == [{"nova": {"port": 2}}]
        assert "merge=deep" in api.get(f"{URL}?key=nova.db_password&role=compute").json["warnings"][0]["message"]
        assert read_values(api, "key=nova.db_password&role=compute&merge=deep") == [{"nova.db_password": "old"}]
    cloud.settings["manifests"] = str(write_modules(tmp_path / "modules", {"compute": "$nova = hiera_hash('nova')"}))
    with open_admin_endpoint(cloud.env.session) as api:
        assert read_values(api, "key=nova&role=compute") == [{"nova": {"port": 2, "db_password": "old"}}]
        assert read_values(api, "key=nova&role=compute&merge=first") == [{"nova": {"port": 2}}]


def test_unknown_value_is_an_error_of_its_node_and_key_only(cloud: Cloud, api: AdminEndpoint) -> None:
    cloud.write(1, "globals", {"loop": "%{hiera('loop')}", "host": "%{::ipaddress}"})
    cloud.add_node(3)
    cloud.sync()
    cloud.call_api("PUT", 3, "values", {})
    page = api.get(f"{URL}?key=loop&key=workers&key=host").json
    assert [(list(node["values"]), list(node["errors"])) for node in page["nodes"]] == [
        (["workers", "host"], ["loop"]),
        (["workers"], []),
        ([], ["loop", "workers", "host"]),
    ]
    assert [warning["nodes"] for warning in page["warnings"] if "host" in warning["message"]] == [["1"]]


def test_misspelled_key_or_role_gets_a_suggestion(api: AdminEndpoint) -> None:
    assert "did you mean workers" in api.get(f"{URL}?key=wrokers").json["warnings"][0]["message"]
    reply = api.get(f"{URL}?role=comptue")
    assert (reply.status, "did you mean compute" in reply.json["error"]["message"]) == (400, True)
    assert "first, unique, hash, deep" in api.get(f"{URL}?merge=array").json["error"]["message"]
    assert [api.get(url).status for url in (f"{URL}?key=a..b", f"{URL}?merge=x", "/environments/6/nodes")] == [
        400,
        400,
        404,
    ]


def test_pages_list_each_node_once_even_if_the_marker_node_is_removed(cloud: Cloud, api: AdminEndpoint) -> None:
    cloud.add_node(3, "cinder")
    cloud.add_node(10, "compute")
    cloud.sync()
    url, node_ids = f"{URL}?key=workers&key=nova.port&role=compute&role=controller&limit=1", []
    while url:
        page = api.get(url).json
        (node,) = page["nodes"]
        assert node["values"] == {"workers": 2, "nova.port": 1}
        node_ids.append(node["node"])
        url = page["nodes_next"]
        if node["node"] == "2":
            mark_as_removed(cloud, "2")
    assert node_ids == ["1", "2", "10"]


def test_unchanged_poll_reads_no_document(cloud: Cloud, api: AdminEndpoint, monkeypatch: pytest.MonkeyPatch) -> None:
    etag = api.get(f"{URL}?key=workers").etag
    cloud.sync()
    assert api.get(f"{URL}?key=nova", if_none_match=etag).status == 200
    assert api.get(f"{URL}?key=workers", if_none_match=etag).status == 304
    for method in ("get_with_etag", "get_etags", "get_documents"):
        monkeypatch.delattr(ConfigDBClient, method)
    assert api.get(f"{URL}?key=workers", if_none_match=etag).status == 304


CHANGES: dict[str, tuple[Callable[[Cloud], object], ...]] = {
    "rule": (lambda cloud: cloud.env.overrides.set("workers", 4, node=2),),
    "raw override": (lambda cloud: cloud.put_overrides(2, "astute", {"workers": 4}),),
    "value from Fuel": (lambda cloud: cloud.rewrite(2, workers=4), Cloud.sync),
    "new node": (lambda cloud: cloud.add_node(3), Cloud.sync),
    "node that a sync did not find": (lambda cloud: cloud.remove_node(2), Cloud.sync),
    "node that Fuel removed": (lambda cloud: mark_as_removed(cloud, "2"),),
}


@pytest.mark.parametrize(
    ("server", "change"), [*(("sqlite", name) for name in CHANGES), ("tuning-box", "raw override")]
)
def test_poll_sees_every_kind_of_change(cloud: Cloud, api: AdminEndpoint, change: str) -> None:
    before = api.get(f"{URL}?key=workers")
    assert api.get(f"{URL}?key=workers", if_none_match=before.etag).status == 304
    for step in CHANGES[change]:
        step(cloud)
    after = api.get(f"{URL}?key=workers", if_none_match=before.etag)
    assert (after.status, after.body != before.body) == (200, True)


@pytest.mark.slow
def test_poll_sees_a_change_that_repeats_the_write_counts_after_a_restore(cloud: Cloud, tmp_path: Path) -> None:
    def set_and_poll(value: int, **headers: str) -> Reply:
        cloud.env.overrides.set("workers", value, node=2)
        with open_admin_endpoint(cloud.env.session) as api:
            return api.get(f"{URL}?key=workers", **headers)

    backup = tmp_path / "backup.tar.gz"
    assert cloud.cli("admin", "backup", backup).code == 0
    etag = set_and_poll(4).etag
    assert cloud.cli("admin", "restore", backup, "--replace").code == 0
    assert set_and_poll(5, if_none_match=etag).status == 200


def list_placeholders(value: Any, pointer: str = "") -> list[str]:
    if isinstance(value, dict | list):
        children = value.items() if isinstance(value, dict) else enumerate(value)
        return [found for name, child in children for found in list_placeholders(child, f"{pointer}/{name}")]
    return [pointer] if "<masked " in str(value) else []


@pytest.mark.slow
def test_every_json_route_lists_its_masked_values(cloud: Cloud, api: AdminEndpoint) -> None:
    api("PUT", "/environments/5/rules/tool", {"overrides": [{"key": "nova.db_password", "value": "new", "all": True}]})
    cloud.sync()
    queries = {"lookup": "?node=2&key=nova", "search": "?text=db_password", "{dataSource}": "?level=nodes=2"}
    variables = {"tenantId": "admin", "environment": 5, "dataSource": "astute", "node": 2, "name": "tool", "run": "x"}
    masking_paths = []
    for route in ROUTES:
        if route.method == "GET" and not route.is_page and any(route.responses.values()) and route.rules:
            body = api.get(route.path.format(**variables) + queries.get(route.path.rpartition("/")[2], "")).json
            assert body.pop("masked", []) == list_placeholders(body), route.path
            masking_paths += [route.path] if list_placeholders(body) else []
    assert len(masking_paths) == 8, masking_paths

"""Version history: metadata, reading old versions, reverting and pruning."""

from collections.abc import Callable
from typing import Any
from urllib.parse import quote

import pytest

from configdb_sync.basics.common.jsonvalues import dumps, hash_document
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, PURGE_COMMENT
from configdb_sync.configdb.server.contents import MIN_BLOCK_CHARS
from configdb_sync.configdb.server.messages import ServerLimits
from tests.configdb.server.conftest import WITH_ENCRYPTION_TOO
from tests.configdb.server.helpers import count_rows
from tests.support.configdb_server import CLUSTER, NODE, Api

pytestmark = WITH_ENCRYPTION_TOO

HISTORY_HEADERS = {
    "X-Configdb-Author": quote("Zo\u00eb \u2603"),
    "X-Configdb-Run": "req-1",
    "X-Configdb-Comment": quote("100 % sure,\nreally"),
}


def test_history_records_author_run_comment_and_time(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1}, headers=HISTORY_HEADERS)
    server.request_ok("PUT", NODE + "/values/keys/set", [["a", 2]])
    assert server.request_ok("GET", NODE + "/values/history") == [
        {
            "version": 2,
            "author": "anonymous",
            "run": None,
            "comment": None,
            "time": "2026-11-29T12:00:02.123456+00:00",
            "digest": hash_document({"a": 2}),
        },
        {
            "version": 1,
            "author": "Zo\u00eb \u2603",
            "run": "req-1",
            "comment": "100 % sure,\nreally",
            "time": "2026-11-29T12:00:01.123456+00:00",
            "digest": hash_document({"a": 1}),
        },
    ]
    assert server.request_ok("GET", NODE + "/overrides/history") == []
    assert server.get("/environments/5/resources/nope/values/history").status_code == 404


def test_old_version_can_be_read(server: Api) -> None:
    for number in range(3):
        server.request_ok("PUT", NODE + "/overrides", {"a": number})
    response = server.get(NODE + "/overrides?version=2")
    assert (response.json, response.headers["X-Configdb-Version"]) == ({"a": 1}, "2")
    assert response.headers["ETag"] == f'"{hash_document({"a": 1})}"'
    assert server.request_ok("GET", NODE + "/overrides?version=1&key=a") == 0
    for text, status in (("0", 404), ("4", 404), ("9" * 30, 404), ("x", 400), ("-1", 400), ("", 400), ("\u0663", 400)):
        assert server.get(f"{NODE}/overrides?version={quote(text)}").status_code == status
    assert server.get(NODE + "/values?version=1").status_code == 404


def test_revert_adds_a_new_version(server: Api) -> None:
    server.put(NODE + "/values", data='{"b":1,"a":2}', content_type="application/json")
    server.request_ok("PUT", NODE + "/values", {"c": 3})
    etag = server.get(NODE + "/values").headers["ETag"]
    assert server.post(NODE + "/values/history/1/revert", headers={"If-Match": '"x"'}).status_code == 412
    response = server.post(NODE + "/values/history/1/revert", headers={"If-Match": etag})
    assert (response.status_code, response.headers["X-Configdb-Version"]) == (204, "3")
    assert server.get(NODE + "/values").text == '{"b":1,"a":2}\n'
    assert server.request_ok("GET", NODE + "/values/history")[0]["comment"] == "revert to version 1"
    server.request_ok("POST", NODE + "/values/history/2/revert", headers=HISTORY_HEADERS)
    assert server.request_ok("GET", NODE + "/values/history")[0]["comment"] == "100 % sure,\nreally"
    assert server.post(NODE + "/values/history/9/revert").status_code == 404
    assert server.post(NODE + "/values/history/x/revert").status_code == 400
    assert server.get(NODE + "/values/history/1/revert").status_code == 405
    # Reverting to the current content changes nothing.
    assert server.post(NODE + "/values/history/4/revert").headers["X-Configdb-Version"] == "4"
    # The effective ETag reflects the revert.
    assert server.get(NODE + "/values?effective").headers["ETag"] == f'"{hash_document({"c": 3})}"'


@pytest.mark.parametrize(
    "headers",
    [
        {"X-Configdb-Author": "%"},
        {"X-Configdb-Author": "%zz"},
        {"X-Configdb-Author": "%ff"},
        {"X-Configdb-Author": "\u00e9"},
        {"X-Configdb-Run": "a%00"},
        {"X-Configdb-Run": "x" * 256},
        {"X-Configdb-Comment": "x" * 4097},
    ],
)
def test_malformed_history_headers_are_rejected(server: Api, headers: dict[str, str]) -> None:
    assert server.put(NODE + "/values", {"a": 1}, headers=headers).status_code == 400
    assert server.request_ok("GET", NODE + "/values") == {}


def build_document(number: int) -> dict[str, Any]:
    """Return a document with a block that depends on ``number``, between two small members."""
    return {"a": number, "nodes": [number, "x" * MIN_BLOCK_CHARS], "z": None}


def test_old_versions_and_unused_blocks_are_deleted(make_server: Callable[..., Api], database_url: str) -> None:
    api = make_server(limits=ServerLimits(max_versions=3))
    api.create_sample_environment()
    api.request_ok("PUT", CLUSTER + "/values", build_document(0))
    for number in range(10):
        api.request_ok("PUT", NODE + "/values", build_document(number))
    assert [entry["version"] for entry in api.request_ok("GET", NODE + "/values/history")] == [10, 9, 8, 7, 6]
    assert [api.delete(f"{NODE}/values/history/{number}").status_code for number in (10, 11, 7)] == [409, 404, 204]
    assert [entry["version"] for entry in api.request_ok("GET", NODE + "/values/history")] == [10, 9, 8]
    assert api.get(NODE + "/values?version=7").status_code == 404
    assert api.request_ok("GET", NODE + "/values?version=8") == build_document(7)
    assert api.post(NODE + "/values/history/7/revert").status_code == 404
    for number in range(6):
        api.request_ok("PUT", NODE + "/values", build_document(number % 2 + 20))
    # Version 16 triggered pruning. The three remaining versions share two blocks.
    assert [entry["version"] for entry in api.request_ok("GET", NODE + "/values/history")] == [16, 15, 14]
    assert (count_rows(database_url, "versions"), count_rows(database_url, "blocks")) == (4, 3)
    # The first block is kept because the cluster level uses it too.
    assert api.request_ok("GET", CLUSTER + "/values") == build_document(0)
    api.request_ok("PUT", NODE + "/overrides", build_document(8))
    api.request_ok("DELETE", "/environments/5")
    assert count_rows(database_url, "blocks") == 0


def test_purge_deletes_the_blocks_of_earlier_versions(api: Api, database_url: str) -> None:
    """A long list of rules is a block, and may contain the secrets of a purged tenant."""
    api.request_ok("POST", "/components", {"name": "fuel", "resource_definitions": [{"name": BOOKKEEPING_DATA_SOURCE}]})
    api.request_ok("POST", "/environments", {"id": 5, "components": ["fuel"], "hierarchy_levels": []})
    url = f"/environments/5/resources/{BOOKKEEPING_DATA_SOURCE}/overrides"
    for number in range(3):
        api.request_ok("PUT", url, build_document(number))
    assert api.put(url, build_document(1), headers={"X-Configdb-Comment": PURGE_COMMENT}).status_code == 204
    assert count_rows(database_url, "blocks") == 1
    assert api.request_ok("GET", url) == build_document(1)


def test_documents_that_differ_share_their_equal_blocks(server: Api, database_url: str) -> None:
    for number in range(3):
        document = {**build_document(0), "a": number}
        server.request_ok("PUT", NODE.replace("n1", f"n{number}") + "/values", document)
    server.request_ok("PUT", CLUSTER + "/overrides", {"first": 1, "z": build_document(1)})
    assert count_rows(database_url, "blocks") == 2
    effective = server.get(NODE + "/values?effective")
    assert effective.text == dumps({"first": 1, "z": None, **build_document(0), "a": 1}) + "\n"
    assert effective.headers["ETag"].strip('"') == hash_document(effective.json or {})


@pytest.mark.parametrize(
    ("method", "path", "body"),
    [
        ("DELETE", "/environments/5", None),
        ("DELETE", "/resource_definitions/1", None),
        ("PATCH", "/environments/5", {"hierarchy_levels": ["cluster"]}),
        ("PATCH", "/environments/5", {"components": []}),
    ],
)
def test_blocks_are_deleted_with_their_documents(
    server: Api, database_url: str, method: str, path: str, body: Any
) -> None:
    server.request_ok("PUT", NODE + "/values", build_document(0))
    server.request_ok(method, path, body)
    assert count_rows(database_url, "blocks") == count_rows(database_url, "versions")

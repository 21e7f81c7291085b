"""The page of a node, the search over all nodes, and the navigation (U26)."""

from __future__ import annotations

import re
from typing import Any
from urllib.parse import quote, urlencode

import pytest

from configdb_sync.queries.search import KeyMatch, parse_pattern
from tests.status_page.conftest import SCRIPT, StatusSite
from tests.tenants.support import Api

ENVIRONMENT = "/environments/1"


def search(api: Api, **parameters: object) -> Any:
    reply = api.get(f"{ENVIRONMENT}/search?{urlencode(parameters, quote_via=quote)}")
    assert reply.status == 200, reply.body
    return reply.json


@pytest.mark.slow
def test_node_has_roles_files_overrides_and_changes(site: StatusSite) -> None:
    node = site.admin.get(f"{ENVIRONMENT}/nodes/2").json
    assert (node["fqdn"], node["roles"]) == ("node-2.cloud.example.com", ["compute"])
    states = {file["data_source"]: file["states"] for file in node["files"]}
    assert (states["globals"], states["astute"]) == (["pending", "synced"], ["current"])
    assert {item["key"][0]: item["states"][0]["state"] for item in node["overrides"]} == {
        "hostile": "pending",
        "debug": "synced",
    }
    assert [finding["kind"] for finding in node["findings"]] == ["pending"]
    assert [change["kind"] for change in node["changes"]][:3] == ["rules", "rules", "values"]
    debug_change = node["changes"][1]
    assert (debug_change["comment"], debug_change["changes"]) == (
        SCRIPT,
        [{"key": ["debug"], "before": None, "after": "true"}],
    )
    other_node = site.admin.get(f"{ENVIRONMENT}/nodes/3").json
    assert (other_node["overrides"], {change["kind"] for change in other_node["changes"]}) == ([], {"values"})


@pytest.mark.slow
def test_search_finds_nodes_and_keys(site: StatusSite) -> None:
    for text, node_ids in (("compute", ["2", "3"]), ("NODE-1.", ["1"]), ("a..b", [])):
        assert [node["node"] for node in search(site.admin, text=text)["nodes"]] == node_ids
    first_page = search(site.admin, text="debug", limit=1)
    matches = first_page["keys"] + site.admin.get(first_page["keys_next"]).json["keys"]
    assert [(match["value"], match["nodes"]) for match in matches] == [(True, ["2"]), (False, ["1", "3"])]
    assert ["master_ip"] in [match["key"] for match in search(site.admin, value="10.20.0.?")["keys"]]


@pytest.mark.slow
def test_search_does_not_confirm_a_guess_at_a_secret(site: StatusSite) -> None:
    (match,) = search(site.admin, text="hostile.db_password")["keys"]
    assert match["value"].startswith("<masked")
    for guess in ("CANARY-1234", '"CANARY-1234"', "CANARY*", "wrong"):
        assert search(site.admin, text="db_password", value=guess)["key_count"] == 0


@pytest.mark.parametrize(
    ("key", "is_probe"), [("tokens.*", False), ("user", False), ("[<a]*", True), ("a*.user", True)]
)
def test_glob_must_not_probe_a_key_that_is_a_secret(key: str, is_probe: bool) -> None:
    path = ("tokens", "<masked 0123abcd>", *(["user"] if key.endswith("user") else []))
    assert parse_pattern(key).probes_secret(KeyMatch("astute", path, "x", ("1",))) is is_probe


@pytest.mark.parametrize(
    "path", ["", "/runs", "/nodes/2", "/search", "/nodes/99", "/runs/req-1", "?state=x", "/overrides?expiring=soon"]
)
def test_pages_of_an_environment_and_their_errors_have_all_menus(site: StatusSite, path: str) -> None:
    base_url = f"/status{ENVIRONMENT}"
    header = site.admin.get(base_url + path).body.decode().partition("<main")[0]
    subpages = {f"{base_url}/{name}" for name in ("overrides", "findings", "runs", "lookup", "search")}
    assert set(re.findall(r'(?:href|action)="([^"]+)"', header)) >= {"/status", "/status/tenants", base_url, *subpages}

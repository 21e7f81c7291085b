"""The status API over real sockets: its responses and who may see them."""

import getpass
import json
from typing import Any

import pytest

from configdb_sync.core.overrides.store.storage import RENDER_COMMENT
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.urls import build_url
from tests.operations.status.conftest import HOSTILE_VALUES, SCRIPT, SOURCE, TENANT, StatusSite
from tests.tenants.support import Api

MATRIX, RUNS = "/environments/1/matrix", "/environments/1/runs"
LOOKUP = "/environments/1/lookup"
OVERRIDES, FINDINGS = "/environments/1/overrides", "/environments/1/findings"
GLOBALS = "/environments/1/resources/globals?level=nodes=2"


def create_tenant_client(site: StatusSite, tenant: str) -> Api:
    return Api(site.public.port, site.get_tenant_token(tenant))


def test_environments_are_listed_with_their_last_run(site: StatusSite) -> None:
    (environment,) = site.admin.get("/environments").json["environments"]
    assert environment["environment"] == 1
    assert environment["status"] == "BUILD"
    assert environment["last_run"]["outcome"] == "OK"
    assert {share["tenant"] for share in environment["tenants"]} == {"admin", TENANT}
    assert environment["links"] == {"matrix": MATRIX, "runs": RUNS, "overrides": OVERRIDES, "findings": FINDINGS}
    assert site.admin.get("/environments?marker=1").json == {"environments": [], "environments_next": None}


@pytest.mark.slow
def test_matrix_has_a_status_for_each_node_and_data_source(site: StatusSite) -> None:
    matrix = site.admin.get(MATRIX).json
    names = [source["name"] for source in matrix["data_sources"]]
    # Nodes that need attention come first.
    assert [(node["node"], node["overridden"]) for node in matrix["nodes"]] == [("2", True), ("1", False), ("3", False)]
    assert matrix["nodes"][0]["states"][names.index("globals")] == ["pending", "synced"]
    assert matrix["node_count"] == 3
    assert matrix["document_counts"]["ERROR"] == 0
    assert matrix["document_counts"]["ACTIVE"] == sum(node["statuses"].count("ACTIVE") for node in matrix["nodes"])
    statuses = dict(zip(names, matrix["nodes"][1]["statuses"], strict=True))
    assert (statuses["astute"], statuses[SOURCE], statuses["override/node"]) == ("ACTIVE", "ACTIVE", None)
    assert matrix["nodes"][0]["level"] == {"nodes": "2"}
    column = next(source for source in matrix["data_sources"] if source["name"] == SOURCE)
    assert (column["tenant"], column["links"]["self"]) == (TENANT, build_url(ResourcePath(TENANT, 1, SOURCE)))


@pytest.mark.slow
def test_matrix_is_filtered_and_paginated(site: StatusSite) -> None:
    def list_node_ids(query: str) -> list[str]:
        return [node["node"] for node in site.admin.get(f"{MATRIX}?{query}").json["nodes"]]

    assert list_node_ids("node=NODE-2.") == ["2"]
    assert list_node_ids("status=ACTIVE") == ["2", "1", "3"]
    assert list_node_ids("status=ERROR") == []
    assert list_node_ids("status=null&node=3") == ["3"]
    first_page = site.admin.get(f"{MATRIX}?limit=2&node=node").json
    assert len(first_page["nodes"]) == 2
    assert first_page["node_count"] == 3
    assert [node["node"] for node in site.admin.get(first_page["nodes_next"]).json["nodes"]] == ["3"]


def test_overrides_have_value_reason_expiry_and_state(site: StatusSite) -> None:
    page = site.admin.get(OVERRIDES).json
    assert (page["environment"], page["count"], page["overrides_next"]) == (1, 2, None)
    hostile_override, debug_override = page["overrides"]
    assert {
        name: debug_override[name] for name in ("scope", "data_source", "tenant", "key", "value", "reason", "states")
    } == {
        "scope": {"kind": "node", "name": "2"},
        "data_source": "globals",
        "tenant": "admin",
        "key": ["debug"],
        "value": True,
        "reason": SCRIPT,
        "states": [
            {
                "state": "synced",
                "cause": None,
                "nodes": ["2"],
                "deployment": "deployment unknown",
                "may_be_shadowed": False,
                "equals_fuel": False,
                "hides_list_change": False,
                "failed": False,
            }
        ],
    }
    assert debug_override["author"] == getpass.getuser()
    assert debug_override["created_at"] < debug_override["expires_at"]
    assert (hostile_override["key"], hostile_override["expires_at"]) == (["hostile"], None)
    assert "CANARY" not in json.dumps(page)


@pytest.mark.parametrize(
    ("query", "keys"),
    [
        ("text=DEBUG", ["debug"]),
        ("text=owned", ["hostile", "debug"]),
        ("text=node&limit=1", ["hostile"]),
        ("text=never", []),
        ("only=temporary", ["debug"]),
        ("only=ineffective", []),
        ("expiring=9h", ["debug"]),
        ("expiring=7h", []),
        ("text=CANARY", []),
    ],
)
def test_overrides_are_filtered(site: StatusSite, query: str, keys: list[str]) -> None:
    page = site.admin.get(f"{OVERRIDES}?{query}").json
    assert [override["key"][0] for override in page["overrides"]] == keys
    if "limit" in query:
        assert [override["key"] for override in site.admin.get(page["overrides_next"]).json["overrides"]] == [["debug"]]


@pytest.mark.slow
def test_lookup_shows_which_document_provides_the_value(site: StatusSite) -> None:
    lookup = site.admin.get(f"{LOOKUP}?node=node-2.cloud.example.com&key=debug").json
    assert {
        name: lookup[name] for name in ("environment", "node", "key", "merge", "exists", "value", "data_source")
    } == {
        "environment": 1,
        "node": "2",
        "key": ["debug"],
        "merge": "first",
        "exists": True,
        "value": True,
        "data_source": "globals",
    }
    layers = [
        (layer["data_source"], layer["level"], layer["kind"], layer["outcome"], layer["value"])
        for layer in lookup["layers"]
    ]
    assert layers == [
        ("globals", "/nodes/2/", "overrides", "wins", True),
        ("globals", "/nodes/2/", "values", "covered", False),
        ("astute", "/nodes/2/", "values", "hidden", False),
    ]
    assert site.admin.get(f"{LOOKUP}?node=2&key=never").json["exists"] is False
    assert "CANARY" not in json.dumps(site.admin.get(f"{LOOKUP}?node=2&key=hostile&merge=deep").json)
    user = create_tenant_client(site, TENANT)
    assert user.get(f"{LOOKUP}?node=1&key=debug").status == 404
    assert user.get(f"{build_url(ResourcePath(TENANT, 1))}/lookup?node=1&key=debug").status == 404


def test_watch_findings_are_listed(site: StatusSite) -> None:
    page = site.admin.get(FINDINGS).json
    (finding,) = page["findings"]
    assert (finding["kind"], finding["node"], finding["data_source"]) == ("pending", "2", "globals")
    assert finding["resolved_at"] is None
    assert finding["first_seen_at"] == finding["last_seen_at"]
    assert any("+ hostile." in line for line in finding["changes"]), finding["changes"]
    assert "CANARY" not in json.dumps(page)
    assert (page["count"], page["findings_next"], page["resolved"]) == (1, None, [])
    assert page["last_round"]["outcome"] == "DRIFT"
    assert site.admin.get(f"{FINDINGS}?text=GLOB").json["count"] == 1
    assert site.admin.get(f"{FINDINGS}?text=never").json["findings"] == []


def test_runs_are_paginated_and_link_to_their_details(site: StatusSite) -> None:
    page = site.admin.get(f"{RUNS}?limit=1").json
    (run,) = page["runs"]
    assert (run["outcome"], run["node_count"], run["failed_node_count"]) == ("OK", 3, 0)
    assert run["author"] == getpass.getuser()
    older_page = site.admin.get(page["runs_next"]).json
    assert older_page["runs_next"] is None
    first_run = older_page["runs"][0]
    assert first_run["uploads"] > 0
    assert first_run["transferred_bytes"] > 100
    details = site.admin.get(first_run["links"]["self"]).json
    assert {key: value for key, value in details.items() if key in first_run} == first_run
    assert [node["node"] for node in details["nodes"]] == ["1", "2", "3"]
    assert (details["problems"], details["fatal_error"]) == ([], None)


@pytest.mark.slow
def test_layers_are_masked_and_paginated(site: StatusSite) -> None:
    layers = site.admin.get(f"{GLOBALS}&show=layers").json
    leaves_by_key = {tuple(leaf["key"]): leaf for leaf in layers["leaves"]}
    assert leaves_by_key["debug",]["overridden"] is True
    assert leaves_by_key["hostile", "script"]["override"] == HOSTILE_VALUES["script"]
    assert leaves_by_key["hostile", "long"]["effective"] == HOSTILE_VALUES["long"]
    assert "CANARY" not in json.dumps(layers)
    assert layers["overridden_count"] == len([*HOSTILE_VALUES, "debug"])
    paginated_leaves: list[Any] = []
    url: str | None = f"{GLOBALS}&show=layers&limit=12"
    while url is not None:
        page = site.admin.get(url).json
        paginated_leaves += page["leaves"]
        url = page["leaves_next"]
    assert paginated_leaves == layers["leaves"]
    matching_leaves = site.admin.get(f"{GLOBALS}&show=layers&key=HOSTILE.SCR").json["leaves"]
    assert [leaf["key"] for leaf in matching_leaves] == [["hostile", "script"]]


@pytest.mark.slow
def test_history_lists_the_changes_of_each_version(site: StatusSite) -> None:
    versions = site.admin.get(f"{GLOBALS}&show=history").json["versions"]
    assert [version["version"] for version in versions] == [2, 1]
    assert [change["key"] for change in versions[1]["changes"]] == [["debug"]]
    assert versions[1]["comment"] == RENDER_COMMENT
    page = site.admin.get(f"{GLOBALS}&show=history&limit=1").json
    assert page["versions"] == versions[:1]
    assert site.admin.get(page["versions_next"]).json["versions"] == versions[1:]
    value_versions = site.admin.get(f"{GLOBALS}&show=history&kind=values").json["versions"]
    assert value_versions[-1]["version"] == 1
    assert value_versions[-1]["changes"]
    assert "CANARY" not in json.dumps([versions, value_versions])


URLS_WITH_ETAGS = [
    "/environments",
    MATRIX,
    RUNS,
    f"{GLOBALS}&show=layers",
    f"{GLOBALS}&show=history",
]


@pytest.mark.parametrize("target", URLS_WITH_ETAGS)
def test_route_supports_etags_and_head(site: StatusSite, target: str) -> None:
    response = site.admin.get(target)
    assert response.status == 200
    not_modified = site.admin.get(target, f"If-None-Match: {response.etag}")
    assert (not_modified.status, not_modified.etag, not_modified.body) == (304, response.etag, b"")
    head = site.admin("HEAD", target)
    assert (head.status, head.etag, head.body) == (204, response.etag, b"")
    assert site.admin.get(target, 'If-Match: "x"').status == 412
    assert site.admin.get(target, "If-Match: x").status == 400
    assert site.admin.post(target).status == 405


@pytest.mark.parametrize(
    ("target", "status"),
    [
        ("/environments/99/matrix", 404),
        ("/environments/99/runs", 404),
        ("/environments/01/matrix", 404),
        ("/environments/1", 404),
        ("/environments/1/runs/req-x", 404),
        ("/environments/1/runs/last", 404),
        ("/environments/1/runs/req-00000000-0000-0000-0000-000000000000", 404),
        (f"{MATRIX}?status=x", 400),
        (f"{MATRIX}?x=1", 400),
        (f"{MATRIX}?limit=0", 400),
        (LOOKUP, 400),
        (f"{LOOKUP}?node=2", 400),
        (f"{LOOKUP}?node=2&key=a..b", 400),
        (f"{LOOKUP}?node=2&key=a&merge=x", 400),
        (f"{LOOKUP}?node=%2F&key=a", 404),
        (f"{LOOKUP}?node=77&key=a", 404),
        ("/environments/99/lookup?node=1&key=a", 404),
        ("/environments/99/overrides", 404),
        ("/environments/99/findings", 404),
        (f"{OVERRIDES}?only=x", 400),
        (f"{OVERRIDES}?expiring=soon", 400),
        (f"{OVERRIDES}?limit=0", 400),
        (f"{FINDINGS}?x=1", 400),
        (f"{RUNS}?marker=x", 400),
        (f"{RUNS}?marker=9999999999999999999", 400),
        (f"{RUNS}?marker=-1", 400),
        (f"{GLOBALS}&show=x", 400),
        (f"{GLOBALS}&show=history&kind=x", 400),
        (f"{GLOBALS}&show=history&marker=x", 400),
        ("/environments/1/resources/globals?show=layers&level=x", 400),
        ("/environments/1/resources/globals?show=layers&level=nodes=%2F", 400),
        ("/environments/1/resources/globals?show=history&level=nodes=..", 400),
        (f"/environments/1/resources/globals?level=nodes={'a' * 129}", 400),
        ("/environments/1/resources/globals?level=n%2F=1", 400),
        ("/environments/1/resources/globals?show=layers&level=zone=1", 404),
        ("/environments/1/resources/bookkeeping", 404),
        ("/environments/1/resources/never?show=layers&level=", 404),
    ],
)
def test_invalid_request_is_rejected(site: StatusSite, target: str, status: int) -> None:
    response = site.admin.get(target)
    assert response.status == status
    if status >= 400:
        assert set(response.json["error"]) == {"code", "title", "message", "request_id"}


@pytest.mark.parametrize("target", ["/environments", MATRIX, RUNS, GLOBALS])
def test_tenant_token_cannot_read_the_status(site: StatusSite, target: str) -> None:
    assert create_tenant_client(site, TENANT).get(target).status == 404
    assert Api(site.admin.port, site.get_tenant_token(TENANT)).get(target).status == 401
    assert site.admin.get(target, "X-Auth-Token: x").status == 401


@pytest.mark.slow
def test_lookup_page_leaves_the_merge_to_the_readers(site: StatusSite) -> None:
    page = site.admin.get(f"/status{LOOKUP}?node=2&key=debug&merge=")
    assert page.status == 200
    assert all(text in page.body for text in (b"manifests are needed", b"globals task"))
    assert b"calling_class" not in page.body

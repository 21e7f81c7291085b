"""Environments and hierarchy levels."""

from typing import Any

import pytest

from tests.support.configdb_server import CLUSTER, NODE, ROOT, Api

LEVELS = "/environments/5/hierarchy_levels"


def test_components_are_given_by_name_or_id_and_levels_keep_their_order(server: Api) -> None:
    server.request_ok("POST", "/components", {"name": "1"})
    response = server.post("/environments", {"id": 7, "components": ["1", 1], "hierarchy_levels": ["z", "a", "m"]})
    assert response.status_code == 201
    assert response.json == {"id": 7, "components": [1, 2], "hierarchy_levels": ["z", "a", "m"]}
    assert [environment["id"] for environment in server.request_ok("GET", "/environments")] == [5, 7]


def test_environment_id_is_explicit_or_allocated(server: Api) -> None:
    required_fields: dict[str, Any] = {"components": [], "hierarchy_levels": []}
    assert server.request_ok("POST", "/environments", required_fields)["id"] == 6
    assert server.request_ok("POST", "/environments", {"id": "11", **required_fields})["id"] == 11
    assert server.request_ok("POST", "/environments", {"id": None, **required_fields})["id"] == 12
    assert server.request_ok("POST", "/environments", {"id": 2**63 - 1, **required_fields})["id"] == 2**63 - 1
    assert server.post("/environments", {"id": 5, **required_fields}).status_code == 409


@pytest.mark.parametrize(
    ("body", "status"),
    [
        ({"hierarchy_levels": []}, 422),
        ({"components": []}, 422),
        ({"components": "fuel", "hierarchy_levels": []}, 422),
        ({"components": [None], "hierarchy_levels": []}, 422),
        ({"components": [True], "hierarchy_levels": []}, 422),
        ({"components": ["nope"], "hierarchy_levels": []}, 404),
        ({"components": [99], "hierarchy_levels": []}, 404),
        ({"components": ["fuel", 1], "hierarchy_levels": []}, 409),
        ({"components": [], "hierarchy_levels": ["a", "a"]}, 409),
        ({"components": [], "hierarchy_levels": ["a/b"]}, 422),
        ({"components": [], "hierarchy_levels": ["resources"]}, 422),
        ({"components": [], "hierarchy_levels": [1]}, 422),
        ({"id": "abc", "components": [], "hierarchy_levels": []}, 422),
        ({"id": -1, "components": [], "hierarchy_levels": []}, 422),
        ({"id": 2**63, "components": [], "hierarchy_levels": []}, 422),
        ({"id": 1.0, "components": [], "hierarchy_levels": []}, 422),
        ({"id": str(2**63), "components": [], "hierarchy_levels": []}, 422),
        ({"components": ["\ud800"], "hierarchy_levels": []}, 422),
        ({"\ud800": 1}, 422),
        ([], 422),
    ],
)
def test_invalid_environments_are_rejected(server: Api, body: object, status: int) -> None:
    assert server.post("/environments", body).status_code == status
    assert len(server.request_ok("GET", "/environments")) == 1


def test_removing_a_component_hides_its_documents_until_it_is_added_again(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    assert server.patch("/environments/5", {"components": []}).status_code == 204
    assert server.get(NODE + "/values").status_code == 404
    assert server.put("/environments/5", {"components": ["fuel"]}).status_code == 204
    assert server.request_ok("GET", NODE + "/values") == {"a": 1}


def test_levels_can_be_added_reordered_and_removed(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    server.request_ok("PUT", CLUSTER + "/values", {"b": 1})
    assert server.patch("/environments/5", {"hierarchy_levels": ["nodes", "cluster", "rack"]}).status_code == 204
    assert server.request_ok("GET", "/environments/5")["hierarchy_levels"] == ["nodes", "cluster", "rack"]
    assert server.request_ok("GET", "/environments/5/nodes/n1/cluster/c1/resources/1/values?effective") == {
        "a": 1,
        "b": 1,
    }
    assert server.patch("/environments/5", {"hierarchy_levels": ["nodes"]}).status_code == 204
    assert server.patch("/environments/5", {"hierarchy_levels": ["cluster", "nodes"]}).status_code == 204
    assert server.request_ok("GET", CLUSTER + "/values") == {}
    assert server.request_ok("GET", NODE + "/values") == {"a": 1}


def test_rejected_update_changes_nothing(server: Api) -> None:
    before = server.request_ok("GET", "/environments/5")
    for body, status in (
        ({"components": [99]}, 404),
        ({"components": [], "hierarchy_levels": ["a", "a"]}, 409),
        ({"hierarchy_levels": ["x"], "components": [1, "fuel"]}, 409),
        ({"components": {}}, 422),
    ):
        assert server.patch("/environments/5", body).status_code == status
    assert server.patch("/environments/5", {}).status_code == 204
    assert server.request_ok("GET", "/environments/5") == before


def test_deleting_an_environment_deletes_its_documents(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    assert server.delete("/environments/5").status_code == 204
    assert server.get("/environments/5").status_code == 404
    server.request_ok("POST", "/environments", {"id": 5, "components": [1], "hierarchy_levels": ["cluster", "nodes"]})
    assert server.request_ok("GET", NODE + "/values") == {}
    assert server.request_ok("GET", NODE + "/values/history") == []


def test_hierarchy_levels_show_the_values_that_have_documents(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    server.request_ok("PUT", NODE.replace("globals", "2") + "/overrides", {"a": 1})
    server.request_ok("PUT", NODE.replace("n1", "a b") + "/values", {"a": 1})
    levels = server.request_ok("GET", LEVELS)
    assert levels == [
        {"id": 1, "name": "cluster", "environment_id": 5, "parent": None, "values": []},
        {"id": 2, "name": "nodes", "environment_id": 5, "parent": "cluster", "values": ["a b", "n1"]},
    ]
    assert server.request_ok("GET", LEVELS + "/nodes") == levels[1]
    assert server.request_ok("GET", LEVELS + "/1") == levels[0]
    for suffix in ("/rack", "/99", f"/{2**70}"):
        assert server.get(LEVELS + suffix).status_code == 404
        assert server.patch(LEVELS + suffix, {"name": "x"}).status_code == 404
    assert server.get("/environments/9/hierarchy_levels").status_code == 404


def test_reading_creates_no_documents(server: Api) -> None:
    for path in (NODE, ROOT):
        for suffix in (
            "/values",
            "/overrides",
            "/values?effective",
            "/values?effective&show_lookup",
            "/values/history",
        ):
            server.request_ok("GET", path + suffix)
    server.request_ok("GET", "/environments/5/cluster/c1/nodes/n1/etags")
    assert [level["values"] for level in server.request_ok("GET", LEVELS)] == [[], []]


def test_renaming_a_level_keeps_its_documents(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    assert server.patch(LEVELS + "/nodes", {"name": "hosts"}).status_code == 204
    assert server.request_ok("GET", NODE.replace("nodes", "hosts") + "/values") == {"a": 1}
    assert server.get(NODE + "/values").status_code == 404
    assert server.put(LEVELS + "/hosts", {"name": "cluster"}).status_code == 409
    assert server.put(LEVELS + "/2", {}).status_code == 204
    assert server.put(LEVELS + "/2", {"name": "a/b"}).status_code == 422
    assert server.request_ok("GET", "/environments/5")["hierarchy_levels"] == ["cluster", "hosts"]

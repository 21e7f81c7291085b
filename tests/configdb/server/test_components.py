"""The component endpoints, which match tuning-box apart from its bugs."""

from typing import Any

from tests.support.configdb_server import NODE, Api


def test_component_is_created_with_its_definitions(api: Api) -> None:
    body = {
        "name": "fuel9.0",
        "resource_definitions": [{"name": "override/plugins"}, {"name": "g", "content": {"a": 1}}],
    }
    response = api.post("/components", body)
    expected = {
        "id": 1,
        "name": "fuel9.0",
        "resource_definitions": [
            {"id": 1, "name": "override/plugins", "component_id": 1, "content": None},
            {"id": 2, "name": "g", "component_id": 1, "content": {"a": 1}},
        ],
    }
    assert (response.status_code, response.json) == (201, expected)
    assert response.text.endswith("\n")
    assert response.content_type == "application/json"
    assert api.request_ok("GET", "/components/1") == expected
    api.request_ok("POST", "/components", {"name": "empty", "other": 1})
    assert [component["name"] for component in api.request_ok("GET", "/components")] == ["fuel9.0", "empty"]


def test_duplicate_or_invalid_names_are_rejected(server: Api) -> None:
    assert server.post("/components", {"name": "fuel"}).status_code == 409
    duplicate_definitions = {"name": "x", "resource_definitions": [{"name": "a"}, {"name": "a"}]}
    assert server.post("/components", duplicate_definitions).status_code == 409
    body: Any
    for body in (
        {},
        {"name": None},
        {"name": ""},
        {"name": "x" * 129},
        {"name": "a\0"},
        {"name": "\ud800"},
    ):
        assert server.post("/components", body).status_code == 422, body
    definitions: Any
    for definitions in ({}, None, [{}], [1], [{"name": 1.5}]):
        assert server.post("/components", {"name": "y", "resource_definitions": definitions}).status_code == 422, (
            definitions
        )


def test_name_may_have_128_multibyte_characters(api: Api) -> None:
    name = "\U0001f600" * 128
    assert api.request_ok("POST", "/components", {"name": name})["name"] == name


def test_update_renames_component_and_replaces_definitions(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    server.request_ok("POST", "/components", {"name": "other", "resource_definitions": [{"name": "moved"}]})
    for method in ("PATCH", "PUT"):
        assert server(method, "/components/1", {"name": f"by {method}"}).status_code == 204
        assert server.request_ok("GET", "/components/1")["name"] == f"by {method}"
    assert server.patch("/components/1", {"resource_definitions": [{"id": 3}, {"id": 1}]}).status_code == 204
    assert [definition["name"] for definition in server.request_ok("GET", "/components/1")["resource_definitions"]] == [
        "globals",
        "moved",
    ]
    assert server.request_ok("GET", "/components/2")["resource_definitions"] == []
    assert server.get("/resource_definitions/2").status_code == 404
    assert server.request_ok("GET", NODE + "/values") == {"a": 1}


def test_rejected_update_changes_nothing(server: Api) -> None:
    components_before = server.request_ok("GET", "/components")
    server.request_ok("POST", "/components", {"name": "other", "resource_definitions": [{"name": "globals"}]})
    for body, status in (
        ({"name": "other"}, 409),
        ({"name": "n", "resource_definitions": [{"id": 1}, {"id": 3}]}, 409),
        ({"name": "n", "resource_definitions": [{"id": 99}]}, 404),
        ({"name": "n", "resource_definitions": [{"name": "x"}]}, 422),
        ({"name": "n", "resource_definitions": [{"id": "1"}]}, 422),
        ({"name": None}, 422),
        ([], 422),
    ):
        assert server.patch("/components/1", body).status_code == status, body
    original_component, _other_component = server.request_ok("GET", "/components")
    assert [original_component] == components_before


def test_deleting_a_component_deletes_its_documents(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    assert server.delete("/components/1").status_code == 204
    assert server.get(NODE + "/values").status_code == 404
    assert server.request_ok("GET", "/environments/5")["components"] == []
    assert server.delete("/components/1").status_code == 404
    # IDs are never reused.
    assert server.request_ok("POST", "/components", {"name": "fuel"})["id"] == 2


def test_unknown_and_oversized_ids_return_404(api: Api) -> None:
    for object_id in ("0", "99", str(2**31), str(2**63), "9" * 5000):
        for method in ("GET", "DELETE"):
            assert api(method, f"/components/{object_id}").status_code == 404
            assert api(method, f"/resource_definitions/{object_id}").status_code == 404
            assert api(method, f"/environments/{object_id}").status_code == 404
        assert api.patch(f"/components/{object_id}", {"name": "x"}).status_code == 404
        assert api.patch(f"/resource_definitions/{object_id}", {"name": "x"}).status_code == 404
        assert api.patch(f"/environments/{object_id}", {}).status_code == 404


def test_empty_endpoint_deletes_only_components_without_definitions(server: Api) -> None:
    empty_id = server.request_ok("POST", "/components", {"name": "empty"})["id"]
    environment = server.request_ok("GET", "/environments/5")
    server.request_ok("PATCH", "/environments/5", {"components": [*environment["components"], empty_id]})
    nonempty_id = environment["components"][0]
    assert server.delete(f"/components/{nonempty_id}/empty").status_code == 409
    assert server.delete(f"/components/{empty_id}/empty").status_code == 204
    assert server.delete(f"/components/{empty_id}/empty").status_code == 404
    assert server.request_ok("GET", "/environments/5") == environment

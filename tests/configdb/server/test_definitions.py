"""The resource definition endpoints."""

from tests.support.configdb_server import NODE, Api


def test_definitions_are_created_listed_and_filtered(server: Api) -> None:
    response = server.post("/resource_definitions", {"name": "astute", "component_id": 1, "content": [1, {"x": None}]})
    expected = {"id": 3, "name": "astute", "component_id": 1, "content": [1, {"x": None}]}
    assert (response.status_code, response.json) == (201, expected)
    unassigned_definition = server.request_ok("POST", "/resource_definitions", {"name": "astute"})
    assert unassigned_definition["component_id"] is None
    assert server.request_ok("GET", "/resource_definitions/3") == expected
    assert [definition["id"] for definition in server.request_ok("GET", "/resource_definitions")] == [1, 2, 3, 4]
    assert [definition["id"] for definition in server.request_ok("GET", "/resource_definitions?component_id=1")] == [
        1,
        2,
        3,
    ]
    assert [definition["id"] for definition in server.request_ok("GET", "/resource_definitions?component_id=")] == [4]
    assert server.request_ok("GET", "/resource_definitions?component_id=99") == []
    assert server.request_ok("GET", f"/resource_definitions?component_id={2**70}") == []
    assert server.get("/resource_definitions?component_id=x").status_code == 400
    # A new definition is immediately available in the component's environments.
    assert server.request_ok("GET", "/environments/5/resources/astute/values") == {}


def test_invalid_definitions_are_rejected(server: Api) -> None:
    for body, status in (
        ({"name": "globals", "component_id": 1}, 409),
        ({"name": "x", "component_id": 99}, 409),
        ({"name": "x", "component_id": "1"}, 422),
        ({"name": "x", "component_id": 2**63}, 422),
        ({"name": "x", "component_id": True}, 422),
        ({"component_id": 1}, 422),
        ({"name": "x", "content": "a\0b"}, 422),
        ("x", 422),
    ):
        assert server.post("/resource_definitions", body).status_code == status, body


def test_moving_a_definition_keeps_its_documents_and_history(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    server.request_ok("PUT", NODE + "/overrides", {"b": 2})
    server.request_ok("POST", "/components", {"name": "tenant/5"})
    assert server.patch("/resource_definitions/1", {"component_id": 2}).status_code == 204
    assert server.get(NODE + "/values").status_code == 404
    server.request_ok("PATCH", "/environments/5", {"components": [1, 2]})
    assert server.request_ok("GET", NODE + "/values?effective") == {"a": 1, "b": 2}
    assert len(server.request_ok("GET", NODE + "/values/history")) == 1
    assert server.patch("/resource_definitions/1", {"component_id": 99}).status_code == 409
    server.request_ok("POST", "/resource_definitions", {"name": "globals", "component_id": 1})
    assert server.patch("/resource_definitions/1", {"component_id": 1}).status_code == 409


def test_update_changes_name_and_content_and_ignores_other_fields(server: Api) -> None:
    for method in ("PATCH", "PUT"):
        assert server(method, "/resource_definitions/1", {"name": method, "content": {"m": method}}).status_code == 204
        assert server(method, "/resource_definitions/1", {"id": 77, "unknown": 1}).status_code == 204
        definition = server.request_ok("GET", "/resource_definitions/1")
        assert definition == {"id": 1, "name": method, "component_id": 1, "content": {"m": method}}
    assert server.patch("/resource_definitions/1", {"name": "override/plugins"}).status_code == 409
    assert server.patch("/resource_definitions/1", {"content": None}).status_code == 204
    assert server.request_ok("GET", "/resource_definitions/1")["content"] is None


def test_keys_in_definition_content_can_be_set_deleted_and_read(server: Api) -> None:
    server.request_ok("PATCH", "/resource_definitions/1", {"content": {"a": [1, 2]}})
    url = "/resource_definitions/1/keys/"
    assert server.put(url + "set", [["b", {"c": 1}], ["a", 0, 9]]).status_code == 204
    assert server.patch(url + "delete", [["a", 1]]).status_code == 204
    response = server.put(url + "get", [["b", "c"], ["a"]])
    assert (response.status_code, response.json) == (200, [1, [9]])
    assert server.request_ok("GET", "/resource_definitions/1")["content"] == {"a": [9], "b": {"c": 1}}
    assert server.put(url + "set", [["x", "y", 1]]).status_code == 409
    assert server.put(url + "set", {"x": 1}).status_code == 422
    assert server.put(url + "erase", []).status_code == 404
    assert server.put("/resource_definitions/99/keys/set", []).status_code == 404
    assert server.put("/resource_definitions/2/keys/set", [["a", 1]]).status_code == 409  # its content is null


def test_deleting_a_definition_deletes_its_documents(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    assert server.delete("/resource_definitions/1").status_code == 204
    assert server.delete("/resource_definitions/1").status_code == 404
    assert server.request_ok("POST", "/resource_definitions", {"name": "globals", "component_id": 1})["id"] == 3
    assert server.request_ok("GET", NODE + "/values") == {}

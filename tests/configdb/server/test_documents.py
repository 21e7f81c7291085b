"""Values, overrides, effective data and ETags, which match tuning-box apart from its bugs."""

import json
from typing import Any
from urllib.parse import quote

import pytest

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, hash_document
from configdb_sync.configdb.server.messages import ServerLimits
from tests.configdb.server.conftest import WITH_ENCRYPTION_TOO
from tests.support.configdb_server import CLUSTER, NODE, ROOT, Api

pytestmark = WITH_ENCRYPTION_TOO


def test_effective_values_merge_top_level_keys_from_the_root_down(server: Api) -> None:
    server.request_ok("PUT", ROOT + "/values", {"a": 1, "deep": {"x": 1, "y": 2}, "l": [1, 2]})
    server.request_ok("PUT", NODE + "/values", {"b": 2, "deep": {"x": 9}})
    server.request_ok("PUT", NODE + "/overrides", {"a": "ovr", "deep": {"q": 0}})
    server.request_ok("PUT", ROOT + "/overrides", {"a": "root-ovr", "b": "root-ovr"})
    effective = server.get(NODE + "/values?effective")
    assert effective.text == '{"a":"ovr","deep":{"q":0},"l":[1,2],"b":2}\n'
    assert effective.headers["ETag"] == f'"{hash_document(effective.json or {})}"'
    node_path = "/cluster/c1/nodes/n1/"
    assert server.request_ok("GET", NODE + "/values?effective&show_lookup") == {
        "a": ["ovr", node_path],
        "deep": [{"q": 0}, node_path],
        "l": [[1, 2], "/"],
        "b": [2, node_path],
    }
    expected = {"a": "root-ovr", "deep": {"x": 1, "y": 2}, "l": [1, 2], "b": "root-ovr"}
    assert server.request_ok("GET", ROOT + "/values?effective=false") == expected
    assert server.request_ok("GET", CLUSTER + "/values?effective") == expected
    assert server.request_ok("GET", NODE + "/overrides?effective") == {"a": "ovr", "deep": {"q": 0}}


def test_document_does_not_depend_on_parent_level_values(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    assert server.request_ok("GET", NODE.replace("c1", "c2") + "/values") == {"a": 1}


def test_definition_is_addressed_by_name_or_id(server: Api) -> None:
    url_prefix = "/environments/5/cluster/c1/resources/"
    server.request_ok("PUT", url_prefix + "override/plugins/values", {"a": 1})
    for name in ("override%2Fplugins", "2", "+2", "02"):
        assert server.request_ok("GET", f"{url_prefix}{name}/values") == {"a": 1}
    # A definition with a numeric name can only be addressed by its ID.
    server.request_ok("POST", "/resource_definitions", {"name": "2", "component_id": 1})
    assert server.request_ok("GET", url_prefix + "2/values") == {"a": 1}
    assert server.request_ok("GET", url_prefix + "3/values") == {}
    for unknown_name in ("nope", "99", "-1", str(2**70)):
        assert server.get(f"{url_prefix}{unknown_name}/values").status_code == 404
        assert server.put(f"{url_prefix}{unknown_name}/values", {}).status_code == 404


def test_ambiguous_definition_name_requires_an_id(server: Api) -> None:
    server.request_ok("POST", "/components", {"name": "other", "resource_definitions": [{"name": "globals"}]})
    server.request_ok("PATCH", "/environments/5", {"components": [1, 2]})
    response = server.get(ROOT + "/values")
    assert response.status_code == 409
    assert "1, 3" in response.text
    assert server.request_ok("GET", ROOT.replace("globals", "3") + "/values") == {}


@pytest.mark.parametrize(
    "value", ["a b", "\u2603", "%", "a?b", "#", "..", "resources", "etags", "x" * 128, "\U0001f600" * 128]
)
def test_level_values_may_be_any_text(server: Api, value: str) -> None:
    url = f"/environments/5/cluster/{quote(value, safe='')}/resources/globals/values"
    server.request_ok("PUT", url, {"v": value})
    assert server.request_ok("GET", url) == {"v": value}
    assert server.request_ok("GET", "/environments/5/hierarchy_levels/cluster")["values"] == [value]


def test_levels_must_be_a_prefix_of_the_hierarchy(server: Api) -> None:
    for levels in ("nodes/n1", "nodes/n1/cluster/c1", "cluster/c1/nodes/n1/rack/r1", "x/y", "cluster/c1/cluster/c1"):
        for method, json_body in (("GET", ...), ("PUT", {})):
            response = server(method, f"/environments/5/{levels}/resources/globals/values", json_body)
            assert response.status_code == 404
            assert "level" in response.text
        assert server.get(f"/environments/5/{levels}/etags").status_code == 404
    assert server.get(f"/environments/5/cluster/{'x' * 129}/resources/globals/values").status_code == 400
    assert server.get("/environments/5/cluster/a%2Fb/resources/globals/values").status_code == 404


def test_put_replaces_the_document_and_preserves_key_order(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    text = '{"z":1,"a":{"y":[],"b":1.0},"":-0.0,"big":123456789012345678901234567890,"s":"\\ud800\\u2603"}'
    response = server.put(NODE + "/values", data=text, content_type="application/json")
    assert response.status_code == 204
    assert not response.data
    assert "Content-Type" not in response.headers
    assert server.get(NODE + "/values").text == text + "\n"
    assert server.get(NODE + "/values?effective").text == text + "\n"


def test_equal_documents_keep_their_own_key_order(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1, "b": 2})
    server.request_ok("PUT", CLUSTER + "/values", {"b": 2, "a": 1})
    assert server.get(NODE + "/values").text == '{"a":1,"b":2}\n'
    assert server.get(CLUSTER + "/values").text == '{"b":2,"a":1}\n'
    assert server.get(NODE + "/values").headers["ETag"] == server.get(CLUSTER + "/values").headers["ETag"]


def test_writing_an_equal_document_adds_no_version(server: Api) -> None:
    first_response = server.put(NODE + "/values", {"a": 1, "b": 2})
    second_response = server.put(NODE + "/values", {"b": 2, "a": 1})
    assert second_response.status_code == 204
    assert second_response.headers["ETag"] == first_response.headers["ETag"]
    assert second_response.headers["X-Configdb-Version"] == "1"
    assert server.get(NODE + "/values").text == '{"a":1,"b":2}\n'
    assert len(server.request_ok("GET", NODE + "/values/history")) == 1
    third_response = server.put(NODE + "/values", {"a": 1.0, "b": 2})
    assert third_response.headers["X-Configdb-Version"] == "2"


def test_unwritten_document_is_empty_and_has_an_etag(server: Api) -> None:
    for suffix in ("/values", "/overrides", "/values?effective"):
        response = server.get(NODE + suffix)
        assert (response.json, response.headers["ETag"]) == ({}, f'"{EMPTY_DIGEST}"')
    assert server.get(NODE + "/values").headers["X-Configdb-Version"] == "0"


@pytest.mark.parametrize("value", [[], [["k", "v"]], "x", "", 1, True, None, 1.5])
def test_document_must_be_an_object(server: Api, value: Any) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    for kind in ("values", "overrides"):
        response = server.put(f"{NODE}/{kind}", value)
        assert response.status_code == 422
        assert "object" in response.text
    assert server.request_ok("GET", NODE + "/values?effective") == {"a": 1}


def test_nul_is_rejected(server: Api) -> None:
    for document in ({"a": "x\0"}, {"\0": 1}, {"a": [{"b\\\0": 1}]}):
        assert server.put(NODE + "/values", document).status_code == 422
    server.request_ok("PUT", NODE + "/values", {"a": "\\u0000"})
    assert server.request_ok("GET", NODE + "/values") == {"a": "\\u0000"}


def test_write_is_rejected_unless_its_precondition_holds(server: Api) -> None:
    url = NODE + "/values"
    assert server.put(url, {"a": 1}, headers={"If-Match": "*"}).status_code == 412
    assert server.put(url, {"a": 1}, headers={"If-Match": '"x"'}).status_code == 412
    first_write = server.put(url, {"a": 1}, headers={"If-None-Match": "*"})
    assert first_write.status_code == 204
    second_write = server.put(url, {"a": 2}, headers={"If-None-Match": "*"})
    assert (second_write.status_code, second_write.headers["ETag"]) == (412, first_write.headers["ETag"])
    assert server.put(url, {"a": 2}, headers={"If-Match": f'"{EMPTY_DIGEST}"'}).status_code == 412
    assert server.put(url, {"a": 2}, headers={"If-Match": f'"y", {first_write.headers["ETag"]}'}).status_code == 204
    assert server.put(url, {"a": 3}, headers={"If-Match": first_write.headers["ETag"]}).status_code == 412
    assert server.put(url, {"a": 3}, headers={"If-Match": "nonsense"}).status_code == 400
    assert server.request_ok("GET", url) == {"a": 2}
    overrides_url = NODE + "/overrides"
    assert server.put(overrides_url, {"a": 2}, headers={"If-Match": f'"{EMPTY_DIGEST}"'}).status_code == 204
    assert server.put(overrides_url + "/keys/set", [["a", 3]], headers={"If-Match": '"x"'}).status_code == 412


def test_writing_an_empty_document_creates_it(server: Api) -> None:
    assert server.put(NODE + "/values", {}, headers={"If-None-Match": "*"}).status_code == 204
    assert server.put(NODE + "/values", {}, headers={"If-None-Match": "*"}).status_code == 412
    assert server.put(NODE + "/values/keys/set", [["a", 1]]).status_code == 204


@pytest.mark.parametrize("suffix", ["/values", "/overrides", "/values?effective"])
def test_read_honors_if_match_and_if_none_match(server: Api, suffix: str) -> None:
    server.request_ok("PUT", CLUSTER + "/values", {"a": 1, "b": 2})
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    server.request_ok("PUT", NODE + "/overrides", {"a": 2})
    url = NODE + suffix
    etag = server.get(url).headers["ETag"]
    for value in (etag, f"W/{etag}", f'"x",{etag}', "*"):
        response = server.get(url, headers={"If-None-Match": value})
        assert (response.status_code, response.data, response.headers["ETag"]) == (304, b"", etag)
    assert server.get(url, headers={"If-None-Match": '"x"'}).status_code == 200
    assert server.get(url, headers={"If-None-Match": "x"}).status_code == 400
    assert server.get(url, headers={"If-Match": '"x"'}).status_code == 412
    assert server.get(url, headers={"If-Match": etag}).status_code == 200
    head = server("HEAD", url)
    assert (head.status_code, head.data, head.headers["ETag"]) == (200, b"", etag)


def test_key_parameter_selects_a_nested_value(server: Api) -> None:
    server.request_ok("PUT", ROOT + "/values", {"r": {"s": None}})
    server.request_ok("PUT", NODE + "/values", {"a": {"b": [10, {"c": 1}]}})
    server.request_ok("PUT", NODE + "/overrides", {"o": 1})
    assert server.request_ok("GET", NODE + "/values?key=a.b.1.c") == 1
    assert server.request_ok("GET", NODE + "/values?effective&key=r.s") is None
    assert server.request_ok("GET", NODE + "/values?effective&key=o") == 1
    assert server.request_ok("GET", NODE + "/overrides?key=o") == 1
    assert server.request_ok("GET", NODE + "/values?effective&show_lookup&key=r.s") == [None, "/"]
    for query in (
        "key=x",
        "key=a.b.9",
        "key=a.b.x",
        "key=r",
        "effective&key=a.b.0.c",
        "key=",
        "effective&show_lookup&key=x",
    ):
        assert server.get(f"{NODE}/values?{query}").status_code == 409, query


def test_contradictory_parameters_return_409(server: Api) -> None:
    assert server.get(NODE + "/values?show_lookup").status_code == 409
    assert server.get(NODE + "/values?effective&version=1").status_code == 409


@pytest.mark.parametrize("kind", ["values", "overrides"])
@pytest.mark.parametrize("level", [ROOT, NODE], ids=["root", "node"])
def test_key_operations_treat_an_unwritten_document_as_empty(server: Api, level: str, kind: str) -> None:
    """These are the requests of ``get``, ``set``, ``override``, ``del`` and ``rm_override`` in tuning-box's client."""
    url = f"{level}/{kind}"
    assert server.request_ok("GET", f"{level}/values?effective=True") == {}
    assert server.get(f"{level}/values?effective=True&key=a").status_code == 409
    for operation, path in (("delete", ["a"]), ("get", ["a"]), ("set", ["a", "b", 1])):
        assert server.patch(f"{url}/keys/{operation}", [path]).status_code == 409
    assert server.request_ok("GET", "/environments/5/hierarchy_levels/nodes")["values"] == [], "nothing is left behind"
    assert server.patch(f"{url}/keys/set", [["a", 1]]).status_code == 204
    assert server.request_ok("GET", url) == {"a": 1}


def test_keys_in_a_document_can_be_set_deleted_and_read(server: Api) -> None:
    url = NODE + "/values/keys/"
    server.request_ok("PUT", NODE + "/values", {"a": {"b": 1}})
    assert server.put(url + "set", [["a", "c", [1, 2]], ["d", None]]).status_code == 204
    assert server.patch(url + "delete", [["a", "b"], ["a", "c", "0"]]).status_code == 204
    response = server.put(url + "get", [["a"], ["d"]])
    assert (response.status_code, response.json) == (200, [{"c": [2]}, None])
    assert server.request_ok("GET", NODE + "/values") == {"a": {"c": [2]}, "d": None}
    for operation, body, status in (
        ("set", [["x", "y", 1]], 409),
        ("set", [["a"]], 409),
        ("set", [["a", "c", "x", 1]], 409),
        ("delete", [["x"]], 409),
        ("get", [["x"]], 409),
        ("set", {"a": 1}, 422),
        ("set", ["a"], 422),
        ("set", [["a", "\0"]], 422),
    ):
        assert server.put(url + operation, body).status_code == status, body
    assert server.get(url + "get").status_code == 405
    assert server.put(url + "erase", []).status_code == 404
    assert server.put(NODE + "/overrides/keys/set", [["o", 1]]).status_code == 204
    assert server.request_ok("GET", NODE + "/overrides") == {"o": 1}


def test_key_operations_respect_the_depth_and_size_limits(make_server: Any) -> None:
    api: Api = make_server(limits=ServerLimits(max_body_bytes=2000))
    api.create_sample_environment()
    api.request_ok("PUT", ROOT + "/values", {"a": "x" * 1000})
    assert api.put(ROOT + "/values/keys/set", [["b", "x" * 1500]]).status_code == 413
    nested_list: Any = 1
    for _ in range(190):
        nested_list = [nested_list]
    api.request_ok("PUT", ROOT + "/values", {"a": nested_list})
    path = ["a", *([0] * 190)]
    assert api.put(ROOT + "/values/keys/set", [[*path, nested_list]]).status_code == 422
    assert api.request_ok("GET", ROOT + "/values") == {"a": nested_list}


def test_body_must_be_strict_utf8_json(server: Api) -> None:
    for text in ("NaN", "Infinity", "1e400", "[", "", "'x'", "\ufeff", "1 2", "[" * 100_000, '{"a":"\t"}', "9" * 5000):
        response = server.put(NODE + "/values", data=f'{{"a":{text}}}'.encode(), content_type="application/json")
        assert response.status_code == 400, text[:20]
    for body in (b'{"a":"\xe9"}', '{"a":1}'.encode("utf-16"), b"\xff"):
        assert server.put(NODE + "/values", data=body, content_type="application/json").status_code == 400
    for body in (b'\xef\xbb\xbf{"a":1}', b' {"a": 1}\r\n'):
        server.request_ok("PUT", NODE + "/values", data=body, content_type="application/json; charset=utf-8")
        assert server.request_ok("GET", NODE + "/values") == {"a": 1}


def test_large_document_round_trips(server: Api) -> None:
    document = {f"key-{number}": {"text": "x" * 200, "list": list(range(40))} for number in range(600)}
    server.request_ok("PUT", NODE + "/values", document)
    assert json.loads(server.get(NODE + "/values?effective").text) == document

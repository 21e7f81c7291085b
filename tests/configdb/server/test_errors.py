"""Every error has the fields ``msg``, ``message`` and ``status``, and an accurate message."""

import io
from collections.abc import Callable
from typing import Any

import pytest
from werkzeug.test import EnvironBuilder, TestResponse, run_wsgi_app

from configdb_sync import __version__
from configdb_sync.configdb.server import documents
from configdb_sync.configdb.server.messages import ServerLimits
from configdb_sync.infrastructure.web.access import TokenAccess
from tests.configdb.server.helpers import assert_error
from tests.support.configdb_server import NODE, ROOT, Api

VALUES = NODE + "/values"
JSON = "application/json"


ERROR_CASES: list[tuple[str, str, dict[str, Any], int, str]] = [
    ("GET", "/nowhere", {}, 404, "URL"),
    ("GET", "/components/", {}, 404, "URL"),
    ("GET", "/components//1", {}, 404, "URL"),
    ("GET", "/components/abc", {}, 404, "URL"),
    ("GET", "/components/-1", {}, 404, "URL"),
    ("GET", "/environments/abc", {}, 404, "URL"),
    ("GET", "/environments/5/", {}, 404, "URL"),
    ("GET", "/environments//5", {}, 404, "URL"),
    ("GET", "/environments/5/resources//values", {}, 404, "URL"),
    ("GET", "/environments/5/nodes/1/values", {}, 404, "URL"),
    ("GET", "/components/\u0663", {}, 404, "URL"),
    ("GET", "/components/7", {}, 404, "component 7"),
    ("GET", "/resource_definitions/7", {}, 404, "resource definition 7"),
    ("GET", "/environments/7", {}, 404, "environment 7"),
    ("GET", "/environments/7/resources/globals/values", {}, 404, "environment 7"),
    ("GET", "/environments/7/overrides", {}, 404, "environment 7"),
    ("GET", "/environments/5/resources/nope/values", {}, 404, "'nope'"),
    ("GET", "/environments/5/nodes/1/resources/globals/values", {}, 404, "'nodes', expected 'cluster'"),
    ("GET", "/environments/5/hierarchy_levels/rack", {}, 404, "'rack'"),
    ("GET", VALUES + "?version=3", {}, 404, "version"),
    ("PUT", VALUES + "/keys/set", {"json": [["a", "b", 1]]}, 409, "key 'a'"),
    ("POST", VALUES, {"json": {}}, 405, "PUT"),
    ("DELETE", VALUES, {}, 405, "PUT"),
    ("OPTIONS", "/components", {}, 405, "POST"),
    ("PATCH", "/components", {"json": {}}, 405, "POST"),
    ("POST", VALUES + "/keys/set", {"json": []}, 405, "PATCH"),
    ("BREW", "/components", {}, 405, "POST"),
    ("PUT", "/environments/5/overrides", {"json": {}}, 405, "GET"),
    ("POST", "/environments/5/etags", {"json": {}}, 405, "GET"),
    ("PUT", VALUES, {}, 415, "application/json"),
    ("PUT", VALUES, {"data": b"{}"}, 415, "missing"),
    ("PUT", VALUES, {"data": b"{}", "content_type": "text/plain"}, 415, "text/plain"),
    ("PUT", VALUES, {"data": {"a": "b"}}, 415, "x-www-form-urlencoded"),
    ("PUT", VALUES, {"data": b"a: 1", "content_type": "application/yaml"}, 415, "yaml"),
    ("PUT", VALUES, {"json": {}, "headers": {"Content-Encoding": "gzip"}}, 415, "gzip"),
    ("PUT", VALUES, {"data": b"", "content_type": JSON}, 400, "empty"),
    ("PUT", VALUES, {"data": b"{", "content_type": JSON}, 400, "JSON"),
    ("PUT", VALUES, {"data": b'{"a":NaN}', "content_type": JSON}, 400, "NaN"),
    ("PUT", VALUES, {"data": b'{"a":"\xff"}', "content_type": JSON}, 400, "byte 7"),
    ("PUT", VALUES, {"data": b"[" * 300 + b"]" * 300, "content_type": JSON}, 400, "deep"),
    ("PUT", VALUES, {"json": []}, 422, "an array"),
    ("PUT", VALUES, {"json": "secret"}, 422, "a string"),
    ("PUT", VALUES, {"json": 1}, 422, "a number"),
    ("PUT", VALUES, {"json": True}, 422, "a boolean"),
    ("PUT", VALUES, {"json": {"a": "\0"}}, 422, "NUL"),
    ("PUT", VALUES, {"json": {"a": "x" * 3000}}, 413, "2000 bytes"),
    ("PUT", VALUES, {"json": {}, "headers": {"If-Match": "x"}}, 400, "If-Match"),
    ("PUT", VALUES, {"json": {}, "headers": {"If-Match": '"x"'}}, 412, "values"),
    ("PUT", VALUES, {"json": {}, "headers": {"X-Configdb-Run": "%"}}, 400, "X-Configdb-Run"),
    ("GET", VALUES + "?key=a", {}, 409, "'a'"),
    ("GET", VALUES + "?show_lookup", {}, 409, "effective"),
    ("GET", f"/environments/5/cluster/{'x' * 129}/etags", {}, 400, "129"),
    ("POST", "/components", {"json": {"name": "fuel"}}, 409, "'fuel'"),
    ("POST", "/environments", {"json": {"id": 5, "components": [], "hierarchy_levels": []}}, 409, "environment 5"),
    ("POST", "/environments", {"json": {"components": [9], "hierarchy_levels": []}}, 404, "component 9"),
    ("POST", "/environments", {"json": {"hierarchy_levels": []}}, 422, "components"),
]


@pytest.fixture
def backend() -> str:
    return "sqlite"


@pytest.fixture
def limited_server(make_server: Callable[..., Api]) -> Api:
    api = make_server(limits=ServerLimits(max_body_bytes=2000))
    api.create_sample_environment()
    return api


@pytest.mark.parametrize(("method", "path", "options", "status", "fragment"), ERROR_CASES)
def test_invalid_request_gets_the_expected_status_and_message(
    limited_server: Api, method: str, path: str, options: dict[str, Any], status: int, fragment: str
) -> None:
    body = assert_error(limited_server(method, path, **options), status)
    assert fragment in body["message"]
    assert "secret" not in body["message"]


def test_405_lists_the_allowed_methods(limited_server: Api) -> None:
    assert limited_server.delete(VALUES).headers["Allow"] == "GET, HEAD, PUT"
    assert limited_server.delete("/components").headers["Allow"] == "GET, HEAD, POST"
    assert limited_server.get(VALUES + "/keys/set").headers["Allow"] == "PATCH, PUT"


def send_wsgi_request(api: Api, **environ: Any) -> TestResponse:
    """Call the application with a JSON PUT request whose WSGI variables are replaced by ``environ``."""
    full_environ = EnvironBuilder(method="PUT", path=VALUES, content_type=JSON).get_environ()
    full_environ.update(environ)
    body, status, headers = run_wsgi_app(api.application, full_environ)
    return TestResponse(body, status, headers, request=None)


def test_oversized_bodies_are_rejected(limited_server: Api) -> None:
    assert_error(send_wsgi_request(limited_server, CONTENT_LENGTH="3000", **{"wsgi.input": io.BytesIO(b"{}")}), 413)
    # A chunked body has no Content-Length.
    chunked_environ = {"wsgi.input": io.BytesIO(b" " * 3000), "CONTENT_LENGTH": ""}
    assert_error(send_wsgi_request(limited_server, HTTP_TRANSFER_ENCODING="chunked", **chunked_environ), 413)
    chunked_environ["wsgi.input"] = io.BytesIO(b'{"a":1}')
    assert send_wsgi_request(limited_server, HTTP_TRANSFER_ENCODING="chunked", **chunked_environ).status_code == 204


@pytest.mark.parametrize("path", ["/components/\xff", "/environments/5/cluster/\xed\xa0\x80/etags", "/\0"])
def test_invalid_utf8_or_nul_in_path_returns_400(limited_server: Api, path: str) -> None:
    assert_error(send_wsgi_request(limited_server, REQUEST_METHOD="GET", PATH_INFO=path), 400)


def test_internal_error_does_not_leak_its_message(limited_server: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object) -> None:
        raise RuntimeError("the secret")

    monkeypatch.setattr(documents, "check_levels", fail)
    body = assert_error(limited_server.get("/environments/5/etags"), 500)
    assert "secret" not in body["message"]


def test_authentication_precedes_routing(make_server: Callable[..., Api]) -> None:
    api = make_server(access=TokenAccess("t" * 20))
    for path in ("/components", "/nowhere", ROOT, "/components/%00"):
        response = api.get(path)
        assert assert_error(response, 401)
        assert response.headers["WWW-Authenticate"].startswith("Bearer")


def test_every_response_has_the_product_header(limited_server: Api) -> None:
    for method, path in (
        ("GET", "/components"),
        ("HEAD", "/components"),
        ("GET", VALUES),
        ("DELETE", "/environments/5"),
    ):
        assert limited_server(method, path).headers["Server-Product"] == f"configdb-sync/{__version__}"


def test_json_media_type_variants_are_accepted(limited_server: Api) -> None:
    for media_type in ("application/json", "application/merge-patch+json", "Application/JSON; charset=utf-8"):
        assert limited_server.put(VALUES, data=b"{}", content_type=media_type).status_code == 204


def test_application_can_be_mounted_under_a_prefix(limited_server: Api) -> None:
    response = send_wsgi_request(
        limited_server, REQUEST_METHOD="GET", SCRIPT_NAME="/api/v1/config", PATH_INFO="/components"
    )
    assert response.status_code == 200

"""When ConfigDB is unavailable or sends invalid responses, lookups use cached data or fail clearly."""

import json
import re
import socket
from pathlib import Path
from typing import Any

import pytest

from tests.basics.hiera.ruby_oracle import encode_ruby_value
from tests.hiera_backend.backend import Driver, start_driver, write_private_file
from tests.hiera_backend.lookup_node import EXPECTED_DATA, LEVELS, LookupNode
from tests.hiera_backend.servers import Server
from tests.peers import scripted_http
from tests.peers.scripted_http import Script, build_response

SERVER_HEADERS = {"Server_Product": "configdb-sync/0.1.0"}
DIGEST = "5" * 64
VALID_RESPONSES: list[Script] = [
    build_response(
        200,
        json.dumps([{"id": 1, "name": "c", "resource_definitions": [{"id": 7, "name": "astute"}]}]),
        **SERVER_HEADERS,
    ),
    build_response(
        200,
        json.dumps({"7": {"values": DIGEST, "overrides": DIGEST, "effective": DIGEST}}),
        ETag='"e"',
        **SERVER_HEADERS,
    ),
    build_response(200, '{"debug": true}', ETag=f'"{DIGEST}"', **SERVER_HEADERS),
]


def send_truncated_body(connection: socket.socket) -> None:
    connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 500\r\n\r\n[")
    connection.close()


def send_endless_body(connection: socket.socket) -> None:
    connection.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
    while True:
        connection.sendall(b"1000\r\n" + b"[" * 4096 + b"\r\n")


def send_endless_headers(connection: socket.socket) -> None:
    connection.sendall(b"HTTP/1.1 200 OK\r\n")
    while True:
        connection.sendall(b"X-Long: " + b"x" * 4096 + b"\r\n")


def send_nothing(connection: socket.socket) -> None:
    # Wait until the client disconnects.
    connection.settimeout(120)
    while connection.recv(4096):
        pass


INVALID_RESPONSES: dict[str, tuple[Script, str]] = {
    "500": (build_response(500, "CANARY"), "HTTP 500"),
    "503 as HTML": (build_response(503, "<html>CANARY</html>", "text/html"), "HTTP 503"),
    "HTML": (build_response(200, "<html>CANARY</html>", "text/html"), "invalid JSON"),
    "empty": (build_response(200, ""), "invalid JSON"),
    "204": (build_response(204), "HTTP 204"),
    "unconditional 304": (build_response(304), "HTTP 304"),
    "401": (build_response(401, "{}"), "rejected the credentials (HTTP 401)"),
    "403": (build_response(403, "{}"), "rejected the credentials (HTTP 403)"),
    "404": (build_response(404, "{}"), "/components was not found"),
    "302": (build_response(302, "", Location="http://127.0.0.1:9/CANARY"), "302, but redirects"),
    "308": (build_response(308, "", Location="https://evil.example/CANARY"), "308, but redirects"),
    "string": (build_response(200, '"CANARY"'), "JSON"),
    "object": (build_response(200, '{"CANARY": 1}'), "not an array"),
    "invalid UTF-8": (build_response(200, b'["\xff"]'), "invalid UTF-8"),
    "NaN": (build_response(200, "[NaN]"), "invalid JSON"),
    "deep nesting": (build_response(200, "[" * 300 + "]" * 300), "invalid JSON"),
    "large": (build_response(200, json.dumps(["x" * 2000])), "more than 1000 bytes"),
    "huge length": (b"HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n" + b"[" * 2000, "more than 1000"),
    "endless body": (send_endless_body, "more than 1000 bytes"),
    "endless headers": (send_endless_headers, "ConfigDB"),
    "truncated": (send_truncated_body, "truncated"),
    "reset": (scripted_http.reset, "request to ConfigDB failed"),
    "garbage": (b"\0\1\2\r\n\r\n", "request to ConfigDB failed"),
    "no response": (send_nothing, "timed out"),
    "slow response": (scripted_http.drip(b"HTTP/1.1 200 OK\r\n" + b"X: y\r\n" * 500, 0.02), "timed out"),
    "gzip": (build_response(200, b"\x1f\x8b" + b"\0" * 20, Content_Encoding="gzip"), "ConfigDB"),
}


def create_node(ruby: Driver, directory: Path, url: str, **values: Any) -> LookupNode:
    token = write_private_file(directory / "token", "CANARY-token\n")
    defaults = {"auth": "token", "token_file": str(token), "max_bytes": 1000, "timeout": 60, "time_limit": 60}
    return LookupNode(ruby, directory, url=url, **(defaults | values))


@pytest.mark.parametrize("response_name", INVALID_RESPONSES)
def test_invalid_response_raises_a_clear_error(ruby: Driver, tmp_path: Path, response_name: str) -> None:
    script, reason = INVALID_RESPONSES[response_name]
    # Only a timeout ends these responses. In the other cases it must not come first, however busy the machine is.
    is_endless = response_name in {"endless headers", "no response", "slow response"}
    limits = {"timeout": 1, "time_limit": 1} if is_endless else {}
    with scripted_http.run_server(script) as server:
        response = create_node(ruby, tmp_path, server.url, **limits).look_up()
    assert response["error"] == "UnavailableError", response
    assert reason in response["message"]
    assert "CANARY" not in json.dumps(response)
    assert len(response["message"]) < 300


@pytest.mark.parametrize(
    "body",
    [
        '[{"CANARY": 1}, 5]',
        '[{"id": 1, "resource_definitions": [{"name": "CANARY", "id": "x"}]}]',
        '[{"id": 1, "resource_definitions": 7}]',
        '[{"json_class": "Object"}]',
    ],
)
def test_invalid_components_are_rejected(ruby: Driver, tmp_path: Path, body: str) -> None:
    with scripted_http.run_server(build_response(200, body), build_response(200, '{"components": [1]}')) as server:
        response = create_node(ruby, tmp_path, server.url).look_up()
    assert response["error"] == "UnavailableError"
    assert "invalid components" in response["message"]
    assert "CANARY" not in response["message"]


@pytest.mark.parametrize("body", ['{"7": 5}', '{"7": {}}', '{"7": {"effective": 5}}', "[]"])
def test_invalid_digests_are_rejected(ruby: Driver, tmp_path: Path, body: str) -> None:
    with scripted_http.run_server(VALID_RESPONSES[0], build_response(200, body, **SERVER_HEADERS)) as server:
        response = create_node(ruby, tmp_path, server.url).look_up()
    assert response["error"] == "UnavailableError"
    assert "ConfigDB returned" in response["message"]


@pytest.mark.parametrize("response_name", ["500", "401", "302", "HTML", "large", "truncated", "reset"])
def test_cached_data_is_used_after_an_invalid_response(ruby: Driver, tmp_path: Path, response_name: str) -> None:
    script, reason = INVALID_RESPONSES[response_name]
    with scripted_http.run_server(*VALID_RESPONSES, script) as server:
        node = create_node(ruby, tmp_path, server.url)
        data = node.get_data(levels=["astute"])
        assert data == [encode_ruby_value({"debug": True})]
        assert b"x-auth-token: canary-token" in server.requests[0].lower()

        node.start_new_run()
        response = node.look_up(elapsed=400, levels=["astute"])
        assert response["ok"] == data, response
        (warning,) = response["warnings"]
        assert reason in warning
        assert "using cached data for nodes/1" in warning
        assert "CANARY" not in warning

        # Even a new process sends no request until the retry interval has passed.
        request_count = len(server.requests)
        node.start_new_run()
        assert node.look_up(elapsed=430, levels=["astute"])["ok"] == data
        assert len(server.requests) == request_count
        node.look_up(elapsed=480, levels=["astute"])
        assert len(server.requests) > request_count


@pytest.fixture
def node_in_outage(server: Server, ruby: Driver, tmp_path: Path) -> LookupNode:
    """A node whose ConfigDB became unavailable after the first run."""
    node = LookupNode(ruby, tmp_path / "node", url=server.url)
    assert node.get_data() == EXPECTED_DATA
    server.is_unavailable = True
    return node


def test_outage_within_the_ttl_causes_no_warning(node_in_outage: LookupNode, server: Server) -> None:
    node_in_outage.start_new_run()
    assert node_in_outage.get_data(elapsed=200) == EXPECTED_DATA


def test_cached_data_is_used_until_the_outage_ends(node_in_outage: LookupNode, server: Server) -> None:
    node_in_outage.start_new_run()
    for elapsed in (400, 4000, 400_000):
        response = node_in_outage.look_up(elapsed=elapsed)
        assert response["ok"] == EXPECTED_DATA
    server.is_unavailable = False
    server.put("astute", {"debug": True}, "overrides")
    assert node_in_outage.look_up(elapsed=400_100)["ok"][-1] != EXPECTED_DATA[-1]


def test_cache_of_a_newer_version_is_left_alone(node_in_outage: LookupNode, server: Server) -> None:
    entries = {path: json.loads(path.read_text()) for path in node_in_outage.directory.rglob("*.json")}
    assert {entry.pop("version") for entry in entries.values()} == {1}
    # A change of these fields needs a new Cache::FORMAT_VERSION.
    assert {" ".join(sorted(entry)) for entry in entries.values()} == {
        "checked_at components_etag digests digests_etag ids",
        "checked_at data etag name",
    }
    for path in entries:
        path.write_text('{"version":2}')
    server.is_unavailable = False
    node_in_outage.start_new_run()
    response = node_in_outage.look_up()
    assert response["ok"] == EXPECTED_DATA
    assert "newer version" in response["warnings"][0]
    assert {path.read_text() for path in entries} == {'{"version":2}'}


def test_each_request_has_a_url_that_no_cache_knows(ruby: Driver, tmp_path: Path) -> None:
    with scripted_http.run_server(*VALID_RESPONSES) as server:
        LookupNode(ruby, tmp_path / "node", url=server.url).get_data(levels=["astute"])
    assert len({re.findall(rb"[?&]_=(\w+) HTTP", request)[0] for request in server.requests}) == len(VALID_RESPONSES)
    assert all(b"Cache-Control: no-cache" in request for request in server.requests)


def test_outage_is_an_error_if_configured(server: Server, ruby: Driver, tmp_path: Path) -> None:
    node = LookupNode(ruby, tmp_path / "node", url=server.url, when_unavailable="error")
    node.get_data()
    server.is_unavailable = True
    assert node.get_data(elapsed=200) == EXPECTED_DATA
    for _ in range(2):
        response = node.look_up(elapsed=400)
        assert response["error"] == "UnavailableError"
        assert "503" in response["message"]
    server.is_unavailable = False
    assert node.get_data(elapsed=400) == EXPECTED_DATA


def test_uncached_document_is_an_error_during_an_outage(server: Server, ruby: Driver, tmp_path: Path) -> None:
    node = LookupNode(ruby, tmp_path / "node", url=server.url)
    node.get_data(levels=["astute"])
    server.is_unavailable = True
    response = node.look_up(elapsed=400, levels=["globals"])
    assert response["error"] == "UnavailableError"
    assert "globals is not cached" in response["message"]
    assert node.look_up(elapsed=400, levels=["astute"])["ok"] == EXPECTED_DATA[-1:]


def test_first_run_without_configdb_is_an_error(ruby: Driver, tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    response = create_node(ruby, tmp_path, f"http://127.0.0.1:{port}").look_up(levels=LEVELS)
    assert response["error"] == "UnavailableError"
    assert f"ECONNREFUSED (127.0.0.1:{port})" in response["message"]


def test_unknown_environment_is_an_error_that_shows_the_requested_path(
    server: Server, ruby: Driver, tmp_path: Path
) -> None:
    response = LookupNode(ruby, tmp_path, url=server.url, environment=9).look_up()
    assert response["error"] == "UnavailableError"
    assert "/environments/9/nodes/1/etags was not found" in response["message"]


@pytest.mark.slow
def test_proxy_environment_variable_is_ignored(server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:9")
    with start_driver() as ruby:
        assert LookupNode(ruby, tmp_path, url=server.url).get_data() == EXPECTED_DATA

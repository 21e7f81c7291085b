"""With a faulty server on a real socket, the client never misreads data, hangs or leaks its token."""

import contextlib
import socket
import tempfile
import threading
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connect import connect
from configdb_sync.errors import (
    AccessError,
    ConfigDBError,
    ConflictError,
    ConnectionLostError,
    NotFoundError,
    RequestRejectedError,
    UnavailableError,
    UnexpectedResponseError,
)
from configdb_sync.infrastructure.http.session import RetryPolicy
from configdb_sync.infrastructure.http.transport import TransferLimits
from tests.configdb.client.support import NODE, fake_timing
from tests.peers import scripted_http
from tests.peers.scripted_http import Script, ScriptedServer, build_response
from tests.support.waiting import wait_until

TOKEN = "CANARY-token-7f3"
LIMITS = TransferLimits(connect=30, read=30, total=60, max_response_bytes=100_000)
SHORT_DEADLINE = replace(LIMITS, read=0.5, total=0.3)
PATH = "/environments/5/nodes/46/resources/1/values"


@contextlib.contextmanager
def connect_to_fake_server(
    *scripts: Script, limits: TransferLimits = LIMITS, attempts: int = 3
) -> Iterator[tuple[ScriptedServer, ConfigDBClient]]:
    policy = RetryPolicy(attempts=attempts)
    with scripted_http.run_server(*scripts) as server, tempfile.NamedTemporaryFile("w") as token_file:
        token_file.write(TOKEN)
        token_file.flush()
        options: dict[str, Any] = {"limits": limits, "policy": policy, "timing": fake_timing()}
        with connect(server.url, token_file=Path(token_file.name), **options) as client:
            yield server, client


@pytest.mark.parametrize("status", [200, 404, 500])
def test_html_response_is_an_error_whatever_its_status(status: int) -> None:
    with connect_to_fake_server(build_response(status, "<html>login</html>", "text/html")) as (_, client):
        with pytest.raises(UnavailableError if status == 500 else UnexpectedResponseError, match=f"returned {status}"):
            client.get_environment(5)
        with pytest.raises(ConfigDBError):
            client.get_values(5, NODE, 1)


@pytest.mark.parametrize(
    "body",
    [
        '{"message": "Internal Server Error", "status": 500}',
        '{"error": {"code": 401, "title": "Unauthorized", "message": "no"}}',
        "null",
        "[]",
        '"x"',
        "{",
        '{"a": NaN}',
        "",
        "[" * 100_000,
        '{"a": 1}trailing',
        b"\xff\xfe",
    ],
    ids=lambda body: repr(body[:20]),
)
def test_success_status_without_a_document_is_rejected(body: str | bytes) -> None:
    with (
        connect_to_fake_server(build_response(200, body)) as (_, client),
        pytest.raises(UnexpectedResponseError, match="returned 200, but"),
    ):
        client.get_values(5, NODE, 1)


@pytest.mark.parametrize(
    "body",
    [
        '{"id": 6, "components": [], "hierarchy_levels": []}',
        '{"id": 5, "components": ["1"], "hierarchy_levels": []}',
        '{"id": true, "components": [], "hierarchy_levels": []}',
        '{"id": 5, "components": [], "hierarchy_levels": [null]}',
        "{}",
        "[]",
    ],
)
def test_malformed_environment_is_rejected(body: str) -> None:
    with connect_to_fake_server(build_response(200, body)) as (_, client), pytest.raises(UnexpectedResponseError):
        client.get_environment(5)


@pytest.mark.parametrize("body", ["{}", "[1]", '[{"id": 1}]', '[{"id": 1, "name": "x", "resource_definitions": [{}]}]'])
def test_malformed_components_are_rejected(body: str) -> None:
    with connect_to_fake_server(build_response(200, body)) as (_, client), pytest.raises(UnexpectedResponseError):
        client.list_components()


def test_truncated_body_is_requested_again() -> None:
    truncated_response = build_response(200, '{"a": 1, "b": 2}')[:-5]

    def send_and_close(connection: socket.socket) -> None:
        connection.sendall(truncated_response)
        connection.close()

    with connect_to_fake_server(send_and_close, build_response(200, '{"a": 1}')) as (server, client):
        assert client.get_values(5, NODE, 1) == {"a": 1}
        assert server.request_lines == [f"GET {PATH}"] * 2


def test_truncated_body_without_content_length_is_rejected() -> None:
    def send_and_close(connection: socket.socket) -> None:
        connection.sendall(b'HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n{"a": 1, "b"')
        connection.close()

    with (
        connect_to_fake_server(send_and_close) as (_, client),
        pytest.raises(UnexpectedResponseError, match="not valid JSON"),
    ):
        client.get_values(5, NODE, 1)


@pytest.mark.parametrize("part", ["head", "body"])
def test_slow_response_hits_the_total_timeout(part: str) -> None:
    """Each byte arrives within the read timeout, so only the total timeout can end the request."""
    response = build_response(200, '{"a": "' + "x" * 400 + '"}')
    stop = threading.Event()
    head, separator, _ = response.partition(b"\r\n\r\n")
    slow_part_start = 0 if part == "head" else len(head + separator)

    def send_slowly(connection: socket.socket) -> None:
        connection.sendall(response[:slow_part_start])
        for byte in response[slow_part_start:]:
            connection.sendall(bytes([byte]))
            if stop.wait(0.05):
                return

    with connect_to_fake_server(send_slowly, limits=SHORT_DEADLINE, attempts=2) as (server, client):
        try:
            with pytest.raises(ConnectionLostError, match="timed out"):
                client.get_values(5, NODE, 1)
        finally:
            stop.set()
        wait_until(lambda: len(server.requests) >= 2)
        assert len(server.requests) == 2


def test_silent_server_hits_the_read_timeout() -> None:
    stop = threading.Event()

    def stay_silent(_connection: socket.socket) -> None:
        stop.wait(120)

    with connect_to_fake_server(stay_silent, limits=replace(LIMITS, read=0.1), attempts=1) as (_, client):
        try:
            with pytest.raises(ConnectionLostError, match="timed out"):
                client.list_components()
        finally:
            stop.set()


@contextlib.contextmanager
def serve_with_delayed_read(delay: float) -> Iterator[tuple[int, list[int]]]:
    """Serve one request after ``delay`` seconds. Yield the port and a list that receives the request's size."""
    stop = threading.Event()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(60)
        request_sizes: list[int] = []

        def serve() -> None:
            connection, _ = listener.accept()
            with connection, contextlib.suppress(OSError):
                stop.wait(delay)
                connection.settimeout(60)
                received_bytes = 0
                while not stop.is_set() and received_bytes < 20_000_000:
                    received_bytes += len(connection.recv(1 << 20))
                request_sizes.append(received_bytes)
                connection.sendall(b"HTTP/1.1 204 X\r\nContent-Length: 0\r\n\r\n")

        thread = threading.Thread(target=serve)
        thread.start()
        try:
            yield listener.getsockname()[1], request_sizes
        finally:
            stop.set()
            thread.join(60)


def test_upload_may_take_longer_than_the_connect_timeout() -> None:
    limits = TransferLimits(connect=0.2, read=60, total=120)
    document = b'{"a": "' + b"x" * 20_000_000 + b'"}'
    with serve_with_delayed_read(0.4) as (port, request_sizes):
        policy = RetryPolicy(attempts=1)
        with connect(f"http://127.0.0.1:{port}", limits=limits, policy=policy, timing=fake_timing()) as client:
            client.put_values(5, NODE, 1, document)
        assert request_sizes[0] >= 20_000_000


def test_server_that_never_reads_hits_the_total_timeout() -> None:
    limits = TransferLimits(connect=0.2, read=0.1, total=0.3)
    document = b'{"a": "' + b"x" * 20_000_000 + b'"}'
    with serve_with_delayed_read(120) as (port, _):
        policy = RetryPolicy(attempts=1)
        with (
            connect(f"http://127.0.0.1:{port}", limits=limits, policy=policy, timing=fake_timing()) as client,
            pytest.raises(ConnectionLostError),
        ):
            client.put_values(5, NODE, 1, document)


def test_oversized_response_is_rejected() -> None:
    with (
        connect_to_fake_server(build_response(200, '{"a": "' + "x" * 200_000 + '"}')) as (_, client),
        pytest.raises(UnexpectedResponseError, match="larger than 100000 bytes"),
    ):
        client.get_values(5, NODE, 1)


def test_unrequested_encoding_is_rejected() -> None:
    """A small compressed body could expand beyond the size limit."""
    with (
        connect_to_fake_server(build_response(200, b"\x1f\x8b", Content_Encoding="gzip")) as (_, client),
        pytest.raises(UnexpectedResponseError, match="encoding"),
    ):
        client.get_values(5, NODE, 1)


def test_connection_reset_after_a_successful_write_is_not_an_error() -> None:
    """The client reads the document back to learn the outcome."""
    with connect_to_fake_server(scripted_http.reset, build_response(200, '{"a": 1}')) as (server, client):
        client.put_values(5, NODE, 1, {"a": 1})
        assert server.request_lines == [f"PUT {PATH}", f"GET {PATH}"]


def test_write_is_retried_if_the_connection_was_reset_before_it_took_effect() -> None:
    """The read shows that the write did not take effect."""
    with connect_to_fake_server(scripted_http.reset, build_response(200, '{"a": 0}'), build_response(204)) as (
        server,
        client,
    ):
        client.put_values(5, NODE, 1, {"a": 1})
        assert server.request_lines == [f"PUT {PATH}", f"GET {PATH}", f"PUT {PATH}"]


def test_document_is_read_back_after_a_gateway_timeout() -> None:
    """A 504 can arrive after the write has succeeded."""
    with connect_to_fake_server(build_response(504, "<html>", "text/html"), build_response(200, '{"a": 1}')) as (
        server,
        client,
    ):
        client.put_values(5, NODE, 1, b'{"a":1}')
        assert server.request_lines == [f"PUT {PATH}", f"GET {PATH}"]


def test_connection_reset_after_creating_a_component_creates_no_duplicate() -> None:
    components_body = '[{"id": 3, "name": "c", "resource_definitions": []}]'
    with connect_to_fake_server(scripted_http.reset, build_response(200, components_body)) as (server, client):
        assert client.create_component("c", []).id == 3
        assert server.request_lines == ["POST /components", "GET /components"]


def test_connection_reset_before_creating_a_component_is_an_error() -> None:
    """POST is not retried, because it could create a duplicate. Running the command again is safe."""
    with connect_to_fake_server(scripted_http.reset, build_response(200, "[]")) as (server, client):
        with pytest.raises(ConnectionLostError, match=r"POST .*/components"):
            client.create_component("c", [])
        assert server.request_lines == ["POST /components", "GET /components"]


def test_failed_post_is_retried_only_if_the_component_does_not_exist() -> None:
    """tuning-box 0.1.0 on SQLite returns 500 for concurrent requests, even if they succeeded."""
    component_body = '{"id": 3, "name": "c", "resource_definitions": []}'
    with connect_to_fake_server(
        build_response(500, "{}"), build_response(200, "[]"), build_response(201, component_body)
    ) as (server, client):
        assert client.create_component("c", []).id == 3
        assert server.request_lines == ["POST /components", "GET /components", "POST /components"]
    with connect_to_fake_server(build_response(500, "{}"), build_response(200, f"[{component_body}]")) as (
        server,
        client,
    ):
        assert client.create_component("c", []).id == 3
        assert server.request_lines == ["POST /components", "GET /components"]
    with connect_to_fake_server(build_response(500, "{}"), build_response(403, "{}")) as (server, client):
        with pytest.raises(UnavailableError, match=r"POST .*/components returned 500"):
            client.create_component("c", [])
        assert server.request_lines == ["POST /components", "GET /components"]


def test_503_is_retried() -> None:
    with connect_to_fake_server(build_response(503, "", Retry_After="1"), build_response(200, '{"a": 1}')) as (
        _,
        client,
    ):
        assert client.get_values(5, NODE, 1) == {"a": 1}


def test_409_from_validation_is_an_error() -> None:
    """The error includes the server's message."""
    error_body = '{"msg": "(sqlite3.IntegrityError) CHECK constraint failed: level"}'
    with connect_to_fake_server(build_response(409, error_body), build_response(404, '{"message": "no"}')) as (
        server,
        client,
    ):
        with pytest.raises(ConflictError, match="CHECK constraint failed"):
            client.create_environment(5, [1], ["nodes"])
        assert server.request_lines == ["POST /environments", "GET /environments/5"]


def test_401_with_a_fixed_token_is_not_retried() -> None:
    """A fixed token cannot be renewed, and must not appear in the error."""
    error_body = f'{{"error": {{"code": 401, "message": "token {TOKEN} is bad"}}}}'
    with connect_to_fake_server(build_response(401, error_body)) as (server, client):
        with pytest.raises(AccessError) as exc_info:
            client.get_values(5, NODE, 1)
        assert len(server.requests) == 1
        assert TOKEN not in f"{exc_info.value}{exc_info.value!r}"


def test_redirects_to_another_host_are_not_followed() -> None:
    """The other host never receives a request."""
    with scripted_http.run_server(build_response(200, '{"a": 1}')) as other_server:
        for status in (301, 302, 303, 307, 308):
            location = f"{other_server.url}/configdb{PATH}X"
            with connect_to_fake_server(build_response(status, "", Location=location)) as (server, client):
                with pytest.raises(UnexpectedResponseError, match=f"returned {status}"):
                    client.get_values(5, NODE, 1)
                with pytest.raises(UnexpectedResponseError, match=f"returned {status}"):
                    client.put_values(5, NODE, 1, {"a": 1})
                assert len(server.requests) == 2
        assert other_server.requests == []


def test_308_is_followed_on_the_original_host() -> None:
    """Behind a proxy, tuning-box 0.1.0 guesses the scheme, host and prefix. The client ignores them."""
    with scripted_http.run_server(build_response(200, "{}")) as other_server:
        redirect = build_response(308, "<html>", "text/html", Location=f"{other_server.url}/api/v1/config{PATH}")
        with connect_to_fake_server(redirect, build_response(204)) as (server, client):
            client.put_values(5, NODE, 1, {"a": 1})
            first_request, second_request = server.requests
            assert second_request == first_request
            assert TOKEN.encode() in second_request
            assert second_request.endswith(b'{"a":1}')
        assert other_server.requests == []


def test_redirect_loop_is_an_error() -> None:
    with connect_to_fake_server(build_response(308, "", Location=PATH)) as (server, client):
        with pytest.raises(UnexpectedResponseError, match="more than 3 times"):
            client.get_values(5, NODE, 1)
        assert len(server.requests) == 4


def test_echoed_secret_is_not_shown() -> None:
    """A secret from the request must not appear in the error."""
    error_body = '{"message": "cannot store \\"CANARY-pw 8a1\\" at admin.password [parameters: (CANARY-pw)]"}'
    with connect_to_fake_server(build_response(422, error_body)) as (_, client):
        with pytest.raises(RequestRejectedError, match=r"cannot store .*admin\.password") as exc_info:
            client.put_overrides(5, NODE, 1, {"admin": {"password": "CANARY-pw 8a1"}})
        assert "CANARY" not in f"{exc_info.value}{exc_info.value!r}"
        assert "8a1" not in str(exc_info.value)


def test_control_characters_are_removed_from_errors() -> None:
    response = build_response(400, '{"message": "\\u001b[2Jtext\\r\\nnext"}', X_Openstack_Request_Id="req-\x7f1")
    with connect_to_fake_server(response) as (_, client):
        with pytest.raises(RequestRejectedError) as exc_info:
            client.list_components()
        assert all(character.isprintable() for character in str(exc_info.value))
        assert "request req-1" in str(exc_info.value)


def test_invalid_http_raises_configdb_error() -> None:
    invalid_responses: list[bytes] = [
        b"SSH-2.0-OpenSSH_9.2\r\n\r\n",
        b"HTTP/1.1 200 OK\r\n" + b"X-A: b\r\n" * 500 + b"\r\n",
        b"HTTP/1.1 200 OK\r\nContent-Length: -5\r\nContent-Type: application/json\r\n\r\n{}",
        b"HTTP/1.1 99 X\r\n\r\n",
        b"\0" * 5000,
    ]
    for response in invalid_responses:

        def send_and_close(connection: socket.socket, response: bytes = response) -> None:
            connection.sendall(response)
            connection.close()

        with connect_to_fake_server(send_and_close) as (_, client), pytest.raises(ConfigDBError):
            client.list_components()


def test_original_404_is_raised_if_its_cause_cannot_be_determined() -> None:
    with (
        connect_to_fake_server(build_response(404, '{"message": "no"}'), build_response(503)) as (_, client),
        pytest.raises(NotFoundError, match="returned 404"),
    ):
        client.get_values(5, NODE, 1)

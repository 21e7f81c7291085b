"""Check that proxies in front of the tenant service do not modify request URLs or responses.

The test requests do not need a token. They cannot change any data, even if a proxy rewrites them.
"""

from __future__ import annotations

import contextlib
import socket
import ssl
from dataclasses import dataclass
from urllib.parse import quote, urlsplit

from configdb_sync.basics.common.names import MAX_TENANT_ID_LENGTH
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.http.urls import redact_url

_MAX_RESPONSE_BYTES = 65536
_TIMEOUT_SECONDS = 10.0
_LONGEST_TENANT_ID = quote("\U0001f600" * MAX_TENANT_ID_LENGTH)
# The first ID is deliberately one character too long, so that the request is not logged as a tenant's usage.
_LONGEST_TARGET = f"/v1.0/{_LONGEST_TENANT_ID}x/action/move?dest={_LONGEST_TENANT_ID}"
_COMPRESSION_PROBLEM = (
    "a proxy compresses responses, which changes their ETags and breaks If-Match; turn off its compression"
)


@dataclass(frozen=True)
class Probe:
    """A test request, its expected HTTP status codes, and the message to report if the status is unexpected."""

    target: str
    statuses: frozenset[int]
    diagnosis: str


_PROBES = (
    Probe("/v1.0/%2F", frozenset({400}), "a server or proxy decodes the path"),
    Probe(
        "/v1.0/a%2Fb", frozenset({400}), "a server or proxy decodes the path, so the request would reach another tenant"
    ),
    Probe("/v1.0/%2E%2E/healthz", frozenset({404}), "a server or proxy resolves '..' in the path"),
    Probe("/v1.0/../healthz", frozenset({404}), "a server or proxy resolves '..' in the path"),
    Probe("//healthz", frozenset({404}), "a server or proxy merges slashes"),
    Probe("/v1.0//healthz", frozenset({400}), "a server or proxy merges slashes"),
    Probe(
        _LONGEST_TARGET, frozenset({400}), "a server or proxy rejects long URLs, such as one with two long tenant IDs"
    ),
)


def check_service_url(url: str) -> None:
    """Raise ``SettingsError`` if the service is unreachable, or if a proxy modifies its requests or responses."""
    try:
        url_parts = urlsplit(url)
        port = url_parts.port
    except ValueError:
        url_parts, port = urlsplit(""), None
    if url_parts.scheme not in {"http", "https"} or not url_parts.hostname or url_parts.path.strip("/"):
        raise SettingsError(
            f"{redact_url(url)!r} is not the URL of a service", hint="use the form http(s)://HOST[:PORT]"
        )
    tls = url_parts.scheme == "https"
    try:
        problem = find_proxy_problem(url_parts.hostname, port or (443 if tls else 80), tls=tls)
    except OSError as error:
        raise SettingsError(f"cannot connect to {redact_url(url)}: {error}", hint="check the address") from None
    if problem is not None:
        raise SettingsError(problem, hint="see docs/how-to/services.md for working proxy settings")


def find_proxy_problem(host: str, port: int, *, tls: bool, check_proxy: bool = True) -> str | None:
    """Send the test requests, and return a description of the first problem, or None if all of them pass.

    The service passes ``check_proxy=False`` to test itself at startup. This sends only the first request, which checks
    that percent-encoded paths reach the application unchanged. Raises ``OSError`` if the service is unreachable.
    """
    for probe in _PROBES if check_proxy else _PROBES[:1]:
        status_line, headers, body = _send_request(host, port, probe.target, tls=tls)
        if b"content-encoding:" in headers:
            return _COMPRESSION_PROBLEM
        has_expected_status = any(status_line.startswith(f"HTTP/1.1 {status}") for status in probe.statuses)
        if has_expected_status and b'"request_id"' in body and b"x-openstack-request-id:" in headers:
            continue
        expected_statuses = "/".join(map(str, sorted(probe.statuses)))
        target = probe.target if len(probe.target) < 80 else f"{probe.target[:40]}... ({len(probe.target)} characters)"
        return f"GET {target} returned {status_line!r} instead of the service's {expected_statuses}: {probe.diagnosis}"
    if not check_proxy:
        return None
    # This response is large enough for a proxy to compress it.
    _, headers, _ = _send_request(host, port, "/openapi.json", tls=tls)
    return _COMPRESSION_PROBLEM if b"content-encoding:" in headers else None


def _send_request(host: str, port: int, target: str, *, tls: bool) -> tuple[str, bytes, bytes]:
    """Send a GET, and return the response's status line, its headers in lowercase, and its body."""
    lines = [f"GET {target} HTTP/1.1", f"Host: {host}", "Accept-Encoding: gzip", "Connection: close", "", ""]
    request = "\r\n".join(lines).encode("ascii")
    with socket.create_connection((host, port), _TIMEOUT_SECONDS) as plain_socket:
        if not tls:
            response = _send_and_receive(plain_socket, request)
        else:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE  # No secrets are sent.
            with context.wrap_socket(plain_socket, server_hostname=host) as connection:
                response = _send_and_receive(connection, request)
    head, _, body = response.partition(b"\r\n\r\n")
    status_line, _, headers = head.partition(b"\r\n")
    return status_line.decode("latin-1")[:80], headers.lower(), body


def _send_and_receive(connection: socket.socket, request: bytes) -> bytes:
    connection.sendall(request)
    response = b""
    # Some servers close the connection without a TLS shutdown. Use the data received so far.
    with contextlib.suppress(ssl.SSLEOFError):
        while len(response) < _MAX_RESPONSE_BYTES and (chunk := connection.recv(_MAX_RESPONSE_BYTES)):
            response += chunk
    return response

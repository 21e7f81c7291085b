"""Check that proxies in front of the tenant service do not modify request URLs or responses.

The test requests do not need a token. They cannot change any data, even if a proxy rewrites them.
"""

import http.client
import ssl
from contextlib import closing
from dataclasses import dataclass
from urllib.parse import quote

from configdb_sync.basics.common.names import MAX_TENANT_ID_LENGTH
from configdb_sync.basics.common.tls_errors import describe_cause
from configdb_sync.basics.common.urls import get_host, redact_url, split_base_url
from configdb_sync.errors import SettingsError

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
    """A test request, its expected HTTP status, and the message to report if the status is unexpected."""

    target: str
    status: int
    diagnosis: str


_PROBES = (
    Probe("/v1.0/%2F", 400, "a server or proxy decodes the path"),
    Probe("/v1.0/a%2Fb", 400, "a server or proxy decodes the path, so the request would reach another tenant"),
    Probe("/v1.0/%2E%2E/healthz", 404, "a server or proxy resolves '..' in the path"),
    Probe("/v1.0/../healthz", 404, "a server or proxy resolves '..' in the path"),
    Probe("//healthz", 404, "a server or proxy merges slashes"),
    Probe("/v1.0//healthz", 400, "a server or proxy merges slashes"),
    Probe(_LONGEST_TARGET, 400, "a server or proxy rejects long URLs, such as one with two long tenant IDs"),
)


def check_service_url(url: str) -> None:
    """Raise ``SettingsError`` if the service is unreachable, or if a proxy modifies its requests or responses."""
    url_parts = split_base_url(url)
    if url_parts is None or url_parts.path.strip("/"):
        # The URL is not quoted. It may have a password, and would look valid without it.
        hint = "use the form http(s)://HOST[:PORT], without credentials, a path or a query"
        raise SettingsError("that is not the URL of a service", hint=hint)
    tls = url_parts.scheme == "https"
    try:
        problem = find_proxy_problem(get_host(url), url_parts.port or (443 if tls else 80), tls=tls)
    except (OSError, UnicodeError, http.client.HTTPException) as error:
        cause = describe_cause(error)
        raise SettingsError(f"cannot connect to {redact_url(url)}: {cause}", hint="check the address") from None
    if problem is not None:
        raise SettingsError(problem, hint="see docs/how-to/services.md for working proxy settings")


def find_proxy_problem(host: str, port: int, *, tls: bool, check_proxy: bool = True) -> str | None:
    """Send the test requests, and return a description of the first problem, or None if all of them pass.

    The service passes ``check_proxy=False`` to test itself at startup. This sends only the first request, which checks
    that percent-encoded paths reach the application unchanged. Raises ``OSError`` or ``HTTPException`` if no HTTP
    response arrives.
    """
    for probe in _PROBES if check_proxy else _PROBES[:1]:
        response, body = _send_request(host, port, probe.target, tls=tls)
        if "Content-Encoding" in response.headers:
            return _COMPRESSION_PROBLEM
        if response.status == probe.status and b'"request_id"' in body and "X-OpenStack-Request-ID" in response.headers:
            continue
        target = probe.target if len(probe.target) < 80 else f"{probe.target[:40]}... ({len(probe.target)} characters)"
        status = f"{response.status} {response.reason[:60]}"
        return f"GET {target} returned {status!r} instead of the service's {probe.status}: {probe.diagnosis}"
    if not check_proxy:
        return None
    # This response is large enough for a proxy to compress it.
    response, _ = _send_request(host, port, "/openapi.json", tls=tls)
    return _COMPRESSION_PROBLEM if "Content-Encoding" in response.headers else None


def _send_request(host: str, port: int, target: str, *, tls: bool) -> tuple[http.client.HTTPResponse, bytes]:
    """Send a GET, and return the response and its body. Unlike requests, http.client sends the target unchanged."""
    connection = http.client.HTTPConnection(host, port, timeout=_TIMEOUT_SECONDS)
    if tls:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE  # No secrets are sent.
        connection = http.client.HTTPSConnection(host, port, timeout=_TIMEOUT_SECONDS, context=context)
    with closing(connection):
        connection.request("GET", target, headers={"Accept-Encoding": "gzip", "Connection": "close"})
        with connection.getresponse() as response:
            return response, response.read(_MAX_RESPONSE_BYTES)

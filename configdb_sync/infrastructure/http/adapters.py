"""``requests`` adapters that enforce a total deadline and upgrade to TLS before sending secrets.

A socket timeout restarts with every byte received, so a server that sends bytes slowly could delay a call forever.
These adapters limit each read, including the headers, to the time that remains for the whole call.
"""

import io
import socket
import time
from collections.abc import Callable
from http.client import HTTPResponse
from typing import Any
from urllib.parse import urlsplit

import requests
from requests.adapters import HTTPAdapter
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.connectionpool import HTTPConnectionPool, HTTPSConnectionPool

from configdb_sync.basics.common.urls import REDIRECT_STATUSES, get_https_origin, redact_url


class _DeadlineReader(io.RawIOBase):
    """Reads from a socket, but never waits beyond a deadline."""

    def __init__(self, sock: socket.socket, raw_stream: Any, deadline: float) -> None:
        self._sock = sock
        self._raw_stream = raw_stream
        self._deadline = deadline

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int | None:
        remaining_seconds = self._deadline - time.monotonic()
        if remaining_seconds <= 0:
            raise TimeoutError("the response did not arrive before the deadline")
        timeout = self._sock.gettimeout()
        if timeout is None or timeout > remaining_seconds:
            self._sock.settimeout(remaining_seconds)
        bytes_read: int | None = self._raw_stream.readinto(buffer)
        return bytes_read

    def close(self) -> None:
        if not self.closed:
            self._raw_stream.close()
        super().close()


class _DeadlineConnection:
    """A mixin for urllib3's connection classes that starts the deadline when a request is sent."""

    total: float
    sock: socket.socket | None
    connect: Callable[[], None]
    _deadline: float = float("inf")

    def putrequest(self, *args: Any, **options: Any) -> None:
        self._deadline = time.monotonic() + self.total
        super().putrequest(*args, **options)  # type: ignore[misc]

    def send(self, data: Any) -> None:
        # Reset the socket timeout. It is still set to the connect timeout or to the time that was left for the previous
        # response, which may be too short to send a large body.
        if self.sock is None:
            self.connect()
        if self.sock is not None:
            self.sock.settimeout(max(self._deadline - time.monotonic(), 0.001))
        super().send(data)  # type: ignore[misc]

    def response_class(self, sock: socket.socket, **options: Any) -> HTTPResponse:
        response = HTTPResponse(sock, **options)
        raw_stream = response.fp.detach()
        response.fp = io.BufferedReader(_DeadlineReader(sock, raw_stream, self._deadline), 64 * 1024)
        return response


class DeadlineAdapter(HTTPAdapter):
    """A ``requests`` adapter that aborts a call after ``total`` seconds, even if the server is still sending data.

    With ``ignore_hostname``, a trusted certificate is accepted even if it was issued for another host.
    """

    def __init__(self, total: float, connections: int, *, ignore_hostname: bool = False) -> None:
        self._total_timeout = total
        self._tls_options: dict[str, Any] = {"assert_hostname": False} if ignore_hostname else {}
        super().__init__(pool_connections=1, pool_maxsize=connections, pool_block=False, max_retries=0)

    def init_poolmanager(self, *args: Any, **options: Any) -> None:
        """Create connection pools that enforce the deadline."""
        options |= self._tls_options
        super().init_poolmanager(*args, **options)
        self.poolmanager.pool_classes_by_scheme = self._build_pool_classes()

    def proxy_manager_for(self, *args: Any, **options: Any) -> Any:
        """Return a proxy manager whose connections enforce the deadline."""
        manager = super().proxy_manager_for(*args, **options)
        manager.pool_classes_by_scheme = self._build_pool_classes()
        return manager

    def _build_pool_classes(self) -> dict[str, type[HTTPConnectionPool]]:
        attributes = {"total": self._total_timeout}
        http_connection = type("DeadlineHTTPConnection", (_DeadlineConnection, HTTPConnection), attributes)
        https_connection = type("DeadlineHTTPSConnection", (_DeadlineConnection, HTTPSConnection), attributes)
        return {
            "http": type("DeadlineHTTPPool", (HTTPConnectionPool,), {"ConnectionCls": http_connection}),
            "https": type("DeadlineHTTPSPool", (HTTPSConnectionPool,), {"ConnectionCls": https_connection}),
        }


_HARMLESS_HEADERS = frozenset({"accept", "accept-encoding", "cache-control", "connection", "user-agent"})


class UnsafeRedirectError(requests.exceptions.RequestException):
    """An HTTP URL redirects to an HTTPS URL that cannot be followed safely, such as a URL on another host.

    No secret was sent, and the error message is safe to display.
    """


class TlsRedirectAdapter(DeadlineAdapter):
    """An adapter that switches to HTTPS if the server redirects plain HTTP requests to HTTPS.

    The adapter first sends each server a probe request without a body or secrets. If the probe is redirected to HTTPS
    with the same host, path and query, all requests to that server use HTTPS.

    A redirect to a different HTTPS host, path or query raises ``UnsafeRedirectError``. If its status is 308, it is left
    to the caller instead, because tuning-box uses 308 redirects to resolve names.
    """

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._target_origins: dict[str, str] = {}

    def send(self, request: requests.PreparedRequest, *args: Any, **options: Any) -> requests.Response:
        """Send a request, over HTTPS if the server redirects there."""
        origin, path = _split_origin(request.url or "")
        if not origin.startswith("http://"):
            return super().send(request, *args, **options)
        if origin not in self._target_origins:
            probe = _build_probe(request)
            response = super().send(probe, *args, **options)
            self._target_origins[origin] = _find_https_origin(probe.url or "", response) or origin
            if self._target_origins[origin] == origin and not _differs_from_probe(request):
                return response
            response.close()
        if self._target_origins[origin] != origin:
            request = request.copy()
            request.url = self._target_origins[origin] + path
        return super().send(request, *args, **options)


def _split_origin(url: str) -> tuple[str, str]:
    """Split a URL into its origin (``scheme://host:port``) and the rest."""
    parts = urlsplit(url)
    origin = f"{parts.scheme}://{parts.netloc}"
    return origin, url[len(origin) :]


def _differs_from_probe(request: requests.PreparedRequest) -> bool:
    """Return whether a request differs from the plain GET request that ``_build_probe`` creates for it."""
    return (
        request.method != "GET"
        or bool(request.body)
        or any(name.lower() not in _HARMLESS_HEADERS for name in request.headers)
    )


def _build_probe(request: requests.PreparedRequest) -> requests.PreparedRequest:
    """Return a GET request for the same URL, without the body or any header that could hold a secret."""
    headers = {name: value for name, value in request.headers.items() if name.lower() in _HARMLESS_HEADERS}
    return requests.Request("GET", request.url, headers=headers).prepare()


def _find_https_origin(url: str, response: requests.Response) -> str | None:
    """Return the HTTPS origin that a response redirects to, or None. Raises ``UnsafeRedirectError``.

    A 308 redirect to another path is not an error, because tuning-box 0.1.0 uses such redirects to resolve names. The
    caller handles them.
    """
    location = response.headers.get("Location", "")
    if response.status_code not in REDIRECT_STATUSES or not location:
        return None
    origin = get_https_origin(url, location)
    if origin is None and response.status_code != 308 and location.lower().startswith("https:"):
        response.close()
        raise UnsafeRedirectError(
            f"the redirect to {redact_url(location)[:120]} was not followed, because it could expose your credentials"
        )
    return origin

"""The transport interface, and a transport that calls a WSGI application in this process."""

from __future__ import annotations

import io
import sys
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol
from urllib.parse import unquote_to_bytes


@dataclass(frozen=True)
class HttpRequest:
    """A request. ``path`` is relative to the base URL, is percent-encoded and includes the query."""

    method: str
    path: str
    headers: Mapping[str, str] = field(default_factory=dict, repr=False)
    body: bytes | None = field(default=None, repr=False)


@dataclass(frozen=True)
class HttpResponse:
    """A complete response. Header names are in lower case."""

    status: int
    headers: Mapping[str, str] = field(default_factory=dict, repr=False)
    body: bytes = field(default=b"", repr=False)


@dataclass(frozen=True)
class TransferLimits:
    """The limits of one request: the connect, read and total timeouts in seconds, and the response size."""

    connect: float = 5.0
    read: float = 60.0
    total: float = 180.0
    max_response_bytes: int = 64 * 1024 * 1024


class Transport(Protocol):
    """Sends requests to one server. Implementations are thread-safe."""

    @property
    def base_url(self) -> str:
        """The server's URL, without credentials."""

    def send(self, request: HttpRequest) -> HttpResponse:
        """Send a request once, without following redirects.

        Raises ``ConnectionLostError`` if no complete response arrives in time, ``TLSError`` if the server cannot be
        verified, and ``UnexpectedResponseError`` if the response is too large or is not HTTP.
        """

    def close(self) -> None:
        """Close the pooled connections."""


WSGIApplication = Callable[[dict[str, Any], Callable[..., Any]], Iterable[bytes]]


class InProcessTransport:
    """A transport that calls a WSGI application directly, in the caller's thread.

    The optional ``shutdown`` callback runs when the transport is closed.
    """

    def __init__(self, application: WSGIApplication, shutdown: Callable[[], None] | None = None) -> None:
        self._application = application
        self._shutdown = shutdown

    @property
    def base_url(self) -> str:
        """A placeholder, because this server has no URL."""
        return "embedded:"

    def send(self, request: HttpRequest) -> HttpResponse:
        """See ``Transport.send``. Exceptions from the application propagate."""
        response_heads: list[tuple[str, list[tuple[str, str]]]] = []
        body_parts: list[bytes] = []

        def start_response(status: str, headers: list[tuple[str, str]], exc_info: Any = None) -> Callable[[bytes], Any]:
            if exc_info is not None and response_heads:
                response_heads.clear()
            response_heads.append((status, headers))
            return body_parts.append

        chunks = self._application(_build_environ(request), start_response)
        try:
            body_parts.extend(chunks)
        finally:
            close = getattr(chunks, "close", None)
            if close is not None:
                close()
        status, headers = response_heads[-1]
        return HttpResponse(int(status[:3]), {name.lower(): value for name, value in headers}, b"".join(body_parts))

    def close(self) -> None:
        """Shut down the application and its database connections."""
        if self._shutdown is not None:
            self._shutdown()


def _build_environ(request: HttpRequest) -> dict[str, Any]:
    path, _, query = request.path.partition("?")
    body = request.body or b""
    environ: dict[str, Any] = {
        "REQUEST_METHOD": request.method,
        "SCRIPT_NAME": "",
        "PATH_INFO": unquote_to_bytes(path).decode("latin-1"),
        "REQUEST_URI": request.path,
        "RAW_URI": request.path,
        "QUERY_STRING": query,
        "SERVER_NAME": "embedded",
        "SERVER_PORT": "80",
        "SERVER_PROTOCOL": "HTTP/1.1",
        "REMOTE_ADDR": "127.0.0.1",
        "CONTENT_LENGTH": str(len(body)),
        "wsgi.version": (1, 0),
        "wsgi.url_scheme": "http",
        "wsgi.input": io.BytesIO(body),
        "wsgi.errors": sys.stderr,
        "wsgi.multithread": True,
        "wsgi.multiprocess": True,
        "wsgi.run_once": False,
    }
    for name, value in request.headers.items():
        key = name.upper().replace("-", "_")
        environ[key if key == "CONTENT_TYPE" else f"HTTP_{key}"] = value
    return environ

"""The transport interface, and a transport that calls a WSGI application in this process."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol

lazy from werkzeug.test import create_environ, run_wsgi_app

DISK_FULL_HEADER = "X-Configdb-Disk-Full"
"""The response header that marks a 503 as caused by a full disk."""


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
        self.base_url = "embedded:"  # A placeholder, because this server has no URL.
        self._application = application
        self._shutdown = shutdown

    def send(self, request: HttpRequest) -> HttpResponse:
        """See ``Transport.send``. Exceptions from the application propagate."""
        environ = create_environ(request.path, method=request.method, headers=dict(request.headers), data=request.body)
        chunks, status, headers = run_wsgi_app(self._application, environ, buffered=True)
        return HttpResponse(int(status[:3]), {name.lower(): value for name, value in headers}, b"".join(chunks))

    def close(self) -> None:
        """Shut down the application and its database connections."""
        if self._shutdown is not None:
            self._shutdown()

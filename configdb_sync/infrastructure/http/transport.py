"""The transport interface, and a transport that calls a WSGI application in this process."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from io import BytesIO
from typing import Any, Protocol
from urllib.parse import unquote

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
        # Werkzeug's test client would take longer than most requests.
        path, _, query = request.path.partition("?")
        environ: dict[str, Any] = {
            f"HTTP_{name.upper().replace('-', '_')}": value for name, value in request.headers.items()
        }
        environ |= {
            "REQUEST_METHOD": request.method,
            "PATH_INFO": unquote(path, "latin-1"),
            "QUERY_STRING": query,
            "CONTENT_TYPE": environ.pop("HTTP_CONTENT_TYPE", ""),
            "CONTENT_LENGTH": str(len(request.body or b"")),
            "SERVER_NAME": "localhost",
            "SERVER_PORT": "80",
            "wsgi.url_scheme": "http",
            "wsgi.input": BytesIO(request.body or b""),
        }
        started: list[Any] = []
        body = b"".join(self._application(environ, lambda *arguments: started.extend(arguments)))
        status, headers = started
        return HttpResponse(int(status[:3]), {name.lower(): value for name, value in headers}, body)

    def close(self) -> None:
        """Shut down the application and its database connections."""
        if self._shutdown is not None:
            self._shutdown()

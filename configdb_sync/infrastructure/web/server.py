"""Serve a WSGI application with Tornado's HTTP server, within limits on time, connections and memory.

Tornado does all the I/O and parsing. The application runs in threads that never wait for a socket. Tornado's
``WSGIContainer`` is not used, because it buffers the whole body before the application can reject the request, hides
the raw request target, and takes the port from the Host header.
"""

import asyncio
import io
import logging
import re
import socket
import ssl
import sys
import weakref
from concurrent.futures import Executor
from contextlib import suppress
from http import HTTPStatus
from typing import Any, NamedTuple, cast
from urllib.parse import unquote
from wsgiref.types import WSGIApplication, WSGIEnvironment

from tornado import httputil
from tornado.http1connection import HTTP1Connection, HTTP1ServerConnection
from tornado.httpserver import HTTPServer
from tornado.ioloop import IOLoop
from tornado.iostream import IOStream, SSLIOStream
from tornado.log import gen_log
from werkzeug.http import http_date
from werkzeug.test import run_wsgi_app

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.infrastructure.web.clients import Client, ClientTable
from configdb_sync.infrastructure.web.requests import REPEATED_CALL_KEY

log = logging.getLogger(__name__)

GRACE_SECONDS = 10.0
"""The time that a client has to complete the TLS handshake and send its first request headers.

The transfer of a request body or response may also lag behind ``MIN_BYTES_PER_SECOND`` by this many seconds.
"""
IDLE_SECONDS = 75.0
"""How long an idle connection is kept open between requests. This exceeds a proxy's idle timeout (60 s in nginx)."""
MIN_BYTES_PER_SECOND = 32 * 1024
SMALL_BODY_BYTES = 16 * 1024
"""The maximum number of request body bytes to buffer before the application tries to read the body."""

_MAX_HEAD_BYTES = 32 * 1024
_MAX_TARGET_LENGTH = 8190
_MAX_HEADER_COUNT = 64
_MIN_BUFFER_BYTES = 128 * 1024 * 1024
_CONTENT_LENGTH = re.compile(r"[0-9]{1,18}")
_ORIGIN = re.compile(r"^https?://[^/?]*", re.IGNORECASE)
_SWEEP_SECONDS = 0.5
_DRAIN_SECONDS = 0.1
_FEW_CONNECTIONS = 8
_ACCEPT_PAUSE_SECONDS = 0.0005
_FULL_PAUSE_SECONDS = 0.05


class WSGIServer(HTTPServer):
    """The HTTP server for one port in one worker process.

    The application must follow two rules:

    - It sets ``REMOTE_USER`` in the WSGI environ after it has authenticated the client. Otherwise, it cannot read more
      than ``SMALL_BODY_BYTES`` of the request body.
    - It has no side effects before it has read the body. For a large body, the application is called twice: first to
      authenticate the client, and again when the whole body has arrived. ``REPEATED_CALL_KEY`` marks the second call.
    """

    def initialize(  # type: ignore[override]  # Tornado passes the constructor's arguments to this method
        self,
        application: WSGIApplication,
        executor: Executor,
        listener: socket.socket,
        *,
        tls: ssl.SSLContext | None,
        max_body_bytes: int,
        max_connections: int,
    ) -> None:
        """Set up the server to run ``application`` in ``executor``.

        The application itself must reject bodies that are larger than ``max_body_bytes``.
        """
        super().initialize(
            self,
            ssl_options=tls,
            chunk_size=SMALL_BODY_BYTES,
            max_header_size=_MAX_HEAD_BYTES,
            # Disable Tornado's limit, which responds with 400 instead of the documented 401 or 413.
            max_body_size=sys.maxsize,
        )
        # Silence this logger: it only reports client errors, and it quotes request data.
        gen_log.setLevel(logging.CRITICAL)
        self.application = application
        self.executor = executor
        self.max_body_bytes = max_body_bytes
        self.is_stopping = False
        self.clock = SystemClock()
        self.clients = ClientTable(
            self.clock,
            max_connections=max_connections,
            max_bytes=max(2 * max_body_bytes, _MIN_BUFFER_BYTES),
        )
        self._listener = listener
        self._is_accepting = True
        self.add_socket(listener)

    def handle_stream(self, stream: IOStream, address: tuple[Any, ...]) -> None:
        """Register a new connection."""
        self.clients.add(Client(stream, address[0], stream.socket.getsockname()[:2]), GRACE_SECONDS)
        super().handle_stream(stream, address)
        if self.clients.is_over_limit:
            self._pause_accepting()
            self.clients.make_room()
        if 1 < len(self.clients) <= _FEW_CONNECTIONS:
            # Pause so that other workers can accept connections too. Tornado accepts all waiting connections in one go,
            # so a single worker would otherwise receive all the connections of a sync.
            self.clock.sleep(_ACCEPT_PAUSE_SECONDS)

    def _pause_accepting(self) -> None:
        """Briefly stop accepting connections, so that evicted clients cannot overload the server by reconnecting."""
        if self._is_accepting:
            self._is_accepting = False
            IOLoop.current().update_handler(self._listener, IOLoop.NONE)
            IOLoop.current().call_later(_FULL_PAUSE_SECONDS, self._resume_accepting)

    def _resume_accepting(self) -> None:
        if self.is_stopping:
            return
        self.clients.make_room()
        if self.clients.is_over_limit:
            IOLoop.current().call_later(_FULL_PAUSE_SECONDS, self._resume_accepting)
        else:
            self._is_accepting = True
            IOLoop.current().update_handler(self._listener, IOLoop.READ)

    def start_request(self, server_conn: object, request_conn: httputil.HTTPConnection) -> httputil.HTTPMessageDelegate:
        """Return the handler of a connection's next request. Tornado calls this after the previous response."""
        client = self.clients.get(cast("HTTP1ServerConnection", server_conn).stream)
        if client is None:
            return httputil.HTTPMessageDelegate()  # The connection was evicted.
        if not client.keep_alive:
            self.clients.close(client)
            return httputil.HTTPMessageDelegate()
        if client.has_request:
            client.has_request = False
            self.clients.update(client, IDLE_SECONDS, buffered_bytes=0)
        return _Request(self, client, cast("HTTP1Connection", request_conn))

    def on_close(self, server_conn: object) -> None:
        """Forget a closed connection."""
        super().on_close(server_conn)
        if client := self.clients.get(cast("HTTP1ServerConnection", server_conn).stream):
            self.clients.close(client)

    async def serve_until(self, stop_requested: asyncio.Event) -> None:
        """Serve until the event is set, and then until the requests in progress have finished."""
        while not stop_requested.is_set():
            with suppress(TimeoutError):
                await asyncio.wait_for(stop_requested.wait(), _SWEEP_SECONDS)
            self.clients.close_overdue()
        self.stop()
        self.is_stopping = True
        while self.clients:
            await asyncio.sleep(_DRAIN_SECONDS)  # A request may be on its way on a connection that was just accepted.
            self.clients.close_overdue(including_idle=True)


class _Response(NamedTuple):
    start_line: httputil.ResponseStartLine
    headers: httputil.HTTPHeaders
    body: bytes


class _BodyNeeded(BaseException):
    """The application tried to read a part of the request body that has not arrived yet.

    This class derives from ``BaseException``, so that ``except Exception`` in the application does not catch it.
    """


class _PartialBody(io.BytesIO):
    """A ``wsgi.input`` stream for a partly received body. Reading past the received data raises ``_BodyNeeded``."""

    def read(self, size: int | None = -1, /) -> bytes:
        content = super().read(size)
        if len(content) != size:
            raise _BodyNeeded
        return content


class _Request(httputil.HTTPMessageDelegate):
    """Handles one HTTP request, from receiving the headers to sending the response.

    Before a large body is buffered, the application is called with the data received so far. If the application
    responds, typically with 401 or 413, the rest of the body is discarded. If it tries to read more, it is called again
    when the whole body has arrived.
    """

    def __init__(self, server: WSGIServer, client: Client, connection: HTTP1Connection) -> None:
        self._server = server
        self._client = client
        self._connection = connection
        self._environ: WSGIEnvironment = {}
        self._body = client.body = io.BytesIO()
        self._max_buffered_bytes = SMALL_BODY_BYTES
        self._has_responded = False

    async def headers_received(
        self, start_line: httputil.RequestStartLine | httputil.ResponseStartLine, headers: httputil.HTTPHeaders
    ) -> None:
        assert isinstance(start_line, httputil.RequestStartLine)
        self._client.has_request = True
        self._server.clients.update(self._client, GRACE_SECONDS)
        if status := _find_head_error(start_line, headers):
            self._reject(status)
            return
        self._environ = _build_environ(start_line, headers, self._client)
        if int(headers.get("Content-Length", "0")) > SMALL_BODY_BYTES:
            await self._offer_partial_body()
        if self._has_responded and "Expect" in headers:
            self._connection.finish()  # The client is waiting for permission to send the body.

    async def data_received(self, chunk: bytes) -> None:
        if self._has_responded or self._client.stream.closed():
            return
        self._body.write(chunk)
        size = self._body.tell()
        seconds_left = self._client.deadline - self._server.clock.monotonic() + len(chunk) / MIN_BYTES_PER_SECOND
        self._server.clients.update(self._client, min(seconds_left, GRACE_SECONDS), buffered_bytes=size)
        if size > self._max_buffered_bytes:
            await self._offer_partial_body()

    def finish(self) -> None:
        if self._has_responded:
            self._connection.finish()
        elif not self._client.stream.closed():
            self._call_application(io.BytesIO).add_done_callback(self._respond_and_finish)

    async def _offer_partial_body(self) -> None:
        """Call the application with an incomplete body, so that it can reject the request early.

        If the application needs the whole body and has authenticated the client, raise the buffer limit.
        """
        if self._client.stream.closed():
            return
        call = self._call_application(_PartialBody)
        await asyncio.wait([call])
        if call.cancelled():
            return
        if response := call.result():
            self._respond(response)
        elif self._client.is_authenticated and self._max_buffered_bytes == SMALL_BODY_BYTES:
            self._max_buffered_bytes = self._server.max_body_bytes
            self._environ[REPEATED_CALL_KEY] = True
            self._client.call = None
            self._server.clients.update(self._client, GRACE_SECONDS)
        else:
            self._reject(HTTPStatus.REQUEST_ENTITY_TOO_LARGE)

    def _call_application(self, input_type: type[io.BytesIO]) -> asyncio.Future[_Response | None]:
        # A canceled call stays in the executor's queue until a thread is free. It must not keep the request in memory.
        reference = weakref.WeakMethod(self._run_in_thread)

        def run() -> _Response | None:
            run_in_thread = reference()
            return None if run_in_thread is None else run_in_thread(input_type)

        call = self._client.call = asyncio.get_running_loop().run_in_executor(self._server.executor, run)
        return call

    def _run_in_thread(self, input_type: type[io.BytesIO]) -> _Response | None:
        """Return the application's response, or None if it needs more of the body."""
        environ = {**self._environ, "wsgi.input": input_type(self._body.getvalue())}
        try:
            return _run_application(self._server.application, environ)
        except _BodyNeeded:
            return None
        except BaseException:
            log.exception("unhandled error in the application")
            return _build_empty_response(HTTPStatus.INTERNAL_SERVER_ERROR)
        finally:
            self._client.is_authenticated = "REMOTE_USER" in environ

    def _respond_and_finish(self, call: asyncio.Future[_Response | None]) -> None:
        if not call.cancelled() and (response := call.result()):
            self._respond(response)
            self._connection.finish()

    def _reject(self, status: HTTPStatus) -> None:
        """Send an error response without reading the rest of the request. Tornado then closes the connection."""
        self._respond(_build_empty_response(status))
        self._connection.finish()

    def _respond(self, response: _Response) -> None:
        self._has_responded = True
        self._body.close()
        self._client.call = None
        if self._server.is_stopping or self._server.clients.is_over_limit:
            self._client.keep_alive = False
            response.headers["Connection"] = "close"
        self._connection.write_headers(*response)
        size = len(response.body)
        self._server.clients.update(self._client, GRACE_SECONDS + size / MIN_BYTES_PER_SECOND, buffered_bytes=size)


def _find_head_error(start_line: httputil.RequestStartLine, headers: httputil.HTTPHeaders) -> HTTPStatus | None:
    """Return an error status if the request line or headers are too large or ambiguous, and otherwise None.

    Tornado also validates the headers that determine the body length, but only at a later point.
    """
    if len(start_line.path) > _MAX_TARGET_LENGTH:
        return HTTPStatus.REQUEST_URI_TOO_LONG
    if len(list(headers.get_all())) > _MAX_HEADER_COUNT:
        return HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE
    has_ambiguous_length = not _CONTENT_LENGTH.fullmatch(headers.get("Content-Length", "0")) or (
        "Transfer-Encoding" in headers and ("Content-Length" in headers or start_line.version == "HTTP/1.0")
    )
    return HTTPStatus.BAD_REQUEST if has_ambiguous_length or len(headers.get_list("Host")) > 1 else None


def _build_environ(
    start_line: httputil.RequestStartLine, headers: httputil.HTTPHeaders, client: Client
) -> WSGIEnvironment:
    """Return the WSGI environment of a request (PEP 3333), except for its body."""
    path, _, query = _ORIGIN.sub("", start_line.path).partition("?")
    host, port = client.local_address
    environ: WSGIEnvironment = {
        "REQUEST_METHOD": start_line.method,
        "RAW_URI": start_line.path,
        "SCRIPT_NAME": "",
        "PATH_INFO": unquote(path, encoding="latin-1"),
        "QUERY_STRING": query,
        "REMOTE_ADDR": client.address,
        "SERVER_NAME": host,
        "SERVER_PORT": str(port),
        "SERVER_PROTOCOL": start_line.version,
        "wsgi.version": (1, 0),
        "wsgi.url_scheme": "https" if isinstance(client.stream, SSLIOStream) else "http",
        "wsgi.errors": sys.stderr,
        "wsgi.input_terminated": True,
        "wsgi.multithread": True,
        "wsgi.multiprocess": True,
        "wsgi.run_once": False,
    }
    for name, value in headers.items():
        # Drop headers with underscores. Otherwise, a client could spoof X-Forwarded-For by sending X_Forwarded_For.
        if "_" not in name:
            key = name.upper().replace("-", "_")
            environ[key if key in {"CONTENT_LENGTH", "CONTENT_TYPE"} else f"HTTP_{key}"] = value
    return environ


def _run_application(application: WSGIApplication, environ: WSGIEnvironment) -> _Response:
    # Werkzeug passes a copy of the environ, but the caller needs to see the REMOTE_USER that the application sets.
    chunks, status, headers = run_wsgi_app(lambda _, start: application(environ, start), environ, buffered=True)
    return _build_response(status, headers.to_wsgi_list(), b"".join(chunks))


def _build_response(status: str, header_lines: list[tuple[str, str]], body: bytes) -> _Response:
    code, _, reason = status.partition(" ")
    headers = httputil.HTTPHeaders({"Date": http_date()})
    for name, value in header_lines:
        headers.add(name, value)
    return _Response(httputil.ResponseStartLine("HTTP/1.1", int(code), reason), headers, body)


def _build_empty_response(status: HTTPStatus) -> _Response:
    return _build_response(f"{status.value} {status.phrase}", [("Content-Length", "0"), ("Connection", "close")], b"")

"""Run an HTTP service: check its settings, bind its sockets, start its workers and set up logging.

The log formatters look up the current request in a context variable, so messages from libraries also include the
request ID. A thread that does work for a request must therefore run in a copy of the request's context.
"""

import asyncio
import json
import logging
import os
import resource
import socket
import ssl
import threading
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from wsgiref.types import WSGIApplication

from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.http.listen_address import ListenAddress
from configdb_sync.infrastructure.web.server import WSGIServer
from configdb_sync.infrastructure.web.workers import WorkerPool

_BACKLOG = 2048
MAX_CONNECTIONS = 1500


@dataclass(frozen=True)
class TransportOptions:
    """TLS, proxy and concurrency options. ``tls_cert`` and ``tls_key`` are PEM files and must be set together."""

    tls_cert: Path | None = None
    tls_key: Path | None = None
    behind_proxy: bool = False
    workers: int = 2
    threads: int = 4

    @property
    def scheme(self) -> str:
        """``http`` or ``https``."""
        return "http" if self.tls_cert is None else "https"

    def create_tls_context(self) -> ssl.SSLContext | None:
        """Return the server's TLS context, or None without TLS. Raises ``SettingsError``."""
        if self.tls_cert is None:
            return None
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        with SettingsError.wrap(
            (OSError, ValueError),
            f"cannot load the certificate {self.tls_cert} and its key {self.tls_key}",
            hint="give a readable certificate and its matching key, both in PEM format, and without a passphrase",
        ):
            # Without a password, an encrypted key would prompt for one on the terminal.
            context.load_cert_chain(self.tls_cert, self.tls_key, password=lambda: b"")
        return context


def check_exposure(listen: ListenAddress, options: TransportOptions, *, unauthenticated: bool) -> None:
    """Check that the service can listen on an address without exposing secrets.

    Raises ``SettingsError`` in each of these cases:

    - The service is reachable over the network, and authentication is disabled.
    - The service is reachable over the network, and has neither a TLS certificate nor a proxy in front of it.
    - The TLS certificate or key is unusable.
    """
    if (options.tls_cert is None) != (options.tls_key is None):
        raise SettingsError("TLS needs both a certificate and a key", hint="pass both --tls-cert and --tls-key")
    if unauthenticated and (not listen.is_loopback or options.behind_proxy):
        raise SettingsError(
            f"--auth none would expose all passwords to anyone who can reach {listen.format()}",
            hint="use --auth token, or listen on 127.0.0.1 without a proxy",
        )
    if not listen.is_loopback and options.tls_cert is None and not options.behind_proxy:
        raise SettingsError(
            f"listening on {listen.format()} without TLS would send passwords in clear text",
            hint="pass --tls-cert and --tls-key, pass --behind-proxy if a proxy terminates TLS, or listen on 127.0.0.1",
        )
    options.create_tls_context()


def run_service(
    addresses: Mapping[str, ListenAddress],
    options: TransportOptions,
    open_application: Callable[[list[int]], AbstractContextManager[WSGIApplication]],
    *,
    max_body_bytes: int,
    on_ready: Callable[[list[int]], None],
) -> None:
    """Serve until SIGTERM or SIGINT. Raises ``SettingsError``, or the error that kept a worker from starting.

    Args:
        addresses: The addresses to listen on, keyed by option name, such as ``--listen``.
        options: TLS, proxy and concurrency options.
        open_application: Creates the application in each worker, given the bound ports. ``WSGIServer`` describes the
            requirements for the application.
        max_body_bytes: The largest request body that the application accepts.
        on_ready: Called with the bound ports once all workers are serving. An exception stops the service.
    """
    tls = options.create_tls_context()
    max_connections = min(MAX_CONNECTIONS, _raise_open_file_limit() // 2)
    with ExitStack() as stack:
        listeners = [stack.enter_context(bind(address, flag)) for flag, address in addresses.items()]
        ports = [listener.getsockname()[1] for listener in listeners]

        async def serve(report_ready: Callable[[], None], stop_requested: asyncio.Event) -> None:
            with open_application(ports) as application, ExitStack() as executors:
                # Each port has its own threads and limits, so that public clients cannot block the operators.
                servers = [
                    WSGIServer(
                        application,
                        executors.enter_context(ThreadPoolExecutor(options.threads)),
                        listener,
                        tls=tls,
                        max_body_bytes=max_body_bytes,
                        max_connections=max_connections // len(listeners),
                    )
                    for listener in listeners
                ]
                report_ready()
                await asyncio.gather(*(server.serve_until(stop_requested) for server in servers))

        def announce() -> None:
            on_ready(ports)
            _notify_systemd()

        for handler in _list_stream_handlers():
            repetition_filter = RepetitionFilter()
            handler.addFilter(repetition_filter)
            stack.callback(handler.removeFilter, repetition_filter)
        # Close this process's copy of the listeners early, so that new clients are refused rather than kept waiting.
        WorkerPool(serve, options.workers).run(announce, on_stopping=stack.close)


def bind(listen: ListenAddress, flag: str) -> socket.socket:
    """Return a non-blocking listening socket. The address ``[::]`` also accepts IPv4 connections.

    If the address cannot be bound, raises ``SettingsError`` with the original ``OSError`` as its cause.
    """
    is_ipv6 = ":" in listen.host
    family = socket.AF_INET6 if is_ipv6 else socket.AF_INET
    with SettingsError.wrap(
        (OSError, ValueError),
        f"cannot listen on {listen.format()}",
        hint=f"set {flag} to an address of this machine, with a free port",
    ):
        listener = socket.create_server(
            (listen.host, listen.port), family=family, backlog=_BACKLOG, dualstack_ipv6=is_ipv6
        )
    listener.setblocking(False)
    return listener


def _raise_open_file_limit() -> int:
    """Allow enough open files for all connections, as far as the hard limit permits, and return the new limit."""
    soft_limit, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    soft_limit = max(soft_limit, min(2 * MAX_CONNECTIONS, hard_limit))
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft_limit, hard_limit))
    return soft_limit


def _notify_systemd() -> None:
    """Tell systemd that the service is ready, if it was started by a unit with ``Type=notify``."""
    if address := os.environ.get("NOTIFY_SOCKET"):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify_socket, suppress(OSError):
            notify_socket.sendto(b"READY=1", f"\0{address[1:]}" if address.startswith("@") else address)


class RepetitionFilter(logging.Filter):
    """Limits each logging statement to ``MAX_RECORDS`` warnings and errors per minute. Thread-safe.

    Without the limit, any client could flood the log, for example by sending tokens while Keystone is down. The first
    message of the next minute reports how many messages were dropped.
    """

    MAX_RECORDS = 10
    PERIOD_SECONDS = 60.0

    def __init__(self) -> None:
        super().__init__()
        self._lock = threading.RLock()  # A signal handler may log while its thread is in this filter.
        self._periods: dict[tuple[str, int], tuple[float, int]] = {}

    def filter(self, record: logging.LogRecord) -> bool:
        """Return whether to log the record."""
        if record.levelno < logging.WARNING:
            return True
        source = (record.pathname, record.lineno)
        with self._lock:
            started_at, count = self._periods.get(source, (record.created, 0))
            if not 0 <= record.created - started_at < self.PERIOD_SECONDS:
                if count > self.MAX_RECORDS:
                    record.msg = f"{record.msg} ({count - self.MAX_RECORDS} similar messages were not logged)"
                started_at, count = record.created, 0
            self._periods[source] = (started_at, count + 1)
        return count < self.MAX_RECORDS


@dataclass
class LoggedRequest:
    """The request that the current thread is handling. ``tenant`` is set once the URL has been parsed."""

    request_id: str
    tenant: str | None = None


CURRENT_REQUEST: ContextVar[LoggedRequest | None] = ContextVar("configdb_sync_tenants_request", default=None)


class TextFormatter(logging.Formatter):
    """Formats records as text, with the request ID and tenant, or with the service name outside a request."""

    def __init__(self, service: str) -> None:
        super().__init__()
        self._service = service

    def formatMessage(self, record: logging.LogRecord) -> str:  # noqa: N802  # overrides logging.Formatter
        """Format the record without its traceback."""
        request = CURRENT_REQUEST.get()
        context = self._service
        if request is not None:
            tenant = "no tenant" if request.tenant is None else f"tenant {request.tenant!a}"
            context = f"{request.request_id} {tenant}"
        return f"{record.levelname} {context} {record.name}: {record.message}"


class JsonFormatter(logging.Formatter):
    """Formats each record as one line of ASCII JSON. ``extra_fields`` are added to every line."""

    def __init__(self, **extra_fields: str) -> None:
        super().__init__()
        self._extra_fields = extra_fields

    def format(self, record: logging.LogRecord) -> str:
        """Format the record as JSON."""
        created_at = datetime.fromtimestamp(record.created, UTC).replace(tzinfo=None)
        fields: dict[str, Any] = {
            "time": f"{created_at.isoformat(timespec='microseconds')}Z",
            "level": record.levelname.lower(),
            "logger": record.name,
            "message": record.getMessage(),
            "process": record.process,
            **self._extra_fields,
        }
        request = CURRENT_REQUEST.get()
        if request is not None:
            fields |= {"request_id": request.request_id, "tenant": request.tenant}
        if record.exc_info or record.exc_text:
            fields["exception"] = self.formatException(record.exc_info) if record.exc_info else record.exc_text
        return json.dumps(fields)


def install_formatter(formatter: logging.Formatter) -> None:
    """Use ``formatter`` for all log output on standard error, including Python warnings."""
    logging.captureWarnings(True)
    for handler in _list_stream_handlers():
        handler.setFormatter(formatter)


def _list_stream_handlers() -> list[logging.Handler]:
    return [handler for handler in logging.getLogger().handlers if type(handler) is logging.StreamHandler]

"""Running a service: listen addresses, safety checks, the gunicorn application and log formatters.

The formatters look up the current request in a context variable, so messages from libraries carry the request ID too.
Threads that work for a request must run in a copy of its context.
"""

from __future__ import annotations

import ipaddress
import json
import logging
import mmap
import resource
import socket
import ssl
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from gunicorn.app.base import BaseApplication
from gunicorn.glogging import Logger
from werkzeug.wrappers import Response

from configdb_sync.errors import SettingsError
from configdb_sync.web.errors import INTERNAL_ERROR_MESSAGE, HTTPError, http_error

_GRACEFUL_TIMEOUT_SECONDS = 10


@dataclass(frozen=True)
class ListenAddress:
    """A host and port to listen on. With port 0, the system picks a free port."""

    host: str
    port: int

    @property
    def is_loopback(self) -> bool:
        """Whether the address is reachable only from this machine."""
        if self.host == "localhost":
            return True
        try:
            return ipaddress.ip_address(self.host).is_loopback
        except ValueError:
            return False

    def format(self, port: int | None = None) -> str:
        """Return ``host:port`` as written in a URL."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{host}:{self.port if port is None else port}"


@dataclass(frozen=True)
class GunicornOptions:
    """TLS, proxy and concurrency options. ``certificate`` and ``key`` are PEM files and must be set together."""

    certificate: Path | None = None
    key: Path | None = None
    behind_proxy: bool = False
    workers: int = 2
    threads: int = 4

    @property
    def scheme(self) -> str:
        """``http`` or ``https``."""
        return "http" if self.certificate is None else "https"


def parse_listen_address(text: str, flag: str = "--listen") -> ListenAddress:
    """Parse ``HOST:PORT``, such as ``[::1]:8082``. Raises ``SettingsError``."""
    host, colon, port = text.rpartition(":")
    if host.startswith("[") and host.endswith("]"):
        host = host[1:-1]
    elif ":" in host:
        host = ""
    if not (host and colon and port.isascii() and port.isdigit() and int(port) < 65536):
        raise SettingsError(
            f"{flag} must be HOST:PORT, not {text!r}",
            hint="for example, use 127.0.0.1:8082 or [::1]:8082; port 0 picks a free port",
        )
    return ListenAddress(host, int(port))


def check_exposure(listen: ListenAddress, options: GunicornOptions, *, unauthenticated: bool) -> None:
    """Raise ``SettingsError`` if the service would expose secrets or its TLS files are unusable."""
    certificate, key = options.certificate, options.key
    if (certificate is None) != (key is None):
        raise SettingsError("TLS needs both a certificate and a key", hint="pass both --tls-cert and --tls-key")
    if unauthenticated and (not listen.is_loopback or options.behind_proxy):
        raise SettingsError(
            f"--auth none would expose all passwords to anyone who can reach {listen.format()}",
            hint="use --auth token, or listen on 127.0.0.1 without a proxy",
        )
    if not listen.is_loopback and certificate is None and not options.behind_proxy:
        raise SettingsError(
            f"listening on {listen.format()} without TLS would send passwords in clear text",
            hint="pass --tls-cert and --tls-key, pass --behind-proxy if a proxy terminates TLS, or listen on 127.0.0.1",
        )
    if certificate is not None and key is not None:
        try:
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(certificate, key, password=_get_empty_password)
        except (OSError, ValueError) as error:
            raise SettingsError(
                f"cannot load the certificate {certificate} and its key: {error}",
                hint="both files must be in PEM format, and the key must not have a passphrase",
            ) from None


def check_bindable(listen: ListenAddress, flag: str = "--listen") -> None:
    """Raise ``SettingsError`` if the address cannot be bound."""
    # gunicorn would retry five times and then exit with only a log line.
    try:
        address_info, *_ = socket.getaddrinfo(
            listen.host, listen.port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE
        )
        family, socket_type, protocol, _, address = address_info
        with socket.socket(family, socket_type, protocol) as test_socket:
            test_socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            test_socket.bind(address)
    except OSError as error:
        raise SettingsError(
            f"cannot listen on {listen.format()}: {error.strerror}", hint=f"pass a different address to {flag}"
        ) from None


class WorkerLoads:
    """The connection count of each worker, in shared memory. Workers are identified by their gunicorn ``age``.

    The counts are only a hint, so there is no lock and two workers may share a slot.
    """

    _SLOTS, _NO_WORKER = 64, 255

    def __init__(self) -> None:
        self._loads = mmap.mmap(-1, self._SLOTS)
        self._loads[:] = bytes([self._NO_WORKER]) * self._SLOTS

    def record(self, worker_age: int, connection_count: int) -> None:
        """Record a worker's connection count."""
        self._loads[worker_age % self._SLOTS] = min(connection_count, self._NO_WORKER)

    def clear_slot(self, worker_age: int) -> None:
        """Clear the slot of a worker that has exited."""
        self.record(worker_age, self._NO_WORKER)

    def get_minimum(self) -> int:
        """Return the lowest connection count of any worker."""
        return min(self._loads[:])


class Gunicorn(BaseApplication):  # type: ignore[misc]  # gunicorn has no types
    """Runs a service under gunicorn with threaded workers. ``run`` exits only by raising ``SystemExit``.

    Args:
        name: The process name.
        listen: The addresses to listen on.
        options: TLS, proxy and concurrency options.
        app_factory: Called in each worker with the bound ports. Returns an object to close at exit, and the WSGI
            application.
        render_error: Renders protocol errors in the service's error format.
        body_limit: The maximum body size in bytes. A larger body is not passed to the application.
        on_ready: Called once in the parent process with the bound ports.
        on_started: Called in each worker with its age and the bound ports.
        formatter: The formatter for gunicorn's log.
    """

    def __init__(
        self,
        name: str,
        listen: list[ListenAddress],
        options: GunicornOptions,
        app_factory: Callable[[list[int]], tuple[Any, Any]],
        *,
        render_error: Callable[[HTTPError], Response],
        body_limit: int,
        on_ready: Callable[[list[int]], None] | None = None,
        on_started: Callable[[int, list[int]], None] | None = None,
        formatter: logging.Formatter | None = None,
    ) -> None:
        self._name = name
        self._render_error = render_error
        self.body_limit = body_limit
        self.loads = WorkerLoads()
        self._formatter = formatter
        self._listen = listen
        self._options = options
        self._app_factory = app_factory
        self._on_ready = on_ready
        self._on_started = on_started
        self._ports: list[int] = []
        self._closeable: Any = None  # set in each worker
        super().__init__()

    def load_config(self) -> None:
        """Configure gunicorn."""
        options = self._options
        max_open_files, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        settings: dict[str, Any] = {
            "bind": [listen.format() for listen in self._listen],
            "worker_class": "configdb_sync.web.worker.Worker",
            "workers": options.workers,
            "threads": options.threads,
            "limit_request_line": 8190,
            "limit_request_fields": 64,
            "http_parser": "python",
            # Do not let headers override the scheme, path or address. The services read proxy headers themselves.
            "forwarded_allow_ips": "",
            "secure_scheme_headers": {},
            "forwarder_headers": "",
            "worker_connections": min(1000, max_open_files // 2),
            "keepalive": 75,
            "graceful_timeout": _GRACEFUL_TIMEOUT_SECONDS,
            "loglevel": "warning",
            "proc_name": self._name,
            "umask": 0o077,
            "when_ready": self._record_ports_and_announce,
            "post_worker_init": self._announce_worker_start,
            "worker_exit": self._close_application,
            "child_exit": lambda _arbiter, worker: self.loads.clear_slot(worker.age),
        }
        if options.certificate is not None:
            settings.update(certfile=str(options.certificate), keyfile=str(options.key))
        # Newer releases open a control socket in the home directory, which may not exist.
        if "control_socket_disable" in self.cfg.settings:
            settings["control_socket_disable"] = True
        if self._formatter is not None:
            settings["logger_class"] = _build_logger_class(self._formatter)
        for name, value in settings.items():
            self.cfg.set(name, value)

    def serialize_error(self, status: int) -> bytes:
        """Return the raw HTTP response for a protocol error."""
        return serialize_protocol_error(self._render_error, status)

    def load(self) -> Any:
        """Create the WSGI application. Called in each worker."""
        self._closeable, application = self._app_factory(self._ports)
        return application

    def _record_ports_and_announce(self, arbiter: Any) -> None:
        self._ports = [listener.sock.getsockname()[1] for listener in arbiter.LISTENERS]
        if self._on_ready is not None:
            self._on_ready(self._ports)

    def _announce_worker_start(self, worker: Any) -> None:
        if self._on_started is not None:
            self._on_started(worker.age, self._ports)

    def _close_application(self, _arbiter: Any, _worker: Any) -> None:
        if self._closeable is not None:
            self._closeable.close()


def _build_logger_class(formatter: logging.Formatter) -> type[Logger]:
    class FormattedLogger(Logger):  # type: ignore[misc]  # gunicorn has no types
        def setup(self, cfg: Any) -> None:
            super().setup(cfg)
            for handler in self.error_log.handlers:
                handler.setFormatter(formatter)

    return FormattedLogger


_PROTOCOL_ERRORS = {
    408: "timed out waiting for the request",
    413: "the body is too large or has more than 100000 chunks",
    414: "the request line is longer than 8190 characters",
    417: "the value of the Expect header is not supported",
    431: "the headers are too long, or there are more than 64 of them",
    500: INTERNAL_ERROR_MESSAGE,
    501: "the transfer coding is not supported",
}


def serialize_protocol_error(render_error: Callable[[HTTPError], Response], status: int) -> bytes:
    """Return a raw HTTP error response that closes the connection."""
    response = render_error(http_error(status, _PROTOCOL_ERRORS.get(status, "malformed HTTP request")))
    headers = [*response.get_wsgi_headers({}), ("Connection", "close")]
    lines = [f"HTTP/1.1 {response.status}", *(f"{name}: {value}" for name, value in headers), "", ""]
    return "\r\n".join(lines).encode("latin-1") + response.get_data()


def _get_empty_password() -> bytes:
    # Without this callback, an encrypted key would prompt for its passphrase on the terminal.
    return b""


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
    for handler in logging.getLogger().handlers:
        if type(handler) is logging.StreamHandler:
            handler.setFormatter(formatter)

"""A circuit breaker that stops sending requests to a server after the first timeout."""

import threading
from collections.abc import Callable
from dataclasses import dataclass
from http import HTTPStatus

from configdb_sync.errors import ConnectionLostError, UnavailableError
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse, Transport


@dataclass(frozen=True)
class TimeoutBreaker:
    """A ``Transport`` wrapper that fails immediately if an earlier request has timed out.

    Attributes:
        has_timed_out: An event that is set on the first timeout. All transports that share the event then stop sending
            requests.
        timeout: A failed request is treated as a timeout if it took at least this many seconds. Quicker failures are
            typical of a restarting or busy server, and do not prevent further requests.
    """

    transport: Transport
    has_timed_out: threading.Event
    timeout: float
    monotonic: Callable[[], float]

    @property
    def base_url(self) -> str:
        """The server's URL, without credentials."""
        return self.transport.base_url

    def send(self, request: HttpRequest) -> HttpResponse:
        """See ``Transport.send``. After a timeout, this raises ``UnavailableError``, which is never retried."""
        if self.has_timed_out.is_set():
            raise UnavailableError(f"the request was not sent, because an earlier request to {self.base_url} timed out")
        started_at = self.monotonic()
        try:
            response = self.transport.send(request)
        except ConnectionLostError:
            if self.monotonic() - started_at >= self.timeout:
                self.has_timed_out.set()
            raise
        # The reverse proxy may time out before this client does.
        if response.status == HTTPStatus.GATEWAY_TIMEOUT:
            self.has_timed_out.set()
        return response

    def close(self) -> None:
        """Close the pooled connections."""
        self.transport.close()

"""Stop sending requests to a server that has let one time out (F8)."""

from __future__ import annotations

import threading
from collections.abc import Callable
from dataclasses import dataclass
from http import HTTPStatus

from configdb_sync.errors import ConnectionLostError, UnavailableError
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse, Transport


@dataclass(frozen=True)
class TimeoutBreaker:
    """A ``Transport`` that sends nothing once the server is known to hang.

    Attributes:
        has_timed_out: Is set by the first timeout. All transports that share it then stop.
        timeout: The seconds that a request must have waited in vain. A server that is restarting or merely busy also
            fails requests, but sooner, and is worth asking again.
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
        """See ``Transport.send``. After a timeout, this raises ``UnavailableError``, which no session retries."""
        if self.has_timed_out.is_set():
            raise UnavailableError(f"a request to {self.base_url} has timed out, so this run does not ask it again")
        started_at = self.monotonic()
        try:
            response = self.transport.send(request)
        except ConnectionLostError:
            if self.monotonic() - started_at >= self.timeout:
                self.has_timed_out.set()
            raise
        # The web server in front of the application may give up before we do.
        if response.status == HTTPStatus.GATEWAY_TIMEOUT:
            self.has_timed_out.set()
        return response

    def close(self) -> None:
        """Close the pooled connections."""
        self.transport.close()

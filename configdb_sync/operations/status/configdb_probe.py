"""Find out quickly whether ConfigDB responds. Its client waits for a minute, which is too long for a page."""

import threading
from collections.abc import Callable
from concurrent.futures import Future

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.threads import start_thread
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import Component
from configdb_sync.errors import UnavailableError

DEADLINE_SECONDS = 5.0


class ConfigDBProbe:
    """Sends a small request to ConfigDB. Pages share the request, so a server that hangs occupies only one thread."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._request: tuple[Future[list[Component]], float] | None = None

    def guard(self, get_client: Callable[[], ConfigDBClient], clock: Clock) -> Callable[[], ConfigDBClient]:
        """Start the request, and return a ``get_client`` that raises ``ConfigDBError`` unless it succeeds in time."""
        with self._lock:
            if self._request is None or self._request[0].done():
                request = start_thread(lambda: get_client().list_components())
                self._request = request, clock.monotonic() + DEADLINE_SECONDS
            response, deadline = self._request

        def get_responsive_client() -> ConfigDBClient:
            try:
                response.result(max(0.0, deadline - clock.monotonic()))
            except TimeoutError:
                raise UnavailableError(f"ConfigDB has not responded for {DEADLINE_SECONDS:g} seconds") from None
            return get_client()

        return get_responsive_client

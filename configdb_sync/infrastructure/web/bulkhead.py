"""Keep a server that hangs, such as Keystone, from occupying all threads of an endpoint (R4)."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager

from configdb_sync.basics.common.clock import Clock
from configdb_sync.infrastructure.web.errors import http_error

MAX_STALL_SECONDS = 3.0
"""How long all slots may stay with the same calls before the server counts as hanging."""


class Bulkhead:
    """Allows ``max_calls`` concurrent calls to the server ``name``. Thread-safe.

    Further calls wait as long as the others make progress, so a burst is served in full. Otherwise they fail, which
    frees their threads for requests that do not need that server.
    """

    def __init__(self, name: str, clock: Clock, max_calls: int) -> None:
        self._name = name
        self._clock = clock
        self._free_slots = max_calls
        self._last_started_at = 0.0
        self._condition = threading.Condition()

    @contextmanager
    def take_slot(self) -> Iterator[None]:
        """Occupy a slot during a block or a decorated function. Raises ``HTTPError`` 503."""
        with self._condition:
            while not self._free_slots:
                seconds_left = self._last_started_at + MAX_STALL_SECONDS - self._clock.monotonic()
                if seconds_left <= 0:
                    raise http_error(503, f"{self._name} is not responding", ("Retry-After", "5"))
                self._condition.wait(seconds_left)
            self._free_slots -= 1
            self._last_started_at = self._clock.monotonic()
        try:
            yield
        finally:
            with self._condition:
                self._free_slots += 1
                self._condition.notify()

"""Prevent an unresponsive upstream server, such as Keystone, from blocking all threads of an endpoint."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager

from configdb_sync.basics.common.clock import Clock
from configdb_sync.infrastructure.web.errors import http_error

MAX_STALL_SECONDS = 3.0
"""If all call slots are in use and no call finishes for this many seconds, the server is considered unresponsive."""


class Bulkhead:
    """Allows at most ``max_calls`` concurrent calls to an upstream server. Thread-safe.

    Additional calls wait for a free slot as long as the running calls keep finishing, so a burst of requests does not
    cause errors. If the running calls stall, the waiting calls fail. This frees their threads for requests that do not
    need the server.
    """

    def __init__(self, name: str, clock: Clock, max_calls: int) -> None:
        self._name = name
        self._clock = clock
        self._free_slots = max_calls
        self._last_started_at = 0.0
        self._condition = threading.Condition()

    @contextmanager
    def take_slot(self) -> Iterator[None]:
        """Hold a call slot for the duration of a ``with`` block or a decorated function.

        Raises ``HTTPError`` 503 if no slot becomes free because the server is unresponsive.
        """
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

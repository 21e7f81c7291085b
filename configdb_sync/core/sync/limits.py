"""Stop a sync if it runs out of time, loses its lock, or cannot reach the server."""

import math
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from configdb_sync.basics.common.clock import Clock
from configdb_sync.errors import AccessError, ConfigDBSyncError, OutOfTimeError, StateError, UnavailableError

SHORT_STAGE_SECONDS = 280.0
"""The default time limit of a stage until Nailgun's replies show that other tasks can wait longer.

A running stage occupies Puppet on the master, so the tasks of other environments must wait. An Astute that ignores
``puppet_start_timeout`` fails a waiting task after a few minutes.
"""
LONG_STAGE_SECONDS = 1740.0
"""The default time limit of a stage otherwise. It is just below the timeout in the stage's Puppet manifest."""

_RESERVE_SECONDS = 5.0
_SAFETY_FACTOR = 1.5


class Deadline:
    """Tracks the remaining time of a sync and the duration of its steps. Thread-safe.

    A step starts only if it is expected to finish with enough time left for the report. Its duration is estimated as
    ``_SAFETY_FACTOR`` times the longest earlier step of the same kind.

    *Guards* are callbacks that run before each step. They can raise an error to stop the sync, for example if the
    lock is lost.
    """

    def __init__(self, clock: Clock, limit_seconds: float | None = None) -> None:
        self._clock = clock
        self._expires_at = math.inf if limit_seconds is None else clock.monotonic() + limit_seconds
        self._limit = limit_seconds
        self._guards: tuple[Callable[[], None], ...] = ()
        self._longest_step_seconds: dict[str, float] = {}
        self._lock = threading.Lock()

    def extend(self, seconds: float) -> None:
        """Add time to the limit. Deadlines that ``with_guard`` has already returned are not affected."""
        if self._limit is not None:
            self._limit += seconds
            self._expires_at += seconds

    def with_guard(self, guard: Callable[[], None]) -> Deadline:
        """Return a deadline with the same expiry time and an additional guard."""
        deadline = Deadline(self._clock)
        deadline._expires_at, deadline._limit = self._expires_at, self._limit
        deadline._guards = (*self._guards, guard)
        return deadline

    @property
    def remaining_seconds(self) -> float:
        """Seconds until the limit, or infinity if there is none."""
        return self._expires_at - self._clock.monotonic()

    @property
    def reserve_seconds(self) -> float:
        """Seconds reserved for the report."""
        return 0.0 if self._limit is None else min(_RESERVE_SECONDS, self._limit / 10)

    @property
    def hard_timeout(self) -> float | None:
        """Seconds until the report must be printed even if a step hangs, or None if there is no limit."""
        return None if self._limit is None else max(0.0, self.remaining_seconds - self.reserve_seconds / 2)

    def clamp_wait(self, seconds: float) -> float:
        """Shorten a wait so that it ends before the deadline."""
        return max(0.0, min(seconds, self.remaining_seconds - self.reserve_seconds))

    def check(self, step_kind: str) -> None:
        """Call the guards, then raise ``OutOfTimeError`` if there is no time for a step of this kind."""
        for guard in self._guards:
            guard()
        longest_seconds = self._longest_step_seconds.get(step_kind, 0.0)
        if self.remaining_seconds < self.reserve_seconds + _SAFETY_FACTOR * longest_seconds:
            raise self.build_error()

    @contextmanager
    def time_step(self, step_kind: str) -> Iterator[None]:
        """Call ``check``, then measure the duration of the enclosed step."""
        self.check(step_kind)
        start_time = self._clock.monotonic()
        try:
            yield
        finally:
            duration = self._clock.monotonic() - start_time
            with self._lock:
                self._longest_step_seconds[step_kind] = max(duration, self._longest_step_seconds.get(step_kind, 0.0))

    def build_error(self) -> OutOfTimeError:
        """Return the error for a sync that has run out of time."""
        limit_text = "" if self._limit is None else f" of {self._limit:g} s"
        return OutOfTimeError(
            f"too little of the time limit{limit_text} is left for the next step",
            hint="run again to continue with the remaining nodes, or increase `time_limit`",
        )


class CircuitBreaker:
    """Decides which failures stop the whole sync. Thread-safe.

    Most failures affect only one document. The sync stops in three cases:

    - Several consecutive requests fail because the server is unavailable.
    - The server rejects the credentials.
    - The state database fails. Sync records then cannot be saved, and a file must never be written without its record.
    """

    def __init__(self, limit: int = 3) -> None:
        self._limit = limit
        self._consecutive_failures = 0
        self._lock = threading.Lock()

    def record_success(self) -> None:
        """Reset the count of consecutive failures."""
        with self._lock:
            self._consecutive_failures = 0

    def record_failure(self, error: ConfigDBSyncError) -> None:
        """Count a failure, and raise ``error`` if the sync must stop.

        Otherwise, clear the error's traceback to free memory.
        """
        if isinstance(error, AccessError | StateError):
            raise error
        if isinstance(error, UnavailableError):
            with self._lock:
                self._consecutive_failures += 1
                should_stop = self._consecutive_failures >= self._limit
            if should_stop:
                raise error
        _drop_tracebacks(error)


def _drop_tracebacks(error: BaseException) -> None:
    """Clear the tracebacks of an error and its chained errors, to free the file contents that their frames refer to.

    An error caught by a ``contextmanager`` forms a reference cycle with these frames.
    """
    link: BaseException | None = error
    while link is not None:
        link.__traceback__ = None
        link = link.__context__

"""Clocks that tests control."""

import itertools
import time
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from configdb_sync.basics.common.clock import SystemClock

_START = datetime(2026, 1, 1, tzinfo=UTC)

cloud_ticks = itertools.count(1)
"""The seconds since the epoch for the fake Nailgun and the simulated nodes. Their clock is unrelated to ours."""


@dataclass
class ManualClock:
    """A clock that moves only when it is advanced or something sleeps."""

    elapsed: float = 0.0

    def now(self) -> datetime:
        return _START + timedelta(seconds=self.elapsed)

    def monotonic(self) -> float:
        return self.elapsed

    def sleep(self, seconds: float) -> None:
        self.elapsed += seconds

    def advance(self, seconds: float) -> None:
        self.elapsed += seconds


class FastForwardClock(SystemClock):
    """The real clock, which a test can also jump forward.

    A test can use a timeout that is long enough for a busy machine, and skip the wait once its peer has finished.
    """

    def __init__(self) -> None:
        self.offset = 0.0

    def monotonic(self) -> float:
        """Return the real monotonic time plus the skipped seconds."""
        return time.monotonic() + self.offset

    def advance(self, seconds: float = 1000.0) -> None:
        """Skip ``seconds``."""
        self.offset += seconds

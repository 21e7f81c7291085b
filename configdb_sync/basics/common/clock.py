"""The clock and the ID generators. Other modules take these as parameters, so that tests can replace them."""

from __future__ import annotations

import os
import random
import secrets
import time
import uuid
from datetime import UTC, datetime, timedelta
from typing import Protocol

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)

_UUID_VERSION_MASK, _UUID_VERSION_4 = 0xF << 76 | 0b11 << 62, 4 << 76 | 0b10 << 62
"""The version and variant bits of a UUID (RFC 9562, 5.4)."""

# Use a private generator. If other code seeded the global generator, IDs would repeat, and one database commit could be
# mistaken for another.
_id_random = random.Random()  # noqa: S311  # the IDs are not secret
os.register_at_fork(after_in_child=_id_random.seed)


class Clock(Protocol):
    """A source of time."""

    def now(self) -> datetime:
        """Return the current time as an aware datetime."""

    def monotonic(self) -> float:
        """Return the time in seconds from a clock that never goes backward."""

    def sleep(self, seconds: float) -> None:
        """Block for ``seconds``."""


class SystemClock:
    """The real clock."""

    def now(self) -> datetime:
        """Return the current time in UTC."""
        return datetime.now(UTC)

    def monotonic(self) -> float:
        """Return ``time.monotonic()``."""
        return time.monotonic()

    def sleep(self, seconds: float) -> None:
        """Block for ``seconds``."""
        time.sleep(seconds)


def to_microseconds(timestamp: datetime) -> int:
    """Convert an aware datetime to microseconds since 1970."""
    return (timestamp - _EPOCH) // timedelta(microseconds=1)


def from_microseconds(microseconds: int) -> datetime:
    """Convert microseconds since 1970 to a datetime in UTC."""
    return _EPOCH + timedelta(microseconds=microseconds)


def generate_run_id() -> str:
    """Return a new run ID."""
    return f"req-{uuid.uuid4()}"


def generate_request_id() -> str:
    """Return a new request ID in the format of a run ID. It is unique, but not suitable as a secret."""
    # uuid4() reads the system's random source, which takes as long as a database lookup.
    digits = f"{_id_random.getrandbits(128) & ~_UUID_VERSION_MASK | _UUID_VERSION_4:032x}"
    return f"req-{digits[:8]}-{digits[8:12]}-{digits[12:16]}-{digits[16:20]}-{digits[20:]}"


def generate_message_id() -> str:
    """Return an unpredictable ID, such as for a bus message, as 32 hexadecimal digits."""
    return secrets.token_hex(16)

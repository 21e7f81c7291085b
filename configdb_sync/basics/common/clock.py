"""The clock and the ID generators. Other modules take these as parameters, so that tests can replace them."""

import secrets
import time
import uuid
from datetime import UTC, datetime, timedelta
from typing import Protocol

SHORT_RUN_ID_LENGTH = 12
"""How many characters of a run's ID are displayed."""
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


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
    return generate_request_id()


def generate_request_id() -> str:
    """Return a new request ID, in OpenStack's format."""
    return f"req-{uuid.uuid4()}"


def generate_message_id() -> str:
    """Return an unpredictable ID, such as for a bus message, as 32 hexadecimal digits."""
    return secrets.token_hex(16)

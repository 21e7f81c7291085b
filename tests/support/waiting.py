"""Waiting for other processes and threads."""

import time
from collections.abc import Callable

_POLL_SECONDS = 0.1


def wait_until(condition: Callable[[], bool], timeout: float = 180) -> None:
    """Return once ``condition`` is true, and fail the test if that takes more than ``timeout`` seconds."""
    deadline = time.monotonic() + timeout
    while not condition():
        assert time.monotonic() < deadline, f"the condition did not become true within {timeout} s"
        time.sleep(_POLL_SECONDS)

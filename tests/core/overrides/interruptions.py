"""Interrupt an operation at an exact point, to run another one or to simulate a kill."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

import pytest

from configdb_sync.basics.common import failpoints
from configdb_sync.infrastructure.http.session import ApiSession
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse
from tests.support import failpoint_names

_KILL_POINTS = failpoint_names.RULES_NAMES | {"after-upload", "before-write", "after-write"}


class _Killed(BaseException):
    """Not an ``Exception``, so that the code under test cannot handle it."""


@contextmanager
def before_requests(callback: Callable[[HttpRequest], None]) -> Iterator[None]:
    """Call ``callback`` before each request to any kind of ConfigDB, except those that it causes itself."""
    send, is_in_callback = ApiSession._send, False

    def intercept(session: ApiSession, request: HttpRequest) -> HttpResponse:
        nonlocal is_in_callback
        if not is_in_callback:
            is_in_callback = True
            try:
                callback(request)
            finally:
                is_in_callback = False
        return send(session, request)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ApiSession, "_send", intercept)
        yield


def run_until_killed(operation: Callable[[], object], max_steps: int | None) -> list[str]:
    """Let an operation pass at most ``max_steps`` steps, and return those that it reached.

    A step is a failpoint or the start of a request that writes. After the kill, no thread gets past any request or
    failpoint. ``tests/core/sync/test_killed_runs.py`` kills real processes.
    """
    steps: list[str] = []

    def is_killed() -> bool:
        return max_steps is not None and len(steps) > max_steps

    def record_step(step: str) -> None:
        if not is_killed() and (step in _KILL_POINTS or step == "PUT"):
            steps.append(step)
        if is_killed():
            raise _Killed

    with pytest.MonkeyPatch.context() as patch, before_requests(lambda request: record_step(request.method)):
        patch.setattr(failpoints, "hit", record_step)
        with suppress(_Killed):
            operation()
    return steps

"""A worker leaves a new connection to one that has fewer, and takes it if that one doesn't."""

from __future__ import annotations

import time
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from configdb_sync.web.service import WorkerLoads
from configdb_sync.web.worker import Worker


@pytest.mark.parametrize(
    ("own", "other", "waits"),
    [(0, 0, False), (1, 0, True), (1, 1, False), (1, 2, False), (900, 3, True), (900, 4, False), (3, None, False)],
)
def test_who_has_more_waits_while_another_has_idle_threads(
    monkeypatch: pytest.MonkeyPatch, own: int, other: int | None, waits: bool
) -> None:
    loads = WorkerLoads()
    loads.record(1000, other or 0)
    if other is None:
        loads.forget(1000)
    worker: Any = object.__new__(Worker)
    worker.app, worker.cfg = SimpleNamespace(loads=loads), SimpleNamespace(threads=4)
    worker.age, worker.nr_conns, worker._notified, worker.tmp = 1, own, 0.0, Mock()
    worker.notify()
    assert loads.get_minimum() == (own if other is None else min(own, other))
    sleep, listener = Mock(), Mock(accept=Mock(side_effect=BlockingIOError))
    monkeypatch.setattr("configdb_sync.web.worker.time", SimpleNamespace(sleep=sleep, monotonic=time.monotonic))
    worker.accept(listener)
    assert (sleep.called, listener.accept.called) == (waits, True)

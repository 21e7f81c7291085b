"""A busy worker waits briefly before accepting a connection, so that a less busy one can accept it."""

from __future__ import annotations

import time
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from configdb_sync.web.service import WorkerLoads
from configdb_sync.web.worker import Worker


@pytest.mark.parametrize(
    ("own_load", "other_load", "should_wait"),
    [(0, 0, False), (1, 0, True), (1, 1, False), (1, 2, False), (900, 3, True), (900, 4, False), (3, None, False)],
)
def test_busier_worker_waits_while_another_has_idle_threads(
    monkeypatch: pytest.MonkeyPatch, own_load: int, other_load: int | None, should_wait: bool
) -> None:
    loads = WorkerLoads()
    other_worker_age = 1000
    loads.record(other_worker_age, other_load or 0)
    if other_load is None:  # The other worker has exited.
        loads.clear_slot(other_worker_age)
    worker: Any = object.__new__(Worker)
    worker.app, worker.cfg = SimpleNamespace(loads=loads), SimpleNamespace(threads=4)
    worker.age, worker.nr_conns = 1, own_load
    worker._last_heartbeat, worker.tmp = 0.0, Mock()
    worker.notify()
    assert loads.get_minimum() == (own_load if other_load is None else min(own_load, other_load))
    sleep, listener = Mock(), Mock(accept=Mock(side_effect=BlockingIOError))
    monkeypatch.setattr("configdb_sync.web.worker.time", SimpleNamespace(sleep=sleep, monotonic=time.monotonic))
    worker.accept(listener)
    assert sleep.called is should_wait
    assert listener.accept.called

"""First requests are serialized, and later ones run concurrently (U6, R1)."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from configdb_sync.configdb.connection import FirstRequestLock


def test_second_request_waits_until_the_first_has_finished() -> None:
    lock = FirstRequestLock()

    def send_request() -> None:
        with lock.hold("node"):
            pass

    with ThreadPoolExecutor(1) as pool:
        with lock.hold("node"):
            second_request = pool.submit(send_request)
            assert wait([second_request], timeout=0.05).not_done
        second_request.result(timeout=60)


def test_requests_run_concurrently_after_the_first() -> None:
    lock = FirstRequestLock()
    barrier = threading.Barrier(3, timeout=60)

    def send_request(_: int) -> None:
        with lock.hold("node"):
            barrier.wait()

    with lock.hold("node"):
        pass
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(send_request, range(3)))


def test_lock_is_reentrant_after_a_failed_request() -> None:
    lock = FirstRequestLock()
    with pytest.raises(RuntimeError), lock.hold(1):
        raise RuntimeError
    with lock.hold(1), lock.hold(1):
        pass

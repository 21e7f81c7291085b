"""Incomplete request bodies cannot exhaust the worker's memory (R4)."""

from __future__ import annotations

import socket
from types import SimpleNamespace
from typing import Any

import pytest

from configdb_sync.web.connections import ClientTimeouts, Connection, Phase
from configdb_sync.web.worker import RejectionLog, Worker

MIB = 1024 * 1024


@pytest.fixture
def worker() -> Any:
    """A worker without an event loop, with a memory limit of 64 MiB."""
    instance = object.__new__(Worker)
    instance._connections, instance.nr_conns = set(), 0
    instance.log_lines = []
    instance._rejection_log = RejectionLog(instance.log_lines.append)
    instance.app, instance.cfg = SimpleNamespace(body_limit=MIB), SimpleNamespace(threads=4)
    return instance


def add_connection(worker: Any, buffered_bytes: int, phase: Phase) -> Connection:
    server_socket, client_socket = socket.socketpair()
    client_socket.close()
    new_connection = Connection(
        server_socket,
        client=("10.0.0.9", 1),
        server=None,
        body_limit=MIB,
        timeouts=ClientTimeouts(),
        phase=phase,
        deadline=0.0,
        input_buffer=bytearray(buffered_bytes),
    )
    worker._connections.add(new_connection)
    worker.nr_conns += 1
    return new_connection


def test_connection_with_the_largest_buffer_is_closed_above_the_memory_limit(worker: Any) -> None:
    small, large = add_connection(worker, 20 * MIB, Phase.BODY), add_connection(worker, 40 * MIB, Phase.BODY)
    worker._enforce_memory_limit()
    assert worker.nr_conns == 2
    busy = add_connection(worker, 41 * MIB, Phase.BUSY)
    worker._enforce_memory_limit()
    assert worker._connections == {small, busy}
    assert (large.phase, large.buffered_bytes) == (Phase.CLOSED, 0)
    assert worker.nr_conns == 2
    (line,) = worker.log_lines
    assert "memory" in line
    assert "10.0.0.9" in line
    for connection in (small, busy):
        connection.close()

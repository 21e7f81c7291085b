"""Loopback ports for test servers. Each worker of a parallel run has its own range."""

import itertools
import os
import socket

_FIRST_PORT, _LAST_PORT = 10_000, 32_000
"""These are below Linux's ephemeral range, so an outgoing connection cannot take one."""
_MAX_WORKERS = 11

_counter = itertools.count(os.getpid())


def find_free_port() -> int:
    """Return a free loopback port from this worker's range."""
    size = (_LAST_PORT - _FIRST_PORT) // _MAX_WORKERS
    start = _FIRST_PORT + size * (int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw")) % _MAX_WORKERS)
    for number in itertools.islice(_counter, size):
        port = start + number % size
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
            return port
    raise RuntimeError(f"no port from {start} to {start + size - 1} is free")

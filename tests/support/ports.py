"""Ports of loopback for the servers of tests: each worker of a parallel run takes them from a range of its own."""

from __future__ import annotations

import itertools
import os
import socket

_FIRST_PORT, _LAST_PORT = 10_000, 32_000
"""Below the range from which Linux gives ports to outgoing connections: none of these can take one meanwhile."""
_MAX_WORKERS = 11

_counter = itertools.count(os.getpid())


def find_free_port() -> int:
    """Return a port of loopback that nobody has now and that no other worker of this run is given."""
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
    raise RuntimeError(f"no port of {start} to {start + size - 1} is free")

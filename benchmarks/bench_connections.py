"""The memory of a worker, and the valid requests that fail, while hostile clients hold its connections."""

import contextlib
import json
import re
import socket
import tempfile
import threading
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from benchmarks.measurement import Measurement, main
from tests.infrastructure.web.loads import LOADS, Load, apply_load
from tests.infrastructure.web.servers import Server, create_certificate, run_service

REQUEST_COUNT = 10
DOCUMENT = json.dumps({"a": "x" * 10_000_000}).encode()


@contextlib.contextmanager
def _keep_sending(connections: list[socket.socket], piece: bytes) -> Iterator[None]:
    """Send ``piece`` again and again on all connections, for the duration of the block."""
    is_done = threading.Event()

    def send() -> None:
        while not is_done.wait(0.05):
            for connection in connections:
                with contextlib.suppress(OSError):
                    connection.setblocking(False)
                    connection.send(piece)

    thread = threading.Thread(target=send)
    thread.start()
    try:
        yield
    finally:
        is_done.set()
        thread.join()


def _is_served(server: Server, method: str, body: bytes = b"") -> bool:
    try:
        return server.request(method, server.write_path, body).status < 300
    except OSError, ValueError:
        return False


def _measure_load(name: str, load: Load, certificate: tuple[Path, Path] | None) -> Iterator[Measurement]:
    with (
        tempfile.TemporaryDirectory() as directory,
        run_service("configdb", Path(directory), certificate, new_interpreter=True) as server,
    ):
        server.prepare_for_writes()
        with (
            apply_load(load, server.connect, server.port, **server.load_fields) as connections,
            _keep_sending(connections, b"x" * load.continuation_bytes),
        ):
            start = time.monotonic()
            results = [_is_served(server, "GET") for _ in range(REQUEST_COUNT)]
            results += [_is_served(server, "PUT", DOCUMENT) for _ in range(2)]
            seconds = time.monotonic() - start
        (worker,) = server.list_workers()
        peak = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{worker}/status").read_text())
    assert peak is not None
    label = f"{load.count} {name}{', TLS' if certificate else ''}"
    detail = f"{len(results)} requests in {seconds:.1f} s"
    # A valid upload cannot be told apart from others that have a token and keep sending, so it may be evicted too.
    max_failures = None if "{token}" in (load.head or "") else 0
    yield Measurement(f"{label}: failed requests", results.count(False), "", maximum=max_failures, detail=detail)
    yield Measurement(f"{label}: memory", int(peak[1]) / 1024, "MB", maximum=500)


def measure(full: bool) -> Iterator[Measurement]:
    """Apply each load to a single worker. The bodies keep arriving at full speed, and the half-sent requests drip."""
    if not full:
        yield from _measure_load("unfinished bodies", replace(LOADS["unfinished bodies"], count=20), None)
        return
    with tempfile.TemporaryDirectory() as directory:
        for certificate in (None, create_certificate(Path(directory))):
            for name, load in LOADS.items():
                yield from _measure_load(name, load, certificate)


if __name__ == "__main__":
    main(measure)

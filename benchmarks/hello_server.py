"""The floor for a service: an application that does nothing, under the services' own web server.

With the URL of a PostgreSQL as its argument it asks ``SELECT 1`` in each request, of the driver itself.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Iterable

import psycopg

from configdb_sync.web.responses import ApiResponse
from configdb_sync.web.service import Gunicorn, GunicornOptions, ListenAddress

BODY = b"x" * 600
_thread = threading.local()


def hello(_environ: object, start_response: Callable[..., object]) -> Iterable[bytes]:
    """Answer with as many bytes as a tenant's representation has."""
    if len(sys.argv) > 1:
        if not hasattr(_thread, "cursor"):
            _thread.cursor = psycopg.connect(sys.argv[1], autocommit=True).cursor()
        _thread.cursor.execute("SELECT 1").fetchall()
    start_response("200 OK", [("Content-Type", "application/json"), ("Content-Length", str(len(BODY)))])
    return (BODY,)


if __name__ == "__main__":
    Gunicorn(
        "hello",
        [ListenAddress("127.0.0.1", 0)],
        GunicornOptions(),
        lambda _ports: (None, hello),
        render_error=lambda refusal: ApiResponse(refusal.status),
        body_limit=0,
        on_ready=lambda ports: print(f"listens on http://127.0.0.1:{ports[0]}", flush=True),
    ).run()

"""Run a command and log each of its HTTP requests for ``bare_client.py``.

Usage: ``python -m benchmarks.recording REQUEST_LOG ARGUMENT...``.
"""

import json
import sys
import threading
from pathlib import Path
from unittest import mock

from benchmarks.bare_client import RecordedRequest
from configdb_sync.cli import main as cli
from configdb_sync.infrastructure.http.connections import HttpTransport
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse


def main(request_log: str, *arguments: str) -> None:
    """Run the command line with a transport that logs its requests."""
    send = HttpTransport.send
    lock = threading.Lock()

    def log_and_send(transport: HttpTransport, request: HttpRequest) -> HttpResponse:
        body = None if request.body is None else request.body.decode()
        response = send(transport, request)
        recorded_request = RecordedRequest(request.method, request.path, dict(request.headers), body, response.status)
        with lock:
            print(json.dumps(recorded_request), file=log)
        return response

    with Path(request_log).open("w", encoding="utf-8") as log, mock.patch.object(HttpTransport, "send", log_and_send):
        cli.main(list(arguments))


if __name__ == "__main__":
    main(*sys.argv[1:])

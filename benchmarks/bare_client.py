"""The floor of a sync: replay the requests that ``recording.py`` has logged. It reads and parses no node's files.

Usage: ``python -m benchmarks.bare_client REQUEST_LOG URL TOKEN_FILE CONNECTIONS``.
"""

import json
import sys
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import requests
from requests.adapters import HTTPAdapter


class RecordedRequest(NamedTuple):
    """A request, and the status of its response. A log has one per line, as a JSON list."""

    method: str
    path: str
    headers: Mapping[str, str]
    body: str | None
    status: int


def read_request_log(path: Path) -> list[RecordedRequest]:
    """Return the requests in a log."""
    with path.open(encoding="utf-8") as log:
        return [RecordedRequest(*json.loads(line)) for line in log]


def main(request_log: str, url: str, token_file: str, connection_count: str) -> None:
    """Replay the environment's requests in order, and then those of the nodes in parallel.

    Raises ``RuntimeError`` if a status differs from the recorded one, because a rejected request costs a server less.
    """
    session = requests.Session()
    session.mount("http://", HTTPAdapter(pool_maxsize=int(connection_count)))
    token_header = {"X-Auth-Token": Path(token_file).read_text().strip()}
    environment_requests: list[RecordedRequest] = []
    node_requests: dict[str, list[RecordedRequest]] = {}
    for request in read_request_log(Path(request_log)):
        node_id = request.path.partition("/nodes/")[2].partition("/")[0]
        (node_requests.setdefault(node_id, []) if node_id else environment_requests).append(request)

    def send_in_order(batch: list[RecordedRequest]) -> None:
        for method, path, headers, body, status in batch:
            data = None if body is None else body.encode()
            outgoing_request = requests.Request(method, url + path, {**headers, **token_header}, data=data)
            # Session.request would also look for proxies in the environment each time, which a sync does not.
            response = session.send(outgoing_request.prepare(), timeout=60, proxies={}, allow_redirects=False)
            if response.status_code != status:
                raise RuntimeError(f"{method} {path} returned {response.status_code} instead of {status}")

    send_in_order(environment_requests)
    with ThreadPoolExecutor(int(connection_count)) as pool:
        list(pool.map(send_in_order, node_requests.values()))


if __name__ == "__main__":
    main(*sys.argv[1:])

"""The baseline for a sync: parse the files with ``CSafeLoader``, then replay the requests of a recorded sync.

Usage: ``python -m benchmarks.bare_client TREES REQUEST_LOG URL TOKEN_FILE CONNECTIONS``. ``recording.py`` writes the
request log.
"""

from __future__ import annotations

import json
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import requests
import yaml
from requests.adapters import HTTPAdapter

RecordedRequest = tuple[str, str, str | None]


def main(nodes_dir: str, request_log: str, url: str, token_file: str, connection_count: str) -> None:
    """Replay the environment's requests in order, and then those of the nodes in parallel."""
    for path in sorted(Path(nodes_dir).glob("node-*/etc/hiera/**/*.yaml")):
        yaml.load(path.read_bytes(), yaml.CSafeLoader)
    session = requests.Session()
    session.headers["X-Auth-Token"] = Path(token_file).read_text().strip()
    # A sync sends this too. Without it, the server would lock the environment and render overrides for every write.
    session.headers["X-Configdb-Rendered"] = "include"
    session.mount("http://", HTTPAdapter(pool_maxsize=int(connection_count)))
    environment_requests: list[RecordedRequest] = []
    node_requests: dict[str, list[RecordedRequest]] = {}
    for line in Path(request_log).read_text().splitlines():
        request = json.loads(line)
        _method, request_path, _body = request
        node_id = request_path.partition("/nodes/")[2].partition("/")[0]
        (node_requests.setdefault(node_id, []) if node_id else environment_requests).append(request)

    def send_in_order(batch: list[RecordedRequest]) -> None:
        for method, path, body in batch:
            headers = {"Content-Type": "application/json"} if body is not None else None
            response = session.request(method, url + path, data=body, headers=headers, timeout=60)
            assert response.status_code < 500, (method, path, response.status_code)

    send_in_order(environment_requests)
    with ThreadPoolExecutor(int(connection_count)) as pool:
        list(pool.map(send_in_order, node_requests.values()))


if __name__ == "__main__":
    main(*sys.argv[1:])

"""An in-process ConfigDB server that records its requests and can simulate an outage."""

import contextlib
import threading
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from requests import Response, request
from werkzeug.serving import make_server

from configdb_sync.basics.common.urls import strip_cache_buster
from configdb_sync.configdb.server.app import create_app
from configdb_sync.infrastructure.web.access import OpenAccess

ASTUTE = {"debug": False, "nova": {"workers": 4, "password": "CANARY"}, "uid": "1"}
GLOBALS = {"rates": [1, 2.5], "debug": True}


@dataclass
class Server:
    """A running server. ``requests`` has the path and response status of each request."""

    url: str
    requests: list[tuple[str, int]] = field(default_factory=list)
    is_unavailable: bool = False
    is_authorized: Callable[[dict[str, Any]], bool] | None = None

    def populate(self) -> None:
        """Create environment 5 with the data sources of a small node, and an unrelated component."""
        components = {
            "t/5": ["astute", "globals", "override/node", "plugins/ldap", "bookkeeping"],
            "other/6": ["astute", "elsewhere"],
        }
        for component, names in components.items():
            definitions = [{"name": name} for name in names]
            response = self.send("POST", "/components", {"name": component, "resource_definitions": definitions})
            assert response.status_code == 201, response.text
        body = {"id": 5, "components": ["t/5"], "hierarchy_levels": ["nodes"]}
        assert self.send("POST", "/environments", body).status_code == 201
        self.put("astute", ASTUTE)
        self.put("globals", GLOBALS)

    def put(self, name: str, document: Any, kind: str = "values", node: str = "1") -> None:
        """Store a document at a node's level, and clear the recorded requests."""
        path = f"/environments/5/nodes/{node}/resources/{name}/{kind}"
        assert self.send("PUT", path, document).status_code == 204
        self.requests.clear()

    def send(self, method: str, path: str, body: Any) -> Response:
        return request(method, self.url + path, json=body, headers={"X-Auth-Token": "the-test"}, timeout=20)

    def pop_paths(self) -> list[str]:
        """Return the paths of the recorded requests, relative to node 1, and clear the record."""
        paths = [path.removeprefix("/environments/5/nodes/1/") for path, _ in self.requests]
        self.requests.clear()
        return paths

    def pop_statuses(self) -> set[int]:
        """Return the distinct statuses of the recorded requests, and clear the record."""
        statuses = {status for _, status in self.requests}
        self.requests.clear()
        return statuses


@contextlib.contextmanager
def serve_configdb(database: Path, **options: Any) -> Iterator[Server]:
    """Serve an embedded ConfigDB from threads. ``options`` are passed to Werkzeug's ``make_server``."""
    application = create_app(f"sqlite:///{database}", access=OpenAccess())
    server = Server("")

    def recording_app(environ: dict[str, Any], start_response: Any) -> Iterable[bytes]:
        query = f"?{environ['QUERY_STRING']}" if environ["QUERY_STRING"] else ""

        def record_and_start(status: str, headers: Any, *exc_info: Any) -> Any:
            server.requests.append((strip_cache_buster(environ["PATH_INFO"] + query), int(status[:3])))
            return start_response(status, headers, *exc_info)

        if server.is_unavailable:
            record_and_start("503 Service Unavailable", [("Content-Type", "text/html")])
            return [b"<html>unavailable</html>"]
        if server.is_authorized is not None and not server.is_authorized(environ):
            record_and_start("401 Unauthorized", [("Content-Type", "application/json")])
            return [b"{}"]
        return application(environ, record_and_start)

    http_server = make_server("127.0.0.1", 0, recording_app, threaded=True, **options)
    scheme = "https" if options.get("ssl_context") else "http"
    server.url = f"{scheme}://127.0.0.1:{http_server.server_port}"
    thread = threading.Thread(target=http_server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    try:
        yield server
    finally:
        http_server.shutdown()
        thread.join()
        http_server.server_close()
        application.close()

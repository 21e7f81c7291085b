"""An in-process client for the ConfigDB server, and the document URLs of the sample environment."""

import json as jsonlib
from datetime import UTC, datetime, timedelta
from typing import Any

from werkzeug.test import Client, TestResponse

from configdb_sync.configdb.server.app import ConfigDBApplication

ROOT = "/environments/5/resources/globals"
CLUSTER = "/environments/5/cluster/c1/resources/globals"
NODE = "/environments/5/cluster/c1/nodes/n1/resources/globals"


class TickingClock:
    """A clock that advances by one second on every call."""

    def __init__(self) -> None:
        self.now = datetime(2026, 11, 29, 12, 0, 0, 123456, tzinfo=UTC)

    def __call__(self) -> datetime:
        self.now += timedelta(seconds=1)
        return self.now


class Api:
    """Sends requests to the WSGI application without a socket."""

    def __init__(self, application: ConfigDBApplication) -> None:
        self.application = application
        self._client = Client(application)

    def __call__(self, method: str, path: str, json: Any = ..., **options: Any) -> TestResponse:
        if json is not ...:
            options.update(data=jsonlib.dumps(json), content_type="application/json")
        return self._client.open(path, method=method, **options)

    def get(self, path: str, **options: Any) -> TestResponse:
        return self("GET", path, **options)

    def put(self, path: str, json: Any = ..., **options: Any) -> TestResponse:
        return self("PUT", path, json, **options)

    def post(self, path: str, json: Any = ..., **options: Any) -> TestResponse:
        return self("POST", path, json, **options)

    def patch(self, path: str, json: Any = ..., **options: Any) -> TestResponse:
        return self("PATCH", path, json, **options)

    def delete(self, path: str, **options: Any) -> TestResponse:
        return self("DELETE", path, **options)

    def request_ok(self, method: str, path: str, json: Any = ..., **options: Any) -> Any:
        """Send a request, assert that it succeeds, and return its JSON body."""
        response = self(method, path, json, **options)
        assert response.status_code < 300, response.text
        return response.json if response.data else None

    def create_sample_environment(self) -> None:
        """Create environment 5 with the levels cluster and nodes, and component ``fuel`` with definitions 1 and 2."""
        definitions = [{"name": "globals"}, {"name": "override/plugins"}]
        self.request_ok("POST", "/components", {"name": "fuel", "resource_definitions": definitions})
        self.request_ok(
            "POST", "/environments", {"id": 5, "components": ["fuel"], "hierarchy_levels": ["cluster", "nodes"]}
        )

"""A fake Keystone that supports password logins with v3 and v2.0, and tokens that expire or are revoked."""

import contextlib
import json
import threading
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any

from werkzeug.serving import make_server

PASSWORD = "CANARY-password"
USERS = ("reader", "uploader")
PROJECT = "services"


@dataclass
class FakeKeystone:
    """A WSGI application that issues tokens.

    As on a Fuel master, the users and the project exist only in ``domain``, and unscoped tokens have no catalog and no
    roles. ``logins`` records the path and body of each request. ``extra_endpoints`` (``region`` and ``url``) belong to
    a second service of type config. ``queued_responses`` are returned instead of the normal ones.
    """

    url: str = ""
    domain: str = "fuel"
    versions: tuple[str, ...] = ("v3", "v2.0")
    endpoint: str | None = None
    token_lifetime_seconds: float = 3600
    logins: list[tuple[str, Any]] = field(default_factory=list)
    valid_tokens: set[str] = field(default_factory=set)
    extra_endpoints: list[dict[str, str]] = field(default_factory=list)
    queued_responses: list[tuple[str, list[tuple[str, str]], bytes]] = field(default_factory=list)

    def has_valid_token(self, environ: dict[str, Any]) -> bool:
        """Return whether a WSGI request to ConfigDB has a valid token."""
        return environ.get("HTTP_X_AUTH_TOKEN") in self.valid_tokens

    def __call__(self, environ: dict[str, Any], start_response: Any) -> Iterable[bytes]:
        body = json.loads(environ["wsgi.input"].read(int(environ["CONTENT_LENGTH"] or 0)))
        path = environ["PATH_INFO"]
        self.logins.append((path, body))
        if self.queued_responses:
            status, headers, content = self.queued_responses.pop(0)
            start_response(status, headers)
            return [content]
        if path not in {"/v3/auth/tokens", "/v2.0/tokens"} or path.split("/")[1] not in self.versions:
            start_response("404 Not Found", [("Content-Type", "text/html")])
            return [b"<html>"]
        login = self._log_in_v3(body) if path.startswith("/v3") else self._log_in_v2(body)
        if login is None:
            start_response("401 Unauthorized", [("Content-Type", "application/json")])
            return [b'{"error": "CANARY"}']
        token, response = login
        if body["auth"].keys() & {"scope", "tenantName"}:
            self.valid_tokens.add(token)
        elif "token" in response:
            del response["token"]["catalog"]
        else:
            response["access"]["serviceCatalog"] = []
        start_response("201 Created" if path.startswith("/v3") else "200 OK", [("X-Subject-Token", token)])
        return [json.dumps(response).encode()]

    def _format_expiry(self) -> str:
        return (datetime.now(UTC) + timedelta(seconds=self.token_lifetime_seconds)).strftime(
            "%Y-%m-%dT%H:%M:%S.000000Z"
        )

    def _generate_token(self) -> str:
        return f"CANARY-token-{len(self.logins)}"

    def _log_in_v3(self, body: Any) -> tuple[str, Any] | None:
        """Return a token and the response body for a v3 login request, or None if the login is rejected."""
        user = body["auth"]["identity"]["password"]["user"]
        domain = {"name": self.domain}
        if body["auth"]["identity"]["methods"] != ["password"]:
            return None
        if user["name"] not in USERS or user["domain"] != domain or user["password"] != PASSWORD:
            return None
        if body["auth"].get("scope") not in (None, {"project": {"name": PROJECT, "domain": domain}}):
            return None
        endpoints = [
            {"interface": "admin", "region": "RegionOne", "url": "http://127.0.0.1:9/admin"},
            {"interface": "public", "region": "Other", "url": "http://127.0.0.1:9/other"},
            {"interface": "public", "region": "RegionOne", "url": self.endpoint},
        ]
        catalog = [{"type": "identity", "endpoints": endpoints[:1]}]
        if self.endpoint:
            catalog.append({"type": "config", "endpoints": endpoints})
        catalog.append(
            {"type": "config", "endpoints": [{"interface": "public", **endpoint} for endpoint in self.extra_endpoints]}
        )
        return self._generate_token(), {"token": {"expires_at": self._format_expiry(), "catalog": catalog}}

    def _log_in_v2(self, body: Any) -> tuple[str, Any] | None:
        """Return a token and the response body for a v2.0 login request, or None if the login is rejected."""
        user = body["auth"]["passwordCredentials"]
        if user["username"] not in USERS or user["password"] != PASSWORD:
            return None
        if body["auth"].get("tenantName") not in (None, PROJECT):
            return None
        endpoints = [{"region": "RegionOne", "publicURL": self.endpoint, "adminURL": "http://127.0.0.1:9/"}]
        catalog = [{"type": "config", "endpoints": endpoints}] if self.endpoint else []
        catalog.append(
            {
                "type": "config",
                "endpoints": [
                    {"region": endpoint["region"], "publicURL": endpoint["url"]} for endpoint in self.extra_endpoints
                ],
            }
        )
        token = self._generate_token()
        return token, {"access": {"token": {"id": token, "expires": self._format_expiry()}, "serviceCatalog": catalog}}


@contextlib.contextmanager
def run_fake_keystone() -> Iterator[FakeKeystone]:
    """Serve a fake Keystone from a thread."""
    keystone = FakeKeystone()
    server = make_server("127.0.0.1", 0, keystone, threaded=True)
    keystone.url = f"http://127.0.0.1:{server.server_port}"
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    try:
        yield keystone
    finally:
        server.shutdown()
        thread.join()
        server.server_close()

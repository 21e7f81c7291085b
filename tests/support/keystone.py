"""A Keystone stub that supports version discovery and password logins, for v3 and v2.0.

Its errors use Keystone's own unspecific messages. Like Keystone behind the Fuel Master's web server, it advertises its
versions at a different URL, which clients must not follow.
"""

import json
import threading
from dataclasses import dataclass, field
from typing import Any

from werkzeug.wrappers import Request, Response

USER, PASSWORD, PROJECT = "admin", "CANARY-fuel", "admin"
DOMAIN = "fuel"
"""The domain of all users and projects, as on a Fuel Master."""
EXISTING_TOKEN = "CANARY-issued-before"
"""A token of ``USER`` that every stub accepts from the start."""
_UNAUTHORIZED_MESSAGE = "The request you have made requires authentication."
_EXPIRES_AT = "2099-01-01T00:00:00.000000Z"


@dataclass
class StubKeystone:
    """A Keystone stub.

    ``users`` maps each name to a password and to roles by project. ``issued`` maps tokens to their roles. ``logins``
    records the path and body of each login request.
    """

    users: dict[str, tuple[str, dict[str, list[str]]]] = field(
        default_factory=lambda: {USER: (PASSWORD, {PROJECT: ["admin"]})}
    )
    versions: tuple[str, ...] = ("v3", "v2.0")
    advertised_url: str = "http://10.20.0.2:5000"
    issued: dict[str, list[str]] = field(default_factory=lambda: {EXISTING_TOKEN: ["admin"]})
    logins: list[tuple[str, Any]] = field(default_factory=list)
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def respond(self, request: Request, path: str) -> Response:
        """Handle a request. ``path`` is relative to Keystone's base URL."""
        version = path.strip("/")
        if request.method == "GET" and not version:
            return _json_response(
                {"versions": {"values": [self._build_version_document(name) for name in self.versions]}}, 300
            )
        if request.method == "GET" and version in self.versions:
            return _json_response({"version": self._build_version_document(version)})
        login_version = {"/v3/auth/tokens": "v3", "/v2.0/tokens": "v2.0"}.get(path)
        if login_version not in self.versions:
            return _error_response(404, "The resource could not be found.", "Not Found")
        if request.method != "POST":
            return _error_response(401, _UNAUTHORIZED_MESSAGE, "Unauthorized")
        body = request.get_json()
        self.logins.append((path, body))
        return self._log_in_v3(body) if login_version == "v3" else self._log_in_v2(body)

    def _build_version_document(self, name: str) -> dict[str, Any]:
        number = {"v3": "v3.6", "v2.0": "v2.0"}[name]
        return {"id": number, "status": "stable", "links": [{"rel": "self", "href": f"{self.advertised_url}/{name}/"}]}

    def _log_in_v3(self, body: Any) -> Response:
        identity = body["auth"]["identity"]
        assert identity["methods"] == ["password"]
        user = identity["password"]["user"]
        project = body["auth"].get("scope", {}).get("project", {})
        for entity in (user, *([project] if project else [])):
            if "domain" not in entity:
                return _error_response(400, "Expecting to find domain", "Bad Request")
            if entity["domain"] != {"name": DOMAIN}:
                return _error_response(401, _UNAUTHORIZED_MESSAGE, "Unauthorized")
        token = self._issue_token(user["name"], user["password"], project.get("name"))
        if token is None:
            return _error_response(401, _UNAUTHORIZED_MESSAGE, "Unauthorized")
        token_body = {
            "methods": ["password"],
            "expires_at": _EXPIRES_AT,
            "issued_at": _EXPIRES_AT,
            "user": {"id": "u", "name": user["name"]},
        }
        response = _json_response({"token": token_body | ({"catalog": []} if project else {})}, 201)
        response.headers["X-Subject-Token"] = token
        return response

    def _log_in_v2(self, body: Any) -> Response:
        user = body["auth"]["passwordCredentials"]
        token = self._issue_token(user["username"], user["password"], body["auth"].get("tenantName"))
        if token is None:
            return _error_response(401, _UNAUTHORIZED_MESSAGE, "Unauthorized")
        token_body = {
            "id": token,
            "expires": _EXPIRES_AT.replace(".000000", ""),
            "issued_at": "2026-01-01T00:00:00.000000",
        }
        return _json_response(
            {"access": {"token": token_body, "serviceCatalog": [], "user": {"id": "u"}, "metadata": {}}}
        )

    def _issue_token(self, user: str, password: str, project: str | None) -> str | None:
        """Return a new token, or None if the password is wrong or the user has no role in the project."""
        expected_password, roles = self.users.get(user, ("", {}))
        if not expected_password or password != expected_password or (project is not None and project not in roles):
            return None
        with self._lock:
            token = f"CANARY-token-{len(self.issued)}"
            self.issued[token] = roles[project] if project is not None else []
        return token


def _json_response(value: Any, status: int = 200) -> Response:
    return Response(json.dumps(value), status, content_type="application/json")


def _error_response(status: int, message: str, title: str) -> Response:
    return _json_response({"error": {"code": status, "message": message, "title": title}}, status)

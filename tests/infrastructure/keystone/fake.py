"""A Keystone with a service catalog, for tests that intercept HTTP requests."""

import json
import threading

import responses

KEYSTONE = "http://keystone.example:5000/v3"
CONFIGDB = "http://configdb.example:8000/api/v1/config"
ENVIRON = {
    "OS_AUTH_URL": KEYSTONE,
    "OS_USERNAME": "admin",
    "OS_PASSWORD": "CANARY-pw",
    "OS_PROJECT_NAME": "admin",
    "OS_USER_DOMAIN_ID": "default",
    "OS_PROJECT_DOMAIN_ID": "default",
}
DISCOVERY = {"version": {"id": "v3.14", "status": "stable", "links": [{"rel": "self", "href": KEYSTONE}]}}


class FakeKeystone:
    """Issues the tokens CANARY-1, CANARY-2 and so on."""

    def __init__(self, mock_http: responses.RequestsMock, endpoint: str | None = CONFIGDB) -> None:
        self.token_count = 0
        self.endpoint = endpoint
        self.lock = threading.Lock()
        mock_http.get(KEYSTONE, json=DISCOVERY)
        mock_http.add_callback(responses.POST, f"{KEYSTONE}/auth/tokens", self.issue_token)

    def issue_token(self, _: object) -> tuple[int, dict[str, str], str]:
        with self.lock:
            self.token_count += 1
            locations = [("public", "RegionOne", ""), ("internal", "RegionTwo", "/internal")]
            endpoints = [
                {
                    "id": region,
                    "interface": interface,
                    "region": region,
                    "region_id": region,
                    "url": self.endpoint + suffix,
                }
                for interface, region, suffix in locations
                if self.endpoint
            ]
            token = {
                "methods": ["password"],
                "user": {"id": "u", "name": "admin", "domain": {"id": "default", "name": "Default"}},
                "project": {"id": "p", "name": "admin", "domain": {"id": "default", "name": "Default"}},
                "issued_at": "2026-01-01T00:00:00.000000Z",
                "expires_at": "2099-01-01T00:00:00.000000Z",
                "catalog": [{"id": "s", "type": "config", "name": "tuning-box", "endpoints": endpoints}],
            }
            return 201, {"X-Subject-Token": f"CANARY-{self.token_count}"}, json.dumps({"token": token})

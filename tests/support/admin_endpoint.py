"""Call the tenant service's admin endpoint in this process, and validate each response against OpenAPI."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from werkzeug.test import Client

from configdb_sync.api.wiring.session import Session
from tests.support.statuses import open_endpoints
from tests.tenant_service import openapi_check
from tests.tenants.support import Reply


@dataclass(frozen=True)
class AdminEndpoint:
    """A client that is an operator with the name ``anonymous``."""

    client: Client

    def __call__(self, method: str, url: str, json: Any = None, **headers: str) -> Reply:
        """Send a request. Write a header's name with underscores, as in ``if_match``."""
        named_headers = {name.replace("_", "-"): value for name, value in headers.items()}
        response = self.client.open(url, method=method, json=json, headers=named_headers)
        openapi_check.check_response(method, url, response.status_code, response.content_type or "", response.data)
        return Reply(response.status_code, {name.lower(): value for name, value in response.headers}, response.data)

    def get(self, url: str, **headers: str) -> Reply:
        return self("GET", url, None, **headers)


@contextmanager
def open_admin_endpoint(session: Session) -> Iterator[AdminEndpoint]:
    with open_endpoints(session) as (admin, _public, _registry):
        yield AdminEndpoint(admin)

"""A tool sends its Keystone user name and password instead of a token."""

import base64
from dataclasses import dataclass, field
from typing import Any

import pytest

from configdb_sync.errors import AccessError, UnavailableError
from configdb_sync.infrastructure.web.access import Access, Caller
from configdb_sync.infrastructure.web.errors import HTTPError, http_error
from configdb_sync.infrastructure.web.password_access import PasswordAccess
from configdb_sync.infrastructure.web.rate_limits import limit_invalid_tokens
from configdb_sync.infrastructure.web.requests import Environ
from tests.support.clocks import ManualClock


@dataclass
class Keystone:
    """Issues and validates the tokens of one user. ``tests/cli/test_services.py`` uses the real Keystone."""

    password: str = "se:cr\u00e9t"
    tokens: set[str] = field(default_factory=set)
    login_count: int = 0
    is_down: bool = False

    def log_in(self, username: str, password: str) -> str:
        self.login_count += 1
        if self.is_down:
            raise UnavailableError("no route to Keystone")
        if (username, password) != ("tool", self.password):
            raise AccessError("refused")
        self.tokens.add(token := f"token-{self.login_count}")
        return token

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        if environ.get("HTTP_X_AUTH_TOKEN") not in self.tokens:
            raise http_error(401, "invalid token")
        return Caller("tool")


def send(access: Access, credentials: str, encoding: str = "utf-8", **environ: str) -> int:
    header = f"Basic {base64.b64encode(credentials.encode(encoding)).decode()}"
    try:
        access.authenticate({"HTTP_AUTHORIZATION": header, "REMOTE_ADDR": "10.0.0.1", **environ})
    except HTTPError as error:
        message, headers, status = error.message, error.headers, error.status
    else:
        return 200
    assert "cr\u00e9t" not in message
    assert "Basic" not in str(headers), "a browser must not be asked for a password"
    return status


@pytest.fixture
def keystone() -> Keystone:
    return Keystone()


@pytest.fixture
def access(keystone: Keystone) -> Access:
    return limit_invalid_tokens(PasswordAccess(keystone, keystone.log_in), ManualClock(), 5, keystone=True)


@pytest.mark.parametrize("encoding", ["utf-8", "latin-1"])
def test_one_login_serves_many_requests_until_its_token_ends(keystone: Keystone, access: Access, encoding: str) -> None:
    credentials = f"tool:{keystone.password}"
    assert ([send(access, credentials, encoding) for _ in range(3)], keystone.login_count) == ([200] * 3, 1)
    assert send(access, "tool:wrong") == 401
    keystone.tokens.clear()
    assert send(access, credentials, encoding) == 200
    keystone.tokens.clear()
    keystone.password = "changed"
    assert send(access, credentials, encoding) == 401


def test_guessing_is_limited_and_does_not_lock_out_the_tool(keystone: Keystone, access: Access) -> None:
    assert send(access, f"tool:{keystone.password}") == 200
    assert [send(access, f"tool:{number}") for number in range(50)][-1] == 429
    assert (keystone.login_count < 15, send(access, f"tool:{keystone.password}")) == (True, 200)


def test_incomplete_credentials_do_not_reach_keystone(keystone: Keystone, access: Access) -> None:
    assert {send(access, text) for text in ("", "tool", "tool:", ":secret", "tool:a\0b")} == {401}
    assert send(access, "", HTTP_AUTHORIZATION="Basic \u00e9!") == 401
    assert keystone.login_count == 0


def test_request_without_credentials_is_told_about_both_methods(access: Access) -> None:
    with pytest.raises(HTTPError, match=r"token.*Basic credentials"):
        access.authenticate({"REMOTE_ADDR": "10.0.0.1"})


def test_credentials_beside_a_token_are_meant_for_a_proxy(keystone: Keystone, access: Access) -> None:
    assert send(access, f"tool:{keystone.password}", HTTP_X_AUTH_TOKEN="expired") == 401
    assert keystone.login_count == 0


def test_outage_is_not_reported_as_a_wrong_password(keystone: Keystone, access: Access) -> None:
    keystone.is_down = True
    assert send(access, f"tool:{keystone.password}") == 503

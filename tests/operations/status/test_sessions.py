"""Session cookies, and whom they identify."""

from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from itsdangerous import base64_decode, base64_encode

from configdb_sync.errors import AccessError, UnavailableError
from configdb_sync.infrastructure.web.access import Caller, TokenAccess
from configdb_sync.infrastructure.web.errors import HTTPError
from configdb_sync.infrastructure.web.requests import Environ
from configdb_sync.tenant_service.sessions import SESSION_SECONDS, TokenSessions
from configdb_sync.tenant_service.sign_in import SignIn, SignInFailures
from tests.operations.status.signing_in import NOW, create_cookie, create_keystone_sessions
from tests.support import processes
from tests.support.clocks import ManualClock
from tests.tenants.support import open_state_registry

TOKEN = "t" * 43
OPERATOR_SESSIONS = TokenSessions(TokenAccess(TOKEN))


def test_cookie_does_not_contain_the_token_and_is_rejected_if_expired_or_altered() -> None:
    cookie = OPERATOR_SESSIONS.start_session({"token": f" {TOKEN}\n"}, NOW)
    assert TOKEN not in cookie
    assert OPERATOR_SESSIONS.authenticate(cookie, NOW + SESSION_SECONDS - 1, client_address="").is_operator_project
    for now, given_cookie in [
        (NOW + SESSION_SECONDS, cookie),
        (NOW, cookie[:-1]),
        (NOW, f"{cookie}0"),
        (NOW, f"YQ{cookie}"),
    ]:
        with pytest.raises(HTTPError) as caught:
            OPERATOR_SESSIONS.authenticate(given_cookie, now, client_address="")
        assert caught.value.status == 401


def test_cookie_with_a_forged_expiry_is_rejected() -> None:
    payload, signature = OPERATOR_SESSIONS.start_session({"token": TOKEN}, NOW).split(".")
    expires_at = int(NOW) + SESSION_SECONDS
    forged_payload = base64_encode(
        base64_decode(payload).replace(b"%d" % expires_at, b"%d" % (expires_at + 1))
    ).decode()
    assert forged_payload != payload
    with pytest.raises(HTTPError):
        OPERATOR_SESSIONS.authenticate(f"{forged_payload}.{signature}", NOW, client_address="")


def test_sessions_started_in_the_same_second_are_distinct() -> None:
    """Signing out must end only one of them."""
    assert OPERATOR_SESSIONS.start_session({"token": TOKEN}, NOW) != OPERATOR_SESSIONS.start_session(
        {"token": TOKEN}, NOW
    )


def test_ending_a_session_requires_a_valid_cookie() -> None:
    cookie = OPERATOR_SESSIONS.start_session({"token": TOKEN}, NOW)
    assert OPERATOR_SESSIONS.end_session(cookie, NOW, client_address="") == NOW + SESSION_SECONDS
    for invalid_cookie, now in [(f"{cookie}0", NOW), ("a.b.c.d", NOW), (cookie, NOW + SESSION_SECONDS)]:
        with pytest.raises(HTTPError):
            OPERATOR_SESSIONS.end_session(invalid_cookie, now, client_address="")


def test_changing_the_token_invalidates_all_sessions() -> None:
    cookie = OPERATOR_SESSIONS.start_session({"token": TOKEN}, NOW)
    with pytest.raises(HTTPError):
        TokenSessions(TokenAccess("another")).authenticate(cookie, NOW, client_address="")


@pytest.mark.parametrize("token", ["", "t", TOKEN[:-1], "é", "\ud800"])
def test_wrong_token_is_rejected(token: str) -> None:
    with pytest.raises(HTTPError) as caught:
        OPERATOR_SESSIONS.start_session({"token": token}, NOW)
    assert caught.value.status == 401


@given(cookie=st.text(max_size=80))
def test_arbitrary_cookie_is_rejected(cookie: str) -> None:
    with pytest.raises(HTTPError) as caught:
        OPERATOR_SESSIONS.authenticate(cookie, NOW, client_address="")
    assert caught.value.status == 401


def test_keystone_cookie_is_useless_without_the_services_key() -> None:
    sessions, cookie = create_keystone_sessions("unused"), create_cookie(TOKEN)
    assert TOKEN.encode() not in cookie.encode() + base64_decode(cookie)
    assert sessions.get_session_id(cookie) == TOKEN
    for verifier, given_cookie in (
        (replace(sessions, secret_key=b"other"), cookie),
        (sessions, TOKEN),
        (sessions, f"!{cookie}"),
        (sessions, "é"),
    ):
        with pytest.raises(HTTPError) as caught:
            verifier.authenticate(given_cookie, NOW, client_address="")
        assert caught.value.status == 401


class NamedAccess:
    """Takes a token for the user's name, or for the status to fail with if it is a number."""

    def authenticate(self, environ: Environ, resource: object = None) -> Caller:
        token = environ["HTTP_X_AUTH_TOKEN"]
        if token.isdigit():
            raise HTTPError("rejected", status=int(token))
        return Caller(token)


def test_several_cookies_must_identify_one_user(tmp_path: Path) -> None:
    sessions = replace(create_keystone_sessions("unused"), access=NamedAccess())
    with closing(open_state_registry(tmp_path)) as registry:
        sign_in = SignIn(sessions, registry, ManualClock(), SignInFailures(ManualClock()), secure=False)

        def authenticate(*cookies: str) -> Caller:
            header = "; ".join(f"configdb-sync-admin={create_cookie(cookie)}" for cookie in cookies)
            return sign_in.authenticate({"HTTP_COOKIE": header})

        assert authenticate("401", "429", "ann").name == "ann"
        for cookies, status in {("ann", "bob"): 400, ("401", "503"): 503}.items():
            with pytest.raises(HTTPError) as caught:
                authenticate(*cookies)
            assert caught.value.status == status


def test_keystone_login_uses_only_the_submitted_credentials() -> None:
    login_environs: list[dict[str, str]] = []
    form = {"username": "ann", "password": "p w", "project": " p ", "domain": ""}
    create_keystone_sessions("gAAAA-token_", login_environs).start_session(form, NOW)
    assert login_environs == [
        {
            "OS_AUTH_URL": "http://keystone/v3",
            "OS_USERNAME": "ann",
            "OS_PASSWORD": "p w",
            "OS_PROJECT_NAME": "p",
            "OS_USER_DOMAIN_NAME": "Own",
            "OS_PROJECT_DOMAIN_NAME": "Own",
        }
    ]


@pytest.mark.parametrize(
    ("token", "code"),
    [
        (AccessError("no"), 401),
        (UnavailableError("unavailable"), 503),
        ("x" * 4000, 503),
    ],
)
def test_failed_login_or_unusable_token_is_reported(token: str | Exception, code: int) -> None:
    with pytest.raises(HTTPError) as caught:
        create_keystone_sessions(token).start_session({"username": "ann", "password": "secret-word"}, NOW)
    assert caught.value.status == code
    assert "secret-word" not in str(caught.value)


@pytest.mark.parametrize("is_unavailable", [False, True])
def test_signing_out_revokes_the_keystone_token(is_unavailable: bool) -> None:
    revoked_tokens: list[str] = []

    def revoke(token: str) -> None:
        revoked_tokens.append(token)
        if is_unavailable:
            raise UnavailableError("connection refused")

    sessions = replace(create_keystone_sessions("x"), revoke=revoke)
    remembered_until = sessions.end_session(create_cookie("gAAAA-token"), NOW, client_address="")
    assert remembered_until > NOW + 7 * 24 * 3600, "the revocation must be remembered for more than a week"
    assert revoked_tokens == ["gAAAA-token"]


def test_failed_attempts_are_limited_per_address_across_workers() -> None:
    clock = ManualClock()
    failures = SignInFailures(clock)
    for _ in range(9):
        failures.record("a")
    failures.reject_if_over_limit("a")
    processes.wait_for_child(processes.fork(lambda: failures.record("a")))
    with pytest.raises(HTTPError) as caught:
        failures.reject_if_over_limit("a")
    assert (caught.value.status, dict(caught.value.headers)["Retry-After"]) == (429, "60")
    failures.reject_if_over_limit("b")
    clock.advance(61)
    failures.reject_if_over_limit("a")

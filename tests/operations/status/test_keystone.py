"""Signing in to the pages with a real Keystone, whose roles and token revocation apply."""

from dataclasses import replace
from pathlib import Path

import pytest

from configdb_sync.basics.settings.state_directory import StateDirectory
from tests.operations.status.signing_in import create_keystone_sessions, get_cookie_header, sign_in, without_token
from tests.peers import keystone as peer
from tests.support.waiting import wait_until
from tests.tenants.support import run_tenant_service

MEMBER = {"username": "onlooker", "password": "member-password", "project": "admin", "domain": "Default"}
ADMIN = {"username": "admin", "password": peer.PASSWORD, "project": "admin", "domain": ""}


def test_keystone_users_sign_in_and_out(keystone: peer.Keystone, tmp_path: Path) -> None:
    arguments = (*peer.AUTH_OPTIONS, "--drivers", "none")
    keystone.add_user("onlooker", "member-password", "member")
    state = tmp_path / "state"
    with run_tenant_service(state, *arguments, setup=peer.SHORT_TOKEN_CACHE, **keystone.environ) as (admin, _):
        admin_login = sign_in(admin, **ADMIN)
        assert (admin_login.status, admin_login.headers["location"]) == (303, "/status")
        page = without_token(admin).get("/status", get_cookie_header(admin_login))
        assert page.status == 200
        assert "Sign out (<bdi>admin</bdi>)" in page.body.decode()
        for wrong_field in ({"password": "no"}, {"username": "nobody"}, {"project": "none"}, {"domain": "none"}):
            failed_login = sign_in(admin, **{**ADMIN, **wrong_field})
            assert failed_login.status == 401
            assert "set-cookie" not in failed_login.headers
            assert peer.PASSWORD not in failed_login.body.decode()
        # A user without the admin role can sign in, but sees no more than through the API.
        member_login = sign_in(admin, **MEMBER)
        assert without_token(admin).get("/status", get_cookie_header(member_login)).status == 403
        sign_out = without_token(admin).post("/status/sign-out", get_cookie_header(member_login))
        assert sign_out.status == 303
        # Repeat the request so that it reaches every worker.
        assert {without_token(admin).get("/status", get_cookie_header(member_login)).status for _ in range(6)} == {303}
        secret_key = StateDirectory(state).read_mask_key()
        get_token = replace(create_keystone_sessions("unused"), secret_key=secret_key).get_session_id
        _, _, member_cookie = get_cookie_header(member_login).partition("=")
        assert not keystone.is_valid(get_token(member_cookie)), "the token must be revoked in Keystone too"
        _, _, cookie = get_cookie_header(admin_login).partition("=")
        assert not keystone.is_valid(cookie), "browsers send the cookie to every port of the master"
        keystone.revoke(get_token(cookie))
        wait_until(
            lambda: (
                {without_token(admin).get("/status", get_cookie_header(admin_login)).status for _ in range(6)} == {303}
            ),
            timeout=60,
        )


@pytest.mark.slow
def test_keystone_outage_returns_503(tmp_path: Path) -> None:
    environ = peer.Keystone("http://127.0.0.1:1/v3", tmp_path).environ
    arguments = ("--auth", "keystone", "--drivers", "none")
    with run_tenant_service(tmp_path / "state", *arguments, **environ) as (api, _):
        reply = sign_in(api, **ADMIN)
        assert (reply.status, reply.headers["retry-after"]) == (503, "5")
        assert "Keystone is unavailable" in reply.body.decode()

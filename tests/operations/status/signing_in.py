"""Sign in to the status page, with its form or with a prepared session."""

from urllib.parse import urlencode

from configdb_sync.infrastructure.keystone.clouds import Cloud
from configdb_sync.infrastructure.web.access import OpenAccess
from configdb_sync.tenant_service.sessions import KeystoneSessions
from tests.tenants.support import Api, Reply

FORM_CONTENT_TYPE = "Content-Type: application/x-www-form-urlencoded"
NOW = 1_800_000_000.0
CLOUD = Cloud("password", {"auth_url": "http://keystone/v3", "password": "service", "user_domain_name": "Own"})


def without_token(api: Api) -> Api:
    """Return a client for the same endpoint that sends no token."""

    class AnonymousApi(Api):
        def __call__(
            self, method: str, target: str, *headers: str, body: bytes | None = None, json: object = ...
        ) -> Reply:
            del json
            lines = [f"{method} {target} HTTP/1.1", "Host: test", "Connection: close", *headers]
            lines += [] if body is None else [f"Content-Length: {len(body)}"]
            return self.send_raw("\r\n".join([*lines, "", ""]).encode("latin-1") + (body or b""))

    return AnonymousApi(api.port, "")


def sign_in(api: Api, *headers: str, **fields: str) -> Reply:
    return without_token(api)("POST", "/status/sign-in", FORM_CONTENT_TYPE, *headers, body=urlencode(fields).encode())


def get_cookie_header(reply: Reply) -> str:
    return f"Cookie: {reply.headers['set-cookie'].partition(';')[0]}"


def create_keystone_sessions(
    token_or_error: str | Exception, login_environs: list[dict[str, str]] | None = None
) -> KeystoneSessions:
    """Return sessions whose login returns or raises ``token_or_error``.

    Each login appends its variables to ``login_environs``.
    """

    def log_in(environ: object) -> str:
        if login_environs is not None:
            login_environs.append(dict(environ))
        if isinstance(token_or_error, Exception):
            raise token_or_error
        return token_or_error

    return KeystoneSessions(CLOUD, OpenAccess(), b"key", log_in)


def create_cookie(token: str) -> str:
    return create_keystone_sessions(token).start_session({}, NOW)

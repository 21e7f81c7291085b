"""Cookie sessions for browsers, which cannot send ``X-Auth-Token``.

A session cookie is accepted only for viewing pages, and signing out revokes it. There are two kinds of cookie:

- With ``--auth token``, the cookie is signed with the token but does not contain it. A stolen cookie only gives
  read access, and expires after eight hours.
- With Keystone, the cookie contains the user's Keystone token. Browsers send a cookie to every port of the host, so the
  token is encrypted to hide it from other services there.
"""

import base64
import hashlib
import hmac
import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Protocol

import msgspec
from cryptography.fernet import Fernet, InvalidToken
from itsdangerous import BadData, Signer, base64_decode, base64_encode

from configdb_sync.basics.common.clock import generate_message_id
from configdb_sync.errors import AccessError, ConfigDBSyncError, SettingsError
from configdb_sync.infrastructure.keystone.clouds import MASTER_DOMAIN, Cloud, Domain
from configdb_sync.infrastructure.keystone.passwords import build_login
from configdb_sync.infrastructure.web.access import Access, Caller, TokenAccess
from configdb_sync.infrastructure.web.errors import HTTPError, http_error

log = logging.getLogger(__name__)

SESSION_SECONDS = 8 * 3600
SESSION_EXPIRED_MESSAGE = "your session has expired; sign in again"

_MAX_COOKIE_BYTES = 3800
"""The longest cookie value. Browsers drop a cookie that exceeds 4096 bytes including its name and attributes."""
_MAX_KEYSTONE_TOKEN_SECONDS = 30 * 24 * 3600
"""An upper bound for the lifetime of a Keystone token."""


@dataclass(frozen=True)
class FormField:
    """A field of the sign-in form. ``value`` is its initial value."""

    name: str
    label: str
    is_secret: bool = False
    is_required: bool = True
    value: str = ""


class Sessions(Protocol):
    """A sign-in method. ``now`` is a Unix timestamp, and ``client_address`` is the client's IP address."""

    @property
    def fields(self) -> tuple[FormField, ...]:
        """The fields of the sign-in form."""

    def start_session(self, form: Mapping[str, str], now: float) -> str:
        """Check the submitted credentials and return a cookie value. Raises ``HTTPError`` 401 or 503."""

    def authenticate(self, cookie: str, now: float, client_address: str) -> Caller:
        """Return the caller that a cookie identifies.

        Raises ``HTTPError`` 401 if the cookie is invalid or expired, or 503 if it cannot be checked.
        """

    def end_session(self, cookie: str, now: float, client_address: str) -> float:
        """Revoke the session's Keystone token, if there is one, and return the cookie's expiry time.

        The caller must record the session as revoked until that time. Raises ``HTTPError`` 401 if the cookie is
        invalid, or 503 if it cannot be checked.
        """

    def get_session_id(self, cookie: str) -> str:
        """Return the part of a valid cookie that identifies its session."""


def build_unauthorized_error(message: str = "sign in to see this page") -> HTTPError:
    """Return a 401 error."""
    return http_error(401, message, ("WWW-Authenticate", 'Bearer realm="tenants"'))


class _SessionPayload(msgspec.Struct, array_like=True):
    """The signed content of a cookie. The nonce separates sessions that start within the same second."""

    expires_at: int
    nonce: str


@dataclass(frozen=True)
class TokenSessions(Sessions):
    """Sessions for holders of the operators' token."""

    access: TokenAccess

    @property
    def fields(self) -> tuple[FormField, ...]:
        """The fields of the sign-in form."""
        return (FormField("token", "Token", is_secret=True),)

    def start_session(self, form: Mapping[str, str], now: float) -> str:
        """Check the token and return a signed cookie value."""
        submitted_token = form.get("token", "").strip().encode("utf-8", "replace")
        if not hmac.compare_digest(submitted_token, self.access.token.encode("utf-8")):
            raise build_unauthorized_error("the token is not valid")
        payload = _SessionPayload(int(now) + SESSION_SECONDS, generate_message_id())
        return self._create_signer().sign(base64_encode(msgspec.json.encode(payload))).decode("ascii")

    def authenticate(self, cookie: str, now: float, client_address: str) -> Caller:
        """Verify the cookie, and return a caller with the permissions of the operator token."""
        self._verify_cookie(cookie, now)
        return self.access.authenticate({"HTTP_X_AUTH_TOKEN": self.access.token, "REMOTE_ADDR": client_address})

    def end_session(self, cookie: str, now: float, client_address: str) -> float:
        """Verify the cookie and return its expiry time. The caller records the session as revoked until then."""
        del client_address
        return self._verify_cookie(cookie, now).expires_at

    def get_session_id(self, cookie: str) -> str:
        """Return the cookie's payload, without the signature.

        The same signature has several valid Base64 encodings. If it were part of the session ID, a client could reuse a
        revoked cookie by encoding the signature differently.
        """
        return cookie.rpartition(".")[0]

    def _verify_cookie(self, cookie: str, now: float) -> _SessionPayload:
        try:
            payload = msgspec.json.decode(base64_decode(self._create_signer().unsign(cookie)), type=_SessionPayload)
        except BadData, msgspec.DecodeError, UnicodeError:
            raise build_unauthorized_error() from None
        if payload.expires_at <= now:
            raise build_unauthorized_error(SESSION_EXPIRED_MESSAGE)
        return payload

    def _create_signer(self) -> Signer:
        return Signer(self.access.token, salt="status page", key_derivation="hmac", digest_method=hashlib.sha256)


LogIn = Callable[[Mapping[str, str]], str]
"""Returns a Keystone token for a set of ``OS_*`` variables. Raises ``AccessError`` or ``UnavailableError``."""
Revoke = Callable[[str], None]
"""Revokes a Keystone token. Raises ``ConfigDBSyncError``."""


@dataclass(frozen=True)
class KeystoneSessions(Sessions):
    """Sessions for Keystone users. The endpoint's ``access`` checks the token on every page.

    The key that encrypts the cookies is derived from ``secret_key``, which all workers share.
    """

    cloud: Cloud
    access: Access
    secret_key: bytes = field(repr=False)
    log_in: LogIn
    revoke: Revoke = field(default=lambda _: None)

    @property
    def fields(self) -> tuple[FormField, ...]:
        """The fields of the sign-in form."""
        # If the service's domain is configured by ID, leave the field empty. An empty field selects that domain.
        domain = self.cloud.user_domain
        return (
            FormField("username", "User"),
            FormField("password", "Password", is_secret=True),
            # Prefill the project. The Fuel UI does not ask for a project, so Fuel users may not know its name.
            FormField("project", "Project", value="admin" if domain.value == MASTER_DOMAIN else ""),
            FormField("domain", "Domain", is_required=False, value=domain.value if domain.attribute == "name" else ""),
        )

    def start_session(self, form: Mapping[str, str], now: float) -> str:
        """Log in to Keystone and return the encrypted token."""
        domain_name = form.get("domain", "").strip()
        domain = Domain("name", domain_name) if domain_name else self.cloud.user_domain
        environ = build_login(
            self.cloud, form.get("username", ""), form.get("password", ""), form.get("project", "").strip(), domain
        )
        try:
            token = self.log_in(environ)
        except AccessError, SettingsError:
            raise build_unauthorized_error(f"Keystone rejected this user, password or project in {domain}") from None
        except ConfigDBSyncError as error:
            raise http_error(503, "Keystone is unavailable", ("Retry-After", "5")) from error
        cookie = self._create_cipher().encrypt_at_time(token.encode(), int(now)).decode("ascii")
        if len(cookie) > _MAX_COOKIE_BYTES:
            raise http_error(503, "Keystone's token does not fit in a cookie; use the API with X-Auth-Token instead")
        return cookie

    def authenticate(self, cookie: str, now: float, client_address: str) -> Caller:
        """Return the user that the token belongs to."""
        del now
        return self.access.authenticate({"HTTP_X_AUTH_TOKEN": self._decrypt(cookie), "REMOTE_ADDR": client_address})

    def end_session(self, cookie: str, now: float, client_address: str) -> float:
        """Revoke the session's Keystone token, which would otherwise remain valid for other services."""
        self.authenticate(cookie, now, client_address)
        try:
            self.revoke(self._decrypt(cookie))
        except ConfigDBSyncError as error:
            log.warning("cannot revoke a Keystone token at sign-out, so other services still accept it: %s", error)
        return now + _MAX_KEYSTONE_TOKEN_SECONDS

    def get_session_id(self, cookie: str) -> str:
        """Return the decrypted Keystone token as the session ID.

        The cookie itself is unsuitable, because a client could reuse a revoked cookie by changing its Base64 encoding.
        """
        return self._decrypt(cookie)

    def _decrypt(self, cookie: str) -> str:
        try:
            return self._create_cipher().decrypt(cookie).decode()
        except InvalidToken, ValueError:
            raise build_unauthorized_error() from None

    def _create_cipher(self) -> Fernet:
        # The digests of masked values use this secret as the HMAC key. Pass the secret as the HMAC message here, so
        # that no such digest can equal the encryption key.
        return Fernet(base64.urlsafe_b64encode(hmac.digest(b"status page", self.secret_key, "sha256")))

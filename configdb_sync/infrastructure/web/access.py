"""The interface of the authentication methods, and the simple methods: open access and shared tokens.

Authorization is left to the policy.
"""

import hashlib
import hmac
import re
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass, field
from typing import Any, Protocol

from configdb_sync.infrastructure.web.errors import HTTPError, http_error
from configdb_sync.infrastructure.web.requests import Environ, decode_header

MAX_CACHE_ENTRIES = 10_000
"""The maximum number of entries in each cache of clients or tokens."""
_AUTHORIZATION_SEPARATOR = re.compile(r", *(?=\w+ )")
METRICS_ROLE = "metrics_reader"
"""A role that may only read the metrics."""


AUTHOR_HEADER = "X-Configdb-Author"


@dataclass(frozen=True)
class Caller:
    """The authenticated sender of a request. The policy decides what it may do.

    Attributes:
        name: The user name, for logs and the audit trail. Users in different Keystone domains may share it.
        roles: The caller's role names.
        is_operator_project: Whether the token is scoped to an operator project or comes from a token file.
        user_id: The Keystone user ID, or None if the caller did not authenticate with Keystone.
        project: The ID of the Keystone project that the token is scoped to, if any.
        tenant: The tenant that the token was issued for, if it is a tenant token.
        issued_at: When Keystone issued the token, as a Unix timestamp; 0 if that is unknown.
    """

    name: str
    _: KW_ONLY
    roles: frozenset[str] = frozenset()
    is_operator_project: bool = False
    user_id: str | None = None
    project: str | None = None
    tenant: str | None = None
    issued_at: float = field(default=0.0, compare=False)

    def get_author(self, environ: Environ) -> str:
        """Return whom to record for a write. A shared token names nobody, so its holder may send a name."""
        return (self.user_id is None and decode_header(environ, AUTHOR_HEADER)) or self.name


ANONYMOUS = Caller("nobody")
"""The placeholder caller for routes that do not require a token."""
METRICS_CALLER = Caller("metrics", roles=frozenset({METRICS_ROLE}), is_operator_project=True)
"""The caller for requests that authenticate with the metrics token."""


class Access(Protocol):
    """An authentication method."""

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        """Return the caller, or raise ``HTTPError`` 401 or 403.

        ``resource`` is the resource that the URL refers to. It is needed because some tokens are valid for only one
        resource.
        """


@dataclass(frozen=True)
class OpenAccess:
    """An authentication method that accepts every request as coming from an operator with ``role``.

    It is used in-process, and by services that listen on a loopback address with ``--auth none``.
    """

    role: str = "admin"

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        """Return an anonymous operator."""
        del environ, resource
        return Caller("anonymous", roles=frozenset({self.role}), is_operator_project=True)


@dataclass(frozen=True)
class TokenAccess:
    """Authenticates requests with a shared token.

    A client that sends the token is treated as an operator with the given ``role``. ``realm`` is the service name to
    show in a 401 response.
    """

    token: str = field(repr=False)
    role: str = "admin"
    realm: str = "tenants"

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        """Return the operator, or raise ``HTTPError`` 401."""
        del resource
        check_token(environ, self.token, self.realm)
        return Caller("token", roles=frozenset({self.role}), is_operator_project=True)


@dataclass(frozen=True)
class MetricsAccess:
    """An authentication method that accepts the metrics token, and passes all other requests to ``fallback``.

    The policy allows the metrics token to read only the metrics.
    """

    fallback: Access
    token: str = field(repr=False)

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        """Return the caller, or raise the ``HTTPError`` of the fallback."""
        if resource is None:
            with suppress(HTTPError):
                check_token(environ, self.token)
                return METRICS_CALLER
        return self.fallback.authenticate(environ, resource)


def build_forbidden_error(rule: str, caller: Caller) -> HTTPError:
    """Return the 403 error for a request that is denied by a policy rule.

    The error does not reveal anything about the requested resource.
    """
    message = f"the policy rule {str(rule)!r} does not allow user {caller.name!r} to make this request"
    if caller.user_id is not None and not caller.is_operator_project:
        message += (
            "; the default policy ignores a user's roles unless the token is scoped to an operator project or the"
            " service project"
        )
    return http_error(403, message)


def get_request_token(environ: Environ) -> str | None:
    """Return the token from ``X-Auth-Token`` or ``Authorization: Bearer``, if there is one.

    Raises ``HTTPError`` 400 if the request contains two different tokens.
    """
    tokens = {str(environ.get("HTTP_X_AUTH_TOKEN", ""))}
    # The server joins repeated headers with commas. Other schemes are meant for a proxy.
    for authorization in _AUTHORIZATION_SEPARATOR.split(str(environ.get("HTTP_AUTHORIZATION", ""))):
        scheme, _, credentials = authorization.partition(" ")
        if scheme.lower() == "bearer":
            tokens.add(credentials.strip())
    tokens.discard("")
    if len(tokens) > 1:
        raise http_error(400, "the request has two different tokens; send one, in the X-Auth-Token header")
    return next(iter(tokens), None)


def get_basic_credentials(environ: Environ) -> str | None:
    """Return the encoded credentials in ``Authorization: Basic``. Beside a token, they are meant for a proxy."""
    scheme, _, credentials = str(environ.get("HTTP_AUTHORIZATION", "")).partition(" ")
    return credentials.strip() if scheme.lower() == "basic" and get_request_token(environ) is None else None


def check_token(environ: Environ, token: str, realm: str = "tenants") -> None:
    """Raise ``HTTPError`` 401 unless the request carries ``token``."""
    request_token = get_request_token(environ)
    challenge = ("WWW-Authenticate", f'Bearer realm="{realm}"')
    if request_token is None:
        raise http_error(401, "authentication required; send a token in the X-Auth-Token header", challenge)
    # Compare in constant time, and as bytes because compare_digest rejects non-ASCII strings.
    if not hmac.compare_digest(request_token.encode("latin-1", "replace"), token.encode("utf-8")):
        raise http_error(401, "the token is not valid for this service", challenge)


def hash_token(token: str) -> bytes:
    """Return a digest to use as a cache key, so that the cache does not hold the token."""
    return hashlib.sha256(token.encode("latin-1", "replace")).digest()

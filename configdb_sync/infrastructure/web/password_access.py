"""Authentication with a Keystone user name and password."""

import base64
import threading
from collections.abc import Callable
from typing import Any

from cachetools import LRUCache

from configdb_sync.errors import AccessError, ConfigDBError, SettingsError
from configdb_sync.infrastructure.web.access import MAX_CACHE_ENTRIES, Access, Caller, get_basic_credentials, hash_token
from configdb_sync.infrastructure.web.errors import HTTPError, http_error
from configdb_sync.infrastructure.web.requests import Environ


class PasswordAccess:
    """Extends Keystone authentication to a user name and password, sent as HTTP Basic credentials. Thread-safe.

    A tool then needs neither a route to Keystone nor its certificate, and never has to renew a token. ``log_in``
    exchanges the credentials for a token, which is reused for as long as ``inner`` accepts it. Keystone revokes that
    token when the user is disabled or deleted, or gets a new password.

    The 401 response never asks for Basic credentials. A browser would remember them, and attach them to requests that
    other sites make.
    """

    def __init__(self, inner: Access, log_in: Callable[[str, str], str]) -> None:
        self._inner = inner
        self._log_in = log_in
        self._lock = threading.Lock()
        self._tokens: LRUCache[bytes, str] = LRUCache(MAX_CACHE_ENTRIES)

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        """Return the caller, or raise ``HTTPError`` 401 or 503."""
        credentials = get_basic_credentials(environ)
        if credentials is None:
            return self._authenticate_token(environ, resource)
        cache_key = hash_token(credentials)
        with self._lock:
            token = self._tokens.get(cache_key)
        if token is not None:
            try:
                return self._inner.authenticate({"HTTP_X_AUTH_TOKEN": token}, resource)
            except HTTPError as error:
                if error.status != 401:
                    raise
        token = self._fetch_token(credentials)
        with self._lock:
            self._tokens[cache_key] = token
        return self._inner.authenticate({"HTTP_X_AUTH_TOKEN": token}, resource)

    def _authenticate_token(self, environ: Environ, resource: Any) -> Caller:
        try:
            return self._inner.authenticate(environ, resource)
        except HTTPError as error:
            if error.status != 401:
                raise
            # Clients such as Ansible wait for a Basic challenge by default, so their users need to be told.
            message = f"{error.message}, or send Basic credentials without waiting for a challenge"
            raise http_error(401, message, *error.headers) from None

    def _fetch_token(self, credentials: str) -> str:
        try:
            return self._log_in(*_decode_basic_credentials(credentials))
        except ValueError, AccessError, SettingsError:
            message = "Keystone rejected this user name and password, or the user has no role in this service's project"
            raise http_error(401, message, ("WWW-Authenticate", 'Keystone realm="configdb-sync"')) from None
        except ConfigDBError as error:
            raise http_error(503, "Keystone is unavailable", ("Retry-After", "5")) from error


def _decode_basic_credentials(credentials: str) -> tuple[str, str]:
    """Return the user name and the password. Raises ``ValueError``."""
    content = base64.b64decode(credentials, validate=True)
    try:
        text = content.decode("utf-8")
    except UnicodeDecodeError:
        text = content.decode("latin-1")  # The requests library uses this encoding.
    username, password = text.split(":", 1)
    if not (username and password and text.isprintable()):
        raise ValueError("the credentials are incomplete or contain control characters")
    return username, password

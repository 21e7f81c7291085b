"""Provide authentication tokens for HTTP requests.

If a server rejects a token, the token source tries to obtain a new token. Error messages never contain a token.
"""

import threading
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from configdb_sync.basics.common.private_files import read_private_file
from configdb_sync.errors import SettingsError

_MAX_TOKEN_LENGTH = 16 * 1024


class TokenSource(Protocol):
    """Provides tokens. Implementations are thread-safe."""

    def get_token(self) -> str:
        """Return the current token. Raises ``AccessError`` or ``UnavailableError`` if none can be obtained."""

    def renew(self, rejected_token: str) -> str | None:
        """Return a replacement for ``rejected_token``, or None if no other token is available."""


class RenewableToken:
    """A token that is fetched on first use, and again after it is rejected. All threads share the token."""

    def __init__(self, fetch: Callable[[], str]) -> None:
        self._fetch = fetch
        self._lock = threading.Lock()
        self._token: str | None = None

    def get_token(self) -> str:
        """Return the current token, fetching it if necessary."""
        with self._lock:
            if self._token is None:
                self._token = self._fetch()
            return self._token

    def renew(self, rejected_token: str) -> str | None:
        """Fetch a new token, unless another thread already has. Return None if the token is unchanged."""
        with self._lock:
            if self._token is None or self._token == rejected_token:
                self._token = self._fetch()
            return self._token if self._token != rejected_token else None


def from_file(path: Path) -> RenewableToken:
    """Return a source that reads the token from a file, and reads it again after a rejection."""
    return RenewableToken(lambda: _read_token_file(path))


def validate_token(token: str, label: str) -> str:
    """Strip whitespace from a token and check that it is a valid header value.

    Raises ``SettingsError``, whose message refers to the token as ``label``.
    """
    token = token.strip()
    if not token or len(token) > _MAX_TOKEN_LENGTH or not token.isascii() or not token.isprintable() or " " in token:
        raise SettingsError(
            f"{label} is not a valid token", hint="use a single line of printable ASCII characters without spaces"
        )
    return token


def _read_token_file(path: Path) -> str:
    content = read_private_file(path, "the token file", limit=_MAX_TOKEN_LENGTH + 1, hint="check --configdb-token-file")
    return validate_token(content.decode("latin-1"), f"the content of {path}")

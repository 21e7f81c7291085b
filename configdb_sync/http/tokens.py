"""Where a call's token comes from, and how a refused one is renewed (S06). No token is ever shown."""

from __future__ import annotations

import threading
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from configdb_sync.common.private_files import read_private_file
from configdb_sync.errors import SettingsError

_MAX_TOKEN_LENGTH = 16 * 1024


class TokenSource(Protocol):
    """Gives tokens to several threads."""

    def get_token(self) -> str:
        """Return the token to send; raises ``AccessError`` or ``UnavailableError`` if there is none."""

    def renew(self, refused: str) -> str | None:
        """Return another token than the one that was refused, or None if there is no other."""


class FixedToken:
    """One token, given."""

    def __init__(self, token: str) -> None:
        self._token = validate_token(token, "the token")

    def get_token(self) -> str:
        """Return it."""
        return self._token

    def renew(self, refused: str) -> str | None:
        """Return it if another one was refused, else None."""
        return self._token if refused != self._token else None


class RenewableToken:
    """A token that ``fetch`` gets; asked again only when the one in hand was refused, by one thread for all."""

    def __init__(self, fetch: Callable[[], str], renew: Callable[[], str] | None = None) -> None:
        self._fetch = fetch
        self._renew = renew or fetch
        self._lock = threading.Lock()
        self._token: str | None = None

    def get_token(self) -> str:
        """Return the token in hand, or fetch the first."""
        with self._lock:
            if self._token is None:
                self._token = self._fetch()
            return self._token

    def renew(self, refused: str) -> str | None:
        """Return the token that another thread got meanwhile, or get a new one; None if it is the same again."""
        with self._lock:
            if self._token is None or self._token == refused:
                self._token = self._renew()
            return self._token if self._token != refused else None


def from_file(path: Path) -> RenewableToken:
    """Return the token of a file, read again when it was refused (the file may have been changed meanwhile)."""
    return RenewableToken(lambda: _read_token_file(path))


def validate_token(token: str, label: str) -> str:
    """Return a token that can stand in a header; ``SettingsError`` names ``what`` and never shows it."""
    found = token.strip()
    if not found or len(found) > _MAX_TOKEN_LENGTH or not found.isascii() or not found.isprintable() or " " in found:
        raise SettingsError(f"{label} is no token", hint="give one line of printable ASCII characters without spaces")
    return found


def _read_token_file(path: Path) -> str:
    content = read_private_file(path, "the token file", limit=_MAX_TOKEN_LENGTH + 1, hint="see --configdb-token-file")
    return validate_token(content.decode("latin-1"), f"the content of {path}")

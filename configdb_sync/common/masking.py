"""Detection and masking of secrets in a cloud's settings (U3, U20, Y20).

A leaf is secret if any key on its path has a secret-like name, or if its text looks like a secret. It is displayed as a
short HMAC under a key from the state directory. Equal secrets look equal, but cannot be guessed without that key.
"""

from __future__ import annotations

import functools
import hashlib
import hmac
import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from configdb_sync.common.jsonvalues import ABSENT, Json, dumps_canonical

_SECRET_NAME = re.compile(
    # `key` is secret only with a prefix, as in `api_key` or `fernet_keys`. On its own it is too common.
    r"(?<!public)(?<!primary)(?<!foreign)(?<!routing)(?<!sort)(?<!partition)(?<=[^\W_])[_\W]+keys?(?:$|[\W\d]|_\d)"
    r"|(?:auth|ssh|api|access|encryption|signing|master|shared|account|license)keys?(?:$|[\W\d]|_\d)"
    r"|private[_\W]?key|(?:rsa|ssh|ssl|tls|key|cert)[_\W]?private"
    r"|(?<!by)(?<!com)pass(?:wd|word|phrase|code)?s?(?:$|[_\W\d])(?!through)|password|passwd|pwd?(?:$|[_\W\d])"
    r"|secret|token|credential|cookie|psk|cert(?:$|[_\W\d])|certificate|hmac|salt(?:$|[_\W\d])|seed(?:$|[_\W\d])"
    r"|snmp[_\W]?community|community[_\W]?string",
    re.IGNORECASE,
)
_METADATA_SUFFIX = re.compile(
    r"[_\W](?:provider|source|driver|backend|algorithm|format|expiration|expiry|lifetime|ttl|length)$", re.IGNORECASE
)
"""Matches names that describe a secret but do not contain one, such as `token_provider` and `cert_source`."""
_CAMEL_CASE_BOUNDARY = re.compile(r"(?<=[a-z0-9])(?=[A-Z])")
_SECRET_TEXT = re.compile(
    r"-----BEGIN|://[^/\s:@]*:[^/\s@]+@|(?:password|passwd|secret|token|api_?key)\s*[=:]\s*\S"
    # A Ceph key.
    r"|\bAQ[A-Za-z0-9+/]{36}==",
    re.IGNORECASE,
)

_MIN_EMBEDDED_LENGTH = 6
"""Shorter secrets would match inside unrelated strings by chance."""

Path = tuple[str, ...]
"""The keys, and list indexes as strings, that lead from the top of a document to a value."""


@functools.lru_cache(maxsize=4096)  # the patterns are slow, and all nodes have the same few hundred names
def is_secret_name(name: str) -> bool:
    """Return whether everything below a key of this name is secret."""
    snake_case_name = _CAMEL_CASE_BOUNDARY.sub("_", name)  # apiKey is api_key
    return _SECRET_NAME.search(snake_case_name) is not None and _METADATA_SUFFIX.search(snake_case_name) is None


def is_secret_path(path: Sequence[str]) -> bool:
    """Return whether any key on the path has a secret-like name."""
    return any(map(is_secret_name, path))


def contains_mask(text: str) -> bool:
    """Return whether a string contains a placeholder produced by ``Masker``."""
    return re.search(r"<masked [0-9a-f]+>", text) is not None


@dataclass(frozen=True)
class Masker:
    """Replaces secrets with placeholders.

    ``secret_keys`` and ``secret_values`` come from sensitive override rules, and are masked regardless of their names.
    """

    key: bytes = field(repr=False)
    secret_keys: frozenset[Path] = frozenset()
    secret_values: frozenset[str] = field(default=frozenset(), repr=False)

    def is_secret(self, path: Sequence[str]) -> bool:
        """Return whether everything at and below a key is secret."""
        return is_secret_path(path) or any(tuple(path[: len(key)]) == key for key in self.secret_keys)

    def format_placeholder(self, value: Json) -> str:
        """Return the placeholder for a secret value. Equal values have equal placeholders."""
        digest = hmac.new(self.key, dumps_canonical(value).encode("ascii"), hashlib.sha256).hexdigest()
        return f"<masked {digest[:8]}>"

    def mask(self, path: Sequence[str], value: Json) -> Json:
        """Return the ``value`` at ``path`` with each secret leaf replaced by a placeholder.

        Null, booleans and ``ABSENT`` reveal nothing, so they are not masked.
        """
        return self._mask_leaves(tuple(path), value, secret=self.is_secret(path))

    def mask_sensitive(self, path: Path, value: Json) -> Json:
        """Like ``mask``, but mask only ``secret_keys`` and ``secret_values``, not values that merely look secret."""
        if path in self.secret_keys or (isinstance(value, str) and self._contains_secret_value(value)):
            return self._mask_leaves(path, value, secret=True)
        if isinstance(value, dict):
            return {key: self.mask_sensitive((*path, key), child) for key, child in value.items()}
        return [self.mask_sensitive(path, child) for child in value] if isinstance(value, list) else value

    def _mask_leaves(self, path: Path, value: Json, *, secret: bool) -> Json:
        """Mask the secret leaves of the ``value`` at ``path``. If ``secret`` is true, all its leaves are secret."""
        secret = secret or path in self.secret_keys
        if isinstance(value, dict):
            return {
                key: self._mask_leaves((*path, key), child, secret=secret or is_secret_name(key))
                for key, child in value.items()
            }
        if isinstance(value, list):
            return [self._mask_leaves(path, child, secret=secret) for child in value]
        if value is None or value is ABSENT or isinstance(value, bool):
            return value
        if secret or (isinstance(value, str) and (self._contains_secret_value(value) or _SECRET_TEXT.search(value))):
            return self.format_placeholder(value) if value != "" else value
        return value

    def _contains_secret_value(self, text: str) -> bool:
        if text in self.secret_values:
            return True
        return any(len(secret) >= _MIN_EMBEDDED_LENGTH and secret in text for secret in self.secret_values)

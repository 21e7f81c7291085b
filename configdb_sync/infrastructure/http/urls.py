"""Validation and redaction of server URLs, and the rule for following a redirect to HTTPS."""

from __future__ import annotations

import re
import secrets
from dataclasses import dataclass
from urllib.parse import urlsplit, urlunsplit

from configdb_sync.errors import SettingsError

REDIRECT_STATUSES = frozenset({301, 302, 303, 307, 308})
_CACHE_BUSTER = re.compile(r"[?&]_=[0-9a-f]{16}\Z")
_LOOPBACK = re.compile(r"localhost|127(\.\d{1,3}){3}|::1", re.IGNORECASE)


@dataclass(frozen=True)
class Peer:
    """A description of a remote server for error messages: its name, and hints on how to configure it."""

    name: str
    example_url: str
    """A sample URL for hints."""
    credentials_hint: str
    """A hint that explains how to provide credentials."""
    ca_option: str
    """The option that sets the CA file."""

    def parse_base_url(self, text: str) -> str:
        """Validate the server's URL and strip trailing slashes.

        Raises ``SettingsError`` unless it is HTTP or HTTPS, has a host, and has no credentials, query or fragment.
        """
        hint = f"use a URL like {self.example_url}"
        try:
            parts = urlsplit(text.strip())
            host, _ = parts.hostname, parts.port  # reading the port validates it
        except ValueError:
            raise SettingsError(f"the {self.name} URL cannot be parsed", hint=hint) from None
        # Search the whole string, because urlsplit misreads a password that contains a slash as a port and a path.
        if "@" in text:
            raise SettingsError(f"the {self.name} URL must not contain credentials", hint=self.credentials_hint)
        if parts.scheme not in {"http", "https"} or not host or parts.query or parts.fragment:
            raise SettingsError(f"{redact_url(text)!r} is not a valid {self.name} URL", hint=hint)
        return urlunsplit((parts.scheme, parts.netloc, parts.path.rstrip("/"), "", ""))


def get_host(url: str) -> str:
    """Return the URL's host in lower case, or an empty string if it has none or cannot be parsed."""
    try:
        return urlsplit(url).hostname or ""
    except ValueError:
        return ""


def is_loopback(url: str) -> bool:
    """Return whether a URL points to a loopback address."""
    return _LOOPBACK.fullmatch(get_host(url)) is not None


def redact_url(url: str) -> str:
    """Return a URL without its credentials and query values, for use in messages."""
    try:
        parts = urlsplit(url)
        host, _ = parts.netloc.rpartition("@")[2], parts.port  # an invalid port may be the start of a password
    except ValueError:
        return "(an invalid URL)"
    if not parts.netloc and "@" in url:
        return "(an invalid URL)"  # any part of it could be a credential
    query = "&".join(parameter.partition("=")[0] for parameter in parts.query.split("&")) if parts.query else ""
    return urlunsplit((parts.scheme, host, parts.path, query, ""))


def add_cache_buster(url: str) -> str:
    """Add a unique query parameter to a URL, so that the response cannot come from a cache.

    ``Cache-Control`` headers are not enough. tuning-box and Nailgun do not forbid caching in their responses, and nginx
    ignores the header in requests.
    """
    return f"{url}{'&' if '?' in url else '?'}_={secrets.token_hex(8)}"


def strip_cache_buster(url: str) -> str:
    """Remove the query parameter that ``add_cache_buster`` adds, if the URL contains it."""
    return _CACHE_BUSTER.sub("", url)


def get_https_origin(url: str, location: str) -> str | None:
    """Return the origin (``https://host:port``) of a redirect from HTTP to HTTPS, or None if it is unsafe.

    The next request carries secrets, so the redirect must keep the host, path and query.
    """
    source = urlsplit(strip_cache_buster(url))
    try:
        target = urlsplit(strip_cache_buster(location))
        _ = target.port  # reading the port validates it
    except ValueError:
        return None
    if source.scheme != "http" or target.scheme != "https" or target.hostname != source.hostname:
        return None
    if target.username is not None or target.password is not None or target.fragment:
        return None
    if (target.path, target.query) != (source.path, source.query):
        return None
    return urlunsplit(("https", target.netloc, "", "", ""))

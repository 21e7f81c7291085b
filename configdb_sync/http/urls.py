"""Addresses of peers: checked, fit to be shown, and whether a redirect of one is followed. Pure."""

from __future__ import annotations

import re
from dataclasses import dataclass
from urllib.parse import urlsplit, urlunsplit

from configdb_sync.errors import SettingsError

REDIRECT_STATUSES = frozenset({301, 302, 303, 307, 308})
_LOOPBACK = re.compile(r"localhost|127(\.\d{1,3}){3}|::1", re.IGNORECASE)


@dataclass(frozen=True)
class Peer:
    """How messages name a server, and which settings they refer the user to."""

    name: str
    example_url: str
    """What its address looks like."""
    login_hint: str
    """How to give credentials."""
    ca_option: str
    """The option that names the authority of its certificate."""

    def parse_base_url(self, text: str) -> str:
        """Return the server's address without a trailing slash.

        Raises ``SettingsError`` unless it is http or https with a host, and without credentials, query or fragment.
        """
        hint = f"it looks like {self.example_url}"
        try:
            parts = urlsplit(text.strip())
            host, _ = parts.hostname, parts.port
        except ValueError:
            raise SettingsError(f"the {self.name} address can't be read", hint=hint) from None
        if parts.username is not None or parts.password is not None:
            raise SettingsError(f"the {self.name} address of {host} holds credentials", hint=self.login_hint)
        if parts.scheme not in {"http", "https"} or not host or parts.query or parts.fragment:
            raise SettingsError(f"{redact_url(text)!r} is no {self.name} address", hint=hint)
        return urlunsplit((parts.scheme, parts.netloc, parts.path.rstrip("/"), "", ""))


def get_host(url: str) -> str:
    """Return the URL's host in lower case, or an empty string if it has none or cannot be parsed."""
    try:
        return urlsplit(url).hostname or ""
    except ValueError:
        return ""


def is_loopback(url: str) -> bool:
    """Return whether the address is on this machine."""
    return _LOOPBACK.fullmatch(get_host(url)) is not None


def redact_url(url: str) -> str:
    """Return an address fit to be shown: without credentials, and of the query only the names."""
    try:
        parts = urlsplit(url)
        host = parts.netloc.rpartition("@")[2]
    except ValueError:
        return "(an unreadable address)"
    if not parts.netloc and "@" in url:
        return "(an unreadable address)"  # credentials may stand anywhere in it
    query = "&".join(item.partition("=")[0] for item in parts.query.split("&")) if parts.query else ""
    return urlunsplit((parts.scheme, host, parts.path, query, ""))


def get_https_origin(url: str, location: str) -> str | None:
    """Return the server (``https://host:port``) that a redirect of a plain http address leads to; None if the redirect
    isn't followed (U12).

    Only the step to https on the same host with the same path is followed: the next request carries secrets.
    """
    here = urlsplit(url)
    try:
        there = urlsplit(location)
        _ = there.port
    except ValueError:
        return None
    if here.scheme != "http" or there.scheme != "https" or there.hostname != here.hostname:
        return None
    if there.username is not None or there.password is not None or there.fragment:
        return None
    if (there.path, there.query) != (here.path, here.query):
        return None
    return urlunsplit(("https", there.netloc, "", "", ""))

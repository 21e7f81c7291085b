"""Validation, encoding and redaction of URLs, and the rule for following a redirect to HTTPS."""

import ipaddress
import re
import secrets
from functools import lru_cache
from urllib.parse import SplitResult, quote_from_bytes, urlsplit, urlunsplit

REDIRECT_STATUSES = frozenset({301, 302, 303, 307, 308})
_CACHE_BUSTER = re.compile(r"[?&]_=[0-9a-f]{16}\Z")


def split_base_url(text: str) -> SplitResult | None:
    """Split an HTTP or HTTPS URL. Return None if it is invalid, or has credentials, a query or a fragment."""
    try:
        parts = urlsplit(text)
        _ = parts.port  # reading the port validates it
    except ValueError:
        return None
    # Search the whole text, because urlsplit misreads a password that contains a slash as a port and a path.
    return parts if parts.scheme in {"http", "https"} and parts.hostname and set(text).isdisjoint("@?#") else None


def get_host(url: str) -> str:
    """Return the URL's host in lower case, or an empty string if it has none or cannot be parsed."""
    try:
        return urlsplit(url).hostname or ""
    except ValueError:
        return ""


def is_loopback_host(host: str) -> bool:
    """Return whether a host is ``localhost`` or a loopback address."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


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


@lru_cache(maxsize=1024)  # a response repeats its tenant's name in several links
def percent_encode(text: str) -> str:
    """Percent-encode a URL path segment or query value.

    The segments ``.`` and ``..`` are encoded too, because HTTP clients would otherwise resolve them as relative paths.
    """
    if text in {".", ".."}:
        return text.replace(".", "%2E")
    return quote_from_bytes(text.encode("utf-8"), safe="~")

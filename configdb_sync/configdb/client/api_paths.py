"""Builds and validates the paths and headers of the ConfigDB API (``docs/reference/configdb-api.md``)."""

import re
from collections.abc import Mapping
from urllib.parse import quote, unquote, urlsplit, urlunsplit

from configdb_sync.basics.common.names import MAX_NAME_LENGTH, LevelPath
from configdb_sync.configdb.client.model import ChangeAuthor
from configdb_sync.errors import SettingsError

_NAME_HINT = f"use 1 to {MAX_NAME_LENGTH} characters, excluding / and NUL"

_DOCUMENT_BY_ID = re.compile(r"(?P<prefix>/environments/\d+/(?:.+/)?resources/)\d+(?P<kind>/values|/overrides)")


def quote_segment(text: str, label: str) -> str:
    """Percent-encode one path segment. ``label`` describes the segment in error messages.

    Raises ``SettingsError`` if the segment is empty, ``.`` or ``..``, is longer than ``MAX_NAME_LENGTH``, or contains
    ``/``, NUL or invalid Unicode. ConfigDB servers cannot route such segments.
    """
    if not text or text in {".", ".."}:
        raise SettingsError(f"{label} {text!r} cannot be used in a URL", hint=_NAME_HINT)
    if len(text) > MAX_NAME_LENGTH:
        raise SettingsError(f"{label} {text[:40]!r}... has {len(text)} characters", hint=_NAME_HINT)
    if "/" in text or "\0" in text:
        raise SettingsError(f"{label} {text!r} contains a character that is not allowed", hint=_NAME_HINT)
    try:
        return quote(text, safe="")
    except UnicodeEncodeError as error:
        raise SettingsError(f"{label} {text!r} is not valid Unicode", hint=_NAME_HINT) from error


def build_level_path(levels: LevelPath) -> str:
    """Format levels as part of a URL path, encoding each segment with ``quote_segment``.

    For example, ``(("nodes", "46"),)`` becomes ``nodes/46/``. The root level becomes an empty string.
    """
    return "".join(
        f"{quote_segment(name, 'the level')}/{quote_segment(value, f'the value of level {name}:')}/"
        for name, value in levels
    )


def build_environment_path(env_id: int) -> str:
    """Return the path of an environment. Raises ``SettingsError`` for a negative ID."""
    if env_id < 0:
        raise SettingsError(f"{env_id} is not a valid environment ID", hint="use a non-negative integer")
    return f"/environments/{env_id}"


def build_document_path(env_id: int, levels: LevelPath, definition_id: int, kind: str) -> str:
    """Return the path of one document; ``kind`` is ``values`` or ``overrides``."""
    return f"{build_environment_path(env_id)}/{build_level_path(levels)}resources/{definition_id}/{kind}"


def resolve_redirect(path: str, location: str) -> str | None:
    """Return the path to request after an HTTP 308 redirect, or None if the redirect must not be followed.

    tuning-box 0.1.0 redirects from a URL with a data source's name to the same URL with the data source's ID. This is
    the only kind of redirect that is accepted.

    Args:
        path: The path of the original request. Like the result, it is relative to the base URL. Its query string is
            copied to the result.
        location: The ``Location`` header. The part before ``/environments/`` is ignored, because the server might
            report its own address incorrectly.
    """
    request_url = urlsplit(path)
    try:
        target_path = urlsplit(location).path
    except ValueError:
        return None
    api_path_start = target_path.find("/environments/")
    match = _DOCUMENT_BY_ID.fullmatch(target_path[api_path_start:]) if api_path_start >= 0 else None
    if match is None:
        return None
    if not unquote(request_url.path).startswith(unquote(match["prefix"])) or not request_url.path.endswith(
        match["kind"]
    ):
        return None
    return urlunsplit(("", "", target_path[api_path_start:], request_url.query, ""))


def build_author_headers(author: ChangeAuthor) -> Mapping[str, str]:
    """Return the headers that identify the author of a change. The author and comment are percent-encoded UTF-8."""
    headers = {
        "X-Configdb-Run": author.run,
        "X-Configdb-Author": author.author and _quote_header(author.author),
        "X-Configdb-Comment": author.comment and _quote_header(author.comment),
    }
    return {name: value for name, value in headers.items() if value}


def _quote_header(text: str) -> str:
    return quote(text.encode("utf-8", "replace"), safe=" !$&'()*+,-./:;<=>?@[]^_`{|}~")

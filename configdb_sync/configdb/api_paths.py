"""Paths and headers of the ConfigDB API, made and checked without I/O (``docs/configdb-api.md``, Documents' URLs)."""

from __future__ import annotations

import re
from collections.abc import Mapping
from urllib.parse import quote, unquote, urlsplit, urlunsplit

from configdb_sync.common.names import MAX_NAME_LENGTH, LevelPath
from configdb_sync.configdb.model import ChangeAuthor
from configdb_sync.errors import SettingsError

_NAME_HINT = f"give 1 to {MAX_NAME_LENGTH} characters without / and NUL"

_DOCUMENT_BY_ID = re.compile(r"(?P<head>/environments/\d+/(?:.+/)?resources/)\d+(?P<kind>/values|/overrides)")


def quote_segment(text: str, label: str) -> str:
    """Return ``text`` as one segment of a path, percent-encoded.

    Raises ``SettingsError`` for what no server routes as one segment: empty, ``.``, ``..``, a ``/``, NUL, more than
    ``NAME_LIMIT`` characters, or text that isn't Unicode. ``what`` names it in the error.
    """
    if not text or text in {".", ".."}:
        raise SettingsError(f"{label} {text!r} can't stand in an address", hint=_NAME_HINT)
    if len(text) > MAX_NAME_LENGTH:
        raise SettingsError(f"{label} {text[:40]!r}... has {len(text)} characters", hint=_NAME_HINT)
    if "/" in text or "\0" in text:
        raise SettingsError(f"{label} {text!r} holds a character that no server takes there", hint=_NAME_HINT)
    try:
        return quote(text, safe="")
    except UnicodeEncodeError as error:
        raise SettingsError(f"{label} {text!r} isn't Unicode text", hint=_NAME_HINT) from error


def build_level_path(levels: LevelPath) -> str:
    """Return ``nodes/46/`` for ``(("nodes", "46"),)`` and an empty text for the root; ``SettingsError`` as
    ``segment``."""
    return "".join(
        f"{quote_segment(name, 'the level')}/{quote_segment(value, f'the value of level {name}:')}/"
        for name, value in levels
    )


def build_environment_path(env: int) -> str:
    """Return the path of an environment; ``SettingsError`` for an id that no server routes."""
    if env < 0:
        raise SettingsError(f"environment {env} is no environment's number", hint="a number is not negative")
    return f"/environments/{env}"


def build_document_path(env: int, levels: LevelPath, definition: int, kind: str) -> str:
    """Return the path of one document; ``kind`` is ``values`` or ``overrides``."""
    return f"{build_environment_path(env)}/{build_level_path(levels)}resources/{definition}/{kind}"


def resolve_redirect(path: str, location: str) -> str | None:
    """Return the path that a 308 of 0.1.0 leads to from ``path`` (both below the base, query kept), or None.

    Only the by-name form is known: the same environment, levels and kind, with the definition's id for its name.
    Scheme, host and mount prefix of ``location`` are the server's guess and don't count.
    """
    here = urlsplit(path)
    try:
        there = urlsplit(location).path
    except ValueError:
        return None
    start = there.find("/environments/")
    found = _DOCUMENT_BY_ID.fullmatch(there[start:]) if start >= 0 else None
    if found is None:
        return None
    if not unquote(here.path).startswith(unquote(found["head"])) or not here.path.endswith(found["kind"]):
        return None
    return urlunsplit(("", "", there[start:], here.query, ""))


def build_author_headers(author: ChangeAuthor) -> Mapping[str, str]:
    """Return the headers that name the author of a change. Author and comment are percent-encoded UTF-8, which any
    header carries."""
    named = {
        "X-Configdb-Run": author.run,
        "X-Configdb-Author": author.author and _quote_header(author.author),
        "X-Configdb-Comment": author.comment and _quote_header(author.comment),
    }
    return {name: value for name, value in named.items() if value}


def _quote_header(text: str) -> str:
    return quote(text.encode("utf-8", "replace"), safe=" !$&'()*+,-./:;<=>?@[]^_`{|}~")

"""Contents: a document as it is kept, compressed and addressed by its text.

``key_digests`` are stored beside it. From them follow the digest of effective data and which override has any effect,
without reading a document.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import re
import sys
import threading
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from sqlalchemy import Connection, bindparam, delete, exists
from sqlalchemy.exc import IntegrityError

from configdb_sync.common.jsonvalues import (
    EMPTY_DIGEST,
    Json,
    check_depth,
    combine_digests,
    dumps,
    hash_value,
    iter_members,
    join_members,
    loads,
)
from configdb_sync.configdb_server.schema import contents, versions
from configdb_sync.store.database import Database
from configdb_sync.web.errors import HTTPError, http_error

MAX_VALUES = 1_000_000
"""Values in a body, those in others counted: each costs many times the bytes that it takes in the text. A document of
a thousand nodes has a tenth."""

MAX_KEYS = 20_000
"""Top-level keys of a document: each has a digest of its own."""

_STRING = re.compile(r'"(?:[^"\\]++|\\.)*+"?', re.DOTALL)
_FAST = 1  # a 220 KB document: 2 ms, and within a tenth of the size that the best level gives
_COST_OF_KEY = 400  # bytes of the objects around a remembered key's texts
_NUL = re.compile(r"(?<!\\)(?:\\\\)*\\u0000")


@dataclass(frozen=True)
class DocumentContent:
    """A document ready to be stored; ``text`` is compact ASCII JSON in the client's key order."""

    text: str = field(repr=False)
    address: str
    digest: str
    key_digests: Mapping[str, str]


class _Member(NamedTuple):
    """A top-level key that was checked: the digest of its value, and ``"key":value`` as it is stored."""

    digest: str
    text: str


class ContentReader:
    """Makes contents of JSON texts. Safe for several threads.

    Documents of a data source have most of their keys in common: a value whose text is that of the document before is
    not parsed again. What is remembered follows from the text alone, so it is never out of date. ``budget``: about how
    many bytes are remembered.
    """

    def __init__(self, budget: int = 32 << 20) -> None:
        self._budget = budget
        self._last: dict[str | int, tuple[int, dict[str, tuple[_Member, str]]]] = {}
        self._cost = 0
        self._lock = threading.Lock()

    def read(self, data_source: str | int, text: str) -> DocumentContent:
        """Return the content of a document of a data source (its name or id).

        Raises ValueError for what is no JSON, ``RefusalError`` as ``content_of`` does.
        """
        if not text.lstrip(" \t\n\r").startswith("{"):
            return content_of(loads(text))
        _, known = self._last.get(data_source, (0, {}))
        found: dict[str, tuple[_Member, str]] = {}
        for key, value, own in iter_members(text, known):
            if len(found) == MAX_KEYS and key not in found:
                raise _too_many_keys()
            found[key] = value if isinstance(value, _Member) else _member(key, value), own
        whole = join_members(member.text for member, _ in found.values())
        cost = sum(map(sys.getsizeof, (data_source, text, whole, *found))) + _COST_OF_KEY * (len(found) + 1)
        if cost <= self._budget:
            self._remember(data_source, cost, found)
        return _content(whole, {key: member.digest for key, (member, _) in found.items()})

    def _remember(self, data_source: str | int, cost: int, found: dict[str, tuple[_Member, str]]) -> None:
        with self._lock:
            self._cost += cost - self._last.pop(data_source, (0, {}))[0]
            self._last[data_source] = cost, found
            while self._cost > self._budget:
                self._cost -= self._last.pop(next(iter(self._last)))[0]


def _member(key: str, value: Json) -> _Member:
    check_depth([value])
    return _Member(hash_value(value), f"{checked_text(key)}:{checked_text(value)}")


def content_of(document: Json) -> DocumentContent:
    """Return the content of a document.

    Raises ``RefusalError`` 422 for what is no object or holds NUL, which PostgreSQL can't hold and so nobody shall.
    """
    if not isinstance(document, dict):
        raise http_error(422, f"a document is a JSON object, not {type_name(document)}")
    if len(document) > MAX_KEYS:
        raise _too_many_keys()
    return _content(checked_text(document), {key: hash_value(value) for key, value in document.items()})


def _content(text: str, digests: Mapping[str, str]) -> DocumentContent:
    address = hashlib.sha256(text.encode("ascii")).hexdigest()
    return DocumentContent(text, address, combine_digests(digests.items()), digests)


def checked_text(value: Json) -> str:
    """Return the JSON text of a value that came from a client. Raises ``RefusalError`` 422 if it holds NUL."""
    text = dumps(value)
    if "\\u0000" in text and _NUL.search(text):
        raise http_error(422, "a text or a key in the body holds the character NUL (\\u0000)")
    return text


def check_count(text: str, what: str) -> None:
    """Raise ``RefusalError`` 413 if a JSON text holds more than ``MAX_VALUES`` values. ``what`` names it."""
    # What stands in strings counts only for the first looks, which cost next to nothing.
    if len(text) > MAX_VALUES and _count(text) > MAX_VALUES and _count(_STRING.sub("", text)) > MAX_VALUES:
        raise http_error(413, f"{what} holds more than {MAX_VALUES} values")


def _count(text: str) -> int:
    return sum(map(text.count, ",[{"))


def _too_many_keys() -> HTTPError:
    return http_error(413, f"a document has at most {MAX_KEYS} keys at its top")


def type_name(value: Json) -> str:
    """Return what JSON calls the type of a value, with its article."""
    if isinstance(value, bool):
        return "a boolean"
    names = {dict: "an object", list: "an array", str: "a string", type(None): "null"}
    return names.get(type(value), "a number")


def columns_of(content: DocumentContent) -> dict[str, Any]:
    """Return the row of a content, compressed. Whoever writes it must refer to it in the same transaction."""
    return {
        "address": content.address,
        "digest": content.digest,
        "body": zlib.compress(content.text.encode("ascii"), _FAST),
        "key_digests": _packed(content.key_digests),
    }


def text_of(body: bytes | None) -> str:
    """Return the JSON text of a stored ``body`` column; ``{}`` where nothing was ever written."""
    return "{}" if body is None else zlib.decompress(body).decode("ascii")


def document_of(body: bytes | None) -> dict[str, Any]:
    """Return the document of a stored ``body`` column."""
    found: dict[str, Any] = json.loads(text_of(body))
    return found


def _packed(digests: Mapping[str, str]) -> bytes:
    # Digests don't compress, keys do.
    keys = zlib.compress(dumps(list(digests)).encode("ascii"), _FAST)
    return len(digests).to_bytes(4, "big") + bytes.fromhex("".join(digests.values())) + keys


def digests_of(packed: bytes) -> dict[str, str]:
    """Return key -> digest of a stored ``key_digests`` column."""
    count = int.from_bytes(packed[:4], "big")
    keys = json.loads(zlib.decompress(packed[4 + 32 * count :]))
    digests = packed[4 : 4 + 32 * count].hex()
    return {key: digests[64 * place : 64 * place + 64] for place, key in enumerate(keys)}


_SWEEP_ALL = delete(contents).where(~exists().where(versions.c.content == contents.c.address))
_SWEEP = _SWEEP_ALL.where(contents.c.address.in_(bindparam("addresses")))


def sweep(connection: Connection, addresses: list[str] | None = None) -> None:
    """Delete the contents, all or those given, that no version refers to."""
    if addresses is None:
        connection.execute(_SWEEP_ALL)
    else:
        connection.execute(_SWEEP, {"addresses": addresses})


EMPTY = DocumentContent("{}", hashlib.sha256(b"{}").hexdigest(), EMPTY_DIGEST, {})


def sweep_all(database: Database) -> None:
    """Delete all contents that deletions left without a version; those just taken up again stay."""
    # A content may be referred to again at this moment: the foreign key then wins, and a later sweep takes the rest.
    with contextlib.suppress(IntegrityError):
        database.write(sweep, retry_on_conflict=True)

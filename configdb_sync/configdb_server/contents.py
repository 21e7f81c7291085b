"""The stored form of documents: compressed JSON text, addressed by its hash.

The digest of each top-level key is stored next to the text. This is enough to compute the ETag of merged data and the
effect of an override without loading any document.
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

from cachetools import LRUCache
from sqlalchemy import Connection, bindparam, delete, exists
from sqlalchemy.exc import IntegrityError

from configdb_sync.common.jsonvalues import (
    Json,
    check_depth,
    combine_digests,
    decompress,
    describe_type,
    dumps,
    hash_value,
    iter_members,
    join_members,
    loads,
)
from configdb_sync.configdb_server.errors import InvalidDataError, TooLargeError
from configdb_sync.configdb_server.schema import contents, versions
from configdb_sync.store.database import Database

MAX_VALUES = 1_000_000
"""The maximum number of JSON values in a body, including nested ones. A parsed value needs far more memory than its
text. A document for 1,000 nodes has about a tenth of this."""

MAX_KEYS = 20_000
"""The maximum number of top-level keys in a document. Each of them needs its own digest."""

_JSON_STRING = re.compile(r'"(?:[^"\\]++|\\.)*+"?', re.DOTALL)
_ESCAPED_NUL = re.compile(r"(?<!\\)(?:\\\\)*\\u0000")
_COMPRESSION_LEVEL = 1  # takes 2 ms for 220 KB, and the output is within 10% of the best level's
_CACHE_OVERHEAD_PER_KEY = 400  # bytes for the Python objects around a cached key's strings
_COUNT_BYTES = 4
_DIGEST_BYTES = 32


@dataclass(frozen=True)
class DocumentContent:
    """A document that is ready to be stored. ``text`` is compact ASCII JSON in the client's key order."""

    text: str = field(repr=False)
    address: str
    digest: str
    key_digests: Mapping[str, str]


class _Member(NamedTuple):
    """A validated top-level key: the digest of its value, and its ``"key":value`` text."""

    digest: str
    text: str


class _CachedDocument(NamedTuple):
    """The members of a document with their text as received, and their approximate size in bytes."""

    members: dict[str, tuple[_Member, str]]
    size: int


class ContentReader:
    """Parses request bodies into ``DocumentContent``. Thread-safe.

    The documents of a data source share most of their values, so the reader caches the latest document of each data
    source and skips values whose text is unchanged. Entries depend only on the text and never go stale.
    """

    def __init__(self, max_cache_bytes: int = 32 << 20) -> None:
        self._cache: LRUCache[str | int, _CachedDocument] = LRUCache(
            max_cache_bytes, getsizeof=lambda entry: entry.size
        )
        self._lock = threading.Lock()

    def read(self, data_source: str | int, text: str) -> DocumentContent:
        """Parse a document of a data source, which is given by name or ID.

        Raises ``ValueError`` for invalid JSON, and otherwise the same errors as ``build_content``.
        """
        if not text.lstrip(" \t\n\r").startswith("{"):
            return build_content(loads(text))
        with self._lock:
            previous_document = self._cache.get(data_source)
        members: dict[str, tuple[_Member, str]] = {}
        for key, value, value_text in iter_members(text, previous_document.members if previous_document else {}):
            member = value if isinstance(value, _Member) else _build_member(key, value)
            members[key] = member, value_text
            _check_key_count(len(members))
        stored_text = join_members(member.text for member, _ in members.values())
        cached_bytes = sum(map(sys.getsizeof, (data_source, text, stored_text, *members)))
        cached_bytes += _CACHE_OVERHEAD_PER_KEY * (len(members) + 1)
        if cached_bytes <= self._cache.maxsize:
            with self._lock:
                self._cache[data_source] = _CachedDocument(members, cached_bytes)
        return _build_content_from_text(stored_text, {key: member.digest for key, (member, _) in members.items()})


def _build_member(key: str, value: Json) -> _Member:
    check_depth([value])  # the list stands for the nesting level of the document itself
    return _Member(hash_value(value), f"{serialize_value(key)}:{serialize_value(value)}")


def build_content(document: Json) -> DocumentContent:
    """Serialize and hash a document.

    Raises ``InvalidDataError`` if it is not an object or contains NUL, and ``TooLargeError`` if it has too many keys.
    """
    if not isinstance(document, dict):
        raise InvalidDataError(f"a document must be a JSON object, not {describe_type(document)}")
    _check_key_count(len(document))
    return _build_content_from_text(
        serialize_value(document), {key: hash_value(value) for key, value in document.items()}
    )


def _build_content_from_text(text: str, key_digests: Mapping[str, str]) -> DocumentContent:
    address = hashlib.sha256(text.encode("ascii")).hexdigest()
    return DocumentContent(text, address, combine_digests(key_digests.items()), key_digests)


def serialize_value(value: Json) -> str:
    """Serialize a client's value as JSON.

    Raises ``InvalidDataError`` if it contains NUL. PostgreSQL cannot store NUL, and both databases must behave alike.
    """
    text = dumps(value)
    if "\\u0000" in text and _ESCAPED_NUL.search(text):
        raise InvalidDataError("strings and keys must not contain NUL (\\u0000)")
    return text


def check_value_count(text: str, description: str) -> None:
    """Raise ``TooLargeError`` if a JSON text has more than ``MAX_VALUES`` values."""
    # The first two tests are cheap upper bounds. Only the last one ignores punctuation inside strings.
    if (
        len(text) > MAX_VALUES
        and _estimate_value_count(text) > MAX_VALUES
        and _estimate_value_count(_JSON_STRING.sub("", text)) > MAX_VALUES
    ):
        raise TooLargeError(f"{description} contains more than {MAX_VALUES} values")


def _estimate_value_count(text: str) -> int:
    """Estimate the number of values in a JSON text by counting commas and opening brackets."""
    return sum(map(text.count, ",[{"))


def _check_key_count(count: int) -> None:
    if count > MAX_KEYS:
        raise TooLargeError(f"a document may have at most {MAX_KEYS} top-level keys")


def build_content_row(content: DocumentContent) -> dict[str, Any]:
    """Return the row for the ``contents`` table. It must be referenced in the transaction that inserts it."""
    return {
        "address": content.address,
        "digest": content.digest,
        "body": zlib.compress(content.text.encode("ascii"), _COMPRESSION_LEVEL),
        "key_digests": _pack_digests(content.key_digests),
    }


def decompress_body(body: bytes | None) -> str:
    """Return the JSON text in a ``body`` column. For None, which means never written, return ``{}``."""
    return "{}" if body is None else decompress(body).decode("ascii")


def load_body(body: bytes | None) -> dict[str, Any]:
    """Return the document in a ``body`` column."""
    document: dict[str, Any] = json.loads(decompress_body(body))
    return document


def _pack_digests(digests: Mapping[str, str]) -> bytes:
    """Encode digests as their count, the raw digests, and the compressed keys. Digests do not compress."""
    compressed_keys = zlib.compress(dumps(list(digests)).encode("ascii"), _COMPRESSION_LEVEL)
    return len(digests).to_bytes(_COUNT_BYTES, "big") + bytes.fromhex("".join(digests.values())) + compressed_keys


def unpack_digests(data: bytes) -> dict[str, str]:
    """Return the digests in a ``key_digests`` column, by key."""
    count = int.from_bytes(data[:_COUNT_BYTES], "big")
    keys_start = _COUNT_BYTES + _DIGEST_BYTES * count
    keys = json.loads(decompress(data[keys_start:]))
    digest_starts = range(_COUNT_BYTES, keys_start, _DIGEST_BYTES)
    return {key: data[start : start + _DIGEST_BYTES].hex() for key, start in zip(keys, digest_starts, strict=True)}


_DELETE_ALL_UNUSED = delete(contents).where(~exists().where(versions.c.content == contents.c.address))
_DELETE_UNUSED = _DELETE_ALL_UNUSED.where(contents.c.address.in_(bindparam("addresses")))


def delete_unused_contents(connection: Connection, addresses: list[str]) -> None:
    """Delete the contents at ``addresses`` that no version refers to."""
    connection.execute(_DELETE_UNUSED, {"addresses": addresses})


def delete_all_unused_contents(database: Database) -> None:
    """Delete all contents that no version refers to."""
    # A concurrent write may reuse one of them. The foreign key then aborts this sweep, and a later one cleans up.
    with contextlib.suppress(IntegrityError):
        database.write(lambda connection: connection.execute(_DELETE_ALL_UNUSED).rowcount, retry_on_conflict=True)

"""The storage format of documents. This module performs no I/O.

A document is split into *members*: one ``"key":value`` string for each top-level key. The ``body`` column of a document
version contains one line per member. Large members are usually identical across nodes and versions, so they are stored
only once, as shared *blocks*. For these members, the line contains only the hash of the block.

The digest of each key's value is stored next to the body. With these digests, the server does not need to load any
document to compute the ETag of merged data or to determine the effect of an override.
"""

import hashlib
import json
import re
import threading
import zlib
from collections.abc import Hashable, Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from cachetools import LRUCache, cached

from configdb_sync.basics.common.blocks import BlockReader
from configdb_sync.basics.common.jsonvalues import (
    DamagedValueError,
    Json,
    Serializable,
    combine_digests,
    decompress,
    describe_type,
    dumps,
    hash_value,
    is_object_text,
    join_members,
    loads,
)
from configdb_sync.configdb.server.errors import InvalidDataError, TooLargeError

MAX_VALUES = 1_000_000
"""The maximum number of JSON values in a request body, including nested values.

The limit exists because a parsed value needs far more memory than its text. A document in a cloud of 1,000 nodes
reaches about a tenth of the limit.
"""

MAX_KEYS = 20_000
"""The maximum number of top-level keys in a document. It is limited because a digest is stored for every key."""

MIN_BLOCK_CHARS = 4096
"""The minimum size at which a top-level key and its value are stored as a shared block.

Smaller values remain in the document body, where they compress better and do not need a separate row.
"""

_MAX_CACHED_BLOCK_CHARS = 8 << 20
"""The size of the block cache. In a cloud of 1,000 nodes, the blocks of one node take 2 MB.

A sync reads up to four versions of a block for each node: the old and the new one, with and without overrides.
"""

_JSON_STRING = re.compile(r'"(?:[^"\\]++|\\.)*+"?', re.DOTALL)
_ESCAPED_NUL = re.compile(r"(?<!\\)(?:\\\\)*\\u0000")
# Level 1 compresses 220 KB in 2 ms, and the output is at most 10% larger than at the highest level.
_COMPRESSION_LEVEL = 1
_COUNT_BYTES = 4
_DIGEST_BYTES = 32


@dataclass(frozen=True)
class Member:
    """One top-level key of a document, with its value.

    ``text`` is the ``"key":value`` pair in compact ASCII JSON, and ``digest`` is the hash of the value.
    """

    digest: str
    text: str = field(repr=False)

    @property
    def is_block(self) -> bool:
        """Whether this key's text is large enough to be stored separately, as a block that documents can share."""
        return len(self.text) >= MIN_BLOCK_CHARS

    @cached_property
    def text_hash(self) -> str:
        """The SHA-256 of the text. Unlike ``digest``, it depends on the order of nested keys."""
        return hashlib.sha256(self.text.encode("ascii")).hexdigest()


@dataclass(frozen=True)
class DocumentContent:
    """A validated document. ``members`` holds its top-level keys, in the order in which the client sent them."""

    members: Mapping[str, Member] = field(default_factory=dict, repr=False)

    @cached_property
    def digest(self) -> str:
        """The ``jsonvalues.hash_document`` of the document."""
        return combine_digests((key, member.digest) for key, member in self.members.items())

    def to_text(self) -> str:
        """Return the document as compact ASCII JSON."""
        return join_members(member.text for member in self.members.values())

    def to_json(self) -> dict[str, Any]:
        """Return the parsed document."""
        document: dict[str, Any] = json.loads(self.to_text())
        return document


class ContentReader:
    """A thread-safe parser for request bodies. It saves work when consecutive documents are similar.

    The caller groups similar documents into a *series*, such as the values of one data source. A top-level value is not
    parsed again if it also appeared in the previous document of the series.
    """

    def __init__(self) -> None:
        self._reader = BlockReader(_build_member)
        self._lock = threading.Lock()

    def read(self, series: Hashable, text: str) -> DocumentContent:
        """Parse a document. ``series`` identifies a group of similar documents, such as a data source's values.

        Raises ``ValueError`` for invalid JSON. Also raises ``InvalidDataError`` and ``TooLargeError``, as
        ``build_content`` does.
        """
        if not is_object_text(text):
            return build_content(loads(text))
        with self._lock:
            return _collect_members(self._reader.iter_blocks(series, text))


def build_content(document: Json) -> DocumentContent:
    """Serialize and hash a document.

    Raises ``InvalidDataError`` if it is not an object or contains NUL, and ``TooLargeError`` if it has too many keys.
    """
    if not isinstance(document, dict):
        raise InvalidDataError(f"a document must be a JSON object, not {describe_type(document)}")
    return _collect_members((key, _build_member(key, value)) for key, value in document.items())


def _build_member(key: str, value: Json) -> Member:
    return Member(hash_value(value), f"{serialize_value(key)}:{serialize_value(value)}")


def _collect_members(members: Iterable[tuple[str, Member]]) -> DocumentContent:
    members_by_key = {}
    for key, member in members:
        members_by_key[key] = member
        if len(members_by_key) > MAX_KEYS:
            raise TooLargeError(f"a document may have at most {MAX_KEYS} top-level keys")
    return DocumentContent(members_by_key)


def serialize_value(value: Serializable) -> str:
    """Serialize a client's value as JSON.

    Raises ``InvalidDataError`` if it contains NUL. PostgreSQL cannot store NUL, and the server must behave the same
    with SQLite.
    """
    text = dumps(value)
    if "\\u0000" in text and _ESCAPED_NUL.search(text):
        raise InvalidDataError("strings and keys must not contain NUL (\\u0000)")
    return text


def check_value_count(text: str, description: str) -> None:
    """Raise ``TooLargeError`` if a JSON text has more than ``MAX_VALUES`` values."""
    # The first two tests are cheap upper bounds: with its separator, a value takes at least two characters. Only the
    # last test ignores punctuation inside strings.
    if (
        len(text) > 2 * MAX_VALUES
        and _estimate_value_count(text) > MAX_VALUES
        and _estimate_value_count(_JSON_STRING.sub("", text)) > MAX_VALUES
    ):
        raise TooLargeError(f"{description} contains more than {MAX_VALUES} values")


def _estimate_value_count(text: str) -> int:
    """Estimate the number of values in a JSON text by counting commas and opening brackets."""
    return sum(map(text.count, ",[{"))


def compress_text(text: str) -> bytes:
    """Compress a string for storage in a ``body`` column."""
    return zlib.compress(text.encode("ascii"), _COMPRESSION_LEVEL)


def pack_content(content: DocumentContent) -> dict[str, Any]:
    """Return the ``digest``, ``key_digests`` and ``body`` columns of a version. Blocks are stored separately."""
    lines = (f"{member.text_hash if member.is_block else member.text}\n" for member in content.members.values())
    return {
        "digest": content.digest,
        "key_digests": _pack_digests({key: member.digest for key, member in content.members.items()}),
        "body": compress_text("".join(lines)),
    }


def unpack_body(body: bytes) -> list[str]:
    """Return the lines of a document version's ``body`` column, one for each top-level key.

    A line contains the ``"key":value`` text. If that text is stored separately as a block, the line contains only its
    hash.
    """
    return decompress(body).decode("ascii").split("\n")[:-1]


def find_block_hashes(lines: Iterable[str]) -> set[str]:
    """Return the hashes of the separately stored blocks that a document refers to.

    ``lines`` is the result of ``unpack_body``. Each line is either a hash or a ``"key":value`` pair.
    """
    return {line for line in lines if not line.startswith('"')}


def unpack_content(lines: list[str], key_digests: bytes, block_bodies: Iterable[bytes]) -> DocumentContent:
    """Rebuild a document from the lines that ``unpack_body`` returns and from the version's blocks.

    This is the inverse of ``pack_content``. Raises ``DamagedValueError`` if a block is missing or does not match its
    hash.
    """
    digests = unpack_digests(key_digests)
    blocks = dict(map(unpack_block, block_bodies))
    if len(digests) != len(lines) or blocks.keys() != find_block_hashes(lines):
        raise DamagedValueError
    return DocumentContent(
        {key: Member(digests[key], blocks.get(line, line)) for key, line in zip(digests, lines, strict=True)}
    )


@cached(LRUCache(_MAX_CACHED_BLOCK_CHARS, getsizeof=lambda block: len(block[1])), lock=threading.Lock())
def unpack_block(body: bytes) -> tuple[str, str]:
    """Return the ``text_hash`` and the text of a compressed block.

    A query reads the same large blocks for every node, and would spend much of its time unpacking them. The cache is
    keyed by the stored bytes, so it cannot go stale or hide damage.
    """
    text = decompress(body)
    return hashlib.sha256(text).hexdigest(), text.decode("ascii")


def _pack_digests(digests: Mapping[str, str]) -> bytes:
    """Encode digests as their count, the raw digests, and the compressed keys. Digests do not compress."""
    compressed_keys = compress_text(dumps(list(digests)))
    return len(digests).to_bytes(_COUNT_BYTES, "big") + bytes.fromhex("".join(digests.values())) + compressed_keys


def unpack_digests(data: bytes) -> dict[str, str]:
    """Return the digests in a ``key_digests`` column, by key."""
    count = int.from_bytes(data[:_COUNT_BYTES], "big")
    keys_start = _COUNT_BYTES + _DIGEST_BYTES * count
    keys = json.loads(decompress(data[keys_start:]))
    digest_starts = range(_COUNT_BYTES, keys_start, _DIGEST_BYTES)
    return {key: data[start : start + _DIGEST_BYTES].hex() for key, start in zip(keys, digest_starts, strict=True)}

"""Decode a file and split its text into chunks that can be parsed separately.

The text is split at *boundaries*. A boundary is a line that starts with a simple unquoted key or a list dash (``- ``),
and has the same indentation as the other keys or items. Nothing is parsed here, so a boundary may lie inside a quoted
string or flow collection. The chunk then fails to parse, and the caller must fall back to the entire text. See
``docs/design/files.md``.
"""

import re
import threading
from dataclasses import dataclass
from itertools import pairwise

from configdb_sync.basics.common.blocks import MIN_LARGE_CHARS
from configdb_sync.basics.common.yaml_input import InvalidYamlError, Position, decode_utf8
from configdb_sync.basics.hiera.errors import UnreadableDocumentError, build_document_error

MAX_DOCUMENT_BYTES = 1 << 24
"""Maximum file size. For comparison, ``astute.yaml`` has 2.3 MB in an environment of 1,000 nodes."""

BOM = "\ufeff"

_MAX_KNOWN_CHUNKS = 16
"""The number of large chunks to cache. A node has about five, and a rewrite may add a second version of each."""

_PATH = re.compile(r"[A-Za-z0-9_.@+-]*(?:/[A-Za-z0-9_.@+-]+)+|[A-Za-z0-9_@+-][A-Za-z0-9_.@+-]*\.yaml")


def decode(raw: bytes) -> str:
    """Decode UTF-8 and strip the byte order mark. Raises ``DocumentError`` for invalid or oversized input."""
    if len(raw) > MAX_DOCUMENT_BYTES:
        raise build_document_error(f"the file has {len(raw)} bytes, but the limit is {MAX_DOCUMENT_BYTES}")
    try:
        text = decode_utf8(raw)
    except InvalidYamlError as error:
        raise build_document_error(error.reason, error.position, error.hint) from None
    text = text.removeprefix(BOM)
    if text.startswith(BOM):
        raise build_document_error("the file starts with two byte order marks", Position(1, 1), "remove them")
    return text


def add_symlink_hint(error: UnreadableDocumentError, text: str) -> UnreadableDocumentError:
    """Add a hint to ``error`` if the file's entire text is a path, and return the error.

    The hint explains a possible cause: a symbolic link was copied as a regular file that contains the link's target.
    """
    if len(text) < 4096 and _PATH.fullmatch(text):
        error.hint = "the file contains only a path; it may be a symbolic link that was copied as a regular file"
    return error


_KEY = r"[A-Za-z0-9_][A-Za-z0-9_./@+-]*:(?=[ \n]|\Z)"
_ITEM = r"-(?=[ \n]|\Z)"
_BLANK = r"(?:[ ]*(?:#[^\n]*)?\n)*"
_HEADER = re.compile(rf"{_BLANK}(?:---[ ]*\n{_BLANK})?")
_INDENT = re.compile(r"[ ]*")
_FIRST_KEY = re.compile(_KEY)
_FIRST_ITEM = re.compile(_ITEM)
_BODY_START = re.compile(_BLANK)
_PARENT_KEY = re.compile(r"[ ]*([A-Za-z0-9_][A-Za-z0-9_./@+-]*):[ ]*\n")

# YAML 1.1 line breaks that the patterns do not handle, and characters that libyaml treats specially.
_UNSUPPORTED_ASCII = ("\r", "\0")
_UNSUPPORTED_UNICODE = ("\x85", "\u2028", "\u2029", "\ufeff")
_UNSUPPORTED_LINE_START = r"(?P<unsupported>---|\.\.\.|[%?])"


@dataclass(frozen=True, slots=True)
class BlockBody:
    """The YAML text of one key's mapping or list, split into chunks that can be parsed separately."""

    key: str
    is_mapping: bool
    chunks: list[str]


class DocumentSplitter:
    """A thread-safe splitter that divides YAML text into chunks at its top-level keys.

    Large chunks are cached. If another document contains the same chunk, the splitter returns the cached string object
    instead of scanning the text for keys again. Reusing the object also speeds up later dictionary lookups, because
    Python computes the hash of each string object only once.
    """

    def __init__(self) -> None:
        self._large_chunks: list[str] = []
        self._lock = threading.Lock()

    def split(self, text: str) -> list[str] | None:
        """Return the chunks of a document, omitting its header (comments and one bare ``---``).

        Returns None if the text cannot be split safely. To be split, the text must start with an unquoted key. It must
        not contain unusual line breaks, additional document markers, YAML directives or explicit keys (``? key``).
        """
        if any(character in text for character in _UNSUPPORTED_ASCII):
            return None
        if not text.isascii() and any(character in text for character in _UNSUPPORTED_UNICODE):
            return None
        header = _HEADER.match(text)
        header_end = header.end() if header else 0
        column = _measure_indent(text, header_end)
        if text.startswith(("---", "...", "%", "?"), header_end) or not _FIRST_KEY.match(text, header_end + column):
            return None
        with self._lock:
            return self._split_from(text, header_end, _compile_top_level_boundary(column))

    def _split_from(self, text: str, start: int, boundary: re.Pattern[str]) -> list[str] | None:
        chunks = []
        known_chunks = sorted(self._large_chunks, key=len, reverse=True)
        while start < len(text):
            known_chunk = next((known for known in known_chunks if text.startswith(known, start)), "")
            # In this document, the chunk may be longer than the cached chunk, so resume the search at the cached
            # chunk's last line break.
            match = boundary.search(text, start + max(known_chunk.rfind("\n"), 0))
            if match is not None and match.lastgroup == "unsupported":
                return None
            end = len(text) if match is None else match.start() + 1
            chunk = known_chunk if end == start + len(known_chunk) else text[start:end]
            if len(chunk) >= MIN_LARGE_CHARS:
                other_chunks = [other for other in self._large_chunks if other is not chunk]
                self._large_chunks = [chunk, *other_chunks[: _MAX_KNOWN_CHUNKS - 1]]
            chunks.append(chunk)
            start = end
        return chunks


def split_body(text: str) -> BlockBody | None:
    """Split the mapping or list under the first key in ``text`` into chunks, or return None if that fails."""
    parent_key = _PARENT_KEY.match(text)
    if parent_key is None:
        return None
    parent_column = parent_key.start(1)
    blank_lines = _BODY_START.match(text, parent_key.end())
    content_start = blank_lines.end() if blank_lines else parent_key.end()
    child_column = _measure_indent(text, content_start)
    if _FIRST_ITEM.match(text, content_start + child_column) and child_column >= parent_column:
        is_mapping = False
    elif _FIRST_KEY.match(text, content_start + child_column) and child_column > parent_column:
        is_mapping = True
    else:
        return None
    chunks = _split_at_boundaries(
        text, parent_key.end(), content_start, _compile_boundary(child_column, is_mapping=is_mapping)
    )
    return None if chunks is None else BlockBody(parent_key[1], is_mapping, chunks)


def _measure_indent(text: str, start: int) -> int:
    match = _INDENT.match(text, start)
    return match.end() - start if match else 0


def _compile_top_level_boundary(column: int) -> re.Pattern[str]:
    if not column:
        return re.compile(f"\n(?=[^ ])(?:{_KEY}|{_UNSUPPORTED_LINE_START})")
    return re.compile(f"\n(?:{' ' * column}{_KEY}|{_UNSUPPORTED_LINE_START})")


def _compile_boundary(column: int, *, is_mapping: bool) -> re.Pattern[str]:
    return re.compile(f"\n{' ' * column}(?:{_KEY if is_mapping else _ITEM}|(?P<unsupported>\\?))")


def _split_at_boundaries(text: str, start: int, content_start: int, boundary: re.Pattern[str]) -> list[str] | None:
    """Split ``text[start:]`` at each boundary after ``content_start``. Returns None if one is unsupported."""
    offsets = [start]
    for match in boundary.finditer(text, content_start):
        if match.lastgroup == "unsupported":
            return None
        offsets.append(match.start() + 1)
    offsets.append(len(text))
    return [text[begin:end] for begin, end in pairwise(offsets)]

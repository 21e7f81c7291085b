"""Finds where a request ends (RFC 9112 2, 6 and 7.1) in the bytes that have arrived so far."""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import Enum

HEAD_END = b"\r\n\r\n"
_MAX_LINE_BYTES = 8190
_MAX_CHUNKS = 100_000
_MAX_TRAILER_BYTES = 64 * 1024
_CHUNK_SIZE = re.compile(rb"[0-9a-fA-F]{1,15}")
_NON_PRINTABLE = re.compile(rb"[^\t\r\n\x20-\x7e]")
_BARE_LINE_END = re.compile(rb"(?<!\r)\n")


class BodyState(Enum):
    """How much of a body is there. OVER: it is longer than the service takes; BROKEN: its framing is not HTTP."""

    INCOMPLETE = "part"
    COMPLETE = "whole"
    TOO_LARGE = "over"
    MALFORMED = "broken"


def is_invalid_head(start: bytes | bytearray, limit: int) -> bool:
    """Return whether no request can come of bytes without the end of a head: it is too long, or its lines are no HTTP."""
    line = start.find(b"\r\n", 2)
    first = bytes(start if line < 0 else start[:line])
    return (
        len(start) > limit
        or (line < 0 and len(start) > _MAX_LINE_BYTES + 4)
        or _NON_PRINTABLE.search(first) is not None
        or _BARE_LINE_END.search(start) is not None
    )


@dataclass
class FixedLengthBody:
    """A body of a known length."""

    length: int
    limit: int
    end: int = 0

    def scan(self, body: bytes | bytearray) -> BodyState:
        """Return how much of it has arrived; ``end`` is where it ends."""
        if self.length > self.limit:
            return BodyState.TOO_LARGE
        self.end = self.length
        return BodyState.COMPLETE if len(body) >= self.length else BodyState.INCOMPLETE


@dataclass
class ChunkedBody:
    """A body in chunks; each call goes on where the last one stopped."""

    limit: int
    end: int = 0
    _size: int = 0
    _chunks: int = 0
    _in_trailers: bool = False

    def scan(self, body: bytes | bytearray) -> BodyState:
        """Return how much of it has arrived; ``end`` is where it ends."""
        while not self._in_trailers:
            line = body.find(b"\r\n", self.end, self.end + _MAX_LINE_BYTES + 2)
            if line < 0:
                return BodyState.MALFORMED if len(body) - self.end > _MAX_LINE_BYTES else BodyState.INCOMPLETE
            size = _CHUNK_SIZE.fullmatch(bytes(body[self.end : line]).partition(b";")[0].rstrip(b" \t"))
            if size is None:
                return BodyState.MALFORMED
            length = int(size[0], 16)
            if self._size + length > self.limit or self._chunks >= _MAX_CHUNKS:
                return BodyState.TOO_LARGE
            if length:
                after = line + 2 + length
                if len(body) < after + 2:
                    return BodyState.INCOMPLETE
                if body[after : after + 2] != b"\r\n":
                    return BodyState.MALFORMED
                self.end, self._size, self._chunks = after + 2, self._size + length, self._chunks + 1
            else:
                self.end, self._in_trailers = line + 2, True
        return self._scan_trailers(body)

    def _scan_trailers(self, body: bytes | bytearray) -> BodyState:
        if body.startswith(b"\r\n", self.end):
            self.end += 2
            return BodyState.COMPLETE
        found = body.find(HEAD_END, self.end)
        if found >= 0:
            self.end = found + len(HEAD_END)
            return BodyState.COMPLETE
        return BodyState.MALFORMED if len(body) - self.end > _MAX_TRAILER_BYTES else BodyState.INCOMPLETE


BodyScanner = FixedLengthBody | ChunkedBody

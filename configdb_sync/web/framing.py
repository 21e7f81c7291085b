"""Finds the end of a request in the bytes received so far (RFC 9112 sections 2, 6 and 7.1)."""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import Enum

HEAD_END = b"\r\n\r\n"
_CRLF = b"\r\n"
_MAX_LINE_BYTES = 8190
_MAX_CHUNKS = 100_000
_MAX_TRAILER_BYTES = 64 * 1024
_CHUNK_SIZE = re.compile(rb"[0-9a-fA-F]{1,15}")
_NON_PRINTABLE = re.compile(rb"[^\t\r\n\x20-\x7e]")
_BARE_LINE_END = re.compile(rb"(?<!\r)\n")


class BodyState(Enum):
    """The result of scanning a partly received body."""

    INCOMPLETE = "incomplete"
    COMPLETE = "complete"
    TOO_LARGE = "too large"
    MALFORMED = "malformed"


def is_invalid_head(partial_head: bytes | bytearray, limit: int) -> bool:
    """Return whether an incomplete request head is already too long or malformed."""
    line_end = partial_head.find(_CRLF, len(_CRLF))  # One empty line may precede the request line.
    request_line = bytes(partial_head if line_end < 0 else partial_head[:line_end])
    return (
        len(partial_head) > limit
        or (line_end < 0 and len(partial_head) > _MAX_LINE_BYTES + 2 * len(_CRLF))
        or _NON_PRINTABLE.search(request_line) is not None
        or _BARE_LINE_END.search(partial_head) is not None
    )


@dataclass
class FixedLengthBody:
    """Scans a body that has a Content-Length."""

    length: int
    limit: int
    end: int = 0

    def scan(self, body: bytes | bytearray) -> BodyState:
        """Return the state of the body, and set ``end`` to the offset after it."""
        if self.length > self.limit:
            return BodyState.TOO_LARGE
        self.end = self.length
        return BodyState.COMPLETE if len(body) >= self.length else BodyState.INCOMPLETE


@dataclass
class ChunkedBody:
    """Scans a chunked body incrementally: each call resumes where the previous one stopped."""

    limit: int
    end: int = 0
    _decoded_bytes: int = 0
    _chunk_count: int = 0
    _in_trailers: bool = False

    def scan(self, body: bytes | bytearray) -> BodyState:
        """Return the state of the body, and advance ``end`` past the scanned bytes."""
        while not self._in_trailers:
            line_end = body.find(_CRLF, self.end, self.end + _MAX_LINE_BYTES + len(_CRLF))
            if line_end < 0:
                return BodyState.MALFORMED if len(body) - self.end > _MAX_LINE_BYTES else BodyState.INCOMPLETE
            size_field, _, _extensions = bytes(body[self.end : line_end]).partition(b";")
            size_field = size_field.rstrip(b" \t")
            if not _CHUNK_SIZE.fullmatch(size_field):
                return BodyState.MALFORMED
            chunk_size = int(size_field, 16)
            if self._decoded_bytes + chunk_size > self.limit or self._chunk_count >= _MAX_CHUNKS:
                return BodyState.TOO_LARGE
            data_start = line_end + len(_CRLF)
            if chunk_size:
                data_end = data_start + chunk_size
                if len(body) < data_end + len(_CRLF):
                    return BodyState.INCOMPLETE
                if not body.startswith(_CRLF, data_end):
                    return BodyState.MALFORMED
                self.end = data_end + len(_CRLF)
                self._decoded_bytes += chunk_size
                self._chunk_count += 1
            else:
                self.end, self._in_trailers = data_start, True
        return self._scan_trailers(body)

    def _scan_trailers(self, body: bytes | bytearray) -> BodyState:
        if body.startswith(_CRLF, self.end):
            self.end += len(_CRLF)
            return BodyState.COMPLETE
        trailers_end = body.find(HEAD_END, self.end)
        if trailers_end >= 0:
            self.end = trailers_end + len(HEAD_END)
            return BodyState.COMPLETE
        return BodyState.MALFORMED if len(body) - self.end > _MAX_TRAILER_BYTES else BodyState.INCOMPLETE


BodyScanner = FixedLengthBody | ChunkedBody

"""Splits a STOMP byte stream into frames, in linear time and bounded memory. Does no I/O.

An oversized body is discarded, but its headers are kept so that the caller can see who sent it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from configdb_sync.errors import ConfigDBSyncError

MAX_HEAD_BYTES = 64 << 10
"""The maximum combined size of a frame's command and headers."""

_HEAD_END_PATTERN = re.compile(rb"\r?\n\r?\n")
_CONTENT_LENGTH_PATTERN = re.compile(rb"^content-length:[ \t]*([^\r\n]*)", flags=re.MULTILINE)
_LINE_ENDS = b"\r\n"
_MAX_HEAD_END_BYTES = len(b"\r\n\r\n")
_MAX_LENGTH_DIGITS = 12


class FrameError(ConfigDBSyncError):
    """The data is not valid STOMP."""


@dataclass(frozen=True)
class RawFrame:
    """An unparsed frame. ``head`` is the command and headers without the blank line after them.

    ``size`` is the length of the body in bytes. ``body`` is None if it exceeded the limit.
    """

    head: bytes = field(repr=False)
    body: bytes | None = field(repr=False)
    size: int


class FrameSplitter:
    """An incremental splitter that yields each frame as soon as it is complete."""

    def __init__(self, max_body_bytes: int) -> None:
        self._max_body_bytes = max_body_bytes
        self._buffer = bytearray()
        self._head: bytes | None = None
        self._size = 0
        self._remaining: int | None = None

    def feed(self, chunk: bytes) -> Iterator[RawFrame]:
        """Yield the frames that ``chunk`` completes. Exhaust the iterator before feeding the next chunk.

        Raises ``FrameError`` for invalid data, after which the connection must be closed.
        """
        unread = memoryview(chunk)
        while unread:
            if self._head is None:
                unread = self._consume_head(unread)
            else:
                frame, unread = self._consume_body(unread)
                if frame is not None:
                    yield frame

    def _consume_head(self, unread: memoryview) -> memoryview:
        """Buffer a frame's command and headers, and return the bytes that follow them, if any."""
        chunk = bytes(unread)
        if not self._buffer:
            chunk = chunk.lstrip(_LINE_ENDS)
            if not chunk:
                return unread[:0]
        # The blank line may have started in the previous chunk.
        start = max(0, len(self._buffer) - (_MAX_HEAD_END_BYTES - 1))
        self._buffer += chunk[: MAX_HEAD_BYTES + _MAX_HEAD_END_BYTES]
        end = _HEAD_END_PATTERN.search(self._buffer, start)
        nul_offset = self._buffer.find(b"\0", start, end.start() if end else len(self._buffer))
        if nul_offset >= 0:
            raise FrameError(f"a STOMP frame that ends within its headers, after {nul_offset} bytes")
        if end is None:
            if len(self._buffer) > MAX_HEAD_BYTES:
                raise FrameError(f"STOMP headers of more than {MAX_HEAD_BYTES} bytes")
            return unread[:0]
        # Everything in this chunk after the blank line belongs to the body.
        body_bytes = len(self._buffer) - end.end() + max(0, len(chunk) - MAX_HEAD_BYTES - _MAX_HEAD_END_BYTES)
        self._head = bytes(self._buffer[: end.start()])
        self._remaining = self._parse_content_length(self._head)
        self._buffer = bytearray()
        self._size = 0
        return unread[len(unread) - body_bytes :]

    @staticmethod
    def _parse_content_length(head: bytes) -> int | None:
        match = _CONTENT_LENGTH_PATTERN.search(head)
        if match is None:
            return None
        digits = match[1].strip()
        if not digits.isdigit() or len(digits) > _MAX_LENGTH_DIGITS:
            raise FrameError("a STOMP frame with an invalid content-length")
        return int(digits)

    def _consume_body(self, unread: memoryview) -> tuple[RawFrame | None, memoryview]:
        """Buffer a frame's body. Return the frame if it is now complete, and the bytes that are still unread."""
        if self._remaining is None:
            return self._consume_until_nul(unread)
        if self._remaining:
            part = unread[: self._remaining]
            self._append_body(part, self._size + self._remaining)
            self._remaining -= len(part)
            return None, unread[len(part) :]
        if unread[0] != 0:  # the body must be followed by NUL
            raise FrameError(f"a STOMP frame that does not end after its content-length of {self._size} bytes")
        return self._finish_frame(), unread[1:]

    def _consume_until_nul(self, unread: memoryview) -> tuple[RawFrame | None, memoryview]:
        end = bytes(unread).find(b"\0")
        part = unread if end < 0 else unread[:end]
        self._append_body(part, self._size + len(part))
        return (None, unread[:0]) if end < 0 else (self._finish_frame(), unread[end + 1 :])

    def _append_body(self, part: memoryview, expected_size: int) -> None:
        self._size += len(part)
        if expected_size <= self._max_body_bytes:
            self._buffer += part
        else:
            self._buffer.clear()

    def _finish_frame(self) -> RawFrame:
        assert self._head is not None
        body = bytes(self._buffer) if self._size <= self._max_body_bytes else None
        frame = RawFrame(self._head, body, self._size)
        self._head, self._buffer = None, bytearray()
        return frame

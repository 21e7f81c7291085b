"""Splits a STOMP byte stream into frames, in linear time and bounded memory. Does no I/O.

An oversized body is discarded, but its headers are kept so that the caller can see who sent it.
"""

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
        self._body_size = 0
        self._remaining_body_bytes: int | None = None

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
        search_offset = max(0, len(self._buffer) - (_MAX_HEAD_END_BYTES - 1))
        self._buffer += chunk[: MAX_HEAD_BYTES + _MAX_HEAD_END_BYTES]
        blank_line = _HEAD_END_PATTERN.search(self._buffer, search_offset)
        nul_offset = self._buffer.find(b"\0", search_offset, blank_line.start() if blank_line else len(self._buffer))
        if nul_offset >= 0:
            raise FrameError(f"a STOMP frame that is cut off in the middle of its headers, after {nul_offset} bytes")
        if blank_line is None:
            if len(self._buffer) > MAX_HEAD_BYTES:
                raise FrameError(f"STOMP headers of more than {MAX_HEAD_BYTES} bytes")
            return unread[:0]
        # Everything in this chunk after the blank line belongs to the body.
        body_byte_count = (
            len(self._buffer) - blank_line.end() + max(0, len(chunk) - MAX_HEAD_BYTES - _MAX_HEAD_END_BYTES)
        )
        self._head = bytes(self._buffer[: blank_line.start()])
        self._remaining_body_bytes = self._parse_content_length(self._head)
        self._buffer = bytearray()
        self._body_size = 0
        return unread[len(unread) - body_byte_count :]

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
        if self._remaining_body_bytes is None:
            return self._consume_until_nul(unread)
        if self._remaining_body_bytes:
            body_chunk = unread[: self._remaining_body_bytes]
            self._append_body(body_chunk, self._body_size + self._remaining_body_bytes)
            self._remaining_body_bytes -= len(body_chunk)
            return None, unread[len(body_chunk) :]
        if unread[0] != 0:  # the body must be followed by NUL
            raise FrameError(f"a STOMP frame that does not end after its content-length of {self._body_size} bytes")
        return self._pop_frame(), unread[1:]

    def _consume_until_nul(self, unread: memoryview) -> tuple[RawFrame | None, memoryview]:
        nul_offset = bytes(unread).find(b"\0")
        body_chunk = unread if nul_offset < 0 else unread[:nul_offset]
        self._append_body(body_chunk, self._body_size + len(body_chunk))
        return (None, unread[:0]) if nul_offset < 0 else (self._pop_frame(), unread[nul_offset + 1 :])

    def _append_body(self, body_chunk: memoryview, total_body_size: int) -> None:
        """Buffer a chunk of the body, or only count its bytes if the whole body exceeds the size limit."""
        self._body_size += len(body_chunk)
        if total_body_size <= self._max_body_bytes:
            self._buffer += body_chunk
        else:
            self._buffer.clear()

    def _pop_frame(self) -> RawFrame:
        """Return the buffered frame and reset the state for the next one."""
        assert self._head is not None
        body = bytes(self._buffer) if self._body_size <= self._max_body_bytes else None
        frame = RawFrame(self._head, body, self._body_size)
        self._head, self._buffer = None, bytearray()
        return frame

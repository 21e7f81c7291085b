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
        self._unread = bytearray()
        self._head: bytes | None = None
        self._content_length: int | None = None
        self._body = bytearray()
        self._body_size = 0

    def feed(self, chunk: bytes) -> Iterator[RawFrame]:
        """Yield the frames that ``chunk`` completes. Exhaust the iterator before feeding the next chunk.

        Raises ``FrameError`` for invalid data, after which the connection must be closed.
        """
        self._unread += chunk
        while True:
            if self._head is None:
                self._read_head(len(chunk))
            if self._head is None or not self._read_body():
                return
            body = bytes(self._body) if self._body_size <= self._max_body_bytes else None
            frame = RawFrame(self._head, body, self._body_size)
            self._head, self._body, self._body_size = None, bytearray(), 0
            yield frame

    def _read_head(self, new_byte_count: int) -> None:
        """Take a frame's command and headers from the unread bytes, if they are complete."""
        if self._unread.startswith((b"\r", b"\n")):  # heartbeats
            self._unread = self._unread.lstrip(b"\r\n")
        # Earlier chunks have been searched already, but the blank line may have started in the previous one.
        start = max(0, len(self._unread) - new_byte_count - _MAX_HEAD_END_BYTES)
        blank_line = _HEAD_END_PATTERN.search(self._unread, start, MAX_HEAD_BYTES + _MAX_HEAD_END_BYTES)
        nul_offset = self._unread.find(b"\0", start, blank_line.start() if blank_line else MAX_HEAD_BYTES)
        if nul_offset >= 0:
            raise FrameError(f"a STOMP frame that is cut off in the middle of its headers, after {nul_offset} bytes")
        if blank_line is not None:
            self._head = bytes(self._unread[: blank_line.start()])
            self._content_length = _parse_content_length(self._head)
            del self._unread[: blank_line.end()]
        elif len(self._unread) > MAX_HEAD_BYTES:
            raise FrameError(f"STOMP headers of more than {MAX_HEAD_BYTES} bytes")

    def _read_body(self) -> bool:
        """Take the body, or as much of it as has arrived, from the unread bytes. Return whether the frame has ended."""
        end = self._unread.find(b"\0") if self._content_length is None else self._content_length - self._body_size
        part = self._unread[: None if end < 0 else end]
        del self._unread[: len(part)]
        self._body_size += len(part)
        if (self._content_length or self._body_size) <= self._max_body_bytes:
            self._body += part
        if not self._unread:
            return False
        if self._unread[0] != 0:  # the body must be followed by NUL
            raise FrameError(f"a STOMP frame that does not end after its content-length of {self._body_size} bytes")
        del self._unread[0]
        return True


def _parse_content_length(head: bytes) -> int | None:
    match = _CONTENT_LENGTH_PATTERN.search(head)
    if match is None:
        return None
    digits = match[1].strip()
    if not digits.isdigit() or len(digits) > _MAX_LENGTH_DIGITS:
        raise FrameError("a STOMP frame with an invalid content-length")
    return int(digits)

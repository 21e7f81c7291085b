"""Finding the end of a request body that arrives in arbitrary pieces (R5)."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.web.framing import BodyState, ChunkedBody, FixedLengthBody, is_invalid_head


@given(
    chunks=st.lists(st.binary(min_size=1, max_size=40), max_size=6),
    trailer=st.sampled_from([b"", b"X: y\r\n", b"X: y\r\nZ: 1\r\n"]),
    extension=st.sampled_from([b"", b";a", b' ; a="b"']),
    next_request=st.binary(max_size=20),
    split_offsets=st.sets(st.integers(0, 400)),
)
def test_chunked_body_end_is_found_however_it_is_split(
    chunks: list[bytes], trailer: bytes, extension: bytes, next_request: bytes, split_offsets: set[int]
) -> None:
    encoded_body = b"".join(b"%x%s\r\n%s\r\n" % (len(chunk), extension, chunk) for chunk in chunks)
    encoded_body += b"0\r\n" + trailer + b"\r\n"
    scanner = ChunkedBody(limit=10_000)
    for offset in sorted(split_offsets):
        if offset < len(encoded_body):
            assert scanner.scan(bytearray(encoded_body[:offset])) is BodyState.INCOMPLETE
    assert scanner.scan(bytearray(encoded_body + next_request)) is BodyState.COMPLETE
    assert scanner.end == len(encoded_body)


@pytest.mark.parametrize(
    "content", [b"zz\r\n", b"\r\n", b"-1\r\n", b"+1\r\n1\r\n", b"0x1\r\n", b"1\r\n12\r\n", b"1" * 9000, b"1 1\r\n"]
)
def test_malformed_chunks_are_detected(content: bytes) -> None:
    assert ChunkedBody(limit=10_000).scan(content) is BodyState.MALFORMED


def test_oversized_body_is_detected_before_it_arrives() -> None:
    assert FixedLengthBody(length=11, limit=10).scan(b"") is BodyState.TOO_LARGE
    assert ChunkedBody(limit=10).scan(b"b\r\n") is BodyState.TOO_LARGE
    assert ChunkedBody(limit=10).scan(b"5\r\n12345\r\n6\r\n") is BodyState.TOO_LARGE
    assert ChunkedBody(limit=10**9).scan(b"1\r\n1\r\n" * 100_001) is BodyState.TOO_LARGE


@pytest.mark.parametrize("start", [b"", b"\r\n", b"GET", b"\r\nGET / HTTP/1.1\r\n", b"GET / HTTP/1.1\r\nX: \xff"])
def test_incomplete_head_may_still_be_valid(start: bytes) -> None:
    assert not is_invalid_head(start, limit=1000)


@pytest.mark.parametrize(
    "start", [b"\n", b"GET / HTTP/1.1\n", b"\x16\x03", b"G\xff", b"GET / HTTP/1.1\r\n" + b"x" * 999]
)
def test_invalid_head_is_detected_early(start: bytes) -> None:
    assert is_invalid_head(start, limit=1000)

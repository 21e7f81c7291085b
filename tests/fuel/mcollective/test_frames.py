"""Splitting a STOMP byte stream into frames, regardless of how it is chunked (STOMP 1.2)."""

import contextlib
import tracemalloc

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from configdb_sync.fuel.mcollective.frames import MAX_HEAD_BYTES, FrameError, FrameSplitter, RawFrame


def split_into_frames(content: bytes, chunk_sizes: list[int], limit: int = 1 << 20) -> list[RawFrame]:
    """Feed ``content`` to a splitter in chunks of the given sizes (if empty, all at once) and return the frames."""
    splitter = FrameSplitter(limit)
    frames = []
    offset = 0
    while offset < len(content):
        size = chunk_sizes[offset % len(chunk_sizes)] if chunk_sizes else len(content)
        frames += list(splitter.feed(content[offset : offset + size]))
        offset += size
    return frames


frame_parts = st.builds(
    lambda head, body, end: (head.encode(), body, end),
    st.sampled_from(["MESSAGE\na:b", "ERROR\nmessage:Bad CONNECT", "X", "CONNECTED\nversion:1.1\nheart-beat:1,2"]),
    st.binary(max_size=300),
    st.sampled_from([b"", b"\n", b"\n\n\n", b"\r\n"]),
)


@pytest.mark.slow
@given(
    parts=st.lists(frame_parts, max_size=5), sizes=st.lists(st.integers(1, 50), max_size=5), with_length=st.booleans()
)
@settings(max_examples=200, deadline=None)
def test_frames_are_reassembled_from_any_chunking(
    parts: list[tuple[bytes, bytes, bytes]], sizes: list[int], with_length: bool
) -> None:
    content = b"\n"
    for head, body, trailing_newlines in parts:
        if with_length or b"\0" in body:
            content += head + b"\ncontent-length:%d\n\n" % len(body) + body + b"\0" + trailing_newlines
        else:
            content += head + b"\n\n" + body + b"\0" + trailing_newlines
    frames = split_into_frames(content, sizes)
    assert [(frame.head.split(b"\ncontent-length")[0], frame.body) for frame in frames] == [
        (head, body) for head, body, _ in parts
    ]
    assert all(frame.body is not None and frame.size == len(frame.body) for frame in frames)


@pytest.mark.slow
@given(content=st.binary(max_size=300), sizes=st.lists(st.integers(1, 20), max_size=3))
@settings(max_examples=200, deadline=None)
def test_arbitrary_bytes_raise_only_frame_error(content: bytes, sizes: list[int]) -> None:
    for prefix in (b"", b"MESSAGE\n", b"MESSAGE\ncontent-length:", b"MESSAGE\ncontent-length:3\n\n"):
        with contextlib.suppress(FrameError):
            split_into_frames(prefix + content, sizes, limit=50)


def test_crlf_line_endings_are_accepted() -> None:
    (frame,) = split_into_frames(b"MESSAGE\r\ncontent-length:2\r\n\r\n\0a\0", [1])
    assert (frame.head, frame.body) == (b"MESSAGE\r\ncontent-length:2", b"\0a")


@pytest.mark.parametrize(
    "content",
    [
        b"MESSAGE\0",
        b"MESSAGE\na:b\n\0\n\n",
        b"MESSAGE\ncontent-length:x\n\n",
        b"MESSAGE\ncontent-length:-1\n\n",
        b"MESSAGE\ncontent-length:" + b"9" * 5000 + b"\n\n",
        b"MESSAGE\ncontent-length:1\n\nab\0",
        b"A" * (MAX_HEAD_BYTES + 1),
    ],
)
def test_invalid_stomp_is_rejected(content: bytes) -> None:
    for size in (1, 7, len(content)):
        with pytest.raises(FrameError):
            split_into_frames(content, [size])


@pytest.mark.parametrize("with_length", [True, False])
def test_oversized_frame_is_skipped_in_bounded_memory(with_length: bool) -> None:
    splitter = FrameSplitter(1 << 16)
    size = 64 << 20
    head = b"MESSAGE\nmc_sender:2" + (b"\ncontent-length:%d" % size if with_length else b"")
    chunk = b"x" * (1 << 16)
    tracemalloc.start()
    try:
        frames = list(splitter.feed(head + b"\n\n"))
        for _ in range(size // len(chunk)):
            frames += list(splitter.feed(chunk))
        frames += list(splitter.feed(b"\0\nMESSAGE\n\nnext\0"))
        _, peak_bytes = tracemalloc.get_traced_memory()
        assert peak_bytes < 1_000_000
    finally:
        tracemalloc.stop()
    assert [(frame.head, frame.body, frame.size) for frame in frames] == [
        (head, None, size),
        (b"MESSAGE", b"next", 4),
    ]


def test_huge_content_length_allocates_nothing() -> None:
    splitter = FrameSplitter(16 << 20)
    tracemalloc.start()
    try:
        assert list(splitter.feed(b"MESSAGE\ncontent-length:2147483647\n\nabc")) == []
        _, peak_bytes = tracemalloc.get_traced_memory()
        assert peak_bytes < 100_000
    finally:
        tracemalloc.stop()


def test_body_of_nul_bytes_is_split_in_linear_time() -> None:
    # Rescanning the buffer for NUL after every chunk would take hours for this input.
    content = b"MESSAGE\ncontent-length:%d\n\n" % (8 << 20) + b"\0" * (8 << 20) + b"\0"
    (frame,) = split_into_frames(content, [1024], limit=16 << 20)
    assert frame.size == 8 << 20

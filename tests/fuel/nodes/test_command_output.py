"""Fuzzing the parsers of command output, which is untrusted."""

import base64
import gzip
import hashlib
import os
import tempfile
import zlib
from contextlib import suppress
from pathlib import Path

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from configdb_sync.errors import NodeError, NodeFileError
from configdb_sync.fuel.mcollective.outcomes import Reply
from configdb_sync.fuel.nodes.node_files import NodeSnapshot, ReadLimits
from configdb_sync.fuel.nodes.remote.agents import Agents
from configdb_sync.fuel.nodes.remote.command_output import (
    ChunkedDownload,
    CommandOutput,
    OutputError,
    decompress_output,
    describe_command_failure,
    format_last_line,
    parse_listing,
    parse_system_error,
    plan_next_chunks,
    split_chunk_output,
)
from configdb_sync.fuel.nodes.remote.commands import MAX_CHUNK_BATCH_BYTES, CommandBuilder
from configdb_sync.fuel.nodes.remote.reading import RemoteNodeReader
from tests.fuel.nodes.shell import KERNEL_MAX_ARGUMENT_BYTES, ShellRpc, read_node

HEADER = b"configdb-sync 1\0"
HIERA_TARGET = b"t /etc/hiera\0/etc/hiera\0"
HIERA_ENTRY = b"f d 755 0 0 4096 1.5 1 2 /etc/hiera\0"
FILE_ENTRY = b"f f 644 0 0 5 1.5 1 3 /etc/hiera/a.yaml\0"
FILE_TARGET = b"t /etc/hiera/a.yaml\0/etc/b.yaml\n.\0"
BROKEN_FILE_TARGET = b"t /etc/hiera/a.yaml\0\0"
FILE_CONTENT = b"s\0" + hashlib.sha256(b"a: 1\n").hexdigest().encode() + b" */etc/hiera/a.yaml\n\na: 1\n"
CONTENT_WITH_WRONG_DIGEST = b"s\0" + b"0" * 64 + b" */etc/hiera/a.yaml\n\na: 1\n"
RECORDS = [
    HEADER,
    HIERA_TARGET,
    FILE_TARGET,
    BROKEN_FILE_TARGET,
    HIERA_ENTRY,
    FILE_ENTRY,
    b"f l 777 0 0 5 1.5 1 3 /etc/hiera/l.yaml\0",
    b"f d 755 0 0 5 1.5 1 4 /etc/hiera/a\0",
    b"f d 755 0 0 5 1.5 1 2 /etc/hiera/l\0t /etc/hiera/l\0/etc/hiera\n.\0",
    b"f f 644 0 0 99999999999999999 1.5 1 3 /etc/hiera/b.yaml\0",
    b"x /etc/hiera/c.yaml\0",
    b"u /etc/hiera/a\0",
    b"u /etc/hiera\0",
    FILE_CONTENT,
    CONTENT_WITH_WRONG_DIGEST,
    b"s\0\n",
    b"s\0\\" + b"0" * 64 + b" */etc/hiera/\\q\n\n",
    b"x elsewhere\0",
    b"f f 644 0 0 5 1.5 1 3 /elsewhere/a.yaml\0",
    b"\0",
    b"end",
]
streams = st.lists(st.one_of(st.sampled_from(RECORDS), st.binary(max_size=20)), max_size=12).map(b"".join)
plausible_streams = st.lists(st.sampled_from(RECORDS), max_size=12).map(
    lambda records: b"".join([HEADER, HIERA_TARGET, *records, b"end"])
)


def encode_output(content: bytes) -> bytes:
    return base64.b64encode(gzip.compress(content, 1))


@pytest.mark.slow
@settings(max_examples=150, deadline=None)
@given(st.one_of(streams, plausible_streams), st.booleans())
@example(b"".join([HEADER, HIERA_TARGET, FILE_ENTRY, FILE_CONTENT, CONTENT_WITH_WRONG_DIGEST, b"end"]), True)
def test_arbitrary_listing_parses_or_raises_output_error(content: bytes, contents: bool) -> None:
    try:
        listing = parse_listing(content, contents=contents)
    except OutputError:
        return
    for path, text in listing.contents.items():
        assert hashlib.sha256(text).hexdigest() == listing.digests[path]


def test_endless_symlinks_stop_at_the_request_limit() -> None:
    reader = RemoteNodeReader("46", CommandBuilder(), ReadLimits(requests=10))
    next_step: object = reader.build_first_command()
    for number in range(20):
        link = b"/etc/hiera/l%d" % number
        link_records = b"f d 755 0 0 1 1.5 1 9%d %s\0t %s\0/x\n.\0" % (number, link, link)
        content = b"".join([HEADER, HIERA_TARGET, FILE_TARGET, BROKEN_FILE_TARGET, HIERA_ENTRY, link_records, b"end"])
        next_step = reader.feed(CommandOutput(encode_output(content), b"", 0))
        if not isinstance(next_step, str):
            break
    assert number < 12
    assert isinstance(next_step, NodeSnapshot)
    assert list(next_step.errors)[-1].startswith("l")


def test_listing_without_a_directory_target_yields_no_files() -> None:
    reader = RemoteNodeReader("46", CommandBuilder())
    content = b"".join([HEADER, HIERA_ENTRY, FILE_ENTRY, FILE_CONTENT, b"end"])
    outcome = reader.feed(CommandOutput(encode_output(content), b"", 0))
    assert isinstance(outcome, NodeSnapshot)
    assert outcome.files == {}
    assert len(outcome.errors) == 1


@pytest.mark.slow
@settings(max_examples=150, deadline=None)
@given(
    st.lists(st.one_of(streams, plausible_streams), min_size=1, max_size=4), st.binary(max_size=30), st.integers(0, 255)
)
def test_reader_terminates_on_arbitrary_output(outputs: list[bytes], stderr: bytes, code: int) -> None:
    reader = RemoteNodeReader("46", CommandBuilder(), ReadLimits(requests=20))
    next_step: object = reader.build_first_command()
    for index in range(100):
        next_step = reader.feed(
            CommandOutput(encode_output(outputs[index % len(outputs)]), stderr, code if index > 2 else 0)
        )
        if not isinstance(next_step, str):
            break
    assert isinstance(next_step, (NodeSnapshot, NodeError))
    if isinstance(next_step, NodeSnapshot):
        assert not set(next_step.files) & set(next_step.errors)
        for path, file in next_step.files.items():
            assert path.endswith(".yaml")
            assert file.target.startswith("/")
            assert ".." not in path.split("/")


@given(st.binary(max_size=200), st.integers(1, 1000))
@example(b"", 10)
@example(encode_output(b"x") + b"AAAA", 10)
def test_arbitrary_text_decompresses_or_raises_output_error(text: bytes, max_bytes: int) -> None:
    try:
        output = decompress_output(text, max_bytes)
    except OutputError:
        return
    assert len(output.content) <= max_bytes


@pytest.mark.slow
@given(st.binary(max_size=3000), st.integers(0, 4000))
def test_truncated_stream_yields_its_prefix(content: bytes, length: int) -> None:
    text = encode_output(content)
    truncated_length = length // 4 * 4  # base64 comes in groups of four characters
    output = decompress_output(text[:truncated_length], 10_000)
    assert content.startswith(output.content)
    assert output.is_complete == (truncated_length >= len(text))


def test_decompression_bomb_stops_at_the_limit() -> None:
    compressor = zlib.compressobj(9, wbits=31)
    text = base64.b64encode(compressor.compress(b"\0" * 20_000_000) + compressor.flush())
    output = decompress_output(text, 1_000_000)
    assert (len(output.content), output.is_complete) == (1_000_000, False)


FILE_STATE = b"f 644 0 0 5 1.5 1 3"
chunk_line_lists = st.lists(
    st.one_of(
        st.sampled_from(
            [b"", FILE_STATE, b"d 755 0 0 5 1.5 1 3", encode_output(b"a: 1\n"), encode_output(b"a"), b"?", b"0" * 64]
        ),
        st.just(hashlib.sha256(b"a: 1\n").hexdigest().encode()),
        st.just(base64.b64encode(b"head: /x: Input/output error\n")),
        st.binary(max_size=10).filter(lambda text: b"\n" not in text),
    ),
    min_size=5,
    max_size=5,
)


@pytest.mark.slow
@settings(max_examples=150, deadline=None)
@given(st.lists(chunk_line_lists, min_size=1, max_size=20))
def test_arbitrary_chunks_never_yield_unverified_content(rounds: list[list[bytes]]) -> None:
    download = ChunkedDownload("/etc/hiera/a.yaml", max_bytes=100, attempts_left=3, size=5)
    for chunk_lines in rounds:
        (chunk,) = plan_next_chunks([download])
        try:
            content = download.feed(chunk, chunk_lines)
        except OutputError, NodeFileError:
            return
        if content is not None:
            assert hashlib.sha256(content).hexdigest() == download.digest
            return


@pytest.mark.slow
@given(st.lists(st.tuples(st.integers(0, 40_000_000), st.integers(1, 4000)), min_size=1, max_size=200))
def test_planned_chunks_fit_in_one_message_and_one_command(files: list[tuple[int, int]]) -> None:
    downloads = [
        ChunkedDownload(f"/etc/hiera/{'n' * name_length}.yaml", max_bytes=1 << 25, attempts_left=3, size=size)
        for size, name_length in files
    ]
    chunks = plan_next_chunks(downloads)
    assert chunks
    assert all(chunk.length > 0 for chunk in chunks)
    assert sum(chunk.length for chunk in chunks) <= MAX_CHUNK_BATCH_BYTES
    assert len(CommandBuilder().build_chunks_command(chunks).encode()) < KERNEL_MAX_ARGUMENT_BYTES


@given(st.binary(max_size=100), st.integers(0, 5))
def test_chunk_output_is_split_into_the_requested_count(stdout: bytes, count: int) -> None:
    try:
        chunks = split_chunk_output(stdout, count)
    except OutputError:
        return
    assert [len(chunk_lines) for chunk_lines in chunks] == [5] * count


@given(st.binary(max_size=500), st.integers(-1, 255))
def test_stderr_is_sanitized(stderr: bytes, code: int) -> None:
    output = CommandOutput(b"", stderr, code)
    for text in (format_last_line(stderr), parse_system_error(stderr)[0], describe_command_failure(output) or ""):
        assert text.isprintable() or not text.isascii()
        assert "\n" not in text
        assert len(text) < 300


VALUES: list[object] = [None, True, 0, -1, 1 << 70, b"", b"\xff", "text", "\udcff", [], {}]


@pytest.mark.slow
@given(st.dictionaries(st.sampled_from(["stdout", "stderr", "exit_code", "more"]), st.integers(0, len(VALUES) - 1)))
def test_arbitrary_agent_outputs_parse_or_raise_node_error(value_indexes: dict[str, int]) -> None:
    data = {name: VALUES[index] for name, index in value_indexes.items()}
    rpc = ShellRpc(intercept=lambda identity, *_: Reply(identity, data))
    with suppress(NodeError):
        output = Agents(rpc, 1).run("46", "true")
        assert isinstance(output.stdout, bytes)
        assert isinstance(output.exit_code, int)


NAMES = st.binary(min_size=1, max_size=12).filter(lambda name: b"/" not in name and b"\0" not in name)


@pytest.mark.slow
@settings(max_examples=15, deadline=None)
@given(st.dictionaries(NAMES, st.binary(max_size=60), max_size=8))
def test_arbitrary_names_and_contents_are_read(files: dict[bytes, bytes]) -> None:
    with tempfile.TemporaryDirectory() as directory:
        hiera = Path(directory) / "etc/hiera"
        hiera.mkdir(parents=True)
        for name, content in files.items():
            Path(os.fsdecode(os.fsencode(hiera) + b"/" + name + b".yaml")).write_bytes(content)
        snapshot, command_count = read_node(Path(directory))
        assert isinstance(snapshot, NodeSnapshot)
        assert command_count == 1
        assert len(snapshot.files) + len(snapshot.errors) == len(files)
        for path, file in snapshot.files.items():
            assert files[path.removesuffix(".yaml").encode()] == file.content


@pytest.mark.slow
def test_more_files_than_fit_in_one_argument_list_are_read(tmp_path: Path) -> None:
    file_count = 700
    directory = tmp_path / "etc/hiera" / ("long-" * 50)
    directory.mkdir(parents=True)
    for index in range(file_count):
        (directory / f"{index:06}.yaml").write_text(f"number: {index}\n")
    snapshot, _ = read_node(tmp_path)
    assert isinstance(snapshot, NodeSnapshot)
    assert len(snapshot.files) == file_count
    assert not snapshot.errors


@pytest.mark.parametrize(
    ("records", "reason"),
    [
        *(
            (b"".join(template % number for number in range(30)), "more than 20 entries")
            for template in (
                b"x /etc/hiera/%d.yaml\0",
                b"u /etc/hiera/%d\0",
                b"t /etc/hiera/%d.yaml\0\0",
                b"f d 755 0 0 5 1.5 1 4 /etc/hiera/%d\0",
            )
        ),
        (b"s\0\n" * 100, "more than 20 entries"),
        (b"x /etc/hiera/" + b"a" * 5000 + b"\0", "too long"),
        (b"x /etc/hiera/" + b"a/" * 200 + b"b.yaml\0", "too long"),
    ],
    ids=["oversized", "unlistable", "links", "directories", "empty", "long", "deep"],
)
def test_excessive_listing_is_one_error(records: bytes, reason: str) -> None:
    reader = RemoteNodeReader("1", CommandBuilder(), ReadLimits(entries=20))
    stream = HEADER + HIERA_TARGET + HIERA_ENTRY + records + b"end"
    result = reader.feed(CommandOutput(base64.b64encode(gzip.compress(stream)), b"", 0))
    assert isinstance(result, NodeError)
    assert reason in result.message

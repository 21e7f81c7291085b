"""Parsing by blocks gives the same values, types, order, warnings and errors as parsing in a single pass."""

import itertools
import random
from typing import Any, NamedTuple

import pytest

from configdb_sync.basics.common.jsonvalues import hash_value, is_json_equal
from configdb_sync.basics.hiera import block_parser, builder
from configdb_sync.basics.hiera.documents import HieraDocument, HieraReader
from configdb_sync.basics.hiera.splitter import DocumentSplitter, split_body
from configdb_sync.errors import DocumentError
from tests.basics.hiera.ruby_oracle import read_or_error
from tests.basics.hiera.yaml_generation import generate_yaml_document
from tests.support import fixtures


class _ParseSummary(NamedTuple):
    """The outcome of parsing. Compare summaries by ``repr``, because ``==`` ignores types and key order."""

    entries: list[dict[str, Any]]
    warnings: list[str]
    error_type: type[DocumentError] | None = None


def _summarize_single_pass(raw: bytes) -> _ParseSummary:
    """Parse a file without splitting it into blocks."""
    try:
        block = HieraReader()._parser.parse_unsplit(raw.decode().removeprefix("\ufeff"))
    except DocumentError as error:
        return _ParseSummary([], [], type(error))
    entries = [
        {"key": entry.key, "value": entry.value, "marks": entry.marks, "digest": entry.digest}
        for entry in block.entries
    ]
    return _ParseSummary(entries, sorted(block.format_warnings()))


def _summarize_document(document: HieraDocument | DocumentError) -> _ParseSummary:
    if isinstance(document, DocumentError):
        return _ParseSummary([], [], type(document))
    marks, digests = document.get_type_marks(), document.key_digests
    entries = [
        {"key": key, "value": value, "marks": marks.get(key), "digest": digests[key]}
        for key, value in document.values.items()
    ]
    return _ParseSummary(entries, sorted(document.warnings))


def _assert_generated_documents_match_single_pass(seed: int, count: int) -> int:
    """Assert that parsing by blocks matches a single pass. Returns the number of valid, non-empty documents."""
    rng = random.Random(seed)
    reader = HieraReader()
    valid_count = 0
    for _ in range(count):
        raw = generate_yaml_document(rng).encode()
        summary = _summarize_document(read_or_error(reader, raw))
        assert repr(summary) == repr(_summarize_single_pass(raw)), raw
        valid_count += bool(summary.entries)
    return valid_count


@pytest.fixture(params=["default chunks", "smallest chunks"])
def split_threshold(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Run the test with the default threshold for splitting chunks, and again with every chunk split."""
    if request.param == "smallest chunks":
        monkeypatch.setattr(block_parser, "_MIN_SPLIT_CHARS", 1)


@pytest.mark.slow
@pytest.mark.usefixtures("split_threshold")
def test_generated_documents_match_a_single_pass() -> None:
    assert _assert_generated_documents_match_single_pass(0, 1000) > 200


@pytest.mark.long
@pytest.mark.usefixtures("split_threshold")
@pytest.mark.parametrize("seed", range(1000, 1040))
def test_many_generated_documents_match_a_single_pass(seed: int) -> None:
    assert _assert_generated_documents_match_single_pass(seed, 5000)


@pytest.mark.needs("real-data")
@pytest.mark.usefixtures("split_threshold")
def test_real_files_with_a_line_deleted_or_duplicated_match_a_single_pass() -> None:
    rng = random.Random(0)
    files = sorted((fixtures.require_data() / "clusters").rglob("*.yaml"))
    # Similar files are checked only once. Files without a newline are symbolic links that were stored as text.
    paths = list({path.name + path.parts[-5]: path for path in files if b"\n" in path.read_bytes()}.values())
    for path in paths:
        lines = path.read_bytes().splitlines(keepends=True)
        reader = HieraReader()
        for _ in range(2):
            index = rng.randrange(len(lines))
            raw = b"".join([*lines[:index], *rng.choice(([], [lines[index]] * 2)), *lines[index + 1 :]])
            assert repr(_summarize_document(read_or_error(reader, raw))) == repr(_summarize_single_pass(raw)), (
                path,
                index,
            )


@pytest.mark.parametrize(
    ("text", "chunks"),
    [
        ("a: 1\nb: 2\n", ["a: 1\n", "b: 2\n"]),
        ("# c\n---\n\na: 1\nb:\n- c\nd:", ["a: 1\n", "b:\n- c\n", "d:"]),
        ("--- \n  a: 1\n  b:\n    c: 2\n", ["  a: 1\n", "  b:\n    c: 2\n"]),
        ('a: 1\n"q": 2\nb: 3\n', ['a: 1\n"q": 2\n', "b: 3\n"]),
        ("a: 1\n# about b\nb: 2\n", ["a: 1\n# about b\n", "b: 2\n"]),
        ('q: "a\nkey: b"\n', ['q: "a\n', 'key: b"\n']),
    ],
)
def test_document_is_split_at_plain_keys(text: str, chunks: list[str]) -> None:
    assert DocumentSplitter().split(text) == chunks
    assert "".join(chunks) == text[len(text) - sum(map(len, chunks)) :]


@pytest.mark.parametrize(
    "text",
    [
        "",
        "# c\n",
        '"a": 1\n',
        "? a\n",
        "- a\n",
        "{a: 1}\n",
        "--- {a: 1}\n",
        "a: 1\r\nb: 2\r\n",
        "a: 1\n---\nb: 2\n",
        "a: x\u2028\n",
        "%YAML 1.1\n---\na: 1\n",
        "a: 1\n...\n",
        "a: 1\n? b\n",
        "---\n---\na: 1\n",
        "a: \x85\n",
        "a: 1\x00",
    ],
)
def test_ambiguous_text_is_not_split(text: str) -> None:
    assert DocumentSplitter().split(text) is None


def test_value_of_a_key_is_split_into_its_children() -> None:
    body = split_body("a:\n  b: 1\n  c:\n    d: 1\n")
    assert body is not None
    assert (body.key, body.is_mapping, body.chunks) == ("a", True, ["  b: 1\n", "  c:\n    d: 1\n"])
    body = split_body("a:\n# c\n- b: 1\n  c: 2\n- d\n")
    assert body is not None
    assert (body.key, body.is_mapping, body.chunks) == ("a", False, ["# c\n- b: 1\n  c: 2\n", "- d\n"])
    for text in ("a: 1\n", "a: |\n  b: 1\n", "a:\nb: 1\n", "a:\n  b: 1\n  ? c\n", "a: # c\n  b: 1\n", "a:\n"):
        assert split_body(text) is None, text


def test_cached_block_is_not_parsed_again(monkeypatch: pytest.MonkeyPatch) -> None:
    parsed_texts: list[str] = []
    parse_yaml = builder.parse_yaml

    def record_parse(text: str, *args: Any) -> Any:
        parsed_texts.append(text)
        return parse_yaml(text, *args)

    monkeypatch.setattr(block_parser, "parse_yaml", record_parse)
    nodes = "".join(f"  node-{number}:\n    name: node-{number}\n    role: [compute]\n" for number in range(300))
    reader = HieraReader()
    for leaf in ("x", "y", "z"):
        changed_nodes = nodes.replace("name: node-7\n", f"name: {leaf}\n")
        text = f"a: 1\nnodes:\n{changed_nodes}b: {leaf}\n"
        document = reader.read(text.encode())
        assert document.values["nodes"]["node-7"] == {"name": leaf, "role": ["compute"]}
        assert document.key_digests["nodes"] == hash_value(document.values["nodes"])
    # The first read parses the 300 nodes, `a` and `b`. The other two parse only node-7 and `b`.
    assert len(parsed_texts) == 300 + 2 + 2 * 2


def test_cached_block_is_parsed_again_when_an_anchor_in_another_block_changes() -> None:
    reader = HieraReader()
    for value in ("1", "2", "1", ":s", "':s'"):
        text = f"a: &x {value}\nb: [*x]\nc: &x 3\nd: *x\n"
        document = reader.read(text.encode())
        expected = _summarize_single_pass(text.encode())
        assert repr(_summarize_document(document)) == repr(expected)
    assert isinstance(read_or_error(reader, b"b: [*x]\nd: 1\n"), DocumentError)
    assert isinstance(read_or_error(reader, b"a: 1\nb: [*x]\nc: &x 1\n"), DocumentError)


def test_duplicate_keys_within_and_across_blocks_are_reported_as_in_a_single_pass() -> None:
    text = b"a: 0\nb: 1\n&k b: 2\nb: {c: 1, c: 2}\na: 3\n"
    document = HieraReader().read(text)
    assert repr(_summarize_document(document)) == repr(_summarize_single_pass(text))
    assert any("key b on lines 3 and 4" in warning for warning in document.warnings)


def test_documents_share_only_equal_values() -> None:
    reader = HieraReader()
    first = reader.read(b"a: {b: 1}\nc: 2\n")
    second = reader.read(b"a: {b: 1}\nc: 3\n")
    assert first.values["a"] is second.values["a"]
    assert is_json_equal(dict(first.values), {"a": {"b": 1}, "c": 2})
    assert first.digest != second.digest


LARGE_CHUNK = "nodes:\n" + "- a node with a name\n" * 1000


def test_known_large_chunk_is_returned_as_the_same_object() -> None:
    """The caches then need not hash it again."""
    splitter = DocumentSplitter()
    first, second = (splitter.split(f"uid: {uid}\n{LARGE_CHUNK}z: 1\n") or [] for uid in (1, 22))
    assert first[1] is second[1]


def test_known_chunks_never_change_how_a_text_is_split() -> None:
    """A text may continue, or end, anywhere near the end of a chunk that was seen before."""
    endings = ["", "- more\n", "z", "z:", "z: 1\n", "z:z: 1\n", "--", "---\n", "? z\n", "# note\nz: 1", LARGE_CHUNK]
    texts = [LARGE_CHUNK[:-1], *(LARGE_CHUNK + ending for ending in endings)]
    for earlier_text, text in itertools.product(texts, repeat=2):
        splitter = DocumentSplitter()
        splitter.split(earlier_text)
        assert splitter.split(text) == DocumentSplitter().split(text)


def test_small_chunks_do_not_use_the_room_of_large_ones() -> None:
    cache: block_parser.ChunkCache[str] = block_parser.ChunkCache(100 << 20)
    cache.put("large", "value", 1 << 20)
    for number in range(2000):
        cache.put(number, "value", 1000)
    assert [cache.get(key) for key in ("large", 0, 1999)] == ["value", None, "value"]

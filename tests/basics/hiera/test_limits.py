"""Hostile input (alias bombs, deep nesting, huge sizes, random bytes) yields a value or a ``DocumentError``."""

import random
from concurrent.futures import ThreadPoolExecutor

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import Json, dumps, hash_document, is_json_equal, loads
from configdb_sync.basics.hiera.block_parser import BlockCache
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.events import ScalarCache
from configdb_sync.basics.hiera.splitter import MAX_DOCUMENT_BYTES, DocumentSplitter, split_body
from configdb_sync.basics.hiera.writer import render_new_file, rewrite_document
from configdb_sync.errors import DocumentError
from tests.basics.hiera.ruby_oracle import read_or_error
from tests.basics.hiera.yaml_generation import generate_yaml_document
from tests.support import fixtures

ALIAS_BOMB = "a: &a [x, x, x, x, x, x, x, x]\n" + "".join(
    f"{name}: &{name} [{', '.join([f'*{previous}'] * 8)}]\n"
    for previous, name in zip("abcdefghi", "bcdefghij", strict=True)
)
MERGE_BOMB = "a: &a {k: v}\n" + "".join(
    f"{name}: &{name}\n  <<: *{previous}\n  x: *{previous}\n"
    for previous, name in zip("abcdefghijklmnopqrstuvw", "bcdefghijklmnopqrstuvwx", strict=True)
)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        pytest.param(ALIAS_BOMB, "aliases expand", id="bomb over blocks"),
        pytest.param(
            "r:\n" + "".join(f"  {line}\n" for line in ALIAS_BOMB.splitlines()),
            "aliases expand",
            id="bomb in one block",
        ),
        pytest.param(MERGE_BOMB, "aliases expand", id="merge bomb"),
        pytest.param("a: &a [*a]\n", "recursive", id="cycle"),
        pytest.param("a: &a {b: {<<: *a}}\n", "recursive", id="merged cycle"),
        pytest.param("--- &r\na: *r\n", "recursive", id="cycle through the root"),
        pytest.param("a: *b\n", "undefined anchor", id="no anchor"),
        pytest.param("a: " + "[" * 200 + "]" * 200, "200 levels", id="deep flow"),
        pytest.param("a: " + "[" * 100_000, None, id="deep open flow"),
        pytest.param("a: " + "{a: " * 100_000, "200 levels", id="deep open mappings"),
        pytest.param("a:\n" + "".join(" " * depth + "a:\n" for depth in range(1, 300)), "200 levels", id="deep block"),
        pytest.param("- " * 100_000, "200 levels", id="deep list"),
        pytest.param("? " * 100_000, None, id="deep keys"),
        pytest.param(
            "a: &a " + "[" * 150 + "]" * 150 + "\nb: " + "[" * 60 + "*a" + "]" * 60, "200 levels", id="deep alias"
        ),
        pytest.param("a: 1\n" * 3 + "%TAG !a! x\n" * 100_000, None, id="directives"),
        pytest.param("%TAG !a! x\n" * 100_000 + "---\na: 1\n", None, id="directives before"),
        pytest.param("".join(f"%TAG !a{number}! x\n" for number in range(8_000)), None, id="different directives"),
        pytest.param("a" * 1_000_000 + ": 1", None, id="long key"),
        pytest.param('"' + "\n" * 1_000_000, None, id="open quote"),
        pytest.param("a: '" + "b: c\n" * 200_000, None, id="open quote over boundaries"),
        pytest.param("a: " + "1" * 1_000_000, "digits", id="long number"),
        pytest.param("a: " + "1:" * 500_000 + "0x", None, id="long base 60"),
        pytest.param("a: 0." + "1" * 1_000_000, "digits", id="long float"),
        pytest.param("a: " + "_" * 10 + ",0" * 500_000 + "\n\tb", None, id="long almost number"),
    ],
)
def test_hostile_text_is_rejected(text: str, reason: str | None) -> None:
    # Without a reason, the text may be valid. It only must not hang or crash, so append a syntax error.
    with pytest.raises(DocumentError, match=reason):
        HieraReader().read(text.encode() + (b"" if reason else b"\n: :"))


def test_aliases_within_limits_are_accepted() -> None:
    text = "a: &a [x, x, x, x]\n" + "".join(f"{name}: [*a, *a]\n" for name in "bcdefgh")
    assert HieraReader().read(text.encode()).values["h"] == [["x"] * 4] * 2
    deeply_nested_text = "a: &a " + "[" * 100 + "]" * 100 + "\nb: " + "[" * 90 + "*a" + "]" * 90
    assert len(HieraReader().read(deeply_nested_text.encode()).values) == 2


def test_deepest_allowed_document_round_trips_through_json() -> None:
    text = "a: " + "[" * 199 + "1" + "]" * 199
    document = HieraReader().read(text.encode())
    assert loads(document.to_json_bytes()) == document.values


def test_oversized_file_is_rejected() -> None:
    with pytest.raises(DocumentError, match="bytes"):
        HieraReader().read(b"#" * (MAX_DOCUMENT_BYTES + 1))


@pytest.mark.slow
def test_warnings_about_many_duplicate_keys_are_limited() -> None:
    text = "".join(f"k{number % 8_000}: {number}\n" for number in range(10_000))
    document = HieraReader().read(text.encode())
    assert len(document.values) == 8_000
    assert len(document.warnings) == 11  # ten keys, and a note that there are more


def _assert_round_trips_or_is_rejected(raw: bytes, reader: HieraReader) -> None:
    """Assert that the bytes either raise ``DocumentError`` or parse to a document that round-trips."""
    document = read_or_error(reader, raw)
    if isinstance(document, DocumentError):
        str(document)  # Formatting the error must not fail.
        return
    assert document.to_json_bytes() == dumps(document.values).encode()
    assert is_json_equal(loads(document.to_json_bytes()), dict(document.values))
    assert document.digest == hash_document(document.values)
    assert rewrite_document(document, document.values).raw == raw


ALPHABET = "ab01 \n\n:-?[]{},#&*!|>'\"%@`\\\t\r~<=._\u00e9\u2028\ufeff\0"


@pytest.mark.slow
@given(st.text(alphabet=ALPHABET, max_size=60))
@example("a: 1\n...\n# x\n")
@example("? a\nb: 1\n: 2\n")
@settings(max_examples=400, deadline=None)
def test_arbitrary_text_round_trips_or_is_rejected(text: str) -> None:
    _assert_round_trips_or_is_rejected(text.encode(), HieraReader())


@given(st.binary(max_size=60))
@settings(max_examples=100, deadline=None)
def test_arbitrary_bytes_round_trip_or_are_rejected(raw: bytes) -> None:
    _assert_round_trips_or_is_rejected(raw, HieraReader())


@pytest.mark.slow
@given(st.text(alphabet="ab:- \n#'\"?|", max_size=80))
@settings(max_examples=300, deadline=None)
def test_chunks_join_to_the_original_text(text: str) -> None:
    chunks = DocumentSplitter().split(text)
    if chunks is not None:
        assert text.endswith("".join(chunks))
        assert all(chunks)
    body = split_body(text)
    if body is not None:
        assert text.endswith("".join(body.chunks))


@given(st.randoms(use_true_random=False))
@settings(max_examples=50, deadline=None, suppress_health_check=[HealthCheck.too_slow])
def test_corrupted_documents_round_trip_or_are_rejected(rng: random.Random) -> None:
    _assert_round_trips_or_is_rejected(generate_yaml_document(rng).encode(), HieraReader())


def _is_unwritable(values: dict[str, Json]) -> bool:
    """Return whether the writer rejects ``values`` because of a NUL or an unpaired surrogate."""
    if "\\u0000" not in dumps(values) and "\\ud" not in dumps(values):
        return False
    try:
        render_new_file(values)
    except DocumentError:
        return True
    return False


JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | st.text(),
    lambda children: st.lists(children, max_size=4) | st.dictionaries(st.text(), children, max_size=4),
    max_leaves=12,
)


@pytest.mark.slow
@given(st.dictionaries(st.text(), JSON, max_size=4), st.dictionaries(st.text(), JSON, max_size=4))
@settings(max_examples=60, deadline=None, suppress_health_check=[HealthCheck.too_slow])
def test_arbitrary_json_round_trips_or_is_rejected(original: dict[str, Json], target: dict[str, Json]) -> None:
    if _is_unwritable(original):
        return
    raw = render_new_file(original)
    document = HieraReader().read(raw)
    assert is_json_equal(dict(document.values), original)
    if _is_unwritable(target):
        return
    rewrite = rewrite_document(document, target)
    rewritten_document = HieraReader().read(rewrite.raw)
    assert is_json_equal(dict(rewritten_document.values), target)
    assert rewrite_document(rewritten_document, original, rewrite.original_texts).raw == raw


@pytest.mark.long
def test_real_files_with_random_corruption_round_trip_or_are_rejected() -> None:
    rng = random.Random(1)
    files = [path.read_bytes() for path in sorted((fixtures.require_data() / "clusters").rglob("*.yaml"))]
    reader = HieraReader()
    for _ in range(3000):
        raw = bytearray(rng.choice(files))
        for _ in range(rng.randint(1, 4)):
            offset = rng.randrange(len(raw) or 1)
            raw[offset : offset + rng.randint(0, 3)] = rng.choice(ALPHABET).encode() * rng.randint(0, 2)
        _assert_round_trips_or_is_rejected(bytes(raw), reader)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1000, 1020))
def test_many_corrupted_documents_round_trip_or_are_rejected(seed: int) -> None:
    rng = random.Random(seed)
    reader = HieraReader()
    for _ in range(3000):
        text = generate_yaml_document(rng)
        for _ in range(rng.randint(1, 5)):
            offset = rng.randrange(len(text) + 1)
            text = text[:offset] + rng.choice(ALPHABET) + text[offset + rng.randint(0, 2) :]
        _assert_round_trips_or_is_rejected(text.encode(), reader)


def test_one_reader_can_be_used_by_several_threads() -> None:
    reader = HieraReader()

    def read_documents(seed: int) -> None:
        rng = random.Random(seed)
        for _ in range(100):
            _assert_round_trips_or_is_rejected(generate_yaml_document(rng).encode(), reader)

    with ThreadPoolExecutor(4) as executor:
        list(executor.map(read_documents, [0, 1, 0, 1]))


def test_block_cache_evicts_least_recently_used() -> None:
    cache: BlockCache[int] = BlockCache(max_cost=10)
    for number in range(4):
        cache.put(number, number, cost=3)
        assert cache.get(0) == 0
    assert [cache.get(key) for key in (0, 1, 3)] == [0, None, 3]
    assert cache._cache.currsize == 9
    cache.put("large", 5, cost=11)
    assert cache.get("large") is None
    assert cache._cache.currsize == 9


def test_block_cache_keeps_values_and_order_when_it_grows() -> None:
    cache: BlockCache[int] = BlockCache(max_cost=10)
    for number in range(3):
        cache.put(number, number, cost=3)
    cache.get(0)
    cache.grow(20)
    cache.put("large", 5, cost=11)
    cache.put("large", 6, cost=12)
    assert [cache.get(key) for key in (0, 1, 2, "large")] == [0, None, 2, 6]
    assert cache._cache.currsize == 18


def test_reader_caches_are_bounded() -> None:
    reader = HieraReader()
    for number in range(100):
        reader.read(f"a: {'x' * 30_000}{number}\nb:\n  c: {'y' * 30_000}{number}\n".encode())
    assert reader._block_cache._large._cache.currsize <= reader._block_cache._large._cache.maxsize
    assert reader._parser.child_cache._cache.currsize <= reader._parser.child_cache._cache.maxsize
    assert reader._block_cache._large._cache.maxsize < 5_000_000


def test_scalar_cache_is_bounded() -> None:
    cache = ScalarCache()
    for number in range(25_000):
        cache.resolve(f"text {number}")
    assert len(cache.values) <= 20_000

"""Compare reading and writing with Ruby, for generated and real documents."""

import random
from pathlib import Path
from typing import Any, cast

import pytest
import yaml

from configdb_sync.basics.common.jsonvalues import dumps, hash_document, is_json_equal
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.writer import render_new_file, rewrite_document
from configdb_sync.core.inventory.keys import replace_value
from configdb_sync.errors import DocumentError
from tests.basics.hiera.ruby_oracle import RubyOracle, encode_document, encode_ruby_value, read_or_error
from tests.basics.hiera.yaml_generation import generate_json_document, generate_yaml_document
from tests.support import fixtures

# Errors for documents that Ruby accepts but that exceed our documented limits.
_LIMIT_ERRORS = (
    "this tag ",
    "outside the years",
    "does not exist in its month",
    "too many digits",
    "byte order mark",
    "has a key that is not",
    "with a different type",
    "cannot represent",
    "NUL",
    "recursive",
)


def _has_damaged_tail(text: str) -> bool:
    """Return whether invalid text ends the first document, as a line with too little indentation or a directive can.

    Ruby silently drops everything from that line on, but we report the damage.
    """
    last_event = None
    try:
        for event in yaml.parse(text, yaml.CSafeLoader):
            if isinstance(last_event, yaml.DocumentEndEvent):
                break
            last_event = event
    except yaml.YAMLError:
        return isinstance(last_event, yaml.DocumentEndEvent) and not last_event.explicit
    return False


def _assert_parsed_like_ruby(ruby: RubyOracle, texts: list[str]) -> int:
    """Assert that our result equals Ruby's for each text. Returns the number of non-empty mappings."""
    reader = HieraReader()
    encoded_texts = [text.encode() for text in texts]
    mapping_count = 0
    for text, raw, ruby_result in zip(texts, encoded_texts, ruby.read(encoded_texts), strict=True):
        document = read_or_error(reader, raw)
        if isinstance(document, DocumentError):
            is_known_limit = any(reason in document.message for reason in _LIMIT_ERRORS) or _has_damaged_tail(text)
            assert is_known_limit or not _is_mapping(ruby_result), (text, ruby_result, document.message)
            continue
        if not document.values:
            assert ruby_result.get("ok") in (None, False, {"h": []}), (text, ruby_result)
            continue
        mapping_count += 1
        assert ruby_result.get("ok") == encode_document(document), text
        assert document.to_json_bytes() == dumps(document.values).encode()
        assert document.digest == hash_document(document.values)
    return mapping_count


UNUSUAL_FILES = [
    *(f"---\na: 1\n{end}" for end in ("---", "--- \n", "---\n# x\n...\n", "--- {}\n", "---\na: 2\n", "---\n[: *x\n")),
    *("a: 1\n...\nb: 2\n", "a: |+\n  x\n\n---\n", "a:\r\n---\r\n", "  a: \u263a\n---\n", "{a: 1}\n---\n"),
    "a: !binary |-\n  aGVs\n  bG8=\nb: !binary |\n  MTI=\n",
    'a: !!binary "aGk="\n!binary "Yg==":\n  !binary "Yw==": !binary ""\n',
    'a:\n- !binary |-\n  OnN5bQ==\n? !binary |-\n  Yg==\n: 1\n!binary "PDw=": {c: 1}\n',
]
"""Files with further documents, and with strings as Ruby 1.9 dumps them."""


def test_unusual_files_are_read_and_edited_like_ruby_reads_them(ruby: RubyOracle) -> None:
    assert _assert_parsed_like_ruby(ruby, UNUSUAL_FILES) == len(UNUSUAL_FILES)
    reader = HieraReader()
    for text in UNUSUAL_FILES:
        document = reader.read(text.encode())
        for target in ({**document.values, "a": "new"}, {**document.values, "added": 1}):
            rewrite = rewrite_document(document, target)
            assert ruby.read_one(rewrite.raw) == encode_ruby_value(target), text
            restored = rewrite_document(reader.read(rewrite.raw), document.values, rewrite.original_texts)
            assert restored.raw == document.raw


def _is_mapping(ruby_result: Any) -> bool:
    """Return whether Ruby parsed the text successfully, and got a hash."""
    value = ruby_result.get("ok")
    return isinstance(value, dict) and "h" in value


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_generated_documents_match_ruby(ruby: RubyOracle, seed: int) -> None:
    rng = random.Random(seed)
    assert _assert_parsed_like_ruby(ruby, [generate_yaml_document(rng) for _ in range(1000)]) > 200


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1000, 1040))
def test_many_generated_documents_match_ruby(ruby: RubyOracle, seed: int) -> None:
    rng = random.Random(seed)
    assert _assert_parsed_like_ruby(ruby, [generate_yaml_document(rng) for _ in range(5000)])


def _assert_ruby_reads_new_files(ruby: RubyOracle, documents: list[dict[str, Any]]) -> None:
    file_contents = [render_new_file(values) for values in documents]
    for values, raw, ruby_result in zip(documents, file_contents, ruby.read(file_contents), strict=True):
        assert ruby_result.get("ok") == encode_ruby_value(values), raw


@pytest.mark.slow
def test_ruby_reads_new_files(ruby: RubyOracle) -> None:
    """Ambiguous strings, numbers, keys and nested values keep their types and order."""
    rng = random.Random(0)
    _assert_ruby_reads_new_files(ruby, [generate_json_document(rng) for _ in range(1000)])


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1000, 1020))
def test_ruby_reads_many_new_files(ruby: RubyOracle, seed: int) -> None:
    rng = random.Random(seed)
    _assert_ruby_reads_new_files(ruby, [generate_json_document(rng) for _ in range(3000)])


def _assert_ruby_reads_random_rewrites(ruby: RubyOracle, seed: int, count: int) -> int:
    """Change, add and remove keys. Ruby must read the target, and reverting must restore the original bytes.

    Returns the number of documents that were checked.
    """
    rng = random.Random(seed)
    reader = HieraReader()
    cases: list[tuple[str, bytes, Any]] = []
    while len(cases) < count:
        yaml_text = generate_yaml_document(rng)
        document = read_or_error(reader, yaml_text.encode())
        if isinstance(document, DocumentError):
            continue
        target = dict(document.values)
        for _ in range(rng.randint(1, 2)):
            key = rng.choice([*target, "new"])
            value: Any = rng.choice((1, "x", {"a": ["b", None]}, [], ":sym", "2016-01-01", target.get(key)))
            if rng.random() < 0.2:
                target.pop(key, None)
            else:
                target[key] = value
        rewrite = rewrite_document(document, target)
        rewritten_document = reader.read(rewrite.raw)
        assert is_json_equal(dict(rewritten_document.values), target), yaml_text
        assert rewrite_document(rewritten_document, target, rewrite.original_texts) == rewrite, yaml_text
        reverted = rewrite_document(rewritten_document, document.values, rewrite.original_texts)
        assert (reverted.raw, dict(reverted.original_texts)) == (yaml_text.encode(), {}), yaml_text
        cases.append((yaml_text, rewrite.raw, encode_document(rewritten_document)))
    for (yaml_text, raw, expected), ruby_result in zip(cases, ruby.read([raw for _, raw, _ in cases]), strict=True):
        assert ruby_result.get("ok") in ([expected] if expected["h"] else [expected, None, False]), (yaml_text, raw)
    return len(cases)


@pytest.mark.slow
def test_ruby_reads_rewritten_documents(ruby: RubyOracle) -> None:
    assert _assert_ruby_reads_random_rewrites(ruby, 0, 500)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1000, 1020))
def test_ruby_reads_many_rewritten_documents(ruby: RubyOracle, seed: int) -> None:
    assert _assert_ruby_reads_random_rewrites(ruby, seed, 2000)


def _list_real_files() -> list[Path]:
    """Return the real environments' YAML files, except for symbolic links that were stored as one line of text."""
    paths = sorted((fixtures.require_data() / "clusters").rglob("*.yaml"))
    return [path for path in paths if b"\n" in path.read_bytes()]


def _pick_representative_files(paths: list[Path]) -> list[Path]:
    """Return one file per name and environment, since the nodes' files are similar."""
    return list({(path.parts[path.parts.index("clusters") + 1], path.name): path for path in paths}.values())


@pytest.mark.needs("real-data")
def test_real_files_match_ruby(ruby: RubyOracle) -> None:
    assert _assert_parsed_like_ruby(ruby, [path.read_text(encoding="utf-8") for path in _list_real_files()]) >= 28


def _assert_keys_can_be_rewritten(ruby: RubyOracle, path: Path, step: int = 1) -> int:
    """Change every ``step``-th top-level key in turn. Ruby must see only that change, and it must be revertible.

    Returns the number of keys that were checked.
    """
    raw = path.read_bytes()
    reader = HieraReader()
    document = reader.read(raw)
    original_pairs = encode_ruby_value(dict(document.values))["h"]
    cases = []
    for index, (key, value) in list(enumerate(document.values.items()))[::step]:
        new_value = {"was": value, "list": ["10,20", {":sym": 1.0}], "0:0": None}
        rewrite = rewrite_document(document, {**document.values, key: new_value})
        expected_pairs = list(original_pairs)
        expected_pairs[index] = [encode_ruby_value(key), encode_ruby_value(new_value)]
        cases.append((rewrite, expected_pairs))
    for (rewrite, pairs), ruby_result in zip(cases, ruby.read([rewrite.raw for rewrite, _ in cases]), strict=True):
        assert ruby_result["ok"] == {"h": pairs}, path
        reverted = rewrite_document(reader.read(rewrite.raw), document.values, rewrite.original_texts)
        assert (reverted.raw, reverted.original_texts) == (raw, {}), path
    return len(cases)


@pytest.mark.needs("real-data")
def test_sample_of_real_keys_can_be_rewritten_and_reverted(ruby: RubyOracle) -> None:
    assert (
        sum(
            _assert_keys_can_be_rewritten(ruby, path, step=10)
            for path in _pick_representative_files(_list_real_files())
        )
        > 30
    )


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("node", ["fuel-9.2/node-7", "newton/node-1", "ocata/node-4"])
def test_change_of_an_anchored_value_adds_no_line_to_globals(ruby: RubyOracle, node: str) -> None:
    """Fuel's ``globals`` task writes each shared value once, and refers to it with up to eleven aliases."""
    reader = HieraReader()
    document = reader.read((fixtures.require_data() / "recorded" / node / "etc/hiera/globals.yaml").read_bytes())
    controller = next(iter(cast("dict[str, Any]", document.values["aodh_nodes"])))
    for key in (("default_log_levels", "amqp"), ("aodh_nodes", controller, "fqdn")):
        target: Any = replace_value(dict(document.values), key, "new")
        rewrite = rewrite_document(document, target)
        line_pairs = zip(document.raw.splitlines(), rewrite.raw.splitlines(), strict=True)
        # The value's line changes, and two lines for each anchor above it.
        assert sum(old != new for old, new in line_pairs) == 1 + 2 * len(key[:-1])
        rewritten = reader.read(rewrite.raw)
        assert rewritten.values == target
        assert ruby.read_one(rewrite.raw) == encode_document(rewritten)
        assert rewrite_document(rewritten, document.values, rewrite.original_texts).raw == document.raw


@pytest.mark.long
def test_every_real_key_can_be_rewritten_and_reverted(ruby: RubyOracle) -> None:
    assert sum(_assert_keys_can_be_rewritten(ruby, path) for path in _list_real_files()) > 900

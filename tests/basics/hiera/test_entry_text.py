"""A rewrite changes only the lines of the values that differ, and keeps the edits of other programs."""

import copy
import json
import random
import re
import subprocess
from collections.abc import Iterator
from functools import reduce
from operator import getitem
from typing import Any

import pytest
import yaml

from configdb_sync.basics.common.jsonvalues import MAX_DEPTH, is_json_equal
from configdb_sync.basics.hiera import writer
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.dumper import dump_leaf
from configdb_sync.basics.hiera.writer import OriginalText, Rewrite, render_new_file, rewrite_document
from configdb_sync.errors import DocumentError
from tests.basics.hiera.ruby_oracle import RubyOracle, encode_document, encode_ruby_value, read_or_error
from tests.basics.hiera.yaml_generation import (
    generate_plain_scalar,
    generate_string,
    generate_yaml_document,
    mix_line_ends,
)
from tests.support.tools import require_tool

READER = HieraReader()
SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(1, 20))]
with_each_newline = pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"], ids=["lf", "crlf", "cr"])

EDITS = {
    "plain": ("a:   ovs  # why", "a:   lnx  # why"),
    "address": ("a: 10.0.0.1/24", "a: 10.0.0.2/24"),
    "plain would be a number": ("a: ovs", 'a: "10,20"'),
    "single quotes": ("'a': '1.1'", "'a': 'it''s'"),
    "double quotes": ('a: "é"\nb: é', 'a: "x"\nb: é'),
    "empty": ("a: # none\nb: no", "a: 1 # none\nb: no"),
    "tag": ("a: !ruby/sym undef\nb: !ruby/sym undef", 'a: ":other"\nb: !ruby/sym undef'),
    "integer key": ("1: yes\n2: yes", "1: false\n2: yes"),
    "several values": ("a: no\nb: no\nc: \n    d: 0x10", "a: true\nb: no\nc: \n    d: 2"),
    "added key": ("a:\n     b: no\n# c\nc: ~", "a:\n     b: no\n     new: 1\n# c\nc: ~"),
    "removed keys": ("a:\n  # b\n  b: no\n  # c\n  c: no\n  # d\n  d: no", "a:\n  # c\n  c: no"),
    "emptied mapping": ("a: # why\n  b: no", "a: {} # why"),
    "filled list": ("a: []", "a:\n- 1"),
    "changed item": ("a:\n- x # 1\n- x # 2\n- z # 3", "a:\n- z # 1\n- x # 2\n- z # 3"),
    "inserted items": ("a:\n  - 'x' # 1\n  - z", "a:\n  - w\n  - 'x' # 1\n  - z\n  - k: 1"),
    "removed item": ("a:\n- x\n- 'y' # 2\n- z", "a:\n- 'y' # 2\n- z"),
    "key in an item": ("a:\n- b: x\n  c: no\n-\n  b: x", "a:\n- b: z\n  c: no\n-\n  b: z"),
    "first key of an item": ("a:\n- b: x\n  c: no", "a:\n- c: no"),
    "nested list": ("a:\n- - x\n  - no", "a:\n- - w\n  - x\n  - no"),
    "item becomes a mapping": ("a:\n- x # why\n- z", "a:\n- # why\n  k: 1\n- k: 2"),
    "literal": ("a: | # pem\n    one\n\n    two\nb: >\n  x", "a: |- # pem\n    one\n\n    2\nb: >\n  x"),
    "wrapped": ("a: one\n  two\nb: 'one\n\n  two'", "a: three\nb: 'one\n\n  two'"),
    "key after kept newlines": ("a:\n  b: no\n  c: |+\n    x\n", 'a:\n  b: no\n  c: "x\\n\\n"\n  d: 1\n'),
    "flow": ("a: {b: 1, c: 2}\nd: [x]", "a:\n  b: 3\n  c: 2\nd: [x]"),
    "explicit key": ("a:\n  ? b\n  : 1\nc: no", "a:\n  b: 2\nc: no"),
    "duplicate key": ("a: no\nb: no\na: off", "a: no\nb: no\na: 1"),
    "alias": ("a: &x\n- no\nb: *x\nc: *x", "a: &x\n- no\nb: 1\nc: *x"),
    "anchor": ("a: &x\n  \n  k: 1\n  l: no\nb: *x", "a:\n  \n  k: 2\n  l: no\nb: &x {k: 1, l: false}"),
    "many aliases": ("a: &x 1\nb: *x\nc: [*x]\nd: *x", "a: 2\nb: 3\nc: [&x 1]\nd: *x"),
    "nested anchors": (
        "a: &x\n  k: &y\n  - 1\nb: *x\nc: *y\nd: *x\ne: *y",
        "a:\n  k:\n  - 2\nb: &x {k: [1]}\nc: &y [1]\nd: *x\ne: *y",
    ),
    "anchor without an alias": ("a: &x 1\nb: &y 1\nc: *y", "a: &x 2\nb: 2\nc: &y 1"),
    "anchored symbol": ("a: &x\n  :k: :undef\nb: *x", 'a: 1\nb: &x {!ruby/symbol "k": !ruby/symbol "undef"}'),
    "removed anchor": ("a: &x 1\nb:\n- *x\n- no", "b:\n- &x 1\n- no"),
    "anchored time": ("a: &x 2016-01-31T10:00:00Z\nb: *x", 'a: 1\nb: &x !!timestamp "2016-01-31T10:00:00Z"'),
    "merged key": ("a: &x {k: 1}\nb:\n  <<: *x\n  l: no", "a: &x {k: 1}\nb:\n  <<: *x\n  l: no\n  k: 2"),
}
"""The text of some nested keys before and after a rewrite."""


def build_file(nested_text: str, newline: str, neighbour: str = "provider: ovs") -> bytes:
    lines = ["block:", *(line and f"  {line}" for line in [*nested_text.split("\n"), neighbour]), "other: no", ""]
    return newline.join(lines).encode()


def rewrite_to(raw: bytes, expected: bytes, previous: Rewrite | None = None, base: bytes | None = None) -> Rewrite:
    """Write the values of ``expected`` into ``raw``, and check that the result also has the text of ``expected``."""
    rewrite = rewrite_document(
        READER.read(raw),
        READER.read(expected).values,
        previous.original_texts if previous else None,
        base_values=READER.read(base).values if base else None,
    )
    assert rewrite.raw.decode() == expected.decode()
    return rewrite


@with_each_newline
@pytest.mark.parametrize("case", EDITS)
def test_only_the_changed_values_are_rewritten(ruby: RubyOracle, case: str, newline: str) -> None:
    original, overridden = (build_file(text, newline) for text in EDITS[case])
    rewrite = rewrite_to(original, overridden)
    assert rewrite.original_texts.keys() == {"block"}
    assert ruby.read_one(overridden) == encode_document(READER.read(overridden))
    rewrite_to(overridden, original, rewrite)


@with_each_newline
@pytest.mark.parametrize("case", EDITS)
def test_edit_of_a_neighbouring_line_outlasts_the_override(case: str, newline: str) -> None:
    rewrite = rewrite_to(build_file(EDITS[case][0], newline), build_file(EDITS[case][1], newline))
    base, edited = (build_file(text, newline, "provider:  'lnx' # by a plugin") for text in EDITS[case])
    assert rewrite_to(edited, base, rewrite, base).original_texts == {}
    # The same holds after another write, which saves a new original text.
    rewrite_to(edited, base, rewrite_to(edited, edited, rewrite, base), base)


def test_override_of_a_duplicate_top_level_key_keeps_the_other_lines() -> None:
    head = b"a: duplicate\n"
    rewrite = rewrite_to(head + b"a:\n  b: no\n  c: no\n", head + b"a:\n  b: 1\n  c: no\n")
    base = head + b"a:\n  b: no\n  c: yes\n"
    rewrite_to(head + b"a:\n  b: 1\n  c: yes\n", base, rewrite, base)


def test_overridden_line_is_restored_from_the_text_of_the_entire_file() -> None:
    rewrite = rewrite_to(b"a: no\nb: no\nremoved: 1\n", b"a: 1\nb: no\n")
    base = b"a: no\nb: yes\nremoved: 1\n"
    rewrite_to(b"a: 1\nb: yes\n", base, rewrite, base)


def test_lines_that_another_program_adds_or_removes_stay_so() -> None:
    rewrite = rewrite_to(b"a:\n  b: no\n  c: no\n", b"a:\n  b: 1\n  c: no\n  ours: 1\n")
    base = b"a:\n  # one\n  b: no\n  # two\n  theirs: on\n"
    rewrite_to(b"a:\n  # one\n  b: 1\n  # two\n  ours: 1\n  theirs: on\n", base, rewrite, base)


def test_alias_in_another_block_is_restored_after_an_edit() -> None:
    original = b"a:\n  b: &x\n    c: no\n  d: old\ne:\n  f: *x\n  g: old\n"
    rewrite = rewrite_to(original, b"a:\n  b:\n    c: 1\n  d: old\ne:\n  f: &x {c: false}\n  g: old\n")
    base = original.replace(b"old", b"'new'")
    rewrite_to(rewrite.raw.replace(b"old", b"'new'"), base, rewrite, base)


def test_anchor_returns_to_a_block_that_was_edited() -> None:
    original = b"a: &x\n  b: no\n  c: 1\nd: *x\ne: *x\n"
    rewrite = rewrite_to(original, b"a:\n  b: 1\n  c: 1\nd: &x {b: false, c: 1}\ne: *x\n")
    base = original.replace(b"c: 1", b"c: 1 # why")
    rewrite_to(rewrite.raw.replace(b"c: 1\n", b"c: 1 # why\n"), base, rewrite, base)


def test_anchor_that_another_program_removed_does_not_return() -> None:
    rewrite, base = rewrite_to(b"a: &x\n  b: no\n", b"a: &x\n  b: 1\n"), b"a: # mine\n  b: no\n"
    rewrite_to(b"a: # mine\n  b: 1\n", base, rewrite, base)


def test_comment_beside_a_moved_anchor_stays() -> None:
    rewrite = rewrite_to(b"a: &x\n  b: no\nc: *x\n", b"a:\n  b: 1\nc: &x {b: false}\n")
    base = b"a: &x # mine\n  b: no\nc: *x\n"
    rewrite_to(rewrite.raw.replace(b"a:", b"a: # mine"), base, rewrite, base)


def test_edited_file_that_was_saved_entirely_gets_its_types_back() -> None:
    rewrite = rewrite_to(b"{a: {7: x}}", b"---\na: 1\nb: 2\n")
    base = b'---\na:\n  7: "x"\n# mine\n'
    rewrite_to(rewrite.raw + b"# mine\n", base, rewrite, base)


def test_aliases_that_0_1_4_expanded_return() -> None:
    texts = {"a": ("a: &x\n- 1", "a: &x\n- 2"), "b": ("b: *x", "b:\n- 1"), "c": ("c: *x", "c:\n- 1")}
    original, written = ("\n".join(versions).encode() for versions in zip(*texts.values(), strict=True))
    previous = Rewrite(written, {key: OriginalText.from_replacement(*pair) for key, pair in texts.items()})
    rewrite_to(written, original, previous, original)
    rewrite_to(written, b"a:\n- 3\nb: &x [1]\nc: *x", previous, original)


def test_block_that_0_1_3_reformatted_gets_its_formatting_back() -> None:
    original, written = "a:\n  b: no # why\n  c: ovs", 'a:\n  b: true\n  c: "ovs"'
    previous = Rewrite(written.encode(), {"a": OriginalText.from_replacement(original, written)})
    rewrite_to(previous.raw, original.encode(), previous, original.encode())
    rewrite = rewrite_to(previous.raw, b"a:\n  b: 2 # why\n  c: ovs", previous, original.encode())
    rewrite_to(rewrite.raw, original.encode(), rewrite, original.encode())
    base = b"a:\n  b: no # why\n  c: lnx"
    rewrite_to(previous.raw.replace(b'"ovs"', b"lnx"), base, previous, base)


@pytest.mark.parametrize("wrong_text", ["a: ][", "a: 3", "a:\n  b: 2\nstray: 1"])
def test_wrong_edit_is_detected_and_replaced(monkeypatch: pytest.MonkeyPatch, wrong_text: str) -> None:
    monkeypatch.setattr(writer, "edit_entry", lambda *_: wrong_text)
    rewrite_to(b"a:\n  b: 1\nc: no\n", b"a:\n  b: 2\nc: no\n")


@pytest.mark.slow
@pytest.mark.parametrize("is_list", [False, True])
def test_deepest_value_can_be_edited(is_list: bool) -> None:
    value: Any = 1
    for _ in range(MAX_DEPTH - 1):
        value = [value] if is_list else {"k": value}
    raw = render_new_file({"a": value})
    rewrite = rewrite_to(raw, raw.replace(b"1", b"2"))
    rewrite_to(raw.replace(b"1", b"3"), raw, rewrite, raw)


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_ruby_and_pyyaml_read_strings_in_every_style(ruby: RubyOracle, seed: int) -> None:
    rng = random.Random(seed)
    strings = [generate(rng) for generate in (generate_plain_scalar, generate_string) for _ in range(2000)]
    for quote in ("", "'"):
        raw = "".join(f"- {dump_leaf(string, quote)}\n" for string in strings).encode()
        assert ruby.read_one(raw) == encode_ruby_value(strings)
        assert yaml.load(raw, yaml.CSafeLoader) == strings


def generate_value(rng: random.Random, depth: int) -> Any:
    if depth and rng.random() < 0.7:
        items = [generate_value(rng, depth - 1) for _ in range(rng.randint(1, 4))]
        return items if rng.random() < 0.4 else {f"key{index}": item for index, item in enumerate(items)}
    word = f"w{rng.randrange(10**9)}"
    return rng.choice([word, f"{word}: é", f"{word}\nline\n", word + " long" * 30, "1.1", "", 7, True, None, [], {}])


def iter_slots(container: Any, path: tuple[Any, ...] = ()) -> Iterator[tuple[Any, tuple[Any, ...]]]:
    """Yield the parent and the path of every nested value."""
    if isinstance(container, dict | list):
        for key in container if isinstance(container, dict) else range(len(container)):
            yield container, (*path, key)
            yield from iter_slots(container[key], (*path, key))


def change_randomly(rng: random.Random, values: dict[str, Any]) -> tuple[str, tuple[Any, ...]]:
    """Replace, remove or add one value in place. Return the action and the value's path."""
    parent, path = rng.choice(list(iter_slots(values)))
    action = rng.choice(["replace", "add", "remove"] if len(parent) > 1 else ["replace", "add"])
    value = rng.choice([generate_string(rng), "new\nlines\n", "new", {"new": [generate_plain_scalar(rng)]}])
    if action == "remove":
        del parent[path[-1]]
    elif action == "replace":
        parent[path[-1]] = value
    elif isinstance(parent, list):
        parent.insert(path[-1], value)
    else:
        parent["added"] = value
        path = (*path[:-1], "added")
    return action, path


def list_other_lines(raw: bytes, path: tuple[Any, ...] = ()) -> list[str]:
    """Return a file's lines without those of the value at ``path``, which PyYAML locates."""
    # A dash moves to the next line if the first key of its item is removed.
    text = raw.decode().replace("- ", "  ").replace("-\n", "  \n").replace("-\r", "  \r")
    lines = re.split(r"(?<=\n)|(?<=\r)(?!\n)", text)
    if not path:
        return lines
    node: Any = yaml.compose(raw, yaml.CSafeLoader)
    for key in path:
        if isinstance(key, int):
            first = node = node.value[key]
        else:
            first, node = next(pair for pair in node.value if pair[0].value == key)
    while isinstance(node, yaml.CollectionNode) and node.value:
        node = node.value[-1][1] if isinstance(node, yaml.MappingNode) else node.value[-1]
    return lines[: first.start_mark.line] + lines[node.end_mark.line + bool(node.end_mark.column) :]


def list_equivalent_paths(values: Any, path: tuple[Any, ...]) -> list[tuple[Any, ...]]:
    """Return the paths whose removal has the same result as that of ``path``. A list can have equal neighbors."""
    *parents, key = path
    items = reduce(getitem, parents, values)
    if not isinstance(items, list):
        return [path]
    remainders = [items[:index] + items[index + 1 :] for index in range(len(items))]
    return [(*parents, index) for index, rest in enumerate(remainders) if is_json_equal(rest, remainders[key])]


def dump_documents(documents: list[dict[str, Any]], library: str) -> list[str]:
    if library == "pyyaml":
        return [yaml.safe_dump(document) for document in documents]
    script = "puts JSON.generate(JSON.parse(STDIN.read).map { |document| YAML.dump(document) })"
    command = [require_tool("ruby"), "-rjson", "-ryaml", "-e", script]
    return list(json.loads(subprocess.check_output(command, input=json.dumps(documents).encode())))


@pytest.mark.slow
@pytest.mark.parametrize("library", ["psych", "pyyaml"])
@pytest.mark.parametrize("has_mixed_line_ends", [False, True])
@pytest.mark.parametrize("seed", SEEDS)
def test_diff_shows_only_the_changed_value(
    ruby: RubyOracle, library: str, seed: int, *, has_mixed_line_ends: bool
) -> None:
    rng = random.Random(seed)
    documents = [{key: generate_value(rng, 3) for key in "ab"} for _ in range(200)]
    for values, text in zip(documents, dump_documents(documents, library), strict=True):
        raw, target = (mix_line_ends(rng, text) if has_mixed_line_ends else text).encode(), copy.deepcopy(values)
        action, path = change_randomly(rng, target)
        rewrite = rewrite_document(READER.read(raw), target)
        assert ruby.read_one(rewrite.raw) == encode_ruby_value(target), text
        old_paths = list_equivalent_paths(values, path) if action == "remove" else [() if action == "add" else path]
        new_lines = list_other_lines(rewrite.raw, () if action == "remove" else path)
        assert new_lines in [list_other_lines(raw, old_path) for old_path in old_paths], (text, action, path)
        rewrite_to(rewrite.raw, raw, rewrite)


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_nested_changes_in_unusual_files_never_fail(ruby: RubyOracle, seed: int) -> None:
    rng = random.Random(seed)
    for _ in range(600):
        document = read_or_error(READER, generate_yaml_document(rng).encode())
        if isinstance(document, DocumentError) or not document.values:
            continue
        target = json.loads(document.to_json_bytes())  # A deep copy would still share the values of aliases.
        for _ in range(rng.randint(1, 3)):
            change_randomly(rng, target)
        rewrite = rewrite_document(document, target)
        written = READER.read(rewrite.raw)
        assert is_json_equal(dict(written.values), target), document.raw
        assert ruby.read_one(rewrite.raw) == encode_document(written), document.raw
        rewrite_to(rewrite.raw, document.raw, rewrite, document.raw)

        change_randomly(rng, target)
        edited = READER.read(rewrite_document(written, target).raw)
        restored = rewrite_document(edited, document.values, rewrite.original_texts, base_values=document.values)
        assert is_json_equal(READER.read(restored.raw).values, document.values), document.raw

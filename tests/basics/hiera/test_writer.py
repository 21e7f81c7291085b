"""Rewrites change as little as possible and can be reverted byte for byte."""

import hashlib
from collections.abc import Mapping
from typing import Any

import pytest

from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.writer import (
    ENTIRE_FILE,
    OriginalText,
    Rewrite,
    drop_outdated_texts,
    merge_original_texts,
    render_new_file,
    rewrite_document,
)
from configdb_sync.errors import DocumentError

FILE = b"""# The settings of node 7
---
a: 1  # one
# about b
b:
    x: [1, 2]   # kept as it is
    list:
      - p
      - q

# about c
c: "text"
# the end
"""


def get_original_texts(rewrite: Rewrite) -> dict[str, str]:
    """Return the original texts that a rewrite saved."""
    return {key: original.text for key, original in rewrite.original_texts.items()}


def rewrite_and_check(
    raw: bytes, changes: Mapping[str, Any], original_texts: Mapping[str, OriginalText] | None = None, **options: Any
) -> Rewrite:
    """Apply ``changes`` (``...`` removes a key), and check that the rewrite is correct, idempotent and revertible."""
    reader = HieraReader()
    document = reader.read(raw)
    target = {key: value for key, value in {**document.values, **changes}.items() if value is not ...}
    rewrite = rewrite_document(document, target, original_texts, **options)
    new_document = reader.read(rewrite.raw)
    assert is_json_equal(dict(new_document.values), target)
    assert rewrite_document(new_document, target, rewrite.original_texts) == rewrite
    if original_texts is None:
        assert rewrite_document(new_document, document.values, rewrite.original_texts) == Rewrite(raw, {})
    return rewrite


def test_unchanged_target_leaves_the_file_unchanged() -> None:
    document = HieraReader().read(FILE)
    assert rewrite_document(document, dict(document.values)) == Rewrite(FILE, {})
    reversed_values = dict(reversed(list(document.values.items())))
    assert rewrite_document(document, reversed_values) == Rewrite(FILE, {})


def test_other_keys_keep_their_bytes() -> None:
    rewrite = rewrite_and_check(FILE, {"a": {"new": [1, {"deep": "x"}]}})
    block = b'a:  # one\n    new:\n      - 1\n      - deep: "x"\n'
    assert rewrite.raw == FILE.replace(b"a: 1  # one\n", block)
    assert get_original_texts(rewrite) == {"a": "a: 1  # one"}
    rewrite = rewrite_and_check(FILE, {"c": None})
    assert rewrite.raw == FILE.replace(b'c: "text"', b"c: null")
    assert get_original_texts(rewrite) == {"c": 'c: "text"'}


def test_comments_between_keys_stay_and_inner_comments_are_saved() -> None:
    rewrite = rewrite_and_check(FILE, {"b": {"x": [3]}})
    assert b"# about b\nb:\n    x:   # kept as it is\n      - 3\n\n# about c\n" in rewrite.raw
    assert get_original_texts(rewrite) == {"b": "b:\n    x: [1, 2]   # kept as it is\n    list:\n      - p\n      - q"}


def test_new_keys_are_appended_and_can_be_removed_separately() -> None:
    rewrite = rewrite_and_check(FILE, {"new": 1, "other": {"x": 2}})
    assert rewrite.raw == FILE + b"new: 1\nother:\n    x: 2\n"
    assert get_original_texts(rewrite) == {"new": "", "other": ""}
    second_rewrite = rewrite_document(
        HieraReader().read(rewrite.raw), {**HieraReader().read(FILE).values, "other": {"x": 2}}, rewrite.original_texts
    )
    assert (second_rewrite.raw, get_original_texts(second_rewrite)) == (FILE + b"other:\n    x: 2\n", {"other": ""})


@pytest.mark.parametrize(
    "raw",
    [
        b"a: 1",
        b"a: 1\nb: 2",
        b"a: 1\r\nb: 2",
        b"a: 1\rb: 2\r",
        b"a: 1 # c\rb: |\r  x",
        b"a: 1\nb: 2\n# no end",
        b"\xef\xbb\xbfa: 1\n",
        b"--- \n  a: 1\n  b: x",
        b"",
        b"# c",
        b"a: 1\n...\n",
        b"a: 1\n# x\n...\n# y\n",
        b"---\n",
        b"---",
        b"a: |\n  x\n",
        b"a: |+\n  x\n\n\nb: 1",
        b"a: |\n  x",
        b"a: 'x\n  y'",
    ],
)
def test_any_file_ending_is_restored(raw: bytes) -> None:
    rewrite_and_check(raw, {"n": 1})
    rewrite_and_check(raw, {"n": 1, "m": {"x": [1]}})
    rewrite_and_check(raw, {"a": {"x": 1}})
    rewrite_and_check(raw, {"a": {"x": 1}, "n": 1})
    first_rewrite = rewrite_and_check(raw, {"a": [1], "n": 1})
    values = HieraReader().read(raw).values
    second_rewrite = rewrite_document(
        HieraReader().read(first_rewrite.raw), {**values, "n": 1}, first_rewrite.original_texts
    )
    assert is_json_equal(dict(HieraReader().read(second_rewrite.raw).values), {**values, "n": 1})
    assert rewrite_document(HieraReader().read(second_rewrite.raw), values, second_rewrite.original_texts) == Rewrite(
        raw, {}
    )


@pytest.mark.parametrize("end", [b"", b"  ", b"\n", b"\n\n    \n", b"\n\n    "])
@pytest.mark.parametrize("newline", [b"\n", b"\r\n", b"\r"])
def test_blank_lines_after_a_block_scalar_do_not_affect_its_saved_text(end: bytes, newline: bytes) -> None:
    """The saved text must still match after a write is lost and the node appends keys."""
    raw = (b"a: |+\n  x\n" + end).replace(b"\n", newline)
    reader = HieraReader()
    first_rewrite = rewrite_and_check(raw, {"a": ["p"]})
    suffix = newline + b"fresh: 1" + newline
    target = {**reader.read(raw + suffix).values, "a": ["p"]}
    lost_rewrite = rewrite_document(
        reader.read(first_rewrite.raw + suffix), {**target, "fresh": 2}, first_rewrite.original_texts
    )
    reverted = rewrite_document(
        reader.read(first_rewrite.raw + suffix),
        reader.read(raw + suffix).values,
        merge_original_texts(first_rewrite.original_texts, lost_rewrite.original_texts),
    )
    assert reverted == Rewrite(raw + suffix, {})


def test_missing_final_newline_is_preserved() -> None:
    assert rewrite_and_check(b"a: 1\nb: 2", {"b": 3}).raw == b"a: 1\nb: 3"
    assert rewrite_and_check(b"a: 1", {"b": 3}).raw == b"a: 1\nb: 3"
    assert rewrite_and_check(b"a: 1\r\nb: 2", {"c": [1]}).raw == b"a: 1\r\nb: 2\r\nc:\r\n- 1"


def test_indentation_follows_the_file() -> None:
    raw = b"--- \n  a: \n    b: 1\n  c: \n    - x\n"
    assert rewrite_and_check(raw, {"a": {"b": [2]}}).raw == b"--- \n  a: \n    b:\n      - 2\n  c: \n    - x\n"


def test_aliases_to_a_changed_key_keep_their_value() -> None:
    raw = b"a: &x\n  k: 1\nb:\n  <<: *x\n  l: 2\nc: &y [*x]\nd: *y\ne: &z 5\nf: *z\n"
    rewrite = rewrite_and_check(raw, {"a": 7})
    assert rewrite.raw == b"a: 7\nb:\n  <<: &x {k: 1}\n  l: 2\nc: &y [*x]\nd: *y\ne: &z 5\nf: *z\n"
    assert get_original_texts(rewrite) == {"a": "a: &x\n  k: 1", "b": "b:\n  <<: *x\n  l: 2"}
    assert rewrite_and_check(raw.replace(b"z", b"x"), {"a": 7}).raw.endswith(b"e: &x 5\nf: *x\n")
    assert rewrite_and_check(raw, {"e": 6}).original_texts.keys() == {"e", "f"}
    assert rewrite_and_check(raw, {"f": 6}).raw == raw.replace(b"f: *z", b"f: 6")


@pytest.mark.parametrize(
    "raw",
    [
        b"{a: 1, b: 2}\n",
        b"? a\n: 1\nb: 2\n",
        b"--- {}\n",
        b"b: &b {a: 1}\n<<: *b\n",
        b"a: 1\nb: \xe2\x80\xa8\nc: d\xc2\x85e: f\n",
        b"a: 1 \x85\n".decode("latin-1").encode(),
    ],
)
def test_file_without_separable_keys_is_saved_entirely(raw: bytes) -> None:
    rewrite = rewrite_and_check(raw, {"a": [1]})
    assert get_original_texts(rewrite) in ({ENTIRE_FILE: raw.decode()}, {"a": ""})
    document = HieraReader().read(rewrite.raw)
    second_rewrite = rewrite_document(document, {**document.values, "c": 2}, rewrite.original_texts)
    assert get_original_texts(second_rewrite) == {
        **get_original_texts(rewrite),
        **({} if ENTIRE_FILE in rewrite.original_texts else {"c": ""}),
    }
    assert rewrite_document(
        HieraReader().read(second_rewrite.raw), HieraReader().read(raw).values, second_rewrite.original_texts
    ) == Rewrite(raw, {})


def test_removing_a_key_saves_the_entire_text() -> None:
    rewrite = rewrite_and_check(FILE, {"b": ..., "c": "x"})
    assert rewrite.raw == b'# The settings of node 7\n---\na: 1  # one\n# about b\n\n# about c\nc: "x"\n# the end\n'
    assert get_original_texts(rewrite) == {ENTIRE_FILE: FILE.decode()}
    empty_rewrite = rewrite_and_check(b"a: 1\n", {"a": ...})
    assert empty_rewrite.raw == b"--- {}\n"
    assert get_original_texts(empty_rewrite) == {ENTIRE_FILE: "a: 1\n"}


def test_empty_key_is_not_confused_with_the_entire_file() -> None:
    rewrite = rewrite_and_check(b'"": 1\na: 2\n', {"": 3})
    assert get_original_texts(rewrite) == {ENTIRE_FILE: '"": 1\na: 2\n'}
    assert get_original_texts(rewrite_and_check(b"a: 2\n", {"": 3})) == {ENTIRE_FILE: "a: 2\n"}
    assert get_original_texts(rewrite_and_check(b'"": 1\na: 2\n', {"a": 3})) == {"a": "a: 2"}


def test_second_override_keeps_the_original_text() -> None:
    first_write = rewrite_and_check(FILE, {"a": 2})
    second_write = rewrite_document(
        HieraReader().read(first_write.raw),
        {**HieraReader().read(first_write.raw).values, "a": 3, "c": 1},
        first_write.original_texts,
    )
    assert get_original_texts(second_write) == {"a": "a: 1  # one", "c": 'c: "text"'}
    assert second_write.raw == FILE.replace(b"a: 1", b"a: 3").replace(b'c: "text"', b"c: 1")
    target = {**HieraReader().read(second_write.raw).values, "a": 1}
    third_write = rewrite_document(HieraReader().read(second_write.raw), target, second_write.original_texts)
    assert (third_write.raw, get_original_texts(third_write)) == (
        FILE.replace(b'c: "text"', b"c: 1"),
        {"c": 'c: "text"'},
    )


def test_key_rewritten_by_the_node_becomes_the_new_original() -> None:
    first_write = rewrite_and_check(FILE, {"a": 2, "c": 3, "new": 4})
    node_raw = first_write.raw.replace(b"a: 2  # one", b"a: {z: 5} # again").replace(b"new: 4", b"new: 4 # mine")
    document = HieraReader().read(node_raw)
    node_values = {**document.values, "c": "text"}
    second_write = rewrite_document(document, {**node_values, "a": 6, "c": 4}, first_write.original_texts)
    assert get_original_texts(second_write) == {"a": "a: {z: 5} # again", "c": 'c: "text"'}
    third_write = rewrite_document(HieraReader().read(second_write.raw), node_values, second_write.original_texts)
    assert third_write == Rewrite(node_raw.replace(b"c: 3", b'c: "text"'), {})


def test_file_rewritten_by_the_node_becomes_the_new_original() -> None:
    for raw in (b"{a: 1, b: 2}\n", FILE):
        first = rewrite_and_check(raw, {"a": ...} if raw is FILE else {"a": 3})
        assert get_original_texts(first) == {ENTIRE_FILE: raw.decode()}
        for node_raw in (b"a: 1 # again\nb: 2\n", b"{a: 1, b: 2, c: 3}\n", first.raw + b"# again\n"):
            document = HieraReader().read(node_raw)
            second = rewrite_document(document, {**document.values, "b": 5}, first.original_texts)
            assert rewrite_document(HieraReader().read(second.raw), document.values, second.original_texts) == Rewrite(
                node_raw, {}
            )


def test_merged_original_texts_revert_either_state() -> None:
    """After an unconfirmed write, the file may be in the old or the new state."""
    values = HieraReader().read(FILE).values
    changes: list[dict[str, Any]] = [{}, {"a": 2}, {"c": 4}, {"b": ...}, {"a": 2, "new": 1}]
    for first_change in changes:
        first = rewrite_and_check(FILE, first_change)
        for second_change in changes:
            target = {key: value for key, value in {**values, **second_change}.items() if value is not ...}
            second = rewrite_document(HieraReader().read(first.raw), target, first.original_texts)
            for raw in (first.raw, second.raw):
                reverted = rewrite_document(
                    HieraReader().read(raw), values, merge_original_texts(first.original_texts, second.original_texts)
                )
                assert reverted == Rewrite(FILE, {}), (first_change, second_change)


@pytest.mark.parametrize(
    "original_texts",
    [{"a": "]["}, {"a": "zzz: 1"}, {"": "]["}, {"": "- 1"}, {"q": "q: 1"}, {"a": "\ud800"}, {"a": "a: *gone"}],
)
def test_invalid_original_texts_do_not_affect_values(original_texts: dict[str, str]) -> None:
    document = HieraReader().read(FILE)
    target = {**document.values, "b": 1}
    digests = tuple(hashlib.sha256(text).hexdigest() for text in (FILE, b"a: 1  # one"))
    rewrite = rewrite_document(
        document, target, {key: OriginalText(text, digests) for key, text in original_texts.items()}
    )
    assert is_json_equal(dict(HieraReader().read(rewrite.raw).values), target)


def test_overridden_key_takes_its_ruby_types_from_the_original_text() -> None:
    raw = b"s: :sym\nt: 2016-01-01\nm:\n  1: :a\n:k: 1\n"
    first = rewrite_and_check(raw, {"s": "plain", "m": {"1": "x"}, ":k": 2})
    assert first.raw == b"s: plain\nt: 2016-01-01\nm:\n  1: x\n:k: 2\n"
    reader = HieraReader()
    second = rewrite_document(
        reader.read(first.raw), {"s": ":other", "t": "x", "m": {"1": ":a", "2": ":a"}, ":k": 3}, first.original_texts
    )
    assert second.raw == b's: ":other"\nt: x\nm:\n  1: :a\n  2: ":a"\n:k: 3\n'


def test_list_items_keep_their_types_when_they_move() -> None:
    raw = b"l:\n- :a\n- ':b'\n- 2016-01-31\nm:\n- :k: :undef\n  id: 1\n"
    items = [{":k": ":undef", "id": 2}, {":k": ":new"}]
    rewrite = rewrite_and_check(raw, {"l": [":new", ":a", ":b", "2016-01-31", "2017-01-01"], "m": items})
    assert rewrite.raw == (
        b'l:\n- ":new"\n- :a\n- \':b\'\n- 2016-01-31\n- "2017-01-01"\nm:\n- :k: :undef\n  id: 2\n- :k: ":new"\n'
    )


def test_new_key_takes_its_ruby_types_from_the_given_marks() -> None:
    marks = HieraReader().read(b"s:\n- :a\n:k: 2016-01-01\n").get_type_marks()
    rewrite = rewrite_and_check(b"a: 1\n", {"s": [":x", ":y"], ":k": "2017-01-01"}, marks=marks)
    assert rewrite.raw == b"a: 1\ns:\n- :x\n- :y\n:k: 2017-01-01\n"
    assert render_new_file({"s": [":x", "z"], ":k": "none"}, marks) == b'---\ns:\n- :x\n- "z"\n:k: "none"\n'


def test_nested_keys_follow_the_target_order() -> None:
    assert (
        rewrite_and_check(b"a: {x: 1, y: 2}\n", {"a": {"y": 2, "b": 0, "x": 3}}).raw == b"a:\n  y: 2\n  b: 0\n  x: 3\n"
    )


def test_created_files_hold_at_least_an_empty_mapping() -> None:
    assert render_new_file({}) == b"--- {}\n"
    assert render_new_file({"a": {}, "b": [[], [[1]], {"x": [2]}]}) == b"---\na: {}\nb:\n- []\n- - - 1\n- x:\n  - 2\n"


def test_very_long_keys_round_trip() -> None:
    values = {"k" * 2000: {"é" * 1200: [{"x" * 1030: "y"}]}, "a": 1}
    assert HieraReader().read(render_new_file(values)).values == values
    assert (
        rewrite_document(HieraReader().read(render_new_file({"a": 1})), values).original_texts[ENTIRE_FILE].text
        == "---\na: 1\n"
    )


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        ("a\0", "NUL"),
        ("\ud83d", "surrogate"),
        (float("nan"), "NaN or infinity"),
        (float("inf"), "NaN or infinity"),
        pytest.param(10**4300, "digits", id="long integer"),
        ({1: 2}, "key"),
        ({"\udc00": 1}, "surrogate"),
        ((1,), "type"),
        (b"x", "type"),
    ],
)
def test_unsupported_value_is_rejected(value: Any, reason: str) -> None:
    with pytest.raises(DocumentError, match=reason):
        rewrite_document(HieraReader().read(FILE), {"a": [value]})
    with pytest.raises(DocumentError, match=reason):
        render_new_file({"a": {"b": value}})


def test_write_depth_limit_matches_read_limit() -> None:
    nested_list: Any = 1
    for _ in range(199):
        nested_list = [nested_list]
    assert HieraReader().read(render_new_file({"a": nested_list})).values == {"a": nested_list}
    with pytest.raises(DocumentError, match="nested too deeply"):
        render_new_file({"a": [nested_list]})


@pytest.mark.parametrize(
    ("raw", "value", "expected"),
    [
        (b"a:\n  b: 1\nz: 0\r\n", {"b": 1, "c": 2}, b"a:\n  b: 1\n  c: 2\nz: 0\r\n"),
        (b"a:\n  b: 1\n  c: 2\r\nz: 0\n", {"b": 1}, b"a:\n  b: 1\nz: 0\n"),
        (b"a:\n  b: 1\r\n  c: 2\n  d: 3\nz: 0\n", {"b": 1, "d": 3}, b"a:\n  b: 1\r\n  d: 3\nz: 0\n"),
        (b"a:\n- 1\n- 3\r\nz: 0\n", [0, 1, 2, 3], b"a:\n- 0\r\n- 1\n- 2\r\n- 3\r\nz: 0\n"),
        (b"a:\n- ~\n- ~\n- ~\nz: 0\n", [None, 1, None, None], b"a:\n- ~\n- 1\n- ~\n- ~\nz: 0\n"),
    ],
)
def test_untouched_lines_keep_their_line_ends(raw: bytes, value: Any, expected: bytes) -> None:
    reader = HieraReader()
    base_values = reader.read(raw).values
    rewrite = rewrite_document(reader.read(raw), {"a": value, "z": 0})
    assert rewrite.raw == expected
    assert rewrite_document(reader.read(rewrite.raw), base_values, rewrite.original_texts).raw == raw
    edited = reader.read(rewrite.raw + b"# note\n")
    restored = rewrite_document(edited, base_values, rewrite.original_texts, base_values=base_values).raw
    assert restored.splitlines() == [*raw.splitlines(), b"# note"]
    assert set(raw.splitlines(keepends=True)) & set(expected.splitlines(keepends=True)) <= set(
        restored.splitlines(keepends=True)
    )


def test_earlier_definition_is_not_mistaken_for_a_lost_write() -> None:
    document = HieraReader().read(b"b: 1\nb: 2\n")
    lost = rewrite_document(document, {"b": 1})
    assert rewrite_document(document, {"b": 2}, lost.original_texts).raw == document.raw
    appended = document.reader.read(lost.raw + b"b: 2\n")
    assert rewrite_document(appended, {"b": 2}, lost.original_texts).raw == b"b: 1\nb: 2\nb: 2\n"


def test_generated_file_is_not_mistaken_for_an_earlier_write() -> None:
    reader = HieraReader()
    rewrite = rewrite_document(reader.read(b"a: 1\n"), {"a": 1, "b": 2})
    generated = reader.read(b"b: 2\na: 1\n")
    texts = drop_outdated_texts(rewrite.original_texts, generated.values, generated.values)
    assert rewrite_document(generated, {"a": 3, "b": 2}, texts).raw == b"b: 2\na: 3\n"
    assert drop_outdated_texts(rewrite.original_texts, generated.values, {"a": 1}) == rewrite.original_texts

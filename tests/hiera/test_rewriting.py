"""Only what must change is written, and all of it can be taken back to the byte (U10, U18; Writing safely 2 and 4)."""

from __future__ import annotations

import hashlib
import random
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import pytest

from configdb_sync.common.jsonvalues import is_json_equal
from configdb_sync.errors import DocumentError
from configdb_sync.hiera.documents import HieraReader
from configdb_sync.hiera.dumper import YamlStyle, dump_block
from configdb_sync.hiera.file_text import FileText
from configdb_sync.hiera.writer import (
    ENTIRE_FILE,
    OriginalText,
    Rewrite,
    merge_original_texts,
    render_new_file,
    rewrite_document,
)
from tests.hiera.ruby_oracle import read_or_error
from tests.hiera.yaml_generation import generate_yaml_document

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


def texts(result: Rewrite) -> dict[str, str]:
    """Return the texts that a rewriting kept."""
    return {key: kept.text for key, kept in result.original_texts.items()}


def written(
    raw: bytes, changes: Mapping[str, Any], kept: Mapping[str, OriginalText] | None = None, **options: Any
) -> Rewrite:
    """Return the file with some keys changed (``...``: taken out); it must hold them and go back to the byte."""
    reader = HieraReader()
    document = reader.read(raw)
    target = {key: value for key, value in {**document.values, **changes}.items() if value is not ...}
    result = rewrite_document(document, target, kept, **options)
    again = reader.read(result.raw)
    assert is_json_equal(dict(again.values), target)
    assert rewrite_document(again, target, result.original_texts) == result
    if kept is None:
        assert rewrite_document(again, document.values, result.original_texts) == Rewrite(raw, {})
    return result


def test_an_unchanged_target_is_the_file_itself() -> None:
    document = HieraReader().read(FILE)
    assert rewrite_document(document, dict(document.values)) == Rewrite(FILE, {})
    backwards = dict(reversed(list(document.values.items())))
    assert rewrite_document(document, backwards) == Rewrite(FILE, {})


def test_every_other_byte_stays() -> None:
    result = written(FILE, {"a": {"new": [1, {"deep": "x"}]}})
    block = b'a:\n    new:\n      - 1\n      - deep: "x"\n'
    assert (result.raw, texts(result)) == (FILE.replace(b"a: 1  # one\n", block), {"a": "a: 1  # one"})
    result = written(FILE, {"c": None})
    assert (result.raw, texts(result)) == (FILE.replace(b'c: "text"', b"c: null"), {"c": 'c: "text"'})


def test_comments_between_keys_stay_and_those_within_come_back() -> None:
    result = written(FILE, {"b": {"x": [3]}})
    assert b"# about b\nb:\n    x:\n      - 3\n\n# about c\n" in result.raw
    assert texts(result) == {"b": "b:\n    x: [1, 2]   # kept as it is\n    list:\n      - p\n      - q"}


def test_new_keys_go_to_the_end_and_away_again() -> None:
    result = written(FILE, {"new": 1, "other": {"x": 2}})
    assert (result.raw, texts(result)) == (FILE + b"new: 1\nother:\n    x: 2\n", {"new": "", "other": ""})
    less = rewrite_document(
        HieraReader().read(result.raw), {**HieraReader().read(FILE).values, "other": {"x": 2}}, result.original_texts
    )
    assert (less.raw, texts(less)) == (FILE + b"other:\n    x: 2\n", {"other": ""})


@pytest.mark.parametrize(
    "raw",
    [
        b"a: 1",
        b"a: 1\nb: 2",
        b"a: 1\r\nb: 2",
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
def test_goes_back_to_the_byte_from_any_end_of_a_file(raw: bytes) -> None:
    written(raw, {"n": 1})
    written(raw, {"n": 1, "m": {"x": [1]}})
    written(raw, {"a": {"x": 1}})
    written(raw, {"a": {"x": 1}, "n": 1})
    one = written(raw, {"a": [1], "n": 1})
    values = HieraReader().read(raw).values
    two = rewrite_document(HieraReader().read(one.raw), {**values, "n": 1}, one.original_texts)
    assert is_json_equal(dict(HieraReader().read(two.raw).values), {**values, "n": 1})
    assert rewrite_document(HieraReader().read(two.raw), values, two.original_texts) == Rewrite(raw, {})


@pytest.mark.parametrize("end", [b"", b"  ", b"\n", b"\n\n    \n", b"\n\n    "])
@pytest.mark.parametrize("newline", [b"\n", b"\r\n"])
def test_what_follows_a_block_scalar_does_not_change_where_its_key_ends(end: bytes, newline: bytes) -> None:
    """A write may be lost, and the node may add keys: a kept text must fit whatever blank lines there are by then."""
    raw = (b"a: |+\n  x\n" + end).replace(b"\n", newline)
    reader = HieraReader()
    one = written(raw, {"a": ["p"]})
    more = newline + b"fresh: 1" + newline
    target = {**reader.read(raw + more).values, "a": ["p"]}
    lost = rewrite_document(reader.read(one.raw + more), {**target, "fresh": 2}, one.original_texts)
    back = rewrite_document(
        reader.read(one.raw + more),
        reader.read(raw + more).values,
        merge_original_texts(one.original_texts, lost.original_texts),
    )
    assert back == Rewrite(raw + more, {})


def test_a_line_end_that_the_file_lacks_at_its_end_stays_lacking() -> None:
    assert written(b"a: 1\nb: 2", {"b": 3}).raw == b"a: 1\nb: 3"
    assert written(b"a: 1", {"b": 3}).raw == b"a: 1\nb: 3"
    assert written(b"a: 1\r\nb: 2", {"c": [1]}).raw == b"a: 1\r\nb: 2\r\nc:\r\n- 1"


def test_indentation_is_the_file_s_own() -> None:
    raw = b"--- \n  a: \n    b: 1\n  c: \n    - x\n"
    assert written(raw, {"a": {"b": [2]}}).raw == b"--- \n  a:\n    b:\n      - 2\n  c: \n    - x\n"


def test_users_of_an_anchor_in_a_changed_key_are_written_out_and_come_back() -> None:
    raw = b"a: &x\n  k: 1\nb:\n  <<: *x\n  l: 2\nc: &y [*x]\nd: *y\ne: &x 5\nf: *x\n"
    result = written(raw, {"a": 7})
    assert result.raw == (b"a: 7\nb:\n  k: 1\n  l: 2\nc:\n- k: 1\nd:\n- k: 1\ne: &x 5\nf: *x\n")
    assert texts(result) == {"a": "a: &x\n  k: 1", "b": "b:\n  <<: *x\n  l: 2", "c": "c: &y [*x]", "d": "d: *y"}
    assert written(raw, {"e": 6}).original_texts.keys() == {"e", "f"}
    assert written(raw, {"f": 6}).raw == raw.replace(b"f: *x", b"f: 6")


@pytest.mark.parametrize(
    "raw",
    [
        b"{a: 1, b: 2}\n",
        b"? a\n: 1\nb: 2\n",
        b"a: 1\nb: 2\na: 3\n",
        b"--- {}\n",
        b"b: &b {a: 1}\n<<: *b\n",
        b"a: 1\rb: 2\r",
        b"a: 1\nb: \xe2\x80\xa8\nc: d\xc2\x85e: f\n",
        b"a: 1 \x85\n".decode("latin-1").encode(),
    ],
)
def test_a_file_whose_keys_cannot_be_told_apart_is_kept_whole(raw: bytes) -> None:
    result = written(raw, {"a": [1]})
    assert texts(result) in ({"": raw.decode()}, {"a": ""})
    again = HieraReader().read(result.raw)
    two = rewrite_document(again, {**again.values, "c": 2}, result.original_texts)
    assert texts(two) == {**texts(result), **({} if "" in result.original_texts else {"c": ""})}
    assert rewrite_document(HieraReader().read(two.raw), HieraReader().read(raw).values, two.original_texts) == Rewrite(
        raw, {}
    )


def test_a_key_that_is_taken_out_keeps_its_place_by_the_whole_text() -> None:
    result = written(FILE, {"b": ..., "c": "x"})
    assert result.raw == b'# The settings of node 7\n---\na: 1  # one\n# about b\n\n# about c\nc: "x"\n# the end\n'
    assert texts(result) == {"": FILE.decode()}
    emptied = written(b"a: 1\n", {"a": ...})
    assert (emptied.raw, texts(emptied)) == (b"--- {}\n", {"": "a: 1\n"})


def test_an_empty_key_is_never_taken_for_the_whole_file() -> None:
    result = written(b'"": 1\na: 2\n', {"": 3})
    assert texts(result) == {"": '"": 1\na: 2\n'}
    assert texts(written(b"a: 2\n", {"": 3})) == {"": "a: 2\n"}
    assert texts(written(b'"": 1\na: 2\n', {"a": 3})) == {"a": "a: 2"}


def test_a_second_override_keeps_the_node_s_own_text() -> None:
    one = written(FILE, {"a": 2})
    two = rewrite_document(
        HieraReader().read(one.raw), {**HieraReader().read(one.raw).values, "a": 3, "c": 1}, one.original_texts
    )
    assert texts(two) == {"a": "a: 1  # one", "c": 'c: "text"'}
    assert two.raw == FILE.replace(b"a: 1  # one", b"a: 3").replace(b'c: "text"', b"c: 1")
    target = {**HieraReader().read(two.raw).values, "a": 1}
    three = rewrite_document(HieraReader().read(two.raw), target, two.original_texts)
    assert (three.raw, texts(three)) == (FILE.replace(b'c: "text"', b"c: 1"), {"c": 'c: "text"'})


def test_what_the_node_wrote_again_is_its_own_to_the_byte() -> None:
    one = written(FILE, {"a": 2, "c": 3, "new": 4})
    again = one.raw.replace(b"a: 2", b"a: {z: 5} # again").replace(b"new: 4", b"new: 4 # mine")
    document = HieraReader().read(again)
    own = {**document.values, "c": "text"}
    two = rewrite_document(document, {**own, "a": 6, "c": 4}, one.original_texts)
    assert texts(two) == {"a": "a: {z: 5} # again", "c": 'c: "text"'}
    three = rewrite_document(HieraReader().read(two.raw), own, two.original_texts)
    assert three == Rewrite(again.replace(b"c: 3", b'c: "text"'), {})


def test_a_file_that_the_node_wrote_again_is_its_own_to_the_byte() -> None:
    for first in (b"{a: 1, b: 2}\n", FILE):
        one = written(first, {"a": ...} if first is FILE else {"a": 3})
        assert texts(one) == {"": first.decode()}
        for again in (b"a: 1 # again\nb: 2\n", b"{a: 1, b: 2, c: 3}\n", one.raw + b"# again\n"):
            document = HieraReader().read(again)
            two = rewrite_document(document, {**document.values, "b": 5}, one.original_texts)
            assert rewrite_document(HieraReader().read(two.raw), document.values, two.original_texts) == Rewrite(
                again, {}
            )


def test_kept_texts_of_before_and_after_a_write_fit_either() -> None:
    """A record of an unconfirmed write holds the kept texts of both states; the file may be in either."""
    values = HieraReader().read(FILE).values
    changes: list[dict[str, Any]] = [{}, {"a": 2}, {"c": 4}, {"b": ...}, {"a": 2, "new": 1}]
    for one in changes:
        first = written(FILE, one)
        for two in changes:
            target = {key: value for key, value in {**values, **two}.items() if value is not ...}
            second = rewrite_document(HieraReader().read(first.raw), target, first.original_texts)
            for raw in (first.raw, second.raw):
                back = rewrite_document(
                    HieraReader().read(raw), values, merge_original_texts(first.original_texts, second.original_texts)
                )
                assert back == Rewrite(FILE, {}), (one, two)


@pytest.mark.parametrize(
    "kept", [{"a": "]["}, {"a": "zzz: 1"}, {"": "]["}, {"": "- 1"}, {"q": "q: 1"}, {"a": "\ud800"}, {"a": "a: *gone"}]
)
def test_kept_texts_that_do_not_fit_cost_no_value(kept: dict[str, str]) -> None:
    document = HieraReader().read(FILE)
    target = {**document.values, "b": 1}
    shown = tuple(hashlib.sha256(text).hexdigest() for text in (FILE, b"a: 1  # one"))
    result = rewrite_document(document, target, {key: OriginalText(text, shown) for key, text in kept.items()})
    assert is_json_equal(dict(HieraReader().read(result.raw).values), target)


def test_types_come_from_the_node_s_own_text_while_an_override_hides_it() -> None:
    raw = b"s: :sym\nt: 2016-01-01\nm:\n  1: :a\n:k: 1\n"
    one = written(raw, {"s": "plain", "m": {"1": "x"}, ":k": 2})
    assert one.raw == b's: "plain"\nt: 2016-01-01\nm:\n  1: "x"\n:k: 2\n'
    reader = HieraReader()
    two = rewrite_document(
        reader.read(one.raw), {"s": ":other", "t": "x", "m": {"1": ":b", "2": ":c"}, ":k": 3}, one.original_texts
    )
    assert two.raw == b's: :other\nt: "x"\nm:\n  1: :b\n  2: ":c"\n:k: 3\n'


def test_types_come_from_marks_where_the_node_has_no_such_key() -> None:
    marks = HieraReader().read(b"s:\n- :a\n:k: 2016-01-01\n").get_type_marks()
    result = written(b"a: 1\n", {"s": [":x", ":y"], ":k": "2017-01-01"}, marks=marks)
    assert result.raw == b"a: 1\ns:\n- :x\n- :y\n:k: 2017-01-01\n"
    assert render_new_file({"s": [":x", "z"], ":k": "none"}, marks) == b'---\ns:\n- :x\n- "z"\n:k: "none"\n'


def test_order_within_a_written_key_is_the_target_s() -> None:
    assert written(b"a: {x: 1, y: 2}\n", {"a": {"y": 2, "b": 0, "x": 3}}).raw == b"a:\n  y: 2\n  b: 0\n  x: 3\n"


def test_created_files_hold_at_least_an_empty_mapping() -> None:
    assert render_new_file({}) == b"--- {}\n"
    assert render_new_file({"a": {}, "b": [[], [[1]], {"x": [2]}]}) == b"---\na: {}\nb:\n- []\n- - - 1\n- x:\n  - 2\n"


def test_very_long_keys_are_written_so_that_they_are_read() -> None:
    values = {"k" * 2000: {"é" * 1200: [{"x" * 1030: "y"}]}, "a": 1}
    assert HieraReader().read(render_new_file(values)).values == values
    assert (
        rewrite_document(HieraReader().read(render_new_file({"a": 1})), values).original_texts[""].text == "---\na: 1\n"
    )


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        ("a\0", "NUL"),
        ("\ud83d", "surrogate"),
        (float("nan"), "number"),
        (float("inf"), "number"),
        pytest.param(10**4300, "digits", id="long integer"),
        ({1: 2}, "key"),
        ({"\udc00": 1}, "surrogate"),
        ((1,), "kind"),
        (b"x", "kind"),
    ],
)
def test_what_cannot_be_carried_is_refused_before_anything_is_written(value: Any, reason: str) -> None:
    with pytest.raises(DocumentError, match=reason):
        rewrite_document(HieraReader().read(FILE), {"a": [value]})
    with pytest.raises(DocumentError, match=reason):
        render_new_file({"a": {"b": value}})


def test_depth_is_bounded_as_in_reading() -> None:
    deep: Any = 1
    for _ in range(199):
        deep = [deep]
    assert HieraReader().read(render_new_file({"a": deep})).values == {"a": deep}
    with pytest.raises(DocumentError, match="200 levels"):
        render_new_file({"a": [deep]})


def _life_of_a_file(seed: int, steps: int) -> None:
    """Overrides come and go, the node writes again, writes get lost: at last the file is the node's own to the byte."""
    draw = random.Random(seed)
    reader = HieraReader()
    own = raw = _readable(draw, reader)
    overrides: dict[str, Any] = {}
    kept: dict[str, OriginalText] = {}
    for _ in range(steps):
        action = draw.random()
        if action < 0.5:
            key = draw.choice([*reader.read(own).values, "new", "other", "a"])
            overrides[key] = draw.choice((1, "x", {"y": [1]}, None, ["p"]))
        elif action < 0.8 and overrides:
            del overrides[draw.choice(list(overrides))]
        elif action < 0.87:
            own = raw = _readable(draw, reader, kept)
        else:
            own, raw = _edited(draw, reader, own, raw, kept)
        target = {**reader.read(own).values, **overrides}
        result = rewrite_document(reader.read(raw), target, kept)
        assert is_json_equal(dict(reader.read(result.raw).values), target), (seed, own)
        lost = draw.random() < 0.1
        kept = (
            merge_original_texts(kept, result.original_texts)
            if lost or draw.random() < 0.1
            else dict(result.original_texts)
        )
        raw = raw if lost else result.raw
    back = rewrite_document(reader.read(raw), reader.read(own).values, kept)
    assert back.raw == own, (seed, own)


def _readable(draw: random.Random, reader: HieraReader, kept: Mapping[str, OriginalText] | None = None) -> bytes:
    """Return a file, none in which a key with a kept text stands just as we would write it: that is taken for ours."""
    while True:
        raw = generate_yaml_document(draw).encode()
        found = read_or_error(reader, raw)
        if isinstance(found, DocumentError):
            continue
        layout = reader.parse_file_text(raw)
        places = {place.key: place.text for place in layout.sections} if layout is not None else {}
        if not any(one.is_replaced_by(places[key]) for key, one in (kept or {}).items() if key in places):
            return raw


def _edited(
    draw: random.Random, reader: HieraReader, own: bytes, raw: bytes, kept: Mapping[str, OriginalText]
) -> tuple[bytes, bytes]:
    """Return the node's own file and the present one after the node edited both around what we replaced."""
    before = reader.parse_file_text(own), reader.parse_file_text(raw)
    if ENTIRE_FILE in kept or None in before:
        return own, raw
    action = draw.choice((_restyled, _commented, _reordered, _appended))
    seed = draw.random()
    after = [action(random.Random(seed), layout, kept) for layout in before if layout is not None]
    texts = [layout.render().encode() for layout in after if layout is not None]
    if len(texts) < 2:
        return own, raw
    read = [found.values for text in texts if not isinstance(found := read_or_error(reader, text), DocumentError)]
    changed = {key: value for key, value in reader.read(raw).values.items() if key in kept}
    fits = len(read) > 1 and is_json_equal(dict(read[1]), {**read[0], **changed})
    return (texts[0], texts[1]) if fits else (own, raw)


def _untouched(layout: FileText, kept: Mapping[str, OriginalText]) -> list[int]:
    """Return the places that are the node's own, single, and tied to no other by an anchor."""
    return [
        index
        for index, place in enumerate(layout.sections)
        if place.key not in kept and place.key and len(layout.find_key(place.key)) == 1
        if "&" not in place.text and "*" not in place.text
    ]


def _restyled(draw: random.Random, layout: FileText, kept: Mapping[str, OriginalText]) -> FileText | None:
    indexes = _untouched(layout, kept)
    if not indexes:
        return None
    index = draw.choice(indexes)
    style = YamlStyle(draw.choice((1, 2, 3, 4)), draw.choice((0, 2)), layout.style.newline)
    text = dump_block(str(layout.sections[index].key), {"s": draw.randint(0, 9), "l": [1]}, style, layout.column)
    return layout.replace_sections({index: text})


def _commented(draw: random.Random, layout: FileText, kept: Mapping[str, OriginalText]) -> FileText | None:
    indexes = _untouched(layout, kept)
    if not indexes:
        return None
    index = draw.choice(indexes)
    places = list(layout.sections)
    places[index] = replace(places[index], gap=f"{layout.style.newline}# by the node{places[index].gap}")
    return replace(layout, sections=tuple(places))


def _reordered(draw: random.Random, layout: FileText, kept: Mapping[str, OriginalText]) -> FileText | None:
    indexes = _untouched(layout, kept)
    if len(indexes) < 2:
        return None
    one, two = draw.sample(indexes, 2)
    places = list(layout.sections)
    places[one], places[two] = (
        replace(places[one], text=places[two].text, key=places[two].key),
        replace(places[two], text=places[one].text, key=places[one].key),
    )
    return replace(layout, sections=tuple(places))


def _appended(draw: random.Random, layout: FileText, _kept: Mapping[str, OriginalText]) -> FileText | None:
    key = draw.choice(("fresh", "fresher"))
    if layout.find_key(key) or layout.tail:
        return None
    style = YamlStyle(draw.choice((2, 3)), 0, layout.style.newline)
    return layout.append_section(key, dump_block(key, {"s": draw.randint(0, 9)}, style, layout.column))


@pytest.mark.parametrize("seed", [*range(150), 3640])
def test_at_the_end_of_its_life_a_file_is_the_node_s_own(seed: int) -> None:
    _life_of_a_file(seed, 12)


@pytest.mark.long
@pytest.mark.parametrize("start", range(1000, 41_000, 2000))
def test_at_the_end_of_very_many_lives_a_file_is_the_node_s_own(start: int) -> None:
    for seed in range(start, start + 2000):
        _life_of_a_file(seed, 12)

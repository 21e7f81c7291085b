"""Known YAML incompatibilities between Ruby and Python. We follow Ruby in each."""

import json
import re
from typing import Any

import pytest

from configdb_sync.basics.common.jsonvalues import dumps, is_json_equal
from configdb_sync.basics.common.yaml_input import Position
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.errors import UnreadableDocumentError
from configdb_sync.basics.hiera.writer import render_new_file, rewrite_document
from configdb_sync.errors import DocumentError
from tests.basics.hiera.ruby_oracle import RubyOracle, encode_ruby_value


def read_values(text: str) -> dict[str, Any]:
    return dict(HieraReader().read(text.encode()).values)


def read_expecting_error(text: str | bytes) -> UnreadableDocumentError:
    with pytest.raises(UnreadableDocumentError) as excinfo:
        HieraReader().read(text.encode() if isinstance(text, str) else text)
    return excinfo.value


def get_position(error: UnreadableDocumentError) -> Position:
    """Return the position that an error's message shows to the user."""
    match = re.match(r"line (\d+), column (\d+): ", error.message)
    assert match is not None, error.message
    return Position(int(match[1]), int(match[2]))


def round_trips_through_ruby(ruby: RubyOracle, values: dict[str, Any]) -> bool:
    return bool(ruby.read_one(render_new_file(values)) == encode_ruby_value(values))


def test_all_digit_mac_address_is_a_string(ruby: RubyOracle) -> None:
    values = read_values("mac: 52:54:00:12:34:56\n")
    assert values == {"mac": "52:54:00:12:34:56"}
    assert round_trips_through_ruby(ruby, values)


def test_base_60_numbers_match_psych() -> None:
    text = "a: 1:30\nb: 49100:22\nc: 1:30.5\nd: 10:10:10:10:10:10:10:10\n"
    assert is_json_equal(read_values(text), {"a": 5400, "b": 176761320, "c": 5430.0, "d": "10:10:10:10:10:10:10:10"})


def test_digits_with_commas_are_an_integer_unless_quoted(ruby: RubyOracle) -> None:
    assert is_json_equal(read_values("ports: 6800,8080\n"), {"ports": 68008080})
    assert render_new_file({"a": "1,000"}) == b'---\na: "1,000"\n'
    assert round_trips_through_ruby(ruby, {"a": "1,000"})


def test_only_keys_and_unchanged_values_stay_symbols(ruby: RubyOracle) -> None:
    raw = b":merge_behavior: :deeper\n:hierarchy:\n  - :a\nplain: x\n"
    document = HieraReader().read(raw)
    assert document.values == {":merge_behavior": ":deeper", ":hierarchy": [":a"], "plain": "x"}
    assert document.get_type_marks() == {
        ":merge_behavior": {"key": "symbol", "value": "symbol"},
        ":hierarchy": {"key": "symbol", "value": {"each": "symbol"}},
    }
    target = {**document.values, ":merge_behavior": ":native", ":hierarchy": [":a", ":b c"], "plain": ":99"}
    ruby_value = ruby.read_one(rewrite_document(document, target).raw)
    assert ruby_value["h"] == [
        [{"y": "merge_behavior"}, {"s": ":native"}],
        [{"y": "hierarchy"}, {"a": [{"y": "a"}, {"s": ":b c"}]}],
        [{"s": "plain"}, {"s": ":99"}],
    ]


def test_symbol_tags_are_accepted_and_other_tags_rejected() -> None:
    document = HieraReader().read(b"a: !ruby/sym b\nb: !ruby/symbol 'c d'\n")
    assert document.values == {"a": ":b", "b": ":c d"}
    for tag, value in (
        ("!ruby/object:OpenStruct", "{x: 1}"),
        ("!ruby/hash:Mash", "{x: 1}"),
        ("!foo", "bar"),
        ("tag:yaml.org,2002:set", "{a, b}"),
        ("tag:yaml.org,2002:omap", "[a: 1]"),
        ("tag:yaml.org,2002:python/tuple", "[1]"),
    ):
        error = read_expecting_error(f"a: 1\nc: 2\nd: !<{tag}> {value}\n")
        assert get_position(error) == Position(3, 4)
        assert tag not in str(error)


def test_core_tags_match_psych(ruby: RubyOracle) -> None:
    text = (
        b"a: !!str 1\nb: !!int '5'\nc: !!float 1\nd: ! \"12\"\ne: !!bool 'yes'\nf: !!null x\ng: !!map {a: !!seq [1]}\n"
    )
    document = HieraReader().read(text)
    expected = {"a": "1", "b": 5, "c": 1.0, "d": 12, "e": True, "f": "x", "g": {"a": [1]}}
    assert is_json_equal(dict(document.values), expected)
    assert ruby.read_one(text) == encode_ruby_value(expected)


def test_a_bare_equals_sign_is_a_string(ruby: RubyOracle) -> None:
    assert read_values("op: =\n=: 1\n") == {"op": "=", "=": 1}
    assert round_trips_through_ruby(ruby, {"op": "=", "=": 1})


def test_types_follow_psych_and_a_rewrite_keeps_the_text_of_other_keys() -> None:
    raw = b"mode: 0644\nid: 0899\nstrategy: off\nn: y\nk: 1\n"
    document = HieraReader().read(raw)
    assert is_json_equal(dict(document.values), {"mode": 420, "id": "0899", "strategy": False, "n": "y", "k": 1})
    assert rewrite_document(document, {**document.values, "k": 2}).raw == raw.replace(b"k: 1", b"k: 2")


def test_duplicate_key_is_reported_with_both_lines(ruby: RubyOracle) -> None:
    text = "a: 1\n" + "".join(f"k{number}: x\n" for number in range(299)) + "a: 2\n"
    document = HieraReader().read(text.encode())
    assert document.values["a"] == 2
    (warning,) = document.warnings
    assert "key a on lines 1 and 301" in warning
    assert ruby.read_one(text.encode()) == encode_ruby_value(dict(document.values))
    assert next(iter(document.values)) == "a"


def test_nested_duplicates_are_reported_but_merged_keys_are_not() -> None:
    text = "b: &b {x: 1}\nc:\n  d: 1\n  e:\n    - f: 1\n      f: 2\n  d: 3\ng:\n  <<: *b\n  x: 2\n"
    first_warning, second_warning = HieraReader().read(text.encode()).warnings
    assert "key c.e.0.f on lines 5 and 6" in first_warning
    assert "key c.d on lines 3 and 7" in second_warning


def test_unusual_strings_round_trip(ruby: RubyOracle) -> None:
    strings = [
        "0,",
        ":1",
        "2016-3-1",
        "1:2:3.5",
        "😀",
        "a\x85b",
        "\u2028",
        "trailing ",
        "w" * 200,
        "word " * 200,
        "\n",
        "",
    ]
    assert round_trips_through_ruby(ruby, {"list": strings, **{text: text for text in strings}})


def test_keys_that_collide_in_json_are_rejected() -> None:
    error = read_expecting_error('a: 1\nvlans: {1: a, "1": b}\n')
    assert get_position(error).line == 2
    assert "line 2" in error.message
    assert "1" in error.message
    error = read_expecting_error('a: 1\nvlans:\n  1: a\n\n  "1": b\n')
    assert get_position(error).line == 5
    assert "line 3" in error.message
    assert get_position(read_expecting_error("1: a\n'1': b\n")).line == 2
    assert get_position(read_expecting_error(":a: 1\n':a': 2\n")).line == 2


@pytest.mark.parametrize(
    "text", ["1: a\n<<: {'1': b}\n", "a: {1: a, <<: {'1': b}}\n", "a: &x {1: a, <<: {'1': b}}\nb: *x\n"]
)
def test_a_collision_through_a_merge_gets_the_same_explanation(text: str) -> None:
    assert (
        "with a different type (such as 1 and '1'), and JSON cannot distinguish them"
        in read_expecting_error(text).message
    )


@pytest.mark.parametrize("key", ["true", "~", "1.5", "? [1, 2]\n ", "? {a: 1}\n ", "on"])
def test_keys_that_json_cannot_represent_are_rejected(key: str) -> None:
    error = read_expecting_error(f"a: 1\nb:\n  c: 2\n  {key}: x\n")
    assert get_position(error).line == 4
    assert get_position(error).column == (5 if key.startswith("?") else 3)


def test_integer_keys_keep_their_type(ruby: RubyOracle) -> None:
    raw = b"vlans: {1: a, 2: {x: 1}}\nmixed: {1: a, b: c}\n5: top\n"
    document = HieraReader().read(raw)
    assert document.values == {"vlans": {"1": "a", "2": {"x": 1}}, "mixed": {"1": "a", "b": "c"}, "5": "top"}
    target = {"vlans": {"3": "new", "1": "b", "07": "s"}, "mixed": {"1": 0, "7": 1}, "5": "other"}
    assert ruby.read_one(rewrite_document(document, target).raw)["h"] == [
        [{"s": "vlans"}, {"h": [[{"i": "3"}, {"s": "new"}], [{"i": "1"}, {"s": "b"}], [{"s": "07"}, {"s": "s"}]]}],
        [{"s": "mixed"}, {"h": [[{"i": "1"}, {"i": "0"}], [{"s": "7"}, {"i": "1"}]]}],
        [{"i": "5"}, {"s": "other"}],
    ]


@pytest.mark.parametrize(
    "text", ["", "# x", "# x\n", "\n\n", "---", "--- ", "---\n# x\n", "---\n...\n", "\ufeff", "\ufeff# x\n"]
)
def test_empty_file_has_no_keys_and_keeps_its_comments(text: str) -> None:
    document = HieraReader().read(text.encode())
    assert (document.values, document.to_json_bytes(), document.warnings) == ({}, b"{}", ())
    rewrite = rewrite_document(document, {"b": 1})
    assert read_values(rewrite.raw.decode().removeprefix("\ufeff")) == {"b": 1}
    assert ("# x" in text) == ("# x" in rewrite.raw.decode())
    assert rewrite_document(HieraReader().read(rewrite.raw), {}, rewrite.original_texts).raw == text.encode()


@pytest.mark.parametrize(("rest", "line"), [("--- # x\n\n...\n", None), ("---\n# x\nb: 2\n", 4), ("--- {b: 2}", 2)])
def test_later_documents_are_ignored_and_kept(rest: str, line: int | None) -> None:
    document = HieraReader().read(f"a: 1\n{rest}".encode())
    assert document.values == {"a": 1}
    assert [f"line {line} " in warning for warning in document.warnings] == ([True] if line else [])
    assert rewrite_document(document, {"a": 2, "c": 3}).raw.decode() == f"a: 2\nc: 3\n{rest}"


def test_binary_scalar_must_be_text() -> None:
    assert read_values("a: !binary 4pi6") == {"a": "\u263a"}
    for text in ("/w==", "AA==", "a", "\u263a"):
        assert get_position(read_expecting_error(f"a: !binary {text}")).line == 1


@pytest.mark.parametrize(
    ("text", "kind"), [("- a\n", "a list"), ("a\n", "a single value"), ("--- ~\n", "a single value"), ("12", "single")]
)
def test_non_mapping_document_is_rejected(text: str, kind: str) -> None:
    assert kind in read_expecting_error("# c\n" + text).message
    assert get_position(read_expecting_error("# c\n" + text)).line == 2


@pytest.mark.parametrize("path", ["../astute.yaml", "fuel/cluster/16/astute.yaml", "/etc/astute.yaml", "astute.yaml"])
def test_symlink_copied_as_text_gets_a_hint(path: str) -> None:
    assert "symbolic link" in str(read_expecting_error(path))
    assert "symbolic link" not in str(read_expecting_error("a b"))
    assert "symbolic link" not in str(read_expecting_error(path + "\n"))


def test_nan_and_infinity_are_rejected() -> None:
    error = read_expecting_error("a:\n  b:\n    - 1\n    - ratio: .nan\n")
    assert get_position(error).line == 4
    assert get_position(error).column == 14
    assert get_position(read_expecting_error("a: -.inf\n")).line == 1


def test_tabs_and_any_newline_are_accepted_but_only_utf8(ruby: RubyOracle) -> None:
    assert read_values("a:\t1\n") == {"a": 1}
    crlf = b"a: 1\r\nb:\r\n  c: x\r\n"
    document = HieraReader().read(crlf)
    assert document.values == {"a": 1, "b": {"c": "x"}}
    assert rewrite_document(document, document.values).raw == crlf
    assert rewrite_document(document, {**document.values, "a": {"x": 1}}).raw == b"a:\r\n  x: 1\r\nb:\r\n  c: x\r\n"
    assert read_values("a: 1\rb: 2\r") == {"a": 1, "b": 2}
    error = read_expecting_error("a: 1\nb: ü\n".encode("latin-1"))
    assert get_position(error).line == 2
    assert get_position(error).column == 4
    assert "error" in ruby.read(["b: ü\n".encode("latin-1")])[0]
    assert get_position(read_expecting_error("a: 1\n".encode("utf-16"))).line == 1


def test_errors_do_not_reveal_values() -> None:
    secret = "CANARY-7f3"
    for text in (
        f"password: !foo {secret}\n",
        f"password: [{secret}\n",
        f'password: "{secret}\\q"\n',
        f"password: '{secret}\n",
        f"{secret}\n",
        f"password: {secret}\n b: {secret}\n",
        f"a: &x {secret}\nb: *{secret}\n",
        f'a: "{secret}\\0"\n',
        f"a: !binary {secret}\n",
        f"a: |\n   {secret}\n  {secret}\n",
        f"a: {secret}: b\n",
    ):
        error = read_expecting_error(text)
        assert secret not in f"{error!s} {error!r} {error.__cause__} {error.__context__}", text


def test_nul_is_rejected() -> None:
    error = read_expecting_error('a: 1\nb:\n  - "x\\0y"\n')
    assert get_position(error).line == 3
    assert "NUL" in error.message
    assert get_position(error).column == 5
    assert get_position(read_expecting_error("a: x\0y\n")).line == 1
    assert get_position(read_expecting_error('"a\\0": 1\n')).line == 1
    with pytest.raises(DocumentError, match="NUL"):
        render_new_file({"a": ["x\0"]})


def test_dates_and_times_round_trip_as_iso_strings(ruby: RubyOracle) -> None:
    raw = b"d: 2016-1-1\nt: 2016-01-01 10:00:00 +2\nl: [2016-01-01T10:00:00Z]\n2016-02-03: x\n"
    document = HieraReader().read(raw)
    assert document.values == {
        "d": "2016-01-01",
        "t": "2016-01-01T10:00:00+02:00",
        "l": ["2016-01-01T10:00:00Z"],
        "2016-02-03": "x",
    }
    target = {
        "d": "2017-01-01",
        "t": "2016-01-01",
        "l": ["2017-01-01T10:00:00.5Z", "2016-01-01T10:00:00Z"],
        "2016-02-03": 1,
    }
    assert ruby.read_one(rewrite_document(document, target).raw)["h"] == [
        [{"s": "d"}, {"s": "2017-01-01"}],
        [{"s": "t"}, {"s": "2016-01-01"}],
        [{"s": "l"}, {"a": [{"s": "2017-01-01T10:00:00.5Z"}, {"t": ["1451642400/1", 0, True]}]}],
        [{"d": "2016-02-03"}, {"i": "1"}],
    ]


def test_merge_keys_follow_ruby_precedence(ruby: RubyOracle) -> None:
    text = (
        "b: &b {x: 1, y: 2}\nc: &c {x: 3, z: 4}\na: {x: 9, <<: *b}\nd: {<<: *b, x: 9}\ne: {<<: [*b, *c], w: 0}\n"
        "f: {<<: 5}\ng: {'<<': {q: 1}}\nh: {!!str <<: {q: 1}}\ni: [<<]\nj: <<\nk: {<<: [1]}\nl: &l [*b]\nm: {<<: *l}\n"
    )
    values = read_values(text)
    assert ruby.read_one(text.encode()) == encode_ruby_value(values)
    assert values["a"] == {"x": 1, "y": 2}
    assert list(values["e"].items()) == [("x", 1), ("z", 4), ("y", 2), ("w", 0)]
    assert round_trips_through_ruby(ruby, values)


def test_integers_are_supported_up_to_the_digit_limit(ruby: RubyOracle) -> None:
    largest = int("9" * 4300)
    assert read_values(f"a: {largest}\n") == {"a": largest}
    assert round_trips_through_ruby(ruby, {"a": largest, "b": -largest})
    assert get_position(read_expecting_error("a: " + "9" * 4301)).line == 1
    with pytest.raises(DocumentError, match="digits"):
        render_new_file({"a": 10**4300})


def test_json_form_keeps_file_order() -> None:
    document = HieraReader().read(b"b: 1\na: {z: [1.0, ~], y: \xc3\xa9}\n")
    assert document.to_json_bytes() == b'{"b":1,"a":{"z":[1.0,null],"y":"\\u00e9"}}' == dumps(document.values).encode()
    assert json.loads(document.to_json_bytes()) == document.values
    for edited in ({}, {"é": None, **document.values}, {"a": document.values["a"], "b": True}):
        assert document.to_json_bytes(edited) == dumps(edited).encode()

"""U36: the comment that marks a file with overrides."""

from __future__ import annotations

import pytest

from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.marker import Marker, read_marker, replace_marker
from tests.basics.hiera.ruby_oracle import RubyOracle

MARKER = Marker(changed=(("nova", "a.b"), ("line\nbreak: \x85\u2028\x7f",)), added=(("",),))
FILES = [b"---\na: 1\n", b"a: 1", b"a: 1\r\nb: 2\r\n", b"%YAML 1.1\n---\na: 1\n", b"--- {a: 1}\n", b"  a: 1\n"]


@pytest.mark.parametrize("raw", [*FILES, b"\xef\xbb\xbfa: 1\n"])
def test_marker_changes_no_value_and_leaves_no_trace(raw: bytes) -> None:
    marked = replace_marker(replace_marker(raw, Marker(added=(("old",),))), MARKER)
    document = HieraReader().read(marked)
    assert (document.marker, document.values) == (MARKER, HieraReader().read(raw).values)
    assert replace_marker(marked, None) == raw


def test_ruby_ignores_the_marker(ruby: RubyOracle) -> None:
    assert ruby.read([replace_marker(raw, MARKER) for raw in FILES]) == [{"ok": ruby.read_one(raw)} for raw in FILES]


def test_marker_is_found_below_lines_that_an_editor_has_added() -> None:
    assert read_marker(b"# mine\n" + replace_marker(b"a: 1\n", MARKER)) == MARKER


@pytest.mark.parametrize("text", [b"", b"{}", b"\xff", b'{"added": [[]]}', b'{"added": 1}', b"[" * 100_000], ids=len)
def test_malformed_marker_names_no_keys(text: bytes) -> None:
    prefix, _, _ = replace_marker(b"", MARKER).partition(b"{")
    assert read_marker(prefix + text + b"\na: 1\n") == Marker()

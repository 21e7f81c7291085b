"""The comment that marks a file with overrides."""

import re
import string
from binascii import hexlify
from collections.abc import Callable

import pytest

from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.marker import Marker, read_marker, replace_marker
from tests.basics.hiera.ruby_oracle import RubyOracle

SENTENCE = b"# Overridden by configdb-sync (keep this line): "
MARKER = Marker(changed=(("nova", "a.b"), ("line\nbreak: \x85\u2028\x7f",)), added=(("",),))
FILES = [
    b"---\na: 1\n",
    b"a: 1",
    b"a: 1\r\nb: 2\r\n",
    b"\na: 1\r",
    b"%YAML 1.1\n---\na: 1\n",
    b"--- {a: 1}\n",
    b"  a: 1\n",
]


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


@pytest.mark.parametrize("newline", [b"\r", b"\r\n"])
def test_marker_survives_a_conversion_of_the_line_ends(newline: bytes) -> None:
    converted = (b"# mine\n" + replace_marker(b"a: 1\n", MARKER)).replace(b"\n", newline)
    assert read_marker(converted) == MARKER
    assert replace_marker(converted, None) == b"# mine\na: 1\n".replace(b"\n", newline)


def test_search_for_a_name_does_not_find_the_marker() -> None:
    """Scripts run commands such as ``grep libvirt_type astute.yaml``."""
    marker = Marker((("libvirt_type",), ("vips", "public")), added=(("db", "caf\xe9"),), unknown=((string.printable,),))
    line = replace_marker(b"", marker)
    assert line.startswith(SENTENCE)
    assert not re.search(rb"[^0-9]{2}", line.removeprefix(SENTENCE).strip())


def test_marker_of_0_1_4_is_read_and_replaced() -> None:
    raw = SENTENCE + b'{"changed": [["nova", "port"]], "added": [["a"]]}\r\na: 1\r\n'
    assert read_marker(raw) == Marker(changed=(("nova", "port"),), added=(("a",),))
    assert replace_marker(raw, MARKER) == replace_marker(b"a: 1\r\n", MARKER)


@pytest.mark.parametrize("encode", [bytes, hexlify])
@pytest.mark.parametrize("text", [b"", b"{}", b"\xff", b'{"added": [[]]}', b'{"added": 1}', b"[" * 100_000], ids=len)
def test_malformed_marker_names_no_keys(text: bytes, encode: Callable[[bytes], bytes]) -> None:
    assert read_marker(SENTENCE + encode(text) + b"\na: 1\n") == Marker()

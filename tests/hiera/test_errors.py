"""Document errors are printable, fit on one line, and accept the caller's context."""

from __future__ import annotations

from configdb_sync.errors import DocumentError
from configdb_sync.hiera.documents import HieraReader
from configdb_sync.hiera.errors import build_document_error, escape_and_truncate, format_error_path
from tests.hiera.ruby_oracle import read_or_error


def test_error_with_node_and_file_added_keeps_its_line_and_reason() -> None:
    error = read_or_error(HieraReader(), b"a: 1\nb: !x y\n")
    assert isinstance(error, DocumentError)
    error_with_context = error.with_context(node="7", file="globals.yaml")
    assert str(error_with_context).startswith("node 7, file globals.yaml: line 2: the tag !x ")
    assert (error_with_context.line, error_with_context.reason) == (2, error.reason)  # type: ignore[attr-defined]


def test_keys_in_error_messages_are_truncated_and_escaped() -> None:
    assert escape_and_truncate("a" * 100, 10) == "aaaaaaa..."
    assert escape_and_truncate("a\nb\x00\u2028") == "a\\nb\\x00\\u2028"
    assert format_error_path(["a", 0, "b"]) == "a.0.b"
    assert str(build_document_error("reason", line=3, path=["k"], hint="fix it")) == "line 3: reason, at key k (fix it)"

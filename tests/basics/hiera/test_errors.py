"""Document errors are printable, fit on one line, and accept the caller's context."""

from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.errors import format_error_path
from configdb_sync.errors import DocumentError
from tests.basics.hiera.ruby_oracle import read_or_error


def test_error_with_node_and_file_added_keeps_its_position() -> None:
    error = read_or_error(HieraReader(), b"a: 1\nb: !x y\n")
    assert isinstance(error, DocumentError)
    error_with_context = error.with_context(node="7", file="globals.yaml")
    assert str(error_with_context).startswith("node 7, file globals.yaml: line 2, column 4: ")


def test_keys_in_error_messages_are_truncated_and_escaped() -> None:
    assert format_error_path(["a" * 300]) == "a" * 197 + "..."
    assert format_error_path(["a\nb\x00\u2028"]) == "a\\nb\\x00\\u2028"
    assert format_error_path(["a", 0, "b"]) == "a.0.b"


def test_keys_below_a_secret_are_not_shown() -> None:
    (warning,) = HieraReader().read(b"db:\n  password: {Abc123,Abc123}\n").warnings
    assert "db.password" in warning
    assert "Abc123" not in warning

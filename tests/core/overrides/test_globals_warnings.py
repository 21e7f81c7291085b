"""Warnings that ask for Fuel's ``globals`` task share a line if their advice is the same."""

from configdb_sync.core.overrides.model.ledger import CopiedValue
from configdb_sync.core.overrides.report.warnings import find_globals_input_warnings, format_warnings


def test_warnings_share_a_line_whatever_their_keys_contain() -> None:
    copy = CopiedValue(("a; b",), "", "astute", ("a; b",), "")
    before = {"astute": {"a; b": 1, "amqp_ports": 1}, "override/node": {"debug": False}}
    after = {"astute": {"a; b": 2, "amqp_ports": 2}, "override/node": {"debug": True}}
    warnings = find_globals_input_warnings(before, after, None, [copy])
    shared_line, other_line = format_warnings({warning: ["1"] for warning in warnings})
    assert "these 2 keys" in shared_line
    assert "the task ignores override/node" in other_line

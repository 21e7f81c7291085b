"""The run that sees Fuel change a value notes in the ledger what the overrides have made stale."""

import pytest

from configdb_sync.core.sync.decide.rendered_rules import add_copies_to_ledger
from configdb_sync.infrastructure.store.records import OverriddenKey, Record
from tests.core.overrides.builders import build_data, build_rule
from tests.core.sync.master import Master

DEBUG_ONLY_IN_GLOBALS = build_data({"astute": {"debug": False}, "globals": {"debug": True}})


def test_new_password_reaches_a_node_whose_raw_override_copied_the_old_one(master: Master) -> None:
    master.sync_override("astute", {"nova": master.read("astute")["nova"] | {"workers": 8}})
    master.edit("astute", "CANARY-old", "CANARY-new")
    master.sync()
    assert master.read("astute")["nova"].items() >= {"db_password": "CANARY-new", "workers": 8}.items()


@pytest.mark.parametrize("last", [{}, {"debug": False}, {"debug": True}])
def test_invalid_block_keeps_the_earlier_one_until_the_tool_writes_again(master: Master, last: dict[str, bool]) -> None:
    master.sync_override("astute", {"debug": True})
    master.set_overrides("astute", {"debug": "maybe"})
    [warning] = master.sync().nodes[0].plan.warnings
    assert ("--change-type" in warning.message, master.read("astute")["debug"]) == (True, True)
    master.set_overrides("astute", last)
    master.sync()
    assert master.read("astute")["debug"] is last.get("debug", False)
    assert len(master.storage.read_rules().rules) == len(last)


def test_override_that_fuel_has_copied_to_globals_is_noted() -> None:
    records = {"astute": Record("", (), {"debug": OverriddenKey(False, (True,))})}
    ledger = add_copies_to_ledger(DEBUG_ONLY_IN_GLOBALS, {"globals": {"debug": False}}, records, [])
    assert [(copy.key, copy.input_source) for copy in ledger.copied] == [(("debug",), "astute")]


def test_value_in_globals_that_only_a_rule_still_holds_is_noted() -> None:
    rules = [build_rule("debug", True)]
    ledger = add_copies_to_ledger(DEBUG_ONLY_IN_GLOBALS, {"astute": {"debug": True}}, {}, rules)
    assert [(copy.key, copy.input_source) for copy in ledger.copied] == [(("debug",), "astute")]

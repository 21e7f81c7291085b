"""The advice after a failed rollout never brings a bad value back."""

from dataclasses import replace
from datetime import UTC, datetime

import pytest

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.core.deploy.show.revert_instructions import find_causes, format_revert_instructions
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.history_entries import BlockChange, Change
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.model.rules import ALL_NODES, Rule

NOW = datetime(2026, 1, 1, tzinfo=UTC)
RULE = Rule(scope=ALL_NODES, key=("debug",), value=True, author="alice", created_at=NOW)
FIRST = Change(revision=1, action="set", author="alice", time=NOW, added=(RULE,))


@pytest.mark.parametrize(
    ("action", "rule", "revisions"),
    [
        pytest.param("set", RULE, [2], id="same key"),
        pytest.param("set", replace(RULE, key=("other",)), [1], id="other key"),
        pytest.param("undo", RULE, [], id="undo"),
        pytest.param("set", replace(RULE, expires_at=NOW), [], id="expired"),
    ],
)
def test_only_the_last_setting_of_a_key_is_undone(action: str, rule: Rule, revisions: list[int]) -> None:
    history = [FIRST, replace(FIRST, revision=2, action=action, added=(rule,))]
    assert [change.revision for change in find_causes(history, [(Node("1"), RULE.key)], NOW)] == revisions


def test_removed_raw_override_is_restored_only_if_its_removal_was_the_cause() -> None:
    block = BlockChange("globals", (), "overrides", "debug", compute_digest(1), compute_digest(ABSENT))
    advice = format_revert_instructions([replace(FIRST, added=(), blocks=(block,))], [])
    assert "If removing an override caused the failure" in advice

"""An approval allows exactly the unsafe changes of one digest, once."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.store.approvals import (
    APPROVAL_LIFETIME_RUNS,
    Approvals,
    ApprovedChanges,
    UnsafeChange,
    decode_changes,
    encode_changes,
    hash_unsafe_changes,
)
from configdb_sync.infrastructure.store.database import Database
from tests.support.clocks import ManualClock

FIRST_CHANGE = UnsafeChange("1", "astute", "astute.yaml", ("a", "b"), 2, "x", "y")
SECOND_CHANGE = replace(FIRST_CHANGE, node="2")
DIGEST = hash_unsafe_changes([FIRST_CHANGE, SECOND_CHANGE])
NOTHING_APPROVED = ApprovedChanges()
CHANGES = st.builds(
    UnsafeChange,
    *(3 * [st.text(max_size=3)]),
    st.lists(st.text(max_size=2)).map(tuple),
    st.integers(),
    st.text(),
    st.text(),
)


@pytest.mark.slow
@given(st.lists(CHANGES, max_size=3))
def test_changes_round_trip(changes: list[UnsafeChange]) -> None:
    assert decode_changes(encode_changes(changes)) == tuple(changes)


def test_approval_allows_the_withheld_changes_once(store_database: Database, clock: ManualClock) -> None:
    approvals = Approvals(store_database, clock)
    approvals.record_withheld(5, "req-1", [FIRST_CHANGE, SECOND_CHANGE])
    assert approvals.list_approved(5) == NOTHING_APPROVED
    assert approvals.approve(DIGEST, "ann") == 2
    assert approvals.list_approved(5) == ApprovedChanges(changes=frozenset({FIRST_CHANGE, SECOND_CHANGE}))
    assert approvals.list_approved(6) == NOTHING_APPROVED
    # If the run stops halfway, the remaining change is still approved.
    approvals.consume(5, "req-2", frozenset({("1", "astute"), ("1", "globals")}))
    assert approvals.list_approved(5) == ApprovedChanges(changes=frozenset({SECOND_CHANGE}))
    approvals.consume(5, "req-3", frozenset({("2", "astute")}))
    assert approvals.list_approved(5) == NOTHING_APPROVED
    # If the same changes are withheld again, they need a new approval.
    approvals.record_withheld(5, "req-4", [FIRST_CHANGE, SECOND_CHANGE])
    assert approvals.list_approved(5) == NOTHING_APPROVED
    assert approvals.approve(DIGEST, "ann") == 2
    assert approvals.list_approved(5).changes == {FIRST_CHANGE, SECOND_CHANGE}


def test_digest_can_be_approved_before_a_run_reports_it(store_database: Database, clock: ManualClock) -> None:
    approvals = Approvals(store_database, clock)
    assert approvals.approve(DIGEST, "ann") is None
    assert approvals.list_approved(5) == ApprovedChanges(unmatched_digests=frozenset({DIGEST}))
    approvals.attach_changes(5, [FIRST_CHANGE, SECOND_CHANGE])
    assert approvals.list_approved(5) == ApprovedChanges(changes=frozenset({FIRST_CHANGE, SECOND_CHANGE}))


def test_approval_expires_after_many_runs(store_database: Database, clock: ManualClock) -> None:
    approvals = Approvals(store_database, clock)
    approvals.record_withheld(5, "req-1", [FIRST_CHANGE])
    approvals.approve(hash_unsafe_changes([FIRST_CHANGE]), "ann")
    for number in range(APPROVAL_LIFETIME_RUNS):
        assert approvals.list_approved(5).changes == {FIRST_CHANGE}
        approvals.record_withheld(6, f"req-other-{number}", [])
        approvals.record_withheld(5, f"req-{number}", [])
    assert approvals.list_approved(5) == NOTHING_APPROVED
    assert approvals.approve(hash_unsafe_changes([FIRST_CHANGE]), "ann") is None


@pytest.mark.parametrize("years", [-30, 30])
def test_wrong_clock_does_not_expire_an_approval(store_database: Database, clock: ManualClock, years: int) -> None:
    approvals = Approvals(store_database, clock)
    approvals.record_withheld(5, "req-1", [FIRST_CHANGE])
    approvals.approve(hash_unsafe_changes([FIRST_CHANGE]), "ann")
    clock.sleep(years * 365 * 86400)
    approvals.record_withheld(5, "req-2", [])
    assert approvals.list_approved(5).changes == {FIRST_CHANGE}


@pytest.mark.parametrize("digest", ["", "0123", "0123456789AB", "'; drop --xx"])
def test_malformed_digest_is_rejected(store_database: Database, clock: ManualClock, digest: str) -> None:
    with pytest.raises(SettingsError, match="not a valid digest"):
        Approvals(store_database, clock).approve(digest, "ann")

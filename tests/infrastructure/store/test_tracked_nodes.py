"""The storage of the tracked keys."""

from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.tracked_nodes import (
    DeploymentCounts,
    TrackedNodeStore,
    TrackedRow,
    list_tracked_environments,
)


def test_rows_are_updated_per_environment_and_the_stamp_follows(store_database: Database) -> None:
    store, other_store = TrackedNodeStore(store_database, 5), TrackedNodeStore(store_database, 6)
    row = TrackedRow(b"a", DeploymentCounts(synced=2, waiting=1))
    for target in (store, other_store):
        target.update(list("123"), lambda _: dict.fromkeys("123", row))
    stamp = store.read_stamp()
    store.update(["1"], lambda _: {"1": row})
    assert store.read_stamp() == stamp
    store.update(
        ["1", "2"], lambda bodies: {"1": TrackedRow(bodies["1"] + b"b", DeploymentCounts(deployed=2)), "2": None}
    )
    assert store.read_stamp() != stamp
    assert (store.load(), store.count_keys()) == (
        {"1": b"ab", "3": b"a"},
        DeploymentCounts(synced=2, deployed=2, waiting=1),
    )
    store.delete()
    other_store.delete("1")
    assert (store.read_stamp(), sorted(other_store.load())) == (0, ["2", "3"])
    assert list_tracked_environments(store_database) == [6]

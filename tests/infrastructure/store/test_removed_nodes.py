"""The mark of a removed node hides it from the counts, and deletes nothing."""

from contextlib import closing
from pathlib import Path

from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.records import RecordStore, load_fqdns
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.infrastructure.store.sync_states import read_matrix, read_matrix_version
from tests.support.clocks import ManualClock


def test_mark_concerns_one_environment_and_can_be_taken_back(tmp_path: Path) -> None:
    with closing(open_store(f"sqlite:///{tmp_path}/state.sqlite")) as database:
        runs, store = RunStore(database, ManualClock()), RemovedNodeStore(database, 5)

        def list_rows(environment_id: int) -> list[str]:
            return [row.node for row in read_matrix(database, runs, environment_id, ()).rows]

        for environment_id in (5, 6):
            RecordStore(database, "nodes", environment_id, "run").save_fqdns({"1": "a", "2": "b"})
        version = read_matrix_version(database, runs, 5)
        assert store.find_unlisted({"1"}, stored_ids={"1", "9"}) == {"2", "9"}
        store.update({"2"})
        assert (list_rows(5), list_rows(6), len(load_fqdns(database, 5))) == (["1"], ["1", "2"], 2)
        assert read_matrix_version(database, runs, 5) != version
        store.update((), existing_ids={"2"})
        assert list_rows(5) == ["1", "2"]

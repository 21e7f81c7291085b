"""Only a node that is known to be gone is forgotten, and what its files may still need is kept."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.settings.parsers import DEFAULT_LEVELS, Levels
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.inventory.storage import load_inventory
from configdb_sync.core.overrides.editor import OverrideEditor, WriteAccess
from configdb_sync.core.overrides.model.ledger import Ledger
from configdb_sync.core.sync.cleanup.removed_nodes import ExistingNodes, RemovedNodeCleaner
from configdb_sync.errors import BusyError, ConcurrentChangeError, SettingsError
from configdb_sync.infrastructure.store.records import LOST_RECORD, delete_node_records
from tests.core.overrides.builders import NODE_1, build_rule
from tests.core.sync.master import ENV, Master

NO_NODES = ExistingNodes([])
FQDN_LEVELS = (("nodes", "%{fqdn}"),)


def build_cleaner(
    master: Master,
    existing_nodes: ExistingNodes = NO_NODES,
    check_writable: Callable[[str], None] = lambda _data_source: None,
    levels: Levels = DEFAULT_LEVELS,
) -> RemovedNodeCleaner:
    editor = OverrideEditor(
        storage=master.storage,
        inventory=load_inventory(master.client, ENV, levels=levels, data_sources=(), fqdns={}),
        base_masker=Masker(key=b"test"),
        now=master.clock.now(),
        load_tracked=dict,
        load_edited_keys=lambda _node_id: (),
        access=WriteAccess(check_writable, lambda *_: None, lambda *_: None),
        author="alice",
        reader_map=None,
        has_nailgun=False,
    )
    return RemovedNodeCleaner(editor, master.database, existing_nodes)


def test_removed_node_is_forgotten(master: Master) -> None:
    master.sync()
    assert build_cleaner(master).forget(remove_overrides=False).forgotten_ids == ("1",)
    assert master.get_values("astute") == master.get_values("bookkeeping") == master.records.load("1") == {}
    assert build_cleaner(master).find().nodes == ()


@pytest.mark.parametrize(
    ("existing_nodes", "message"),
    [
        (ExistingNodes([Node("1")]), "still exists"),
        (ExistingNodes([], source="directory:/other", is_partial=True), "may still exist elsewhere"),
    ],
)
def test_node_that_may_exist_is_not_forgotten(master: Master, existing_nodes: ExistingNodes, message: str) -> None:
    master.sync()
    cleaner = build_cleaner(master, existing_nodes)
    with pytest.raises(SettingsError, match=message):
        cleaner.forget(["1"], remove_overrides=True)
    assert cleaner.forget(remove_overrides=True).forgotten_ids == ()


def test_node_of_which_only_the_index_entry_is_left_is_forgotten(master: Master) -> None:
    master.sync()
    master.lose_records()
    delete_node_records(master.database, ENV, "1", [master.nodes.location], [])
    for data_source in ("astute", "globals"):
        master.client.put_values(*master.locate(data_source), {})
    assert build_cleaner(master).forget(remove_overrides=False).forgotten_ids == ("1",)


def test_unknown_node_is_an_error(master: Master) -> None:
    master.sync()
    with pytest.raises(SettingsError, match="nothing to forget"):
        build_cleaner(master).find(["7"])


def test_overrides_are_removed_only_on_request(master: Master) -> None:
    master.sync()
    master.set_rules(build_rule("debug", True, NODE_1))
    with pytest.raises(SettingsError, match="still has overrides"):
        build_cleaner(master).forget(["1"], remove_overrides=False)
    assert build_cleaner(master).forget(remove_overrides=False).forgotten_ids == ()
    assert build_cleaner(master).forget(remove_overrides=True).forgotten_ids == ("1",)
    assert master.storage.read_rules().rules == ()


def test_own_values_below_overrides_are_kept_with_their_record(master: Master) -> None:
    master.sync_override("astute", {"debug": True})
    build_cleaner(master).forget(remove_overrides=True)
    assert master.get_values("astute") == {"debug": False}
    assert list(master.records.load("1")) == ["astute"]
    assert master.read_ledger() == Ledger()


def test_new_master_keeps_the_own_values_below_overrides(master: Master) -> None:
    master.sync_override("astute", {"debug": True})
    master.lose_records()
    build_cleaner(master).forget(remove_overrides=True)
    assert master.get_values("astute") == {"debug": False}


def test_all_values_are_kept_if_the_record_is_unreadable(master: Master) -> None:
    master.sync()
    master.lose_records()
    master.records.save("1", {"astute": LOST_RECORD})
    values = master.get_values("astute")
    build_cleaner(master).forget(remove_overrides=True)
    assert master.get_values("astute").keys() == values.keys() - {"uid"}


def test_records_from_a_source_that_was_not_checked_are_kept(master: Master) -> None:
    master.sync()
    build_cleaner(master, replace(NO_NODES, source="directory:/other")).forget(remove_overrides=False)
    assert "astute" in master.records.load("1")


@pytest.mark.parametrize("error", [BusyError, ConcurrentChangeError])
def test_node_is_kept_if_the_lock_is_lost_or_its_values_change(master: Master, error: type[Exception]) -> None:
    def interfere(data_source: str) -> None:
        if error is BusyError:
            raise BusyError("lost")
        master.client.put_values(*master.locate(data_source), {"new": 1})

    master.sync()
    result = build_cleaner(master, check_writable=interfere).forget(remove_overrides=False)
    assert (result.forgotten_ids, {type(problem) for problem in result.errors}) == ((), {error})
    assert master.get_values("astute")
    assert "astute" in master.records.load("1")


def test_level_that_a_replacement_has_inherited_is_kept(master: Master) -> None:
    master.sync(levels=FQDN_LEVELS)
    replacement = ExistingNodes([Node("2", fqdn="node-1.example.com")])
    build_cleaner(master, replacement, levels=FQDN_LEVELS).forget(remove_overrides=False)
    assert master.get_values("astute", "node-1.example.com")


def test_nothing_is_forgotten_while_the_level_of_a_node_is_unknown(master: Master) -> None:
    master.sync(levels=FQDN_LEVELS)
    with pytest.raises(SettingsError, match="has not been synced"):
        build_cleaner(master, ExistingNodes([Node("2")]), levels=FQDN_LEVELS).find()

"""The changes that no longer fit in the rules document are archived exactly once, and can be purged."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import HISTORY_DATA_SOURCE
from configdb_sync.configdb.client.changes import iter_version_contents, require_environment
from configdb_sync.configdb.client.model import DocumentAddress
from configdb_sync.core.history.entries import ChangeEntry
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.overrides.model.history_entries import ArchivedChange, BlockChange, Change
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.model.rule_set import NO_RULES, RuleSet
from configdb_sync.core.overrides.report.history_keys import add_key_changes
from configdb_sync.core.overrides.store import archive
from configdb_sync.core.overrides.store.archive import HistoryArchive
from configdb_sync.core.overrides.store.purge import purge_rules
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.errors import UnavailableError
from configdb_sync.tenants.reconcile import find_adoptable_definitions
from tests.core.overrides.builders import NOW, build_rule


class Crash(BaseException):
    """The process dies."""


@pytest.fixture
def storage(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[OverrideStorage]:
    """An environment that keeps 2 changes in its rules document, and 6 in all."""
    monkeypatch.setattr("configdb_sync.core.overrides.model.rule_set.MAX_HISTORY", 2)
    monkeypatch.setattr(archive, "MAX_KEPT_CHANGES", 6)
    with connect_embedded(f"sqlite:///{tmp_path}/configdb.sqlite") as client:
        component = client.create_component("admin/5", ["astute", "globals", "bookkeeping"])
        client.create_environment(5, [component.id], ["nodes"])
        yield OverrideStorage.open(client, 5)


def build_change(revision: int = 1, **fields: Any) -> Change:
    return Change(**{"revision": revision, "action": "set", "author": "ann", "time": NOW, **fields})


def build_block(source: str, key: str, value: object = 1) -> BlockChange:
    return BlockChange(source, (), "overrides", key, "", compute_digest(value))


def record(storage: OverrideStorage, count: int = 1, **fields: Any) -> None:
    for _ in range(count):
        document, etag = storage.read_rules_document()
        rule_set = storage.parse_rules(document)
        assert storage.write_rules(rule_set.apply(build_change(rule_set.revision + 1, **fields)), document, etag)


def list_changes(storage: OverrideStorage) -> list[Change]:
    return list(storage.iter_changes(storage.read_rules()))


def list_revisions(storage: OverrideStorage) -> list[int]:
    return [change.revision for change in list_changes(storage)]


def locate_archive(storage: OverrideStorage) -> DocumentAddress:
    definitions = storage.client.get_definitions(require_environment(storage.client, 5), include_history=True)
    return DocumentAddress(5, (), HISTORY_DATA_SOURCE, definitions[HISTORY_DATA_SOURCE].id)


def test_old_changes_are_archived_in_batches_until_they_are_too_old(storage: OverrideStorage) -> None:
    record(storage, 10)
    assert [change.revision for change in storage.read_rules().history] == [9, 10]
    assert list_revisions(storage) == [10, 9, 8, 7, 6, 5, 4, 3]
    assert len(list(iter_version_contents(storage.client, locate_archive(storage), "values"))) == 1


def test_size_of_the_archive_is_limited(storage: OverrideStorage, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archive, "_MAX_CHARS", 1)
    record(storage, 5)
    assert list_revisions(storage) == [5, 4, 3]


def test_archive_has_everything_but_the_values(storage: OverrideStorage) -> None:
    old, new = build_rule("a.b", "CANARY-old"), build_rule("a.b", "CANARY-new", reason="faster")
    record(storage, reason="ticket", added=(new,), removed=(old, build_rule("c")), blocks=(build_block("astute", "d"),))
    record(storage, 2)
    change = list_changes(storage)[-1]
    assert isinstance(change, ArchivedChange)
    assert (change.author, change.time, change.reason) == ("ann", NOW, "ticket")
    assert change.keys == [("a", "b"), ("c",), ("d",)]
    assert [(rule.action, rule.reason) for rule in change.rules] == [("set", "faster"), ("unset", None)]
    assert (change.added, change.removed) == ((), ())


def test_archive_is_not_a_data_source(storage: OverrideStorage) -> None:
    record(storage, 3)
    assert OverrideStorage.open(storage.client, 5).definitions == storage.definitions
    assert HISTORY_DATA_SOURCE not in find_adoptable_definitions(storage.client, 5, ())


def test_crash_between_the_two_writes_loses_and_repeats_nothing(storage: OverrideStorage) -> None:
    def crash(*_: object, **__: object) -> None:
        raise Crash

    record(storage, 4)
    with pytest.MonkeyPatch.context() as patch, pytest.raises(Crash):  # noqa: PT012
        patch.setattr(storage.client, "put_overrides", crash)
        record(storage, author="lost")
    assert list_revisions(storage) == [4, 3, 2, 1]
    record(storage, 3)
    assert [(change.revision, change.author) for change in list_changes(storage)] == [
        (revision, "ann") for revision in range(7, 0, -1)
    ]


def test_failure_to_archive_neither_stops_nor_loses_a_change(storage: OverrideStorage) -> None:
    def fail(*_: object, **__: object) -> None:
        raise UnavailableError("the disk is full")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(storage.client, "put_values", fail)
        record(storage, 4)
    record(storage)
    assert (list_revisions(storage), len(storage.read_rules().history)) == ([5, 4, 3, 2, 1], 2)


def test_slow_master_does_not_replace_newer_batches(storage: OverrideStorage) -> None:
    record(storage, 2)
    document, etag = storage.read_rules_document()
    record(storage, 5)
    assert not storage.write_rules(RuleSet.from_document(document).apply(build_change(3, author="bob")), document, etag)
    assert list_revisions(storage) == [7, 6, 5, 4, 3, 2, 1]


def test_batch_that_was_not_stored_does_not_become_valid(storage: OverrideStorage) -> None:
    record(storage, 2)
    assert storage.archive.add(storage.read_rules().apply(build_change(3)), lambda: False).archived_revision == 0


def test_new_rules_do_not_inherit_the_archive(storage: OverrideStorage) -> None:
    """The rules were replaced after damage, or belong to a new environment that has the ID of a deleted one."""
    record(storage, 7, author="old")
    storage.client.put_overrides(5, (), storage.definitions["bookkeeping"], {})
    for count in (1, 2, 3):
        record(storage)
        assert [change.author for change in list_changes(storage)] == ["ann"] * count
    assert {change.author for change in storage.archive.iter_changes()} == {"ann"}


def test_history_of_an_earlier_release_is_archived(storage: OverrideStorage) -> None:
    document = RuleSet(71, (), (build_change(70), build_change(71)), ()).to_document() | {"version": 3}
    del document["archived_revision"]
    storage.client.put_overrides(5, (), storage.definitions["bookkeeping"], document)
    record(storage, 2)
    assert list_revisions(storage) == [73, 72, 71, 70]


@pytest.mark.parametrize("damage", [None, {}, {"packed": "e30="}])
def test_damaged_batch_is_skipped(storage: OverrideStorage, damage: Any) -> None:
    record(storage, 5)
    definition = locate_archive(storage).definition
    storage.client.put_values(5, (), definition, storage.client.get_values(5, (), definition) | {"3": damage})
    assert list_revisions(storage) == [5, 4, 2, 1]


def test_last_change_is_found_only_if_it_wrote_the_current_value(storage: OverrideStorage) -> None:
    first, second = build_block("astute", "a"), build_block("astute", "b")
    record(storage, blocks=(first, second))
    record(storage, blocks=(build_block("astute", "b", 2),))
    record(storage, 3)
    found = storage.find_last_changes(storage.read_rules(), {first.id: 1, second.id: 1})
    assert {block_id: change.revision for block_id, change in found.items()} == {first.id: 1}


def test_recent_changes_are_found_without_the_archive(
    storage: OverrideStorage, monkeypatch: pytest.MonkeyPatch
) -> None:
    block = build_block("astute", "a")
    record(storage, 3, blocks=(block,))
    monkeypatch.delattr(HistoryArchive, "iter_changes")
    assert storage.find_last_changes(storage.read_rules(), {block.id: 1})[block.id].revision == 3
    assert not storage.find_last_changes(storage.read_rules(), {})


@pytest.mark.parametrize("has_lost_rules", [False, True])
@pytest.mark.parametrize(("sources", "kept_keys"), [({"globals"}, [("kept",)]), ({"astute", "globals"}, [])])
def test_purge_erases_keys_and_reasons(
    storage: OverrideStorage, sources: set[str], kept_keys: list[object], *, has_lost_rules: bool
) -> None:
    record(storage, reason="CANARY", added=(build_rule("CANARY", data_source="globals", reason="CANARY"),))
    record(storage, reason="CANARY", blocks=(build_block("globals", "CANARY"),))
    record(storage, blocks=(build_block("globals", "CANARY"), build_block("astute", "kept")))
    record(storage, 2)
    if has_lost_rules:
        storage.client.put_overrides(5, (), storage.definitions["bookkeeping"], {})
    purge_rules(storage, sources, NOW)
    changes = list(storage.archive.iter_changes())
    assert ([key for change in changes for key in change.keys], "CANARY" in repr(changes)) == (kept_keys, False)
    assert len(list(iter_version_contents(storage.client, locate_archive(storage), "values"))) == 1


def test_purge_erases_old_versions_even_if_no_change_is_affected(storage: OverrideStorage) -> None:
    record(storage, 5)
    storage.archive.purge(lambda changes: changes)
    assert len(list(iter_version_contents(storage.client, locate_archive(storage), "values"))) == 1


@pytest.mark.parametrize("is_archived", [False, True])
def test_keys_that_are_secrets_are_masked(*, is_archived: bool) -> None:
    change = build_change(added=(build_rule("users.CANARY-1", 1),), blocks=(build_block("astute", "CANARY-1"),))
    change = ArchivedChange.from_change(change) if is_archived else change
    assert "CANARY" not in repr(ChangeEntry.from_change(5, change, Masker(b"").with_secrets(values=["CANARY-1"])))


@pytest.mark.parametrize(
    ("changed_key", "key", "expected"),
    [
        ("rabbit", "rabbit.user", True),
        ("rabbit.user", "rabbit", True),
        ("rabbit.user", "rabbit.password", False),
        ("rabbitmq", "rabbit", False),
        ('a."b.c"', "a.b", False),
        ("configuration", "nova.conf:DEFAULT/debug", True),
        ("nova.conf:DEFAULT/debug.ensure", "nova.conf:DEFAULT/debug", True),
        ("nova.conf:DEFAULT/verbose", "nova.conf:DEFAULT/debug", False),
    ],
)
def test_change_concerns_overlapping_keys(changed_key: str, key: str, *, expected: bool) -> None:
    change = build_change(added=(build_rule(changed_key, 1),))
    variants = (change, replace(change, added=(), removed=change.added), ArchivedChange.from_change(change))
    described = [add_key_changes(variant, Masker(b""), ()).key_changes for variant in variants]
    assert [item.concerns(parse_key(key)) for (item,) in described] == [expected] * 3


def test_accepted_conditional_write_is_not_read_back(storage: OverrideStorage, monkeypatch: pytest.MonkeyPatch) -> None:
    document, etag = storage.read_rules_document()
    monkeypatch.delattr(OverrideStorage, "read_rules_document")
    assert storage.write_rules(NO_RULES.apply(build_change()), document, etag)

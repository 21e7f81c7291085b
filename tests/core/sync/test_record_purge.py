"""A purge erases the secrets in the records, and keeps what it takes to undo the overrides."""

from typing import Any

import pytest

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera.writer import OriginalText
from configdb_sync.core.overrides.model.rule_set import DamagedRulesError
from configdb_sync.core.sync.cleanup.purged_secrets import erase_secrets, purge_records
from configdb_sync.infrastructure.store.records import OverriddenKey, Record
from tests.core.overrides.builders import build_rule
from tests.core.sync.master import ENV, Master


def dump_record(master: Master, data_source: str) -> str:
    return repr(vars(master.records.load("1")[data_source]))


@pytest.mark.parametrize(
    ("key", "value"), [("glance.workers", 2), ("glance.user_password", "CANARY-new"), ("admin_password", "CANARY-new")]
)
def test_purged_record_has_no_secret(master: Master, key: str, value: Any) -> None:
    master.rewrite("globals", db_password="CANARY-before")
    master.sync()
    master.edit("globals", "CANARY-before", "CANARY-after")
    master.set_rules(build_rule(key, value, data_source="globals"))
    master.sync()
    assert "CANARY" in dump_record(master, "globals")
    purge_records(master.storage, master.database, ["globals"])
    assert "CANARY" not in dump_record(master, "globals")


def test_overrides_are_undone_after_a_purge(master: Master) -> None:
    master.sync()
    values = master.read("globals")
    master.set_overrides("globals", {"glance": values["glance"] | {"rates": []}, "admin_password": "CANARY-new"})
    master.sync()
    purge_records(master.storage, master.database, ["globals"])
    master.set_overrides("globals", {})
    assert master.sync().problems == ()
    assert master.read("globals") == values
    assert "CANARY" not in dump_record(master, "globals")


def test_key_that_is_a_secret_is_erased() -> None:
    state = OverriddenKey({"password": "CANARY-old", "CANARY-old": 1}, ({"password": "CANARY-old", "CANARY-old": 2},))
    assert erase_secrets(Record("", (), {"users": state}), Masker(key=b"test")).overridden == {}


def test_original_text_with_a_secret_in_a_comment_is_erased() -> None:
    original_texts = {"debug": OriginalText("debug: false  # CANARY-old", ())}
    record = Record("", (), {"debug": OverriddenKey(False, (True,))}, original_texts)
    masker = Masker(key=b"test").with_secrets_in([{"password": "CANARY-old"}])
    assert erase_secrets(record, masker).original_texts == {}


def test_damaged_rules_stop_a_purge_of_some_data_sources(master: Master) -> None:
    master.sync()
    master.client.put_overrides(ENV, (), master.storage.definitions["bookkeeping"], {"rules": "damaged"})
    with pytest.raises(DamagedRulesError):
        purge_records(master.storage, master.database, ["globals"])

"""A purge keeps what it takes to revert the overrides, and erases the other values in the sync records."""

from datetime import UTC, datetime
from typing import Any
from unittest.mock import Mock

import pytest

from configdb_sync.basics.common.masking import Masker
from configdb_sync.core.overrides.store.purge import purge_rules
from configdb_sync.core.sync.cleanup.purged_records import purge_records
from configdb_sync.core.sync.read.active_rules import RunRules
from configdb_sync.errors import StateError
from configdb_sync.infrastructure.store.records import EMPTY_RECORD
from tests.core.overrides.builders import build_rule
from tests.core.sync.master import Master


def dump_record(master: Master) -> str:
    return repr(vars(master.records.load("1")["globals"]))


def purge(master: Master, *, is_environment_deleted: bool = False) -> None:
    purge_records(master.storage, master.database, ["globals"], is_environment_deleted=is_environment_deleted)


def test_value_before_an_edit_is_kept_while_the_node_exists(master: Master) -> None:
    master.rewrite("globals", db_password="CANARY-before")
    master.sync()
    master.edit("globals", "CANARY-before", "CANARY-after")
    master.sync()
    purge(master)
    assert "CANARY" in dump_record(master)
    purge(master, is_environment_deleted=True)
    assert "CANARY" not in dump_record(master)


@pytest.mark.parametrize(
    ("key", "value"), [("glance.workers", 2), ("glance.user_password", "CANARY-new"), ("admin_password", "CANARY-new")]
)
def test_override_is_reverted_and_then_erased(master: Master, key: str, value: Any) -> None:
    master.sync()
    values = master.read("globals")
    master.set_rules(build_rule(key, value, data_source="globals"))
    master.sync()
    purge(master)
    assert master.records.load("1")["globals"].overridden
    master.set_rules()
    assert master.sync().problems == ()
    assert master.read("globals") == values
    assert "CANARY" not in dump_record(master)


def test_overrides_of_a_deleted_environment_are_erased(master: Master) -> None:
    master.sync()
    master.set_rules(build_rule("glance.user_password", "CANARY-new", data_source="globals"))
    master.sync()
    purge(master, is_environment_deleted=True)
    assert "CANARY" not in dump_record(master)


def test_purge_stops_while_only_configdb_has_a_base_value(master: Master) -> None:
    master.sync()
    master.set_rules(build_rule("glance.user_password", "CANARY-new", data_source="globals"))
    master.sync()
    master.records.save("1", {"globals": EMPTY_RECORD})
    with pytest.raises(StateError):
        purge(master)
    master.sync()
    purge(master)


def test_secret_of_a_purged_rule_counts_as_ended(master: Master) -> None:
    """A sync then asks Nailgun before it restores the old password, which Fuel may have replaced."""
    master.sync()
    master.set_rules(build_rule("nova.db_password", "CANARY-new"))
    now = datetime.now(UTC)
    purge_rules(master.storage, set(master.storage.data_sources), now)
    rules = RunRules(master.storage, Masker(b"key"), {}, now, Mock())
    assert rules.has_secret_rule_ended(("nova", "db_password"), "CANARY-new")

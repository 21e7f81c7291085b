"""A state written by the version before rules keeps all its overrides (U32).

The first frozen state has both databases and the nodes after the user olga ran these commands of that version::

    sync
    override --node 1 --set nova.port=2 --reason "ticket 4711"
    override --node 2 --set verbose=true --until 2030-01-01T00:00Z
    override --all-nodes --set rabbit.heartbeat=30
    overrides apply --file tuning.yaml     # workers=8 on node 2
    sync
    sync                                   # after Fuel changed both passwords from "old" to "new"
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.common.jsonvalues import (
    compress_json,
    hash_value,
)
from configdb_sync.common.names import RECORDS_DATA_SOURCE
from configdb_sync.configdb import changes
from configdb_sync.store.schema import OVERRIDE_NOTES
from tests.formats.frozen import GENERATIONS_DIRECTORY, attach_nodes, thaw
from tests.overrides.test_adoption import crash_at, list_raw_override_keys, list_rules
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine, snapshot_contents

OLD_STATE = GENERATIONS_DIRECTORY / "1"
RULES = {
    ("all nodes", "rabbit.heartbeat"): 30,
    ("node 1", "nova.port"): 2,
    ("node 2", "verbose"): True,
    ("node 2", "workers"): 8,
}


@pytest.fixture
def old_cloud(cli: CommandLine, tmp_path: Path) -> Iterator[Cloud]:
    nodes = attach_nodes(OLD_STATE, thaw(OLD_STATE / "state", cli.state), tmp_path / "nodes")
    with closing(Cloud(nodes, cli, dict(DEFAULT_SETTINGS))) as cloud:
        yield cloud


def read_records(cloud: Cloud) -> dict[str, Any]:
    with cloud.env.session.open_client() as client:
        return client.get_values(5, (), changes.resolve_address(client, 5, (), RECORDS_DATA_SOURCE).definition)


def test_overrides_of_the_earlier_version_stay_in_effect_as_raw_overrides(old_cloud: Cloud) -> None:
    files = snapshot_contents(old_cloud.root)
    old_cloud.sync()
    assert snapshot_contents(old_cloud.root) == files
    assert sorted(list_raw_override_keys(old_cloud)) == ["nova", "rabbit", "rabbit", "verbose", "workers"]
    assert not list_rules(old_cloud)


def test_commands_warn_until_adoption(old_cloud: Cloud) -> None:
    def list_whether_each_command_warns() -> list[bool]:
        results = [old_cloud.cli(*command.split()) for command in ("plan", "sync", "sync -f json", "override list")]
        return ["earlier version" in result.out + result.err for result in results]

    assert all(list_whether_each_command_warns())
    assert old_cloud.cli("override", "adopt", "--yes").code == 0
    assert not any(list_whether_each_command_warns())
    assert not read_records(old_cloud).keys() & {"notes", "orders"}


@pytest.mark.parametrize("sync_first", [False, True])
def test_adoption_creates_rules_only_for_the_keys_that_the_user_overrode(old_cloud: Cloud, sync_first: bool) -> None:
    if sync_first:
        old_cloud.sync()
    change = old_cloud.env.overrides.adopt().rules.change
    assert change is not None
    assert list_rules(old_cloud) == RULES
    assert list_raw_override_keys(old_cloud) == []
    rules = {rule.key[0]: rule for rule in change.added}
    assert (rules["nova"].author, rules["nova"].reason) == ("olga", "ticket 4711")
    assert rules["verbose"].expires_at == datetime(2030, 1, 1, tzinfo=UTC)
    assert rules["workers"].manager == "tuning"

    old_cloud.add_node(3, rabbit={"password": "new", "heartbeat": 60})
    old_cloud.sync()
    assert old_cloud.read(1)["nova"] == {"db_password": "new", "port": 2}
    assert old_cloud.read_key("rabbit", (1, 2, 3)) == [{"password": "new", "heartbeat": 30}] * 3
    assert old_cloud.read(2)["verbose"] is True
    old_cloud.clock.advance(5 * 365 * 86400)
    old_cloud.sync()
    assert old_cloud.read(2)["verbose"] is False


def test_adopting_in_several_steps_gives_the_same_rules(old_cloud: Cloud) -> None:
    assert [address.key for address in old_cloud.env.overrides.adopt(node=1).skipped] == ["rabbit"]
    old_cloud.env.overrides.adopt("workers")
    assert [note["key"] for note in read_records(old_cloud)["notes"]] == [["verbose"]]
    old_cloud.env.overrides.adopt()
    assert list_rules(old_cloud) == RULES


@pytest.mark.parametrize("step", ["rules-written", "render-announced", "render-written"])
def test_interrupted_adoption_can_be_repeated(old_cloud: Cloud, step: str) -> None:
    with crash_at(step):
        old_cloud.env.overrides.adopt()
    old_cloud.sync()
    old_cloud.env.overrides.adopt()
    assert list_rules(old_cloud) == RULES
    assert list_raw_override_keys(old_cloud) == []
    assert old_cloud.env.overrides.check_upgrade() == ()


def test_note_does_not_apply_to_a_value_that_was_changed_since(old_cloud: Cloud) -> None:
    old_cloud.put_overrides(2, "astute", {"verbose": "very"})
    (status,) = old_cloud.env.overrides.adopt("verbose").rules.statuses
    assert (status.value, status.to_record().expires_at) == ("very", None)


def test_undone_adoption_can_be_repeated_without_the_notes(old_cloud: Cloud) -> None:
    documents = [old_cloud.read_overrides(node_id) for node_id in (1, 2)]
    first_change = old_cloud.env.overrides.adopt().rules.change
    assert first_change is not None
    assert old_cloud.cli("history", "undo", first_change.revision).code == 0
    assert [old_cloud.read_overrides(node_id) for node_id in (1, 2)] == documents
    second_change = old_cloud.env.overrides.adopt().rules.change
    assert second_change is not None
    assert second_change.added == first_change.added


@pytest.mark.parametrize("server", ["tuning-box"])
def test_local_note_on_a_list_item_becomes_a_rule_for_the_whole_list(cloud: Cloud) -> None:
    cloud.put_overrides(1, "astute", {"nova": {"db_password": "stale", "port": 1, "hosts": ["a", "b"]}})
    note = {"place": "/nodes/1/", "data_source": "astute", "key": ["nova", "hosts", "1"], "digest": hash_value("b")}
    note |= {"author": "olga", "time": "2026-01-01T00:00:00+00:00", "until": "2030-01-01T00:00:00+00:00"}
    session = cloud.env.session
    with session.open_client() as client, closing(session.open_database()) as database:
        row = {"server": client.base_url, "environment": 5, "body": compress_json({"notes": [note]})}
        database.write(lambda connection: connection.execute(OVERRIDE_NOTES.insert(), row))
    assert [warning.kind for warning in cloud.sync().warnings] == ["legacy"]
    (status,) = cloud.env.overrides.adopt().rules.statuses
    assert (status.key, status.value, status.to_record().expires_at) == (
        ("nova", "hosts"),
        ["a", "b"],
        datetime(2030, 1, 1, tzinfo=UTC),
    )
    assert not cloud.sync().warnings

"""The stored counts are trusted only while every write to ConfigDB is accounted for."""

from collections.abc import Iterator
from contextlib import closing
from datetime import timedelta
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from configdb_sync.core.overrides.tracking.count_validity import CountValidity
from configdb_sync.core.overrides.tracking.states import KeyState
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine


@pytest.fixture
def cloud(tmp_path: Path, cli: CommandLine) -> Iterator[Cloud]:
    with closing(Cloud(tmp_path / "trees", cli, dict(DEFAULT_SETTINGS))) as cloud:
        cloud.add_node(1)
        cloud.sync()
        yield cloud


@pytest.fixture
def stamp(cloud: Cloud) -> Iterator[CountValidity]:
    session = cloud.env.session
    with session.open_client() as client, closing(session.open_database()) as database:
        yield CountValidity(TrackedNodeStore(database, cloud.environment_id), client)


def test_counts_hold_until_a_rule_expires(cloud: Cloud, stamp: CountValidity) -> None:
    now = cloud.clock.now()
    cloud.env.overrides.set("workers", 9, node=1, duration="1h")
    assert (stamp.is_current(now), stamp.is_current(now + timedelta(hours=2))) == (True, False)


def test_own_write_does_not_vouch_for_that_of_another_tool(cloud: Cloud, stamp: CountValidity) -> None:
    cloud.put_overrides(1, "astute", {"debug": True})
    cloud.env.overrides.set("workers", 9, node=1)
    assert not stamp.is_current(cloud.clock.now())


def test_stamp_that_is_behind_is_discarded(cloud: Cloud, stamp: CountValidity) -> None:
    cloud.put_overrides(1, "astute", {"debug": True})
    stamp.discard_if_behind()
    assert stamp.store.load_validity_marker() is None


def test_recount_does_not_overwrite_what_a_sync_has_stored_meanwhile(cloud: Cloud, stamp: CountValidity) -> None:
    cloud.put_overrides(1, "astute", {"debug": True})
    cloud.env.overrides.set("workers", 9, node=1)
    list_key_states = OverrideView.list_key_states

    def list_and_then_sync(view: OverrideView, **options: Any) -> list[KeyState]:
        states = list_key_states(view, **options)
        cloud.sync()
        return states

    with mock.patch.object(OverrideView, "list_key_states", list_and_then_sync):
        (environment,) = cloud.cli("status", "-f", "json").json["environments"]
    assert (environment["overridden_keys"]["pending"], stamp.store.count_keys().pending) == (2, 0)

"""``status`` reads the nodes' documents only if its stored counts may be wrong, and is right either way."""

from collections.abc import Callable
from unittest import mock

import pytest

from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.overrides.tracking.recorders import SyncTracker
from configdb_sync.errors import ConfigDBSyncError
from tests.support.cloud import Cloud
from tests.support.overview import assert_overview_is_sum_of_nodes

pytestmark = pytest.mark.slow


def assert_status_reads_no_node(cloud: Cloud) -> None:
    cloud.command_line.requests.clear()
    assert cloud.cli("status").code == 0
    # tuning-box has no revisions, so there only the counts can be checked.
    assert cloud.is_tuning_box or not any("/nodes/" in request.path for request in cloud.command_line.requests)


@pytest.mark.sample("sqlite")
def test_own_commands_keep_the_counts_current(cloud: Cloud) -> None:
    steps: list[Callable[[], object]] = [
        lambda: cloud.env.overrides.set("workers", 7, all_nodes=True, duration="1h"),
        lambda: cloud.sync(node=1),
        lambda: cloud.sync(stage=Stage.PRE),
        lambda: cloud.cli("override", "set", "nova.port=7", "--node", 2, "--sync"),
        lambda: cloud.cli("watch"),
        lambda: cloud.env.config.override({"workers": 9}, node=1),
        lambda: cloud.env.overrides.unset("nova.port", node=2),
        cloud.sync,
    ]
    for step in steps:
        step()
        assert_status_reads_no_node(cloud)
        assert_overview_is_sum_of_nodes(cloud)


def sync_without_tracking(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 8, node=2)
    with mock.patch.object(SyncTracker, "record", side_effect=ConfigDBSyncError("not stored")):
        cloud.sync()


UNSEEN_CHANGES: dict[str, Callable[[Cloud], object]] = {
    "another tool": lambda cloud: cloud.call_api("PUT", 2, "overrides", {"nova": {"port": 3}}),
    "another master": lambda cloud: cloud.add_master().env.overrides.set("nova.port", 3, node=2),
    "expiry": lambda cloud: cloud.clock.advance(3600),
    "killed sync": sync_without_tracking,
}


@pytest.mark.sample("sqlite-another tool", "sqlite-expiry", "postgresql-another master")
@pytest.mark.parametrize("change", UNSEEN_CHANGES)
def test_other_changes_show_at_once_and_are_read_only_once(cloud: Cloud, change: str) -> None:
    cloud.env.overrides.set("workers", 7, node=2, duration="1h")
    cloud.sync()
    UNSEEN_CHANGES[change](cloud)
    cloud.cli("override", "set", "workers=5", "--node", 1, "--sync")  # This must not vouch for node 2.
    assert_overview_is_sum_of_nodes(cloud)
    assert_status_reads_no_node(cloud)
    assert_overview_is_sum_of_nodes(cloud)


@pytest.mark.sample("sqlite")
def test_override_that_needs_no_sync_is_counted(cloud: Cloud) -> None:
    cloud.env.overrides.set("nova", {"port": 7, "db_password": "new"}, all_nodes=True)
    cloud.sync()
    cloud.env.overrides.set("nova.port", 7, node=2)
    assert_overview_is_sum_of_nodes(cloud)

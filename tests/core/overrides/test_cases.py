"""An override changes only what it names. Concurrent changes are in ``test_races.py``."""

from datetime import timedelta

import pytest

from configdb_sync.api import REMOVE
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.errors import SettingsError
from tests.support.cloud import Cloud

MINUTE = 60
DAY = timedelta(days=1).total_seconds()


def list_states(cloud: Cloud, node_id: int = 1) -> list[State]:
    return [status.nodes[str(node_id)].state for status in cloud.env.overrides.list()]


@pytest.mark.sample("sqlite-*", "postgresql-unset", "tuning-box-expiry")
@pytest.mark.slow
@pytest.mark.parametrize("removal", ["unset", "expiry"])
def test_other_keys_of_an_overridden_block_still_get_fuels_changes(cloud: Cloud, removal: str) -> None:
    cloud.env.overrides.set("nova.port", 2, node=1, duration="1m" if removal == "expiry" else None)
    cloud.sync()
    original = cloud.rewrite(1, nova={"db_password": "new", "port": 1, "added": True})
    cloud.sync()
    assert cloud.read(1)["nova"] == {"db_password": "new", "port": 2, "added": True}
    assert cloud.read(1) == cloud.read_effective(1)
    assert cloud.path(2).read_bytes() == cloud.read_original(2)

    if removal == "unset":
        cloud.env.overrides.unset("nova.port", node=1)
    cloud.clock.advance(MINUTE)
    cloud.sync()
    assert cloud.path(1).read_bytes() == original
    assert cloud.read_overrides(1) == {}


@pytest.mark.slow
def test_rule_for_all_nodes_can_be_changed_and_removed(cloud: Cloud) -> None:
    for workers in (4, 5):
        cloud.env.overrides.set("workers", workers, all_nodes=True)
        assert cloud.read_effective(2)["workers"] == workers
        cloud.sync()
        assert cloud.read_key("workers") == [workers, workers]
    cloud.env.overrides.unset("workers", all_nodes=True)
    cloud.sync()
    assert cloud.read_key("workers") == [2, 2]


@pytest.mark.slow
@pytest.mark.sample("sqlite")
def test_temporary_rule_wins_over_a_permanent_one_until_it_expires(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=1)
    cloud.sync()
    cloud.env.overrides.set("workers", 8, node=1, duration="1m")
    cloud.sync()
    assert cloud.read_key("workers") == [8, 2]
    assert list_states(cloud) == [State.SHADOWED, State.SYNCED]
    cloud.sync()  # An idle run stores fingerprints, which must not hide the expiry.
    cloud.clock.advance(MINUTE)
    cloud.sync()
    assert cloud.read_key("workers") == [4, 2]


@pytest.mark.sample("sqlite")
@pytest.mark.slow
def test_permanent_rule_on_a_nested_key_stays_when_a_rule_on_its_parent_expires(cloud: Cloud) -> None:
    cloud.env.overrides.set("nova", {"db_password": "temporary", "port": 5}, node=1, duration="1m")
    cloud.sync()
    cloud.env.overrides.set("nova.port", 9, node=1)
    cloud.sync()
    assert cloud.read(1)["nova"] == {"db_password": "temporary", "port": 9}
    cloud.clock.advance(MINUTE)
    cloud.sync()
    assert cloud.read(1)["nova"] == {"db_password": "old", "port": 9}


@pytest.mark.slow
def test_new_node_gets_its_roles_rules_in_its_first_deployment(cloud: Cloud) -> None:
    cloud.env.overrides.set_many({"workers": 4, "added": True}, role="compute", new_key=True)
    cloud.sync()
    cloud.add_node(3, "compute")
    cloud.sync(stage=Stage.PRE)
    assert cloud.read_key("workers", (1, 2, 3)) == [2, 4, 4]

    cloud.write(3, "globals", {"workers": 16})
    cloud.sync(stage=Stage.MAIN)
    assert cloud.read(3)["workers"] == 4
    assert cloud.read(3, "globals") == {"workers": 4}
    assert cloud.read(3, "override/node") == {"added": True}
    assert list_states(cloud, 3) == [State.SYNCED, State.SYNCED]


@pytest.mark.sample("sqlite")
@pytest.mark.slow
def test_rule_without_a_scope_is_rejected(cloud: Cloud) -> None:
    with pytest.raises(SettingsError, match="scope"):
        cloud.env.overrides.set("workers", 4)
    assert cloud.cli("override", "set", "workers=4").code == ExitCode.USAGE
    assert not cloud.env.overrides.list()
    assert cloud.read_overrides(None) == {}


@pytest.mark.sample("sqlite")
@pytest.mark.slow
def test_rule_changes_every_file_that_a_merging_lookup_reads(cloud: Cloud) -> None:
    for source in ("globals", "astute"):
        cloud.rewrite(1, source, net={"ips": ["a"], "gw": "g"})
    cloud.sync()
    for key, value in (("net.ips", ["b"]), ("net.gw", REMOVE)):
        cloud.env.overrides.set(key, value, node=1)
        cloud.sync()
    assert cloud.read(1, "globals")["net"] == cloud.read(1, "astute")["net"] == {"ips": ["b"]}


@pytest.mark.sample("sqlite")
@pytest.mark.slow
def test_first_rule_in_override_node_is_pending_then_synced(cloud: Cloud) -> None:
    (status,) = cloud.env.overrides.set("workers", 4, node=1, data_source="override/node").statuses
    assert status.has_effect
    assert list_states(cloud) == [State.PENDING]
    cloud.sync()
    assert list_states(cloud) == [State.SYNCED]
    assert cloud.read(1, "override/node") == {"workers": 4}


@pytest.mark.sample("sqlite", "tuning-box")
@pytest.mark.slow
def test_nested_key_in_override_node_is_written_with_the_rest_of_fuels_current_block(cloud: Cloud) -> None:
    cloud.rewrite(1, syslog={"server": "a", "port": 514})
    cloud.sync()
    cloud.env.overrides.set("syslog.port", 515, node=1, data_source="override/node")
    cloud.sync()
    assert cloud.read(1, "override/node") == {"syslog": {"server": "a", "port": 515}}

    cloud.rewrite(1, syslog={"server": "b", "port": 514})
    cloud.sync()
    assert cloud.read(1, "override/node") == {"syslog": {"server": "b", "port": 515}}

    cloud.env.overrides.unset("syslog.port", node=1)
    cloud.sync()
    assert not cloud.path(1, "override/node").exists()


@pytest.mark.sample("sqlite")
@pytest.mark.slow
def test_rule_applies_again_after_a_clock_that_was_past_its_expiry_is_corrected(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=1, duration="7d")
    cloud.sync()
    cloud.clock.advance(31 * DAY)
    cloud.env.overrides.set("workers", 3, node=2)
    cloud.sync()
    assert cloud.read_key("workers") == [2, 3]
    cloud.clock.advance(-31 * DAY)
    cloud.sync()
    assert cloud.read_key("workers") == [4, 3]


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite"])
@pytest.mark.parametrize("value", [2, REMOVE, 1], ids=["changed", "removed", "same"])
def test_block_from_fuel_replaces_the_copy_that_a_rule_created(cloud: Cloud, value: object) -> None:
    """Fuel's new block shares most leaves with the copy, but they are not ours to remove."""
    cloud.rewrite(1, "globals", debug=False)
    cloud.sync()
    cloud.env.overrides.set("nova.port", value, node=1, data_source="globals", new_key=True)
    cloud.sync()
    original = cloud.rewrite(1, "globals", nova={"db_password": "old", "port": 1, "added": True})
    cloud.sync()
    assert cloud.read(1, "globals")["nova"]["db_password"] == "old"

    cloud.env.overrides.unset("nova.port", node=1)
    cloud.sync()
    assert cloud.path(1, "globals").read_bytes() == original

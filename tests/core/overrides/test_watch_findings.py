"""What the watch reports and counts about rules and raw overrides."""

import pytest

from tests.core.overrides.commands import run_watch
from tests.support.cloud import Cloud

pytestmark = pytest.mark.slow

sqlite_only = pytest.mark.parametrize("server", ["sqlite"])
WITHOUT_EFFECT = "override-without-effect"


def list_findings(cloud: Cloud, *arguments: str) -> list[tuple[str, str, str]]:
    """Return the kind, the node or level, and the key of each finding that is about a key."""
    findings = run_watch(cloud, *arguments)["findings"]
    return [(item["kind"], item["node"] or item["level"], item["key"]) for item in findings if item["key"]]


def test_watch_counts_rules_and_raw_overrides_but_not_rendered_blocks(cloud: Cloud) -> None:
    cloud.put_overrides(2, "astute", {"extra": 1})
    cloud.env.overrides.set("workers", 4, all_nodes=True, duration="1h")
    cloud.sync()
    result = run_watch(cloud)
    assert (result["overrides"], result["expiring"], result["findings"]) == (2, 1, [])
    cloud.clock.sleep(3600)
    result = run_watch(cloud)
    assert (result["overrides"], result["expiring"]) == (1, 0)


@sqlite_only
def test_expired_rule_is_reported_until_every_node_is_synced(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, all_nodes=True, duration="1h")
    cloud.sync()
    cloud.clock.sleep(3600)
    expected = [("override-expired", "all nodes", "workers")]
    assert list_findings(cloud) == expected
    cloud.sync(node="1")
    assert list_findings(cloud, "--last") == expected
    cloud.sync()
    assert list_findings(cloud, "--last") == list_findings(cloud) == []


@sqlite_only
@pytest.mark.parametrize("is_synced", [False, True])
@pytest.mark.parametrize(
    ("key", "value", "leaf"), [("workers", 4, "workers"), ("nova", {"port": 4}, "nova.port"), ("extra", 4, "extra")]
)
def test_expired_value_is_pending_while_configdb_serves_it(
    cloud: Cloud, key: str, value: object, leaf: str, *, is_synced: bool
) -> None:
    cloud.env.overrides.set(key, value, all_nodes=True, duration="1h", new_key=key == "extra")
    if is_synced:
        cloud.sync()
    cloud.clock.sleep(3600)
    assert cloud.env.lookup(leaf, node=2).value == 4
    assert ("override-expired", "all nodes", leaf) in list_findings(cloud)
    assert "pending" in cloud.cli("override", "list").out
    cloud.cli("watch", "--apply")
    assert list_findings(cloud) == []
    assert "pending" not in cloud.cli("override", "list").out
    assert cloud.cli("lookup", leaf, "--node", 2).out.strip() != "4"


@sqlite_only
def test_blocked_rule_and_outdated_value_are_still_reported_after_a_sync_or_a_read_error(cloud: Cloud) -> None:
    cloud.env.overrides.set("nova.port", 2, all_nodes=True)
    cloud.rewrite(2, nova="text", servers=["a"])
    cloud.sync()
    cloud.put_overrides(2, "astute", {"servers": ["mine"]})
    cloud.sync()
    cloud.rewrite(2, nova="text", servers=["a", "b"])
    cloud.sync()
    held_back_finding = ("value-held-back", "2", "servers")
    expected = [(WITHOUT_EFFECT, "all nodes", "nova.port"), held_back_finding]
    assert list_findings(cloud) == expected
    cloud.sync()
    cloud.sync()
    assert list_findings(cloud, "--last") == list_findings(cloud) == expected
    cloud.path(2).write_text("- broken\n")
    assert list_findings(cloud) == expected
    cloud.env.overrides.unset("nova.port", all_nodes=True)
    assert list_findings(cloud) == [held_back_finding]


@sqlite_only
def test_environment_level_raw_override_is_reported_only_if_it_reaches_no_node(cloud: Cloud) -> None:
    cloud.add_node(3)
    for node_id in (1, 2, 3):
        cloud.write(node_id, "globals", {"workers": 2})
    cloud.rewrite(1, "globals", extra=0)
    cloud.put_overrides(None, "astute", {"extra": 1, "workers": 9})
    cloud.sync()
    cloud.path(3).write_text("- broken\n")
    assert list_findings(cloud) == [(WITHOUT_EFFECT, "/", "workers")]


@sqlite_only
def test_overrides_of_a_removed_node_are_reported_as_having_no_effect(cloud: Cloud) -> None:
    cloud.put_overrides(2, "astute", {"extra": 1})
    cloud.env.overrides.set("workers", 4, node=2)
    cloud.remove_node(2)
    assert list_findings(cloud) == [(WITHOUT_EFFECT, "node 2", "workers"), (WITHOUT_EFFECT, "/nodes/2/", "extra")]


@sqlite_only
def test_damaged_rules_are_not_reported_as_an_outage(cloud: Cloud) -> None:
    cloud.put_overrides(None, "bookkeeping", {"version": 1})
    assert [item["kind"] for item in run_watch(cloud)["findings"]] == ["not-watched"]

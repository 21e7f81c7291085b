"""Raw overrides become rules for the leaves that differ (U32)."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from configdb_sync.api import REMOVE
from configdb_sync.common import failpoints
from configdb_sync.errors import PlanChangedError, SettingsError
from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.rules import Rule
from tests.support.cloud import Cloud

NOVA = {"db_password": "old", "port": 2}
sqlite_only = pytest.mark.parametrize("server", ["sqlite"])


def list_rules(cloud: Cloud) -> dict[tuple[str, str], Any]:
    """Return the value of each rule by scope and key."""
    overrides = [status.override for status in cloud.env.overrides.list()]
    return {(str(rule.scope), format_key(rule.key)): rule.target for rule in overrides if isinstance(rule, Rule)}


def list_raw_override_keys(cloud: Cloud) -> list[str]:
    """Return the top-level key of each raw override."""
    return [status.key[0] for status in cloud.env.overrides.list() if not isinstance(status.override, Rule)]


@contextmanager
def crash_at(failpoint: str) -> Iterator[None]:
    """Expect the block to be interrupted by ``SystemExit`` when it reaches the named failpoint."""

    def crash(name: str) -> None:
        if name == failpoint:
            raise SystemExit

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(failpoints, "hit", crash)
        with pytest.raises(SystemExit):
            yield


def test_changed_added_and_removed_leaves_become_rules(cloud: Cloud) -> None:
    cloud.put_overrides(1, "astute", {"nova": {"db_password": "old", "extra": {"a": 1}}, "workers": "8"})
    cloud.sync()
    assert not cloud.env.overrides.adopt().rules.value_changes
    assert list_rules(cloud) == {
        ("node 1", "nova.port"): REMOVE,
        ("node 1", "nova.extra.a"): 1,
        ("node 1", "workers"): "8",
    }
    assert not cloud.env.overrides.adopt().has_changes
    cloud.rewrite(1, nova={"db_password": "new", "port": 1})
    cloud.sync()
    assert cloud.read(1)["nova"] == {"db_password": "new", "extra": {"a": 1}}


def test_undo_restores_the_raw_overrides(cloud: Cloud) -> None:
    documents: dict[int | None, Any] = {None: {"region": "a"}, 1: {"nova": NOVA}, 2: {"workers": 2}}
    for node_id, document in documents.items():
        cloud.put_overrides(node_id, "astute", document)
    cloud.env.overrides.adopt()
    assert not list_raw_override_keys(cloud)
    result = cloud.cli("history", "undo", 1)
    assert result.code == 0, result.err
    cloud.sync()
    assert {node_id: cloud.read_overrides(node_id) for node_id in documents} == documents
    assert not list_rules(cloud)


@sqlite_only
def test_environment_override_becomes_an_all_nodes_rule_and_differing_nodes_get_node_rules(cloud: Cloud) -> None:
    cloud.put_overrides(None, "astute", {"workers": 4, "nova": {"port": 2}})
    cloud.put_overrides(1, "astute", {"workers": 2, "nova": NOVA})
    cloud.env.overrides.adopt()
    assert list_rules(cloud) == {("all nodes", "workers"): 4, ("all nodes", "nova.port"): 2, ("node 1", "workers"): 2}
    assert cloud.read_overrides(None) == {}


@sqlite_only
def test_stale_copies_of_fuel_values_do_not_become_rules(cloud: Cloud) -> None:
    cloud.put_overrides(1, "astute", {"nova": NOVA})
    cloud.sync()
    cloud.rewrite(1, nova={"db_password": "new", "port": 1, "added": {"a": 1}})
    cloud.sync()
    cloud.env.overrides.adopt()
    assert list_rules(cloud) == {("node 1", "nova.port"): 2}


@sqlite_only
def test_partial_block_in_a_higher_data_source_does_not_become_removal_rules(cloud: Cloud) -> None:
    cloud.put_overrides(1, "override/node", {"nova": {"port": 2}})
    cloud.env.overrides.adopt()
    assert list_rules(cloud) == {("node 1", "nova.port"): 2}
    assert cloud.read_effective(1, "override/node") == {"nova": NOVA}


@sqlite_only
@pytest.mark.parametrize(("higher_value", "is_adopted"), [(8, True), (9, False), (2, False)])
def test_key_overridden_in_two_data_sources_is_adopted_only_if_the_values_are_equal(
    cloud: Cloud, higher_value: int, is_adopted: bool
) -> None:
    cloud.put_overrides(1, "astute", {"workers": 8})
    cloud.put_overrides(1, "override/node", {"workers": higher_value})
    assert len(cloud.env.overrides.adopt().adopted) == (2 if is_adopted else 0)
    assert cloud.env.lookup("workers", node="1").value == higher_value


@sqlite_only
def test_overrides_that_conflict_with_a_rule_or_identify_the_node_stay_raw(cloud: Cloud) -> None:
    cloud.put_overrides(1, "astute", {"workers": 8, "fqdn": "other", "nova": NOVA})
    cloud.env.overrides.set("workers", 4, node=1)
    reasons = {address.key: reason for address, reason in cloud.env.overrides.adopt().skipped.items()}
    assert "conflicts" in reasons["workers"]
    assert "identifies" in reasons["fqdn"]
    assert sorted(list_raw_override_keys(cloud)) == ["fqdn", "workers"]
    assert list_rules(cloud) == {("node 1", "workers"): 4, ("node 1", "nova.port"): 2}


@sqlite_only
def test_adoption_unblocks_a_rule_on_another_key_of_the_block(cloud: Cloud) -> None:
    cloud.put_overrides(1, "astute", {"nova": {"db_password": "old", "port": 1, "extra": 1}})
    cloud.env.overrides.set("nova.port", 2, node=1)
    cloud.env.overrides.adopt()
    assert cloud.read_effective(1)["nova"] == {**NOVA, "extra": 1}


@sqlite_only
def test_override_is_not_adopted_if_an_environment_override_would_then_block_its_rule(cloud: Cloud) -> None:
    cloud.put_overrides(None, "astute", {"region": "a", "workers": 4})
    for node_id in (1, 2):
        cloud.put_overrides(node_id, "astute", {"region": "b", "workers": 8, "nova": NOVA})
    cloud.env.overrides.adopt("region", "workers", role="compute")
    assert list_rules(cloud) == {("node 2", "workers"): 8}
    assert cloud.read_effective(2)["region"] == "b"
    with pytest.raises(SettingsError):
        cloud.env.overrides.adopt("nova.port")


@sqlite_only
def test_digest_must_match_the_dry_run(cloud: Cloud) -> None:
    cloud.put_overrides(1, "astute", {"workers": 8})
    digest = cloud.env.overrides.adopt(dry_run=True).digest
    cloud.put_overrides(1, "astute", {"workers": 9})
    with pytest.raises(PlanChangedError):
        cloud.env.overrides.adopt(digest=digest)
    assert not list_rules(cloud)
    cloud.put_overrides(1, "astute", {"workers": 8})
    cloud.clock.advance(60)
    assert cloud.env.overrides.adopt(digest=digest).adopted


@sqlite_only
@pytest.mark.parametrize("node_id", [None, 1])
def test_raw_override_changed_during_adoption_is_kept_and_reported(
    cloud: Cloud, monkeypatch: pytest.MonkeyPatch, node_id: int | None
) -> None:
    cloud.put_overrides(node_id, "astute", {"workers": 8})
    monkeypatch.setattr(failpoints, "hit", lambda _: cloud.put_overrides(node_id, "astute", {"workers": 9}))
    assert cloud.env.overrides.adopt().rules.errors
    assert cloud.read_overrides(node_id) == {"workers": 9}


@sqlite_only
@pytest.mark.parametrize("step", ["rules-written", "render-announced", "render-written"])
def test_interrupted_adoption_keeps_all_values_and_can_be_repeated(cloud: Cloud, step: str) -> None:
    cloud.put_overrides(None, "astute", {"region": "a"})
    cloud.put_overrides(1, "astute", {"nova": NOVA, "region": "b", "workers": 2})
    with crash_at(step):
        cloud.env.overrides.adopt()
    cloud.sync()
    assert cloud.read_key("region") == ["b", "a"]
    assert cloud.read(1)["nova"] == NOVA
    cloud.env.overrides.adopt()
    assert list_rules(cloud) == {("all nodes", "region"): "a", ("node 1", "region"): "b", ("node 1", "nova.port"): 2}
    assert not list_raw_override_keys(cloud)
    assert cloud.sync().writes == 0


def test_rule_adopted_from_a_synced_raw_override_starts_as_synced(cloud: Cloud) -> None:
    cloud.put_overrides(1, "astute", {"nova": {"db_password": "old", "port": 2}})
    cloud.sync()
    cloud.env.overrides.adopt()
    assert [str(status.nodes["1"]) for status in cloud.env.overrides.list()] == ["synced"]

"""Precedence, placement and conflicts of rules, and the states that follow."""

from dataclasses import replace
from itertools import permutations
from typing import Any

import pytest

from configdb_sync.basics.hiera.gaps import HierarchyGap
from configdb_sync.core.overrides.model.ledger import Ledger
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.report.effects import compute_state
from configdb_sync.core.overrides.tracking.pending import digest_files, find_pending_sources
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.errors import ConflictError
from tests.core.overrides.builders import (
    CINDER,
    CONTROLLER,
    LATER,
    NODE,
    NODE_1,
    NOW,
    build_data,
    build_raw_rule,
    build_rule,
    render_rules,
)

NOVA = {"port": 1, "hosts": ["a"]}
DATA = build_data({"astute": {"nova": NOVA}})
DATA_IN_TWO_SOURCES = build_data({"globals": {"nova": NOVA}, "astute": {"nova": NOVA}})


def list_states(data: NodeData, *rules: Rule) -> list[str]:
    rendering = render_rules(data, rules)
    return [compute_state(rendering, rule).state for rule in rules]


def test_rule_with_the_highest_precedence_wins_regardless_of_input_order() -> None:
    rules_by_precedence = [
        build_rule("nova", NOVA | {"port": 2}, expires_at=LATER, replace=True),
        build_rule("nova.port", 3),
        build_rule("nova.port", 4, expires_at=LATER),
        build_rule("nova.port", 5, CONTROLLER),
        build_rule("nova", {"port": 6}, NODE_1, replace=True),
    ]
    for count, expected_port in enumerate((2, 3, 4, 5, 6), 1):
        *losers, winner = rules_by_precedence[:count]
        for rules in permutations([*losers, winner]):
            rendering = render_rules(DATA, rules)
            assert rendering.overrides["astute"]["nova"]["port"] == expected_port
            assert all(compute_state(rendering, rule).winner is winner for rule in losers)


@pytest.mark.parametrize(
    ("values", "sources"),
    [
        ({"globals": {"a": {"b": 1}}, "astute": {"a": {"b": 1}}}, {"globals", "astute"}),
        ({"globals": {"a": {"c": 1}}, "astute": {"a": {"b": 1}}}, {"globals", "astute"}),
        ({"globals": {"a": {"c": 1}}, "astute": {"a": {"c": 1}}}, {"globals"}),
        ({"class/nova": {"a": {"c": 1}}, "astute": {"a": {"c": 1}}}, {"class/nova", "astute"}),
        ({"astute": {"a": None}}, {"astute"}),
        ({"astute": {"a": {"b": 2}}}, set()),
        ({}, {"override/node"}),
    ],
)
def test_rule_changes_the_first_match_and_every_source_with_the_key(values: dict[str, Any], sources: set[str]) -> None:
    assert render_rules(build_data(values), [build_rule("a.b", 2)]).overrides.keys() == sources


def test_a_new_key_goes_to_the_base_file_if_hiera_does_not_read_override_node() -> None:
    assert render_rules(replace(DATA, hierarchy=("globals", "astute")), [build_rule("a", 1)]).overrides == {
        "astute": {"a": 1}
    }


def test_removing_an_absent_key_creates_nothing() -> None:
    assert render_rules(DATA, [build_rule("a.b", remove=True), build_rule("nova.a.b", remove=True)]).overrides == {}


def test_a_rule_that_cannot_apply_does_not_stop_the_others() -> None:
    rules = build_rule("nova.hosts.0", "b"), build_rule("nova.a", 1, data_source="gone"), build_rule("nova.port", 2)
    assert list_states(DATA, *rules) == ["blocked", "blocked", "pending"]
    assert render_rules(DATA, rules).overrides == {"astute": {"nova": NOVA | {"port": 2}}}


@pytest.mark.parametrize("current_port", [1, 2, 3])
def test_conflict_leaves_the_key_unchanged_while_other_keys_get_fuels_values(current_port: int) -> None:
    data = replace(DATA, rendered={"astute": {"nova": {"port": current_port, "hosts": ["stale"]}}})
    rules = build_rule("nova.port", 2, CONTROLLER), build_rule("nova.port", 3, CINDER)
    assert render_rules(data, rules).effective["astute"]["nova"] == NOVA | {"port": current_port}
    assert list_states(data, *rules) == ["blocked", "blocked"]


@pytest.mark.parametrize(
    ("other_rules", "is_conflict"),
    [
        ([build_rule("nova.port", 2, CINDER)], False),
        ([build_rule("nova.port", 2.0, CINDER)], True),
        ([build_rule("nova", {"port": 2}, CINDER)], False),
        ([build_rule("nova", {}, CINDER)], True),
        ([build_rule("nova.port", 3, CINDER), build_rule("nova.port", 2, CINDER, expires_at=LATER)], False),
        ([build_rule("nova.port", 3, CINDER), build_rule("nova.port", 4, NODE_1)], False),
    ],
)
def test_role_rules_conflict_only_if_their_values_differ(other_rules: list[Rule], is_conflict: bool) -> None:
    assert bool(render_rules(DATA, [build_rule("nova.port", 2, CONTROLLER), *other_rules]).blocked) is is_conflict


@pytest.mark.parametrize(
    ("rule", "cause"),
    [
        (build_rule("nova.port", 2, data_source="globals"), None),
        (build_rule("nova.port", 2, data_source="astute"), "globals"),
        (build_rule("nova.new", 2, data_source="astute"), "globals in first-match lookups"),
        (build_rule("nova.hosts", ["b"], data_source="globals"), "astute in merging lookups"),
        (build_rule("nova.port", remove=True, data_source="globals"), "astute in merging lookups"),
    ],
)
def test_rule_with_a_data_source_reports_what_shadows_it(rule: Rule, cause: str | None) -> None:
    assert compute_state(render_rules(DATA_IN_TWO_SOURCES, [rule]), rule).cause == cause


@pytest.mark.parametrize(
    ("mapping", "causes"),
    [
        ({"a": {"y": 2}}, ["globals in first-match lookups"]),
        ({"a": {"x": 2}, "b": 2}, ["globals", "globals in first-match lookups"]),
    ],
)
def test_each_leaf_of_a_raw_mapping_has_its_own_state(mapping: dict[str, object], causes: list[str]) -> None:
    raw = build_raw_rule("astute", "nova", {"options": mapping})
    values = {**DATA_IN_TWO_SOURCES.values, "globals": {"nova": {"options": {"a": {"x": 1}}}}}
    rendering = render_rules(replace(DATA_IN_TWO_SOURCES, values=values), [raw])
    assert [compute_state(rendering, leaf).cause for leaf in raw.leaves] == causes


def test_rules_on_the_same_block_have_separate_sync_states() -> None:
    port_rule, hosts_rule = build_rule("nova.port", 2), build_rule("nova.hosts", [])
    rendering = render_rules(DATA, [port_rule])
    synced_data = rendering.assume_stored(Ledger(synced=digest_files(rendering, rendering.effective))).data
    assert list_states(synced_data, port_rule, hosts_rule) == ["synced", "pending"]
    assert list_states(replace(synced_data, rendered={}), port_rule) == ["pending"]
    assert list_states(synced_data, build_rule("nova.port", 1)) == ["pending"]
    assert list_states(DATA, build_rule("nova.port", 1)) == ["pending"], "the values may not be those in the files"


def test_a_raw_override_of_a_node_wins_only_on_its_own_leaves() -> None:
    rules = [build_raw_rule("astute", "nova", {"port": 7}, NODE.levels), build_rule("nova.hosts", [])]
    rendering = render_rules(DATA, [*rules, build_rule("nova.port", 8)])
    assert rendering.effective["astute"]["nova"] == NOVA | {"port": 7, "hosts": []}


def test_environment_override_beats_the_nodes_value_and_gives_way_to_rules() -> None:
    data = build_data({"astute": {"a": 2}})
    raw = [build_raw_rule("astute", "a", 1), build_raw_rule("astute", "b", 1)]
    assert render_rules(data, raw).effective["astute"] == {"a": 1, "b": 1}
    assert render_rules(data, [*raw, build_rule("a", 2), build_rule("b", 3)]).effective["astute"] == {"a": 2, "b": 3}


def test_a_raw_override_written_after_reading_is_never_replaced() -> None:
    rendering = render_rules(DATA, [build_rule("a", 1)])
    assert rendering.update_document("override/node", {"b": 2}) == {"a": 1, "b": 2}
    with pytest.raises(ConflictError):
        rendering.update_document("override/node", {"a": 2})


def test_roles_may_disagree_in_different_data_sources() -> None:
    rules = [
        build_rule("nova.port", 2, CONTROLLER, data_source="globals"),
        build_rule("nova.port", 3, CINDER, data_source="astute"),
    ]
    overrides = render_rules(DATA_IN_TWO_SOURCES, rules).overrides
    assert {source: blocks["nova"]["port"] for source, blocks in overrides.items()} == {"globals": 2, "astute": 3}


def test_each_expired_rule_on_a_key_is_pending_in_its_own_data_source() -> None:
    rules = [
        build_rule("nova.port", 2, CONTROLLER, data_source="globals"),
        build_rule("nova.port", 3, CINDER, data_source="astute"),
    ]
    data = replace(DATA_IN_TWO_SOURCES, rendered=render_rules(DATA_IN_TWO_SOURCES, rules).overrides)
    rendering = render_rules(data, [replace(rule, expires_at=NOW) for rule in rules])
    assert find_pending_sources(rendering, ("nova", "port")) == ["astute", "globals"]


def test_stored_rule_that_removes_a_top_level_key_is_blocked() -> None:
    rule = build_rule("nova", remove=True)
    assert (render_rules(DATA, [rule]).overrides, list_states(DATA, rule)) == ({}, [State.BLOCKED])


def test_rule_does_not_hide_the_mapping_of_a_file_that_is_not_a_data_source() -> None:
    gaps = (HierarchyGap("", 1, frozenset({"site"}), unread_file="site.yaml"),)
    rule, partial_mapping = build_rule("site.name", "new"), {"override/node": {"site": {"name": "new"}}}
    rendering = render_rules(build_data({}, gaps=gaps), [rule])
    assert rendering.overrides == {}
    assert "site.yaml" in rendering.blocked[rule]
    assert render_rules(build_data({}, gaps=gaps, rendered=partial_mapping), [rule]).overrides == partial_mapping

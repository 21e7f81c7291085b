"""Each row of the decision table in the docstring of ``find_origin`` is what the function does."""

import re
from dataclasses import replace
from typing import Any

import pytest

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.core.sync.attribute.origin import Evidence, RetiredSecret, find_origin
from configdb_sync.core.sync.attribute.overridden_leaves import OverriddenLeaf
from configdb_sync.infrastructure.store.records import OverriddenKey

KEY = ("key",)
OURS = OverriddenLeaf(KEY, "own", ["ours"], "ours")
CHANGED = OURS._replace(file_value="other")
BASE = Evidence(is_base_file=True, is_rewritten=True)
COMPUTED = Evidence(is_rewritten=True)
MIRROR = Evidence(base_overrides=[{"key": OverriddenKey("own", ("ours",))}])
PASSWORD = Evidence(load_overridden_secrets=lambda: [(KEY, "ours")])


def add_fuel_values(evidence: Evidence, **values: Any) -> Evidence:
    return replace(evidence, load_fuel_values=lambda: [values])


def retire_own_value(evidence: Evidence, successor: str) -> Evidence:
    return replace(evidence, load_retired_secrets=lambda: [RetiredSecret("own", successor)])


CASES = {
    "A1": (OverriddenLeaf(KEY, {"a": 1, "b": 1}, [{"a": 1, "b": 2}], ABSENT), Evidence()),
    "A2": (CHANGED, Evidence()),
    "A3": (CHANGED, add_fuel_values(BASE, key="own")),
    "A4": (CHANGED, BASE),
    "B1": (OURS, add_fuel_values(Evidence(is_base_file=True), key="ours")),
    "B2": (OURS, Evidence(is_base_file=True, has_secret_rule_ended=lambda *_: True)),
    "B3": (OURS, add_fuel_values(BASE, key="ours")),
    "B4": (OURS, add_fuel_values(BASE, key="own")),
    "B5": (OURS, replace(BASE, follows_upload=True)),
    "B6": (OURS, add_fuel_values(replace(BASE, follows_upload=True), key="other")),
    "C1": (OURS, add_fuel_values(replace(MIRROR, is_globals=True), key="ours")),
    "C2": (OURS, replace(MIRROR, is_globals=True, uncertain_base_keys=[KEY])),
    "C3": (OURS, retire_own_value(MIRROR, "other")),
    "C4": (OURS, retire_own_value(Evidence(), "ours")),
    "C5": (OURS, retire_own_value(Evidence(), "other")),
    "C6": (OURS._replace(node_value=["own"]), add_fuel_values(replace(PASSWORD, is_rewritten=True), key="own")),
    "C7": (OURS, add_fuel_values(replace(PASSWORD, is_globals=True), key="other")),
    "C8": (OURS, add_fuel_values(PASSWORD, key="other")),
    "C9": (OURS, Evidence()),
    "C10": (OURS, add_fuel_values(COMPUTED, key="ours")),
    "C11": (OURS, replace(COMPUTED, is_globals=True, is_regenerated=True, uncertain_base_keys=[KEY])),
    "C12": (OURS, replace(COMPUTED, is_globals=True, is_regenerated=True)),
    "C13": (OURS, COMPUTED),
    "C14": (OURS, replace(MIRROR, is_rewritten=True, is_globals=True)),
    "C15": (OURS, add_fuel_values(replace(MIRROR, is_rewritten=True), key="own")),
    "C16": (OURS, add_fuel_values(replace(MIRROR, is_rewritten=True), key="other")),
}
TABLE = dict(re.findall(r"(?m)^ +([ABC]\d+) +([A-Z]+) ", find_origin.__doc__ or ""))


@pytest.mark.parametrize("row", sorted({*CASES, *TABLE}))
def test_row_gives_the_documented_origin(row: str) -> None:
    assert find_origin(*CASES[row]).name == TABLE[row]


@pytest.mark.parametrize("own_value", [["own"], [{"password": "own"}], {"own": "admin"}])
def test_retired_secret_in_a_list_or_mapping_is_not_put_back(own_value: Any) -> None:
    leaf = OURS._replace(node_value=own_value)
    assert find_origin(leaf, Evidence()).name == "OVERRIDE"
    assert find_origin(leaf, retire_own_value(Evidence(), "ours")).name == "UNKNOWN"


NEAR_MISSES = {
    "A1-base": (CASES["A1"][0], Evidence(is_base_file=True), "PERSON"),
    "A1-globals": (CASES["A1"][0], Evidence(is_globals=True), "PERSON"),
    "A1-still-a-mapping": (OverriddenLeaf(KEY, {"password": "own"}, [ABSENT], {"user": "a"}), Evidence(), "PERSON"),
    "A3-pre": (CHANGED, add_fuel_values(replace(BASE, follows_upload=True), key="own"), "FUEL"),
    "A3-computed": (CHANGED, add_fuel_values(COMPUTED, key="own"), "FUEL"),
    "A3-own-value": (OURS._replace(file_value="own"), CASES["A3"][1], "FUEL"),
    "B2-has-key": (OURS, add_fuel_values(CASES["B2"][1], key="ours"), "FUEL"),
    "B2-failed": (OURS, replace(CASES["B2"][1], load_fuel_values=lambda: None), "UNKNOWN"),
    "C5": (OURS, replace(CASES["C5"][1], is_rewritten=True, is_regenerated=True), "FUEL"),
    "C7": (OURS._replace(path=("url",)), CASES["C7"][1], "UNKNOWN"),
    "C8-no-text": (OURS._replace(node_value=False), CASES["C8"][1], "OVERRIDE"),
    "C8-base-value": (OURS._replace(path=("url",)), add_fuel_values(PASSWORD, key="other", url="own"), "OVERRIDE"),
    "C10": (OURS._replace(node_value=ABSENT), CASES["C10"][1], "UNKNOWN"),
}


@pytest.mark.parametrize("case", NEAR_MISSES)
def test_row_does_not_apply_without_one_of_its_conditions(case: str) -> None:
    leaf, evidence, origin = NEAR_MISSES[case]
    assert find_origin(leaf, evidence).name == origin

"""No path loses a field of a rule, and a new field does not damage the stored rules.

The tests follow the declaration of ``Rule``, so they also cover a field that is added later.
"""

from collections.abc import Iterable
from contextlib import closing
from dataclasses import MISSING, fields, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, get_args, get_type_hints

import msgspec
import pytest
import yaml
from jsonschema import Draft202012Validator

from configdb_sync.api.wiring.override_access import open_editor
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.rule_set import NO_RULES, DamagedRulesError, RuleSet
from configdb_sync.core.overrides.model.rules import Rule, Scope
from configdb_sync.core.overrides.plan.request import ChangeRequest
from tests.support.clocks import ManualClock
from tests.support.cloud import Cloud
from tests.support.overrides_schema import build_schema

FILE_NAME = "site"
SAMPLES_BY_NAME = {
    "scope": Scope("node", "2"),
    "key": ("nova", "port"),
    "value": None,  # as ``remove`` requires
    "data_source": "astute",
    # Applying a file sets these three.
    "author": "alice",
    "created_at": ManualClock().now(),
    "manager": FILE_NAME,
}
SAMPLES_BY_TYPE = {str: "sample", bool: True, int: 7, datetime: datetime(2099, 1, 1, tzinfo=UTC)}
# Only raw blocks and the leaves of mappings have ``sent`` and ``parent``. Validation derives ``implied``.
FIELDS = [member for member in fields(Rule) if member.name not in {"sent", "parent", "implied"}]
OPTIONAL_FIELDS = {member.name: member.default for member in FIELDS if member.default is not MISSING}


def choose_sample(name: str, declared_type: Any) -> Any:
    if name in SAMPLES_BY_NAME:
        return SAMPLES_BY_NAME[name]
    for candidate in (declared_type, *get_args(declared_type)):
        if candidate in SAMPLES_BY_TYPE:
            return SAMPLES_BY_TYPE[candidate]
    pytest.fail(f"add a value for Rule.{name} to SAMPLES_BY_NAME")


@pytest.fixture
def server() -> str:
    return "sqlite"


@pytest.fixture
def rules() -> list[Rule]:
    """A rule in which no field has its default, and one that has a value instead of ``remove``."""
    rule = Rule(**{member.name: choose_sample(member.name, get_type_hints(Rule)[member.name]) for member in FIELDS})
    assert [name for name, default in OPTIONAL_FIELDS.items() if getattr(rule, name) == default] == []
    return [
        replace(rule, replace=False),
        replace(rule, key=("pool",), value={"size": 8}, remove=False, sensitive=False),
    ]


@pytest.fixture
def cloud_with_rules(cloud: Cloud, rules: list[Rule]) -> Cloud:
    with open_editor(cloud.env.session, cloud.environment_id) as editor:
        editor.change(ChangeRequest("set", lambda _: rules))
    return cloud


def describe(rules: Iterable[Any]) -> list[dict[str, Any]]:
    """Return rules, or their rows in an output, as JSON with all fields of ``Rule``. Secret values are left out."""
    rows = sorted(msgspec.json.decode(msgspec.json.encode(list(rules))), key=lambda row: row["key"])
    return [
        {member.name: row.get(member.name, "LOST") for member in FIELDS}
        | ({"value": None} if row.get("sensitive") else {})
        for row in rows
    ]


def read_rules(cloud: Cloud) -> list[dict[str, Any]]:
    return describe(RuleSet.from_document(cloud.read_overrides(None, "bookkeeping")).rules)


def run_json(cloud: Cloud, *arguments: object) -> Any:
    result = cloud.cli(*arguments, "--format", "json")
    assert result.code == ExitCode.OK, result
    return result.json


@pytest.mark.slow
def test_storage_history_and_list_keep_every_field(cloud_with_rules: Cloud, rules: list[Rule]) -> None:
    cloud = cloud_with_rules
    assert read_rules(cloud) == describe(rules)
    assert describe(run_json(cloud, "history", "show", 1)["added"]) == describe(rules)
    assert describe(run_json(cloud, "override", "list")["overrides"]) == describe(rules), "see OverrideOutput"


@pytest.mark.slow
def test_undo_and_node_replacement_keep_every_field(cloud_with_rules: Cloud, rules: list[Rule]) -> None:
    cloud = cloud_with_rules
    cloud.env.overrides.unset(*(rule.key for rule in rules), node=2)
    cloud.env.history.undo()
    assert read_rules(cloud) == describe(rules)
    cloud.env.nodes.replace(2, 1)
    assert read_rules(cloud) == describe(replace(rule, scope=Scope("node", "1")) for rule in rules)


@pytest.mark.slow
def test_export_and_apply_keep_every_field(cloud_with_rules: Cloud, rules: list[Rule], tmp_path: Path) -> None:
    cloud, path = cloud_with_rules, tmp_path / "site.yaml"
    path.write_text(cloud.env.overrides.export(name=FILE_NAME, show_secrets=True).text)
    Draft202012Validator(build_schema()).validate(yaml.safe_load(path.read_text()))
    cloud.env.overrides.unset(*(rule.key for rule in rules), node=2)
    preview = run_json(cloud, "override", "apply", path, "--dry-run")["added"]
    assert describe(row | {"author": "alice"} for row in preview) == describe(rules)
    cloud.env.overrides.apply(path)
    assert read_rules(cloud) == describe(rules)


@pytest.mark.slow
def test_dump_and_load_keep_every_field(cloud_with_rules: Cloud, rules: list[Rule], tmp_path: Path) -> None:
    assert cloud_with_rules.cli("admin", "dump", tmp_path / "dump").code == ExitCode.OK
    with closing(cloud_with_rules.add_master()) as new_master:
        new_master.settings["configdb_database"] = f"sqlite:///{tmp_path}/new.sqlite"
        assert new_master.cli("admin", "load", tmp_path / "dump").code == ExitCode.OK
        assert read_rules(new_master) == describe(rules)


@pytest.mark.parametrize("name", OPTIONAL_FIELDS)
def test_every_optional_field_distinguishes_rules(rules: list[Rule], name: str) -> None:
    assert [replace(rule, **{name: OPTIONAL_FIELDS[name]}) for rule in rules] != rules


@pytest.mark.parametrize("name", OPTIONAL_FIELDS)
def test_rules_that_were_stored_before_a_field_was_added_get_its_default(rules: list[Rule], name: str) -> None:
    change = Change(revision=1, action="set", author="alice", time=ManualClock().now(), added=tuple(rules))
    document: dict[str, Any] = NO_RULES.apply(change).to_document()
    for stored_rule in (*document["rules"], *document["history"][0]["added"]):
        del stored_rule[name]
    with pytest.raises(DamagedRulesError):
        RuleSet.from_document(document)

    document["rule_fields"].remove(name)
    rule_set = RuleSet.from_document(document)
    expected = describe(replace(rule, **{name: OPTIONAL_FIELDS[name]}) for rule in rules)
    assert describe(rule_set.rules) == describe(rule_set.history[0].added) == expected
    assert {*rule_set.rules} == {replace(rule, **{name: OPTIONAL_FIELDS[name]}) for rule in rules}
    assert RuleSet.from_document(rule_set.to_document()) == rule_set

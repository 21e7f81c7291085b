"""The format of the overrides file."""

import json
from datetime import UTC, datetime
from importlib import resources
from typing import Any

import pytest
import yaml
from hypothesis import example, given, settings
from hypothesis import strategies as st
from jsonschema import Draft202012Validator

from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.overrides.model.expiry import parse_expiry
from configdb_sync.core.overrides.model.rules import ALL_NODES, Rule, Scope
from configdb_sync.core.overrides.parse.export import assign_secret_variables, build_entry
from configdb_sync.core.overrides.parse.file import FileContent, InvalidFileError, decode_value, format_file, parse_file
from configdb_sync.core.overrides.validate.rules import Proposal
from tests.support.overrides_schema import build_schema

SCHEMA = Draft202012Validator(build_schema())
ENTRY = {"key": "a", "value": "hunter2", "all": True}
DOCUMENT = {"version": 1, "name": "a", "overrides": [ENTRY]}


def build_rule(**fields: Any) -> Rule:
    defaults: dict[str, Any] = {"scope": ALL_NODES, "key": ("a",), "value": "x"}
    return Rule(author="alice", created_at=datetime(2026, 1, 1, tzinfo=UTC), **defaults | fields)


texts = st.sampled_from(
    ["env", "file", "type", "literal", "<<", "=", "no", "1.10", "2027-03-01", "a.b", "'\""]
) | st.text(st.characters(codec="utf-8", exclude_characters="\0"))
values = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | texts,
    lambda children: st.lists(children) | st.dictionaries(texts, children),
    max_leaves=6,
)
rules = st.builds(
    build_rule,
    scope=st.just(ALL_NODES) | st.builds(Scope, st.sampled_from(["role", "node"]), texts),
    key=st.lists(texts, min_size=1, max_size=3).map(tuple),
    value=values,
    remove=st.booleans(),
    data_source=st.none() | texts,
    reason=st.none() | texts,
    expires_at=st.none() | st.datetimes(timezones=st.just(UTC)),
    sensitive=st.booleans(),
)


@pytest.mark.slow
@settings(max_examples=40)
@given(rules)
@example(build_rule(value="a\x85b"))
@example(build_rule(value={"literal": {"env": "A"}}))
def test_every_rule_is_unchanged_after_export_and_parsing(rule: Rule) -> None:
    text = format_file(FileContent(version=1, name="a", overrides=(build_entry(Proposal(rule)),)))
    SCHEMA.validate(yaml.safe_load(text))
    (entry,) = parse_file(text).content.overrides
    assert parse_key(entry.key) == rule.key
    assert rule.remove or is_json_equal(decode_value(entry.value), rule.value)
    assert entry.all if rule.scope == ALL_NODES else getattr(entry, rule.scope.kind) == rule.scope.name
    assert (entry.until and parse_expiry(entry.until)) == rule.expires_at
    for name in ("remove", "data_source", "reason", "sensitive"):
        assert getattr(entry, name) == getattr(rule, name)


def test_the_shipped_schema_is_the_output_of_build_schema() -> None:
    shipped_schema = (
        resources.files("configdb_sync.core.overrides").joinpath("overrides.schema.json").read_text("utf-8")
    )
    assert json.loads(shipped_schema) == build_schema()


@pytest.mark.parametrize(
    ("document", "message"),
    [
        ([], "object"),
        ({"version": 1, "overrides": []}, "name"),
        (DOCUMENT | {"version": 0}, "version"),
        (DOCUMENT | {"environment": 0}, "environment"),
        (DOCUMENT | {"overrides": None}, "overrides"),
        (DOCUMENT | {"overrides": [ENTRY | {"untill": "x"}]}, "untill"),
        (DOCUMENT | {"overrides": [ENTRY | {"all": False}]}, "role"),
        (DOCUMENT | {"overrides": [ENTRY | {"node": 1}]}, "role"),
        (DOCUMENT | {"overrides": [ENTRY | {"remove": True}]}, "remove"),
        (DOCUMENT | {"overrides": [{"key": "a", "all": True}]}, "value"),
    ],
)
def test_parser_and_schema_both_reject_an_invalid_document(document: object, message: str) -> None:
    with pytest.raises(InvalidFileError, match=message) as excinfo:
        parse_file(json.dumps(document))
    assert "hunter2" not in str(excinfo.value)
    assert not SCHEMA.is_valid(document)


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ("1, value: 2", "duplicate key"),
        ("[", "line 1"),
        ("&a [*a]", "aliases"),
        ("[&a0 [x]" + "".join(f", &a{n + 1} [*a{n}, *a{n}]" for n in range(50)) + "]", "aliases"),
        ("1, until: 2027-02-30", "line 1"),
        ("!!int hunter2", "line 1"),
        ("!!bool hunter2", "line 1"),
    ],
    ids=lambda text: text[:15],
)
def test_invalid_yaml_is_rejected(value: str, message: str) -> None:
    with pytest.raises(InvalidFileError, match=message) as excinfo:
        parse_file(f"{{version: 1, name: a, overrides: [{{key: a, all: true, value: {value}}}]}}")
    assert "hunter2" not in str(excinfo.value)


def test_similar_keys_get_distinct_and_stable_environment_variable_names() -> None:
    similar_rules = [build_rule(key=("db", "password")), build_rule(key=("db_password",))]
    variables = assign_secret_variables(similar_rules, Masker(b"key"))
    assert len(set(variables.values())) == 2
    assert assign_secret_variables(reversed(similar_rules), Masker(b"key")) == variables

"""The Ruby backend restores types and names data sources exactly as the Python package does."""

import json
import random
from typing import Any

import pytest

from configdb_sync.basics.hiera.data_source_config import DEFAULT_DATA_SOURCES
from configdb_sync.basics.hiera.data_sources import map_data_sources_to_files
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.type_marks import restore_types
from configdb_sync.errors import DocumentError
from tests.basics.hiera.ruby_oracle import encode_ruby_value
from tests.basics.hiera.yaml_generation import generate_yaml_document
from tests.hiera_backend.backend import Driver

TYPED_YAML = """\
:symbol: 1
7: seven
date: 2016-01-31
time: 2016-01-31 10:00:00.5 +02:00
utc: 2016-01-31T10:00:00Z
local: 2016-01-31 10:00:00
names:
- :a
- :b
mixed:
- :a
- plain
- 1: :x
deep:
  a:
    :k: [2016-01-01]
text: ':not a symbol'
old: 1500-02-29
"""


@pytest.mark.slow
def test_symbols_dates_times_and_integer_keys_are_restored_from_json(ruby: Driver) -> None:
    document = HieraReader().read(TYPED_YAML.encode())
    response = ruby.ok("restore_document", yaml=TYPED_YAML, json=json.dumps(document.values))
    assert response["restored"] == response["file"]


@pytest.mark.slow
def test_random_yaml_files_are_restored_from_json_with_their_types(ruby: Driver) -> None:
    reader = HieraReader()
    compared_count = typed_count = 0
    # Ruby 1.9 applies a merge key only to aliases.
    supports_inline_merge = ruby.ok("parse", yaml="<<: {a: 1}") == encode_ruby_value({"a": 1})
    for seed in range(1200):
        text = generate_yaml_document(random.Random(seed))
        if "<<" in text and not supports_inline_merge:
            continue
        try:
            document = reader.read(text.encode())
        except DocumentError:
            continue
        if not document.values:
            continue
        response = ruby("restore_document", yaml=text, json=json.dumps(document.values))
        if "error" in response:
            # The file has a tag that the backend rejects.
            continue
        response = response["ok"]
        compared_count += 1
        typed_count += bool(document.get_type_marks())
        assert _sort_keys(response["restored"]) == _sort_keys(response["file"]), text
    assert compared_count > 200
    assert typed_count > 20


def _sort_keys(value: Any) -> Any:
    """Sort the entries of each encoded Hash (key ``h``). Ruby and Python may order a duplicate key differently."""
    if isinstance(value, dict):
        sorted_lists = {
            name: [_sort_keys(item) for item in items] for name, items in value.items() if isinstance(items, list)
        }
        if "h" in sorted_lists:
            sorted_lists["h"] = sorted(sorted_lists["h"], key=json.dumps)
        return {**value, **sorted_lists}
    return [_sort_keys(item) for item in value] if isinstance(value, list) else value


TEXTS = [
    *(":x", ":", "x", "", "07", "7", "-0", "0", "-7", "+7", "1_0", "2016-01-31", "2016-1-31", "2016-02-30"),
    *("2016-02-29", "1900-02-29", "1582-10-10", "2016-01-31T10:00:00", "2016-01-31T10:00:00Z"),
    *("2016-01-31T10:00:00.50Z", "2016-01-31T10:00:00.5+02:00", "2016-02-30T10:00:00", "2016-01-31T24:00:00"),
    *("2016-01-31T10:00:60", "2016-01-31 10:00:00", "2016-01-31T10:00:00+24:00", "2016-01-31T10:00:00+2:00"),
    *("0000-01-01T00:00:00", "2016-01-31\n", "2016-01-31T10:00:00Z\nx: y", ":a\nb", "!ruby/object:Object {}"),
]


@pytest.mark.parametrize("kind", ["symbol", "integer", "date", "time", "other"])
def test_ruby_applies_type_marks_to_strings_like_python(ruby: Driver, kind: str) -> None:
    for text in TEXTS:
        if kind == "time" and text.endswith("+02:00"):
            # Old Rubies convert this to local time, as they do when they read it from the file.
            assert ruby.ok("restore", json=json.dumps(text), marks=kind) == ruby.ok("parse", yaml=text)
            continue
        ruby_value = ruby.ok("restore", json=json.dumps({text: 1}), marks={"keys": kind})
        assert ruby_value == encode_ruby_value(restore_types({text: 1}, {"keys": kind})), text
        ruby_value = ruby.ok("restore", json=json.dumps([text]), marks={"each": kind})
        if kind != "integer":  # Only keys are marked as integers.
            assert ruby_value == encode_ruby_value(restore_types([text], {"each": kind})), text


@pytest.mark.parametrize(
    "marks",
    [5, [], {"keys": 5}, {"values": []}, {"values": {"a": 7}}, {"items": 5}, {"each": 5}, {"each": {"each": "symbol"}}],
)
def test_malformed_or_mismatched_type_marks_are_ignored(ruby: Driver, marks: Any) -> None:
    for value in ({"a": ":x"}, [":x", [":y"]], ":x", None, 5):
        assert ruby.ok("restore", json=json.dumps(value), marks=marks) == encode_ruby_value(restore_types(value, marks))


def test_data_source_names_match_python(ruby: Driver) -> None:
    facts = {"fqdn": "node-1.domain.tld", "hostname": "node-1"}
    for layout, sources in DEFAULT_DATA_SOURCES.items():
        optional_files = ["plugins/ldap.yaml", "class/nova.yaml", "override/class/x::y.yaml", "override/module/z.yaml"]
        node_map = map_data_sources_to_files(sources, facts, [*layout.base_files, *optional_files])
        paths = {name: path.removesuffix(".yaml") for name, path in node_map.sources.items()}
        assert ruby.ok("names", paths=list(paths.values())) == list(paths)
    extra_sources = {"site": "site/%{datacentre}", "override/role": "override/role"}
    names = ruby.ok(
        "names", paths=["site/prague", "site/a/b", "override/role", "override/other"], extra_sources=extra_sources
    )
    assert names == ["site", "site/a/b", "override/role", "override/hostname"]

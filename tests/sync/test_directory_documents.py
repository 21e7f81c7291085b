"""U31: distinguishing a directory document from the document of a single file."""

from __future__ import annotations

from typing import Any

import pytest

from configdb_sync.hiera.data_source_config import DEFAULT_DATA_SOURCES
from configdb_sync.hiera.data_sources import map_data_sources_to_files
from configdb_sync.hiera.layouts import Layout
from configdb_sync.sync.directory_documents import DirectoryDocuments, detect_directory_documents, restore_symbols
from tests.support import lcm

FACTS = {"fqdn": "node-1.example.com", "hostname": "node-1"}
NODE = (("nodes", "1"),)


def detect_for_node(*files: str, names: tuple[str, ...] = lcm.DATA_SOURCES) -> DirectoryDocuments | None:
    """Detect directory documents for a Fuel 9 node with these files, if ConfigDB has the data sources ``names``."""
    paths = ["astute.yaml", *files]
    sources = DEFAULT_DATA_SOURCES[Layout.FUEL9]
    return detect_directory_documents(map_data_sources_to_files(sources, FACTS, paths), sources, paths, names)


@pytest.mark.parametrize("layout", list(Layout))
def test_environment_created_by_this_package_has_no_directory_documents(layout: Layout) -> None:
    sources = DEFAULT_DATA_SOURCES[layout]
    paths = [*layout.base_files, "plugins/ldap.yaml", "override/class/x.yaml", "custom/x.yaml"]
    node_map = map_data_sources_to_files(sources, FACTS, paths)
    assert detect_directory_documents(node_map, sources, paths, [*node_map.sources, "records"]) is None


def test_detection_requires_a_data_source_that_names_a_directory_and_no_file() -> None:
    assert detect_for_node(names=("astute", "override/node", "override/configuration")) is None
    documents = detect_for_node(names=("astute", "override/node", "override/configuration", "class"))
    assert documents is not None
    assert documents.names == {"override/node", "override/configuration", "class"}
    assert detect_for_node("custom/x.yaml", names=("astute", "custom")) is not None
    assert detect_for_node(names=("astute", "custom")) is None


VALUES: list[tuple[str, dict[str, Any], bool]] = [
    ("plugins", {}, False),
    ("plugins", {"anything": 1}, True),
    ("override/configuration", {"cluster": {"a": 1}}, True),
    ("override/configuration", {"unknown": {"a": 1}, "empty": False, "other": None}, True),
    ("override/configuration", {"cluster": {"a": 1}, "b": 1}, False),
    ("override/node", {"node-1.example.com": {"a": 1}}, True),
    ("override/node", {"node-2.example.com": {"a": 1}}, True),
    ("override/node", {"nova": {"a": 1}}, False),
    ("override/node", {"node-1.example.com": {"a": 1}, "nova": {"a": 1}}, False),
]


@pytest.mark.parametrize(("directory", "values", "expected"), VALUES)
def test_directory_document_is_recognized_by_its_values(
    directory: str, values: dict[str, Any], *, expected: bool
) -> None:
    documents = detect_for_node()
    assert documents is not None
    assert documents.is_directory_document(directory, values) is expected


OVERRIDES: list[tuple[str, str, Any, str]] = [
    ("plugins", "ldap", {"a": 1}, "plugins/ldap"),
    ("plugins", "ldap", {}, "stranded"),
    ("plugins", "ldap", "text", "stranded"),
    ("plugins", "a/b", {"a": 1}, "stranded"),
    ("plugins", "", {"a": 1}, "stranded"),
    ("override", "plugins", {"a": 1}, "override/plugins"),
    ("override", "node-1", {"a": 1}, "override/hostname"),
    ("override", "node-2", {"a": 1}, "stranded"),
    ("override/configuration", "role", {"a": 1}, "override/configuration/role"),
    ("override/configuration", "node-1.example.com", {"a": 1}, "override/configuration/node"),
    ("override/configuration", "unknown", {"a": 1}, "stranded"),
    ("override/configuration", "a", 1, "single file"),
    ("override/configuration", "role", 1, "stranded"),
    ("override/node", "node-1.example.com", {"a": 1}, "override/node"),
    ("override/node", "node-2.example.com", {"a": 1}, "stranded"),
    ("override/node", "nova", {"a": 1}, "single file"),
    ("override/node", "debug", True, "single file"),
]


@pytest.mark.parametrize(("directory", "stem", "content", "expected"), OVERRIDES)
def test_override_is_classified_as_movable_stranded_or_belonging_to_a_file(
    directory: str, stem: str, content: Any, expected: str
) -> None:
    """``expected`` is the data source that the override moves to, "stranded", or "single file" if it stays in use."""
    documents = detect_for_node()
    assert documents is not None
    moves, stranded = documents.classify_overrides(
        directory, NODE, {stem: content}, directory_values={}, node_levels=NODE, shadowed_stems=()
    )
    outcomes = [move.data_source for move in moves] + ["stranded" for _ in stranded]
    assert outcomes == ([] if expected == "single file" else [expected])
    assert all(move.source == move.target == NODE for move in moves)


def test_overrides_of_an_existing_single_file_are_not_moved() -> None:
    documents = detect_for_node("override/configuration.yaml")
    assert documents is not None
    overrides = {"unknown": {"a": 1}, "cluster": {"a": 1}}
    moves, stranded = documents.classify_overrides(
        "override/configuration", NODE, overrides, directory_values={}, node_levels=NODE, shadowed_stems=()
    )
    assert [move.stem for move in moves] == ["cluster"]
    assert stranded == []
    _, stranded = documents.classify_overrides(
        "override/configuration",
        NODE,
        overrides,
        directory_values={"unknown": {"a": 0}},
        node_levels=NODE,
        shadowed_stems=(),
    )
    assert [override.stem for override in stranded] == ["unknown"]


def test_outer_override_of_a_per_node_file_moves_to_the_node() -> None:
    documents = detect_for_node()
    assert documents is not None
    fqdn = "node-1.example.com"
    for directory, stem, target in (("plugins", "ldap", ()), ("override/node", fqdn, NODE)):
        moves, stranded = documents.classify_overrides(
            directory, (), {stem: {"a": 1}}, directory_values={}, node_levels=NODE, shadowed_stems=()
        )
        assert [move.target for move in moves] == [target]
        assert stranded == []
    moves, stranded = documents.classify_overrides(
        "override/node", (), {fqdn: {"a": 1}}, directory_values={}, node_levels=NODE, shadowed_stems={fqdn}
    )
    assert moves == []
    assert [override.stem for override in stranded] == [fqdn]


def test_move_lists_the_file_keys_that_the_override_lacks() -> None:
    documents = detect_for_node()
    assert documents is not None
    directory_values = {"ldap": {"a": 1, "b": 2}}
    [move], _ = documents.classify_overrides(
        "plugins",
        NODE,
        {"ldap": {"a": 2}},
        directory_values=directory_values,
        node_levels=NODE,
        shadowed_stems=directory_values,
    )
    assert move.omitted_keys == ("b",)


def test_symbols_in_rubys_json_are_restored_from_the_file() -> None:
    file = {"mode": ":deeper", ":top": {":x": 1}, "text": "deeper"}
    marks = {"mode": {"value": "symbol"}, ":top": {"key": "symbol", "value": {"keys": "symbol"}}}
    assert restore_symbols({"mode": "deeper", "top": {"x": 1}, "text": "deeper"}, file, marks) == file
    assert restore_symbols({"mode": "other", "top": {"x": 2}}, file, marks) == {"mode": "other", "top": {"x": 2}}

"""U31: how a document that holds a whole directory is told from a single file's; nothing is guessed."""

from __future__ import annotations

from typing import Any

import pytest

from configdb_sync.hiera.data_source_config import DEFAULT_DATA_SOURCES
from configdb_sync.hiera.data_sources import map_node
from configdb_sync.hiera.layouts import Layout
from configdb_sync.sync.directory_documents import DirectoryDocuments, detect_directory_documents, restore_symbols
from tests.support import lcm

FACTS = {"fqdn": "node-1.example.com", "hostname": "node-1"}
NODE = (("nodes", "1"),)


def of(*files: str, names: tuple[str, ...] = lcm.DATA_SOURCES) -> DirectoryDocuments | None:
    paths = ["astute.yaml", *files]
    sources = DEFAULT_DATA_SOURCES[Layout.FUEL9]
    return detect_directory_documents(map_node(sources, FACTS, paths), sources, paths, names)


@pytest.mark.parametrize("layout", list(Layout))
def test_an_environment_of_ours_has_no_directories_documents(layout: Layout) -> None:
    sources = DEFAULT_DATA_SOURCES[layout]
    paths = [*layout.base_files, "plugins/ldap.yaml", "override/class/x.yaml", "custom/x.yaml"]
    mapped = map_node(sources, FACTS, paths)
    assert detect_directory_documents(mapped, sources, paths, [*mapped.sources, "records"]) is None


def test_the_sign_is_a_directories_name_that_is_no_files() -> None:
    assert of(names=("astute", "override/node", "override/configuration")) is None
    found = of(names=("astute", "override/node", "override/configuration", "class"))
    assert found is not None
    assert found.names == {"override/node", "override/configuration", "class"}
    assert of("custom/x.yaml", names=("astute", "custom")) is not None
    assert of(names=("astute", "custom")) is None


VALUES: list[tuple[str, dict[str, Any], bool]] = [
    ("plugins", {}, False),
    ("plugins", {"anything": 1}, True),
    ("override/configuration", {"cluster": {"a": 1}}, True),
    ("override/configuration", {"nobodys": {"a": 1}, "empty": False, "other": None}, True),
    ("override/configuration", {"cluster": {"a": 1}, "b": 1}, False),
    ("override/node", {"node-1.example.com": {"a": 1}}, True),
    ("override/node", {"node-2.example.com": {"a": 1}}, True),
    ("override/node", {"nova": {"a": 1}}, False),
    ("override/node", {"node-1.example.com": {"a": 1}, "nova": {"a": 1}}, False),
]


@pytest.mark.parametrize(("directory", "values", "expected"), VALUES)
def test_values_without_a_record(directory: str, values: dict[str, Any], *, expected: bool) -> None:
    found = of()
    assert found is not None
    assert found.is_directory_document(directory, values) is expected


OVERRIDES: list[tuple[str, str, Any, str]] = [
    ("plugins", "ldap", {"a": 1}, "plugins/ldap"),
    ("plugins", "ldap", {}, "held"),
    ("plugins", "ldap", "text", "held"),
    ("plugins", "a/b", {"a": 1}, "held"),
    ("plugins", "", {"a": 1}, "held"),
    ("override", "plugins", {"a": 1}, "override/plugins"),
    ("override", "node-1", {"a": 1}, "override/hostname"),
    ("override", "node-2", {"a": 1}, "held"),
    ("override/configuration", "role", {"a": 1}, "override/configuration/role"),
    ("override/configuration", "node-1.example.com", {"a": 1}, "override/configuration/node"),
    ("override/configuration", "nobodys", {"a": 1}, "held"),
    ("override/configuration", "a", 1, "own"),
    ("override/configuration", "role", 1, "held"),
    ("override/node", "node-1.example.com", {"a": 1}, "override/node"),
    ("override/node", "node-2.example.com", {"a": 1}, "held"),
    ("override/node", "nova", {"a": 1}, "own"),
    ("override/node", "debug", True, "own"),
]


@pytest.mark.parametrize(("directory", "stem", "content", "expected"), OVERRIDES)
def test_overrides_at_the_nodes_level(directory: str, stem: str, content: Any, expected: str) -> None:
    found = of()
    assert found is not None
    moves, held = found.classify_overrides(
        directory, NODE, {stem: content}, directory_values={}, node_levels=NODE, shadowed_stems=()
    )
    told = [move.data_source for move in moves] + ["held" for _ in held]
    assert told == ([] if expected == "own" else [expected])
    assert all(move.source == move.target == NODE for move in moves)


def test_where_the_node_has_the_single_file_its_overrides_are_its_own() -> None:
    found = of("override/configuration.yaml")
    assert found is not None
    overrides = {"nobodys": {"a": 1}, "cluster": {"a": 1}}
    moves, held = found.classify_overrides(
        "override/configuration", NODE, overrides, directory_values={}, node_levels=NODE, shadowed_stems=()
    )
    assert ([move.stem for move in moves], held) == (["cluster"], [])
    _, held = found.classify_overrides(
        "override/configuration",
        NODE,
        overrides,
        directory_values={"nobodys": {"a": 0}},
        node_levels=NODE,
        shadowed_stems=(),
    )
    assert [one.stem for one in held] == ["nobodys"]


def test_over_the_nodes_only_a_file_of_one_node_goes_down_to_it() -> None:
    found = of()
    assert found is not None
    fqdn = "node-1.example.com"
    for directory, stem, target in (("plugins", "ldap", ()), ("override/node", fqdn, NODE)):
        moves, held = found.classify_overrides(
            directory, (), {stem: {"a": 1}}, directory_values={}, node_levels=NODE, shadowed_stems=()
        )
        assert ([move.target for move in moves], held) == ([target], [])
    moves, held = found.classify_overrides(
        "override/node", (), {fqdn: {"a": 1}}, directory_values={}, node_levels=NODE, shadowed_stems={fqdn}
    )
    assert (moves, [one.stem for one in held]) == ([], [fqdn])


def test_what_an_override_leaves_out_is_told() -> None:
    found = of()
    assert found is not None
    uploaded = {"ldap": {"a": 1, "b": 2}}
    [move], _ = found.classify_overrides(
        "plugins", NODE, {"ldap": {"a": 2}}, directory_values=uploaded, node_levels=NODE, shadowed_stems=uploaded
    )
    assert move.omitted_keys == ("b",)


def test_rubys_names_of_symbols_read_as_the_files_own() -> None:
    file = {"mode": ":deeper", ":top": {":x": 1}, "text": "deeper"}
    marks = {"mode": {"value": "symbol"}, ":top": {"key": "symbol", "value": {"keys": "symbol"}}}
    assert restore_symbols({"mode": "deeper", "top": {"x": 1}, "text": "deeper"}, file, marks) == file
    assert restore_symbols({"mode": "other", "top": {"x": 2}}, file, marks) == {"mode": "other", "top": {"x": 2}}

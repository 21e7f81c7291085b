"""The one-to-one mapping between data sources and files."""

from collections.abc import Mapping

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.hiera.data_source_config import DEFAULT_DATA_SOURCES, apply_entries
from configdb_sync.basics.hiera.data_sources import DataSource, NodeMap, find_name_problem, map_data_sources_to_files
from configdb_sync.basics.hiera.layouts import Layout
from configdb_sync.errors import SettingsError

FACTS = {"uid": "46", "fqdn": "node-1.example.com", "hostname": "node-1", "deployment_id": 16}
FUEL9_SOURCES = DEFAULT_DATA_SOURCES[Layout.FUEL9]


def test_real_files_get_the_names_of_their_data_sources() -> None:
    node_map = map_data_sources_to_files(
        FUEL9_SOURCES,
        FACTS,
        [
            "astute.yaml",
            "globals.yaml",
            "plugins/ldap.yaml",
            "override/node/node-1.example.com.yaml",
            "override/configuration/node-1.example.com.yaml",
            "override/configuration/cluster.yaml",
            "override/node-1.yaml",
            "override/class/apache.yaml",
        ],
    )
    assert node_map.get_data_source("override/node/node-1.example.com.yaml") == "override/node"
    assert node_map.get_data_source("override/configuration/node-1.example.com.yaml") == "override/configuration/node"
    assert node_map.get_data_source("override/node-1.yaml") == "override/hostname"
    assert node_map.get_data_source("plugins/ldap.yaml") == "plugins/ldap"
    assert node_map.get_path("override/class/apache") == "override/class/apache.yaml"
    assert (node_map.undeclared, node_map.errors, node_map.notes) == ((), {}, {})


def test_declared_data_source_has_a_path_without_its_file() -> None:
    node_map = map_data_sources_to_files(FUEL9_SOURCES, FACTS, ["astute.yaml"])
    assert node_map.get_path("deleted_nodes") == "deleted_nodes.yaml"
    assert node_map.get_path("override/configuration") == "override/configuration.yaml"


def test_a_family_member_that_the_node_lacks_can_be_created() -> None:
    node_map = map_data_sources_to_files(FUEL9_SOURCES, FACTS, [])
    assert node_map.get_path("plugins/ldap") == "plugins/ldap.yaml"
    assert node_map.get_data_source("plugins/ldap.yaml") == "plugins/ldap"
    assert "plugins/ldap" not in node_map.sources
    for name in (
        "plugins/a/b",
        "plugins/.hidden",
        "plugins/..",
        "plugins/",
        "plugins",
        "nowhere/x",
        "plugins/a\\b",
        "x",
    ):
        assert node_map.get_path(name) is None, name


def test_undeclared_files_are_reported() -> None:
    node_map = map_data_sources_to_files(
        FUEL9_SOURCES,
        FACTS,
        [
            "extra.yaml",
            "override/node/node-2.example.com.yaml",
            "plugins/deep/x.yaml",
            "plugins/.ldap.yaml",
            "plugins/.yaml",
        ],
    )
    assert node_map.undeclared == (
        "extra.yaml",
        "override/node/node-2.example.com.yaml",
        "plugins/.ldap.yaml",
        "plugins/.yaml",
        "plugins/deep/x.yaml",
    )
    assert node_map.get_data_source("extra.yaml") is None


def test_missing_fact_gives_a_note_and_no_path() -> None:
    node_map = map_data_sources_to_files(FUEL9_SOURCES, {"uid": "46"}, ["override/node/x.yaml"])
    assert node_map.get_path("override/node") is None
    assert node_map.notes["override/node"] == "the node has no fact 'fqdn'"
    assert node_map.undeclared == ("override/node/x.yaml",)


@pytest.mark.parametrize("fqdn", ["../../../etc/shadow", "..", "a/b", "x\ny", "", "\0"])
def test_fact_that_is_unsafe_in_a_path_gives_a_note_and_no_path(fqdn: str) -> None:
    node_map = map_data_sources_to_files(FUEL9_SOURCES, {**FACTS, "fqdn": fqdn}, [])
    assert node_map.get_path("override/node") is None
    assert "override/node" in node_map.notes


def test_most_specific_data_source_gets_the_file() -> None:
    sources = apply_entries(
        ["a=override/%{hostname}", "b=override/no%{rest}", "c=override/%{x}%{y}", "d=override/node-1"], []
    )
    facts = {**FACTS, "rest": "de-1", "x": "node", "y": "-1"}
    for winner in ("d", "b", "a", "c"):  # From the most specific to the least.
        node_map = map_data_sources_to_files(sources, facts, ["override/node-1.yaml"])
        assert node_map.files == {"override/node-1.yaml": winner}
        assert set(node_map.notes) == {source.name for source in sources} - {winner}
        assert all(f"belongs to data source {winner}" in note for note in node_map.notes.values())
        sources = tuple(source for source in sources if source.name != winner)


def test_declared_data_source_wins_over_a_family() -> None:
    node_map = map_data_sources_to_files(
        apply_entries(["ldap=plugins/ldap"], FUEL9_SOURCES), FACTS, ["plugins/ldap.yaml", "plugins/lma.yaml"]
    )
    assert node_map.get_data_source("plugins/ldap.yaml") == "ldap"
    assert node_map.get_data_source("plugins/lma.yaml") == "plugins/lma"
    assert node_map.get_path("plugins/ldap") is None


def test_family_member_with_a_declared_name_is_an_error() -> None:
    node_map = map_data_sources_to_files(
        apply_entries(["override/*"], FUEL9_SOURCES), FACTS, ["override/node.yaml", "override/more.yaml"]
    )
    assert node_map.get_data_source("override/more.yaml") == "override/more"
    assert node_map.get_data_source("override/node.yaml") is None
    assert node_map.get_path("override/node") == "override/node/node-1.example.com.yaml"
    assert "already belongs to a data source" in node_map.errors["override/node.yaml"].message
    assert node_map.undeclared == ()


@pytest.mark.parametrize(
    "path",
    [
        "plugins/" + "n" * 121 + ".yaml",
        "x/action/move.yaml",
        "plugins/a\x1bb.yaml",
        "7.yaml",
        "bookkeeping.yaml",
    ],
)
def test_invalid_member_name_is_an_error(path: str) -> None:
    node_map = map_data_sources_to_files(apply_entries(["*", "x/action/*"], FUEL9_SOURCES), FACTS, [path])
    assert path in node_map.errors
    assert path not in node_map.files
    assert node_map.get_data_source(path) is None


def test_name_of_128_characters_is_accepted() -> None:
    path = "plugins/" + "é" * 120 + ".yaml"
    assert map_data_sources_to_files(FUEL9_SOURCES, FACTS, [path]).get_data_source(path) == path.removesuffix(".yaml")


def test_sources_are_in_hiera_order() -> None:
    node_map = map_data_sources_to_files(
        FUEL9_SOURCES, FACTS, ["plugins/b.yaml", "plugins/a.yaml", "astute.yaml", "class/x.yaml"]
    )
    assert list(node_map.sources)[:3] == ["plugins/a", "plugins/b", "override/node"]
    assert list(node_map.sources)[-1] == "astute"


WORDS = st.sampled_from(
    [
        "a",
        "b",
        "node-1",
        "plugins",
        "override",
        "node",
        ".h",
        "..",
        "2",
        "x.yaml",
        "action",
        "move",
        "é",
        "r\n",
    ]
)
PATHS = st.lists(WORDS, min_size=1, max_size=3).map("/".join)
ENTRIES = st.lists(
    st.one_of(
        PATHS,
        PATHS.map(lambda path: path + "/*"),
        st.tuples(PATHS, PATHS).map("=".join),
        st.tuples(PATHS, PATHS, st.sampled_from(["uid", "fqdn", "hostname", "bad", "none"])).map(
            lambda parts: f"{parts[0]}={parts[1]}/%{{{parts[2]}}}"
        ),
        st.just("*"),
    ),
    max_size=6,
)


def parse_valid_entries(entries: list[str]) -> tuple[DataSource, ...]:
    sources: tuple[DataSource, ...] = ()
    for entry in entries:
        try:
            sources = apply_entries([entry], sources)
        except SettingsError:
            continue
    return sources


def assert_names_and_paths_map_to_each_other(node_map: NodeMap) -> None:
    assert len(set(node_map.sources.values())) == len(node_map.sources)
    for name, path in node_map.sources.items():
        assert find_name_problem(name) is None
        assert node_map.get_path(name) == path
        assert node_map.get_data_source(path) == name
        assert not path.startswith("/")
        assert ".." not in path.split("/")


@pytest.mark.slow
@given(
    ENTRIES,
    st.fixed_dictionaries(
        {
            "uid": WORDS,
            "fqdn": st.text(max_size=5),
            "hostname": WORDS,
            "bad": st.sampled_from([[], 1.5, {}, None]),
        }
    ),
    st.lists(PATHS.map(lambda path: path + ".yaml") | st.text(max_size=8), max_size=12),
)
def test_map_is_always_one_to_one(entries: list[str], facts: Mapping[str, Json], files: list[str]) -> None:
    sources = parse_valid_entries(entries)
    node_map = map_data_sources_to_files(sources, facts, files)
    assert_names_and_paths_map_to_each_other(node_map)
    mapped_paths = [path for path in files if path in node_map.files]
    assert set(mapped_paths) | set(node_map.undeclared) | set(node_map.errors) == set(files)
    assert not set(mapped_paths) & set(node_map.undeclared)
    assert not set(node_map.errors) & (set(node_map.undeclared) | set(mapped_paths))
    declared_names = {source.name for source in sources if not source.is_family}
    assert declared_names == (node_map.sources.keys() & declared_names) | node_map.notes.keys()
    for path in node_map.undeclared + tuple(node_map.errors):
        assert node_map.get_data_source(path) is None
    for path in files:
        name = path.removesuffix(".yaml")
        mapped_path = node_map.get_path(name)
        assert mapped_path is None or node_map.get_data_source(mapped_path) == name

"""Detecting a node's layout and facts from its base files."""

import pytest

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.hiera.data_source_config import DEFAULT_DATA_SOURCES
from configdb_sync.basics.hiera.data_sources import find_name_problem, find_path_problem
from configdb_sync.basics.hiera.layouts import Layout, detect_layout, extract_facts, would_change_layout
from configdb_sync.errors import NodeError


@pytest.mark.parametrize(
    ("paths", "layout"),
    [
        (["astute.yaml", "globals.yaml"], Layout.FUEL9),
        (["cluster.yaml", "node.yaml", "globals.yaml"], Layout.FUEL10),
        (["astute.yaml", "cluster.yaml", "node.yaml"], Layout.FUEL9),
        (["astute.yaml", "node.yaml"], Layout.FUEL9),
    ],
)
def test_base_files_determine_the_layout(paths: list[str], layout: Layout) -> None:
    assert detect_layout(paths) is layout


@pytest.mark.parametrize(
    ("paths", "message"),
    [
        ([], "no base file"),
        (["globals.yaml", "override/astute.yaml"], "no base file"),
        (["cluster.yaml"], r"has cluster.yaml but no node\.yaml"),
        (["node.yaml"], r"has node.yaml but no cluster\.yaml"),
    ],
)
def test_missing_base_files_raise_node_error(paths: list[str], message: str) -> None:
    with pytest.raises(NodeError, match=message):
        detect_layout(paths)


def test_only_adding_astute_yaml_to_a_fuel_10_node_changes_the_layout() -> None:
    assert would_change_layout("astute.yaml", Layout.FUEL10)
    assert not would_change_layout("globals.yaml", Layout.FUEL10)
    assert not any(would_change_layout(path, Layout.FUEL9) for path in ("astute.yaml", "node.yaml", "cluster.yaml"))


@pytest.mark.parametrize("layout", Layout)
def test_default_data_sources_are_valid_and_cover_the_base_files(layout: Layout) -> None:
    sources = DEFAULT_DATA_SOURCES[layout]
    names = [source.name for source in sources]
    assert len(set(names)) == len(names)
    assert len({str(source.template) for source in sources}) == len(names)
    for source in sources:
        assert find_path_problem(source.path) is None
        assert source.is_family or find_name_problem(source.name) is None
        assert not source.is_family or source.name == source.path
    assert {path.removesuffix(".yaml") for path in layout.base_files} <= set(names)


def test_layout_defaults_differ_only_in_base_files() -> None:
    fuel9_sources, fuel10_sources = (set(DEFAULT_DATA_SOURCES[layout]) for layout in Layout)
    assert {source.name for source in fuel9_sources - fuel10_sources} == {"astute"}
    assert {source.name for source in fuel10_sources - fuel9_sources} == {"node", "cluster"}


VALID_FACTS: dict[str, Json] = {
    "deployment_id": 16,
    "uid": "46",
    "fqdn": "node-1.example.com",
    "admin": {"password": "x"},
}


def test_fuel_9_facts_come_from_astute_yaml() -> None:
    facts = extract_facts(Layout.FUEL9, {"astute.yaml": VALID_FACTS})
    assert (facts.uid, facts.environment, facts.fqdn, facts.hostname) == (
        "46",
        16,
        "node-1.example.com",
        "node-1",
    )
    assert facts.scope["hostname"] == "node-1"
    assert facts.scope["admin"] == {"password": "x"}
    assert "password" not in repr(facts)


def test_fuel_10_node_file_wins_over_cluster_file() -> None:
    facts = extract_facts(
        Layout.FUEL10,
        {
            "cluster.yaml": {"deployment_id": 7, "uid": "wrong", "openstack_version": "newton-10.0"},
            "node.yaml": {"uid": "19", "fqdn": "node-1.example.com"},
        },
    )
    assert (facts.uid, facts.environment) == ("19", 7)
    assert facts.scope["openstack_version"] == "newton-10.0"


def test_ids_may_be_strings_or_integers() -> None:
    facts = extract_facts(Layout.FUEL9, {"astute.yaml": {"deployment_id": "16", "uid": 46}})
    assert (facts.uid, facts.environment, facts.fqdn, facts.hostname) == ("46", 16, None, None)
    assert facts.scope["uid"] == "46"


def test_hostname_fact_wins_over_fqdn() -> None:
    assert extract_facts(Layout.FUEL9, {"astute.yaml": {**VALID_FACTS, "hostname": "box"}}).hostname == "box"


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"deployment_id": None}, "'deployment_id' is missing from astute.yaml"),
        ({"deployment_id": True}, "'deployment_id' in astute.yaml is not a valid string"),
        ({"deployment_id": 0}, "valid environment ID"),
        ({"deployment_id": -3}, "valid environment ID"),
        ({"deployment_id": "16x"}, "valid environment ID"),
        ({"deployment_id": "\uff11\uff16"}, "valid environment ID"),
        ({"deployment_id": 16.0}, "is not a valid string"),
        ({"deployment_id": 10**400}, "valid environment ID"),
        ({"uid": None}, "'uid' is missing from astute.yaml"),
        ({"uid": ["46"]}, "'uid' in astute.yaml is not a valid string"),
        ({"uid": ""}, "'uid' in astute.yaml is not a valid string"),
        ({"uid": "4/6"}, "valid node ID"),
        ({"uid": "4\n6"}, "is not a valid string"),
        ({"uid": "4" * 129}, "valid node ID"),
        ({"fqdn": 5.5}, "'fqdn' in astute.yaml is not a valid string"),
        ({"fqdn": {"a": "SECRET"}}, "'fqdn' in astute.yaml is not a valid string"),
        ({"hostname": []}, "'hostname' in astute.yaml is not a valid string"),
    ],
)
def test_invalid_fact_is_reported_without_its_value(changes: dict[str, Json], message: str) -> None:
    with pytest.raises(NodeError, match=message) as excinfo:
        extract_facts(Layout.FUEL9, {"astute.yaml": {**VALID_FACTS, **changes}})
    assert "SECRET" not in str(excinfo.value)


def test_error_names_the_missing_base_document() -> None:
    with pytest.raises(NodeError, match=r"base file cluster\.yaml cannot be used"):
        extract_facts(Layout.FUEL10, {"node.yaml": VALID_FACTS})

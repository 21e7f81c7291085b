"""Nailgun's data is split as Fuel's files are, and its upload leaves the overrides in those files removable."""

from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.basics.hiera.layouts import Layout
from configdb_sync.core.sync.read.from_nailgun import (
    NailgunSource,
    detect_release_layout,
    find_common_keys,
    split_node_data,
)
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.fuel.nodes.nailgun import NailgunNodes
from tests.core.sync.master import Master

KEYS = st.sampled_from("abcd")
VALUES: Any = st.recursive(
    st.integers(0, 2) | st.booleans(), lambda inner: st.dictionaries(KEYS, inner, max_size=3), max_leaves=8
)
DOCUMENTS = st.dictionaries(KEYS, VALUES, max_size=4)


def deep_merge(base: dict[str, Any], overlay: dict[str, Any]) -> dict[str, Any]:
    document = dict(base)
    for key, value in overlay.items():
        base_value = document.get(key)
        document[key] = (
            deep_merge(base_value, value) if isinstance(base_value, dict) and isinstance(value, dict) else value
        )
    return document


@pytest.mark.slow
@given(DOCUMENTS, DOCUMENTS, st.sets(KEYS))
def test_split_reproduces_the_previous_files(cluster: dict[str, Any], node: dict[str, Any], common: set[str]) -> None:
    assert is_json_equal(list(split_node_data(deep_merge(cluster, node), common, node, cluster)), [node, cluster])


@pytest.mark.slow
@given(DOCUMENTS, DOCUMENTS, DOCUMENTS, st.sets(KEYS))
def test_split_loses_no_data(
    data: dict[str, Any], node: dict[str, Any], cluster: dict[str, Any], common: set[str]
) -> None:
    node_values, cluster_values = split_node_data(data, common, node, cluster)
    for key, value in data.items():
        assert key in node_values or key in cluster_values
        if key not in node_values:
            assert is_json_equal(cluster_values[key], value)
        elif key not in cluster_values or not isinstance(node_values[key], dict):
            assert is_json_equal(node_values[key], value)
    assert data.keys() == node_values.keys() | cluster_values.keys()


@pytest.mark.slow
@given(st.lists(DOCUMENTS, min_size=1, max_size=4))
def test_common_keys_are_equal_on_all_nodes(documents: list[dict[str, Any]]) -> None:
    common_keys = find_common_keys(documents)
    for key in {key for document in documents for key in document}:
        assert (key in common_keys) == all(
            key in other and is_json_equal(other[key], documents[0].get(key)) for other in documents
        )


def test_common_keys_respect_types_and_exclude_node_facts() -> None:
    assert find_common_keys([{"a": 1, "b": 1}, {"a": True, "b": 1}]) == {"b"}
    assert find_common_keys([{"uid": "1", "fqdn": "a", "c": None}]) == {"c"}
    assert find_common_keys([]) == frozenset()


@pytest.mark.parametrize(
    ("data", "layout"),
    [
        ({"openstack_version": "mitaka-9.0", "fuel_version": "10.0"}, Layout.FUEL9),
        ({"openstack_version": "newton-10.0"}, Layout.FUEL10),
        ({"openstack_version": "ocata-11.0"}, Layout.FUEL10),
        ({"openstack_version": "2015.1.0-8.0"}, Layout.FUEL9),
        ({"openstack_version": 7, "fuel_version": "10.0"}, Layout.FUEL10),
        ({"openstack_version": "newton", "fuel_version": "9.0"}, Layout.FUEL9),
        ({}, Layout.FUEL9),
    ],
)
def test_release_determines_the_layout(data: dict[str, Any], layout: Layout) -> None:
    assert detect_release_layout(data) is layout


def upload_from_nailgun(master: Master, data: dict[str, Any]) -> Report:
    master.use_nailgun()
    unused_client: Any = None
    nodes = NailgunNodes(unused_client, master.run_fields["node_list"])
    nodes.data = {"1": data}
    return replace(master.build_run(), nodes=nodes, source=NailgunSource(nodes)).sync()


@pytest.mark.parametrize("has_records", [True, False])
def test_upload_keeps_the_own_value_below_an_override(master: Master, *, has_records: bool) -> None:
    master.sync_override("astute", {"debug": True})
    if not has_records:
        master.lose_records()
    records = master.get_values("bookkeeping")
    report = upload_from_nailgun(master, master.read("astute") | {"debug": "new", "role": "new"})
    assert (report.problems, report.writes) == ((), 0)
    assert (master.get_values("astute")["debug"], master.get_values("astute")["role"]) == (False, "new")
    assert master.get_values("bookkeeping") == records


def test_files_replace_a_first_upload_without_doubt(master: Master) -> None:
    upload_from_nailgun(master, master.read("astute") | {"debug": True})
    assert master.sync().problems == ()
    assert master.get_values("astute")["debug"] is False

"""The index of nodes in ConfigDB is only a cache."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from configdb_sync.basics.common.jsonvalues import Document
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE
from configdb_sync.core.overrides.store.storage import OverrideStorage
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine


@pytest.fixture
def cloud(cli: CommandLine, tmp_path: Path) -> Iterator[Cloud]:
    settings = {"levels": "role=%{role},nodes=%{fqdn}", "configdb_database": f"sqlite:///{tmp_path}/configdb.sqlite"}
    with closing(Cloud(tmp_path / "nodes", cli, {**DEFAULT_SETTINGS, **settings})) as cloud:
        cloud.add_node(10, "cinder")
        cloud.add_node(2)
        cloud.sync()
        yield cloud


@pytest.mark.slow
def test_another_master_lists_nodes_without_reading_their_values(cloud: Cloud) -> None:
    master = cloud.add_master()
    del master.settings["levels"]
    cloud.command_line.requests.clear()
    assert [(node.name, dict(node.levels)["role"]) for node in master.env.nodes.list()] == [
        ("Server 2", "compute"),
        ("Server 10", "cinder"),
    ]
    assert not any("example.com" in request.path for request in cloud.command_line.requests)


@pytest.mark.slow
@pytest.mark.parametrize("index", [{}, {"inventory": "damaged"}, {"inventory": {"nodes": [{"id": "2"}]}}])
def test_nodes_are_found_without_a_usable_index(cloud: Cloud, index: Document) -> None:
    env = cloud.env
    nodes = env.nodes.list()
    with env.session.open_client() as client:
        definition = OverrideStorage.open(client, env.id).definitions[BOOKKEEPING_DATA_SOURCE]
        bookkeeping = client.get_values(env.id, (), definition)
        del bookkeeping["inventory"]
        client.put_values(env.id, (), definition, {**bookkeeping, **index})
    assert env.nodes.list() == nodes


@pytest.mark.slow
def test_syncing_one_node_updates_it_in_the_index_and_keeps_the_others(cloud: Cloud) -> None:
    cloud.rewrite(2, user_node_name="Renamed")
    cloud.sync(node=2)
    assert [node.name for node in cloud.env.nodes.list()] == ["Renamed", "Server 10"]


@pytest.mark.slow
def test_new_node_with_the_same_fqdn_replaces_the_old_one_in_the_index(cloud: Cloud) -> None:
    cloud.remove_node(2)
    cloud.add_node(7, fqdn="node-2.example.com")
    cloud.sync()
    assert [node.id for node in cloud.env.nodes.list()] == ["7", "10"]

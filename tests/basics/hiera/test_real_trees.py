"""Data sources of the real environments' nodes."""

import pytest
import yaml

from configdb_sync.basics.hiera.data_source_config import DEFAULT_DATA_SOURCES
from configdb_sync.basics.hiera.data_sources import map_data_sources_to_files
from configdb_sync.basics.hiera.layouts import Layout, detect_layout, extract_facts
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.fuel.nodes.node_files import NodeSnapshot
from tests.support.fixtures import require_data


@pytest.mark.needs("real-data")
@pytest.mark.parametrize(
    ("env_id", "layout", "expected"),
    [
        (37, Layout.FUEL9, {"astute", "globals"}),
        (13, Layout.FUEL9, {"astute"}),
        (16, Layout.FUEL9, {"astute", "override/node", "override/configuration/cluster", "plugins/ldap"}),
        (7, Layout.FUEL10, {"cluster", "node", "override/configuration/cluster", "plugins/ldap"}),
    ],
)
def test_every_file_of_the_real_environments_has_its_data_source(
    env_id: int, layout: Layout, expected: set[str]
) -> None:
    nodes = DirectoryNodes(require_data() / f"clusters/env-{env_id}", env=env_id)
    data_sources: set[str] = set()
    for snapshot in nodes.read(nodes.list_ids()):
        assert isinstance(snapshot, NodeSnapshot)
        assert detect_layout(snapshot.files) is layout
        documents = {path: yaml.load(snapshot.files[path].content, yaml.CSafeLoader) for path in layout.base_files}
        facts = extract_facts(layout, documents)
        assert (facts.uid, facts.environment) == (snapshot.node_id, env_id)
        node_map = map_data_sources_to_files(DEFAULT_DATA_SOURCES[layout], facts.scope, snapshot.files)
        assert (node_map.undeclared, node_map.errors, node_map.notes) == ((), {}, {})
        data_sources |= {node_map.files[path] for path in snapshot.files}
    assert data_sources == expected

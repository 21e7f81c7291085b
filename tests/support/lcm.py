"""Fill ConfigDB as fuel-plugin-lcm's uploader did, with one document per directory.

A file directly in ``/etc/hiera`` is its own data source. For any other file, the directory is the data source and the
file name is a key in it. All environments share one component, and documents without a data source in it are skipped.
"""

from __future__ import annotations

from pathlib import Path, PurePosixPath

from configdb_sync.common.jsonvalues import Json
from configdb_sync.common.names import LevelPath
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.hiera.documents import HieraReader

COMPONENT = "fuel9.0"
DATA_SOURCES = (
    *(f"override/{name}" for name in ("node", "class", "module", "plugins", "common", "configuration")),
    *("override/configuration/role", "override/configuration/cluster", "class", "module", "nodes", "globals"),
    *("deleted_nodes", "astute", "plugins", "override"),
)


def read_documents(hiera_dir: Path) -> dict[str, dict[str, Json]]:
    """Return a node's documents by data source."""
    documents: dict[str, dict[str, Json]] = {}
    for path in sorted(hiera_dir.rglob("*.yaml")):
        name = PurePosixPath(path.relative_to(hiera_dir).with_suffix("").as_posix())
        values = dict(HieraReader().read(path.read_bytes()).values)
        if len(name.parts) == 1:
            documents[str(name)] = values
        else:
            documents.setdefault(str(name.parent), {})[name.name] = values
    return documents


def upload_trees(client: ConfigDBClient, env: int, nodes_dir: Path, parent_levels: LevelPath = ()) -> None:
    """Create the environment and upload its nodes. ``parent_levels`` are the hierarchy levels above the node level."""
    component = client.create_component(COMPONENT, DATA_SOURCES)
    client.create_environment(env, [component.id], [*(name for name, _ in parent_levels), "nodes"])
    definition_ids = {definition.name: definition.id for definition in component.definitions}
    for node_dir in sorted(nodes_dir.iterdir()):
        node_id = node_dir.name.removeprefix("node-")
        for name, document in read_documents(node_dir / "etc/hiera").items():
            if name in definition_ids:
                client.put_values(env, (*parent_levels, ("nodes", node_id)), definition_ids[name], document)

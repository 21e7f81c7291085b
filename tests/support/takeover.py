"""Small environments whose ConfigDB was filled by an older plugin, which ``lcm`` imitates."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from configdb_sync.api.embedded import connect_embedded
from configdb_sync.common.names import LevelPath
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.connect import connect
from configdb_sync.configdb.model import ChangeAuthor
from tests.support import lcm
from tests.support.command_line import CommandLine, snapshot_contents
from tests.support.trees import create_node_tree

FQDN = "node-1.example.com"
FILES: dict[str, dict[str, Any]] = {
    "plugins/ldap": {"ldap": {"url": "ldap://own", "page": 0}, "more": 1},
    "plugins/backup": {"backup": {"on": True}},
    "override/plugins": {"tuning": {"a": 1}},
    "override/common": {"common": 1},
    f"override/node/{FQDN}": {"debug": True, "nova": {"debug": True}},
    "override/configuration/cluster": {"configuration": {"nova_config": {"x": 1}}},
    "override/configuration/role": {"configuration": {"nova_config": {"y": 1}}},
    f"override/configuration/{FQDN}": {"configuration": {"nova_config": {"z": 1}}},
    "class/one": {"c": 1},
    "override/class/two": {"d": 1},
}


class DirectoryEntry(NamedTuple):
    """A file in a directory document: the document's name, the file's key in it, and the file's own data source."""

    directory: str
    stem: str
    data_source: str

    @property
    def path(self) -> str:
        """The file's path below ``/etc/hiera``, without ``.yaml``."""
        return f"{self.directory}/{self.stem}"


DIRECTORY_ENTRIES = [
    DirectoryEntry("plugins", "ldap", "plugins/ldap"),
    DirectoryEntry("override", "plugins", "override/plugins"),
    DirectoryEntry("override/node", FQDN, "override/node"),
    DirectoryEntry("override/configuration", "cluster", "override/configuration/cluster"),
    DirectoryEntry("override/configuration", FQDN, "override/configuration/node"),
    DirectoryEntry("class", "one", "class/one"),
    DirectoryEntry("override/class", "two", "override/class/two"),
]
DIRECTORIES = ("plugins", "override", "override/node", "override/configuration", "class", "override/class")


@dataclass
class LcmCloud:
    """Nodes, and a ConfigDB that an older plugin filled from them."""

    command_line: CommandLine
    nodes_dir: Path
    env: int
    url: str | None = None

    @property
    def server_options(self) -> tuple[str, ...]:
        return () if self.url is None else ("--configdb", self.url)

    @contextmanager
    def open_client(self, author: str | None = None, comment: str | None = None) -> Iterator[ConfigDBClient]:
        self.command_line.state.mkdir(mode=0o700, exist_ok=True)
        database = f"sqlite:///{self.command_line.state}/configdb.sqlite"
        writer = ChangeAuthor(None, author, comment)
        with connect(self.url, author=writer) if self.url else connect_embedded(database, author=writer) as client:
            yield client

    def upload(self) -> LcmCloud:
        """Fill ConfigDB from the nodes as the older plugin did, and return ``self``."""
        with self.open_client() as client:
            lcm.upload_trees(client, self.env, self.nodes_dir)
        return self

    def sync(self, *options: object) -> Any:
        return self.command_line("sync", "--env", self.env, "--from", self.nodes_dir, *self.server_options, *options)

    def sync_json(self, *options: object) -> Any:
        return self.sync("--format", "json", *options).json

    def plan(self, *options: object) -> Any:
        return self.command_line("plan", "--env", self.env, "--from", self.nodes_dir, *self.server_options, *options)

    def put_overrides(
        self, data_source: str, document: dict[str, Any], node: str | None = "1", **author_fields: str
    ) -> None:
        with self.open_client(**author_fields) as client:
            client.put_overrides(self.env, build_levels(node), self.get_definition_id(client, data_source), document)

    def get_overrides(self, data_source: str, node: str | None = "1") -> dict[str, Any]:
        with self.open_client() as client:
            return client.get_overrides(self.env, build_levels(node), self.get_definition_id(client, data_source))

    def get_values(self, data_source: str, node: str = "1") -> dict[str, Any]:
        with self.open_client() as client:
            return client.get_values(self.env, build_levels(node), self.get_definition_id(client, data_source))

    def get_definition_id(self, client: ConfigDBClient, data_source: str) -> int:
        environment = client.get_environment(self.env)
        assert environment is not None
        return client.get_definitions(environment)[data_source].id

    def read_file(self, path: str, node: str = "1") -> Any:
        file = self.nodes_dir / f"node-{node}/etc/hiera/{path}.yaml"
        return yaml.safe_load(file.read_text()) if file.exists() else None

    def list_paths(self) -> set[str]:
        return {str(path.relative_to(self.nodes_dir)) for path in self.nodes_dir.rglob("*.yaml")}

    def assert_idle(self) -> None:
        """Assert that another sync changes nothing and reports nothing."""
        original_files = snapshot_contents(self.nodes_dir)
        self.command_line.pop_writes()
        report = self.sync_json()
        assert (report["exit_code"], report["uploads"], report["writes"]) == (0, 0, 0), report
        assert not any(node["moves"] or node["problems"] for node in report["nodes"])
        assert self.command_line.pop_writes() == []
        assert snapshot_contents(self.nodes_dir) == original_files


def build_levels(node: str | None) -> LevelPath:
    return () if node is None else (("nodes", node),)


def create_lcm_cloud(
    cli: CommandLine, directory: Path, env: int = 5, url: str | None = None, *node_ids: str
) -> LcmCloud:
    """Create node directories, by default only for node 1. Call ``upload`` on the result to fill ConfigDB."""
    for node_id in node_ids or ("1",):
        files = {
            name.replace(FQDN, f"node-{node_id}.example.com").replace("/", "__"): yaml.safe_dump(values)
            for name, values in FILES.items()
        }
        create_node_tree(directory / "trees", node_id, env, **files)
    return LcmCloud(cli, directory / "trees", env, url)

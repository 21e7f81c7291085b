"""The nodes of the real environments, with Hiera configurations that read either their files or ConfigDB."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from configdb_sync.basics.hiera.hierarchy import Hierarchy
from tests.hiera_backend.backend import write_settings

_LEVELS = (
    "plugins/ldap",
    "override/node/{fqdn}",
    "override/class/%{{calling_class}}",
    "override/plugins",
    "override/common",
    "override/configuration/{fqdn}",
    "override/configuration/role",
    "override/configuration/cluster",
    "override/configuration/default_route",
    "class/%{{calling_class}}",
    "deleted_nodes",
    "nodes",
    "globals",
)


class _PuppetLoader(yaml.CSafeLoader):
    """Also reads the Symbols that Puppet 3 writes to ``globals.yaml``."""


_PuppetLoader.add_constructor("!ruby/sym", lambda _, node: f":{node.value}")


@dataclass(frozen=True)
class RealNode:
    """A node's Hiera data directory, and its documents by path without ``.yaml``."""

    environment: int
    datadir: Path
    documents: Mapping[str, Mapping[str, Any]]

    @property
    def facts(self) -> Mapping[str, Any]:
        facts: dict[str, Any] = {}
        for name in ("cluster", "node", "astute"):
            facts |= self.documents.get(name, {})
        return facts

    @property
    def uid(self) -> str:
        return str(self.facts["uid"])

    @property
    def keys(self) -> list[str]:
        """All top-level keys of all files."""
        return sorted({key for document in self.documents.values() for key in document})

    def list_levels(self, fqdn: str) -> list[str]:
        """Return the hierarchy of Fuel 9 or 10, highest priority first."""
        base_levels = ["astute"] if "astute" in self.documents else ["node", "cluster"]
        return [*(level.format(fqdn=fqdn) for level in _LEVELS), *base_levels]

    def create_hiera3_case(self, work_dir: Path, **settings: Any) -> dict[str, Any]:
        """Write a hiera.yaml for each backend, and return the case for ``run_hiera3``."""
        settings_file = self._write_settings(work_dir, settings)
        paths = {backend: settings_file.with_name(f"{backend}.yaml") for backend in ("yaml", "configdb")}
        for backend, path in paths.items():
            config = {
                ":backends": [backend],
                ":hierarchy": self.list_levels("%{::fqdn}"),
                ":yaml": {":datadir": str(self.datadir)},
                ":merge_behavior": "deeper",
                ":configdb": {":config": str(settings_file)},
            }
            path.write_text(yaml.safe_dump(config))
        return {
            "config": str(paths["yaml"]),
            "other_config": str(paths["configdb"]),
            "scope": {"::fqdn": self.facts["fqdn"]},
            "keys": self.keys,
        }

    def create_hiera5_case(self, work_dir: Path, merges: list[str], **settings: Any) -> dict[str, Any]:
        """Create a Puppet environment for each backend, and return the case for ``run_hiera5``."""
        levels = [level for level in self.list_levels("%{facts.fqdn}") if "calling" not in level]
        paths = [f"{level}.yaml" for level in levels]
        options = {"config": str(self._write_settings(work_dir, settings)), "datadir": str(self.datadir)}
        hierarchy_entries: dict[str, dict[str, Any]] = {
            "files": {"name": "files", "data_hash": "yaml_data", "datadir": str(self.datadir), "paths": paths},
            "configdb": {"name": "ConfigDB", "data_hash": "configdb::data", "uris": levels, "options": options},
        }
        environment_names = {backend: f"{backend}_{self.environment}_{self.uid}" for backend in hierarchy_entries}
        for backend, entry in hierarchy_entries.items():
            directory = work_dir / "environments" / environment_names[backend]
            directory.mkdir(parents=True)
            (directory / "hiera.yaml").write_text(yaml.safe_dump({"version": 5, "hierarchy": [entry]}))
        return {
            "environment": environment_names["files"],
            "other_environment": environment_names["configdb"],
            "facts": {"fqdn": self.facts["fqdn"]},
            "keys": self.keys,
            "merges": merges,
        }

    def _write_settings(self, work_dir: Path, settings: Mapping[str, Any]) -> Path:
        directory = work_dir / f"{self.environment}-{self.uid}"
        return write_settings(directory, environment=self.environment, levels=f"nodes={self.uid}", **settings)


def iter_real_nodes(environment: int, root: Path) -> Iterator[RealNode]:
    """Yield a node for each directory in ``root``."""
    for directory in sorted(root.iterdir()):
        datadir = directory / "etc/hiera"
        documents = {
            str(path.relative_to(datadir)).removesuffix(".yaml"): yaml.load(path.read_bytes(), _PuppetLoader)
            for path in sorted(datadir.rglob("*.yaml"))
        }
        yield RealNode(environment, datadir, documents)


def resolve_paths(hierarchy: Hierarchy, scope: Mapping[str, Any]) -> list[str]:
    """Return the levels that Hiera reads if ``scope`` has all variables."""
    return list(dict.fromkeys(level.file.removesuffix(".yaml") for level in hierarchy.resolve(scope) if level.file))

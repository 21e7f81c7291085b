"""Nodes whose Hiera files and hierarchies differ, as they do in a cloud with other plugins and local history."""

import itertools
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from typing import Any

import yaml

from configdb_sync.fuel.nodes.tree_writing import MARKER_FILE
from tests.support.cloud import ENVIRONMENT_ID
from tests.support.manifests import write_files

LEVELS = (
    *("plugins/first", "plugins/second", "site", "override/node/%{::fqdn}", "override/class/%{calling_class}"),
    *("override/module/%{calling_module}", "override/plugins", "override/common", "override/configuration/%{::fqdn}"),
    *("override/configuration/role", "override/configuration/cluster", "override/configuration/default_route"),
    *("override/configuration/remove_ovs_usage", "class/%{calling_class}", "module/%{calling_module}"),
    *("deleted_nodes", "nodes", "old_admin_user", "globals"),
)
"""Fuel's levels above the base files, with two plugins and a local level that is not a data source."""
BASE_LEVELS = {"fuel-9": ("astute",), "fuel-10": ("node", "cluster")}
CALLER = {"calling_class": "nova::api", "calling_module": "nova"}
_EMPTY_TEXTS = ("", "---\n", "--- {}\n", "# Nothing is set here.\n")
_UNRELATED_FILES: tuple[dict[str, str], ...] = (
    {"override/module/nova.yaml": "local_module: 1\n"},
    {"class/glance.yaml": "", "plugins/local.yaml": "local_plugin: {enabled: true}\n"},
    {},
)


def add_unrelated_files(root: Path, node_id: int) -> None:
    """Give a node files that its neighbors lack. No test overrides their keys, so a model can ignore them."""
    write_files(root / f"node-{node_id}/etc/hiera", _UNRELATED_FILES[(node_id - 1) % len(_UNRELATED_FILES)])


@dataclass
class GeneratedNode:
    """A node with random files. Each generated value is unique, so its author is never in doubt.

    Attributes:
        originals: The text that Fuel or another tool last wrote to each existing file.
    """

    root: Path
    id: int
    layout: str
    random: Random
    originals: dict[Path, str] = field(default_factory=dict)
    _numbers: itertools.count[int] = field(default_factory=lambda: itertools.count(100))

    @property
    def role(self) -> str:
        """The node's only role."""
        return ("cinder", "controller", "compute")[self.id % 3]

    @property
    def fqdn(self) -> str:
        """The node's name."""
        return f"node-{self.id}.example.com"

    @property
    def datadir(self) -> Path:
        """The node's ``/etc/hiera``."""
        return self.root / f"node-{self.id}/etc/hiera"

    def install(self) -> None:
        """Create the base files, the hierarchy and some other files."""
        self.write_base_files()
        self.write_hierarchy()
        for level in self.random.sample(LEVELS, self.random.randint(0, 7)):
            self.write_level(level)

    def write_base_files(self) -> None:
        """Upload new settings, as Fuel does."""
        facts = {"uid": str(self.id), "fqdn": self.fqdn, "deployment_id": ENVIRONMENT_ID, "roles": [self.role]}
        if self.layout == "fuel-9":
            self._write("astute", yaml.safe_dump(facts | self._generate_values()))
        else:
            self._write("node", yaml.safe_dump(facts | self._drop_keys(self._generate_values())))
            self._write("cluster", yaml.safe_dump(self._generate_values()))

    def write_hierarchy(self) -> None:
        """Write a ``hiera.yaml`` that lacks some levels, and may have an unusual order."""
        levels = [level for level in LEVELS if self.random.random() < 0.8]
        if self.random.random() < 0.3:
            self.random.shuffle(levels)
        config = {
            ":backends": ["yaml"],
            ":yaml": {":datadir": "/etc/hiera"},
            ":hierarchy": [*(level + "%{disable_globals_yaml}" for level in levels), *BASE_LEVELS[self.layout]],
            ":merge_behavior": "deeper",
            ":logger": "noop",
        }
        self.datadir.with_suffix(".yaml").write_text(yaml.safe_dump(config))

    def write_level(self, level: str) -> None:
        """Add or replace a level's file, which may be empty."""
        values = self._drop_keys(self._generate_values() | {"local": next(self._numbers)})
        is_flow = self.random.choice([False, False, None])
        text = yaml.safe_dump(values, default_flow_style=is_flow, explicit_start=self.random.random() < 0.5)
        self._write(level, self.random.choice(_EMPTY_TEXTS) if self.random.random() < 0.25 else text)

    def change_a_file(self) -> None:
        """Add, replace or delete a file, as another tool does. It may be a file that a sync created."""
        existing_levels = [level for level in LEVELS if self._locate(level).exists()]
        level = self.random.choice(self.random.choice([existing_levels or LEVELS, LEVELS]))
        if level in existing_levels and self.random.random() < 0.5:
            self._locate(level).unlink()
            self.originals.pop(self._locate(level), None)
        else:
            self.write_level(level)

    def read_files(self) -> dict[Path, str]:
        """Return the current files, for a comparison with ``originals``."""
        # A directory that a sync created stays, with its empty marker file, if another tool has used it too.
        paths = (path for path in self.datadir.rglob("*") if path.is_file() and path.name != MARKER_FILE)
        return {path: path.read_bytes().decode() for path in paths}

    def _generate_values(self) -> dict[str, Any]:
        number = next(self._numbers)
        nova = {"port": number, "db": {"host": f"db-{number}", "pool": number}}
        return {"workers": number, "servers": [f"server-{number}"], "nova": nova, "unrelated": number}

    def _drop_keys(self, values: dict[str, Any]) -> dict[str, Any]:
        kept = {key: value for key, value in values.items() if self.random.random() < 0.6}
        return {key: self._drop_keys(value) if isinstance(value, dict) else value for key, value in kept.items()}

    def _locate(self, level: str) -> Path:
        for name, value in {**CALLER, "::fqdn": self.fqdn}.items():
            level = level.replace(f"%{{{name}}}", value)
        return self.datadir / f"{level}.yaml"

    def _write(self, level: str, text: str) -> None:
        path = self._locate(level)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        self.originals[path] = text

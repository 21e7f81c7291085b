"""A small Fuel environment with a master, for tests of overrides."""

import json
import shutil
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.api import Environment, Workspace
from configdb_sync.api.wiring import session
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.hiera.data_source_config import DEFAULT_DATA_SOURCES
from configdb_sync.basics.hiera.layouts import Layout
from configdb_sync.configdb.client.api_paths import build_document_path
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.infrastructure.http.session import ApiCall
from tests.support.clocks import ManualClock
from tests.support.command_line import CommandLine, Result
from tests.support.fixtures import YAML_LOADER

ENVIRONMENT_ID = 5
DATA_SOURCES = ("override/node", "globals", "astute")
"""The data sources that a cloud keeps, besides families such as ``plugins/*``. Each one costs requests."""

DEFAULT_SETTINGS = {
    "parallel": 1,
    "data_sources": [
        f"-{source.name}"
        for source in DEFAULT_DATA_SOURCES[Layout.FUEL9]
        if not source.is_family and source.name not in DATA_SOURCES
    ],
}


@dataclass
class Cloud:
    """Node trees in Fuel 9's layout, a ConfigDB, and a master's state directory.

    Attributes:
        root: The directory of node trees.
        command_line: Holds the state directory, and records the requests to an embedded ConfigDB.
        settings: The settings of both ``env`` and ``cli``. A test may change them at any time.
        clock: The clock of ``env`` and ``cli``. It starts on 2026-01-01 UTC.
    """

    root: Path
    command_line: CommandLine
    settings: dict[str, Any]
    clock: ManualClock = field(default_factory=ManualClock)
    environment_id: int = ENVIRONMENT_ID
    _workspaces: ExitStack = field(default_factory=ExitStack)

    def close(self) -> None:
        """Close the workspaces of all masters."""
        self._workspaces.close()

    @property
    def is_tuning_box(self) -> bool:
        """Whether ConfigDB is tuning-box, which has no versions and no conditional writes."""
        return "configdb" in self.settings

    @property
    def env(self) -> Environment:
        """The environment in a new workspace, whose author is ``alice``."""
        workspace = Workspace(self.command_line.state, author="alice", clock=self.clock, **self.settings)
        return self._workspaces.enter_context(workspace).environment(self.environment_id, self.root)

    def cli(self, *arguments: object, stdin: str = "") -> Result:
        """Run a command against this cloud. ``--env`` is implied, and so is ``--from`` after the first sync."""
        settings_file = self.command_line.state.with_suffix(".yaml")
        settings_file.touch(0o600)
        settings_file.write_text(yaml.safe_dump({"env": self.environment_id, **self.settings}))
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("CONFIGDB_SYNC_SETTINGS", str(settings_file))
            patch.setattr(session, "SystemClock", lambda: self.clock)
            return self.command_line(*arguments, stdin=stdin)

    def sync(self, **options: Any) -> Report:
        """Run a sync, which must succeed."""
        report = self.env.sync(**options)
        assert report.exit_code == 0, str(report)
        return report

    def add_master(self, name: str = "second-master") -> Cloud:
        """Return this cloud as seen by a master that shares only ConfigDB and the nodes."""
        return replace(
            self, command_line=CommandLine(self.command_line.state.with_name(name)), settings=dict(self.settings)
        )

    def add_node(self, node_id: int, *roles: str, **values: Any) -> None:
        """Create a node, by default a compute. ``values`` are added to its ``astute``."""
        roles = roles or ("compute",)
        astute = {
            "uid": str(node_id),
            "fqdn": f"node-{node_id}.example.com",
            "user_node_name": f"Server {node_id}",
            "deployment_id": self.environment_id,
            "role": roles[0],
            "roles": list(roles),
            "workers": 2,
            "nova": {"db_password": "old", "port": 1},
        }
        self.write(node_id, "astute", astute | values)

    def remove_node(self, node_id: int) -> None:
        """Delete a node's tree."""
        shutil.rmtree(self.root / f"node-{node_id}")

    def path(self, node_id: int, source: str = "astute") -> Path:
        """Return the path of a data source's file."""
        name = f"{source}/node-{node_id}.example.com" if source == "override/node" else source
        return self.root / f"node-{node_id}/etc/hiera/{name}.yaml"

    def read(self, node_id: int, source: str = "astute") -> dict[str, Any]:
        """Return the contents of a file, or ``{}`` if it does not exist."""
        path = self.path(node_id, source)
        return (yaml.load(path.read_text(), YAML_LOADER) or {}) if path.exists() else {}

    def read_key(self, key: str, node_ids: Sequence[int] = (1, 2)) -> list[Any]:
        """Return a top-level key of ``astute`` on several nodes."""
        return [self.read(node_id).get(key) for node_id in node_ids]

    def write(self, node_id: int, source: str, document: dict[str, Any]) -> bytes:
        """Write a whole file as Fuel does, and return its bytes."""
        content = yaml.safe_dump(document, explicit_start=True, sort_keys=False).encode()
        for path in (self.path(node_id, source), self._get_original_path(node_id, source)):
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
        return content

    def rewrite(self, node_id: int, source: str = "astute", **values: Any) -> bytes:
        """Write Fuel's last version of a file again, without overrides and with these top-level keys changed."""
        return self.write(node_id, source, (yaml.load(self.read_original(node_id, source), YAML_LOADER) or {}) | values)

    def edit(self, node_id: int, source: str, old: str, new: str) -> None:
        """Replace a text in a file as a person does, whose editor keeps the comments."""
        path = self.path(node_id, source)
        assert old in path.read_text()
        path.write_text(path.read_text().replace(old, new))

    def load_and_dump(self, node_id: int, source: str = "astute") -> None:
        """Write a file's present values to it again as a plugin may do, which drops the comments."""
        self.path(node_id, source).write_text(yaml.safe_dump(self.read(node_id, source), sort_keys=False))

    def read_original(self, node_id: int, source: str = "astute") -> bytes:
        """Return what Fuel last wrote to a file, if anything."""
        path = self._get_original_path(node_id, source)
        return path.read_bytes() if path.exists() else b""

    def read_effective(self, node_id: int, source: str = "astute") -> dict[str, Any]:
        """Return ConfigDB's ``values?effective``."""
        with self._open_document(node_id, source) as (client, levels, definition):
            return client.get_effective(self.environment_id, levels, definition)

    def read_overrides(self, node_id: int | None, source: str = "astute") -> dict[str, Any]:
        """Return the override document of a node, or of the environment for None."""
        with self._open_document(node_id, source) as (client, levels, definition):
            return client.get_overrides(self.environment_id, levels, definition)

    def put_overrides(self, node_id: int | None, source: str, document: dict[str, Any]) -> None:
        """Replace an override document through the ConfigDB API, including its rendered blocks."""
        with self._open_document(node_id, source) as (client, levels, definition):
            client.put_overrides(self.environment_id, levels, definition, document)

    def call_api(self, method: str, node_id: int | None, suffix: str, body: Any = None, source: str = "astute") -> Any:
        """Send a request as another tool would, and return the response's body. ``suffix`` follows the data source."""
        with self._open_document(node_id, source) as (client, levels, definition):
            path = build_document_path(self.environment_id, levels, definition, suffix)
            response = client._call(ApiCall(method, path, None if body is None else json.dumps(body).encode()))
            return json.loads(response.body or "null")

    @contextmanager
    def _open_document(self, node_id: int | None, source: str) -> Iterator[tuple[ConfigDBClient, LevelPath, int]]:
        """Yield a ConfigDB client, and the levels and definition ID that address a node's document in it."""
        workspace_session = self.env.session
        with workspace_session.open_client() as client:
            levels: LevelPath = ()
            if node_id is not None:
                levels = workspace_session.load_inventory(client, self.environment_id).resolve(str(node_id)).levels
            yield client, levels, OverrideStorage.open(client, self.environment_id).definitions[source]

    def _get_original_path(self, node_id: int, source: str) -> Path:
        """Return where the test keeps a copy of what Fuel last wrote to a file."""
        return self.root / f"node-{node_id}/fuel-originals/{source}"

"""A ConfigDB with one environment, for the tests of the command line."""

from pathlib import Path

import pytest

from configdb_sync.api.wiring.embedded import connect_embedded
from tests.cli.support import ENV, NODE, ConfigDBCommands
from tests.configdb.client.legacy import legacy_url

__all__ = ["legacy_url"]


@pytest.fixture
def database_url(tmp_path: Path) -> str:
    """The URL of a ConfigDB database that has environment 7 with node 46."""
    url = f"sqlite:///{tmp_path}/configdb.sqlite"
    with connect_embedded(url) as client:
        component = client.create_component("admin/7", ["globals", "override/plugins"])
        environment = client.create_environment(ENV, [component.id], ["nodes"])
        definition_id = client.get_definitions(environment)["globals"].id
        client.put_values(
            ENV, NODE, definition_id, {"debug": False, "block": {"x": 1, "y": [1, 2]}, "admin": {"password": "p"}}
        )
        client.put_values(ENV, (), definition_id, {"debug": True, "region": "é"})
    return url


@pytest.fixture
def run_command(database_url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ConfigDBCommands:
    """Runs commands against the embedded ConfigDB at ``database_url``."""
    monkeypatch.delenv("CONFIGDB_SYNC_SETTINGS", raising=False)
    return ConfigDBCommands(tmp_path / "state", ("--configdb", "embedded", "--configdb-database", database_url))


@pytest.fixture
def terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make commands wrap their messages as on a terminal of 80 columns."""
    monkeypatch.setattr("configdb_sync.cli.output.get_terminal_width", lambda _stream: 80)

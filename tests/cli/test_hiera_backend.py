"""Which nodes ``admin hiera-backend remove`` works on."""

import contextlib
import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api.wiring import sources
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.errors import BusError, ConfigDBSyncError, EnvironmentMismatchError, NailgunError
from configdb_sync.fuel.mcollective.outcomes import NoReply, Outcome, Reply
from configdb_sync.fuel.nailgun.model import NailgunNode
from tests.support.command_line import CommandLine, Result, create_command_line
from tests.support.rpc import SequentialRpc


@dataclass
class FakeBus(SequentialRpc):
    """A bus whose nodes all have the backend. ``environments`` maps each node ID to its environment."""

    environments: Mapping[str, int]
    called_ids: list[str] = field(default_factory=list)

    def call_node(self, node_id: str, agent: str, action: str, data: Mapping[str, Any]) -> Outcome:
        self.called_ids.append(node_id)
        if node_id not in self.environments:
            return NoReply(node_id, "no reply")
        report = {"environment": self.environments[node_id], "paths": ["/x"], "operator_config": None, "error": None}
        line = f"configdb-sync 1 {json.dumps(report)}\n".encode()
        return Reply(node_id, {"stdout": line, "stderr": b"", "exit_code": 0})

    def discover(self, *, timeout: float, expected: Collection[str] = ()) -> list[str]:
        return ["master", *self.environments]


@dataclass
class FakeNailgun:
    """A Nailgun that lists the nodes of environment 5, or raises an error."""

    node_ids_or_error: tuple[int, ...] | ConfigDBSyncError
    url: str = "http://master:8000"

    def __enter__(self) -> FakeNailgun:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    def list_nodes(self, environment: int) -> list[NailgunNode]:
        if isinstance(self.node_ids_or_error, ConfigDBSyncError):
            raise self.node_ids_or_error
        return [
            NailgunNode(
                node_id,
                f"node-{node_id}.x",
                "ready",
                online=True,
                pending_deletion=False,
                roles=(f"role-{node_id}",),
                name=f"Server {node_id}",
            )
            for node_id in self.node_ids_or_error
        ]


@pytest.fixture
def bus(monkeypatch: pytest.MonkeyPatch) -> FakeBus:
    fake_bus = FakeBus({"1": 5, "2": 5, "3": 7})
    monkeypatch.setattr(sources, "open_bus", lambda _settings: contextlib.nullcontext(fake_bus))
    return fake_bus


@pytest.fixture
def cli(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CommandLine:
    return create_command_line(tmp_path / "state", monkeypatch)


def remove_backend(
    cli: CommandLine, monkeypatch: pytest.MonkeyPatch, nailgun: FakeNailgun | None, *arguments: object
) -> Result:
    """Run ``admin hiera-backend remove`` on environment 5 with this Nailgun, or with none."""
    monkeypatch.setattr(Session, "connect_nailgun", lambda session, **_: nailgun)
    return cli("admin", "hiera-backend", "remove", "--env", 5, "--mco-timeout", 1, *arguments)


def get_node_results(result: Result) -> dict[str, str]:
    return {node["node"]: node["result"] for node in result.json["nodes"]}


JSON = ("--format", "json")


def test_backend_is_removed_by_default_from_replying_nodes_and_those_in_nailgun(
    cli: CommandLine, bus: FakeBus, monkeypatch: pytest.MonkeyPatch
) -> None:
    without_nailgun = remove_backend(cli, monkeypatch, None, *JSON)
    assert without_nailgun.code == ExitCode.OK
    assert get_node_results(without_nailgun) == {"1": "removed", "2": "removed", "3": "skipped"}
    # Node 2 was removed from Nailgun but still has the backend. Node 4 does not reply, and may have it.
    with_nailgun = remove_backend(cli, monkeypatch, FakeNailgun((1, 4)), *JSON)
    assert with_nailgun.code == ExitCode.PARTIAL
    assert get_node_results(with_nailgun) == {"1": "removed", "2": "removed", "3": "skipped", "4": "failed"}
    assert "master" not in bus.called_ids


def test_source_that_cannot_write_is_rejected(cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> None:
    result = remove_backend(cli, monkeypatch, FakeNailgun((1,)), "--from", "nailgun")
    assert result.code == ExitCode.USAGE
    assert "cannot change files" in result.err


def test_environment_deleted_from_nailgun_can_be_cleaned_up(
    cli: CommandLine, bus: FakeBus, monkeypatch: pytest.MonkeyPatch
) -> None:
    result = remove_backend(cli, monkeypatch, FakeNailgun(EnvironmentMismatchError("there is no environment 5")), *JSON)
    assert (result.code, get_node_results(result)["2"]) == (ExitCode.OK, "removed")


def test_failing_nailgun_stops_the_command_unless_nodes_are_given(
    cli: CommandLine, bus: FakeBus, monkeypatch: pytest.MonkeyPatch
) -> None:
    failing_nailgun = FakeNailgun(NailgunError("unavailable"))
    assert remove_backend(cli, monkeypatch, failing_nailgun).code == ExitCode.NODES
    assert bus.called_ids == []
    assert get_node_results(remove_backend(cli, monkeypatch, failing_nailgun, "--node", "2,1", *JSON)) == {
        "1": "removed",
        "2": "removed",
    }


def test_nodes_are_selected_by_any_name_or_role(
    cli: CommandLine, bus: FakeBus, monkeypatch: pytest.MonkeyPatch
) -> None:
    for selection in ("--node=node-2.x", "--node=node-2", "--node=Server 2", "--role=role-2"):
        result = remove_backend(cli, monkeypatch, FakeNailgun((1, 2)), selection, *JSON)
        assert (result.code, get_node_results(result)) == (ExitCode.OK, {"2": "removed"})
    result = remove_backend(cli, monkeypatch, None, "--node", "node-9.x")
    assert result.code == ExitCode.USAGE
    assert "node-9.x" in result.err
    assert remove_backend(cli, monkeypatch, None, "--node", ",").code == ExitCode.USAGE
    node_of_other_environment = remove_backend(cli, monkeypatch, None, "--node", "3")
    assert node_of_other_environment.code == ExitCode.PARTIAL
    assert node_of_other_environment.out.startswith("node 3: failed")
    assert "environment 7" in node_of_other_environment.out


def test_unavailable_bus_stops_the_command(cli: CommandLine, bus: FakeBus, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object, **__: object) -> list[str]:
        raise BusError("unavailable")

    monkeypatch.setattr(FakeBus, "discover", fail)
    assert remove_backend(cli, monkeypatch, None).code == ExitCode.NODES

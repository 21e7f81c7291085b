"""A file is shown as current only if nothing about it awaits a sync or a deployment."""

import shutil
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from msgspec import structs

from configdb_sync.api.service import ServiceApi
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.settings.loader import read_settings
from configdb_sync.core.overrides.tracking.rows import decode_nodes, encode_node
from configdb_sync.core.overrides.tracking.states import DeploymentState, KeyState, State
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.errors import ConfigDBError
from configdb_sync.infrastructure.store.tracked_nodes import TrackedRow
from configdb_sync.operations.status import file_states
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.operations.status.parameters import DocumentQuery, MatrixQuery, OverridesQuery
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.render.html import get_jinja_environment
from configdb_sync.operations.status.render.links import Links
from configdb_sync.operations.status.views.documents import get_history, get_layers
from configdb_sync.operations.status.views.matrix import get_matrix, read_files
from configdb_sync.operations.status.views.nodes import get_node
from configdb_sync.operations.status.views.overrides import list_overrides
from tests.operations.status.conftest import CLOUD
from tests.support.clocks import ManualClock
from tests.support.command_line import CommandLine
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow


@dataclass(frozen=True)
class WatchedCloud:
    """The synced example cloud, and a reader whose cache lasts as long as a service's."""

    cli: CommandLine
    nodes: Path
    clock: ManualClock
    reader: StatusReader

    def run(self, *arguments: object) -> None:
        source = ("--from", self.nodes) if arguments[0] in {"sync", "watch"} else ()
        result = self.cli(*arguments, *source, "--env", 1)
        assert result.code in {0, 3, 10}, result.err

    def list_unfinished_files(self) -> dict[str, str]:
        """Return the state of each file that is not current, by ``<node>/<data source>``."""
        view = get_matrix(self.reader, 1, MatrixQuery()).view
        return {
            f"{row.node}/{column.name}": " and ".join(states)
            for row in view.nodes
            for column, states in zip(view.data_sources, row.states, strict=True)
            if states not in {(), (State.CURRENT,)}
        }

    def render_file(self) -> str:
        path = self.nodes.parent / "status.html"
        self.run("status", "--html", path)
        return path.read_text().partition("<main")[2]


@pytest.fixture
def cloud(tmp_path: Path) -> Iterator[WatchedCloud]:
    cli, nodes, clock = CommandLine(tmp_path / "state"), tmp_path / "cloud", ManualClock()
    shutil.copytree(CLOUD, nodes, symlinks=True)
    assert cli("sync", "--env", 1, "--from", nodes).code == 0
    session = Session(read_settings({"state": str(cli.state)}, {}))
    clock.advance((session.clock.now() - clock.now()).total_seconds())
    session = replace(session, clock=clock)
    with closing(session.open_registry()) as registry, session.open_client() as client:
        history = StatusHistory(registry.database, clock, session.settings.levels)
        reader = StatusReader(registry, history, ServiceApi(session, lambda: client))
        yield WatchedCloud(cli, nodes, clock, reader)


def test_override_is_pending_then_synced_and_so_is_its_removal(cloud: WatchedCloud) -> None:
    assert cloud.list_unfinished_files() == {}
    cloud.run("override", "set", "max_overflow=40", "--node", 3)
    assert cloud.list_unfinished_files() == {"3/globals": "pending"}
    matrix = get_matrix(cloud.reader, 1, MatrixQuery(state=State.PENDING)).view
    assert [(row.node, set(row.statuses)) for row in matrix.nodes] == [("3", {"ACTIVE", "BUILD", None})]
    environment_table = cloud.render_file().partition("</table>")[0]
    assert "1 of 3 pending" in environment_table
    assert "current" not in environment_table
    cloud.run("sync")
    assert cloud.list_unfinished_files() == {"3/globals": "synced"}
    cloud.run("override", "unset", "max_overflow", "--node", 3)
    assert cloud.list_unfinished_files() == {"3/globals": "pending"}
    (removed,) = get_node(cloud.reader, 1, "3").removed
    assert (removed.key, removed.pending_nodes) == (["max_overflow"], ["3"])
    assert get_node(cloud.reader, 1, "2").removed == []
    assert list_overrides(cloud.reader, 1, OverridesQuery()).removed == [removed]

    cloud.run("sync")
    assert cloud.list_unfinished_files() == {}, "without Nailgun, nothing else would end the removal"
    assert "unknown" not in str(cloud.cli("status"))


def test_shadowed_override_is_pending_in_its_file(cloud: WatchedCloud) -> None:
    cloud.run("override", "set", "debug=true", "--node", 2, "--data-source", "astute")
    assert cloud.list_unfinished_files() == {"2/astute": "pending"}
    assert cloud.cli("status", "--format", "json").out.count('"pending": 1') == 1
    assert len(cloud.cli("status").out.strip().split("\n")) == 2, "the row must fit into 80 columns"


def test_files_of_a_missing_node_are_not_current(cloud: WatchedCloud) -> None:
    shutil.rmtree(cloud.nodes / "node-3")
    cloud.run("sync")
    cloud.run("override", "set", "max_overflow=40", "--role", "compute")
    assert read_files(cloud.reader, 1).node_state_counts["pending"] == 1
    assert cloud.list_unfinished_files().get("3/globals") == "unknown"


def test_file_is_current_once_its_node_is_deployed(cloud: WatchedCloud) -> None:
    cloud.run("override", "set", "max_overflow=40", "--role", "compute")
    cloud.run("sync")
    assert cloud.list_unfinished_files() == {"2/globals": "synced", "3/globals": "synced"}

    def store_verdicts(bodies: Mapping[str, bytes]) -> dict[str, TrackedRow | None]:
        nodes = decode_nodes(bodies)
        rows = {}
        for node_id, state in (("2", DeploymentState.DEPLOYED), ("3", DeploymentState.WAITING)):
            verdict = structs.replace(nodes[node_id].keys[0], state=state, since=1)
            rows[node_id] = encode_node(structs.replace(nodes[node_id], keys=(verdict,)))
        return rows

    tracker = DeploymentTracker(cloud.reader.history.database, 1)
    tracker.store.update(tracker.store.load(), store_verdicts)
    assert cloud.list_unfinished_files() == {"3/globals": "synced"}
    view = list_overrides(cloud.reader, 1, OverridesQuery())
    macros: Any = get_jinja_environment().get_template("macros.html").module
    assert "deployed on 1 of 2" in macros.override_table(view.overrides, 1, Links())


def test_expired_override_and_one_for_a_new_file_are_pending(cloud: WatchedCloud) -> None:
    cloud.run("override", "set", "max_overflow=40", "--node", 3, "--for", "1h")
    cloud.run("sync")
    cloud.run("override", "set", "motto=hi", "--new-key", "--node", 1)
    assert cloud.list_unfinished_files() == {"1/override/node": "pending", "3/globals": "synced"}
    assert "waiting for a sync: motto" in cloud.cli("watch", "--no-notify").out
    cloud.clock.advance(timedelta(hours=2).total_seconds())
    assert cloud.list_unfinished_files() == {"1/override/node": "pending", "3/globals": "pending"}


def test_watch_reveals_drifted_and_unreadable_files(cloud: WatchedCloud) -> None:
    path = cloud.nodes / "node-3/etc/hiera/globals.yaml"
    path.write_text(path.read_text().replace("max_pool_size: 20", "max_pool_size: 30"))
    (cloud.nodes / "node-1/etc/hiera/globals.yaml").write_text("[")
    cloud.run("override", "set", "max_overflow=40", "--node", 2)
    cloud.run("watch", "--no-notify")
    states = cloud.list_unfinished_files()
    assert [states[f"{node}/globals"] for node in "123"] == ["failed", "pending", "drifted"]
    assert "3/astute" not in states
    page = cloud.render_file()
    assert (page.count(">1 of 3 drifted<"), page.count(">1 drifted<")) == (1, 1), "a pending override is not drift"


def test_files_are_unknown_until_the_overrides_have_been_read(
    cloud: WatchedCloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    cloud.run("override", "set", "max_overflow=40", "--node", 3)
    list_key_states, may_finish, calls = ServiceApi.list_key_states, threading.Event(), []

    def fail_and_then_block(api: ServiceApi, environment_id: int) -> Sequence[KeyState]:
        calls.append(environment_id)
        if len(calls) == 1:
            raise ConfigDBError("unavailable")
        may_finish.wait()
        return list_key_states(api, environment_id)

    monkeypatch.setattr(ServiceApi, "list_key_states", fail_and_then_block)
    assert read_files(cloud.reader, 1).node_state_counts["current"] == 0
    monkeypatch.setattr(file_states, "MAX_AWAITED_NODES", 2)
    try:
        assert set(cloud.list_unfinished_files().values()) == {"unknown"}
    finally:
        may_finish.set()
    wait_until(lambda: cloud.list_unfinished_files() == {"3/globals": "pending"})
    assert len(calls) == 2, "a failure must not be cached, but a result must"


def test_file_page_shows_only_the_problems_of_its_node(cloud: WatchedCloud) -> None:
    (cloud.nodes / "node-1/etc/hiera/globals.yaml").write_text("[")
    cloud.run("sync")
    for read in (get_layers, get_history):
        root, failed, healthy = (
            read(cloud.reader, 1, "globals", DocumentQuery(level=level)) for level in ("", "nodes=1", "nodes=2")
        )
        assert (root.status, failed.status, healthy.status, healthy.status_details) == (
            "ERROR",
            "ERROR",
            "ACTIVE",
            None,
        )
        assert root.status_details == failed.status_details


@pytest.mark.parametrize("source", ["astute", "override/node"])
def test_file_page_does_not_list_the_siblings_of_an_overridden_key(cloud: WatchedCloud, source: str) -> None:
    cloud.run("override", "set", "rabbit.user=other", "--node", 2, "--data-source", source)
    view = get_layers(cloud.reader, 1, source, DocumentQuery(level="nodes=2", key="rabbit."))
    assert len(view.leaves) > view.overridden_count == 1
    assert [leaf.key for leaf in view.leaves if leaf.overridden or leaf.override_level] == [["rabbit", "user"]]

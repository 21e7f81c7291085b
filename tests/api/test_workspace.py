"""The Python API: settings, runs, and the default environment and source."""

from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from configdb_sync import Workspace
from configdb_sync.api.wiring import session
from configdb_sync.api.wiring.sources import find_last_source
from configdb_sync.basics.common.clock import SystemClock, generate_run_id
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.plugin.fuel_settings import Master
from configdb_sync.infrastructure.store.runs import DONE, RunInfo, RunJournal, RunNode, RunStore
from tests.support.command_line import CommandLine


class FixedClock(SystemClock):
    def now(self) -> datetime:
        return datetime(2030, 1, 1, tzinfo=UTC)


def create_cloud(parent: Path, environment_id: int) -> Path:
    """Create a directory with the tree of node 12 in the given environment, and return it."""
    cloud = parent / f"cloud-{environment_id}"
    hiera_dir = cloud / "node-12/etc/hiera"
    hiera_dir.mkdir(parents=True)
    (hiera_dir / "astute.yaml").write_text(
        f"uid: 12\nfqdn: n.example.com\ndeployment_id: {environment_id}\nrole: compute\n"
    )
    (hiera_dir / "globals.yaml").write_text("debug: false\n")
    return cloud


@pytest.fixture
def workspace(cli: CommandLine) -> Iterator[Workspace]:
    with Workspace(state=cli.state, author="alice", clock=FixedClock()) as workspace:
        yield workspace


@pytest.mark.slow
def test_each_sync_is_a_new_run_and_prints_nothing(
    workspace: Workspace, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    env = workspace.environment(5, create_cloud(tmp_path, 5))
    assert [node.node for node in env.plan(node="12").nodes] == ["12"]
    assert [env.sync().exit_code, env.sync(node=[12]).exit_code] == [ExitCode.OK, ExitCode.OK]
    with closing(env.session.open_database()) as database:
        runs = RunStore(database, FixedClock()).list_recent()
    assert len({run.id for run in runs}) == 2
    assert {(run.author, run.started) for run in runs} == {("alice", FixedClock().now())}
    assert capfd.readouterr() == ("", "")


@pytest.mark.parametrize("settings", [{"paralel": 2}, {"parallel": 0}, {"author": ""}, {"env": 0}])
def test_invalid_settings_are_rejected(cli: CommandLine, settings: dict[str, Any]) -> None:
    with pytest.raises(SettingsError, match=next(iter(settings))):
        Workspace(cli.state, **settings)


@pytest.mark.parametrize("arguments", [{"node": []}, {"accept": "both"}])
def test_invalid_arguments_change_nothing(workspace: Workspace, tmp_path: Path, arguments: dict[str, Any]) -> None:
    with pytest.raises(SettingsError, match=next(iter(arguments))):
        workspace.environment(5, create_cloud(tmp_path, 5)).sync(**arguments)
    assert workspace.list_environment_ids() == []


@pytest.mark.slow
def test_single_synced_environment_is_the_default(workspace: Workspace, tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match="no environment has been synced"):
        workspace.environment()
    workspace.environment(5, create_cloud(tmp_path, 5)).sync()
    assert workspace.environment().id == 5
    workspace.environment(7, create_cloud(tmp_path, 7)).sync()
    with pytest.raises(SettingsError, match="5, 7"):
        workspace.environment()


def test_env_setting_selects_environment_and_plugin_settings(
    cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = tmp_path / "etc/fuel/cluster/7"
    cluster.mkdir(parents=True)
    (cluster / "astute.yaml").write_text("configdb-sync: {configdb: embedded, tenant: blue}\n")
    monkeypatch.setattr(session, "MASTER", Master(tmp_path))
    monkeypatch.setenv("CONFIGDB_SYNC_ENV", "7")
    with Workspace(cli.state) as workspace:
        default_env, other_env = workspace.environment(), workspace.environment(0)
    assert (default_env.id, default_env.session.settings.tenant) == (7, "blue")
    assert (other_env.id, other_env.session.settings.tenant) == (0, "admin")


@pytest.mark.parametrize(
    ("past_sources", "expected_source"),
    [
        (["nailgun"], "nailgun"),
        (["directory:/a", "nodes", "nailgun"], "mcollective"),
        (["directory:/a", "nodes", "directory:/a"], Path("/a")),
    ],
)
def test_default_source_is_the_last_one_that_read_the_nodes_files(
    workspace: Workspace, past_sources: list[str], expected_source: str | Path
) -> None:
    with closing(workspace.session.open_database()) as database:
        for source in past_sources:
            journal = RunJournal(database, RunInfo(generate_run_id(), 5, source, "alice", "host", 1), FixedClock())
            journal.begin()
            journal.record_node(RunNode("1", DONE, 0, 0, 0), [])
            journal.finish(ExitCode.OK, {}, {}, ["1"], keep_runs=10)
    assert find_last_source(workspace.session, 5) == expected_source
    with pytest.raises(SettingsError, match="no source"):
        workspace.environment(6).plan()


@pytest.mark.slow
def test_mistyped_environment_does_not_affect_defaults(cli: CommandLine, tmp_path: Path) -> None:
    cloud = create_cloud(tmp_path, 5)
    assert cli("sync", "--env", 5, "--from", cloud).code == ExitCode.OK
    assert cli("sync", "--env", 55, "--from", cloud).code != ExitCode.OK
    assert [cli("plan", "--exit-code").code, cli("sync").code] == [ExitCode.OK, ExitCode.OK]

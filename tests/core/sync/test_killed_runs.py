"""After a real process is killed at any point, the next run converges without redoing work."""

import os
import re
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from pathlib import Path

import pytest
import yaml

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.failpoints import VARIABLE
from configdb_sync.infrastructure.store.lease import LEASE_SECONDS
from tests.support import processes
from tests.support.command_line import CommandLine, snapshot_contents
from tests.support.failpoint_names import RUN_NAMES
from tests.support.processes import fork, wait_for_child
from tests.support.trees import create_node_trees

OVERRIDE_OPTIONS = ("--env", 5, "-r", "astute", "--level", "nodes=2", "--key", "nova.debug")
MAIN_WITH_MANUAL_WATCHDOG = """
import sys
from configdb_sync.__main__ import run
from configdb_sync.cli import execution

class ManualWatchdog(execution.Watchdog):
    def _exit_on_timeout(self):
        sys.stderr.write(f"the watchdog waits {self._get_seconds()} s\\n")
        sys.stdin.read()
        self._get_seconds = lambda: 0
        super()._exit_on_timeout()

execution.Watchdog = ManualWatchdog
execution.CLEANUP_TIMEOUT_SECONDS = None
run()
"""
"""The command line with a watchdog whose time is up when standard input is closed."""


def pop_put_paths(cli: CommandLine) -> list[str]:
    return [request.path for request in cli.pop_writes() if request.method == "PUT"]


def run_until_killed(cli: CommandLine, nodes_dir: Path, failpoint: str, *options: object) -> None:
    """Run a sync in a child process, and check that it is killed at the failpoint."""
    assert wait_for_child(fork(lambda: cli("sync", "--env", 5, "--from", nodes_dir, *options), failpoint))


@contextmanager
def start_paused_run(
    state_dir: Path, nodes_dir: Path, failpoint: str, *options: object
) -> Iterator[subprocess.Popen[str]]:
    """Start a run that stops itself at a failpoint. SIGCONT resumes it."""
    # One thread: another might be stopped while it holds the database's write lock.
    arguments = ("sync", "--env", 5, "--from", nodes_dir, "--parallel", 1, *options)
    process = processes.start(state_dir, *arguments, **{VARIABLE: f"{failpoint}:1:STOP"})
    try:
        _, status = os.waitpid(process.pid, os.WUNTRACED)
        assert os.WIFSTOPPED(status), process.communicate()
        yield process
    finally:
        process.kill()
        process.communicate()


def skip_sleeps(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """Let time pass only in sleeps, which return at once. Return the list that receives their seconds."""
    sleeps: list[float] = []
    started_at = SystemClock().now()
    monkeypatch.setattr(SystemClock, "now", lambda _: started_at + timedelta(seconds=sum(sleeps)))
    monkeypatch.setattr(SystemClock, "sleep", lambda _, seconds: sleeps.append(seconds))
    monkeypatch.setattr(SystemClock, "monotonic", lambda _: sum(sleeps))
    return sleeps


def test_killed_first_sync_is_resumed(cli: CommandLine, tmp_path: Path) -> None:
    """Of 40 documents, 25 are uploaded before the kill. The next run sends only the rest."""
    nodes_dir = create_node_trees(tmp_path / "trees", *map(str, range(1, 21)))
    before = snapshot_contents(nodes_dir)
    run_until_killed(cli, nodes_dir, "after-upload:25", "--parallel", 4)
    assert cli("history", "list", "--format", "json").json["entries"][0]["outcome"] == "DIED"
    arguments = ("sync", "--env", 5, "--from", nodes_dir, "--wait", 0)
    result = cli(*arguments, "--format", "json")
    assert result.code == ExitCode.OK
    # Up to three other threads may have finished an upload together with the 25th.
    assert 40 - 25 - 3 <= result.json["uploads"] <= 40 - 25
    assert pop_put_paths(cli)
    assert cli(*arguments).code == ExitCode.OK
    assert pop_put_paths(cli) == []
    assert snapshot_contents(nodes_dir) == before
    outcomes = [run["outcome"] for run in cli("history", "list", "--format", "json").json["entries"]]
    assert outcomes == ["OK", "OK", "DIED"]


@pytest.mark.slow
@pytest.mark.parametrize("point", ["environment-created", "before-upload", "after-upload"])
def test_run_killed_during_upload_is_completed_by_the_next(cli: CommandLine, tmp_path: Path, point: str) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2", "3")
    before = snapshot_contents(nodes_dir)
    run_until_killed(cli, nodes_dir, point)
    assert cli("sync", "--env", 5, "--from", nodes_dir, "--wait", 0).code == ExitCode.OK
    assert snapshot_contents(nodes_dir) == before
    assert cli("config", "get", *OVERRIDE_OPTIONS, "--values").out == "false\n"


@pytest.mark.slow
@pytest.mark.parametrize("point", sorted(RUN_NAMES - {"environment-created", "before-upload", "after-upload"}))
def test_run_killed_during_write_leaves_valid_files_and_removable_overrides(
    cli: CommandLine, tmp_path: Path, point: str
) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2")
    arguments = ("sync", "--env", 5, "--from", nodes_dir, "--wait", 0)
    assert cli(*arguments).code == ExitCode.OK
    original_files = snapshot_contents(nodes_dir)
    path = nodes_dir / "node-2/etc/fuel/cluster/5/astute.yaml"
    original_values = yaml.safe_load(path.read_bytes())
    assert cli("config", "override", *OVERRIDE_OPTIONS, "--type", "bool", "--value", "true").code == ExitCode.OK
    run_until_killed(cli, nodes_dir, point)
    overridden_values = original_values | {"nova": original_values["nova"] | {"debug": True}}
    assert yaml.safe_load(path.read_bytes()) in (original_values, overridden_values)
    assert cli(*arguments).code == ExitCode.OK
    assert yaml.safe_load(path.read_bytes()) == overridden_values
    assert cli("config", "get", *OVERRIDE_OPTIONS, "--values").out == "false\n"
    cli.pop_writes()
    assert cli(*arguments).code == ExitCode.OK
    assert cli.pop_writes() == []
    assert cli("config", "rm-override", *OVERRIDE_OPTIONS).code == ExitCode.OK
    if point in {"after-record", "after-write"}:
        run_until_killed(cli, nodes_dir, point)
    assert cli(*arguments).code == ExitCode.OK
    # A killed run may leave a temporary file, but nothing else.
    assert {
        name: attributes for name, attributes in snapshot_contents(nodes_dir).items() if name in original_files
    } == original_files


@pytest.mark.slow
def test_active_run_blocks_others_and_appears_in_history(cli: CommandLine, tmp_path: Path) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2")
    arguments = ("sync", "--env", 5, "--from", nodes_dir)
    with start_paused_run(cli.state, nodes_dir, "after-upload") as process:
        # This comes first, because the paused run's lease expires in real time.
        assert cli("history", "list", "--format", "json").json["entries"][0]["outcome"] == "RUNNING"
        with pytest.MonkeyPatch.context() as patch:
            sleeps = skip_sleeps(patch)
            result = cli(*arguments, "--wait", 1)
            assert result.code == ExitCode.BUSY
            assert sum(sleeps) > 0.9
            assert "--wait" in result.err
            sleeps.clear()
            assert cli(*arguments, "--wait", 600, "--time-limit", 120).code == ExitCode.BUSY
            assert 100 < sum(sleeps) < 120
        assert cli("plan", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
        process.send_signal(signal.SIGCONT)
        assert cli(*arguments, "--wait", 100).code == ExitCode.OK
        assert process.wait(processes.TIMEOUT_SECONDS) == ExitCode.OK
    assert [run["outcome"] for run in cli("history", "list", "--format", "json").json["entries"]] == ["OK", "OK"]


@pytest.mark.slow
def test_masters_that_share_the_database_wait_for_each_other(
    cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each master has its own state directory and file lock, so only the lease can exclude the other."""
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2")
    assert cli("history", "list").code == ExitCode.OK
    database_options = (
        *("--database", f"sqlite:///{cli.state}/configdb-sync.sqlite"),
        *("--configdb-database", f"sqlite:///{cli.state}/configdb.sqlite"),
    )
    arguments = ("sync", "--env", 5, "--from", nodes_dir)
    with start_paused_run(tmp_path / "other", nodes_dir, "after-upload", *database_options) as process:
        result = cli(*arguments, "--wait", 0)
        assert result.code == ExitCode.BUSY
        assert f"on {socket.gethostname()}" in result.err
        process.kill()
        process.wait()
        # This master cannot know that the other one died, so it must wait for the lease to expire.
        assert cli(*arguments, "--wait", 0).code == ExitCode.BUSY
        sleeps = skip_sleeps(monkeypatch)
        assert cli(*arguments, "--wait", LEASE_SECONDS + 2).code == ExitCode.OK
        assert 0 < sum(sleeps) < LEASE_SECONDS + 2


@pytest.mark.slow
@pytest.mark.parametrize("stage", [(), ("--stage", "main")])
def test_hung_run_ends_in_time_with_a_report(cli: CommandLine, tmp_path: Path, stage: tuple[str, ...]) -> None:
    """ConfigDB accepts connections but never responds."""
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2")
    token, report = tmp_path / "token", tmp_path / "report.json"
    token.touch(mode=0o600)
    token.write_text("0123456789abcdef")
    with socket.create_server(("127.0.0.1", 0)) as server:
        url = f"http://127.0.0.1:{server.getsockname()[1]}"
        arguments = (
            *("sync", "--env", "5", "--from", str(nodes_dir), "--configdb", url, "--configdb-token-file", str(token)),
            *("--time-limit", "3600", "--report", str(report), *stage),
        )
        server.settimeout(processes.TIMEOUT_SECONDS)
        with (
            subprocess.Popen(
                [sys.executable, "-c", MAIN_WITH_MANUAL_WATCHDOG, *arguments],
                env=processes.build_environ(cli.state),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
            ) as process,
            server.accept()[0],
        ):
            out, err = process.communicate(timeout=processes.TIMEOUT_SECONDS)
    assert process.returncode == ExitCode.OUT_OF_TIME, out + err
    (watchdog_seconds,) = re.findall(r"the watchdog waits ([\d.]+) s", err)
    assert 3000 < float(watchdog_seconds) < 3600
    assert "Traceback" not in err
    assert '"kind": "OutOfTime"' in report.read_text()
    if stage:
        assert out.splitlines()[-1].startswith("failed: the time limit was reached")
    assert "OUT_OF_TIME" in cli("history", "list").out


@pytest.mark.slow
def test_interrupted_run_is_recorded(cli: CommandLine, tmp_path: Path) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2")
    with start_paused_run(cli.state, nodes_dir, "after-upload") as process:
        process.send_signal(signal.SIGINT)
        process.send_signal(signal.SIGCONT)
        _, err = process.communicate(timeout=processes.TIMEOUT_SECONDS)
        assert process.returncode == ExitCode.INTERNAL
        assert "interrupted" in err
    assert cli("history", "list", "--format", "json").json["entries"][0]["outcome"] == "INTERRUPTED"
    assert cli("sync", "--env", 5, "--from", nodes_dir, "--wait", 0).code == ExitCode.OK

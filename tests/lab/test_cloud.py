"""``script/lab`` runs a working cloud, shows it in a tour, and leaves the machine as it was."""

import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from unittest import mock

import psutil
import pytest
from click.testing import CliRunner
from conda_packages import CondaError
from pip_directory import PipError

from tests.fuel.nodes.shell import wrap_program
from tests.lab import __main__ as lab_command
from tests.lab.laboratory import find_missing_prerequisite
from tests.support.documents import find_missing_line
from tests.support.fixtures import ROOT
from tests.support.manifests import write_files
from tests.support.waiting import wait_until

HOST_FILES = {"nova.conf": "[DEFAULT]\ncpu_allocation_ratio=99\n", "globals.yaml": "debug: host\n"}
SHORT_OBSERVATION = """
import sys

if "deploy" in sys.argv:
    from configdb_sync.core.deploy.verify import stability

    stability.SETTLE_SECONDS = stability.GRACE_SECONDS = 1.0
"""
"""A ``sitecustomize`` module that keeps ``deploy`` from observing each batch for 22 seconds.

This is safe on a busy machine, because the lab's ``initctl`` returns only when a daemon is ready or has crashed.
"""


@dataclass
class RunningLab:
    """A lab whose cloud has started, with the processes that it had at that time."""

    process: subprocess.Popen[str]
    descendants: list[psutil.Process]
    directory: Path

    def run_as_user(self, script: str) -> str:
        """Run commands in the second terminal, which has a real cloud's variables. They must succeed."""
        variables = {"OS_AUTH_URL": "http://cloud.invalid", "CONFIGDB_SYNC_ENV": "7", "http_proxy": "http://a.invalid"}
        process = subprocess.run(
            ["bash", "-ec", script], env=os.environ | variables, capture_output=True, text=True, check=False
        )
        assert process.returncode == 0, process.stdout + process.stderr
        return process.stdout


def read_until(process: subprocess.Popen[str], text: str) -> str:
    """Return the next lines of a process's output, up to the one that contains ``text``."""
    assert process.stdout is not None
    output = ""
    while text not in output:
        line = process.stdout.readline()
        assert line, output
        output += line
    return output


def is_alive(process: psutil.Process) -> bool:
    try:
        return bool(process.is_running() and process.status() != psutil.STATUS_ZOMBIE)
    except psutil.NoSuchProcess:
        return False


@pytest.fixture
def host_etc(
    needs_mcollective: None, needs_containers: None, needs_node_python: None, needs_curl: None, tmp_path: Path
) -> Iterator[Path]:
    """The ``/etc`` of a host whose own Nova and Hiera files are behind links. The test must not change them."""
    if reason := find_missing_prerequisite():
        pytest.skip(reason)
    etc, files = tmp_path / "etc", tmp_path / "files"
    shutil.copytree("/etc", etc, symlinks=True, ignore=shutil.ignore_patterns("nova", "hiera"))
    files.mkdir()
    for name, content in HOST_FILES.items():
        (files / name).write_text(content)
    for name in ("nova", "hiera"):
        (etc / name).symlink_to(files)
    yield etc
    for name in ("nova", "hiera"):
        assert {path.name: path.read_text() for path in (etc / name).iterdir()} == HOST_FILES


@pytest.fixture
def short_observation(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Apply ``SHORT_OBSERVATION`` to the commands that the test starts."""
    write_files(tmp_path, {"site/sitecustomize.py": SHORT_OBSERVATION})
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "site"))


@contextmanager
def start_lab(etc: Path, *options: str) -> Iterator[RunningLab]:
    """Run the lab on a host with this ``/etc``. On exit, check that all of its processes end."""
    on_host = ["unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /etc; exec "$@"', str(etc)]
    command = [*on_host, sys.executable, "-m", "tests.lab", *options]
    with subprocess.Popen(
        command, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, start_new_session=True
    ) as process:
        try:
            assert "Real:" in read_until(process, "Simulated:")
            # The forwarder to the broker writes its log to the master's directory.
            parent = psutil.Process(process.pid)
            forwarder = next(child for child in parent.children() if is_alive(child) and child.name() == "socat")
            directory = Path(forwarder.open_files()[0].path).parents[1]
            lab = RunningLab(process, parent.children(recursive=True), directory)
            yield lab
        finally:
            process.terminate()
    wait_until(lambda: not any(map(is_alive, lab.descendants)))


@pytest.mark.usefixtures("short_observation")
def test_tour_shows_a_sync_a_rollout_a_rollback_and_a_revert(host_etc: Path) -> None:
    with start_lab(host_etc, "--tour") as lab:
        output = read_until(lab.process, "without --tour")
        assert lab.process.wait() == 0
    expected_lines = (
        "$ upload_data_to_configdb --env 1",
        "Synced environment 1: 3 nodes, 9 documents uploaded...",
        "  debug: false",
        "$ curl ... PUT ...",
        "Synced environment 1...: 3 nodes, 0 documents uploaded, 1 file written...",
        "  debug: true",
        "On node 2, nova-compute is running with debug = True",
        "admin  ACTIVE...",
        "      8.0 -> 4 (node 1)",
        "      0.0 (default) -> 4 (node 3)",
        "On node 3, nova-compute is running with cpu_allocation_ratio = 4.0",
        "...did you mean nova.conf:DEFAULT/cpu_allocation_ratio?...",
        "Rolled back...node 2",
        "Not started: node 3",
        "      4 -> 8.0 (node 1)",
        "...byte for byte...",
    )
    assert find_missing_line(expected_lines, output) is None, output
    assert not lab.directory.exists()


@pytest.mark.long
@pytest.mark.usefixtures("short_observation")
def test_suggested_commands_work_and_ctrl_c_cleans_up(host_etc: Path) -> None:
    with start_lab(host_etc) as lab:
        instructions = read_until(lab.process, "Press Ctrl-C")
        commands = instructions.split("\n\n")[-2]
        # The tour covers direct batches. One more key makes the simulated Fuel redeploy the node.
        redeploy = "configdb-sync override set debug=true --node 2\nconfigdb-sync deploy --node 2 --yes"
        output = lab.run_as_user(commands.replace("configdb-sync deploy", redeploy))
        assert '"cpu_allocation_ratio": 4.0' in output
        assert '"debug": true' in output

        # The key of the bus gives root on the nodes, which share most of the host's file system.
        search = ["grep", "-rlsE", "(psk|pw)-[0-9a-f]{16}", str(lab.directory)]
        assert subprocess.run(search, capture_output=True, check=False).stdout
        assert not subprocess.run(search, user="nobody", group="nogroup", capture_output=True, check=False).stdout

        def press_ctrl_c() -> bool:
            os.killpg(lab.process.pid, signal.SIGINT)
            return lab.process.poll() is not None

        wait_until(press_ctrl_c)
        assert lab.process.returncode == 0
    assert not lab.directory.exists()


def test_killed_lab_leaves_no_process(host_etc: Path) -> None:
    with start_lab(host_etc) as lab:
        lab.process.kill()
    shutil.rmtree(lab.directory)


def run_script_without_installer(directory: Path, name: str, *options: str) -> subprocess.CompletedProcess[str]:
    """Run a copy of a script as an ordinary user would. It fails if it tries to install anything."""
    (directory / "script/support").mkdir(parents=True)
    for path in (f"script/{name}", "script/support/help"):
        shutil.copy(ROOT / path, directory / path)
    environ = {"PATH": wrap_program(directory, "id", "echo 1000; exit")}
    command = [str(directory / "script" / name), *options]
    return subprocess.run(command, env=environ, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("name", ["lab", "lint", "lock", "freeze-state"])
def test_help_installs_and_changes_nothing(name: str, tmp_path: Path) -> None:
    process = run_script_without_installer(tmp_path, name, "--help")
    assert (process.returncode, process.stderr) == (0, "")
    assert process.stdout[0].isupper()


def test_help_describes_every_option(tmp_path: Path) -> None:
    help_text = run_script_without_installer(tmp_path, "lab", "--tour", "-h").stdout
    assert set(re.findall(r"--[a-z-]+", help_text)) == {option.opts[0] for option in lab_command.lab.params}


def test_lab_asks_for_root_before_it_installs_anything(tmp_path: Path) -> None:
    process = run_script_without_installer(tmp_path, "lab", "--tour")
    assert process.returncode == 2
    assert "needs root" in process.stderr


@pytest.mark.parametrize("error", [CondaError("no route"), PipError("no route")], ids=["conda-forge", "PyPI"])
def test_offline_lab_says_what_it_needs_and_starts_nothing(
    error: Exception, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(lab_command, "_install_peers", mock.Mock())
    monkeypatch.setattr(lab_command, "ensure_node_python", mock.Mock(side_effect=error))
    monkeypatch.setattr(signal, "signal", mock.Mock())
    monkeypatch.setattr(sys, "argv", ["lab"])
    monkeypatch.delattr(lab_command, "run_cloud")
    with pytest.raises(SystemExit, match=r"no route\nThe first run needs access to conda-forge and PyPI"):
        lab_command.main()
    assert "Starting" not in capsys.readouterr().out


@pytest.mark.parametrize("options", ["--env 2", "--fault 1=silent", "--tour --simulate 3", "--debug --simulate 3"])
def test_options_that_would_be_ignored_are_refused(options: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr("peers.install")
    result = CliRunner().invoke(lab_command.lab, options)
    assert (result.exit_code, options.split(maxsplit=1)[0] in result.output) == (2, True)

"""Installing packages for the tests starts no service, and affects neither other processes nor the machine's policy."""

import os
import signal
import stat
import subprocess
import sys
from functools import partial
from pathlib import Path

import debian
import policy
import pytest

from tests.support import processes

MACHINE_POLICY = "#!/bin/sh\nexit 7\n"
DENIED = 101


@pytest.fixture(params=[MACHINE_POLICY, None], ids=["own policy", "no policy"])
def policy_file(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    path = tmp_path / "policy-rc.d"
    if request.param:
        path.write_text(request.param)
        path.chmod(0o700)
    return path


def read_directory(policy_file: Path) -> dict[str, tuple[str, int]]:
    return {path.name: (path.read_text(), stat.S_IMODE(path.stat().st_mode)) for path in policy_file.parent.iterdir()}


def ask_as_another_process(policy_file: Path) -> int:
    return subprocess.call([policy_file]) if policy_file.exists() else 0


def test_only_our_installation_is_denied_and_the_policy_is_restored_after_an_error(policy_file: Path) -> None:
    files, answer = read_directory(policy_file), ask_as_another_process(policy_file)
    with pytest.raises(ZeroDivisionError), policy.prevent_service_starts(policy_file) as environ:  # noqa: PT012
        assert subprocess.call([policy_file], env=environ) == DENIED
        assert ask_as_another_process(policy_file) == answer
        raise ZeroDivisionError
    assert read_directory(policy_file) == files


def test_killed_installation_denies_nothing_and_the_next_one_cleans_up(policy_file: Path) -> None:
    def install_until_killed() -> None:
        with policy.prevent_service_starts(policy_file):
            os.kill(os.getpid(), signal.SIGKILL)

    files, answer = read_directory(policy_file), ask_as_another_process(policy_file)
    assert processes.wait_for_child(processes.fork(install_until_killed))
    assert ask_as_another_process(policy_file) == answer
    with policy.prevent_service_starts(policy_file) as environ:
        assert subprocess.call([policy_file], env=environ) == DENIED
    assert read_directory(policy_file) == files


def test_second_installation_waits_for_the_first(policy_file: Path) -> None:
    files = read_directory(policy_file)
    program = "import pathlib, policy, sys\nwith policy.prevent_service_starts(pathlib.Path(sys.argv[1])): pass"
    command = [sys.executable, "-c", program, str(policy_file)]
    with policy.prevent_service_starts(policy_file):
        second = subprocess.Popen(command, cwd=Path(policy.__file__).parent, stderr=subprocess.PIPE, text=True)
        assert second.stderr is not None
        first_line = second.stderr.readline()
    second.communicate(timeout=processes.TIMEOUT_SECONDS)
    assert first_line.startswith("waiting for another installation")
    assert (second.returncode, read_directory(policy_file)) == (0, files)


def test_installation_leaves_no_new_peer_enabled(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The machine's own services stay enabled, even if a peer has the same name."""

    def enable(*names: str) -> None:
        for name in names:
            (tmp_path / name).parent.mkdir(exist_ok=True)
            (tmp_path / name).symlink_to("/lib/systemd/system/unit")

    def run_apt_until_interrupted(*_: object, **__: object) -> None:
        enable("multi-user.target.wants/rabbitmq-server.service", "sockets.target.wants/epmd.socket")
        enable("timers.target.wants/logrotate.timer")
        raise KeyboardInterrupt

    enable("multi-user.target.wants/postgresql.service")
    monkeypatch.setattr(debian, "_run_apt", run_apt_until_interrupted)
    monkeypatch.setattr(policy, "prevent_service_starts", partial(policy.prevent_service_starts, tmp_path / "policy"))
    monkeypatch.setattr(policy, "prevent_starts_at_boot", partial(policy.prevent_starts_at_boot, tmp_path))
    with pytest.raises(KeyboardInterrupt):
        debian.install(["rabbitmq-server"])
    assert {link.name for link in tmp_path.glob("*.wants/*")} == {"postgresql.service", "logrotate.timer"}

"""The processes of a service: a dead worker is replaced, and all end together without losing a request."""

import os
import signal
import socket
from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.infrastructure.web.servers import Server, parse_responses, read_until_closed, run_service
from tests.support.processes import run
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow

_SHUTDOWN_SETUP = """
workers.STOP_SECONDS = server.GRACE_SECONDS = 600
# A poll that coincided with the shutdown would keep a database open.
from configdb_sync.tenants.outbox_worker import OutboxWorker
OutboxWorker._poll_forever = lambda self: None
"""
# The test run itself may or may not have a terminal, and may ignore SIGHUP.
_LEAVE_TERMINAL = "import signal; os.setsid(); signal.signal(signal.SIGHUP, signal.SIG_DFL)"
_OPEN_TERMINAL = f"{_LEAVE_TERMINAL}; os.open(os.ttyname(os.openpty()[1]), os.O_RDWR)"


def is_running(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except FileNotFoundError, ProcessLookupError:
        return False


def is_refusing_connections(server: Server) -> bool:
    try:
        server.connect().close()
    except ConnectionError:
        return True
    return False


def test_dead_workers_are_replaced_and_all_end_with_their_killed_parent(tmp_path: Path) -> None:
    with run_service("configdb", tmp_path, None, "--workers", "2", setup=_LEAVE_TERMINAL) as server:
        old_workers = server.list_workers()
        server.process.send_signal(signal.SIGHUP)  # Without a terminal, this is no reason to stop.
        for pid, number in zip(old_workers, (signal.SIGKILL, signal.SIGTERM), strict=True):
            os.kill(pid, number)
        wait_until(lambda: len(server.list_workers() - old_workers) == 2)
        assert server.get().status == 200
        workers = server.list_workers()
        server.process.kill()
        wait_until(lambda: not any(map(is_running, workers)))
    assert "Traceback" not in server.log.read_text()


@pytest.mark.parametrize(
    "number",
    [signal.SIGTERM, *(pytest.param(number, marks=pytest.mark.long) for number in (signal.SIGINT, signal.SIGHUP))],
)
def test_request_in_progress_is_finished_at_shutdown(tmp_path: Path, number: signal.Signals) -> None:
    setup = _SHUTDOWN_SETUP + (_OPEN_TERMINAL if number == signal.SIGHUP else "")
    with (
        run_service("tenants", tmp_path, None, setup=setup) as server,
        server.connect() as idle,
        server.connect() as uploading,
    ):
        uploading.sendall(server.build_head("PUT", server.write_path, "Content-Length: 2", "Expect: 100-continue"))
        assert uploading.recv(100).startswith(b"HTTP/1.1 100 ")
        for pid in (server.process.pid, *server.list_workers()):  # as a terminal does
            os.kill(pid, number)
        wait_until(lambda: is_refusing_connections(server))
        assert read_until_closed(idle) == b""
        uploading.sendall(b"{}")
        (response,) = parse_responses(read_until_closed(uploading))
        assert (response.status, response.headers["connection"]) == (201, "close")
        assert server.process.wait(120) == 0
    assert server.log.read_text() == ""
    assert not list(tmp_path.glob("state/*-wal")), "the databases were not closed"


def test_worker_that_cannot_start_ends_the_service_before_systemd_is_notified(tmp_path: Path) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as systemd:
        systemd.bind("")  # picks an abstract address
        address = f"@{systemd.getsockname()[1:].decode()}"
        arguments = ("serve", "tenants", "--admin", "127.0.0.1:0", "--drivers", "absent")
        result = run(tmp_path / "state", *arguments, NOTIFY_SOCKET=address)
        assert (result.returncode, result.stdout) == (ExitCode.USAGE, "")
        assert "'absent' is not installed" in result.stderr
        assert "Traceback" not in result.stderr
        with pytest.raises(BlockingIOError):
            systemd.recv(100)
        with run_service("configdb", tmp_path, None, setup=f"os.environ['NOTIFY_SOCKET'] = {address!r}"):
            systemd.settimeout(120)
            assert systemd.recv(100) == b"READY=1"

"""Starts the product's processes by forking a *fork server*, a process that has already imported the product.

A new interpreter spends more than a second on the imports of a service, and a fork takes milliseconds. The test process
itself is not forked, because it has threads and patches. A test that is about imports or about the start of the
interpreter must use ``subprocess`` instead.
"""

import atexit
import contextlib
import fcntl
import functools
import gc
import importlib
import json
import os
import select
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import IO, NoReturn

from configdb_sync.__main__ import run
from configdb_sync.basics.common import failpoints

_PRELOADED_MODULES = (
    "alembic.command",
    "alembic.config",
    "configdb_sync.cli.serve.configdb",
    "configdb_sync.cli.serve.tenants",
    "sqlalchemy.dialects.sqlite",
)
_MAX_MESSAGE_BYTES = 1 << 17
_ORIGINAL_ENVIRON = dict(os.environ)
"""The server starts during some test, whose variables must not configure the interpreter of all later tests."""
PIPE_BYTES = 1 << 20
"""The output is read only when the process has ended, and a full pipe would block the process."""


@dataclass(frozen=True)
class _Request:
    setup: str
    arguments: Sequence[str]
    environ: dict[str, str]
    directory: str


class ForkedProcess:
    """A running ``configdb-sync``, with the methods of ``subprocess.Popen`` that the tests use.

    ``setup`` is Python code that runs before the command. Standard error goes to the file ``log``, or else to a pipe.
    """

    def __init__(
        self, arguments: Sequence[str], environ: Mapping[str, str], *, setup: str = "", log: IO[str] | None = None
    ) -> None:
        self.returncode: int | None = None
        self.stderr: IO[str] | None
        self._arguments = arguments
        message = json.dumps(asdict(_Request(setup, arguments, dict(environ), str(Path.cwd())))).encode()
        self._reports, report_writer = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with report_writer, contextlib.ExitStack() as writers:
            self.stdout, stdout_writer = _create_pipe(writers)
            self.stderr, stderr_writer = _create_pipe(writers) if log is None else (None, log.fileno())
            socket.send_fds(_start_server(), [message], [report_writer.fileno(), stdout_writer, stderr_writer])
        self.pid = self._read_report()

    def poll(self) -> int | None:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.wait(0)
        return self.returncode

    def wait(self, timeout: float) -> int:
        if self.returncode is None:
            self._reports.settimeout(timeout)
            try:
                self.returncode = self._read_report()
            except BlockingIOError, TimeoutError:
                raise subprocess.TimeoutExpired(self._arguments, timeout) from None
            self._reports.close()
        return self.returncode

    def communicate(self, timeout: float) -> tuple[str, str]:
        self.wait(timeout)
        return self._read_and_close(self.stdout, timeout), self._read_and_close(self.stderr, timeout)

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def terminate(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)

    def _read_and_close(self, pipe: IO[str] | None, timeout: float) -> str:
        if pipe is None or pipe.closed:
            return ""
        with pipe:
            # A descendant that survives the process keeps the pipe open, and reading it would never end.
            poller = select.poll()
            poller.register(pipe, select.POLLHUP)
            if not poller.poll(timeout * 1000):
                raise subprocess.TimeoutExpired(self._arguments, timeout)
            return pipe.read()

    def _read_report(self) -> int:
        report = self._reports.recv(_MAX_MESSAGE_BYTES)
        assert report, "the fork server has failed"
        return int(report)


def _create_pipe(writers: contextlib.ExitStack) -> tuple[IO[str], int]:
    """Return both ends of a new pipe. ``writers`` closes the writing end."""
    reader, writer = os.pipe()
    writers.callback(os.close, writer)
    fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
    return os.fdopen(reader, encoding="utf-8"), writer


@functools.cache
def _start_server() -> socket.socket:
    """Start this test process's fork server, and return the socket for its requests. It ends when that is closed."""
    client, server = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with server:
        # Python inspects its standard output when it starts, so the server's must be a pipe like that of its forks.
        process = subprocess.Popen([sys.executable, "-P", __file__], stdin=server.fileno(), stdout=subprocess.PIPE)
    atexit.register(process.communicate)
    atexit.register(client.shutdown, socket.SHUT_RDWR)
    return client


def _serve() -> None:
    gc.disable()
    for name in _PRELOADED_MODULES:
        importlib.import_module(name)
    # Otherwise, a garbage collection in a fork would copy the memory of all modules.
    gc.freeze()
    gc.enable()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # The kernel then reaps the supervisors.
    requests = socket.socket(fileno=sys.stdin.fileno())
    while True:
        message, descriptors, _, _ = socket.recv_fds(requests, _MAX_MESSAGE_BYTES, 3)
        if not message:
            requests.detach()
            return
        if os.fork() == 0:
            requests.detach()
            _supervise(_Request(**json.loads(message)), *descriptors)
        for descriptor in descriptors:
            os.close(descriptor)


def _supervise(request: _Request, reports: int, stdout: int, stderr: int) -> NoReturn:
    """Run a command in a child, and report its process ID and then its exit code, which only a parent can read."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    for number, descriptor in enumerate((os.open(os.devnull, os.O_RDONLY), stdout, stderr)):
        os.dup2(descriptor, number)
        os.close(descriptor)
    process_id = os.fork()
    if process_id == 0:
        os.close(reports)
        _run_command(request)
    os.write(reports, b"%d" % process_id)
    _, status = os.waitpid(process_id, 0)
    os.write(reports, b"%d" % os.waitstatus_to_exitcode(status))
    os._exit(0)


def _run_command(request: _Request) -> NoReturn:
    """Run a command as a new interpreter would. The process exits normally, so its ``atexit`` handlers run."""
    os.chdir(request.directory)
    os.environ.clear()
    os.environ.update(request.environ)
    sys.argv[1:] = request.arguments
    # The interpreter and these modules have already read the variables of the fork server.
    sys.path[:0] = filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))
    tempfile.tempdir = None
    importlib.reload(failpoints)
    exec(request.setup, {})
    run()
    sys.exit()


if __name__ == "__main__":
    _serve()

"""Manages the laboratory's child processes. No other process is ever signaled."""

import contextlib
import os
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


@dataclass
class Program:
    """A child process whose output goes to ``log``. It is killed when its parent exits."""

    command: Sequence[str]
    environ: Mapping[str, str]
    log: Path
    user: str | None = None
    _process: subprocess.Popen[bytes] | None = field(default=None, repr=False)

    @property
    def pid(self) -> int:
        """The process ID."""
        assert self._process is not None
        return self._process.pid

    @property
    def is_running(self) -> bool:
        """Whether the process is running."""
        return self._process is not None and self._process.poll() is None

    def start(self) -> None:
        """Start the process."""
        user_options = [f"--reuid={self.user}", f"--regid={self.user}", "--init-groups"] if self.user else []
        with self.log.open("ab") as log:
            self._process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", *user_options, "--", *self.command],
                env=dict(self.environ),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                cwd="/",
            )

    def stop(self, timeout: float = 20) -> None:
        """Terminate the process, and kill it if it has not exited after ``timeout`` seconds."""
        if self._process is None:
            return
        self._process.terminate()
        try:
            self._process.wait(timeout)
        except subprocess.TimeoutExpired:
            self.kill()

    def kill(self) -> None:
        """Kill the whole process group, because RabbitMQ runs below a wrapper script."""
        if self._process is not None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait(30)

    def pause(self) -> None:
        """Suspend the process."""
        os.kill(self.pid, signal.SIGSTOP)

    def resume(self) -> None:
        """Resume the suspended process."""
        os.kill(self.pid, signal.SIGCONT)

    def wait_until(self, is_ready: Callable[[], bool], timeout: float, name: str) -> None:
        """Wait until ``is_ready()``. Raises ``RuntimeError`` with the log's tail if the process exits or times out."""
        deadline = time.monotonic() + timeout
        while time.monotonic() < deadline:
            if is_ready():
                return
            if not self.is_running:
                break
            time.sleep(0.05)
        log_tail = self.log.read_bytes()[-2000:].decode(errors="replace")
        raise RuntimeError(f"{name} did not start: {log_tail}")


def is_listening(port: int) -> bool:
    """Return whether a loopback port accepts connections."""
    with socket.socket() as probe:
        probe.settimeout(1)
        return probe.connect_ex(("127.0.0.1", port)) == 0

"""Runs the command line in a subprocess, for tests that need a real process, such as those that kill it."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import traceback
from collections.abc import Callable
from pathlib import Path

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.optional_steps import STRICT_VARIABLE

TIMEOUT_SECONDS = 120


def build_environ(state: Path, **variables: str) -> dict[str, str]:
    """Return an environment like that of Fuel's deployment, without HOME or inherited settings (F5)."""
    environ = {name: value for name, value in os.environ.items() if not name.startswith(("OS_", "CONFIGDB_SYNC_"))}
    for name in ("HOME", "USER", "LOGNAME"):
        environ.pop(name, None)
    return environ | {"CONFIGDB_SYNC_STATE": str(state), STRICT_VARIABLE: "1"} | variables


def build_command(*arguments: object) -> list[str]:
    """Return the command line that runs ``configdb-sync`` with these arguments."""
    return [sys.executable, "-m", "configdb_sync", *map(str, arguments)]


def run(state: Path, *arguments: object, **variables: str) -> subprocess.CompletedProcess[str]:
    """Run ``configdb-sync`` with additional environment ``variables``, and wait for it to exit."""
    return subprocess.run(
        build_command(*arguments),
        env=build_environ(state, **variables),
        capture_output=True,
        text=True,
        check=False,
        timeout=TIMEOUT_SECONDS,
        stdin=subprocess.DEVNULL,
    )


def start(state: Path, *arguments: object, **variables: str) -> subprocess.Popen[str]:
    """Like ``run``, but return without waiting."""
    return subprocess.Popen(
        build_command(*arguments),
        env=build_environ(state, **variables),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )


def fork(action: Callable[[], object], failpoint: str | None = None) -> int:
    """Call ``action`` in a child process that is killed at the failpoint, and return the child's process ID.

    Forking is much faster than starting a new interpreter.
    """
    process_id = os.fork()
    if process_id == 0:
        try:
            if failpoint is not None:
                failpoints._failpoint = failpoints.Failpoint(failpoint)
            action()
            os._exit(0)
        except BaseException:
            traceback.print_exc()
            os._exit(1)
    return process_id


def wait_for_child(process_id: int) -> bool:
    """Wait for a child process from ``fork``, and return whether it was killed."""
    _, status = os.waitpid(process_id, 0)
    exit_code = os.waitstatus_to_exitcode(status)
    assert exit_code in {0, -signal.SIGKILL}, "the child raised an exception; see standard error"
    return exit_code == -signal.SIGKILL

"""Runs the command line in a subprocess, for tests that need a real process, such as those that kill it."""

import contextlib
import os
import signal
import subprocess
import sys
import traceback
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import IO

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.optional_steps import STRICT_VARIABLE
from tests.support.fork_server import PIPE_BYTES, ForkedProcess

TIMEOUT_SECONDS = 120
type Process = subprocess.Popen[str] | ForkedProcess
# keystonemiddleware depends on webob, which imports the deprecated cgi module.
WARNINGS_AS_ERRORS = """
import warnings
warnings.simplefilter("error")
warnings.filterwarnings("ignore", "'cgi' is deprecated", DeprecationWarning)
"""


def build_environ(state: Path, **variables: str) -> dict[str, str]:
    """Return an environment like that of Fuel's deployment, without HOME or inherited settings."""
    environ = {name: value for name, value in os.environ.items() if not name.startswith(("OS_", "CONFIGDB_SYNC_"))}
    for name in ("HOME", "USER", "LOGNAME"):
        environ.pop(name, None)
    return environ | {"CONFIGDB_SYNC_STATE": str(state), STRICT_VARIABLE: "1"} | variables


def build_command(*arguments: object) -> list[str]:
    """Return the command line that runs ``configdb-sync`` with these arguments."""
    return [sys.executable, "-m", "configdb_sync", *map(str, arguments)]


def run(state: Path, *arguments: object, **variables: str) -> subprocess.CompletedProcess[str]:
    """Run ``configdb-sync`` from the fork server with additional environment ``variables``, and wait for it to exit."""
    command = [*map(str, arguments)]
    with run_in_background(command, build_environ(state, **variables)) as process:
        stdout, stderr = process.communicate(timeout=TIMEOUT_SECONDS)
        return subprocess.CompletedProcess(command, process.wait(0), stdout, stderr)


def start(state: Path, *arguments: object, **variables: str) -> subprocess.Popen[str]:
    """Like ``run``, but start a new interpreter as a child of this process, and return without waiting."""
    return subprocess.Popen(
        build_command(*arguments),
        env=build_environ(state, **variables),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )


@contextlib.contextmanager
def run_in_background(
    arguments: Sequence[str],
    environ: Mapping[str, str],
    *,
    setup: str = "",
    log: IO[str] | None = None,
    new_interpreter: bool = False,
) -> Iterator[Process]:
    """Run ``configdb-sync`` during the block, and then terminate it.

    ``setup`` is Python code that runs first. Standard error goes to the file ``log``, or else to a pipe. The process
    comes from the fork server, unless the test needs a ``new_interpreter`` that imports everything itself.
    """
    process: Process
    if new_interpreter:
        command = [sys.executable, "-c", f"{setup}\nfrom configdb_sync.__main__ import run\nrun()", *arguments]
        process = subprocess.Popen(
            command, env=environ, stdout=subprocess.PIPE, stderr=log or subprocess.PIPE, text=True, pipesize=PIPE_BYTES
        )
    else:
        process = ForkedProcess(arguments, environ, setup=setup, log=log)
    try:
        yield process
    finally:
        process.terminate()
        try:
            process.communicate(timeout=TIMEOUT_SECONDS)
        finally:
            process.kill()


def start_script(code: str, *arguments: str) -> ForkedProcess:
    """Start Python code in a process from the fork server, with warnings as errors."""
    return ForkedProcess(arguments, os.environ, setup=f"{WARNINGS_AS_ERRORS}{code}\nraise SystemExit")


def fork(action: Callable[[], object], failpoint: str | None = None) -> int:
    """Call ``action`` in a child process that is killed at the failpoint, and return the child's process ID.

    Forking is much faster than starting a new interpreter.
    """
    # The warning is about pytest-xdist's thread, whose locks the child never takes.
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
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

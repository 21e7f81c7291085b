"""Measure the time, CPU and memory of a subprocess or a function call."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

CLI = (sys.executable, "-m", "configdb_sync")


@dataclass(frozen=True)
class Usage:
    """The resources that a process used."""

    seconds: float
    cpu_seconds: float
    peak_mb: float

    def __str__(self) -> str:
        return f"{self.seconds:.1f} s, {self.cpu_seconds:.1f} s of CPU, {self.peak_mb:.0f} MB"


def measure_command(*command: str | Path, exit_code: int = 0) -> Usage:
    """Run a command and return its usage. Raises ``RuntimeError`` with its error output for another exit code."""
    with tempfile.TemporaryFile("w+") as errors:
        start = time.perf_counter()
        process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=errors)
        _, status, usage = os.wait4(process.pid, 0)
        seconds = time.perf_counter() - start
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode != exit_code:
            errors.seek(0)
            raise RuntimeError(f"{command} exited with {process.returncode}:\n{errors.read()}")
    return Usage(seconds, usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)


def time_call(function: Callable[[], object], clock: Callable[[], float] = time.perf_counter) -> float:
    """Call a function and return the elapsed seconds."""
    start = clock()
    function()
    return clock() - start

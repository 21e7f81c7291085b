"""Measure the time, CPU and memory of a subprocess or a function call."""

import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

CLI = (sys.executable, "-m", "configdb_sync")
LAUNCHER = """\
import os, sys, time
start = time.perf_counter()
_, status, usage = os.wait4(os.posix_spawnp(sys.argv[1], sys.argv[1:], os.environ), 0)
print("\\0", time.perf_counter() - start, usage.ru_utime + usage.ru_stime, usage.ru_maxrss)
sys.exit(os.waitstatus_to_exitcode(status))
"""
"""Linux counts the memory of a process's parent in its peak, so this small program starts each measured command."""


@dataclass(frozen=True)
class Usage:
    """The resources that a process used, and its standard output."""

    seconds: float
    cpu_seconds: float
    peak_mb: float
    output: str

    def __str__(self) -> str:
        return f"{self.seconds:.1f} s, {self.cpu_seconds:.1f} s of CPU, {self.peak_mb:.0f} MB"


def measure_command(*command: str | Path, exit_code: int = 0) -> Usage:
    """Run a command and return its usage. Raises ``RuntimeError`` with its output for another exit code."""
    launcher = (sys.executable, "-I", "-S", "-c", LAUNCHER)
    process = subprocess.run([*launcher, *command], capture_output=True, text=True, check=False)
    if process.returncode != exit_code:
        raise RuntimeError(f"{command} exited with {process.returncode}:\n{process.stdout[-2000:]}{process.stderr}")
    output, _, figures = process.stdout.rpartition("\0")
    seconds, cpu_seconds, peak_kb = map(float, figures.split())
    return Usage(seconds, cpu_seconds, peak_kb / 1024, output)


def time_call(function: Callable[[], object], clock: Callable[[], float] = time.perf_counter) -> float:
    """Call a function and return the elapsed seconds."""
    start = clock()
    function()
    return clock() - start

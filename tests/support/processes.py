"""Runs the command line in a subprocess, for tests that need a real process, such as those that kill it."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

TIMEOUT_SECONDS = 120


def build_environ(state: Path, **variables: str) -> dict[str, str]:
    """Return an environment like that of Fuel's deployment, without HOME or inherited settings (F5)."""
    environ = {name: value for name, value in os.environ.items() if not name.startswith(("OS_", "CONFIGDB_SYNC_"))}
    for name in ("HOME", "USER", "LOGNAME"):
        environ.pop(name, None)
    return environ | {"CONFIGDB_SYNC_STATE": str(state)} | variables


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

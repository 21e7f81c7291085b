"""Virtual environments below ``.cache`` for peers from PyPI, created on first use."""

from __future__ import annotations

import fcntl
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from tests.peers.selection import check_declared

CACHE = Path(__file__).resolve().parents[2] / ".cache"
TIMEOUT_SECONDS = 600.0


def ensure_virtualenv(name: str, requirements: Sequence[str]) -> Path:
    """Create the named virtual environment if necessary, and return its Python. Raises ``RuntimeError``."""
    check_declared(name)
    directory = CACHE / f"{name}-{sys.version_info.major}.{sys.version_info.minor}"
    python = directory / "bin/python"
    CACHE.mkdir(exist_ok=True)
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "ready").exists():
            # Debian's Python may lack ensurepip, so use the pip of the current environment.
            run([sys.executable, "-m", "venv", "--clear", "--without-pip", directory])
            run([sys.executable, "-m", "pip", "--python", python, "install", "-q", *requirements])
            (directory / "ready").touch()
    return python


def run(command: Sequence[str | Path]) -> None:
    """Run a set-up command. Raises ``RuntimeError`` with its output if it fails."""
    process = subprocess.run(command, check=False, timeout=TIMEOUT_SECONDS, capture_output=True, text=True)
    if process.returncode:
        raise RuntimeError(f"{' '.join(map(str, command))}: {(process.stdout + process.stderr)[-2000:]}")

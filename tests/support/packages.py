"""Packages of a lock file, downloaded once, so that set-ups in tests need no index."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

import pytest

TIMEOUT_SECONDS = 300
# What a set-up reads from its environment and must not, in a test.
_EXCLUDED_VARIABLES = ("HOME", "PIP_FIND_LINKS", "PYTHONPATH")


def download(lock: Path, directory: Path) -> Path:
    """Download what ``lock`` names into ``directory``; return it. Skips the test where no index can be reached."""
    command = [sys.executable, "-m", "pip", "download", "-qq", "--no-deps", "--dest", str(directory), "-r", str(lock)]
    done = subprocess.run(command, check=False, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    if done.returncode:
        pytest.skip(f"no package index can be reached: {done.stderr.strip()[-200:]}")
    return directory


def build_environ(directory: Path, **more: str) -> Mapping[str, str]:
    """Return the environment for a set-up that takes its packages from ``directory`` alone."""
    kept = {name: value for name, value in os.environ.items() if name not in _EXCLUDED_VARIABLES}
    return kept | {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(directory), "PYTHON": sys.executable} | more

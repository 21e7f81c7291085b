"""Download a lock file's packages once, so that tests can install them without an index."""

import os
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

import pytest

TIMEOUT_SECONDS = 300
# These would let an installation depend on the user's own configuration.
_EXCLUDED_VARIABLES = ("HOME", "PIP_FIND_LINKS", "PYTHONPATH")


def download(lock: Path, directory: Path) -> Path:
    """Download the locked packages into ``directory`` and return it. Skips the test if no index is reachable."""
    command = [sys.executable, "-m", "pip", "download", "-qq", "--no-deps", "--dest", str(directory), "-r", str(lock)]
    process = subprocess.run(command, check=False, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    if process.returncode:
        pytest.skip(f"no package index can be reached: {process.stderr.strip()[-200:]}")
    return directory


def build_environ(directory: Path, **variables: str) -> Mapping[str, str]:
    """Return environment variables that make pip install only from ``directory``."""
    inherited = {name: value for name, value in os.environ.items() if name not in _EXCLUDED_VARIABLES}
    return inherited | {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(directory), "PYTHON": sys.executable} | variables

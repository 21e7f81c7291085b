"""Installs what a Fuel 9 node has for the node programs: Python 2.7 with Mitaka's oslo.config."""

import fcntl
import platform
from pathlib import Path

import conda_packages
import pip_directory
import pytest

from tests.peers.selection import check_declared
from tests.peers.virtualenvs import CACHE, LOCK_DIRECTORY


def ensure_node_python() -> Path:
    """Install that Python unless it matches its lock files, and return the directory that has ``bin/python2.7``."""
    check_declared("node-python")
    if (platform.system(), platform.machine()) != ("Linux", "x86_64"):
        pytest.skip("the nodes' Python needs Linux on x86_64")
    prefix = conda_packages.install(LOCK_DIRECTORY / "node-python.json", CACHE / "node-python", CACHE)
    site_packages = prefix / "lib/python2.7/site-packages"
    with (CACHE / "node-python.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        pip_directory.install(LOCK_DIRECTORY / "node-python.txt", site_packages / "mitaka", "--no-compile")
        if not (site_packages / "mitaka.pth").exists():
            (site_packages / "mitaka.pth").write_text("mitaka\n")
    return prefix

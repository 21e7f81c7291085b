"""Virtual environments below ``.cache`` for peers from PyPI, created on first use."""

import fcntl
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import conda_packages

from tests.peers.selection import check_declared

ROOT = Path(__file__).resolve().parents[2]
CACHE = ROOT / ".cache"
LOCK_DIRECTORY = Path(__file__).with_name("requirements")
"""Has the requirements of each package from PyPI in ``NAME.in``, from which ``script/lock`` writes ``NAME.txt``."""
OLD_PYTHON_PEERS = ("keystone", "old-ansible", "tuning-box")
"""The peers whose libraries fail to import on our Python. They run on the Python that ``old-python.json`` pins."""
TIMEOUT_SECONDS = 600.0


def ensure_virtualenv(name: str) -> Path:
    """Create the named peer's virtual environment unless it matches the lock file, and return its Python.

    Raises ``RuntimeError``.
    """
    check_declared(name)
    lock_file = LOCK_DIRECTORY / f"{name}.txt"
    base_python = _ensure_base_python(name)
    directory = CACHE / name
    python, stamp = directory / "bin/python", directory / "stamp"
    inputs = f"{base_python}\n{lock_file.read_text()}"
    CACHE.mkdir(exist_ok=True)
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not stamp.exists() or stamp.read_text() != inputs:
            run([base_python, "-m", "venv", "--clear", "--without-pip", directory])
            # Compiling every module takes longer than the installation, and a peer imports only a fraction of them.
            options = ["-q", "--no-compile", "--require-hashes", "--no-deps", f"--requirement={lock_file}"]
            # Some old packages have no wheel, and their build needs setuptools.
            options.append(f"--build-constraint={ROOT / 'requirements-dev.txt'}")
            run([sys.executable, "-m", "pip", "--python", python, "install", *options])
            stamp.write_text(inputs)
    return python


def _ensure_base_python(name: str) -> Path:
    if name not in OLD_PYTHON_PEERS:
        return Path(sys.executable).resolve()
    prefix = conda_packages.install(LOCK_DIRECTORY / "old-python.json", CACHE / "old-python", CACHE)
    return (prefix / "bin/python3").resolve()


def run(command: Sequence[str | Path]) -> None:
    """Run a set-up command. Raises ``RuntimeError`` with its output if it fails."""
    process = subprocess.run(command, check=False, timeout=TIMEOUT_SECONDS, capture_output=True, text=True)
    if process.returncode:
        raise RuntimeError(f"{' '.join(map(str, command))}: {(process.stdout + process.stderr)[-2000:]}")

"""Install pinned packages into a separate directory. Needs only the standard library and pip."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path


class PipError(Exception):
    """The packages cannot be installed."""


def install(lock_file: Path, directory: Path, *pip_options: str) -> Path:
    """Install the packages of a lock file into ``directory`` unless they are there already, and return it.

    Raises ``PipError``.
    """
    stamp = directory / "stamp"
    if not stamp.exists() or stamp.read_text() != lock_file.read_text():
        shutil.rmtree(directory, ignore_errors=True)
        command = [sys.executable, "-m", "pip", "install", "-qq", "--require-hashes", "--no-deps", *pip_options]
        command += [f"--target={directory}", f"--requirement={lock_file}"]
        process = subprocess.run(command, check=False, capture_output=True, text=True)
        if process.returncode:
            reason = (process.stderr.strip() or "no reason given").splitlines()[-1]
            raise PipError(f"pip cannot install the packages in {lock_file.name}: {reason}")
        stamp.write_text(lock_file.read_text())
    return directory

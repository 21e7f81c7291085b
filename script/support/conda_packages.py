"""Install pinned conda-forge packages into a directory, without conda.

A lock file is a JSON object. Its ``specs`` field is written by hand, for example ``["python 3.15.*"]``. Run
``conda_packages.py LOCK_FILE...`` to resolve the specs for x86_64 and glibc 2.17 and fill in the ``packages`` field.
Installation uses only these pinned packages, and does not read the channel's index.

To use a mirror, set ``CONFIGDB_SYNC_CONDA_CHANNEL`` to its URL or absolute path.
"""

from __future__ import annotations

import fcntl
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pip_directory

CHANNEL = "conda-forge"
MIRROR_VARIABLE = "CONFIGDB_SYNC_CONDA_CHANNEL"
WORKER = Path(__file__).with_name("rattler_worker.py")
WORKER_REQUIREMENTS = Path(__file__).with_name("rattler.txt")


class CondaError(Exception):
    """Packages cannot be solved, downloaded or installed. The message is one line."""


def install(lock_file: Path, directory: Path, cache: Path, *, prefix: str | None = None) -> Path:
    """Install the packages in ``lock_file`` into ``directory``, replacing its contents. Return the directory.

    Does nothing if the packages are already installed. Safe to call from several processes concurrently.

    Downloads are kept in ``cache``. Installed files may be hard links into the cache, so do not modify them in place.
    ``prefix`` is the installation path that is embedded in the files, and defaults to ``directory``.

    Raises ``CondaError``.
    """
    request = {
        "packages": json.loads(lock_file.read_text(encoding="utf-8"))["packages"],
        "directory": str(directory.absolute()),
        "prefix": prefix,
    }
    stamp = directory / "stamp"
    with _hold_file_lock(cache / "conda.lock"):
        if not stamp.exists() or stamp.read_text(encoding="utf-8") != json.dumps(request):
            shutil.rmtree(directory, ignore_errors=True)
            _call_worker("install", request, cache)
            stamp.write_text(json.dumps(request), encoding="utf-8")
    return directory


def renew(lock_file: Path, cache: Path) -> None:
    """Pin the newest packages that satisfy the ``specs`` of ``lock_file``. Raises ``CondaError``."""
    specs = json.loads(lock_file.read_text(encoding="utf-8"))["specs"]
    with _hold_file_lock(cache / "conda.lock"):
        packages = _call_worker("solve", {"specs": specs}, cache)
    lock_file.write_text(json.dumps({"specs": specs, "packages": packages}, indent=2) + "\n", encoding="utf-8")


def install_rattler(cache: Path) -> Path:
    """Install py-rattler below ``cache`` if it is missing, and return its directory. Raises ``CondaError``."""
    try:
        with _hold_file_lock(cache / "rattler.lock"):
            return pip_directory.install(WORKER_REQUIREMENTS, cache / "rattler")
    except pip_directory.PipError as error:
        raise CondaError(str(error)) from None


@contextmanager
def _hold_file_lock(path: Path) -> Iterator[None]:
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def _call_worker(action: str, request: dict[str, Any], cache: Path) -> Any:
    """Run py-rattler in a subprocess, because it leaves threads running, which is unsafe for callers that fork."""
    rattler_dir = install_rattler(cache)
    common_arguments = {"channel": os.environ.get(MIRROR_VARIABLE) or CHANNEL, "cache": str(cache.absolute() / "conda")}
    process = subprocess.run(
        [sys.executable, "-B", str(WORKER), action],
        input=json.dumps(request | common_arguments),
        env=os.environ | {"PYTHONPATH": str(rattler_dir)},
        check=False,
        capture_output=True,
        text=True,
    )
    if process.returncode:
        reason = (process.stderr.strip() or f"py-rattler exited with code {process.returncode}").splitlines()[-1]
        if os.environ.get(MIRROR_VARIABLE):
            raise CondaError(f"{reason}. Check that {MIRROR_VARIABLE} names a reachable mirror of {CHANNEL}")
        raise CondaError(f"{reason}. Check that {CHANNEL} is reachable, or set {MIRROR_VARIABLE} to a mirror of it")
    return json.loads(process.stdout)


def main() -> int:
    for name in sys.argv[1:]:
        try:
            renew(Path(name), Path(__file__).resolve().parents[2] / ".cache")
        except (CondaError, OSError) as error:
            print(f"lock: {name}: {error}", file=sys.stderr)
            return 1
        print(f"Renewed {name}")
    return 0


if __name__ == "__main__":
    sys.exit(main())

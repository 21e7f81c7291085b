"""Builds the plugin's ``runtime/`` from the conda-forge packages that ``cpython.json`` pins.

The lock file also pins binutils, so that the result does not depend on the build machine's ``strip``.

``cpython.py CACHE DIRECTORY`` installs the whole Python into a directory, for ``script/bootstrap``.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import conda_packages
import elf_versions

LOCK_FILE = Path(__file__).with_name("cpython.json")
# Python locates its standard library relative to its executable. This built-in prefix is used only for time zones and
# for OpenSSL's configuration, modules and certificates. On the master, it must be writable only by root.
PREFIX = "/usr"
STRIP = "bin/x86_64-conda-linux-gnu-strip"
# Every CentOS 7 has this library, and it is under the GPL.
SYSTEM_LIBRARIES = {"libgcc_s.so.1"}
UNUSED_MODULES = shutil.ignore_patterns(
    *("__pycache__", "*.orig", "site-packages", "config-3*", "ensurepip", "pydoc_data"),
    *("test", "tests", "_test*", "_ctypes_test.*", "xx*", "_xx*"),
    *("idlelib", "tkinter", "_tkinter.*", "turtle.py", "turtledemo", "curses", "_curses*", "readline.*.so"),
    *("zstd", "_zstd.*", "sampling", "_remote_debugging.*"),
    # These link to libraries under copyleft licences.
    *("_dbm.*", "_gdbm.*"),
)


class RuntimeBuildError(Exception):
    """The pinned packages do not give a working Python on this machine."""


def read_version() -> str:
    """Return the pinned version of CPython, such as ``3.15.1``."""
    packages = json.loads(LOCK_FILE.read_text(encoding="utf-8"))["packages"]
    return str(next(package["version"] for package in packages if package["name"] == "python"))


def read_minor_version() -> str:
    """Return the pinned version without its patch level, such as ``3.15``."""
    return read_version().rpartition(".")[0]


def build(runtime_dir: Path, cache: Path) -> list[dict[str, Any]]:
    """Create ``runtime_dir``: the interpreter, the standard library and the shared libraries that they link to.

    Returns the conda records of the packages that contributed a file. Raises ``CondaError`` and ``RuntimeBuildError``.
    """
    conda_dir = conda_packages.install(LOCK_FILE, cache / "conda/cpython", cache, prefix=PREFIX)
    python_name = f"python{read_minor_version()}"
    shutil.copytree(conda_dir / "lib" / python_name, runtime_dir / "lib" / python_name, ignore=UNUSED_MODULES)
    (runtime_dir / "bin").mkdir()
    shutil.copy2(conda_dir / "bin" / python_name, runtime_dir / "bin")
    binaries = [runtime_dir / "bin" / python_name, *runtime_dir.rglob("*.so")]
    for binary in binaries:  # grows as libraries are added
        for name in sorted(set(elf_versions.read_libraries(binary.read_bytes())) - SYSTEM_LIBRARIES):
            if (conda_dir / "lib" / name).exists() and not (runtime_dir / "lib" / name).exists():
                shutil.copy2(conda_dir / "lib" / name, runtime_dir / "lib")
                binaries.append(runtime_dir / "lib" / name)
    for path in runtime_dir.rglob("*"):
        path.chmod(0o755 if path.is_dir() or path in binaries else 0o644)
    (runtime_dir / "bin/python3").symlink_to(python_name)
    _run_or_raise(conda_dir / STRIP, "--strip-unneeded", *binaries)
    _run_or_raise(runtime_dir / "bin/python3", "-I", "-B", "-c", "import ssl, sqlite3, zlib")
    records = [json.loads(path.read_bytes()) for path in sorted(conda_dir.glob("conda-meta/*.json"))]
    return [record for record in records if any((runtime_dir / name).is_file() for name in record["files"])]


def _run_or_raise(program: Path, *arguments: str | Path) -> None:
    try:
        subprocess.run([program, *arguments], check=True, capture_output=True, text=True)
    except OSError as error:
        raise RuntimeBuildError(f"cannot run {program}: {error.strerror}. Build on x86_64 Linux with glibc") from None
    except subprocess.CalledProcessError as error:
        reason = (error.stderr.strip() or f"exit code {error.returncode}").splitlines()[-1]
        raise RuntimeBuildError(f"{program} failed: {reason}") from None


def main(cache: str, directory: str) -> None:
    try:
        conda_packages.install(LOCK_FILE, Path(directory), Path(cache), prefix=PREFIX)
    except conda_packages.CondaError as error:
        sys.exit(str(error))
    except KeyboardInterrupt:
        sys.exit(130)
    # With this prefix, readline cannot find its terminal database, and would print a warning on every import.
    for path in Path(directory).glob("lib/python*/lib-dynload/readline.*"):
        path.unlink()


if __name__ == "__main__":
    main(*sys.argv[1:])

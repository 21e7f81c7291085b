"""Create ``.venv`` from the lock files. Uses only the standard library, since nothing else is installed yet.

Usage: ``bootstrap.py [dev]``. Stamp files in ``.venv`` make later calls return at once.
"""

from __future__ import annotations

import errno
import fcntl
import hashlib
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

import debian

ROOT = Path(__file__).resolve().parents[2]
CACHE = ROOT / ".cache"
VENV = ROOT / ".venv"
# The old environment stays usable until the new one is complete.
NEW_VENV = CACHE / "venv.new"
OLD_VENV = CACHE / "venv.old"
# The development lock file includes the other one, with the same versions.
LOCKS = {"run": "requirements.txt", "dev": "requirements-dev.txt"}
CERTIFICATES = Path("/etc/ssl/certs/ca-certificates.crt")
"""Debian's pip cannot start without this CA bundle."""
# These settings would make pip install outside the virtual environment.
IGNORED_PIP_VARIABLES = ("PIP_USER", "PIP_TARGET", "PIP_PREFIX", "PIP_ROOT", "PIP_REQUIRE_VIRTUALENV", "PIP_PYTHON")
PIP_LOCK_ENTRY = re.compile(r"^pip==(?:.*\\\n)*.*\n", re.MULTILINE)


class BootstrapError(Exception):
    """The virtual environment cannot be created."""


def log(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def run(command: Sequence[str | Path], *, quiet: bool = False) -> bool:
    """Run a command with its output on standard error, and return whether it succeeded."""
    environ = {name: value for name, value in os.environ.items() if name not in IGNORED_PIP_VARIABLES}
    environ |= {"PIP_NO_INPUT": "1", "PIP_DISABLE_PIP_VERSION_CHECK": "1"}
    output = subprocess.DEVNULL if quiet else sys.stderr.fileno()
    process = subprocess.run(list(map(str, command)), env=environ, cwd=ROOT, check=False, stdout=output, stderr=output)
    return process.returncode == 0


def get_base_python() -> str:
    """Return the base interpreter. This script may be running in the virtual environment that it replaces."""
    return str(getattr(sys, "_base_executable", None) or sys.executable)


def hash_inputs(*parts: str | Path) -> str:
    hasher = hashlib.sha256()
    for part in parts:
        hasher.update(part.read_bytes() if isinstance(part, Path) else part.encode())
        hasher.update(b"\0")
    return hasher.hexdigest()


def compute_stamps(kind: str) -> dict[str, str]:
    """Return the digests of an environment's inputs: interpreter and path, lock files, and ``pyproject.toml``."""
    kinds = ("run",) if kind == "run" else ("run", "dev")
    return {
        "base": hash_inputs(os.path.realpath(get_base_python()), sys.version, str(ROOT)),
        **{name: hash_inputs(ROOT / LOCKS[name]) for name in kinds},
        "project": hash_inputs(ROOT / "pyproject.toml"),
    }


def is_stamp_current(name: str, value: str) -> bool:
    try:
        return (VENV / f"stamp-{name}").read_text() == value
    except OSError:
        return False


def write_stamps(directory: Path, digests: Mapping[str, str]) -> None:
    for name, value in digests.items():
        (directory / f"stamp-{name}").write_text(value)


def get_python(directory: Path) -> Path:
    return directory / "bin/python"


def is_venv_usable() -> bool:
    return get_python(VENV).exists() and run([get_python(VENV), "-c", ""], quiet=True)


def is_up_to_date(kind: str) -> bool:
    return all(is_stamp_current(name, value) for name, value in compute_stamps(kind).items()) and is_venv_usable()


def remove(directory: Path) -> None:
    if directory.is_dir() and not directory.is_symlink():
        shutil.rmtree(directory)
    else:
        directory.unlink(missing_ok=True)


def require_writable() -> None:
    """Raise ``BootstrapError`` if the project directory or its cache is read-only."""
    for directory in (ROOT, CACHE) if CACHE.exists() else (ROOT,):
        try:
            tempfile.TemporaryFile(dir=directory).close()
        except OSError as error:
            if error.errno not in {errno.EROFS, errno.EACCES, errno.EPERM}:
                raise
            raise BootstrapError(
                f"cannot create .venv and .cache in {directory}: {error.strerror}. "
                f"Run the script in a writable copy: cp -R {shlex.quote(str(ROOT))} ~/configdb-sync"
            ) from None


def require_certificates(base_python: str) -> None:
    """Install the CA bundle that Debian's pip needs, or raise ``BootstrapError``."""
    if CERTIFICATES.exists() or not debian.is_system_python(base_python):
        return
    if os.geteuid() == 0:
        debian.install(["ca-certificates"])
    if not CERTIFICATES.exists():
        raise BootstrapError(
            f"pip needs {CERTIFICATES}, which is missing; install it as root: apt-get install ca-certificates"
        )


def create_venv(base_python: str, directory: Path) -> None:
    """Create an empty virtual environment, without pip if ensurepip is missing. Raises ``BootstrapError``."""
    remove(directory)
    venv = [base_python, "-m", "venv", "--prompt", VENV.name]
    if (
        not run([base_python, "-c", "import ensurepip"], quiet=True)
        and debian.is_system_python(base_python)
        and os.geteuid() == 0
    ):
        debian.install([f"python{sys.version_info.major}.{sys.version_info.minor}-venv"])
    if run([base_python, "-c", "import ensurepip"], quiet=True) and run([*venv, directory]):
        return
    if not run([*venv, "--without-pip", "--clear", directory]):
        raise BootstrapError(f"{base_python} -m venv failed; install Python's venv module (Debian: python3-venv)")


def find_pip(base_python: str, directory: Path) -> list[str | Path]:
    """Return the pip command for a virtual environment. Falls back to the base Python's pip, then to Debian's wheel."""
    python = get_python(directory)
    if run([python, "-m", "pip", "--version"], quiet=True):
        return [python, "-m", "pip"]
    if run([base_python, "-m", "pip", "--python", python, "--version"], quiet=True):
        return [base_python, "-m", "pip", "--python", python]
    wheel = debian.find_pip_wheel(CACHE)
    if wheel is None:
        raise BootstrapError(
            f"no pip for {base_python}; install pip or Python's ensurepip (Debian: apt-get install python3-venv)"
        )
    if not run([python, wheel / "pip", "install", "-qq", "--no-index", wheel]):
        raise BootstrapError(f"cannot install {wheel}")
    return [python, "-m", "pip"]


def run_pip_install(directory: Path, *arguments: str | Path) -> bool:
    """Install into a virtual environment, without dependencies, and return whether that succeeded."""
    return run([*find_pip(get_base_python(), directory), "install", "-qq", "--no-deps", *arguments])


def install_locked_packages(directory: Path, kind: str) -> None:
    """Install the packages of a lock file into a virtual environment. Raises ``BootstrapError``."""
    log(f"installing the packages in {LOCKS[kind]}")
    # Compiling every module would double the time, and the tests import only a fraction of them.
    options = ["--require-hashes", *(["--no-compile"] if kind == "dev" else [])]
    lock_files = [ROOT / LOCKS[kind]]
    # The locked pip reads the package index twice as fast as the one that comes with Python 3.11, so it goes first.
    if pip_entry := PIP_LOCK_ENTRY.search(lock_files[0].read_text(encoding="utf-8")):
        lock_files.insert(0, CACHE / "requirements-pip.txt")
        lock_files[0].write_text(pip_entry[0], encoding="utf-8")
    for lock_file in lock_files:
        if not run_pip_install(directory, *options, "--requirement", lock_file):
            raise BootstrapError("pip could not install the packages; check the network and pip's index settings")


def install_packages(directory: Path, kind: str, *, with_dependencies: bool) -> None:
    """Install the project, and optionally its dependencies. Raises ``BootstrapError``."""
    if with_dependencies:
        install_locked_packages(directory, kind)
    if not run_pip_install(directory, "--no-build-isolation", "--no-index", "--editable", ROOT):
        raise BootstrapError("pip could not install the project itself")


def replace_venv() -> None:
    """Replace ``.venv`` with the new environment, and correct the paths in its scripts."""
    new_path, final_path = bytes(NEW_VENV.relative_to(ROOT)), bytes(VENV.relative_to(ROOT))
    for path in (NEW_VENV / "pyvenv.cfg", *(NEW_VENV / "bin").iterdir()):
        if path.is_file() and not path.is_symlink() and new_path in (text := path.read_bytes()):
            path.write_bytes(text.replace(new_path, final_path))
    remove(OLD_VENV)
    if VENV.is_symlink() or VENV.exists():
        shutil.move(VENV, OLD_VENV)
    shutil.move(NEW_VENV, VENV)
    remove(OLD_VENV)


def bootstrap(kind: str) -> None:
    """Bring ``.venv`` up to date for ``run`` or ``dev``. Raises ``BootstrapError``, leaving ``.venv`` unchanged."""
    if is_up_to_date(kind):
        return
    digests = compute_stamps(kind)
    is_reusable = is_stamp_current("base", digests["base"]) and is_venv_usable()
    base_python = get_base_python()
    require_certificates(base_python)
    installed_kinds = [name for name in LOCKS if name in digests and (VENV / f"stamp-{name}").exists()]
    if is_reusable and all(is_stamp_current(name, digests[name]) for name in installed_kinds):
        install_packages(VENV, kind, with_dependencies=not is_stamp_current(kind, digests[kind]))
        write_stamps(VENV, digests)
        return
    log(f"creating .venv with {base_python} (Python {sys.version.split()[0]})")
    create_venv(base_python, NEW_VENV)
    install_packages(NEW_VENV, kind, with_dependencies=True)
    write_stamps(NEW_VENV, digests)
    replace_venv()


def main() -> int:
    kind = sys.argv[1] if len(sys.argv) > 1 else "run"
    if kind not in LOCKS:
        log(f"usage: {sys.argv[0]} [{'|'.join(LOCKS)}]")
        return 2
    try:
        # Running the command needs no write access once .venv exists, but the tests and linters do.
        if kind == "run" and is_up_to_date(kind):
            return 0
        require_writable()
        CACHE.mkdir(exist_ok=True)
        with (CACHE / "bootstrap.lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            bootstrap(kind)
    except (BootstrapError, OSError) as error:
        log(f"bootstrap: {error}")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())

"""Create ``.venv`` from the lock files. Uses only the standard library, since nothing else is installed yet.

Usage: ``bootstrap.py [dev]``. If the stamp files in ``.venv`` show that it is up to date, nothing is installed.

Debian 12 and 13 have no package for the Python in ``.python-version``. If this script runs on an older Python, it
creates ``.venv`` with the plugin's Python from conda-forge.
"""

from __future__ import annotations

import atexit
import errno
import fcntl
import hashlib
import os
import platform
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
DOWNLOADED_PYTHON = CACHE / "python"
SUPPORT = ROOT / "script/support"
# The development lock file includes all runtime packages, with the same versions.
LOCKS = {"run": "requirements.txt", "dev": "requirements-dev.txt"}
CERTIFICATES = Path("/etc/ssl/certs/ca-certificates.crt")
"""Debian's pip cannot start without this CA bundle."""
# These settings would make pip install outside the virtual environment.
IGNORED_PIP_VARIABLES = ("PIP_USER", "PIP_TARGET", "PIP_PREFIX", "PIP_ROOT", "PIP_REQUIRE_VIRTUALENV", "PIP_PYTHON")


class BootstrapError(Exception):
    """The virtual environment cannot be created."""


def log(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def try_command(command: Sequence[str | Path], *, quiet: bool = False) -> bool:
    """Run a command with its output on standard error, and return whether it succeeded."""
    environ = {name: value for name, value in os.environ.items() if name not in IGNORED_PIP_VARIABLES}
    environ |= {"PIP_NO_INPUT": "1", "PIP_DISABLE_PIP_VERSION_CHECK": "1"}
    output = subprocess.DEVNULL if quiet else sys.stderr.fileno()
    process = subprocess.run(list(map(str, command)), env=environ, cwd=ROOT, check=False, stdout=output, stderr=output)
    return process.returncode == 0


def get_base_python() -> str:
    """Return the base interpreter. This script may be running in the virtual environment that it replaces."""
    return str(getattr(sys, "_base_executable", None) or sys.executable)


def read_required_version() -> str:
    return (ROOT / ".python-version").read_text(encoding="utf-8").strip()


def is_python_too_old() -> bool:
    return sys.version_info < tuple(map(int, read_required_version().split(".")))


def hash_inputs(*inputs: str | Path) -> str:
    hasher = hashlib.sha256()
    for text_or_path in inputs:
        hasher.update(text_or_path.read_bytes() if isinstance(text_or_path, Path) else text_or_path.encode())
        hasher.update(b"\0")
    return hasher.hexdigest()


def compute_stamps(venv_kind: str) -> dict[str, str]:
    """Return the digests of an environment's inputs: interpreter and path, lock files, and ``pyproject.toml``."""
    kinds = ("run",) if venv_kind == "run" else ("run", "dev")
    python = (SUPPORT / "cpython.json",) if is_python_too_old() else (os.path.realpath(get_base_python()), sys.version)
    return {
        "base": hash_inputs(*python, str(ROOT)),
        **{name: hash_inputs(ROOT / LOCKS[name]) for name in kinds},
        "project": hash_inputs(ROOT / "pyproject.toml"),
    }


def is_stamp_current(name: str, digest: str) -> bool:
    """Return whether the stamp file ``name`` in ``.venv`` holds this digest of the environment's inputs."""
    try:
        return (VENV / f"stamp-{name}").read_text() == digest
    except OSError:
        return False


def write_stamps(directory: Path, digests: Mapping[str, str]) -> None:
    """Record the digests of an environment's inputs in it, so that later calls can skip the installation."""
    for name, digest in digests.items():
        (directory / f"stamp-{name}").write_text(digest)


def get_python(venv_dir: Path) -> Path:
    return venv_dir / "bin/python"


def is_venv_usable() -> bool:
    return get_python(VENV).exists() and try_command([get_python(VENV), "-c", ""], quiet=True)


def is_up_to_date(venv_kind: str) -> bool:
    return all(is_stamp_current(name, value) for name, value in compute_stamps(venv_kind).items()) and is_venv_usable()


def remove_path(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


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


def ensure_ca_bundle(base_python: str) -> None:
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
    remove_path(directory)
    venv_command = [base_python, "-m", "venv", "--prompt", VENV.name]
    if (
        not try_command([base_python, "-c", "import ensurepip"], quiet=True)
        and debian.is_system_python(base_python)
        and os.geteuid() == 0
    ):
        debian.install([f"python{sys.version_info.major}.{sys.version_info.minor}-venv"])
    if try_command([base_python, "-c", "import ensurepip"], quiet=True) and try_command([*venv_command, directory]):
        return
    if not try_command([*venv_command, "--without-pip", "--clear", directory]):
        raise BootstrapError(f"{base_python} -m venv failed; install Python's venv module (Debian: python3-venv)")


def ensure_pip(base_python: str, directory: Path) -> list[str | Path]:
    """Return the pip command for a virtual environment. Falls back to the base Python's pip, then to Debian's wheel."""
    python = get_python(directory)
    if try_command([python, "-m", "pip", "--version"], quiet=True):
        return [python, "-m", "pip"]
    if try_command([base_python, "-m", "pip", "--python", python, "--version"], quiet=True):
        return [base_python, "-m", "pip", "--python", python]
    wheel = debian.find_pip_wheel(CACHE)
    if wheel is None:
        raise BootstrapError(
            f"no pip for {base_python}; install pip or Python's ensurepip (Debian: apt-get install python3-venv)"
        )
    if not try_command([python, wheel / "pip", "install", "-qq", "--no-index", wheel]):
        raise BootstrapError(f"cannot install {wheel}")
    return [python, "-m", "pip"]


def run_pip_install(directory: Path, *arguments: str | Path) -> bool:
    """Install into a virtual environment, without dependencies, and return whether that succeeded."""
    return try_command([*ensure_pip(get_base_python(), directory), "install", "-qq", "--no-deps", *arguments])


def install_locked_packages(directory: Path, lock_file: Path, *options: str) -> None:
    """Install the packages of a lock file into a virtual environment. Raises ``BootstrapError``."""
    if not run_pip_install(directory, "--require-hashes", *options, "--requirement", lock_file):
        raise BootstrapError("pip could not install the packages; check the network and pip's index settings")


def download_python() -> str:
    """Install the plugin's Python below ``.cache``, and return its path. Raises ``BootstrapError``."""
    version = read_required_version()
    advice = f"install Python {version}, and set PYTHON=/path/to/python{version}"
    if (platform.system(), platform.machine()) != ("Linux", "x86_64"):
        raise BootstrapError(f"Python {platform.python_version()} is too old; {advice}")
    log(f"Python {platform.python_version()} is too old; downloading Python {version} from conda-forge")
    # The download needs pip, which Debian's Python lacks.
    create_venv(get_base_python(), NEW_VENV)
    install_locked_packages(NEW_VENV, SUPPORT / "pip.txt", "--no-compile")
    if not try_command([get_python(NEW_VENV), SUPPORT / "cpython.py", CACHE, DOWNLOADED_PYTHON]):
        raise BootstrapError(f"cannot download Python {version}; try again, or {advice}")
    return str(DOWNLOADED_PYTHON / "bin/python3")


def install_packages(directory: Path, venv_kind: str, *, with_dependencies: bool) -> None:
    """Install the project, and optionally its dependencies. Raises ``BootstrapError``."""
    if with_dependencies:
        log(f"installing the packages in {LOCKS[venv_kind]}")
        # Compiling every module would double the time, and the tests import only a fraction of them.
        install_locked_packages(directory, ROOT / LOCKS[venv_kind], *(["--no-compile"] if venv_kind == "dev" else []))
    if not run_pip_install(directory, "--no-build-isolation", "--no-index", "--editable", ROOT):
        raise BootstrapError("pip could not install the project itself")


def replace_venv() -> None:
    """Replace ``.venv`` with the new environment, and correct the paths in its scripts."""
    new_path, final_path = bytes(NEW_VENV.relative_to(ROOT)), bytes(VENV.relative_to(ROOT))
    for path in (NEW_VENV / "pyvenv.cfg", *(NEW_VENV / "bin").iterdir()):
        if path.is_file() and not path.is_symlink() and new_path in (text := path.read_bytes()):
            path.write_bytes(text.replace(new_path, final_path))
    remove_path(OLD_VENV)
    if VENV.is_symlink() or VENV.exists():
        shutil.move(VENV, OLD_VENV)
    shutil.move(NEW_VENV, VENV)
    remove_path(OLD_VENV)


def bootstrap(venv_kind: str) -> None:
    """Bring ``.venv`` up to date for ``run`` or ``dev``. Raises ``BootstrapError``, leaving ``.venv`` unchanged."""
    if is_up_to_date(venv_kind):
        return
    digests = compute_stamps(venv_kind)
    is_reusable = is_stamp_current("base", digests["base"]) and is_venv_usable()
    base_python = get_base_python()
    ensure_ca_bundle(base_python)
    installed_kinds = [name for name in LOCKS if name in digests and (VENV / f"stamp-{name}").exists()]
    if is_reusable and all(is_stamp_current(name, digests[name]) for name in installed_kinds):
        install_packages(VENV, venv_kind, with_dependencies=not is_stamp_current(venv_kind, digests[venv_kind]))
        write_stamps(VENV, digests)
        return
    if is_python_too_old():
        base_python = download_python()
    log(f"creating .venv with {base_python}")
    create_venv(base_python, NEW_VENV)
    install_packages(NEW_VENV, venv_kind, with_dependencies=True)
    write_stamps(NEW_VENV, digests)
    replace_venv()


def restore_ownership() -> None:
    """After a script has run with sudo, transfer root's files in the checkout to the checkout's owner.

    Otherwise, the owner could not update or delete ``.venv`` and ``.cache``. This applies only if the owner invoked
    sudo. Symbolic links are not followed.
    """
    owner_id = ROOT.stat().st_uid
    if os.geteuid() == 0 and owner_id != 0 and os.environ.get("SUDO_UID") == str(owner_id):
        try_command(["chown", "--recursive", "--no-dereference", "--from=0", f"--reference={ROOT}", ROOT])


def main() -> int:
    venv_kind = sys.argv[1] if len(sys.argv) > 1 else "run"
    if venv_kind not in LOCKS:
        log(f"usage: {sys.argv[0]} [{'|'.join(LOCKS)}]")
        return 2
    try:
        # Running the command needs no write access once .venv exists, but the tests and linters do.
        if venv_kind == "run" and is_up_to_date(venv_kind):
            return 0
        require_writable()
        CACHE.mkdir(exist_ok=True)
        with (CACHE / "bootstrap.lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            bootstrap(venv_kind)
    except (BootstrapError, OSError) as error:
        log(f"bootstrap: {error}")
        return 1
    except KeyboardInterrupt:
        log("bootstrap: interrupted; run the script again to continue")
        return 130
    return 0


if __name__ == "__main__":
    atexit.register(restore_ownership)
    sys.exit(main())

"""Tests for ``script/bootstrap``: concurrent and repeated calls, and its error messages."""

import importlib
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.support import packages

ROOT = Path(__file__).resolve().parents[2]
TIMEOUT_SECONDS = 120


class LockedPackage(NamedTuple):
    """A directory with one wheel, and the wheel's entry in the lock file."""

    wheel_directory: Path
    lock_entry: str


@pytest.fixture(scope="session")
def locked_package(needs_package_index: None, tmp_path_factory: pytest.TempPathFactory) -> LockedPackage:
    """The project's locked setuptools, downloaded once so that the tests need no package index."""
    text = (ROOT / "requirements.txt").read_text(encoding="utf-8")
    lock_entry_match = re.search(r"^setuptools==(?:.*\\\n)+.*\n", text, flags=re.MULTILINE)
    assert lock_entry_match
    directory = tmp_path_factory.mktemp("packages")
    (directory / "lock.txt").write_text(lock_entry_match[0], encoding="utf-8")
    return LockedPackage(packages.download(directory / "lock.txt", directory), lock_entry_match[0])


def create_project(root: Path, locked_package: LockedPackage) -> Path:
    """Create a minimal copy of the project, whose lock files list a single package."""
    shutil.copytree(ROOT / "script", root / "script", ignore=shutil.ignore_patterns("__pycache__"))
    for name in (".python-version", "pyproject.toml", "README.md", "LICENSE"):
        shutil.copy(ROOT / name, root / name)
    (root / "configdb_sync").mkdir()
    (root / "configdb_sync/__init__.py").write_text("", encoding="utf-8")
    for name in ("requirements.txt", "requirements-dev.txt"):
        (root / name).write_text(locked_package.lock_entry, encoding="utf-8")
    return root


@pytest.fixture
def project(tmp_path: Path, locked_package: LockedPackage) -> Path:
    """A minimal project without an environment."""
    return create_project(tmp_path / "a project", locked_package)


class BootstrapResult(NamedTuple):
    code: int
    stderr: str


SILENT_SUCCESS = BootstrapResult(code=0, stderr="")


def start_bootstrap(project: Path, environ: Mapping[str, str], *arguments: str) -> subprocess.Popen[str]:
    command = [str(project / "script/bootstrap"), *arguments]
    return subprocess.Popen(command, env=environ, cwd="/", stderr=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def wait_for_result(process: subprocess.Popen[str]) -> BootstrapResult:
    """Wait for the bootstrap script, which must print nothing on stdout."""
    stdout, stderr = process.communicate(timeout=TIMEOUT_SECONDS)
    assert stdout == ""
    return BootstrapResult(process.returncode, stderr)


@pytest.fixture(scope="module")
def original_project(locked_package: LockedPackage, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A project whose environment two concurrent calls have created, and which was then renamed from ``a project``."""
    project = create_project(tmp_path_factory.mktemp("bootstrapped") / "a project", locked_package)
    environ = packages.build_environ(
        locked_package.wheel_directory, PYTHONPATH="/nowhere", PIP_USER="1", PIP_TARGET="/nowhere"
    )
    processes = [start_bootstrap(project, environ), start_bootstrap(project, environ, "dev")]
    results = [wait_for_result(process) for process in processes]
    assert [result.code for result in results] == [0, 0], results
    return project.rename(project.with_name("original"))


@pytest.fixture
def bootstrapped_project(original_project: Path) -> Iterator[Path]:
    """A copy of ``original_project`` at the path for which its environment was created."""
    project = original_project.with_name("a project")
    shutil.copytree(original_project, project, symlinks=True)
    yield project
    shutil.rmtree(project)


def test_bootstrap_is_safe_to_repeat(bootstrapped_project: Path, locked_package: LockedPackage) -> None:
    project, environ = bootstrapped_project, packages.build_environ(locked_package.wheel_directory)
    import_process = subprocess.run(
        [project / ".venv/bin/python", "-c", "import configdb_sync; print(configdb_sync.__file__)"],
        capture_output=True,
        text=True,
        check=True,
        cwd="/",
    )
    assert import_process.stdout.strip() == str(project / "configdb_sync/__init__.py")
    assert wait_for_result(start_bootstrap(project, environ)) == SILENT_SUCCESS
    assert wait_for_result(start_bootstrap(project, environ, "dev")) == SILENT_SUCCESS


def test_environment_is_kept_for_another_path_to_the_same_python(
    bootstrapped_project: Path, locked_package: LockedPackage, tmp_path: Path
) -> None:
    project, shims = bootstrapped_project, tmp_path / "shims"
    shims.mkdir()
    (shims / "python3").symlink_to(Path(sys.executable).resolve())
    path = f"{shims}:/usr/bin:/bin"
    environ = packages.build_environ(locked_package.wheel_directory, PYTHON="", PATH=path)
    assert wait_for_result(start_bootstrap(project, environ)) == SILENT_SUCCESS
    path_with_venv = f"{project}/.venv/bin:{path}"
    environ = packages.build_environ(locked_package.wheel_directory, PYTHON="", PATH=path_with_venv)
    assert wait_for_result(start_bootstrap(project, environ)) == SILENT_SUCCESS
    real_python = str(Path(sys.executable).resolve())
    environ = packages.build_environ(locked_package.wheel_directory, PYTHON=real_python)
    assert wait_for_result(start_bootstrap(project, environ)) == SILENT_SUCCESS


def test_changed_lock_file_replaces_the_environment_only_once_the_new_one_is_complete(
    bootstrapped_project: Path, locked_package: LockedPackage
) -> None:
    """The first attempt fails, because the lock file has a wrong hash."""
    project, environ = bootstrapped_project, packages.build_environ(locked_package.wheel_directory)
    stale_file = project / ".venv/lib/left-over"
    stale_file.touch()
    lock_file = project / "requirements.txt"
    original_lock = lock_file.read_text(encoding="utf-8")
    original_venv = read_tree(project / ".venv")
    lock_file.write_text(re.sub(r"sha256:[0-9a-f]{64}", "sha256:" + 64 * "0", original_lock), encoding="utf-8")
    code, stderr = wait_for_result(start_bootstrap(project, environ))
    assert code == 1
    assert "could not install the packages" in stderr
    assert read_tree(project / ".venv") == original_venv
    lock_file.write_text(original_lock + "# another\n", encoding="utf-8")
    code, stderr = wait_for_result(start_bootstrap(project, environ))
    assert code == 0
    assert "creating .venv" in stderr
    assert not stale_file.exists()
    assert (project / ".venv").stat().st_ino != original_venv["."], "the environment was not replaced"
    assert [path.name for path in (project / ".cache").iterdir() if "venv" in path.name] == []
    for path in ((project / ".venv/pyvenv.cfg"), *(project / ".venv/bin").iterdir()):
        assert b"venv.new" not in path.read_bytes(), path
    launcher = (project / ".venv/bin/configdb-sync").read_text(encoding="utf-8")
    assert f"{project}/.venv/bin/python" in launcher
    script = f'. "{project}/.venv/bin/activate" && echo "$VIRTUAL_ENV $PS1"'
    shell = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True, env={"PS1": "$"})
    assert shell.stdout == f"{project}/.venv (.venv) $\n"


def read_tree(root: Path) -> dict[str, object]:
    """Return the content of every file in a directory, and the directory's inode."""
    files: dict[str, object] = {
        str(path.relative_to(root)): path.read_bytes()
        for path in root.rglob("*")
        if path.is_file() and "__pycache__" not in path.parts
    }
    return files | {".": root.stat().st_ino}


@pytest.mark.slow
def test_missing_ca_bundle_is_installed_or_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(str(ROOT / "script/support"))
    bootstrap = importlib.import_module("bootstrap")
    bundle = tmp_path / "ca-certificates.crt"
    installed_packages: list[str] = []
    monkeypatch.setattr(bootstrap, "CERTIFICATES", bundle)
    monkeypatch.setattr(bootstrap.debian, "is_system_python", lambda python: python == "/usr/bin/python3")
    monkeypatch.setattr(bootstrap.debian, "install", installed_packages.extend)
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    bootstrap.ensure_ca_bundle("/opt/python3")  # its pip has its own bundle
    with pytest.raises(
        bootstrap.BootstrapError, match=f"{bundle}, which is missing; .*apt-get install ca-certificates"
    ):
        bootstrap.ensure_ca_bundle("/usr/bin/python3")
    assert installed_packages == []
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    with pytest.raises(bootstrap.BootstrapError, match="is missing"):
        bootstrap.ensure_ca_bundle("/usr/bin/python3")
    monkeypatch.setattr(bootstrap.debian, "install", lambda names: bundle.write_text(" ".join(names)))
    bootstrap.ensure_ca_bundle("/usr/bin/python3")
    assert bundle.read_text() == "ca-certificates"


def test_unusable_interpreter_in_the_python_variable_is_an_error(project: Path, locked_package: LockedPackage) -> None:
    code, stderr = wait_for_result(
        start_bootstrap(project, packages.build_environ(locked_package.wheel_directory, PYTHON="/bin/false"))
    )
    assert code == 1
    assert "PYTHON=/bin/false" in stderr


def test_broken_python_shims_are_skipped(project: Path, locked_package: LockedPackage, tmp_path: Path) -> None:
    shims = tmp_path / "shims"
    shims.mkdir()
    broken_shim = shims / f"python{(project / '.python-version').read_text().strip()}"
    broken_shim.write_text("#!/bin/sh\necho 'no such version' >&2\nexit 127\n", encoding="utf-8")
    broken_shim.chmod(0o755)
    (shims / "python3").symlink_to(sys.executable)
    (project / "script/support/bootstrap.py").write_text("import sys; sys.exit(sys.executable)", encoding="utf-8")
    environ = packages.build_environ(locked_package.wheel_directory, PYTHON="", PATH=f"{shims}:/usr/bin:/bin")
    assert wait_for_result(start_bootstrap(project, environ)) == BootstrapResult(code=1, stderr=f"{shims}/python3\n")


def test_failed_download_of_python_names_the_alternative(project: Path, locked_package: LockedPackage) -> None:
    """``script/fresh`` covers the successful download, because Debian's Python is too old."""
    (project / ".python-version").write_text("3.99\n", encoding="utf-8")
    (project / "script/support/pip.txt").write_text(locked_package.lock_entry, encoding="utf-8")
    code, stderr = wait_for_result(start_bootstrap(project, packages.build_environ(locked_package.wheel_directory)))
    assert code == 1
    assert stderr.endswith("install Python 3.99, and set PYTHON=/path/to/python3.99\n")
    assert not (project / ".venv").exists()


def test_unknown_argument_prints_the_usage(project: Path, locked_package: LockedPackage) -> None:
    code, stderr = wait_for_result(
        start_bootstrap(project, packages.build_environ(locked_package.wheel_directory), "everything")
    )
    assert code == 2
    assert "usage" in stderr


@contextmanager
def make_read_only(project: Path) -> Iterator[None]:
    """Make a project read-only until the block ends, even for root."""
    with ExitStack() as stack:
        if os.geteuid() == 0:
            run_mount("--bind", project, project)
            stack.callback(lambda: subprocess.run(["umount", project], check=True))
            run_mount("-o", "remount,ro,bind", project)
        else:
            subprocess.run(["chmod", "-R", "a-w", project], check=True)
            stack.callback(lambda: subprocess.run(["chmod", "-R", "u+w", project], check=True))
        yield


def run_mount(*arguments: str | Path) -> None:
    """Run ``mount``, or skip the test if that is not permitted."""
    result = subprocess.run(["mount", *arguments], capture_output=True, text=True, check=False)
    if result.returncode:
        pytest.skip(f"nothing can be mounted: {result.stderr.strip()}")


@pytest.mark.parametrize("script", ["bootstrap", "demo", "test", "lint", "lab", "bench", "plugin"])
def test_read_only_checkout_fails_with_a_hint_to_copy_it(
    project: Path, locked_package: LockedPackage, script: str
) -> None:
    environ = packages.build_environ(locked_package.wheel_directory, PYTHONDONTWRITEBYTECODE="1")
    with make_read_only(project):
        result = subprocess.run(
            [project / "script" / script], env=environ, cwd="/", capture_output=True, text=True, check=False
        )
    assert (result.returncode, result.stdout) == (1, "")
    assert result.stderr.startswith(f"bootstrap: cannot create .venv and .cache in {project}")
    assert f"cp -R '{project}'" in result.stderr


def test_existing_environment_works_in_a_read_only_checkout(
    bootstrapped_project: Path, locked_package: LockedPackage
) -> None:
    """Only the tests and linters need to write to the checkout."""
    environ = packages.build_environ(locked_package.wheel_directory, PYTHONDONTWRITEBYTECODE="1")
    with make_read_only(bootstrapped_project):
        assert wait_for_result(start_bootstrap(bootstrapped_project, environ)) == SILENT_SUCCESS
        code, stderr = wait_for_result(start_bootstrap(bootstrapped_project, environ, "dev"))
    assert code == 1
    assert "cannot create" in stderr


@pytest.mark.needs("root")
@pytest.mark.parametrize(("sudo_uid", "expected_uid"), [("4711", 4711), ("4712", 0), ("", 0)])
def test_only_the_owner_who_used_sudo_gets_roots_files(tmp_path: Path, sudo_uid: str, expected_uid: int) -> None:
    """``sudo script/lab`` must leave the checkout usable, even if the script fails."""
    project, outside = tmp_path / "project", tmp_path / "outside"
    shutil.copytree(ROOT / "script", project / "script")
    shutil.copy(ROOT / ".python-version", project)
    outside.touch()
    (project / "link").symlink_to(outside)
    os.chown(project, 4711, 4711)
    environ = {"PATH": os.defpath, "PYTHON": sys.executable, "SUDO_UID": sudo_uid}
    assert wait_for_result(start_bootstrap(project, environ, "unknown")).code == 2
    assert {path.lstat().st_uid for path in project.rglob("*")} == {expected_uid}
    assert outside.stat().st_uid == 0

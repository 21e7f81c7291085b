"""Storage works with the RPM's Python, whose SQLite has another version and other defaults than the tests'."""

import os
import subprocess
import sys
import sysconfig
from pathlib import Path

import build_tools
import cpython
import plugin_runtime
import pytest

from tests.fuel.plugin.conftest import ROOT

STORAGE_TESTS = ("tests/infrastructure/store", "tests/operations/backup", "tests/formats", "tests/configdb/server")


@pytest.fixture(scope="module")
def bundle(needs_package_index: None, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A directory with the RPM's ``runtime`` and ``vendor``, whose Python also finds pytest and this project."""
    directory = tmp_path_factory.mktemp("bundle")
    build_tools.load(ROOT / ".cache")
    cpython.build(directory / "runtime", ROOT / ".cache")
    plugin_runtime.unpack_libraries(directory / "vendor", ROOT / ".cache")
    site_packages = directory / f"runtime/lib/python{cpython.read_minor_version()}/site-packages"
    pip_command = [sys.executable, "-m", "pip", "--python", str(directory / "runtime/bin/python3"), "install", "-q"]
    pip_options = ["--no-compile", "--no-deps", f"--target={directory / 'tools'}", "-r", "requirements-dev.txt"]
    subprocess.run([*pip_command, *pip_options], cwd=ROOT, check=True)
    site_packages.mkdir(exist_ok=True)
    # This Python's own packages come last, and supply the project's metadata.
    search_path = (directory / "vendor", directory / "tools", ROOT, sysconfig.get_path("purelib"))
    (site_packages / "tests.pth").write_text("".join(f"{path}\n" for path in search_path))
    return directory


@pytest.mark.long
@pytest.mark.parametrize(
    "selection",
    [("--suite", "default", *STORAGE_TESTS), ("tests/core/overrides/test_purge.py", "-k", "sqlite")],
    ids=["storage", "purge"],
)
def test_storage_tests_pass(bundle: Path, tmp_path: Path, selection: tuple[str, ...]) -> None:
    command = [str(bundle / "runtime/bin/python3"), "-m", "pytest", "-q", "-n0", f"--basetemp={tmp_path}", *selection]
    environ = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    process = subprocess.run(command, cwd=ROOT, env=environ, capture_output=True, text=True, check=False)
    assert process.returncode == 0, (process.stdout + process.stderr)[-6000:]

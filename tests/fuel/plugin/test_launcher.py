"""The launcher runs the bundled Python, needs no environment, and explains its failures."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from configdb_sync.basics.common.package import __version__
from tests.fuel.plugin.conftest import ROOT
from tests.fuel.plugin.jail import Jail

PATH = "/usr/bin:/bin"


@pytest.fixture
def plugin_dir(tmp_path: Path) -> Path:
    """A plugin directory with the launchers."""
    directory = tmp_path / "a plugin"
    shutil.copytree(ROOT / "deployment_scripts", directory / "deployment_scripts")
    return directory


def create_fake_python(path: Path) -> Path:
    """Create a fake Python that prints its arguments and environment."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(
        "#!/bin/sh\n"
        'echo "$0"; echo "$*"; echo "$PYTHONPATH"; echo "$LC_ALL $PYTHONIOENCODING ${PYTHONHOME-none} ${HOME-none}"\n'
        'echo "${CONFIGDB_SYNC_STATE-none}"\n'
    )
    path.chmod(0o755)
    return path


def run_launcher(
    plugin_dir: Path, *arguments: str, path: str = PATH, **environ: str
) -> subprocess.CompletedProcess[str]:
    command = [str(plugin_dir / "deployment_scripts/upload_data_to_configdb"), *arguments]
    return subprocess.run(command, env={"PATH": path, **environ}, capture_output=True, text=True, check=False)


def test_launcher_runs_the_bundled_python_with_a_clean_environment(plugin_dir: Path) -> None:
    runtime = create_fake_python(plugin_dir / "runtime/bin/python3")
    process = run_launcher(plugin_dir, "--stage", "pre", "--env", "5", PYTHONHOME="/nowhere", LC_ALL="tlh")
    executable, arguments, python_path, locale_and_homes, state_directory = process.stdout.splitlines()
    assert executable == str(runtime)
    assert arguments == "-m configdb_sync sync --from mcollective --stage pre --env 5"
    assert python_path == f"{plugin_dir}:{plugin_dir}/vendor"
    assert locale_and_homes == "C utf-8:backslashreplace none none"  # the fake prints "none" for an unset variable
    assert state_directory == "none"


def test_launcher_works_through_a_link(plugin_dir: Path, tmp_path: Path) -> None:
    runtime = create_fake_python(plugin_dir / "runtime/bin/python3")
    (tmp_path / "link").symlink_to(plugin_dir / "deployment_scripts/configdb-sync")
    process = subprocess.run(
        [tmp_path / "link", "history", "list"], env={"PATH": PATH}, capture_output=True, text=True, check=False
    )
    assert process.stdout.splitlines()[:2] == [str(runtime), "-m configdb_sync history list"]


def test_last_error_line_of_the_bundled_python_is_shown(plugin_dir: Path, tmp_path: Path) -> None:
    (plugin_dir / "runtime/bin").mkdir(parents=True)
    (plugin_dir / "runtime/bin/python3").write_text(
        "#!/bin/sh\necho 'a first line' >&2\n"
        "echo 'python3: error while loading shared libraries: libx.so.1' >&2\nexit 127\n"
    )
    (plugin_dir / "runtime/bin/python3").chmod(0o755)
    create_fake_python(tmp_path / "bin/python3")  # The launcher must not fall back to it.
    process = run_launcher(plugin_dir, path=f"{tmp_path / 'bin'}:{PATH}")
    assert "error while loading shared libraries: libx.so.1" in process.stderr
    assert "a first line" not in process.stderr
    assert len(process.stderr.splitlines()) == 1
    assert process.returncode == 2
    assert process.stderr.startswith("failed:")


@pytest.fixture
def checkout(plugin_dir: Path) -> Path:
    """A checkout in which no script has run yet."""
    for name in ("script", "configdb_sync"):
        (plugin_dir / name).symlink_to(ROOT / name)
    return plugin_dir


@pytest.mark.slow
@pytest.mark.parametrize("launcher", ["configdb-sync", "upload_data_to_configdb"])
def test_checkout_runs_through_a_link_from_another_directory(checkout: Path, tmp_path: Path, launcher: str) -> None:
    """The launchers use the checkout's environment, and import nothing from the current directory."""
    (checkout / ".venv").symlink_to(sys.prefix)
    (tmp_path / "link").symlink_to(checkout / "deployment_scripts" / launcher)
    (tmp_path / "click.py").write_text("raise SystemExit('imported from the current directory')")
    process = subprocess.run(
        ["./link", "--help"], cwd=tmp_path, env={"PATH": PATH}, capture_output=True, text=True, check=False
    )
    assert (process.returncode, process.stderr) == (0, "")
    assert process.stdout.startswith("Usage: configdb-sync")


@pytest.mark.parametrize("programs", [[], ["python"], ["configdb-sync"]], ids=["missing", "empty", "without Python"])
def test_checkout_without_a_working_environment_names_the_missing_step(checkout: Path, programs: list[str]) -> None:
    """Neither glibc nor the installation is to blame in a checkout."""
    for name in programs:
        create_fake_python(checkout / ".venv/bin" / name)
    process = run_launcher(checkout)
    assert process.returncode == 2
    assert f"run {checkout}/script/bootstrap" in process.stderr


@pytest.mark.parametrize("names", [[], ["script/bootstrap", "checksums.sha1"], ["script/bootstrap", "runtime/lib"]])
def test_damaged_installation_never_uses_a_stray_environment(plugin_dir: Path, names: list[str]) -> None:
    """This includes a package from ``fpb --build .``, which contains the scripts of a checkout."""
    for name in (*names, ".venv/bin/python", ".venv/bin/configdb-sync"):
        create_fake_python(plugin_dir / name)
    process = run_launcher(plugin_dir)
    assert (process.returncode, process.stdout) == (2, "")
    assert "runtime/bin/python3 is missing; install the plugin again" in process.stderr


def _get_bytecode_cache_dir(jail: Jail) -> Path:
    return jail.root / "var/cache/configdb-sync"


CACHE_FLAWS: dict[str, Callable[[Path], None]] = {
    "another mode": lambda path: path.chmod(0o755),
    "another user": lambda path: os.chown(path, 12345, 0),
    "a link": lambda path: path.rename(path.with_name("elsewhere")).parent.joinpath(path.name).symlink_to("elsewhere"),
}


@pytest.mark.parametrize("flaw", CACHE_FLAWS)
def test_cache_that_others_can_write_is_ignored(master: Jail, flaw: str) -> None:
    """Bytecode planted by another user would run as root."""
    cache = _get_bytecode_cache_dir(master)
    shutil.rmtree(cache, ignore_errors=True)
    assert master.run("configdb-sync --version").stderr == ""
    (bytecode_file,) = cache.rglob("configdb_sync/basics/common/package.cpython-*.pyc")
    forged_bytecode = bytecode_file.read_bytes().replace(__version__.encode(), b"6.6.6")
    shutil.rmtree(cache)
    cache.mkdir(mode=0o700)
    try:
        CACHE_FLAWS[flaw](cache)
        if cache.is_dir():
            (cache / bytecode_file.relative_to(cache)).parent.mkdir(parents=True)
            bytecode_file.write_bytes(forged_bytecode)
        process = master.run("configdb-sync --version")
        assert process.stdout.startswith(f"configdb-sync, version {__version__}"), process.stdout
        assert "/var/cache/configdb-sync is not used" in process.stderr
        assert len(list(cache.rglob("*.pyc"))) <= 1
    finally:
        for path in (cache, cache.with_name("elsewhere")):
            if path.is_symlink() or path.is_file():
                path.unlink()
            shutil.rmtree(path, ignore_errors=True)


def test_bytecode_in_a_private_cache_is_run(master: Jail) -> None:
    """Forged bytecode does run from a trusted cache, so the tests of untrusted caches are able to fail."""
    cache = _get_bytecode_cache_dir(master)
    shutil.rmtree(cache, ignore_errors=True)
    assert master.run("configdb-sync --version").returncode == 0
    (bytecode_file,) = cache.rglob("configdb_sync/basics/common/package.cpython-*.pyc")
    bytecode_file.write_bytes(bytecode_file.read_bytes().replace(__version__.encode(), b"6.6.6"))
    assert "6.6.6" in master.run("configdb-sync --version").stdout
    shutil.rmtree(cache)

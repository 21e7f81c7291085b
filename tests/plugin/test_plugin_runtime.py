"""F2: the portable Python and the libraries in the plugin: where they come from, and that a CentOS 7 can run them."""

from __future__ import annotations

import json
import re
import shutil
import sys
from pathlib import Path

import cpython
import elf_versions
import plugin_runtime
import pytest
from plugin_runtime import BuildError, check, locked_for

from tests.plugin.conftest import ROOT, VERSION


def test_the_pin_names_exact_builds_of_a_supported_python() -> None:
    for package in json.loads(cpython.LOCK_FILE.read_text())["packages"]:
        assert "/{name}-{version}-{build}.".format(**package) in package["file"]
        assert re.fullmatch("[0-9a-f]{64}", package["sha256"])
    assert "://" not in cpython.LOCK_FILE.read_text()
    assert cpython.read_minor_version() in plugin_runtime.PYTHONS.split()


def test_the_runtime_is_the_pinned_one_or_none() -> None:
    assert cpython.read_version() in plugin_runtime.describe_python({})
    assert "no Python" in plugin_runtime.describe_python({"CONFIGDB_SYNC_RUNTIME": "none"})
    with pytest.raises(BuildError, match="CONFIGDB_SYNC_RUNTIME is '/srv/python'; unset it"):
        plugin_runtime.describe_python({"CONFIGDB_SYNC_RUNTIME": "/srv/python"})


def test_compiled_code_is_cleaned_away_and_what_is_hidden_left(tmp_path: Path) -> None:
    for name in ("a/b/__pycache__/c.pyc", "__pycache__/d.pyc", ".venv/__pycache__/e.pyc", "a/b/f.py"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "link").symlink_to(".venv")
    plugin_runtime.clean(tmp_path)
    assert {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*") if path.is_file()} == {
        *(".venv/__pycache__/e.pyc", "a/b/f.py")
    }


def test_a_binary_for_a_newer_system_is_refused(tmp_path: Path) -> None:
    shutil.copy("/bin/sh", tmp_path)
    with pytest.raises(BuildError, match=r"sh wants GLIBC_.*CentOS 7 doesn't"):
        check(tmp_path, {"GLIBC": (2, 2)})


def _newest(directory: Path) -> tuple[int, ...]:
    contents = (path.read_bytes() for path in directory.rglob("*") if path.is_file() and not path.is_symlink())
    wanted = (one for content in contents if elf_versions.is_elf(content) for one in elf_versions.wanted(content))
    return max(one.number or (0,) for one in wanted if one.family == "GLIBC")


def test_the_lock_is_read_for_the_python_that_is_meant() -> None:
    """pip itself goes by the Python that runs it, whatever `--python-version` says."""
    sums = "    --hash=sha256:aa \\\n    --hash=sha256:bb\n    # via x ; y\n"
    lock = f"# written by it\na==1 \\\n{sums}b-c==2 ; python_full_version >= '3.13' \\\n{sums}d==3 \\\n{sums}"
    kept = [line for line in locked_for(lock, "3.12").splitlines() if "#" not in line]
    assert kept == [line for line in f"a==1 \\\n{sums}d==3 \\\n{sums}".splitlines() if "#" not in line]
    assert locked_for(lock, "3.13") == lock.replace(" ; python_full_version >= '3.13'", "")


@pytest.mark.needs("package-index")
def test_the_libraries_for_every_python_run_on_centos_7(tmp_path: Path) -> None:
    """Every native file in the wheels of the lock file: nothing above glibc 2.17, or the C++ library of its time."""
    for version in plugin_runtime.PYTHONS.split():
        plugin_runtime.libraries(tmp_path, version, ROOT / ".cache")
    check(tmp_path / "vendor", elf_versions.LIMITS)
    native = list((tmp_path / "vendor").rglob("*.so*"))
    for version in plugin_runtime.PYTHONS.split():
        tag = version.replace(".", "")
        mine = {path.name for path in native if f"cpython-{tag}-x86_64" in path.name}
        assert any(name.startswith("_yaml") for name in mine), version
        # What keystonemiddleware, the database and the services bring along.
        for package in ("psutil", "wrapt", "msgpack", "markupsafe", "sqlalchemy", "psycopg_binary"):
            assert list((tmp_path / "vendor" / f"cp{tag}" / package).rglob("*.so")), (package, version)
        # 3.13 has no `cgi` any more, and the older ones must not get another than their own.
        assert (tmp_path / "vendor" / f"cp{tag}" / "cgi.py").exists() is (version == "3.13")
    assert not (tmp_path / "vendor/common/cgi.py").exists()
    assert all(path.parts[len(tmp_path.parts) + 1] != "common" for path in native)
    assert _newest(tmp_path / "vendor") <= (2, 17)
    assert VERSION in plugin_runtime.PYTHONS or sys.version_info >= (3, 14)

"""The bundled Python and libraries are pinned, and run on CentOS 7."""

import json
import re
import shutil
from pathlib import Path

import cpython
import elf_versions
import plugin_runtime
import pytest
from plugin_runtime import BuildError, check_binaries, filter_lock

from tests.fuel.plugin.conftest import ROOT


def test_cpython_lock_file_pins_exact_builds() -> None:
    for package in json.loads(cpython.LOCK_FILE.read_text())["packages"]:
        assert "/{name}-{version}-{build}.".format(**package) in package["file"]
        assert re.fullmatch("[0-9a-f]{64}", package["sha256"])
    assert "://" not in cpython.LOCK_FILE.read_text()


def test_bundled_openssl_is_the_long_term_series() -> None:
    """Without the spec, ``script/lock`` would choose the newest series, which is supported for only 13 months."""
    lock = json.loads(cpython.LOCK_FILE.read_text())
    versions = {package["name"]: package["version"] for package in lock["packages"]}
    assert "openssl 3.5.*" in lock["specs"]
    assert versions["openssl"].startswith("3.5.")


def test_bytecode_is_removed_except_in_hidden_directories(tmp_path: Path) -> None:
    for name in ("a/b/__pycache__/c.pyc", "__pycache__/d.pyc", ".venv/__pycache__/e.pyc", "a/b/f.py"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "link").symlink_to(".venv")
    plugin_runtime.remove_bytecode(tmp_path)
    assert {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*") if path.is_file()} == {
        *(".venv/__pycache__/e.pyc", "a/b/f.py")
    }


def test_binary_for_a_newer_system_is_rejected(tmp_path: Path) -> None:
    shutil.copy("/bin/sh", tmp_path)
    with pytest.raises(BuildError, match=r"sh needs GLIBC_"):
        check_binaries(tmp_path, {"GLIBC": (2, 2)})


def test_lock_file_is_filtered_for_the_target_python() -> None:
    """pip evaluates markers for the Python that runs it, regardless of ``--python-version``."""
    hashes = "    --hash=sha256:aa \\\n    --hash=sha256:bb\n    # via x ; y\n"
    lock = f"# written by it\na==1 \\\n{hashes}b-c==2 ; python_full_version >= '3.13' \\\n{hashes}d==3 \\\n{hashes}"
    lines = [line for line in filter_lock(lock, "3.12").splitlines() if "#" not in line]
    assert lines == [line for line in f"a==1 \\\n{hashes}d==3 \\\n{hashes}".splitlines() if "#" not in line]
    assert filter_lock(lock, "3.13") == lock.replace(" ; python_full_version >= '3.13'", "")


@pytest.mark.needs("package-index")
def test_the_libraries_run_on_centos_7(tmp_path: Path) -> None:
    """No binary in the locked wheels needs a newer glibc or C++ library than CentOS 7 has."""
    plugin_runtime.unpack_libraries(tmp_path, ROOT / ".cache")
    check_binaries(tmp_path, elf_versions.LIMITS)
    for package in ("yaml", "psutil", "wrapt", "msgpack", "markupsafe", "sqlalchemy", "psycopg_binary"):
        assert list((tmp_path / package).rglob("*.so")), package
    # The lock file has this backport only for the Python versions that lack the standard module.
    assert (tmp_path / "cgi.py").exists()

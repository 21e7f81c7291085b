"""Conda packages are pinned, verified and installed without conda. The channel here is a local one."""

import hashlib
import io
import json
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path
from typing import Any

import build_plugin
import conda_packages
import fpb
import pip_directory
import pytest
from conda_packages import MIRROR_VARIABLE, CondaError
from werkzeug.exceptions import Forbidden

from tests.fuel.plugin.conftest import ROOT
from tests.support.nailgun import serve_nailgun


def write_package(directory: Path, version: str, glibc: str) -> dict[str, Any]:
    """Write a package whose only file holds the version, and return the package's entry for the channel's index."""
    index = {
        "name": "tool",
        "version": version,
        "build": "0",
        "build_number": 0,
        "subdir": "linux-64",
        "depends": [f"__glibc >={glibc}"],
    }
    archive = directory / f"tool-{version}-0.tar.bz2"
    with tarfile.open(archive, "w:bz2") as tar:
        for name, text in {"info/index.json": json.dumps(index), "info/files": "version\n", "version": version}.items():
            member = tarfile.TarInfo(name)
            member.size = len(text)
            tar.addfile(member, io.BytesIO(text.encode()))
    return {archive.name: index | {"sha256": hashlib.sha256(archive.read_bytes()).hexdigest()}}


@pytest.fixture
def cache(needs_package_index: None, tmp_path: Path) -> Path:
    """A cache that holds py-rattler and no downloads."""
    (tmp_path / "cache").mkdir()
    (tmp_path / "cache/rattler").symlink_to(conda_packages.install_rattler(ROOT / ".cache"))
    return tmp_path / "cache"


@pytest.fixture
def channel(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A local conda channel with four versions of the package ``tool``, set as the mirror."""
    channel = tmp_path / "a channel"
    for platform in ("linux-64", "noarch"):
        (channel / platform).mkdir(parents=True)
    packages: dict[str, Any] = {}
    for version, glibc in (("1.9", "2.17"), ("1.10", "2.17"), ("1.11", "2.28"), ("2.0", "2.17")):
        packages |= write_package(channel / "linux-64", version, glibc)
    (channel / "linux-64/repodata.json").write_text(json.dumps({"packages": packages}))
    (channel / "noarch/repodata.json").write_text('{"packages": {}}')
    monkeypatch.setenv(MIRROR_VARIABLE, str(channel))
    return channel


@pytest.fixture
def lock_file(channel: Path, cache: Path) -> Path:
    """A lock file that pins the newest usable ``tool 1.*`` from the local channel."""
    path = channel.with_name("lock.json")
    path.write_text('{"specs": ["tool 1.*"]}')
    conda_packages.renew(path, cache)
    return path


def test_the_newest_build_for_centos_7_is_pinned_and_downloaded_once(
    lock_file: Path, channel: Path, cache: Path, tmp_path: Path
) -> None:
    conda_packages.install(lock_file, tmp_path / "first", cache)
    shutil.rmtree(channel)
    assert (conda_packages.install(lock_file, tmp_path / "second", cache) / "version").read_text() == "1.10"


def test_a_new_pin_replaces_the_installation(lock_file: Path, cache: Path, tmp_path: Path) -> None:
    conda_packages.install(lock_file, tmp_path / "tool", cache)
    lock_file.write_text('{"specs": ["tool 2.*"]}')
    conda_packages.renew(lock_file, cache)
    assert (conda_packages.install(lock_file, tmp_path / "tool", cache) / "version").read_text() == "2.0"


def test_package_with_a_different_checksum_is_rejected(
    lock_file: Path, channel: Path, cache: Path, tmp_path: Path
) -> None:
    write_package(channel / "linux-64", "1.10", "2.12")
    with pytest.raises(CondaError, match=r"tool-1\.10-0\.tar\.bz2 has the sha256 \w+, but \w+ is pinned"):
        conda_packages.install(lock_file, tmp_path / "tool", cache)
    assert not (tmp_path / "tool").exists()


def test_a_failed_renewal_keeps_the_pins(lock_file: Path, channel: Path, cache: Path) -> None:
    pins = lock_file.read_text()
    shutil.rmtree(channel)
    with pytest.raises(CondaError):
        conda_packages.renew(lock_file, cache)
    assert lock_file.read_text() == pins


@pytest.mark.needs("rpm")
def test_failed_download_fails_the_build_with_a_one_line_error(
    cache: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    """The message passes through fuel-plugin-builder, which adds a traceback."""
    (cache / "fpb").symlink_to(pip_directory.install(fpb.PINS, ROOT / ".cache/fpb", "--no-build-isolation"))
    monkeypatch.setenv("CONFIGDB_SYNC_CACHE", str(cache))
    with serve_nailgun(Forbidden()) as url:
        monkeypatch.setenv(MIRROR_VARIABLE, url.replace("://", "://user:CANARY@") + "/t/CANARY/mirror")
        assert subprocess.call([sys.executable, build_plugin.__file__, tmp_path / "dist"]) == 1
    (message,) = capfd.readouterr().err.splitlines()
    assert message.startswith("plugin: cannot download ")
    assert "403" in message
    assert MIRROR_VARIABLE in message
    assert "CANARY" not in message

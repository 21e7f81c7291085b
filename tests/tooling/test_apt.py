"""The scripts wait for a lock of apt and find Debian's mirror. This is the real apt, with private directories."""

import fcntl
import hashlib
import os
import signal
import subprocess
import sys
from pathlib import Path

import debian
import pytest

from tests.support.manifests import write_files
from tests.support.waiting import wait_until

TIMEOUT_SECONDS = 120
PACKAGES = "Package: example\nVersion: 1\nArchitecture: all\n"

pytestmark = pytest.mark.skipif(not debian.has_apt(), reason="apt is not installed here")


@pytest.fixture
def apt_get(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The wrapper of apt-get, on a system below ``tmp_path`` that has no sources and no packages."""
    settings = f'Dir "{tmp_path}/";\nDir::State::status "{tmp_path}/var/lib/dpkg/status";\n'
    write_files(tmp_path, {"apt.conf": settings, "var/lib/dpkg/status": "", "etc/apt/sources.list": ""})
    for directory in ("etc/apt/apt.conf.d", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial"):
        (tmp_path / directory).mkdir(parents=True)
    monkeypatch.setenv("APT_CONFIG", str(tmp_path / "apt.conf"))
    return debian.APT_GET


@pytest.mark.parametrize(
    ("lock_name", "command"),
    [
        ("var/lib/dpkg/lock-frontend", "check"),
        ("var/lib/apt/lists/lock", "update"),
        ("var/cache/apt/archives/lock", "clean"),
    ],
)
def test_apt_waits_for_a_lock_and_says_so(apt_get: Path, tmp_path: Path, lock_name: str, command: str) -> None:
    lock = (tmp_path / lock_name).open("w")
    fcntl.lockf(lock, fcntl.LOCK_EX)
    with subprocess.Popen([apt_get, command], stderr=subprocess.PIPE, text=True) as process:
        assert process.stderr is not None
        with lock:
            assert process.stderr.readline().startswith(f"waiting for apt's lock {tmp_path / lock_name}")
            assert process.poll() is None
        assert (process.wait(TIMEOUT_SECONDS), process.stderr.read()) == (0, "")


def test_other_error_is_reported_at_once(apt_get: Path) -> None:
    command: list[str | Path] = [apt_get, "download", "no-such-package"]
    process = subprocess.run(command, capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS)
    assert process.returncode == 1
    assert "no-such-package" in process.stderr


@pytest.mark.usefixtures("apt_get")
@pytest.mark.parametrize("has_mirror", [True, False])
def test_mirror_is_the_source_that_serves_debian_whatever_its_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, has_mirror: bool
) -> None:
    releases = {"vendor/debian": ("Vendor", "trixie"), "security": ("Debian", "trixie-security")}
    if has_mirror:
        releases["proxy"] = ("Debian", "trixie")
    sources, digest = "", hashlib.sha256(PACKAGES.encode()).hexdigest()
    for name, (origin, codename) in releases.items():
        index = f"Origin: {origin}\nCodename: {codename}\nSHA256:\n {digest} {len(PACKAGES)} Packages\n"
        write_files(tmp_path / name, {"Release": index, "Packages": PACKAGES})
        sources += f"deb [trusted=yes] file:{tmp_path / name} ./\n"
    write_files(tmp_path, {"etc/apt/sources.list": sources})
    monkeypatch.setattr(debian, "read_codename", lambda: "trixie")
    assert debian.find_mirror().startswith(f"file:{tmp_path}/proxy" if has_mirror else debian.MIRROR)


def test_ctrl_c_waits_for_an_installation_that_goes_on(tmp_path: Path) -> None:
    """This apt-get is a stand-in that ignores the signal, as the real one does while dpkg runs."""
    script = "#!/bin/sh\ntrap '' INT\ntouch started\nuntil [ -e interrupted ]; do sleep 0.1; done\nsleep 1\ntouch ended"
    (tmp_path / "apt-get").write_text(script)
    (tmp_path / "apt-get").chmod(0o755)
    environ = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "PYTHONPATH": str(debian.APT_GET.parent)}
    program = "import debian, signal; signal.signal(signal.SIGINT, signal.default_int_handler); debian._run_apt([])"
    with subprocess.Popen([sys.executable, "-c", program], cwd=tmp_path, env=environ, start_new_session=True) as caller:
        wait_until((tmp_path / "started").exists)
        os.killpg(caller.pid, signal.SIGINT)
        (tmp_path / "interrupted").touch()
    assert (tmp_path / "ended").exists()

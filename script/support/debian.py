"""Install Debian packages as root, or download and unpack them as any user. Standard library only."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

import policy

UPDATE_ATTEMPTS = 3
RETRY_DELAY_SECONDS = 3.0
APT_GET = Path(__file__).with_name("apt-get")
"""Runs apt-get, and waits while another process holds its lock."""
MIRROR = "http://deb.debian.org/debian"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
WHEELS = Path("usr/share/python-wheels")


def has_apt() -> bool:
    """Return whether apt and dpkg are available."""
    return shutil.which("apt-get") is not None and shutil.which("dpkg-deb") is not None


def is_system_python(python: str) -> bool:
    """Return whether ``python`` is Debian's own interpreter."""
    return has_apt() and Path(python).resolve().parent == Path("/usr/bin").resolve()


def install(packages: Sequence[str]) -> bool:
    """Install packages as root without starting or enabling their services. Return whether it succeeded.

    If the first attempt fails, update the package lists and retry once.
    """
    arguments = ["install", "-y", "--no-install-recommends", *packages]
    print(f"installing Debian packages: {' '.join(packages)}", file=sys.stderr, flush=True)
    with policy.prevent_service_starts() as environ, policy.prevent_starts_at_boot():
        if _run_apt(arguments, environ=environ):
            return True
        _update_package_lists([])
        return _run_apt(arguments, environ=environ)


def unpack(packages: Sequence[str], cache: Path, destination: Path) -> bool:
    """Unpack packages and their missing dependencies below ``destination``, without root. Return whether it succeeded.

    Package lists and downloads are kept in ``cache``.
    """
    if not has_apt():
        return False
    print(f"unpacking Debian packages below {destination}: {' '.join(packages)}", file=sys.stderr, flush=True)
    apt_options = _prepare_cache(cache)
    for attempt in (1, 2):
        resolved_names = _resolve_dependencies(packages, apt_options)
        if resolved_names and _download(resolved_names, cache / "debs", apt_options):
            break
        if attempt == 2:
            return False
        _update_package_lists(apt_options)
    destination.mkdir(parents=True, exist_ok=True)
    return all(
        subprocess.run(["dpkg-deb", "-x", path, destination], check=False).returncode == 0
        for path in sorted((cache / "debs").glob("*.deb"))
        if path.name.split("_")[0] in {name.split(":")[0] for name in resolved_names}
    )


def read_codename() -> str:
    """Return the code name of this machine's release, or an empty string."""
    try:
        text = Path("/etc/os-release").read_text(encoding="utf-8")
    except OSError:
        return ""
    match = re.search(r'^VERSION_CODENAME="?(\w+)"?$', text, flags=re.MULTILINE)
    return match[1] if match else ""


def find_mirror() -> str:
    """Return the URI of this machine's Debian mirror, or the default mirror if none is found.

    The package lists are needed to distinguish Debian's repositories from third-party repositories, so they are
    downloaded if they are missing.
    """
    filters = ("Origin: Debian", f"Codename: {read_codename()}", "Identifier: Packages")
    command = ["apt-get", "indextargets", "--format", "$(REPO_URI)", *filters]

    def list_mirrors() -> list[str]:
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout.split()

    if not list_mirrors():
        _update_package_lists([])
    return next(iter(list_mirrors()), MIRROR)


def unpack_from_release(release: str, packages: Sequence[str], cache: Path, destination: Path) -> bool:
    """Unpack packages of another release, without dependencies, below ``destination``. Return whether it succeeded."""
    print(f"unpacking packages of {release} below {destination}: {' '.join(packages)}", file=sys.stderr, flush=True)
    release_cache = cache / release
    release_cache.mkdir(parents=True, exist_ok=True)
    sources = release_cache / "sources.list"
    sources.write_text(f"deb [signed-by={KEYRING}] {find_mirror()} {release} main\n")
    apt_options = [
        *_prepare_cache(release_cache),
        *("-o", f"Dir::Etc::SourceList={sources}"),
        *("-o", "Dir::Etc::SourceParts=/dev/null"),
        *("-o", f"APT::Default-Release={release}"),
    ]
    _update_package_lists(apt_options)
    if not _download(packages, release_cache / "debs", apt_options):
        return False
    destination.mkdir(parents=True, exist_ok=True)
    return all(
        subprocess.run(["dpkg-deb", "-x", path, destination], check=False).returncode == 0
        for path in sorted((release_cache / "debs").glob("*.deb"))
    )


def find_pip_wheel(cache: Path) -> Path | None:
    """Return the pip wheel that Debian ships for ``ensurepip``, downloading it if necessary."""
    unpack_root = cache / "pip"
    for attempt in (1, 2):
        wheels = [wheel for root in (Path("/"), unpack_root) for wheel in sorted((root / WHEELS).glob("pip-*.whl"))]
        if wheels:
            return wheels[-1]
        if attempt == 1 and not unpack(["python3-pip-whl"], cache, unpack_root):
            return None
    return None


def _prepare_cache(cache: Path) -> list[str]:
    """Create private apt directories below ``cache``, and return the options that make apt use them."""
    # Private package lists can be updated without root. The system's status file still determines what is installed.
    for directory in ("lists/partial", "archives/partial"):
        (cache / "apt" / directory).mkdir(parents=True, exist_ok=True)
    return [
        *("-o", f"Dir::State::Lists={cache}/apt/lists"),
        *("-o", f"Dir::Cache={cache}/apt"),
        *("-o", "Debug::NoLocking=1"),
        *("-o", "APT::Sandbox::User="),
    ]


def _resolve_dependencies(packages: Sequence[str], apt_options: Sequence[str]) -> list[str]:
    """Return the packages that apt would install."""
    command = ["apt-get", "-s", "-q", "--no-install-recommends", *apt_options, "install", *packages]
    process = subprocess.run(command, env=os.environ | {"LC_ALL": "C"}, capture_output=True, text=True, check=False)
    if process.returncode != 0:
        return []
    return re.findall(r"^Inst (\S+) ", process.stdout, flags=re.MULTILINE) or list(packages)


def _download(packages: Sequence[str], directory: Path, apt_options: Sequence[str]) -> bool:
    """Download packages into ``directory``, and return whether that succeeded."""
    directory.mkdir(parents=True, exist_ok=True)
    return _run_apt([*apt_options, "download", *packages], directory)


def _update_package_lists(apt_options: Sequence[str]) -> None:
    for attempt in range(UPDATE_ATTEMPTS):
        if attempt:
            time.sleep(RETRY_DELAY_SECONDS)
        # Without Error-Mode, apt reports success even if it could not fetch an index.
        if _run_apt(["-o", "APT::Update::Error-Mode=any", *apt_options, "update"]):
            return


def _run_apt(arguments: Sequence[str], directory: Path | None = None, environ: Mapping[str, str] | None = None) -> bool:
    """Run apt-get and return whether it succeeded. On failure, print the end of its error output."""
    if not has_apt():
        return False
    with subprocess.Popen([APT_GET, *arguments], cwd=directory, env=environ) as process:
        try:
            return process.wait() == 0
        except KeyboardInterrupt:
            # If apt outlived this call, it would start and enable services after our policy has been removed.
            process.terminate()
            process.wait()
            raise

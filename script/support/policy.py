"""Prevent Debian packages from starting their services, during installation or at boot. Standard library only."""

from __future__ import annotations

import contextlib
import fcntl
import os
import sys
from collections.abc import Iterator
from pathlib import Path

FILE = Path("/usr/sbin/policy-rc.d")
SYSTEMD_DIRECTORY = Path("/etc/systemd/system")
# The lab and the tests run private instances of these services. Other new units, such as systemd's, must stay enabled.
_PEER_SERVICES = {
    *("apache2", "corosync", "epmd", "haproxy", "logd", "mariadb", "mcollective", "nginx", "pacemaker"),
    *("postgresql", "prometheus", "puppet", "rabbitmq-server"),
}
_VARIABLE = "TESTS_DENY_SERVICE_STARTS"
_BACKUP_SUFFIX = ".before-tests"
# For all other processes, this script defers to the machine's original policy. It therefore does not affect a
# concurrent upgrade, and is harmless if a killed installation leaves it behind.
_SCRIPT = f"""#!/bin/sh
# Temporary: denies service starts only to the installation of packages for the tests of configdb-sync.
[ -z "${_VARIABLE}" ] || exit 101
[ ! -x "$0{_BACKUP_SUFFIX}" ] || exec "$0{_BACKUP_SUFFIX}" "$@"
""".encode()


@contextlib.contextmanager
def prevent_service_starts(file: Path = FILE) -> Iterator[dict[str, str]]:
    """Yield environment variables that prevent apt from starting services. Restore the original policy on exit."""
    backup = file.with_name(file.name + _BACKUP_SUFFIX)
    with _lock_directory(file.parent):
        # If a backup exists or the file is ours, an earlier run was killed.
        if file.exists() and not backup.exists() and file.read_bytes() != _SCRIPT:
            file.rename(backup)
        _write_script(file)
        try:
            yield os.environ | {_VARIABLE: "1"}
        finally:
            if backup.exists():
                backup.rename(file)
            else:
                file.unlink(missing_ok=True)


@contextlib.contextmanager
def prevent_starts_at_boot(directory: Path = SYSTEMD_DIRECTORY) -> Iterator[None]:
    """On exit, disable the test dependencies' services that were enabled inside the ``with`` block.

    Packages enable their services regardless of ``policy-rc.d``, so RabbitMQ would listen on every address after the
    next boot. The unit links are removed directly, because ``systemctl`` may not be installed.
    """
    old_links = set(directory.glob("*.wants/*"))
    try:
        yield
    finally:
        for link in set(directory.glob("*.wants/*")) - old_links:
            if link.stem in _PEER_SERVICES:
                link.unlink()


@contextlib.contextmanager
def _lock_directory(directory: Path) -> Iterator[None]:
    """Lock a directory, so that installations from other checkouts cannot change the policy file or its backup."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print("waiting for another installation of packages", file=sys.stderr, flush=True)
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def _write_script(file: Path) -> None:
    temporary = file.with_name(f"{file.name}.new")
    temporary.write_bytes(_SCRIPT)
    temporary.chmod(0o755)
    temporary.replace(file)

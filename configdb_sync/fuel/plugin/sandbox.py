"""Predict whether a service can use a file or an address from inside its systemd unit.

The units run as root, but without capabilities, with a private ``/tmp`` and with read-only system directories. A path
that works in a root shell may therefore fail in the service. Access cannot be tested directly, because systemd 219
cannot run an individual command with a unit's restrictions.
"""

import errno
import os
from contextlib import suppress
from pathlib import Path

import psutil

from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.http.listen_address import ListenAddress
from configdb_sync.infrastructure.web.service import bind

_PRIVATE_DIRECTORIES = ("tmp", "var/tmp")
"""The directories that systemd's ``PrivateTmp`` replaces with private ones."""
_READ_ONLY_DIRECTORIES = ("usr", "boot", "etc", "home", "root", "run/user")
"""The directories that systemd's ``ProtectSystem=full`` and ``ProtectHome=read-only`` make read-only."""
_PRIVILEGED_PORTS = range(1, 1024)


def check_path(setting: str, path: Path, *, writable: bool, root: Path = Path("/")) -> None:
    """Raise ``SettingsError`` if a service could not access ``path`` from inside its systemd unit.

    Args:
        setting: The name of the setting, for the error message.
        path: The file or directory to check.
        writable: If true, the service must be able to create files in ``path``. Otherwise, it must be able to read it.
        root: The machine's root directory.
    """
    if not path.is_absolute():
        raise SettingsError(f"{setting} is a relative path", hint="use an absolute path")
    real_path = path.resolve()
    if writable:
        problem = f"{setting}: the service cannot write to {path}"
        protected_directories = [*_PRIVATE_DIRECTORIES, *_READ_ONLY_DIRECTORIES]
        exists, missing_hint, needed_mode = real_path.is_dir, f"run `mkdir -p {path}`", os.W_OK | os.X_OK
    else:
        problem = f"{setting}: the service cannot read {path}"
        protected_directories = [*_PRIVATE_DIRECTORIES]
        exists, missing_hint, needed_mode = real_path.exists, "correct the path", os.R_OK

    for directory in protected_directories:
        if real_path.is_relative_to(root / directory):
            raise SettingsError(
                f"{problem}, because its systemd unit protects /{directory}", hint="use a path in /var/lib"
            )
    if not exists():
        raise SettingsError(f"{problem}, which does not exist", hint=missing_hint)
    modes = dict.fromkeys(real_path.parents, os.X_OK) | {real_path: needed_mode}
    for needed_path, mode in modes.items():
        if not _has_permission(needed_path.stat(), mode):
            raise SettingsError(
                f"{problem}, because permission is denied. File permissions apply to the service even though it"
                " runs as root",
                hint=f"give the root user or the root group access to {needed_path}",
            )


def _has_permission(status: os.stat_result, mode: int) -> bool:
    """Check access like ``os.access``, but apply the permission bits even if the user is root."""
    if status.st_uid == os.geteuid():
        granted_mode = status.st_mode >> 6
    elif status.st_gid == os.getegid():
        granted_mode = status.st_mode >> 3
    else:
        granted_mode = status.st_mode
    return granted_mode & mode == mode


def check_address(setting: str, address: ListenAddress, running_pid: int | None) -> None:
    """Raise ``SettingsError`` if a service could not listen on ``address``.

    ``running_pid`` is the service's current process, if any. Ports that this process uses are treated as free, because
    a restart releases them.
    """
    if address.port in _PRIVILEGED_PORTS:
        raise SettingsError(
            f"{setting}: the service is not allowed to use port {address.port}", hint="use a port above 1023"
        )
    own_ports = set()
    if running_pid is not None:
        with suppress(psutil.Error):
            own_ports = {connection.laddr.port for connection in psutil.Process(running_pid).net_connections("tcp")}
    try:
        bind(address, setting).close()
    except SettingsError as error:
        is_in_use = isinstance(error.__cause__, OSError) and error.__cause__.errno == errno.EADDRINUSE
        if not (is_in_use and address.port in own_ports):
            raise

"""Prevent Debian packages from starting their services during installation. Standard library only."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path

FILE = Path("/usr/sbin/policy-rc.d")
_DENY_SCRIPT = "#!/bin/sh\n# Temporary: in effect while packages for the tests are installed.\nexit 101\n"


@contextlib.contextmanager
def prevent_service_starts(file: Path = FILE) -> Iterator[None]:
    """Install a policy that denies all service starts, and restore the machine's own policy on exit."""
    backup = file.with_name(f"{file.name}.before-tests")
    # If a backup exists, an earlier run was killed, and the current file is ours.
    if file.exists() and not backup.exists():
        file.rename(backup)
    _write_deny_policy(file)
    try:
        yield
    finally:
        if backup.exists():
            backup.rename(file)
        else:
            file.unlink(missing_ok=True)


def _write_deny_policy(file: Path) -> None:
    temporary = file.with_name(f"{file.name}.new")
    temporary.write_text(_DENY_SCRIPT)
    temporary.chmod(0o755)
    temporary.replace(file)

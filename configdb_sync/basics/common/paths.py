"""Checks for files that distinguish a missing file from an inaccessible one.

The methods of ``Path`` return False for every error. A caller would then continue without its settings file, or treat a
database as empty, merely because a directory is unreadable. These functions raise an error instead.
"""

import errno
import stat
from pathlib import Path

from configdb_sync.errors import SettingsError


def exists(path: Path) -> bool:
    """Return whether ``path`` exists, following symbolic links. Raises ``OSError``."""
    return _read_mode(path) != 0


def is_file(path: Path) -> bool:
    """Return whether ``path`` is a regular file, or a symbolic link to one. Raises ``SettingsError``."""
    with SettingsError.wrap(OSError, f"cannot access {path}", hint="run the command as a user who can read this file"):
        return stat.S_ISREG(_read_mode(path))


def is_dir(path: Path) -> bool:
    """Return whether ``path`` is a directory, or a symbolic link to one. Raises ``OSError``."""
    return stat.S_ISDIR(_read_mode(path))


def _read_mode(path: Path) -> int:
    try:
        return path.stat().st_mode
    except ValueError:  # No file can have this name, for example because it contains a null byte.
        return 0
    except OSError as error:
        if error.errno not in {errno.ENOENT, errno.ENOTDIR, errno.ELOOP}:
            raise
        return 0

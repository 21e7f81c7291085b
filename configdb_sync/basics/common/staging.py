"""Private staging directories for backups, restores and dumps that are in progress.

A staging directory may contain unencrypted data, so it must be cleaned up even if its process is killed. So that later
commands can find it, each staging directory is created in the state directory or linked from there. The process that
uses the staging directory holds a lock on it. If a later command finds an unlocked staging directory, it treats the
directory as abandoned.
"""

import contextlib
import fcntl
import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Literal

from configdb_sync.basics.common.paths import exists
from configdb_sync.errors import StateError

Purpose = Literal["backup", "restore", "dump"]

_PREFIX = ".configdb-sync-"


@contextlib.contextmanager
def create_staging_directory(parent: Path, purpose: Purpose, state_path: Path) -> Iterator[Path]:
    """Yield a new directory in ``parent`` with mode 0700, and remove it afterward.

    Abandoned staging directories with the same ``purpose`` are removed first. Raises ``OSError`` or ``StateError``.
    """
    remove_abandoned_directories(state_path, purpose)
    with contextlib.ExitStack() as stack:
        while True:
            path = Path(tempfile.mkdtemp(prefix=f"{_PREFIX}{purpose}-", dir=parent.absolute()))
            # Until the directory is locked, another process may treat it as abandoned and remove it.
            if stack.enter_context(_try_lock(path)) and exists(path):
                break
        entry = state_path / path.name
        stack.callback(_remove, entry, path)
        if not exists(entry):
            entry.symlink_to(path)
        yield path


def list_abandoned_directories(state_path: Path) -> list[Path]:
    """Return the staging directories that are no longer used by any process. Raises ``StateError``."""
    with _convert_errors():
        return [path for _, path in _iter_abandoned(state_path, None) if exists(path)]


def remove_abandoned_directories(state_path: Path, purpose: Purpose | None = None) -> list[Path]:
    """Remove and return the directories that ``list_abandoned_directories`` finds. Raises ``StateError``."""
    removed_paths = []
    with _convert_errors():
        for entry, path in _iter_abandoned(state_path, purpose):
            if exists(path):
                removed_paths.append(path)
            _remove(entry, path)
    return removed_paths


def _iter_abandoned(state_path: Path, purpose: Purpose | None) -> Iterator[tuple[Path, Path]]:
    """Yield ``(entry in the state directory, resolved path)`` for each abandoned staging directory.

    Each directory is locked while the caller processes it. Only the state directory is searched, because on a network
    file system, a lock held by another machine may not be visible.
    """
    for entry in sorted(state_path.glob(f"{_PREFIX}{purpose or '*'}-*")):
        path = entry.resolve()
        with _try_lock(path) as is_locked:
            if path.name == entry.name and (is_locked or not exists(path)):
                yield entry, path


@contextlib.contextmanager
def _convert_errors() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise StateError(
            f"cannot use {error.filename}, which an interrupted command left behind: {error.strerror}",
            hint="delete it, because it may contain passwords",
        ) from None


@contextlib.contextmanager
def _try_lock(path: Path) -> Iterator[bool]:
    """Lock a directory unless another process has locked or removed it, and yield whether that succeeded."""
    with contextlib.ExitStack() as stack:
        try:
            descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
            stack.callback(os.close, descriptor)
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError, FileNotFoundError, NotADirectoryError:
            is_locked = False
        else:
            is_locked = True
        yield is_locked


def _remove(entry: Path, path: Path) -> None:
    with contextlib.suppress(FileNotFoundError):
        shutil.rmtree(path)
    entry.unlink(missing_ok=True)

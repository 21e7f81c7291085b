"""Checks of the file system: files with secrets are closed to other users, and no other user controls a path."""

from __future__ import annotations

import contextlib
import os
import stat
from collections.abc import Iterator
from pathlib import Path
from typing import IO

from configdb_sync.errors import SettingsError

_MAX_SYMLINKS = 40
_MAX_TEXT_BYTES = 64 << 20  # The largest request body that the embedded server accepts.


def has_trusted_owner(file_stat: os.stat_result) -> bool:
    """Return whether a file, directory or link belongs to this user or to root."""
    return file_stat.st_uid in {0, os.geteuid()}


@contextlib.contextmanager
def open_private_file(path: Path, description: str, *, hint: str) -> Iterator[IO[bytes]]:
    """Yield a file of mode 0600 of this user or root, opened for reading. ``what`` names it in errors.

    Raises ``SettingsError`` if others may read or write it, if it or the link to it is another user's, or if it can't
    be read (then ``hint`` is said).
    """
    with contextlib.ExitStack() as stack:
        try:
            if not has_trusted_owner(path.lstat()):
                raise SettingsError(f"{description} {path} belongs to another user", hint=f"chown it: {path}")
            file = stack.enter_context(path.open("rb"))
            # What is read is what is looked at, whatever takes the name meanwhile.
            found = os.fstat(file.fileno())
            mode = stat.S_IMODE(found.st_mode)
            if not has_trusted_owner(found):
                raise SettingsError(f"{description} {path} belongs to user {found.st_uid}", hint=f"chown it: {path}")
            if mode & 0o077:
                raise SettingsError(
                    f"{description} {path} is open to others (mode {mode:04o})", hint=f"chmod 0600 {path}"
                )
        except OSError as error:
            raise _build_read_error(path, description, error, hint) from error
        # What its user meets with is theirs to tell: a broken archive is an OSError, too.
        yield file


def read_private_file(path: Path, description: str, *, limit: int = -1, hint: str) -> bytes:
    """Return the content of a file as ``open_closed`` opens it, ``limit`` bytes at most. Raises ``SettingsError``."""
    with open_private_file(path, description, hint=hint) as file:
        try:
            return file.read(limit)
        except OSError as error:
            raise _build_read_error(path, description, error, hint) from error


def read_text_file(
    path: Path, description: str, hint: str, *, private: bool = False, stream: IO[bytes] | None = None
) -> str:
    """Return the text of a UTF-8 file that a user named. Raises ``SettingsError``, which calls the file ``what``.

    Args:
        closed: Require a file that ``open_closed`` accepts.
        stream: Read this instead of opening ``path``.
    """
    try:
        with contextlib.ExitStack() as stack:
            file = stream or stack.enter_context(
                open_private_file(path, description, hint=hint) if private else path.open("rb")
            )
            content = file.read(_MAX_TEXT_BYTES + 1)
    except OSError as error:
        raise _build_read_error(path, description, error, hint) from error
    if len(content) > _MAX_TEXT_BYTES:
        raise SettingsError(
            f"{description} {path} is larger than {_MAX_TEXT_BYTES >> 20} MiB", hint="ConfigDB takes no more"
        )
    try:
        return content.decode("utf-8-sig")
    except UnicodeDecodeError:
        raise SettingsError(f"{description} {path} is not UTF-8 text", hint="save it as UTF-8") from None


@contextlib.contextmanager
def create_private_file(path: Path) -> Iterator[IO[bytes]]:
    """Yield a new file of mode 0600; the disk has it when the block ends. Raises ``OSError``, also if it is there."""
    flags = os.O_CREAT | os.O_EXCL | os.O_WRONLY | os.O_NOFOLLOW
    with os.fdopen(os.open(path, flags, 0o600), "wb") as file:
        yield file
        file.flush()
        os.fsync(file.fileno())


def _build_read_error(path: Path, description: str, error: OSError, hint: str) -> SettingsError:
    return SettingsError(f"{description} {path} can't be read: {error.strerror}", hint=hint)


def find_path_risk(path: Path) -> str | None:
    """Return how another user can say where an absolute path leads, as far as it exists; None if nobody can.

    A link of another user leads to it, or a directory on the way is one in which others may rename what is in it.
    """
    here, left, links = Path("/"), [*path.parts[1:]], 0
    while left:
        name = left.pop(0)
        if name == "..":
            here = here.parent
            continue
        if here != Path("/") and _is_writable_by_others(found := here.stat()):
            mode = stat.S_IMODE(found.st_mode)
            return f"others can replace what is in {here} (of user {found.st_uid}, mode {mode:04o})"
        try:
            found = (here / name).lstat()
        except FileNotFoundError:
            return None
        if not stat.S_ISLNK(found.st_mode):
            here = here / name
            continue
        links += 1
        if not has_trusted_owner(found):
            return f"{here / name} is a link of user {found.st_uid}"
        if links > _MAX_SYMLINKS:
            return f"{here / name} is one link too many"
        target = (here / name).readlink()
        here = Path("/") if target.is_absolute() else here
        left = [*target.parts[target.is_absolute() :], *left]
    return None


def _is_writable_by_others(directory_stat: os.stat_result) -> bool:
    """Return whether another user may rename what is in a directory. In a sticky one only an entry's owner may."""
    if not has_trusted_owner(directory_stat):
        # The directory's own owner may, which a user must live with, and root need not.
        return os.geteuid() == 0
    by_group = directory_stat.st_mode & stat.S_IWGRP and directory_stat.st_gid not in {0, os.getegid()}
    return bool((by_group or directory_stat.st_mode & stat.S_IWOTH) and not directory_stat.st_mode & stat.S_ISVTX)

"""Reading and creating private files, and checking that no other user controls a path."""

import contextlib
import os
import stat
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import IO

from configdb_sync.errors import SettingsError, is_handling_full_disk

_MAX_SYMLINKS = 40
_MIN_FREE_BYTES = 256 << 10
_MAX_TEXT_BYTES = 64 << 20  # The largest request body that the embedded server accepts.
_OWNER_HINT = "use chown to give the file to this user or to root"


def is_disk_full(directory: Path) -> bool:
    """Return whether a directory lacks the space for a new file of 256 KiB."""
    try:
        # Unlike the file system's counters, an allocation also reflects quotas, inodes and reserved blocks.
        with tempfile.TemporaryFile(dir=directory) as file:
            os.posix_fallocate(file.fileno(), 0, _MIN_FREE_BYTES)
    except OSError:
        return is_handling_full_disk()
    return False


def has_trusted_owner(file_stat: os.stat_result) -> bool:
    """Return whether a file, directory or link belongs to this user or to root."""
    return file_stat.st_uid in {0, os.geteuid()}


@contextlib.contextmanager
def open_private_file(path: Path, description: str, *, hint: str) -> Iterator[IO[bytes]]:
    """Open a file for reading, after checking that it is private and belongs to the current user or root.

    Args:
        description: The name of the file in error messages.
        hint: The advice to show if the file cannot be read.

    Raises:
        SettingsError: The file cannot be read, or other users can access it. This error is also raised if another user
            owns the file or the symlink at ``path``.
    """
    with contextlib.ExitStack() as stack:
        with _wrap_read_errors(path, description, hint):
            if not has_trusted_owner(path.lstat()):
                raise SettingsError(f"{description} {path} belongs to another user", hint=_OWNER_HINT)
            file = stack.enter_context(path.open("rb"))
            # Check the open file, because the path may have been replaced in the meantime.
            file_stat = os.fstat(file.fileno())
            mode = stat.S_IMODE(file_stat.st_mode)
            if not has_trusted_owner(file_stat):
                raise SettingsError(f"{description} {path} belongs to user {file_stat.st_uid}", hint=_OWNER_HINT)
            if mode & 0o077:
                raise SettingsError(
                    f"{description} {path} is accessible to other users (mode {mode:04o})", hint=f"chmod 0600 {path}"
                )
        # Yield outside that block: the caller's own OSErrors, such as a corrupt archive, are not read errors.
        yield file


def read_private_file(path: Path, description: str, *, limit: int = -1, hint: str) -> bytes:
    """Read at most ``limit`` bytes of a private file. Raises ``SettingsError`` like ``open_private_file``."""
    with open_private_file(path, description, hint=hint) as file, _wrap_read_errors(path, description, hint):
        return file.read(limit)


def read_text_file(
    path: Path, description: str, hint: str, *, private: bool = False, stream: IO[bytes] | None = None
) -> str:
    """Read a UTF-8 file that the user specified. Raises ``SettingsError``.

    Args:
        description: The name of the file in error messages.
        private: Apply the checks of ``open_private_file``.
        stream: A stream to read instead of opening ``path``.
    """
    with _wrap_read_errors(path, description, hint), contextlib.ExitStack() as stack:
        file = stream or stack.enter_context(
            open_private_file(path, description, hint=hint) if private else path.open("rb")
        )
        content = file.read(_MAX_TEXT_BYTES + 1)
    if len(content) > _MAX_TEXT_BYTES:
        raise SettingsError(
            f"{description} {path} is larger than {_MAX_TEXT_BYTES >> 20} MiB",
            hint="ConfigDB does not accept larger documents",
        )
    try:
        return content.decode("utf-8-sig")
    except UnicodeDecodeError:
        raise SettingsError(f"{description} {path} is not UTF-8 text", hint="save the file as UTF-8") from None


def write_file_atomically(path: Path, text: str, mode: int = 0o600) -> None:
    """Write a file atomically, by default readable only by its owner. Raises ``OSError``."""
    with tempfile.NamedTemporaryFile(prefix=f".{path.name}.", dir=path.parent, delete_on_close=False) as file:
        os.fchmod(file.fileno(), mode)
        file.write(text.encode("utf-8", "backslashreplace"))
        file.close()  # A full disk may be reported only now.
        Path(file.name).replace(path)


@contextlib.contextmanager
def create_private_file(path: Path) -> Iterator[IO[bytes]]:
    """Create a file with mode 0600, and flush it to disk when the ``with`` block ends.

    Raises ``FileExistsError`` if the file already exists, and ``OSError`` for other failures.
    """
    flags = os.O_CREAT | os.O_EXCL | os.O_WRONLY | os.O_NOFOLLOW
    with os.fdopen(os.open(path, flags, 0o600), "wb") as file:
        yield file
        file.flush()
        os.fsync(file.fileno())


@contextlib.contextmanager
def open_descriptor(path: Path | str, flags: int, *, dir_fd: int | None = None) -> Iterator[int]:
    """Yield the descriptor of an existing file or directory, and close it afterward. Raises ``OSError``."""
    descriptor = os.open(path, flags, dir_fd=dir_fd)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def sync_directory(path: Path) -> None:
    """Write a directory's entries to disk, so that they survive a power failure. Raises ``OSError``."""
    with open_descriptor(path, os.O_RDONLY | os.O_DIRECTORY) as descriptor:
        os.fsync(descriptor)


def _wrap_read_errors(path: Path, description: str, hint: str) -> contextlib.AbstractContextManager[None]:
    return SettingsError.wrap(OSError, f"cannot read {description} {path}", hint=hint)


def find_path_risk(path: Path) -> str | None:
    """Check whether another user could make an absolute path point to a different file.

    Returns a description of the risk, or None if the path is safe. A path is unsafe if it includes another user's
    symlink, or if other users can rename entries in one of its parent directories. Only the part of the path that
    exists is checked.
    """
    directory, remaining_parts, link_count = Path("/"), [*path.parts[1:]], 0
    while remaining_parts:
        name = remaining_parts.pop(0)
        if name == "..":
            directory = directory.parent
            continue
        if directory != Path("/") and _is_writable_by_others(directory_stat := directory.stat()):
            mode = stat.S_IMODE(directory_stat.st_mode)
            return f"other users can replace files in {directory} (owner {directory_stat.st_uid}, mode {mode:04o})"
        child = directory / name
        try:
            child_stat = child.lstat()
        except FileNotFoundError:
            return None
        if not stat.S_ISLNK(child_stat.st_mode):
            directory = child
            continue
        link_count += 1
        if not has_trusted_owner(child_stat):
            return f"{child} is a symlink owned by user {child_stat.st_uid}"
        if link_count > _MAX_SYMLINKS:
            return f"too many levels of symlinks at {child}"
        target = child.readlink()
        if target.is_absolute():
            directory, target = Path("/"), target.relative_to(target.anchor)
        remaining_parts = [*target.parts, *remaining_parts]
    return None


def _is_writable_by_others(directory_stat: os.stat_result) -> bool:
    """Return whether another user can rename entries in a directory. The sticky bit prevents this."""
    if not has_trusted_owner(directory_stat):
        # The directory's owner can always rename entries. An ordinary user has to accept this risk, so it is reported
        # only when running as root.
        return os.geteuid() == 0
    is_group_writable = directory_stat.st_mode & stat.S_IWGRP and directory_stat.st_gid not in {0, os.getegid()}
    return bool(
        (is_group_writable or directory_stat.st_mode & stat.S_IWOTH) and not directory_stat.st_mode & stat.S_ISVTX
    )

"""Atomically replaces, creates and removes files in a local node tree.

New content is written to a temporary file with mode 0600 in the same directory. That file receives the old file's
attributes, and is then flushed and renamed, so other processes see either the old or the new file. If the process is
killed, the temporary file remains. Hiera ignores it, and a later write removes it.

Directories that configdb-sync creates contain an empty marker file, so that they can be recognized and removed even
after the master has been reinstalled.
"""

import contextlib
import errno
import os
import re
import secrets
import stat
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from configdb_sync.errors import NodeFileError
from configdb_sync.fuel.nodes.node_files import (
    HIERA_DIR,
    build_already_exists_error,
    build_changed_error,
    build_hard_link_error,
)
from configdb_sync.fuel.nodes.tree import DIRECTORY_OPEN_FLAGS, NodeTree, ResolvedPath, open_entry
from configdb_sync.fuel.nodes.tree_reading import read_stable_content

STALE_TEMP_FILE_SECONDS = 600.0
"""The age at which a temporary file can no longer belong to a running write."""
MARKER_FILE = ".configdb-sync.directory"

_TEMP_NAME_PATTERN = re.compile(r"\.configdb-sync\.[0-9a-f]{16}\.tmp")
_ACL_XATTR = "system.posix_acl_access"
# These attributes are derived from the content or tied to it, so they must not be copied to new content.
_CONTENT_BOUND_XATTRS = frozenset({"security.ima", "security.evm", "security.capability"})


@dataclass(frozen=True)
class OpenFile:
    """An open file that is about to be replaced. Its ``stat`` result was recorded when its content was read."""

    descriptor: int
    name: str
    content: bytes = field(repr=False)
    file_stat: os.stat_result


def replace(dir_fd: int, open_file: OpenFile, content: bytes) -> os.stat_result:
    """Replace a file's content and return the new ``stat`` result.

    The owner, group, mode and extended attributes are preserved.

    Raises ``FileChangedError`` if the file has changed since it was read, and ``NodeFileError`` or ``OSError`` for
    other failures. The old file is then intact and the temporary file is removed.
    """
    if open_file.file_stat.st_nlink > 1:
        raise build_hard_link_error(open_file.file_stat.st_nlink)
    with _create_temp_file(dir_fd, content) as (temp_name, descriptor):
        _preserve_owner(descriptor, open_file.file_stat.st_uid, open_file.file_stat.st_gid)
        _copy_xattrs(descriptor, open_file.descriptor)
        os.fchmod(descriptor, stat.S_IMODE(open_file.file_stat.st_mode))
        os.fsync(descriptor)
        _check_unchanged(dir_fd, open_file)
        os.rename(temp_name, open_file.name, src_dir_fd=dir_fd, dst_dir_fd=dir_fd)
        os.fsync(dir_fd)
        return os.fstat(descriptor)


def create(dir_fd: int, name: str, content: bytes, mode: int) -> os.stat_result:
    """Create a file and return its ``stat`` result. The file inherits the directory's owner, if permitted.

    Raises ``FileChangedError`` if the name exists, even if it appeared during this call.
    """
    with _create_temp_file(dir_fd, content) as (temp_name, descriptor):
        _inherit_owner(descriptor, dir_fd)
        os.fchmod(descriptor, mode)
        os.fsync(descriptor)
        try:
            # Unlike rename, link fails if the destination exists.
            os.link(temp_name, name, src_dir_fd=dir_fd, dst_dir_fd=dir_fd, follow_symlinks=False)
        except FileExistsError as error:
            raise build_already_exists_error() from error
        os.unlink(temp_name, dir_fd=dir_fd)
        os.fsync(dir_fd)
        return os.fstat(descriptor)


def remove(dir_fd: int, open_file: OpenFile) -> None:
    """Remove a file. Raises ``FileChangedError`` if it has changed since it was read."""
    _check_unchanged(dir_fd, open_file)
    os.unlink(open_file.name, dir_fd=dir_fd)
    os.fsync(dir_fd)


def remove_stale_temp_files(dir_fd: int, now: float, target_stat: os.stat_result | None) -> None:
    """Remove temporary files left behind by processes that were killed. ``now`` is the Unix time.

    Two kinds of temporary file are removed:

    - Files that are older than ``STALE_TEMP_FILE_SECONDS``. A newer file could still be in use.
    - Hard links to the file that ``target_stat`` describes, regardless of age. An interrupted ``create`` can leave a
      link behind, and a file with several hard links cannot be replaced.

    A file that cannot be removed is skipped.
    """
    for name in os.listdir(dir_fd):
        if not _TEMP_NAME_PATTERN.fullmatch(name):
            continue
        with contextlib.suppress(OSError):
            file_stat = os.stat(name, dir_fd=dir_fd, follow_symlinks=False)
            is_hard_link = target_stat is not None and os.path.samestat(file_stat, target_stat)
            if stat.S_ISREG(file_stat.st_mode) and (is_hard_link or now - file_stat.st_mtime > STALE_TEMP_FILE_SECONDS):
                os.unlink(name, dir_fd=dir_fd)


def create_directories(tree: NodeTree, path: str, check_writable: Callable[[str], None]) -> None:
    """Create the missing parent directories of ``path``, each with the owner, group and mode of its parent.

    ``check_writable`` is called with each new directory's absolute path, and can raise an exception to prevent the
    directory from being created. Raises ``NodeFileError`` if a parent exists but is not a directory, and ``OSError``
    for other failures.
    """
    for parent in _list_parents(path):
        with tree.resolve(parent) as resolved:
            if resolved.is_directory:
                continue
            if resolved.file_stat is not None or resolved.is_symlink:
                raise NodeFileError(f"cannot be created: {resolved.target} is not a directory", cause="not a directory")
            check_writable(resolved.target)
            _create_directory(resolved)


def prune_directories(tree: NodeTree, path: str) -> None:
    """Remove the empty parent directories of ``path``, but only if configdb-sync created them."""
    for parent in reversed(_list_parents(path)):
        try:
            with tree.resolve(parent) as resolved:
                if not resolved.is_directory or resolved.is_symlink or not _remove_marked_directory(resolved):
                    return
        except OSError:
            return


def _list_parents(path: str) -> list[str]:
    """Return the absolute paths of the directories between the Hiera directory and ``path``, outermost first."""
    components = path.split("/")[:-1]
    return ["/".join([HIERA_DIR, *components[: count + 1]]) for count in range(len(components))]


def _create_directory(resolved: ResolvedPath) -> None:
    """Create a directory with its parent's owner and mode, and put our marker file in it."""
    with contextlib.suppress(FileExistsError):
        os.mkdir(resolved.name, 0o700, dir_fd=resolved.dir_fd)
        with open_entry(resolved, DIRECTORY_OPEN_FLAGS) as new_dir_fd:
            _inherit_owner(new_dir_fd, resolved.dir_fd)
            os.fchmod(new_dir_fd, stat.S_IMODE(os.fstat(resolved.dir_fd).st_mode))
            os.close(
                os.open(MARKER_FILE, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600, dir_fd=new_dir_fd)
            )
            os.fsync(new_dir_fd)
            os.fsync(resolved.dir_fd)


def _remove_marked_directory(resolved: ResolvedPath) -> bool:
    """Remove a directory if it contains only our marker file, and return whether it was removed."""
    with open_entry(resolved, DIRECTORY_OPEN_FLAGS) as dir_fd:
        if os.listdir(dir_fd) != [MARKER_FILE]:  # noqa: PTH208  # Path cannot list a descriptor
            return False
        os.unlink(MARKER_FILE, dir_fd=dir_fd)
    os.rmdir(resolved.name, dir_fd=resolved.dir_fd)
    os.fsync(resolved.dir_fd)
    return True


@contextlib.contextmanager
def _create_temp_file(dir_fd: int, content: bytes) -> Iterator[tuple[str, int]]:
    """Write a private file and yield its name and descriptor. On exit, remove it unless it was renamed."""
    name = f".configdb-sync.{secrets.token_hex(8)}.tmp"
    flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC
    descriptor = os.open(name, flags, 0o600, dir_fd=dir_fd)
    try:
        with os.fdopen(descriptor, "wb") as file:
            file.write(content)
            file.flush()
            yield name, descriptor
    finally:
        # The file is already gone after a rename. If removing it fails, a later write cleans it up.
        with contextlib.suppress(OSError):
            os.unlink(name, dir_fd=dir_fd)


def _check_unchanged(dir_fd: int, open_file: OpenFile) -> None:
    """Raise ``FileChangedError`` unless the directory entry still has the same inode, attributes and content."""
    try:
        entry_stat = os.stat(open_file.name, dir_fd=dir_fd, follow_symlinks=False)
        content, file_stat = read_stable_content(open_file.descriptor, open_file.file_stat.st_size)
    except (FileNotFoundError, NodeFileError) as error:
        raise build_changed_error() from error
    is_same_file = (
        _get_stat_signature(entry_stat) == _get_stat_signature(open_file.file_stat) == _get_stat_signature(file_stat)
    )
    if not is_same_file or content != open_file.content:
        raise build_changed_error()


def _get_stat_signature(file_stat: os.stat_result) -> tuple[int, ...]:
    """Return the ``stat`` fields that change when a file is replaced or modified."""
    inode = file_stat.st_dev, file_stat.st_ino
    return (*inode, file_stat.st_mode, file_stat.st_uid, file_stat.st_gid, file_stat.st_size, file_stat.st_mtime_ns)


def _inherit_owner(descriptor: int, dir_fd: int) -> None:
    """Give a new file or directory the owner and group of its parent, if we have permission to."""
    parent_stat = os.fstat(dir_fd)
    with contextlib.suppress(PermissionError):
        os.fchown(descriptor, parent_stat.st_uid, parent_stat.st_gid)


def _preserve_owner(descriptor: int, owner: int, group: int) -> None:
    try:
        os.fchown(descriptor, owner, group)
    except PermissionError as error:
        raise NodeFileError(
            f"the file is owned by {owner}:{group}, and only root can preserve that ownership",
            hint="run as root or as the file's owner",
        ) from error


def _copy_xattrs(destination_fd: int, source_fd: int) -> None:
    """Copy extended attributes, such as the SELinux label and the ACL, if the file system supports them."""
    source_xattrs, current_xattrs = _read_xattrs(source_fd), _read_xattrs(destination_fd)
    for name, value in source_xattrs.items():
        if current_xattrs.get(name) == value:
            continue
        with NodeFileError.wrap(PermissionError, f"cannot preserve the extended attribute {name}", hint="run as root"):
            os.setxattr(destination_fd, name, value)
    if _ACL_XATTR in current_xattrs and _ACL_XATTR not in source_xattrs:
        # The new file inherited the directory's default ACL, but the old file had none.
        os.removexattr(destination_fd, _ACL_XATTR)


def _read_xattrs(descriptor: int) -> dict[str, bytes]:
    try:
        names = os.listxattr(descriptor)
    except OSError as error:
        if error.errno in {errno.ENOTSUP, errno.ENOSYS}:
            return {}
        raise
    return {name: os.getxattr(descriptor, name) for name in names if name not in _CONTENT_BOUND_XATTRS}

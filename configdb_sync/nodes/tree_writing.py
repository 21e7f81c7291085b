"""Replaces, creates and removes a file in an open directory, and the directories made for it (W01, W02, R3).

A reader at any moment finds the old file or the new one. The new content is written to a temporary file of mode
0600 in the same directory, gets the old file's attributes, is checked and renamed. A killed run leaves such a
temporary file, whose name no Hiera reads; the next write to the directory removes it. A directory that was made for a file
holds an empty file ``.configdb-sync.directory``, so that a new master too knows whose it is.
"""

from __future__ import annotations

import contextlib
import errno
import hashlib
import os
import re
import secrets
import stat
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from configdb_sync.errors import NodeFileError
from configdb_sync.nodes.node_files import (
    HIERA_DIR,
    build_already_exists_error,
    build_changed_error,
    build_hard_link_error,
)
from configdb_sync.nodes.tree import DIRECTORY_OPEN_FLAGS, NodeTree, ResolvedPath
from configdb_sync.nodes.tree_reading import read_stable_content

STALE_TEMP_FILE_SECONDS = 600.0
"""Seconds after which a temporary file can't belong to a write in progress."""
MARKER_FILE = ".configdb-sync.directory"

_TEMP_NAME_PATTERN = re.compile(r"\.configdb-sync\.[0-9a-f]{16}\.tmp")
_ACL_XATTR = "system.posix_acl_access"
# Made by the kernel from the content or tied to the program in it: wrong on other content.
_CONTENT_BOUND_XATTRS = frozenset({"security.ima", "security.evm", "security.capability"})


@dataclass(frozen=True)
class OpenFile:
    """A file that is open for the whole of its replacement: its state and its content's digest."""

    descriptor: int
    name: str
    file_stat: os.stat_result
    sha256: str


def inspect_file(descriptor: int, name: str, limit: int) -> OpenFile:
    """Read an open regular file of at most ``limit`` bytes. Raises as ``read_whole`` does."""
    content, found = read_stable_content(descriptor, limit)
    return OpenFile(descriptor, name, found, hashlib.sha256(content).hexdigest())


def replace(directory: int, live: OpenFile, content: bytes) -> os.stat_result:
    """Put ``content`` in place of ``live``, with its owner, group, mode, labels; return the new file's state.

    Raises ``FileChangedError`` if the file isn't ``live`` any more, ``NodeFileError`` or OSError for what
    fails; the old file is then intact and the temporary one gone.
    """
    if live.file_stat.st_nlink > 1:
        raise build_hard_link_error(live.file_stat.st_nlink)
    with _create_temp_file(directory) as (temporary, descriptor):
        _write_all(descriptor, content)
        _set_owner(descriptor, live.file_stat.st_uid, live.file_stat.st_gid)
        _copy_xattrs(descriptor, live.descriptor)
        os.fchmod(descriptor, stat.S_IMODE(live.file_stat.st_mode))
        os.fsync(descriptor)
        _verify_content(descriptor, content)
        _check_unchanged(directory, live)
        os.rename(temporary, live.name, src_dir_fd=directory, dst_dir_fd=directory)
        _fsync_directory(directory)
        return os.fstat(descriptor)


def create(directory: int, name: str, content: bytes, mode: int) -> os.stat_result:
    """Create a file, owned as its directory is where this process may give files away; return its state.

    Raises ``FileChangedError`` if something has that name already, even if it came this very moment.
    """
    with _create_temp_file(directory) as (temporary, descriptor):
        _write_all(descriptor, content)
        _inherit_owner(descriptor, directory)
        os.fchmod(descriptor, mode)
        os.fsync(descriptor)
        _verify_content(descriptor, content)
        try:
            # Unlike a rename, a link never replaces.
            os.link(temporary, name, src_dir_fd=directory, dst_dir_fd=directory, follow_symlinks=False)
        except FileExistsError as error:
            raise build_already_exists_error() from error
        os.unlink(temporary, dir_fd=directory)
        _fsync_directory(directory)
        return os.fstat(descriptor)


def remove(directory: int, live: OpenFile) -> None:
    """Remove ``live``. Raises ``FileChangedError`` if the file isn't that any more."""
    _check_unchanged(directory, live)
    os.unlink(live.name, dir_fd=directory)
    _fsync_directory(directory)


def remove_stale_temp_files(directory: int, now: float, beside: os.stat_result | None) -> None:
    """Remove temporary files of killed runs, older than ``LEFTOVER_AGE`` at ``now`` (seconds, epoch).

    One that is a second name of the file ``beside``, left between a creation's last two steps, goes at once.
    Failures are ignored: a leftover is harmless.
    """
    for name in os.listdir(directory):
        if not _TEMP_NAME_PATTERN.fullmatch(name):
            continue
        with contextlib.suppress(OSError):
            found = os.stat(name, dir_fd=directory, follow_symlinks=False)
            twin = beside is not None and (found.st_dev, found.st_ino) == (beside.st_dev, beside.st_ino)
            if stat.S_ISREG(found.st_mode) and (twin or now - found.st_mtime > STALE_TEMP_FILE_SECONDS):
                os.unlink(name, dir_fd=directory)


def create_directories(tree: NodeTree, path: str, check: Callable[[str], None]) -> None:
    """Make each missing directory between the node's hiera directory and the file ``path`` below it.

    They get owner, group and mode of the directory that they are made in. ``check`` gets the absolute path of each and
    raises if it mustn't be made. Raises ``NodeFileError`` (without node and file) if
    something else is in the way, OSError otherwise.
    """
    for parent in _list_parents(path):
        with tree.resolve(parent) as place:
            if place.is_directory:
                continue
            if place.file_stat is not None or place.is_symlink:
                raise NodeFileError(f"can't be created: {place.target} is in the way and is no directory")
            check(place.target)
            _create_directory(place)


def prune_directories(tree: NodeTree, path: str) -> None:
    """Remove the directories above the file ``path`` that this product made and that are empty again."""
    for parent in reversed(_list_parents(path)):
        try:
            with tree.resolve(parent) as place:
                if not place.is_directory or place.is_symlink or not _remove_marked_directory(place):
                    return
        except OSError:
            return


def _list_parents(path: str) -> list[str]:
    steps = path.split("/")[:-1]
    return ["/".join([HIERA_DIR, *steps[: count + 1]]) for count in range(len(steps))]


def _create_directory(place: ResolvedPath) -> None:
    with contextlib.suppress(FileExistsError):
        os.mkdir(place.name, 0o700, dir_fd=place.dir_fd)
        made = os.open(place.name, DIRECTORY_OPEN_FLAGS, dir_fd=place.dir_fd)
        try:
            _inherit_owner(made, place.dir_fd)
            os.fchmod(made, stat.S_IMODE(os.fstat(place.dir_fd).st_mode))
            os.close(os.open(MARKER_FILE, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600, dir_fd=made))
            _fsync_directory(made)
            _fsync_directory(place.dir_fd)
        finally:
            os.close(made)


def _remove_marked_directory(place: ResolvedPath) -> bool:
    directory = os.open(place.name, DIRECTORY_OPEN_FLAGS, dir_fd=place.dir_fd)
    try:
        if os.listdir(directory) != [MARKER_FILE]:  # noqa: PTH208  a descriptor, no path
            return False
        os.unlink(MARKER_FILE, dir_fd=directory)
    finally:
        os.close(directory)
    os.rmdir(place.name, dir_fd=place.dir_fd)
    _fsync_directory(place.dir_fd)
    return True


@contextlib.contextmanager
def _create_temp_file(directory: int) -> Iterator[tuple[str, int]]:
    name = f".configdb-sync.{secrets.token_hex(8)}.tmp"
    flags = os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC
    descriptor = os.open(name, flags, 0o600, dir_fd=directory)
    try:
        yield name, descriptor
    finally:
        os.close(descriptor)
        # Gone already after a rename. What can't be removed now is a leftover for the next write.
        with contextlib.suppress(OSError):
            os.unlink(name, dir_fd=directory)


def _write_all(descriptor: int, content: bytes) -> None:
    rest = memoryview(content)
    while rest:
        rest = rest[os.write(descriptor, rest) :]


def _verify_content(descriptor: int, content: bytes) -> None:
    found, _ = read_stable_content(descriptor, len(content))
    if found != content:
        raise NodeFileError("reads back differently from what was written", hint="check the node's disk")


def _check_unchanged(directory: int, live: OpenFile) -> None:
    """Raise ``FileChangedError`` unless the name in ``directory`` is still ``live``, state and content."""
    try:
        now = os.stat(live.name, dir_fd=directory, follow_symlinks=False)
        content, found = read_stable_content(live.descriptor, live.file_stat.st_size)
    except (FileNotFoundError, NodeFileError) as error:
        raise build_changed_error() from error
    same_file = _get_stat_signature(now) == _get_stat_signature(live.file_stat) == _get_stat_signature(found)
    if not same_file or hashlib.sha256(content).hexdigest() != live.sha256:
        raise build_changed_error()


def _get_stat_signature(found: os.stat_result) -> tuple[int, ...]:
    place = found.st_dev, found.st_ino
    return (*place, found.st_mode, found.st_uid, found.st_gid, found.st_size, found.st_mtime_ns)


def _inherit_owner(descriptor: int, directory: int) -> None:
    """Give a new file or directory its directory's owner and group if this process may; otherwise leave it."""
    parent = os.fstat(directory)
    with contextlib.suppress(PermissionError):
        _chown(descriptor, parent.st_uid, parent.st_gid)


def _set_owner(descriptor: int, owner: int, group: int) -> None:
    try:
        _chown(descriptor, owner, group)
    except PermissionError as error:
        raise NodeFileError(
            f"belongs to {owner}:{group}, which only root can give a file to",
            hint="run as root or as its owner",
        ) from error


def _chown(descriptor: int, owner: int, group: int) -> None:
    now = os.fstat(descriptor)
    if (now.st_uid, now.st_gid) != (owner, group):
        os.fchown(descriptor, owner, group)


def _copy_xattrs(descriptor: int, like: int) -> None:
    """Copy extended attributes (SELinux label, access list, users' own) where the file system has them."""
    wanted, present = _read_xattrs(like), _read_xattrs(descriptor)
    for name, value in wanted.items():
        if present.get(name) == value:
            continue
        try:
            os.setxattr(descriptor, name, value)
        except PermissionError as error:
            raise NodeFileError(f"its attribute {name} can't be kept: {error.strerror}", hint="run as root") from error
    if _ACL_XATTR in present and _ACL_XATTR not in wanted:
        # A directory's default list gave it to the new file; the old one had none.
        os.removexattr(descriptor, _ACL_XATTR)


def _read_xattrs(descriptor: int) -> dict[str, bytes]:
    try:
        names = os.listxattr(descriptor)
    except OSError as error:
        if error.errno in {errno.ENOTSUP, errno.ENOSYS}:
            return {}
        raise
    found: dict[str, bytes] = {}
    for name in names:
        if name in _CONTENT_BOUND_XATTRS:
            continue
        try:
            found[name] = os.getxattr(descriptor, name)
        except OSError as error:
            # Listed, yet not readable: a label of a module that is switched off, or gone meanwhile.
            if error.errno not in {errno.ENODATA, errno.ENOTSUP}:
                raise
    return found


def _fsync_directory(directory: int) -> None:
    """Have the disk hold an open directory's names as they are now (R3). Raises OSError if the disk fails."""
    try:
        os.fsync(directory)
    except OSError as error:
        if error.errno not in {errno.EINVAL, errno.ENOTSUP, errno.ENOSYS}:
            raise
        # A file system that can't sync one directory alone syncs all that it has.
        os.sync()

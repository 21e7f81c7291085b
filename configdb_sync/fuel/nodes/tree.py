"""Resolves paths inside a node's directory tree without ever opening anything outside it.

Paths are walked one component at a time on open descriptors. Symlinks are resolved here instead of by the kernel, and
``..`` returns to the previous descriptor. As a result, a path cannot escape the tree through a symlink, ``..`` or a
concurrent rename. At worst, the lookup fails.
"""

import errno
import os
import posixpath
import re
import stat
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager, suppress
from dataclasses import dataclass

from configdb_sync.basics.common.private_files import open_descriptor

DIRECTORY_OPEN_FLAGS = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
FILE_OPEN_FLAGS = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC

MAX_LINKS = 40
"""The maximum number of symlinks in one path, the same as in Linux."""

_MAX_LINK_TEXT_BYTES = 4096
# This pattern excludes colons, spaces, braces and newlines, so a settings file is never mistaken for a link.
_LINK_TEXT_PATTERN = re.compile(r"[\w./@%+=,~-]+")


@dataclass(frozen=True)
class ResolvedPath:
    """The result of resolving a path in a node's directory tree.

    Attributes:
        dir_fd: The descriptor of the directory that contains the entry.
        name: The entry's name in that directory.
        target: The entry's absolute path on the node.
        file_stat: The entry's ``stat`` result, or None if it does not exist. The entry is never a symlink.
        is_symlink: Whether the original path ended in a symlink. The symlink is dangling if ``file_stat`` is None.
    """

    dir_fd: int
    name: str
    target: str
    file_stat: os.stat_result | None
    is_symlink: bool

    @property
    def is_file(self) -> bool:
        """Whether the path resolves to a regular file."""
        return self.file_stat is not None and stat.S_ISREG(self.file_stat.st_mode)

    @property
    def is_directory(self) -> bool:
        """Whether the path resolves to a directory."""
        return self.file_stat is not None and stat.S_ISDIR(self.file_stat.st_mode)


def open_entry(resolved: ResolvedPath, flags: int) -> AbstractContextManager[int]:
    """Open the file or directory at ``resolved`` for the duration of the context, which yields its descriptor."""
    return open_descriptor(resolved.name, flags, dir_fd=resolved.dir_fd)


class NodeTree:
    """One node's tree. ``root_fd`` is the directory that acts as the node's ``/``; the caller must close it."""

    def __init__(self, root_fd: int) -> None:
        self._root_fd = root_fd

    @contextmanager
    def resolve(self, path: str) -> Iterator[ResolvedPath]:
        """Resolve an absolute node path, following symlinks. The parent directory stays open within the context.

        A regular file that contains only a path is followed like a symlink, because some copy tools flatten symlinks
        that way. Raises ``OSError`` with ENOENT (a parent directory is missing), ELOOP, ENOTDIR or EACCES.
        """
        with closing(_DirectoryStack(self._root_fd)) as stack:
            resolved = _resolve_path(stack, path)
            for _ in range(MAX_LINKS):
                link_target = _read_flattened_link(resolved)
                if link_target is None or not self.is_file(link_target):
                    break
                resolved = _resolve_path(stack, link_target)
            else:
                raise OSError(errno.ELOOP, os.strerror(errno.ELOOP))
            yield resolved

    @contextmanager
    def open_directory(self, path: str) -> Iterator[OpenDirectory]:
        """Open the directory at ``path`` for the duration of the context. Raises the same errors as ``resolve``."""
        with closing(_DirectoryStack(self._root_fd)) as stack:
            resolved = _resolve_path(stack, path)
            if resolved.name != ".":
                stack.push(resolved.name)
            yield OpenDirectory(self, path, stack)

    def is_file(self, path: str) -> bool:
        """Return whether an absolute node path leads to a regular file."""
        with suppress(OSError), closing(_DirectoryStack(self._root_fd)) as stack:
            return _resolve_path(stack, path).is_file
        return False


class OpenDirectory:
    """An open directory whose entries can be resolved without walking from the root again."""

    def __init__(self, tree: NodeTree, path: str, stack: _DirectoryStack) -> None:
        self._tree = tree
        self._path = path
        self._stack = stack

    @property
    def descriptor(self) -> int:
        """The directory's file descriptor."""
        return self._stack.dir_fd

    @contextmanager
    def resolve(self, name: str) -> Iterator[ResolvedPath]:
        """Resolve an entry of this directory, with the same result as ``NodeTree.resolve``."""
        file_stat = _lstat_or_none(self.descriptor, name)
        if file_stat is not None and stat.S_ISREG(file_stat.st_mode):
            resolved = ResolvedPath(self.descriptor, name, self._stack.build_path(name), file_stat, is_symlink=False)
            if _read_flattened_link(resolved) is None:
                yield resolved
                return
        with self._tree.resolve(posixpath.join(self._path, name)) as resolved:
            yield resolved


class _DirectoryStack:
    """The open directories from the root of the tree down to the current position of a walk."""

    def __init__(self, root_fd: int) -> None:
        self._names: list[str] = []
        self._descriptors = [root_fd]

    @property
    def dir_fd(self) -> int:
        return self._descriptors[-1]

    def build_path(self, name: str) -> str:
        """Return the absolute node path of ``name`` in the current directory."""
        return "/" + "/".join([*self._names, name])

    def push(self, name: str) -> None:
        """Open the subdirectory ``name`` and make it the current directory."""
        self._descriptors.append(os.open(name, DIRECTORY_OPEN_FLAGS, dir_fd=self.dir_fd))
        self._names.append(name)

    def pop(self) -> None:
        """Close the current directory and return to its parent. Does nothing at the root."""
        if self._names:
            self._names.pop()
            os.close(self._descriptors.pop())

    def close(self) -> None:
        """Close all directories below the root, which becomes the current directory again."""
        while self._names:
            self.pop()


def _resolve_path(stack: _DirectoryStack, path: str) -> ResolvedPath:
    """Resolve ``path`` from the root of the tree, leaving ``stack`` at the directory that contains the result."""
    stack.close()
    remaining_components = deque(path.split("/"))
    link_count = 0
    is_symlink = False
    while remaining_components:
        component = remaining_components.popleft()
        if component in {"", "."}:
            continue
        if component == "..":
            stack.pop()
            continue
        file_stat = _lstat_or_none(stack.dir_fd, component)
        if file_stat is not None and stat.S_ISLNK(file_stat.st_mode):
            link_count += 1
            if link_count > MAX_LINKS:
                raise OSError(errno.ELOOP, os.strerror(errno.ELOOP))
            is_symlink = is_symlink or not _has_components(remaining_components)
            link_target = os.readlink(component, dir_fd=stack.dir_fd)
            if link_target.startswith("/"):
                stack.close()
            remaining_components.extendleft(reversed(link_target.split("/")))
        elif _has_components(remaining_components):
            stack.push(component)
        else:
            return ResolvedPath(stack.dir_fd, component, stack.build_path(component), file_stat, is_symlink)
    # The path ends at a directory that is already open: the root, or the result of "..".
    return ResolvedPath(stack.dir_fd, ".", stack.build_path("."), os.fstat(stack.dir_fd), is_symlink)


def _has_components(components: Iterable[str]) -> bool:
    """Return whether there is any path component other than an empty string or ``.``."""
    return any(component not in {"", "."} for component in components)


def _lstat_or_none(dir_fd: int, name: str) -> os.stat_result | None:
    """Return the ``lstat`` result of an entry in an open directory, or None if it does not exist."""
    try:
        return os.stat(name, dir_fd=dir_fd, follow_symlinks=False)
    except FileNotFoundError:
        return None


def _read_flattened_link(resolved: ResolvedPath) -> str | None:
    """Return the node path that a flattened symlink points to, or None for any other entry.

    A flattened symlink is a regular file that contains only the link's target, as some copy tools produce.
    """
    if not resolved.is_file or resolved.file_stat is None or not 0 < resolved.file_stat.st_size <= _MAX_LINK_TEXT_BYTES:
        return None
    with open_entry(resolved, FILE_OPEN_FLAGS) as descriptor:
        content = os.read(descriptor, _MAX_LINK_TEXT_BYTES + 1)
    text = content.decode("utf-8", "replace")  # The pattern rejects the replacement character.
    if len(content) > _MAX_LINK_TEXT_BYTES or not _LINK_TEXT_PATTERN.fullmatch(text):
        return None
    return posixpath.join(posixpath.dirname(resolved.target), text)

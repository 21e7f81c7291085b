"""A node's directory tree, walked so that nothing outside it is ever opened (``docs/node-files.md``, Reading).

Every path is walked directory by directory on open descriptors. This module alone reads and follows links, and ``..`` goes
back on the descriptors it came by. So neither a link, nor ``..``, nor someone who moves directories at the same time can
lead out of the tree: at worst the walk fails.
"""

from __future__ import annotations

import errno
import os
import posixpath
import re
import stat
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass

DIRECTORY_OPEN_FLAGS = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
FILE_OPEN_FLAGS = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC

MAX_LINKS = 40
"""As many links in one path as Linux itself follows."""

_MAX_LINK_TEXT_BYTES = 4096
# No colon, space, brace or line end: no text of these characters is a YAML mapping, so none can be settings.
_LINK_TEXT_PATTERN = re.compile(r"[\w./@%+=,~-]+")


@dataclass(frozen=True)
class ResolvedPath:
    """Where a path leads: ``name`` in the open directory ``directory``, the absolute path ``target`` on the node.

    ``found`` is the state of what is there (never a symbolic link), None if nothing is. ``linked`` says that the path's
    last name is a symbolic link; with a ``found`` of None it is a dangling one.
    """

    dir_fd: int
    name: str
    target: str
    file_stat: os.stat_result | None
    is_symlink: bool

    @property
    def is_file(self) -> bool:
        """Whether a regular file is there."""
        return self.file_stat is not None and stat.S_ISREG(self.file_stat.st_mode)

    @property
    def is_directory(self) -> bool:
        """Whether a directory is there."""
        return self.file_stat is not None and stat.S_ISDIR(self.file_stat.st_mode)


class NodeTree:
    """One node's tree; ``top`` is a descriptor of the directory that is ``/`` on the node, not closed here."""

    def __init__(self, top: int) -> None:
        self._root_fd = top

    @contextmanager
    def resolve(self, path: str) -> Iterator[ResolvedPath]:
        """Yield where the absolute node path ``path`` leads, links followed; its directory is open until then.

        A regular file that holds nothing but the text of a link, as in copies without symbolic links, is
        followed like that link. Raises OSError: ENOENT for a missing directory on the way, ELOOP for too
        many links, ENOTDIR, EACCES.
        """
        with _DirectoryStack(self._root_fd) as steps:
            place = _walk(steps, path)
            for _ in range(MAX_LINKS):
                following = _read_flattened_link(place)
                if following is None or not self._is_file(following):
                    break
                place = _walk(steps, following)
            else:
                raise OSError(errno.ELOOP, os.strerror(errno.ELOOP))
            yield place

    @contextmanager
    def open_directory(self, path: str) -> Iterator[OpenDirectory]:
        """Yield the directory that ``path`` leads to, open until then. Raises OSError as ``at`` does."""
        with _DirectoryStack(self._root_fd) as steps:
            place = _walk(steps, path)
            if place.name != ".":
                steps.push(place.name)
            yield OpenDirectory(self, path, steps)

    def _is_file(self, path: str) -> bool:
        with suppress(OSError), _DirectoryStack(self._root_fd) as steps:
            return _walk(steps, path).is_file
        return False


class OpenDirectory:
    """An open directory, whose entries are found without another walk."""

    def __init__(self, tree: NodeTree, path: str, steps: _DirectoryStack) -> None:
        self._tree = tree
        self._path = path
        self._stack = steps

    @property
    def descriptor(self) -> int:
        """The directory itself."""
        return self._stack.dir_fd

    @contextmanager
    def resolve(self, name: str) -> Iterator[ResolvedPath]:
        """Yield where a name in the directory leads, as ``NodeTree.at`` does for its path."""
        found = lstat_or_none(self.descriptor, name)
        if found is not None and stat.S_ISREG(found.st_mode):
            place = ResolvedPath(self.descriptor, name, self._stack.build_path(name), found, is_symlink=False)
            if _read_flattened_link(place) is None:
                yield place
                return
        with self._tree.resolve(posixpath.join(self._path, name)) as place:
            yield place


class _DirectoryStack:
    """The open directories from the tree's top to where a walk stands."""

    def __init__(self, top: int) -> None:
        self._root_fd = top
        self._entries: list[tuple[str, int]] = []

    def __enter__(self) -> _DirectoryStack:
        return self

    def __exit__(self, *_: object) -> None:
        self.reset()

    @property
    def dir_fd(self) -> int:
        return self._entries[-1][1] if self._entries else self._root_fd

    def build_path(self, name: str) -> str:
        return "/" + "/".join([*(step for step, _ in self._entries), name])

    def push(self, name: str) -> None:
        self._entries.append((name, os.open(name, DIRECTORY_OPEN_FLAGS, dir_fd=self.dir_fd)))

    def pop(self) -> None:
        if self._entries:
            os.close(self._entries.pop()[1])

    def reset(self) -> None:
        while self._entries:
            self.pop()


def _walk(steps: _DirectoryStack, path: str) -> ResolvedPath:
    steps.reset()
    ahead = deque(path.split("/"))
    links = 0
    linked = False
    while ahead:
        part = ahead.popleft()
        if part in {"", "."}:
            continue
        if part == "..":
            steps.pop()
            continue
        found = lstat_or_none(steps.dir_fd, part)
        if found is not None and stat.S_ISLNK(found.st_mode):
            links += 1
            if links > MAX_LINKS:
                raise OSError(errno.ELOOP, os.strerror(errno.ELOOP))
            linked = linked or not _has_components(ahead)
            text = os.readlink(part, dir_fd=steps.dir_fd)
            if text.startswith("/"):
                steps.reset()
            ahead.extendleft(reversed(text.split("/")))
        elif _has_components(ahead):
            steps.push(part)
        else:
            return ResolvedPath(steps.dir_fd, part, steps.build_path(part), found, linked)
    # The path ends on a directory that was stepped into already: the top, or a link's "..".
    return ResolvedPath(steps.dir_fd, ".", steps.build_path("."), os.fstat(steps.dir_fd), linked)


def _has_components(steps: Iterable[str]) -> bool:
    return any(step not in {"", "."} for step in steps)


def lstat_or_none(directory: int, name: str) -> os.stat_result | None:
    """Return the state of a name in an open directory, a link's own; None if nothing is there."""
    try:
        return os.stat(name, dir_fd=directory, follow_symlinks=False)
    except FileNotFoundError:
        return None


def _read_flattened_link(place: ResolvedPath) -> str | None:
    """Return the node path that the file at ``place`` leads to if it is a link's text, else None."""
    if not place.is_file or place.file_stat is None or not 0 < place.file_stat.st_size <= _MAX_LINK_TEXT_BYTES:
        return None
    descriptor = os.open(place.name, FILE_OPEN_FLAGS, dir_fd=place.dir_fd)
    try:
        content = os.read(descriptor, _MAX_LINK_TEXT_BYTES + 1)
    finally:
        os.close(descriptor)
    try:
        text = content.decode("utf-8")
    except UnicodeDecodeError:
        return None
    if len(content) > _MAX_LINK_TEXT_BYTES or not _LINK_TEXT_PATTERN.fullmatch(text):
        return None
    return posixpath.join(posixpath.dirname(place.target), text)

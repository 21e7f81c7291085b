"""Reads one node's tree: every ``*.yaml`` below the hiera directory, each one read or a fault.

A file is read whole: bounded, never a device, never half of a write that is in progress.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from configdb_sync.errors import NodeError, NodeFileError
from configdb_sync.nodes import node_files
from configdb_sync.nodes.node_files import (
    HIERA_DIR,
    HIERA_YAML_PATHS,
    MAX_HIERA_YAML_BYTES,
    UNPRINTABLE_NAME_MESSAGE,
    YAML_SUFFIX,
    NodeFile,
    NodeSnapshot,
    ReadLimits,
    escape_name,
    is_printable_name,
)
from configdb_sync.nodes.tree import FILE_OPEN_FLAGS, NodeTree, OpenDirectory, ResolvedPath, lstat_or_none

_READ_ATTEMPTS = 3

_Inode = tuple[int, int]


@contextmanager
def open_regular_file(place: ResolvedPath) -> Iterator[int]:
    """Yield a descriptor (read only) of the regular file at ``place``.

    Raises ``NodeFileError`` (without node and file) if nothing or something else is there, OSError otherwise.
    """
    if place.file_stat is None:
        raise node_files.build_dangling_link_error(place.target) if place.is_symlink else NodeFileError("is not there")
    if not place.is_file:
        raise NodeFileError("is not a regular file")
    descriptor = os.open(place.name, FILE_OPEN_FLAGS, dir_fd=place.dir_fd)
    try:
        if not stat.S_ISREG(os.fstat(descriptor).st_mode):
            raise NodeFileError("is not a regular file")
        yield descriptor
    finally:
        os.close(descriptor)


def read_stable_content(descriptor: int, limit: int) -> tuple[bytes, os.stat_result]:
    """Return content and state of an open regular file.

    Raises ``NodeFileError`` (without node and file) for more than ``limit`` bytes and for a file that is
    being written in place, as Astute's ``uploadfile`` agent does.
    """
    for _ in range(_READ_ATTEMPTS):
        before = os.fstat(descriptor)
        if before.st_size > limit:
            raise node_files.build_file_too_large_error(limit)
        content = _read_up_to(descriptor, before.st_size + 1)
        after = os.fstat(descriptor)
        same = (before.st_size, before.st_mtime_ns) == (after.st_size, after.st_mtime_ns)
        if len(content) == after.st_size and same:
            return content, after
    raise node_files.build_concurrent_write_error()


def _read_up_to(descriptor: int, most: int) -> bytes:
    parts: list[bytes] = []
    place = 0
    while place < most:
        part = os.pread(descriptor, most - place, place)
        if not part:
            break
        parts.append(part)
        place += len(part)
    return b"".join(parts)


def read_tree(tree: NodeTree, identity: str, limits: ReadLimits) -> NodeSnapshot:
    """Return what lies below the node's hiera directory, and its ``hiera.yaml``.

    A fault's key that ends in ``/`` is a directory that could not be listed. Raises ``NodeError`` if the hiera directory
    itself can't be listed.
    """
    reading = _TreeReader(tree, identity, limits)
    reading.read_directory("", ())
    for path, error in node_files.find_duplicate_paths(reading.files).items():
        del reading.files[path]
        reading.record_error(path, error)
    files, faults = dict(sorted(reading.files.items())), dict(sorted(reading.errors.items()))
    return NodeSnapshot(identity, files, faults, hiera_yaml=_read_hiera_yaml(tree))


def _read_hiera_yaml(tree: NodeTree) -> bytes | None:
    for path in HIERA_YAML_PATHS:
        try:
            with tree.resolve(path) as place:
                if not place.is_file:
                    continue
                with open_regular_file(place) as descriptor:
                    return read_stable_content(descriptor, MAX_HIERA_YAML_BYTES)[0]
        except NodeFileError:
            return None
        except OSError:
            continue
    return None


class _TreeReader:
    def __init__(self, tree: NodeTree, identity: str, limits: ReadLimits) -> None:
        self.files: dict[str, NodeFile] = {}
        self.errors: dict[str, NodeFileError] = {}
        self._tree = tree
        self._node_id = identity
        self._limits = limits
        self._remaining_bytes = limits.node_bytes
        self._entry_count = 0

    def record_error(self, path: str, error: NodeFileError | OSError) -> None:
        file = escape_name(path)
        if isinstance(error, OSError):
            error = node_files.build_file_error(error, "read", node=self._node_id, file=file)
        error.node, error.file = self._node_id, file
        self.errors[file] = error

    def read_directory(self, prefix: str, above: tuple[_Inode, ...]) -> None:
        """Read what lies in a directory and below it; ``above`` are the directories that it lies in."""
        try:
            with self._tree.open_directory(f"{HIERA_DIR}/{prefix}") as directory:
                names, inode = self._list_directory(directory.descriptor, above)
                self._read_files(directory, prefix, [name for name, _ in names if name.endswith(YAML_SUFFIX)])
        except (OSError, NodeFileError) as error:
            if prefix:
                self.record_error(prefix, error)
                return
            if isinstance(error, FileNotFoundError):
                raise node_files.build_missing_hiera_error(self._node_id, _read_hiera_yaml(self._tree)) from error
            why = node_files.describe_os_error(error) if isinstance(error, OSError) else error.message
            raise NodeError(
                f"{HIERA_DIR} can't be listed: {why}", hint="a node needs this directory", node=self._node_id
            ) from error
        for name, mode in names:
            path = prefix + name
            if name.endswith(YAML_SUFFIX):
                continue
            if stat.S_ISDIR(mode) or (stat.S_ISLNK(mode) and self._is_directory_link(path)):
                if is_printable_name(name):
                    self.read_directory(path + "/", (*above, inode))
                else:
                    self.record_error(path + "/", NodeFileError(UNPRINTABLE_NAME_MESSAGE))

    def _list_directory(self, directory: int, above: tuple[_Inode, ...]) -> tuple[list[tuple[str, int]], _Inode]:
        """Return the names in a directory with their modes, and its inode. Raises ``NodeFileError`` if it is too much."""
        names = sorted(os.listdir(directory))
        self._entry_count += len(names)
        if self._entry_count > self._limits.entries:
            raise NodeFileError(f"holds more than {self._limits.entries} entries", hint="check what fills it")
        found = os.fstat(directory)
        inode = (found.st_dev, found.st_ino)
        if inode in above:
            raise NodeFileError("is a link to a directory that it lies in")
        if len(above) > self._limits.depth:
            raise NodeFileError(f"lies more than {self._limits.depth} directories deep")
        return [(name, _get_mode(directory, name)) for name in names], inode

    def _is_directory_link(self, path: str) -> bool:
        """Return whether a link not named ``*.yaml`` leads to a directory, or to nothing, where one may have been."""
        try:
            with self._tree.resolve(f"{HIERA_DIR}/{path}") as place:
                return place.is_directory or place.file_stat is None
        except OSError:
            return True

    def _read_files(self, directory: OpenDirectory, prefix: str, names: Sequence[str]) -> None:
        for name in names:
            path = prefix + name
            try:
                if not is_printable_name(path):
                    raise NodeFileError(UNPRINTABLE_NAME_MESSAGE)
                self.files[path] = self._read_file(directory, path, name)
            except (NodeFileError, OSError) as error:
                self.record_error(path, error)

    def _read_file(self, directory: OpenDirectory, path: str, name: str) -> NodeFile:
        with directory.resolve(name) as place:
            with open_regular_file(place) as descriptor:
                content, found = read_stable_content(descriptor, self._limits.file_bytes)
            if len(content) > self._remaining_bytes:
                raise node_files.build_node_too_large_error(self._limits.node_bytes)
            self._remaining_bytes -= len(content)
            return node_files.build_node_file(path, place.target, content, found)


def _get_mode(directory: int, name: str) -> int:
    found = lstat_or_none(directory, name)
    return 0 if found is None else found.st_mode

"""Reads every ``*.yaml`` file below the Hiera directory of a local node tree.

Reads are limited in size, never open devices, and never return a partially written file.
"""

import os
import stat
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress

from configdb_sync.basics.hiera.option_files import OPTION_PATHS
from configdb_sync.errors import NodeError, NodeFileError
from configdb_sync.fuel.nodes import node_files
from configdb_sync.fuel.nodes.node_files import (
    HIERA_DIR,
    HIERA_YAML_PATHS,
    MAX_HIERA_YAML_BYTES,
    UNPRINTABLE_NAME_MESSAGE,
    YAML_SUFFIX,
    NodeFile,
    NodeSnapshot,
    ReadLimits,
    SnapshotBuilder,
    is_printable_name,
)
from configdb_sync.fuel.nodes.tree import FILE_OPEN_FLAGS, NodeTree, OpenDirectory, ResolvedPath, open_entry

_READ_ATTEMPTS = 3

_Inode = tuple[int, int]


@contextmanager
def open_regular_file(resolved: ResolvedPath) -> Iterator[int]:
    """Open the regular file at ``resolved`` for reading and yield its descriptor.

    Raises ``NodeFileError`` if it is missing or not a regular file, and ``OSError`` for other failures.
    """
    if resolved.file_stat is None:
        raise (
            node_files.build_dangling_link_error(resolved.target)
            if resolved.is_symlink
            else NodeFileError("the path does not exist")
        )
    if not resolved.is_file:
        raise NodeFileError("the path is not a regular file")
    with open_entry(resolved, FILE_OPEN_FLAGS) as descriptor:
        if not stat.S_ISREG(os.fstat(descriptor).st_mode):
            raise NodeFileError("the path is not a regular file")
        yield descriptor


def read_stable_content(descriptor: int, max_bytes: int) -> tuple[bytes, os.stat_result]:
    """Return the content and ``stat`` result of an open regular file.

    Raises ``NodeFileError`` if the file is larger than ``max_bytes`` or is being modified during the read. This can
    happen because Astute's ``uploadfile`` agent writes files in place.
    """
    for _ in range(_READ_ATTEMPTS):
        stat_before = os.fstat(descriptor)
        if stat_before.st_size > max_bytes:
            raise node_files.build_file_too_large_error(max_bytes)
        content = os.pread(descriptor, stat_before.st_size + 1, 0)
        stat_after = os.fstat(descriptor)
        is_unchanged = (stat_before.st_size, stat_before.st_mtime_ns) == (stat_after.st_size, stat_after.st_mtime_ns)
        if len(content) == stat_after.st_size and is_unchanged:
            return content, stat_after
    raise node_files.build_concurrent_write_error()


def read_tree(tree: NodeTree, node_id: str, limits: ReadLimits) -> NodeSnapshot:
    """Read a node's settings files and ``hiera.yaml``. Raises ``NodeError`` if the Hiera directory cannot be listed."""
    snapshot = SnapshotBuilder(node_id, limits)
    _TreeReader(tree, snapshot, limits).read_directory("", ())
    return snapshot.build(_read_hiera_yaml(tree), _find_option_types(tree))


def _find_option_types(tree: NodeTree) -> frozenset[str]:
    """Return the resource types, such as ``nova_config``, whose configuration files exist on the node."""
    paths = OPTION_PATHS
    # Most services are not installed on a given node. Listing /etc once is much faster than resolving each missing
    # path.
    with suppress(OSError), tree.open_directory("/etc") as directory:
        names = os.listdir(directory.descriptor)  # noqa: PTH208  # Path does not accept a descriptor.
        prefixes = tuple(f"/etc/{name}/" for name in names)
        paths = {option_type: path for option_type, path in paths.items() if path.startswith(prefixes)}
    return frozenset(option_type for option_type, path in paths.items() if tree.is_file(path))


def _read_hiera_yaml(tree: NodeTree) -> bytes | None:
    for path in HIERA_YAML_PATHS:
        try:
            with tree.resolve(path) as resolved:
                if not resolved.is_file:
                    continue
                with open_regular_file(resolved) as descriptor:
                    content, _ = read_stable_content(descriptor, MAX_HIERA_YAML_BYTES)
                    return content
        except NodeFileError:
            return None
        except OSError:
            continue
    return None


class _TreeReader:
    def __init__(self, tree: NodeTree, snapshot: SnapshotBuilder, limits: ReadLimits) -> None:
        self._tree = tree
        self._snapshot = snapshot
        self._limits = limits
        self._entry_count = 0

    def read_directory(self, relative_dir: str, ancestor_inodes: tuple[_Inode, ...]) -> None:
        """Read a directory recursively. ``ancestor_inodes`` identifies its parent directories, to detect loops."""
        try:
            with self._tree.open_directory(f"{HIERA_DIR}/{relative_dir}") as directory:
                entries, inode = self._list_directory(directory.descriptor, ancestor_inodes)
                file_names = [entry.name for entry in entries if entry.name.endswith(YAML_SUFFIX)]
                self._read_files(directory, relative_dir, file_names)
                # An entry may need the open directory to find out its type.
                directory_names = [entry.name for entry in entries if self._is_subdirectory(relative_dir, entry)]
        except (OSError, NodeFileError) as error:
            if relative_dir:
                self._snapshot.record_error(relative_dir, error)
                return
            if isinstance(error, FileNotFoundError):
                raise node_files.build_missing_hiera_error(
                    self._snapshot.node_id, _read_hiera_yaml(self._tree)
                ) from error
            reason = node_files.describe_os_error(error) if isinstance(error, OSError) else error.message
            raise NodeError(
                f"{HIERA_DIR} cannot be listed: {reason}",
                hint="check the directory on the node",
                node=self._snapshot.node_id,
            ) from error
        for name in directory_names:
            path = f"{relative_dir}{name}/"
            if is_printable_name(name):
                self.read_directory(path, (*ancestor_inodes, inode))
            else:
                self._snapshot.record_error(path, NodeFileError(UNPRINTABLE_NAME_MESSAGE))

    def _list_directory(
        self, dir_fd: int, ancestor_inodes: tuple[_Inode, ...]
    ) -> tuple[list[os.DirEntry[str]], _Inode]:
        """Return a directory's entries in the order of their names, and the directory's inode.

        Raises ``NodeFileError`` if there is a symlink loop or a read limit is exceeded.
        """
        entries = sorted(os.scandir(dir_fd), key=lambda entry: entry.name)
        self._entry_count += len(entries)
        if self._entry_count > self._limits.entries:
            raise NodeFileError(
                f"the Hiera directory has more than {self._limits.entries} entries",
                hint="remove files that do not belong there",
            )
        file_stat = os.fstat(dir_fd)
        inode = (file_stat.st_dev, file_stat.st_ino)
        if inode in ancestor_inodes:
            raise NodeFileError("the symlink points to one of its parent directories")
        if len(ancestor_inodes) > self._limits.depth:
            raise NodeFileError(f"the directory is nested more than {self._limits.depth} directories deep")
        return entries, inode

    def _is_subdirectory(self, relative_dir: str, entry: os.DirEntry[str]) -> bool:
        """Return whether an entry is a directory to read, or a broken symlink that may have pointed to one."""
        if entry.name.endswith(YAML_SUFFIX):
            return False
        if not entry.is_symlink():
            return entry.is_dir()
        try:
            with self._tree.resolve(f"{HIERA_DIR}/{relative_dir}{entry.name}") as resolved:
                return resolved.is_directory or resolved.file_stat is None
        except OSError:
            return True

    def _read_files(self, directory: OpenDirectory, relative_dir: str, names: Sequence[str]) -> None:
        """Read the named files into ``files``, recording an error for each one that cannot be read."""
        for name in names:
            path = relative_dir + name
            try:
                if not is_printable_name(path):
                    raise NodeFileError(UNPRINTABLE_NAME_MESSAGE)
                self._snapshot.files[path] = self._read_file(directory, path, name)
            except (NodeFileError, OSError) as error:
                self._snapshot.record_error(path, error)

    def _read_file(self, directory: OpenDirectory, path: str, name: str) -> NodeFile:
        with directory.resolve(name) as resolved:
            with open_regular_file(resolved) as descriptor:
                content, file_stat = read_stable_content(descriptor, self._limits.file_bytes)
            self._snapshot.reserve(len(content))
            return node_files.build_node_file(path, resolved.target, content, file_stat)

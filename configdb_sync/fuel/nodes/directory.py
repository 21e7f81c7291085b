"""Nodes stored as local directory trees, ``<root>/node-<id>/etc/hiera/...``, such as copies made with ``rsync``.

The node ID is the literal text after ``node-`` and must equal the ``uid`` fact, so ``node-07`` does not match a ``uid``
of 7. Other entries in the root directory are ignored. If ``node-<id>`` is a symlink, reading the node fails with an
error, so that the node is not silently omitted.
"""

import contextlib
import os
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.settings.loader import DEFAULT_WRITABLE
from configdb_sync.errors import NodeError, NodeFileError, SettingsError
from configdb_sync.fuel.nodes import node_files, tree_writing
from configdb_sync.fuel.nodes.node_files import (
    DIRECTORY_LOCATION_PREFIX,
    HIERA_DIR,
    NodeFile,
    NodeSnapshot,
    ReadLimits,
    annotate_file_errors,
    build_node_file,
    escape_name,
    is_printable_name,
)
from configdb_sync.fuel.nodes.tree import DIRECTORY_OPEN_FLAGS, NodeTree, ResolvedPath
from configdb_sync.fuel.nodes.tree_reading import open_regular_file, read_stable_content, read_tree
from configdb_sync.fuel.nodes.writable import ASTUTE_LINK, parse_writable_setting

_NODE_PREFIX = "node-"
_LAYOUT_HINT = "expected node-<id>/etc/hiera/astute.yaml, with at least the keys uid and deployment_id"


class DirectoryNodes:
    """A ``Nodes`` implementation for the directory trees below ``root``.

    ``env`` is the environment ID. ``writable`` is the validated setting that lists the paths that may be written.
    ``clock`` returns the Unix time.
    """

    def __init__(
        self,
        root: Path,
        *,
        env: int | None,
        writable: Sequence[str] = DEFAULT_WRITABLE,
        limits: ReadLimits | None = None,
        clock: Callable[[], float] = time.time,
    ) -> None:
        self._root = Path(os.path.normpath(root.absolute()))
        self._writable = parse_writable_setting(writable, env)
        self._limits = limits or ReadLimits()
        self._clock = clock

    @property
    def location(self) -> str:
        """``directory:`` followed by the absolute path of the root."""
        return f"{DIRECTORY_LOCATION_PREFIX}{escape_name(str(self._root))}"

    def list_ids(self) -> Sequence[str]:
        """Return the IDs of all ``node-<id>`` directories in natural order. Raises ``SettingsError`` if none exist."""
        display_root = escape_name(str(self._root))
        with (
            SettingsError.wrap(OSError, f"cannot list {display_root}", hint=_LAYOUT_HINT),
            os.scandir(self._root) as entries,
        ):
            directory_names = [
                entry.name
                for entry in entries
                if entry.is_symlink() or entry.is_dir(follow_symlinks=False)
                if entry.name.startswith(_NODE_PREFIX) and entry.name != _NODE_PREFIX
            ]
        if not directory_names:
            raise SettingsError(f"{display_root} contains no node-<id> directories", hint=_LAYOUT_HINT)
        return sorted((escape_name(name.removeprefix(_NODE_PREFIX)) for name in directory_names), key=natural_sort_key)

    def read(self, node_ids: Sequence[str]) -> Iterator[NodeSnapshot | NodeError]:
        """Read the nodes lazily, so that only one is in memory at a time."""
        for node_id in node_ids:
            try:
                with self._open_tree(node_id) as tree:
                    snapshot_or_error: NodeSnapshot | NodeError = read_tree(tree, node_id, self._limits)
            except NodeError as error:
                snapshot_or_error = error.detach()
            yield snapshot_or_error

    def write(self, node_id: str, path: str, content: bytes, expected: NodeFile | None) -> NodeFile:
        """Replace or create a file; see ``Nodes.write``."""
        with self._open_tree(node_id) as tree, annotate_file_errors(node_id, path, "written"):
            node_files.check_path(path)
            if len(content) > self._limits.file_bytes:
                raise NodeFileError(f"the file would be larger than {self._limits.file_bytes} bytes")
            if expected is None:
                return self._create_file(tree, path, content)
            with self._open_unchanged_file(tree, path, expected) as (resolved, open_file):
                return build_node_file(
                    path, resolved.target, content, tree_writing.replace(resolved.dir_fd, open_file, content)
                )

    def remove(self, node_id: str, expected: NodeFile) -> None:
        """Remove a file. Directories that were created for the file are also removed if they are now empty."""
        with self._open_tree(node_id) as tree, annotate_file_errors(node_id, expected.path, "removed"):
            node_files.check_path(expected.path)
            with self._open_unchanged_file(tree, expected.path, expected) as (resolved, open_file):
                node_files.check_removable(expected)
                tree_writing.remove(resolved.dir_fd, open_file)
            tree_writing.prune_directories(tree, expected.path)

    def _create_file(self, tree: NodeTree, path: str, content: bytes) -> NodeFile:
        try:
            tree_writing.create_directories(tree, path, self._writable.check)
            with tree.resolve(f"{HIERA_DIR}/{path}") as resolved:
                self._writable.check(resolved.target)
                if resolved.file_stat is not None:
                    raise node_files.build_already_exists_error()
                if resolved.is_symlink:
                    raise node_files.build_dangling_link_error(resolved.target)
                tree_writing.remove_stale_temp_files(resolved.dir_fd, self._clock(), None)
                file_stat = tree_writing.create(resolved.dir_fd, resolved.name, content, node_files.NEW_FILE_MODE)
                return build_node_file(path, resolved.target, content, file_stat)
        except BaseException:
            tree_writing.prune_directories(tree, path)
            raise

    @contextlib.contextmanager
    def _open_unchanged_file(
        self, tree: NodeTree, path: str, expected: NodeFile
    ) -> Iterator[tuple[ResolvedPath, tree_writing.OpenFile]]:
        """Open the file and yield it, after checking that it matches ``expected`` and may be written."""
        with contextlib.ExitStack() as stack:
            try:
                resolved = stack.enter_context(tree.resolve(f"{HIERA_DIR}/{path}"))
            except FileNotFoundError as error:
                raise node_files.build_changed_error() from error
            if resolved.target != expected.target or not resolved.is_file:
                raise node_files.build_changed_error()
            self._check_writable(tree, resolved.target)
            tree_writing.remove_stale_temp_files(resolved.dir_fd, self._clock(), resolved.file_stat)
            descriptor = stack.enter_context(open_regular_file(resolved))
            content, file_stat = read_stable_content(descriptor, self._limits.file_bytes)
            if content != expected.content:
                raise node_files.build_changed_error()
            yield resolved, tree_writing.OpenFile(descriptor, resolved.name, content, file_stat)

    def _check_writable(self, tree: NodeTree, target: str) -> None:
        """Raise ``NodeFileError`` unless the ``writable`` setting allows ``target``, directly or as a role file."""
        if self._writable.allows_via_astute_link(target):
            with contextlib.suppress(OSError), tree.resolve(ASTUTE_LINK) as resolved:
                if resolved.target == target:
                    return
        self._writable.check(target)

    @contextlib.contextmanager
    def _open_tree(self, node_id: str) -> Iterator[NodeTree]:
        if not node_id or not is_printable_name(node_id) or "/" in node_id:
            raise NodeError("the node ID is not a valid directory name", node=escape_name(node_id))
        try:
            node_fd = os.open(self._root / f"{_NODE_PREFIX}{node_id}", DIRECTORY_OPEN_FLAGS)
        except OSError as error:
            path = f"{escape_name(str(self._root))}/{_NODE_PREFIX}{node_id}"
            cause = f"cannot be opened: {node_files.describe_os_error(error)}"
            raise NodeError(f"{path} {cause}", hint=_LAYOUT_HINT, node=node_id, cause=cause) from error
        try:
            yield NodeTree(node_fd)
        finally:
            os.close(node_fd)

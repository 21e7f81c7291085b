"""Nodes as a directory of trees, ``<root>/node-<id>/etc/hiera/...``, as ``rsync`` copies them from nodes.

The identity is the text after ``node-`` as it stands. It has to be the fact ``uid``, so ``node-07`` is the
node ``07`` and contradicts a ``uid`` of 7. Whatever else is beside these directories is no node. A ``node-...``
that is a symbolic link is listed and then fails: to skip it in silence would leave a node out.
"""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from configdb_sync.common.names import natural_sort_key
from configdb_sync.errors import NodeError, NodeFileError, SettingsError
from configdb_sync.nodes import node_files, tree_writing
from configdb_sync.nodes.node_files import (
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
from configdb_sync.nodes.tree import DIRECTORY_OPEN_FLAGS, NodeTree, ResolvedPath
from configdb_sync.nodes.tree_reading import open_regular_file, read_tree
from configdb_sync.nodes.writable import ASTUTE_LINK, parse_writable_setting
from configdb_sync.settings.loader import DEFAULT_WRITABLE

_NODE_PREFIX = "node-"
_LAYOUT_HINT = "a directory with node-<id>/etc/hiera in it is expected"


class DirectoryNodes:
    """The nodes of one environment as trees below ``root`` (``Nodes`` of ``node_files``).

    ``env`` is the environment's number, ``writable`` the setting that says which files may be written
    (``SettingsError`` for what it can't hold). ``clock`` gives seconds since the epoch.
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
        """``directory:`` and the absolute path of the directory."""
        return f"{DIRECTORY_LOCATION_PREFIX}{escape_name(str(self._root))}"

    def list_ids(self) -> Sequence[str]:
        """Return the ids of all ``node-<id>`` directories, ``2`` before ``10``; ``SettingsError`` for none."""
        root = escape_name(str(self._root))
        try:
            with os.scandir(self._root) as entries:
                names = [
                    entry.name
                    for entry in entries
                    if entry.is_symlink() or entry.is_dir(follow_symlinks=False)
                    if entry.name.startswith(_NODE_PREFIX) and entry.name != _NODE_PREFIX
                ]
        except OSError as error:
            raise SettingsError(f"{root} can't be used: {error.strerror}", hint=_LAYOUT_HINT) from error
        if not names:
            raise SettingsError(f"{root} holds no node-<id> directories", hint=_LAYOUT_HINT)
        return sorted((escape_name(name.removeprefix(_NODE_PREFIX)) for name in names), key=natural_sort_key)

    def read(self, identities: Sequence[str]) -> Iterator[NodeSnapshot | NodeError]:
        """Yield each node when it is asked for, one held at a time."""
        for identity in identities:
            try:
                with self._open_tree(identity) as tree:
                    item: NodeSnapshot | NodeError = read_tree(tree, identity, self._limits)
            except NodeError as error:
                item = error
            yield item

    def write(self, identity: str, path: str, content: bytes, expected: NodeFile | None) -> NodeFile:
        """Replace the file, or create it; see ``Nodes.write`` and ``tree_writing``."""
        with self._open_tree(identity) as tree, annotate_file_errors(identity, path, "written"):
            node_files.check_path(path)
            if len(content) > self._limits.file_bytes:
                raise NodeFileError(f"would be larger than {self._limits.file_bytes} bytes")
            if expected is None:
                return self._create(tree, path, content)
            with self._open_unchanged_file(tree, path, expected) as (place, live):
                return build_node_file(path, place.target, content, tree_writing.replace(place.dir_fd, live, content))

    def remove(self, identity: str, expected: NodeFile) -> None:
        """Remove the file, and the directories that were made for it and are empty now."""
        with self._open_tree(identity) as tree, annotate_file_errors(identity, expected.path, "removed"):
            node_files.check_path(expected.path)
            with self._open_unchanged_file(tree, expected.path, expected) as (place, live):
                node_files.check_removable(expected)
                tree_writing.remove(place.dir_fd, live)
            tree_writing.prune_directories(tree, expected.path)

    def _create(self, tree: NodeTree, path: str, content: bytes) -> NodeFile:
        try:
            tree_writing.create_directories(tree, path, self._writable.check)
            with tree.resolve(f"{HIERA_DIR}/{path}") as place:
                self._writable.check(place.target)
                if place.file_stat is not None:
                    raise node_files.build_already_exists_error()
                if place.is_symlink:
                    raise node_files.build_dangling_link_error(place.target)
                tree_writing.remove_stale_temp_files(place.dir_fd, self._clock(), None)
                found = tree_writing.create(place.dir_fd, place.name, content, node_files.NEW_FILE_MODE)
                return build_node_file(path, place.target, content, found)
        except BaseException:
            tree_writing.prune_directories(tree, path)
            raise

    @contextlib.contextmanager
    def _open_unchanged_file(
        self, tree: NodeTree, path: str, expected: NodeFile
    ) -> Iterator[tuple[ResolvedPath, tree_writing.OpenFile]]:
        """Yield the file, open, if it is as ``expected`` and may be written."""
        with contextlib.ExitStack() as stack:
            try:
                place = stack.enter_context(tree.resolve(f"{HIERA_DIR}/{path}"))
            except FileNotFoundError as error:
                raise node_files.build_changed_error() from error
            if place.target != expected.target or not place.is_file:
                raise node_files.build_changed_error()
            self._check_writable(tree, place.target)
            tree_writing.remove_stale_temp_files(place.dir_fd, self._clock(), place.file_stat)
            descriptor = stack.enter_context(open_regular_file(place))
            live = tree_writing.inspect_file(descriptor, place.name, self._limits.file_bytes)
            if live.sha256 != expected.sha256:
                raise node_files.build_changed_error()
            yield place, live

    def _check_writable(self, tree: NodeTree, target: str) -> None:
        if self._writable.allows_via_astute_link(target):
            with contextlib.suppress(OSError), tree.resolve(ASTUTE_LINK) as place:
                if place.target == target:
                    return
        self._writable.check(target)

    @contextlib.contextmanager
    def _open_tree(self, identity: str) -> Iterator[NodeTree]:
        if not identity or not is_printable_name(identity) or "/" in identity:
            raise NodeError("can't be the name of a node", node=escape_name(identity))
        try:
            root = os.open(self._root, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
            try:
                top = os.open(_NODE_PREFIX + identity, DIRECTORY_OPEN_FLAGS, dir_fd=root)
            finally:
                os.close(root)
        except OSError as error:
            raise NodeError(
                f"{escape_name(str(self._root))}/{_NODE_PREFIX}{identity} can't be opened: {node_files.describe_os_error(error)}",
                hint=_LAYOUT_HINT,
                node=identity,
            ) from error
        try:
            yield NodeTree(top)
        finally:
            os.close(top)

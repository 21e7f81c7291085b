"""Helpers that create, read and compare node trees."""

import hashlib
import os
import stat
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.fuel.nodes.node_files import NodeFile, NodeSnapshot
from configdb_sync.fuel.nodes.tree import NodeTree

ASTUTE = b"uid: '46'\ndeployment_id: 16\n"

# Each entry is (tag, permissions, ID): owner rwx, user 1234 rwx, group -, mask rwx, others -.
_ACL_ENTRIES = [(1, 7, -1), (2, 7, 1234), (4, 0, -1), (16, 7, -1), (32, 0, -1)]
ACL = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in _ACL_ENTRIES)
"""An access list as Linux keeps it in an extended attribute, in version 2."""


def create_node(root: Path, node_id: str = "46", env: int = 16, *, absolute: bool = False) -> Path:
    """Create a node tree with the symlink layout of Fuel 9, using relative or absolute links."""
    node_dir = root / f"node-{node_id}"
    cluster = node_dir / f"etc/fuel/cluster/{env}"
    cluster.mkdir(parents=True)
    (cluster / "astute.yaml").write_bytes(ASTUTE)
    (node_dir / "etc/hiera").mkdir()
    (node_dir / "var/run").mkdir(parents=True)
    if absolute:
        (node_dir / "etc/hiera/astute.yaml").symlink_to("/etc/astute.yaml")
        (node_dir / "etc/astute.yaml").symlink_to(f"/etc/fuel/cluster/{env}/astute.yaml")
    else:
        (node_dir / "etc/hiera/astute.yaml").symlink_to("../astute.yaml")
        (node_dir / "etc/astute.yaml").symlink_to(f"fuel/cluster/{env}/astute.yaml")
    return node_dir


def open_nodes(root: Path) -> DirectoryNodes:
    return DirectoryNodes(root, env=16)


def read_node(nodes: DirectoryNodes, node_id: str = "46") -> NodeSnapshot:
    (node_snapshot,) = nodes.read([node_id])
    assert isinstance(node_snapshot, NodeSnapshot), node_snapshot
    return node_snapshot


def read_node_file(nodes: DirectoryNodes, path: str, node_id: str = "46") -> NodeFile:
    return read_node(nodes, node_id).files[path]


def snapshot_tree(root: Path) -> dict[str, tuple[object, ...]]:
    """Return the mode, owner, group and content digest of every path below ``root``."""
    entries: dict[str, tuple[object, ...]] = {}
    for path in sorted(root.rglob("*")):
        file_stat = path.lstat()
        if path.is_symlink():
            content: object = str(path.readlink())
        elif path.is_file():
            content = hashlib.sha256(path.read_bytes()).hexdigest()
        else:
            content = None
        entries[str(path.relative_to(root))] = (file_stat.st_mode, file_stat.st_uid, file_stat.st_gid, content)
    return entries


def get_permissions(entry: tuple[object, ...]) -> tuple[object, ...]:
    """Return the mode, owner and group from an entry of a ``snapshot_tree``."""
    mode, owner, group, *_ = entry
    return mode, owner, group


def is_directory(entry: tuple[object, ...]) -> bool:
    """Return whether an entry of a ``snapshot_tree`` describes a directory."""
    mode, *_ = entry
    return isinstance(mode, int) and stat.S_ISDIR(mode)


@contextmanager
def open_tree(node_dir: Path) -> Iterator[NodeTree]:
    root_fd = os.open(node_dir, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield NodeTree(root_fd)
    finally:
        os.close(root_fd)


def count_open_descriptors() -> int:
    return len(list(Path("/proc/self/fd").iterdir()))

"""Writes, creations and removals survive a power failure on a real file system.

The file system is on a loop device. Copying its image loses whatever has not been flushed, as a power failure would.
"""

import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.errors import NodeFileError
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.fuel.nodes.mcollective import MCollectiveNodes
from configdb_sync.fuel.nodes.node_files import Nodes, NodeSnapshot
from tests.fuel.nodes import shell
from tests.fuel.nodes.trees import ASTUTE, create_node, snapshot_tree

NEW_CONTENT = ASTUTE + b"more: 1\n"


@pytest.fixture
def disk(needs_ext4: None, tmp_path: Path) -> Iterator[Path]:
    """A mounted file system that does not flush by itself for ten minutes."""
    if os.geteuid() != 0:
        pytest.skip("needs root")
    image, mount_point = tmp_path / "disk", tmp_path / "mounted"
    mount_point.mkdir()
    with image.open("wb") as file:
        file.truncate(16 << 20)
    subprocess.run(["mkfs.ext4", "-q", str(image)], check=True)
    mount_or_skip(image, mount_point)
    yield mount_point
    subprocess.run(["umount", str(mount_point)], check=True)


def mount_or_skip(image: Path, mount_point: Path) -> None:
    process = subprocess.run(
        ["mount", "-o", "loop,commit=600", str(image), str(mount_point)], check=False, capture_output=True, text=True
    )
    if process.returncode:
        pytest.skip(f"nothing can be mounted: {process.stderr.strip()}")


def snapshot_after_power_failure(disk: Path) -> dict[str, Any]:
    """Return the node's ``/etc`` as it would be on the disk if the power failed now."""
    copy, mount_point = disk.parent / "copy", disk.parent / "copied"
    shutil.copyfile(disk.parent / "disk", copy)
    mount_point.mkdir(exist_ok=True)
    mount_or_skip(copy, mount_point)
    try:
        return snapshot_tree(mount_point / "node-46/etc")
    finally:
        subprocess.run(["umount", str(mount_point)], check=True)


def open_bus_nodes(disk: Path) -> Nodes:
    return MCollectiveNodes(shell.ShellRpc(), env=16, root=str(disk / "node-46"))


def open_directory_nodes(disk: Path) -> Nodes:
    return DirectoryNodes(disk, env=16)


with_both_sources = pytest.mark.parametrize("open_nodes", [open_bus_nodes, open_directory_nodes])


@pytest.mark.slow
@with_both_sources
def test_replace_create_and_remove_are_durable(disk: Path, open_nodes: Callable[[Path], Nodes]) -> None:
    node_dir = create_node(disk)
    os.sync()
    nodes = open_nodes(disk)
    (node_snapshot,) = nodes.read(["46"])
    assert isinstance(node_snapshot, NodeSnapshot)

    nodes.write("46", "astute.yaml", NEW_CONTENT, node_snapshot.files["astute.yaml"])
    assert snapshot_after_power_failure(disk) == snapshot_tree(node_dir / "etc")

    created_file = nodes.write("46", "override/node/new.yaml", NEW_CONTENT, None)
    assert snapshot_after_power_failure(disk) == snapshot_tree(node_dir / "etc")

    nodes.remove("46", created_file)
    assert snapshot_after_power_failure(disk) == snapshot_tree(node_dir / "etc")
    assert not (node_dir / "etc/hiera/override").exists()


def test_unsynced_write_is_lost(disk: Path) -> None:
    """This shows that the simulated power failure can detect a missing sync."""
    node_dir = create_node(disk)
    os.sync()
    (node_dir / "etc/hiera/override.yaml").write_bytes(NEW_CONTENT)
    assert snapshot_after_power_failure(disk) != snapshot_tree(node_dir / "etc")


def test_fsync_failure_is_a_file_error(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    dd_error = "dd: fsync failed for 'standard output': Input/output error"
    search_path = shell.wrap_program(tmp_path, "dd", f'echo "{dd_error}" >&2; exit 1')
    nodes = MCollectiveNodes(shell.ShellRpc(path=search_path), env=16, root=str(node_dir))
    (node_snapshot,) = nodes.read(["46"])
    assert isinstance(node_snapshot, NodeSnapshot)
    before = snapshot_tree(node_dir)
    with pytest.raises(NodeFileError, match="cannot be written: Input/output error"):
        nodes.write("46", "astute.yaml", NEW_CONTENT, node_snapshot.files["astute.yaml"])
    assert snapshot_tree(node_dir) == before


def test_unsupported_fsync_falls_back_to_sync(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    marker = tmp_path / "synced"
    dd_error = "dd: fsync failed for 'standard output': Invalid argument"
    shell.wrap_program(tmp_path, "dd", f'echo "{dd_error}" >&2; exit 1')
    search_path = shell.wrap_program(tmp_path, "sync", f"touch '{marker}'; exit 0")
    nodes = MCollectiveNodes(shell.ShellRpc(path=search_path), env=16, root=str(node_dir))
    (node_snapshot,) = nodes.read(["46"])
    assert isinstance(node_snapshot, NodeSnapshot)
    nodes.write("46", "astute.yaml", NEW_CONTENT, node_snapshot.files["astute.yaml"])
    assert marker.exists()

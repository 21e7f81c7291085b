"""A node's hiera.yaml is read safely along with its settings files, from trees and over the bus."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from configdb_sync.fuel.nodes.node_files import HIERA_YAML_PATHS, MAX_HIERA_YAML_BYTES, NodeSnapshot
from tests.fuel.nodes import shell
from tests.fuel.nodes.trees import count_open_descriptors, create_node, open_nodes, read_node

CONTENT = b":hierarchy: [astute, globals]\n"
PUPPETLABS_PATH, PUPPET_PATH, HIERA_PATH = (path.lstrip("/") for path in HIERA_YAML_PATHS)


def read_from_tree(node_dir: Path) -> NodeSnapshot:
    return read_node(open_nodes(node_dir.parent))


def read_over_bus(node_dir: Path) -> NodeSnapshot:
    snapshot, command_count = shell.read_node(node_dir)
    assert isinstance(snapshot, NodeSnapshot), snapshot
    assert command_count == 1
    return snapshot


with_both_readers = pytest.mark.parametrize("read", [read_from_tree, read_over_bus])
Reader = Callable[[Path], NodeSnapshot]


def write_file(node_dir: Path, path: str, content: bytes = CONTENT) -> Path:
    file = node_dir / path
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(content)
    return file


@with_both_readers
def test_hiera_yaml_locations_have_the_same_precedence_as_in_puppet(tmp_path: Path, read: Reader) -> None:
    node_dir = create_node(tmp_path)
    assert read(node_dir).hiera_yaml is None
    write_file(node_dir, HIERA_PATH)
    (node_dir / "etc/puppet").mkdir()
    (node_dir / PUPPET_PATH).symlink_to("../hiera.yaml")
    assert read(node_dir).hiera_yaml == CONTENT
    write_file(node_dir, PUPPETLABS_PATH, b"version: 5\n")
    assert read(node_dir).hiera_yaml == b"version: 5\n"


@with_both_readers
def test_hiera_yaml_is_not_a_settings_file(tmp_path: Path, read: Reader) -> None:
    node_dir = create_node(tmp_path)
    before = read(node_dir)
    write_file(node_dir, HIERA_PATH)
    snapshot = read(node_dir)
    assert (snapshot.files, snapshot.errors) == (before.files, {})


@with_both_readers
def test_oversized_hiera_yaml_is_ignored(tmp_path: Path, read: Reader) -> None:
    node_dir = create_node(tmp_path)
    write_file(node_dir, HIERA_PATH, b"#" * MAX_HIERA_YAML_BYTES)
    assert read(node_dir).hiera_yaml == b"#" * MAX_HIERA_YAML_BYTES
    write_file(node_dir, HIERA_PATH, os.urandom(MAX_HIERA_YAML_BYTES + 1))
    snapshot = read(node_dir)
    assert snapshot.hiera_yaml is None
    assert snapshot.errors == {}
    assert list(snapshot.files) == ["astute.yaml"]


@with_both_readers
@pytest.mark.parametrize("kind", ["fifo", "directory", "loop", "dangling", "device"])
def test_non_regular_file_is_skipped(tmp_path: Path, read: Reader, kind: str) -> None:
    node_dir = create_node(tmp_path)
    path = node_dir / PUPPET_PATH
    path.parent.mkdir()
    if kind == "fifo":
        os.mkfifo(path)
    elif kind == "directory":
        path.mkdir()
    else:
        path.symlink_to({"loop": "hiera.yaml", "dangling": "none.yaml", "device": "/dev/zero"}[kind])
    descriptor_count = count_open_descriptors()
    snapshot = read(node_dir)
    assert snapshot.hiera_yaml is None
    assert snapshot.errors == {}
    assert list(snapshot.files) == ["astute.yaml"]
    write_file(node_dir, HIERA_PATH)
    assert read(node_dir).hiera_yaml == CONTENT
    assert count_open_descriptors() == descriptor_count


def test_symlinks_cannot_escape_the_tree(tmp_path: Path) -> None:
    (tmp_path / "secret.yaml").write_text("password: CANARY\n")
    node_dir = create_node(tmp_path)
    (node_dir / HIERA_PATH).symlink_to("../../secret.yaml")
    assert read_from_tree(node_dir).hiera_yaml is None
    (node_dir / HIERA_PATH).unlink()
    (node_dir / HIERA_PATH).symlink_to(tmp_path / "secret.yaml")
    assert read_from_tree(node_dir).hiera_yaml is None
    write_file(node_dir, "secret.yaml")
    (node_dir / HIERA_PATH).unlink()
    (node_dir / HIERA_PATH).symlink_to("../../../../secret.yaml")
    assert read_from_tree(node_dir).hiera_yaml == CONTENT


@pytest.mark.slow
@pytest.mark.parametrize("size", [2_000_000, 40_000])
def test_hiera_yaml_is_returned_when_the_read_needs_several_commands(tmp_path: Path, size: int) -> None:
    node_dir = create_node(tmp_path)
    write_file(node_dir, HIERA_PATH)
    for number in range(4):
        write_file(node_dir, f"etc/hiera/{number}.yaml", b"#" + os.urandom(size))
    (node_dir / "etc/elsewhere").mkdir()
    (node_dir / "etc/hiera/linked").symlink_to("../elsewhere")
    snapshot, command_count = shell.read_node(node_dir)
    assert isinstance(snapshot, NodeSnapshot)
    assert command_count > 1
    assert snapshot.hiera_yaml == CONTENT
    assert len(snapshot.files) == 5

"""Reading a local node tree. An unreadable file does not affect the others."""

import hashlib
import os
import re
import socket
import threading
from pathlib import Path

import pytest

from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.fuel.nodes.node_files import NodeSnapshot, ReadLimits
from tests.fuel.nodes.trees import ASTUTE, count_open_descriptors, create_node, open_nodes, read_node


def test_all_yaml_files_are_read_with_their_attributes(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    nested_dir = node_dir / "etc/hiera/override/configuration"
    nested_dir.mkdir(parents=True)
    (nested_dir / "cluster.yaml").write_bytes(b"a: 1\n")
    (nested_dir / "cluster.yaml").chmod(0o640)
    (node_dir / "etc/hiera/README").write_text("no settings")
    (node_dir / "etc/hiera/.hidden.yaml").write_text("x: 1\n")
    snapshot = read_node(open_nodes(tmp_path))
    assert list(snapshot.files) == [".hidden.yaml", "astute.yaml", "override/configuration/cluster.yaml"]
    assert snapshot.errors == {}
    astute = snapshot.files["astute.yaml"]
    assert (astute.content, astute.target) == (ASTUTE, "/etc/fuel/cluster/16/astute.yaml")
    cluster = snapshot.files["override/configuration/cluster.yaml"]
    assert cluster.sha256 == hashlib.sha256(b"a: 1\n").hexdigest()
    assert cluster.target == "/etc/hiera/override/configuration/cluster.yaml"


def test_unreadable_files_are_reported_and_the_others_are_read(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    hiera = node_dir / "etc/hiera"
    (hiera / "large.yaml").write_bytes(b"#" * 101)
    (hiera / "full.yaml").write_bytes(b"#" * 100)
    (hiera / "dangling.yaml").symlink_to("nothing.yaml")
    (hiera / "deeper.yaml").symlink_to("/var/none/nothing.yaml")
    (hiera / "loop.yaml").symlink_to("loop.yaml")
    (hiera / "directory.yaml").mkdir()
    os.mkfifo(hiera / "fifo.yaml")
    (hiera / "to-fifo.yaml").symlink_to("fifo.yaml")
    with socket.socket(socket.AF_UNIX) as listener:
        dir_fd = os.open(hiera, os.O_RDONLY)
        try:
            listener.bind(f"/proc/self/fd/{dir_fd}/socket.yaml")
        finally:
            os.close(dir_fd)
    os.close(os.open(os.fsencode(hiera) + b"/bad\xff.yaml", os.O_WRONLY | os.O_CREAT, 0o600))
    (hiera / "line\nbreak.yaml").write_text("x: 1\n")
    descriptor_count = count_open_descriptors()
    snapshot = read_node(DirectoryNodes(tmp_path, env=16, limits=ReadLimits(file_bytes=100)))
    assert count_open_descriptors() == descriptor_count
    assert sorted(snapshot.files) == ["astute.yaml", "full.yaml"]
    assert {path: error.message for path, error in snapshot.errors.items()} == {
        "bad\\xff.yaml": "the name is not printable UTF-8",
        "dangling.yaml": "the path is a symlink to /etc/hiera/nothing.yaml, which does not exist",
        "deeper.yaml": "cannot be read: No such file or directory",
        "fifo.yaml": "the path is not a regular file",
        "directory.yaml": "the path is not a regular file",
        "large.yaml": "the file is larger than 100 bytes",
        "line\\x0abreak.yaml": "the name is not printable UTF-8",
        "loop.yaml": "cannot be read: Too many levels of symbolic links",
        "socket.yaml": "the path is not a regular file",
        "to-fifo.yaml": "the path is not a regular file",
    }
    for path, error in snapshot.errors.items():
        assert (error.node, error.file) == ("46", path)


def test_directory_error_applies_to_all_files_below_it(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    hiera = node_dir / "etc/hiera"
    (hiera / "plugins").symlink_to("/var/lib/plugins")
    (hiera / "override").mkdir()
    (hiera / "override/again").symlink_to("..")
    os.mkdir(os.fsencode(hiera) + b"/odd\xff")  # noqa: PTH102  # Path does not accept bytes
    snapshot = read_node(open_nodes(tmp_path))
    assert set(snapshot.errors) == {"plugins/", "override/again/", "odd\\xff/"}
    assert snapshot.find_error("plugins/ldap.yaml") is snapshot.errors["plugins/"]
    assert snapshot.find_error("plugins/deep/ldap.yaml") is snapshot.errors["plugins/"]
    assert snapshot.find_error("override/plugins.yaml") is None
    assert snapshot.errors["override/again/"].message == "the symlink points to one of its parent directories"


def test_directory_symlink_is_followed(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    (node_dir / "var/plugins").mkdir(parents=True)
    (node_dir / "var/plugins/ldap.yaml").write_bytes(b"a: 1\n")
    (node_dir / "etc/hiera/plugins").symlink_to("/var/plugins")
    assert read_node(open_nodes(tmp_path)).files["plugins/ldap.yaml"].target == "/var/plugins/ldap.yaml"


def test_symlinked_hiera_directory_is_followed_inside_the_tree(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    (node_dir / "etc/hiera").rename(node_dir / "etc/data")
    (node_dir / "etc/hiera").symlink_to("/etc/data")
    assert read_node(open_nodes(tmp_path)).files["astute.yaml"].target == "/etc/fuel/cluster/16/astute.yaml"


def test_file_with_two_paths_is_read_once(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    hiera = node_dir / "etc/hiera"
    (hiera / "globals.yaml").write_bytes(b"a: 1\n")
    (hiera / "alias.yaml").symlink_to("globals.yaml")
    (hiera / "zz.yaml").symlink_to("../astute.yaml")
    snapshot = read_node(open_nodes(tmp_path))
    assert sorted(snapshot.files) == ["astute.yaml", "globals.yaml"]
    assert (
        snapshot.errors["alias.yaml"].message
        == "the path resolves to the same file as globals.yaml (/etc/hiera/globals.yaml)"
    )
    assert "same file as astute.yaml" in snapshot.errors["zz.yaml"].message


def test_depth_entry_and_size_limits_are_enforced(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    directory = node_dir / "etc/hiera"
    for _ in range(40):
        directory /= "d"
        directory.mkdir()
        (directory / "x.yaml").write_bytes(b"a: 1\n")
    snapshot = read_node(open_nodes(tmp_path))
    assert len(snapshot.files) == 17
    assert [error.message for error in snapshot.errors.values()] == [
        "the directory is nested more than 16 directories deep"
    ]
    snapshot = read_node(DirectoryNodes(tmp_path, env=16, limits=ReadLimits(entries=5)))
    assert [error.message for error in snapshot.errors.values()] == ["the Hiera directory has more than 5 entries"]
    limited_nodes = DirectoryNodes(tmp_path, env=16, limits=ReadLimits(node_bytes=len(ASTUTE) + 5))
    assert sorted(read_node(limited_nodes).files) == ["astute.yaml", "d/x.yaml"]


def test_invalid_node_directories_are_node_errors(tmp_path: Path) -> None:
    create_node(tmp_path, "46")
    (tmp_path / "node-47").mkdir()
    (tmp_path / "node-48").mkdir()
    (tmp_path / "node-48/etc").write_text("a file")
    (tmp_path / "node-49").symlink_to("node-46")
    (tmp_path / "node-50").symlink_to("nowhere")
    nodes = open_nodes(tmp_path)
    outcomes = list(nodes.read([*nodes.list_ids(), "51", "../46", "", "a\0b", "46\n"]))
    assert isinstance(outcomes[0], NodeSnapshot)
    errors = [str(outcome) for outcome in outcomes[1:] if isinstance(outcome, NodeError)]
    assert len(errors) == len(outcomes) - 1
    for error, pattern in zip(
        errors,
        [
            "node 47: /etc/hiera does not exist",
            "node 48: /etc/hiera cannot be listed: Not a directory",
            "node 49: .*node-49 cannot be opened",
            "node 50: .*node-50 cannot be opened",
            "node 51: .*node-51 cannot be opened: No such file",
            r"node \.\./46: the node ID is not a valid",
            "node : the node ID is not a valid",
            r"node a\\x00b: the node ID is not a valid",
            r"node 46\\x0a: the node ID is not a valid",
        ],
        strict=True,
    ):
        assert re.match(pattern, error), error


def test_nodes_are_read_lazily(tmp_path: Path) -> None:
    for node_id in ("1", "2"):
        create_node(tmp_path, node_id)
    outcomes = open_nodes(tmp_path).read(["1", "2"])
    next(outcomes)
    (tmp_path / "node-2/etc/hiera/late.yaml").write_bytes(b"a: 1\n")
    second = next(outcomes)
    assert isinstance(second, NodeSnapshot)
    assert "late.yaml" in second.files


@pytest.mark.slow
def test_swapping_a_directory_for_a_symlink_during_a_read_cannot_escape_the_tree(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    outside = tmp_path / "outside"
    outside.mkdir()
    (outside / "x.yaml").write_bytes(b"secret: 1\n")
    hiera = node_dir / "etc/hiera"
    (hiera / "plugins").mkdir()
    (hiera / "plugins/x.yaml").write_bytes(b"a: 1\n")
    (hiera / "link").symlink_to("../../../outside")
    stop = threading.Event()

    def swap_directory_and_symlink() -> None:
        while not stop.is_set():
            (hiera / "plugins").rename(hiera / "kept")
            (hiera / "link").rename(hiera / "plugins")
            (hiera / "plugins").rename(hiera / "link")
            (hiera / "kept").rename(hiera / "plugins")

    worker = threading.Thread(target=swap_directory_and_symlink)
    worker.start()
    try:
        contents = {
            file.content
            for _ in range(200)
            for path, file in read_node(open_nodes(tmp_path)).files.items()
            if "x" in path
        }
    finally:
        stop.set()
        worker.join()
    assert contents <= {b"a: 1\n"}

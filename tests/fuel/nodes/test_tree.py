"""Resolving paths inside a node tree without escaping from it."""

import os
from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from configdb_sync.fuel.nodes.tree import ResolvedPath
from tests.fuel.nodes.trees import count_open_descriptors, create_node, open_tree


def test_symlinks_resolve_as_on_the_node(tmp_path: Path) -> None:
    for absolute in (False, True):
        node_dir = create_node(tmp_path / str(absolute), absolute=absolute)
        with open_tree(node_dir) as tree, tree.resolve("/etc/hiera/astute.yaml") as resolved:
            assert resolved.target == "/etc/fuel/cluster/16/astute.yaml"
            assert (resolved.name, resolved.is_file, resolved.is_symlink) == ("astute.yaml", True, True)


def test_flattened_symlinks_are_followed(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    for path, text in (
        ("etc/hiera/astute.yaml", "../astute.yaml"),
        ("etc/astute.yaml", "fuel/cluster/16/astute.yaml"),
    ):
        (node_dir / path).unlink()
        (node_dir / path).write_text(text)
    with open_tree(node_dir) as tree, tree.resolve("/etc/hiera/astute.yaml") as resolved:
        assert resolved.target == "/etc/fuel/cluster/16/astute.yaml"
    (node_dir / "etc/hiera/astute.yaml").write_text("/etc/astute.yaml")
    (node_dir / "etc/hiera/second.yaml").symlink_to("astute.yaml")
    with open_tree(node_dir) as tree:
        for name in ("astute", "second"):
            with tree.resolve(f"/etc/hiera/{name}.yaml") as resolved:
                assert resolved.target == "/etc/fuel/cluster/16/astute.yaml"


@pytest.mark.parametrize(
    "content",
    [
        b"../astute.yaml\n",
        b"../nothing.yaml",
        b"../fuel",
        b"../astute.yaml ",
        b"a: b",
        b"{}",
        b"\xff",
        b"",
        b"../../../../outside.yaml",
        b"x" * 5000,
    ],
)
def test_ordinary_file_is_not_mistaken_for_a_flattened_symlink(tmp_path: Path, content: bytes) -> None:
    node_dir = create_node(tmp_path)
    (tmp_path / "outside.yaml").write_bytes(b"secret: 1\n")
    (node_dir / "etc/hiera/{}").write_bytes(b"x: 1\n")
    (node_dir / "etc/hiera/a: b").write_bytes(b"x: 1\n")
    (node_dir / "etc/hiera/globals.yaml").write_bytes(content)
    with open_tree(node_dir) as tree, tree.resolve("/etc/hiera/globals.yaml") as resolved:
        assert resolved.target == "/etc/hiera/globals.yaml"


def test_symlinks_cannot_escape_the_tree(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    outside = tmp_path / "outside"
    outside.mkdir()
    (outside / "x.yaml").write_text("secret: 1\n")
    hiera = node_dir / "etc/hiera"
    (hiera / "up.yaml").symlink_to("../../../outside/x.yaml")
    (hiera / "full.yaml").symlink_to(outside / "x.yaml")
    (hiera / "directory").symlink_to("../../../outside")
    (hiera / "far").symlink_to("../" * 50 + "outside")
    with open_tree(node_dir) as tree:
        for path in ("up.yaml", "full.yaml", "directory/x.yaml", "far/x.yaml", "../../../outside/x.yaml"):
            try:
                with tree.resolve(f"/etc/hiera/{path}") as resolved:
                    assert resolved.file_stat is None
                    assert resolved.target.startswith("/")
            except FileNotFoundError:
                pass


def test_symlink_loops_raise_os_error(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    hiera = node_dir / "etc/hiera"
    (hiera / "a.yaml").symlink_to("b.yaml")
    (hiera / "b.yaml").symlink_to("a.yaml")
    (hiera / "text-a.yaml").write_text("text-b.yaml")
    (hiera / "text-b.yaml").write_text("text-a.yaml")
    (hiera / "self.yaml").write_text("self.yaml")
    descriptor_count = count_open_descriptors()
    with open_tree(node_dir) as tree:
        for name in ("a", "text-a", "self"):
            with pytest.raises(OSError, match="symbolic links"), tree.resolve(f"/etc/hiera/{name}.yaml"):
                pass
    assert count_open_descriptors() == descriptor_count


def test_path_may_resolve_to_a_directory_or_the_root(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    (node_dir / "etc/hiera/up").symlink_to("..")
    (node_dir / "etc/hiera/top").symlink_to("/")
    with open_tree(node_dir) as tree:
        for path, expected_entry in (
            ("/etc/hiera/up", "hiera"),
            ("/etc/hiera/top", "etc"),
            ("/../..", "etc"),
            ("/etc/hiera/./", "up"),
        ):
            with tree.open_directory(path) as directory:
                assert expected_entry in os.listdir(directory.descriptor)  # noqa: PTH208  # Path cannot list a descriptor


def test_open_directory_resolves_names_the_same_way_as_the_tree(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    hiera = node_dir / "etc/hiera"
    (hiera / "deep").mkdir()
    (hiera / "deep/plain.yaml").write_text("a: 1\n")
    (hiera / "deep/up.yaml").symlink_to("../globals.yaml")
    (hiera / "deep/flat.yaml").write_text("../globals.yaml")
    (hiera / "deep/flat-nowhere.yaml").write_text("../none.yaml")
    (hiera / "deep/dangling.yaml").symlink_to("none.yaml")
    (hiera / "deep/circle.yaml").symlink_to("circle.yaml")
    (hiera / "deep/directory").symlink_to("..")
    (hiera / "alias").symlink_to("deep")
    descriptor_count = count_open_descriptors()

    def resolve_or_get_errno(resolve: Callable[[str], AbstractContextManager[ResolvedPath]], name: str) -> object:
        """Return the comparable parts of a resolved path, or the errno if resolving fails."""
        try:
            with resolve(name) as resolved:
                return resolved.target, resolved.is_symlink, resolved.file_stat and resolved.file_stat.st_ino
        except OSError as error:
            return error.errno

    with open_tree(node_dir) as tree:
        for path in ("/etc/hiera/deep", "/etc/hiera/alias", "/etc/hiera/deep/directory/deep"):
            with tree.open_directory(path) as directory:
                for name in (*sorted(os.listdir(directory.descriptor)), "none", "."):  # noqa: PTH208
                    assert resolve_or_get_errno(directory.resolve, name) == resolve_or_get_errno(
                        tree.resolve, f"{path}/{name}"
                    ), name
        with pytest.raises(NotADirectoryError), tree.open_directory("/etc/hiera/deep/plain.yaml"):
            pass
        with pytest.raises(FileNotFoundError), tree.open_directory("/etc/hiera/none"):
            pass
    assert count_open_descriptors() == descriptor_count


def test_descriptors_are_closed_on_errors(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    descriptor_count = count_open_descriptors()
    with open_tree(node_dir) as tree:
        for path in ("/etc/hiera/astute.yaml", "/etc/none/x", "/etc/astute.yaml/x", "/etc/hiera"):
            try:
                with tree.resolve(path):
                    raise KeyError
            except KeyError, OSError:
                pass
    assert count_open_descriptors() == descriptor_count


PATH_COMPONENTS = st.lists(
    st.sampled_from(["..", ".", "", "etc", "hiera", "astute.yaml", "loop", "out", "abs", "outside"]),
    max_size=8,
)


@pytest.fixture(scope="module")
def node_with_symlinks(tmp_path_factory: pytest.TempPathFactory) -> Path:
    root = tmp_path_factory.mktemp("symlinks")
    node_dir = create_node(root)
    (root / "outside").mkdir()
    (node_dir / "etc/loop").symlink_to("../etc/hiera")
    (node_dir / "etc/hiera/out").symlink_to("../../../outside")
    (node_dir / "etc/hiera/abs").symlink_to("/etc/loop/../hiera")
    return node_dir


@pytest.mark.slow
@settings(max_examples=200)
@given(components=PATH_COMPONENTS)
def test_any_path_stays_inside_the_tree(node_with_symlinks: Path, components: list[str]) -> None:
    with open_tree(node_with_symlinks) as tree:
        try:
            with tree.resolve("/" + "/".join(components)) as resolved:
                file_stat = resolved.file_stat
        except OSError:
            return
    if file_stat is not None:
        entries = [node_with_symlinks, *node_with_symlinks.rglob("*")]
        assert any(os.path.samestat(file_stat, entry.lstat()) for entry in entries)

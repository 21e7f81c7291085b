"""Listing, writing and removing files in local node trees."""

import errno
import os
import shutil
import stat
import subprocess
import sys
import tempfile
import textwrap
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.basics.hiera.option_files import OPTION_PATHS
from configdb_sync.errors import FileChangedError, NodeError, NodeFileError, SettingsError
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.fuel.nodes.node_files import Nodes, NodeSnapshot, ReadLimits
from configdb_sync.fuel.nodes.tree_writing import MARKER_FILE, STALE_TEMP_FILE_SECONDS
from tests.fuel.nodes.trees import (
    ASTUTE,
    count_open_descriptors,
    create_node,
    open_nodes,
    read_node,
    read_node_file,
    snapshot_tree,
)
from tests.support.fixtures import make_writable, require_data

NEW_CONTENT = b"uid: '46'\ndeployment_id: 16\nmore: 1\n"


def test_directory_nodes_implement_the_nodes_protocol(tmp_path: Path) -> None:
    create_node(tmp_path)
    nodes: Nodes = DirectoryNodes(tmp_path / "x" / "..", env=16)
    assert nodes.location == f"directory:{tmp_path}"
    assert nodes.list_ids() == ["46"]


def test_each_service_is_found_once_its_file_exists(tmp_path: Path) -> None:
    """Nova's directory is a symlink, and Ceph's is empty at first."""
    create_node(tmp_path)
    root = tmp_path / "node-46"
    (root / "etc/ceph").mkdir()
    (root / "opt/nova").mkdir(parents=True)
    (root / "etc/nova").symlink_to("../opt/nova")
    installed_types = set()
    for option_type, path in OPTION_PATHS.items():
        file = root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
        installed_types.add(option_type)
        assert read_node(open_nodes(tmp_path)).option_types == installed_types


def test_node_ids_are_listed_in_natural_order(tmp_path: Path) -> None:
    for name in ("node-10", "node-2", "node-07", "node-x", "node-", "other", "Node-3"):
        (tmp_path / name).mkdir()
    (tmp_path / "node-5").write_text("a file")
    (tmp_path / "node-9").symlink_to("node-2")
    os.mkdir(os.fsencode(tmp_path) + b"/node-\xff")  # noqa: PTH102  # Path does not accept bytes
    nodes = open_nodes(tmp_path)
    assert nodes.list_ids() == ["2", "07", "9", "10", "\\xff", "x"]
    assert all(isinstance(outcome, NodeError) for outcome in nodes.read(["9", "\\xff"]))


@pytest.mark.parametrize("case", ["missing", "file", "empty", "one tree"])
def test_root_without_nodes_is_a_settings_error(tmp_path: Path, case: str) -> None:
    root = tmp_path / "place"
    if case == "file":
        root.write_text("x")
    elif case == "empty":
        root.mkdir()
    elif case == "one tree":
        (root / "etc/hiera").mkdir(parents=True)
    with pytest.raises(SettingsError) as caught:
        open_nodes(root).list_ids()
    assert str(root) in str(caught.value)
    assert "node-<id>/etc/hiera" in str(caught.value)


def test_deleted_root_is_an_error_for_each_node(tmp_path: Path) -> None:
    create_node(tmp_path / "trees")
    nodes = open_nodes(tmp_path / "trees")
    file = read_node_file(nodes, "astute.yaml")
    shutil.rmtree(tmp_path / "trees")
    assert isinstance(next(nodes.read(["46"])), NodeError)
    with pytest.raises(NodeError, match="cannot be opened"):
        nodes.write("46", "astute.yaml", NEW_CONTENT, file)


@pytest.mark.parametrize("link_style", ["links", "absolute links", "flattened links"])
def test_write_replaces_the_target_and_keeps_the_symlinks(tmp_path: Path, link_style: str) -> None:
    node_dir = create_node(tmp_path, absolute=link_style == "absolute links")
    if link_style == "flattened links":
        for path, text in (
            ("etc/hiera/astute.yaml", "../astute.yaml"),
            ("etc/astute.yaml", "fuel/cluster/16/astute.yaml"),
        ):
            (node_dir / path).unlink()
            (node_dir / path).write_text(text)
    target = node_dir / "etc/fuel/cluster/16/astute.yaml"
    target.chmod(0o600)
    before = snapshot_tree(tmp_path)
    descriptor_count = count_open_descriptors()
    nodes = open_nodes(tmp_path)
    written_file = nodes.write("46", "astute.yaml", NEW_CONTENT, read_node_file(nodes, "astute.yaml"))
    assert count_open_descriptors() == descriptor_count
    after = snapshot_tree(tmp_path)
    changed_paths = {path for path in before | after if before.get(path) != after.get(path)}
    assert changed_paths == {"node-46/etc/fuel/cluster/16/astute.yaml"}
    assert (target.read_bytes(), stat.S_IMODE(target.stat().st_mode)) == (NEW_CONTENT, 0o600)
    assert written_file == read_node_file(nodes, "astute.yaml")
    restored_file = nodes.write("46", "astute.yaml", ASTUTE, written_file)
    assert snapshot_tree(tmp_path) == before
    assert restored_file.content == ASTUTE


def test_file_changed_or_deleted_after_reading_is_not_overwritten(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    nodes = open_nodes(tmp_path)
    file = read_node_file(nodes, "astute.yaml")
    target = node_dir / "etc/fuel/cluster/16/astute.yaml"
    target.write_bytes(b"theirs: 1\n")
    with pytest.raises(FileChangedError, match=r"node 46, file astute\.yaml: the file was changed after it was read"):
        nodes.write("46", "astute.yaml", NEW_CONTENT, file)
    assert target.read_bytes() == b"theirs: 1\n"
    target.unlink()
    for call in (lambda: nodes.write("46", "astute.yaml", NEW_CONTENT, file), lambda: nodes.remove("46", file)):
        with pytest.raises(FileChangedError):
            call()
    shutil.rmtree(node_dir / "etc/fuel")
    with pytest.raises(FileChangedError):
        nodes.write("46", "astute.yaml", NEW_CONTENT, file)
    assert not (node_dir / "etc/fuel").exists()


def test_retargeted_symlink_counts_as_a_change(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    nodes = open_nodes(tmp_path)
    file = read_node_file(nodes, "astute.yaml")
    other_file = node_dir / "etc/fuel/cluster/16/other.yaml"
    other_file.write_bytes(ASTUTE)
    (node_dir / "etc/astute.yaml").unlink()
    (node_dir / "etc/astute.yaml").symlink_to("fuel/cluster/16/other.yaml")
    with pytest.raises(FileChangedError):
        nodes.write("46", "astute.yaml", NEW_CONTENT, file)
    assert other_file.read_bytes() == ASTUTE


def test_only_writable_paths_are_written(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    (node_dir / "etc/shadow").write_bytes(b"x: 1\n")
    (node_dir / "etc/hiera-more").mkdir()
    (node_dir / "etc/hiera-more/x.yaml").write_bytes(b"x: 1\n")
    hiera = node_dir / "etc/hiera"
    (hiera / "shadow.yaml").symlink_to("/etc/shadow")
    (hiera / "beside.yaml").symlink_to("../hiera-more/x.yaml")
    (hiera / "directory").symlink_to("../hiera-more")
    nodes = open_nodes(tmp_path)
    files = read_node(nodes).files
    before = snapshot_tree(tmp_path)
    for path in ("shadow.yaml", "beside.yaml"):
        with pytest.raises(
            NodeFileError, match=rf"node 46, file {path}: .*resolves to /etc/.*, which is not an allowed location"
        ):
            nodes.write("46", path, NEW_CONTENT, files[path])
    for path in ("directory/new.yaml", "directory/deep/new.yaml"):
        with pytest.raises(NodeFileError, match=r"resolves to /etc/hiera-more/.*, which is not an allowed location"):
            nodes.write("46", path, NEW_CONTENT, None)
    other_environment = DirectoryNodes(tmp_path, env=17)
    with pytest.raises(
        NodeFileError,
        match=r"'writable' setting allows /etc/hiera, /etc/astute\.yaml, /etc/fuel/cluster/17, /etc/<role>\.yaml",
    ):
        other_environment.write("46", "astute.yaml", NEW_CONTENT, files["astute.yaml"])
    with pytest.raises(NodeFileError, match="which is not an allowed location"):
        DirectoryNodes(tmp_path, env=None).write("46", "astute.yaml", NEW_CONTENT, files["astute.yaml"])
    assert snapshot_tree(tmp_path) == before
    DirectoryNodes(tmp_path, env=16, writable=["/etc/shadow"]).write(
        "46", "shadow.yaml", NEW_CONTENT, files["shadow.yaml"]
    )
    assert (node_dir / "etc/shadow").read_bytes() == NEW_CONTENT


@pytest.mark.parametrize(
    "path",
    [
        "",
        "x",
        "x.yml",
        "/x.yaml",
        "../x.yaml",
        "a/../x.yaml",
        "a//x.yaml",
        "./x.yaml",
        "a\nb.yaml",
        "a\0.yaml",
        "a\\b.yaml",
        "\udcff.yaml",
    ],
)
def test_invalid_path_is_not_written(tmp_path: Path, path: str) -> None:
    create_node(tmp_path)
    before = snapshot_tree(tmp_path)
    with pytest.raises(NodeFileError, match="not a valid path"):
        open_nodes(tmp_path).write("46", path, NEW_CONTENT, None)
    assert snapshot_tree(tmp_path) == before


def test_oversized_content_is_rejected(tmp_path: Path) -> None:
    create_node(tmp_path)
    with pytest.raises(NodeFileError, match="would be larger than 10 bytes"):
        DirectoryNodes(tmp_path, env=16, limits=ReadLimits(file_bytes=10)).write("46", "x.yaml", NEW_CONTENT, None)


def test_removing_created_files_also_removes_their_directories(tmp_path: Path) -> None:
    """A removed override must leave no trace on the node."""
    node_dir = create_node(tmp_path)
    (node_dir / "etc/hiera").chmod(0o750)
    before = snapshot_tree(tmp_path)
    nodes = open_nodes(tmp_path)
    first_file = nodes.write("46", "override/node/a.yaml", NEW_CONTENT, None)
    second_file = nodes.write("46", "override/b.yaml", NEW_CONTENT, None)
    assert first_file.target == "/etc/hiera/override/node/a.yaml"
    assert stat.S_IMODE((node_dir / "etc/hiera/override/node/a.yaml").stat().st_mode) == 0o640
    assert stat.S_IMODE((node_dir / "etc/hiera/override/node").stat().st_mode) == 0o750
    assert read_node_file(nodes, "override/node/a.yaml") == first_file
    nodes.remove("46", first_file)
    assert sorted(entry.name for entry in (node_dir / "etc/hiera/override").iterdir()) == [MARKER_FILE, "b.yaml"]
    nodes.remove("46", second_file)
    assert snapshot_tree(tmp_path) == before


def test_preexisting_and_nonempty_directories_are_kept(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    (node_dir / "etc/hiera/override").mkdir()
    nodes = open_nodes(tmp_path)
    file = nodes.write("46", "override/node/a.yaml", NEW_CONTENT, None)
    (node_dir / "etc/hiera/override/node/theirs.yaml").write_bytes(b"x: 1\n")
    nodes.remove("46", file)
    assert (node_dir / "etc/hiera/override/node/theirs.yaml").exists()
    second_file = nodes.write("46", "override/a.yaml", NEW_CONTENT, None)
    nodes.remove("46", second_file)
    assert (node_dir / "etc/hiera/override").is_dir()


def test_failed_create_leaves_no_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    create_node(tmp_path)
    before = snapshot_tree(tmp_path)

    def raise_disk_full(*_: object, **__: object) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(os, "link", raise_disk_full)
    with pytest.raises(NodeFileError, match=r"cannot be written: No space left on device \(free up space"):
        open_nodes(tmp_path).write("46", "override/node/a.yaml", NEW_CONTENT, None)
    assert snapshot_tree(tmp_path) == before


def test_create_never_replaces_an_existing_entry(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    hiera = node_dir / "etc/hiera"
    (hiera / "dangling.yaml").symlink_to("nothing.yaml")
    (hiera / "directory.yaml").mkdir()
    (hiera / "file").write_text("x")
    (hiera / "nowhere").symlink_to("/var/none")
    before = snapshot_tree(tmp_path)
    nodes = open_nodes(tmp_path)
    for path, error, text in (
        ("astute.yaml", FileChangedError, "was created by someone else"),
        ("dangling.yaml", NodeFileError, "is a symlink to /etc/hiera/nothing"),
        ("directory.yaml", FileChangedError, "was created by someone else"),
        ("file/x.yaml", NodeFileError, "is not a directory"),
        ("nowhere/x.yaml", NodeFileError, r"cannot be written|is not a directory"),
    ):
        with pytest.raises(error, match=text):
            nodes.write("46", path, NEW_CONTENT, None)
    assert snapshot_tree(tmp_path) == before


def test_only_one_concurrent_create_succeeds(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    nodes = open_nodes(tmp_path)
    for round_number in range(10):
        path = f"override/round{round_number}.yaml"
        outcomes: list[object] = []

        def try_to_create(content: bytes, path: str = path, outcomes: list[object] = outcomes) -> None:
            try:
                outcomes.append(nodes.write("46", path, content, None).content)
            except FileChangedError as error:
                outcomes.append(error)

        threads = [threading.Thread(target=try_to_create, args=(b"by: %d\n" % number,)) for number in range(6)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        (content,) = [outcome for outcome in outcomes if isinstance(outcome, bytes)]
        assert len(outcomes) == 6
        assert (node_dir / "etc/hiera" / path).read_bytes() == content


def test_symlinked_file_is_not_removed(tmp_path: Path) -> None:
    create_node(tmp_path)
    before = snapshot_tree(tmp_path)
    nodes = open_nodes(tmp_path)
    with pytest.raises(NodeFileError, match=r"was not removed, because .* through a symlink"):
        nodes.remove("46", read_node_file(nodes, "astute.yaml"))
    assert snapshot_tree(tmp_path) == before


def test_hard_linked_file_is_not_written(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    (tmp_path / "outside.yaml").write_bytes(ASTUTE)
    os.link(tmp_path / "outside.yaml", node_dir / "etc/hiera/globals.yaml")
    nodes = open_nodes(tmp_path)
    with pytest.raises(NodeFileError, match=r"has 2 hard links"):
        nodes.write("46", "globals.yaml", NEW_CONTENT, read_node_file(nodes, "globals.yaml"))
    assert (tmp_path / "outside.yaml").read_bytes() == ASTUTE


def test_write_removes_stale_temp_files(tmp_path: Path) -> None:
    node_dir = create_node(tmp_path)
    leftover = node_dir / "etc/fuel/cluster/16/.configdb-sync.0123456789abcdef.tmp"
    leftover.write_bytes(b"half")
    nodes = open_nodes(tmp_path)
    file = nodes.write("46", "astute.yaml", NEW_CONTENT, read_node_file(nodes, "astute.yaml"))
    assert leftover.exists()
    later_nodes = DirectoryNodes(tmp_path, env=16, clock=lambda: leftover.stat().st_mtime + STALE_TEMP_FILE_SECONDS + 1)
    later_nodes.write("46", "astute.yaml", ASTUTE, file)
    assert not leftover.exists()


def test_full_disk_fails_only_that_file_and_leaves_it_intact(small_disk: Path) -> None:
    """A failed write must leave neither a truncated file nor a temporary one."""
    create_node(small_disk, "46")
    create_node(small_disk.parent, "47")
    (small_disk.parent / "node-46").mkdir()
    nodes = open_nodes(small_disk)
    file = read_node_file(nodes, "astute.yaml")
    before = snapshot_tree(small_disk)
    for path, expected in (("astute.yaml", file), ("override/new.yaml", None)):
        with pytest.raises(
            NodeFileError, match=f"node 46, file {path}: cannot be written: No space left on device .free up space"
        ):
            nodes.write("46", path, b"#" * 100_000, expected)
        assert snapshot_tree(small_disk) == before
    other_nodes = open_nodes(small_disk.parent)
    other_nodes.write("47", "astute.yaml", NEW_CONTENT, read_node_file(other_nodes, "astute.yaml", "47"))


def test_read_only_file_system_error_has_a_hint(small_disk: Path) -> None:
    create_node(small_disk)
    nodes = open_nodes(small_disk)
    file = read_node_file(nodes, "astute.yaml")
    subprocess.run(["mount", "-o", "remount,ro", str(small_disk)], check=True)
    for path, expected in (("astute.yaml", file), ("override/new.yaml", None)):
        with pytest.raises(
            NodeFileError,
            match=f"node 46, file {path}: cannot be written: Read-only file system .*copy the node directories",
        ):
            nodes.write("46", path, NEW_CONTENT, expected)


@pytest.fixture
def public_directory() -> Iterator[Path]:
    """A directory that other users can access."""
    path = Path(tempfile.mkdtemp(prefix="configdb-sync-"))
    path.chmod(0o755)
    yield path
    shutil.rmtree(path)


def run_as_nobody(script: str, *arguments: str) -> str:
    """Run a Python script that calls ``drop_privileges()`` after its imports, and return its output."""
    preamble = """
        import os, sys
        def drop_privileges():
            os.setgroups([])
            os.setgid(65534)
            os.setuid(65534)
        """
    process = subprocess.run(
        [sys.executable, "-c", textwrap.dedent(preamble) + textwrap.dedent(script), *arguments],
        capture_output=True,
        text=True,
        check=False,
        env={**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, sys.path))},
    )
    assert process.returncode == 0, process.stderr
    return process.stdout


@pytest.mark.slow
@pytest.mark.needs("root")
def test_unprivileged_user_gets_a_permission_error_for_each_protected_file(public_directory: Path) -> None:
    node_dir = create_node(public_directory)
    (node_dir / "etc/hiera/locked.yaml").write_bytes(b"x: 1\n")
    (node_dir / "etc/hiera/locked.yaml").chmod(0o600)
    (node_dir / "etc/hiera/plugins").mkdir(mode=0o700)
    shared_dir = node_dir / "etc/hiera/override"
    shared_dir.mkdir()
    shared_dir.chmod(0o777)
    (shared_dir / "roots.yaml").write_bytes(b"x: 1\n")
    *denied_errors, owner_error, new_file_owner = run_as_nobody(
        """
        from pathlib import Path
        from configdb_sync.errors import ConfigDBSyncError
        from configdb_sync.fuel.nodes.directory import DirectoryNodes
        drop_privileges()
        nodes = DirectoryNodes(Path(sys.argv[1]), env=16)
        (snapshot,) = nodes.read(["46"])
        for error in snapshot.errors.values():
            print(error)
        for path in ("astute.yaml", "new.yaml", "override/roots.yaml"):
            try:
                nodes.write("46", path, b"x: 2\\n", snapshot.files.get(path))
            except ConfigDBSyncError as error:
                print(error)
        nodes.write("46", "override/mine.yaml", b"x: 2\\n", None)
        print(Path(sys.argv[1], "node-46/etc/hiera/override/mine.yaml").stat().st_uid)
        """,
        str(public_directory),
    ).splitlines()
    denied_paths = ("locked.yaml", "plugins/", "astute.yaml", "new.yaml")
    for line, path in zip(denied_errors, denied_paths, strict=True):
        assert line.startswith(f"node 46, file {path}: ")
        assert "Permission denied (run as root" in line
    assert owner_error.startswith("node 46, file override/roots.yaml: the file is owned by 0:0")
    assert new_file_owner == "65534"
    assert (shared_dir / "roots.yaml").read_bytes() == b"x: 1\n"
    assert sorted(entry.name for entry in shared_dir.iterdir()) == ["mine.yaml", "roots.yaml"]


@pytest.mark.needs("real-data")
@pytest.mark.parametrize(
    ("env", "node_count", "targets_by_path"),
    [
        (37, 4, {"astute.yaml": "/etc/astute.yaml"}),
        (13, 7, {"astute.yaml": "/etc/astute.yaml"}),
        (16, 3, {"astute.yaml": "/etc/fuel/cluster/16/astute.yaml"}),
        (
            7,
            3,
            {
                "cluster.yaml": "/etc/fuel/cluster/7/cluster.yaml",
                "node.yaml": "/etc/fuel/cluster/7/node.yaml",
            },
        ),
    ],
)
def test_real_trees_are_written_at_their_symlink_targets(
    tmp_path: Path, env: int, node_count: int, targets_by_path: dict[str, str]
) -> None:
    copy = tmp_path / "trees"
    shutil.copytree(require_data() / f"clusters/env-{env}", copy, symlinks=True)
    make_writable(copy)
    before = snapshot_tree(copy)
    nodes = DirectoryNodes(copy, env=env)
    assert len(nodes.list_ids()) == node_count
    for node_snapshot in nodes.read(nodes.list_ids()):
        assert isinstance(node_snapshot, NodeSnapshot)
        assert node_snapshot.errors == {}
        for path, target in targets_by_path.items():
            file = node_snapshot.files[path]
            assert file.target == target
            assert len(file.content) > 1000
            changed_file = nodes.write(node_snapshot.node_id, path, file.content + b"zz_added: 1\n", file)
            assert (copy / f"node-{node_snapshot.node_id}{target}").read_bytes() == changed_file.content
            nodes.write(node_snapshot.node_id, path, file.content, changed_file)
        new_file = nodes.write(node_snapshot.node_id, "override/node/x.yaml", b"a: 1\n", None)
        nodes.remove(node_snapshot.node_id, new_file)
    assert snapshot_tree(copy) == before

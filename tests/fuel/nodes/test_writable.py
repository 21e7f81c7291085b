"""The ``writable`` setting, for both local trees and MCollective."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.settings.loader import DEFAULT_WRITABLE, PARSERS
from configdb_sync.basics.settings.parsers import parse_setting
from configdb_sync.errors import FileChangedError, NodeFileError, SettingsError
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.fuel.nodes.mcollective import MCollectiveNodes
from configdb_sync.fuel.nodes.node_files import NodeFile, Nodes, NodeSnapshot
from configdb_sync.fuel.nodes.writable import parse_writable_setting
from tests.fuel.nodes.shell import ShellRpc
from tests.fuel.nodes.trees import ASTUTE, create_node, snapshot_tree

NEW_CONTENT = b"uid: '46'\ndeployment_id: 16\nmore: 1\n"
NodesFactory = Callable[..., Nodes]


@pytest.fixture
def node_dir(tmp_path: Path) -> Path:
    return create_node(tmp_path)


@pytest.fixture(params=["directory", "mcollective"])
def open_nodes(request: pytest.FixtureRequest, node_dir: Path) -> NodesFactory:
    def create(writable: Sequence[str] = DEFAULT_WRITABLE, env: int = 16, **options: Any) -> Nodes:
        if request.param == "directory":
            return DirectoryNodes(node_dir.parent, env=env, writable=writable)
        return MCollectiveNodes(ShellRpc(**options), env=env, root=str(node_dir), writable=writable)

    return create


def read_file(nodes: Nodes, path: str = "astute.yaml") -> NodeFile:
    (node_snapshot,) = nodes.read(["46"])
    assert isinstance(node_snapshot, NodeSnapshot), node_snapshot
    return node_snapshot.files[path]


def replace_with_symlink(path: Path, target: str) -> None:
    path.unlink(missing_ok=True)
    path.symlink_to(target)


@pytest.fixture
def role_file(node_dir: Path) -> Path:
    """The role file that /etc/astute.yaml points to after fuel-astute's connect_facts."""
    path = node_dir / "etc/primary-controller.yaml"
    path.write_bytes(ASTUTE)
    replace_with_symlink(node_dir / "etc/astute.yaml", "primary-controller.yaml")
    replace_with_symlink(node_dir / "etc/hiera/astute.yaml", "../astute.yaml")
    return path


def test_role_file_is_written_if_astute_yaml_links_to_it(open_nodes: NodesFactory, role_file: Path) -> None:
    nodes = open_nodes()
    written_file = nodes.write("46", "astute.yaml", NEW_CONTENT, read_file(nodes))
    assert role_file.read_bytes() == NEW_CONTENT
    assert written_file.target == "/etc/primary-controller.yaml"
    assert written_file == read_file(nodes)
    assert (role_file.parent / "astute.yaml").is_symlink()


def test_role_file_is_not_written_if_astute_yaml_links_elsewhere(
    open_nodes: NodesFactory, node_dir: Path, role_file: Path
) -> None:
    replace_with_symlink(node_dir / "etc/hiera/other.yaml", "../other-role.yaml")
    (node_dir / "etc/other-role.yaml").write_bytes(ASTUTE)
    nodes = open_nodes()
    file = read_file(nodes, "other.yaml")
    before = snapshot_tree(node_dir)
    with pytest.raises(
        NodeFileError, match=r"resolves to /etc/other-role\.yaml, .*'writable' setting allows /etc/hiera,"
    ):
        nodes.write("46", "other.yaml", NEW_CONTENT, file)
    assert snapshot_tree(node_dir) == before


def test_role_pattern_matches_only_a_plain_file_name(open_nodes: NodesFactory, node_dir: Path) -> None:
    (node_dir / "etc/deep").mkdir()
    for target in ("deep/role.yaml", "shadow", "role.yaml.bak"):
        (node_dir / "etc" / target).write_bytes(ASTUTE)
        replace_with_symlink(node_dir / "etc/astute.yaml", target)
        replace_with_symlink(node_dir / "etc/hiera/astute.yaml", "../astute.yaml")
        nodes = open_nodes()
        with pytest.raises(NodeFileError, match="'writable' setting allows"):
            nodes.write("46", "astute.yaml", NEW_CONTENT, read_file(nodes))
        assert (node_dir / "etc" / target).read_bytes() == ASTUTE


def test_astute_link_retargeted_after_reading_is_detected(
    open_nodes: NodesFactory, node_dir: Path, role_file: Path
) -> None:
    (node_dir / "etc/compute.yaml").write_bytes(ASTUTE)
    nodes = open_nodes()
    file = read_file(nodes)
    replace_with_symlink(node_dir / "etc/hiera/astute.yaml", "../primary-controller.yaml")
    replace_with_symlink(node_dir / "etc/astute.yaml", "compute.yaml")
    with pytest.raises((NodeFileError, FileChangedError)):
        nodes.write("46", "astute.yaml", NEW_CONTENT, file)
    assert role_file.read_bytes() == ASTUTE


def test_directory_of_another_environment_is_not_written(open_nodes: NodesFactory, node_dir: Path) -> None:
    other_directory = node_dir / "etc/fuel/cluster/17"
    other_directory.mkdir()
    (other_directory / "astute.yaml").write_bytes(ASTUTE)
    replace_with_symlink(node_dir / "etc/astute.yaml", "fuel/cluster/17/astute.yaml")
    replace_with_symlink(node_dir / "etc/hiera/astute.yaml", "../astute.yaml")
    nodes = open_nodes()
    file = read_file(nodes)
    with pytest.raises(
        NodeFileError, match=r"cluster/17/astute\.yaml.*'writable' setting allows .*/etc/fuel/cluster/16"
    ):
        nodes.write("46", "astute.yaml", NEW_CONTENT, file)
    assert open_nodes(env=17).write("46", "astute.yaml", NEW_CONTENT, file).content == NEW_CONTENT


def test_only_configured_paths_are_written(open_nodes: NodesFactory, node_dir: Path) -> None:
    (node_dir / "srv/directory").mkdir(parents=True)
    (node_dir / "srv/plugin.yaml").write_bytes(b"x: 1\n")
    replace_with_symlink(node_dir / "etc/hiera/plugin.yaml", "../../srv/plugin.yaml")
    replace_with_symlink(node_dir / "etc/hiera/directory", "../../srv/directory")
    with pytest.raises(NodeFileError, match="'writable' setting allows"):
        open_nodes().write("46", "directory/new.yaml", NEW_CONTENT, None)
    nodes = open_nodes(PARSERS["writable"](["/srv/"]))
    assert nodes.write("46", "plugin.yaml", NEW_CONTENT, read_file(nodes, "plugin.yaml")).content == NEW_CONTENT
    assert nodes.write("46", "directory/new.yaml", NEW_CONTENT, None).target == "/srv/directory/new.yaml"
    with pytest.raises(NodeFileError, match=r"'writable' setting allows /srv\)"):
        nodes.write("46", "astute.yaml", NEW_CONTENT, read_file(nodes))


@pytest.mark.parametrize(
    "entry",
    [
        *("", "/", "//", "etc/hiera", "./x", "/etc/../root", "/etc/./x", "/etc//x", "/etc\n/x", "~/x"),
        *(
            "/etc",
            "/etc/fuel",
            "/etc/fuel/cluster",
            "/etc/fuel/cluster/",
            "/etc/fuel/cluster/17",
            "/etc/fuel/cluster/1",
        ),
        *(
            "/etc/fuel/cluster/<role>.yaml",
            "/etc/<env>x",
            "/etc/<role>/x",
            "/etc/<x>",
            "/<role>/y.yaml",
            "/a/<role><role>",
        ),
    ],
)
def test_overly_broad_or_malformed_entry_is_rejected(entry: str) -> None:
    with pytest.raises(SettingsError, match="writable"):
        parse_setting("a test", "writable", ["/etc/hiera", entry], PARSERS["writable"])


def test_environment_entries_are_dropped_without_an_environment() -> None:
    writable_paths = parse_writable_setting(DEFAULT_WRITABLE, None)
    assert writable_paths.paths == ("/etc/hiera", "/etc/astute.yaml")
    assert parse_writable_setting(DEFAULT_WRITABLE, env=16).paths == (*writable_paths.paths, "/etc/fuel/cluster/16")


@given(st.text(alphabet="/.abc<>\n\0é0", max_size=20), st.integers(1, 99))
def test_patterns_do_not_match_outside_their_directory(suffix: str, env: int) -> None:
    writable_paths = parse_writable_setting(DEFAULT_WRITABLE, env=env)
    if writable_paths.allows_via_astute_link(f"/etc/{suffix}.yaml"):
        assert suffix
        assert not set(suffix) & set("/\0\n")
    assert not writable_paths.allows(f"/etc/fuel/cluster/{env}0/{suffix}")
    assert not writable_paths.allows(f"/etc/hiera{suffix}") or not suffix or suffix.startswith("/")

"""Two synced nodes."""

from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.support.command_line import CommandLine
from tests.support.nailgun import Nailgun, create_nailgun
from tests.support.trees import create_node_trees


@pytest.fixture
def nodes_dir(tmp_path: Path) -> Path:
    return create_node_trees(tmp_path / "trees", "1", "2")


@pytest.fixture
def synced_cli(cli: CommandLine, nodes_dir: Path) -> CommandLine:
    """The command line, with an environment that is in sync."""
    assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    cli.requests.clear()
    return cli


def create_matching_nailgun() -> Nailgun:
    """Return a Nailgun that has the nodes of ``nodes_dir``, with the roles in their files."""
    return create_nailgun("9.0.1", 5, dict.fromkeys((1, 2), ("compute", "ceph-osd")))


def edit_node_file(nodes_dir: Path, node: str = "1") -> Path:
    """Change a node's file as an administrator would, and return its path."""
    path = nodes_dir / f"node-{node}/etc/hiera/globals.yaml"
    path.write_text(path.read_text().replace("use_syslog: true", "use_syslog: false"))
    return path

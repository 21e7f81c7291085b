"""The installed command removes the Hiera backend from nodes, using only the files in the package."""

import os
import shutil
from pathlib import Path

import pytest

from tests.fuel.plugin.jail import Jail
from tests.hiera_backend.fuel_node import create_fuel_nodes, find_changed_paths, find_secret_files
from tests.hiera_backend.servers import serve_configdb
from tests.support.command_line import snapshot_contents
from tests.support.tools import require_tool

REMOVE = "configdb-sync admin hiera-backend remove --env 5 --from /trees"


@pytest.mark.needs("node-ruby")
def test_packaged_command_removes_the_backend(master: Jail, tmp_path: Path) -> None:
    ruby = Path(os.path.realpath(require_tool("ruby")))
    if ruby.parent != Path("/usr/bin"):
        pytest.skip("ruby is not installed here, but unpacked")
    (master.root / "usr/bin/ruby").unlink(missing_ok=True)
    root = master.root / "trees/node-1"
    with serve_configdb(tmp_path / "configdb.sqlite") as server:
        server.populate()
        with create_fuel_nodes(server, root) as (node,):
            original_files = snapshot_contents(root)
            assert node.run_and_get_status("on").startswith("ok:")
    process = master.run(REMOVE)
    assert process.returncode == 2, process
    assert "ruby is not installed" in process.stderr
    shutil.copy(ruby, master.root / "usr/bin/ruby")
    process = master.run(REMOVE)
    assert process.returncode == 0, process.stdout + process.stderr
    assert process.stdout.startswith("node 1: removed /etc/hiera.yaml, ")
    assert find_changed_paths(root, original_files) == []
    assert find_secret_files(root) == []
    (master.root / "usr/bin/ruby").unlink()

"""Whole deployments with the installed plugin, on simulated nodes."""

from pathlib import Path
from urllib.parse import urlsplit

from tests.fuel.plugin.jail import Jail
from tests.fuel.plugin.tasks import run_stage
from tests.support.nailgun import Nailgun
from tests.support.simulator.tree import Tree, load_tree

ENVIRONMENT = 5
FILE = f"etc/fuel/cluster/{ENVIRONMENT}/astute.yaml"


def load_trees(directory: Path) -> dict[str, Tree]:
    return {path.name.removeprefix("node-"): Tree(load_tree(path)) for path in sorted(directory.iterdir())}


def build_metadata(nailgun: Nailgun) -> dict[str, str]:
    """Return the plugin metadata that points the plugin to this Nailgun's port."""
    return {"nailgun_port": str(urlsplit(nailgun.url).port)}


def deploy(master: Jail, env: int = ENVIRONMENT) -> str:
    """Run the three stages and return their output."""
    output = ""
    for stage in ("pre", "main", "post"):
        process = run_stage(master, stage, env)
        assert process.returncode == 0, process.stdout + process.stderr
        assert process.stdout.splitlines()[-1].startswith("ok:"), process.stdout
        assert "3 nodes" in process.stdout
        output += process.stdout + process.stderr
    return output


def set_raw_override(master: Jail, env: int, node_id: str, data_source: str) -> None:
    """Set a raw override on a node with the installed command."""
    options = f"--env {env} --level nodes={node_id} --data-source {data_source} --key debug"
    process = master.run(
        f"configdb-sync config override {options} --value overridden --type str --change-type --new-key"
    )
    assert process.returncode == 0, process.stdout + process.stderr


def assert_override_is_written(
    master: Jail, trees: dict[str, Tree], env: int = ENVIRONMENT, data_source: str = "astute"
) -> None:
    """Set an override on the second node, run the main stage, and assert that only that node changes."""
    node_id = sorted(trees)[1]
    set_raw_override(master, env, node_id, data_source)
    process = run_stage(master, "main", env)
    assert process.returncode == 0, process.stdout + process.stderr
    assert "1 file written" in process.stdout
    assert {name for name, tree in trees.items() if tree.is_modified} == {node_id}

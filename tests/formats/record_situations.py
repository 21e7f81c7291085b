"""Have a release's own code write the situations in ``situations/VERSION``. See ``frozen`` for their layout.

This is not part of the test suite. It uses the ``fuel`` fixture of the release that it records, so copy it next to that
fixture in a checkout of the release, and run it there::

    SITUATIONS=/path/to/tests/formats/situations python -m pytest tests/core/deploy/record_situations.py
"""

import getpass
import json
import os
import shutil
import socket
import sys
from importlib import import_module
from pathlib import Path

import pytest
import yaml

from configdb_sync.api import RolloutListener
from tests.formats.frozen import NODES_PLACEHOLDER, dump_database, hash_files, thaw

VERSION = yaml.safe_load(Path("metadata.yaml").read_text())["version"]
SITUATIONS = Path(os.environ["SITUATIONS"])
OPTION = "nova.conf:DEFAULT/instance_build_timeout"
RECORDERS = {}


def recorded_by(*versions):
    """Register a situation for these releases, or for all."""

    def register(function):
        if not versions or VERSION in versions:
            RECORDERS[function.__name__.replace("_", "-")] = function
        return function

    return register


def write_raw(fuel, value, *options):
    arguments = ("--key", "nova", "--type", "json", "--value-file", "-", *options)
    result = fuel.cloud.cli("config", "override", *arguments, stdin=json.dumps(value))
    assert result.code == 0, result.err


def fail_on_node_2(fuel):
    fuel.engine.failing.add(("2", "logging"))
    assert fuel.env.deploy(batch=1).deployed_ids == ("1",)


def interrupt_on_node_2(fuel, **options):
    class Interrupter(RolloutListener):
        def on_progress(self, transaction):
            if "2" in fuel.engine.starts[-1][0].partition("&")[0]:
                raise KeyboardInterrupt

    fuel.engine.actions["globals"] = lambda node_id: (
        fuel.run_task("globals", node_id),
        setattr(fuel.engine, "hold_at", "logging" if node_id == "2" else None),
    )
    with pytest.raises(KeyboardInterrupt):
        fuel.env.deploy(batch=1, listener=Interrupter(), **options)


def deploy_port(fuel):
    fuel.env.overrides.set("nova.port", 4, all_nodes=True)
    fuel.deploy()


@recorded_by()
def failed_rollout(fuel):
    deploy_port(fuel)
    fuel.env.overrides.set("nova.port", 999, all_nodes=True)
    fail_on_node_2(fuel)


@recorded_by()
def unfinished_rollout(fuel):
    deploy_port(fuel)
    fuel.env.overrides.set("nova.port", 999, all_nodes=True)
    interrupt_on_node_2(fuel)


@recorded_by("0.1.3", "0.1.4")
def failed_rule_in_raw_block(fuel):
    write_raw(fuel, {"db_password": "old", "port": 4})
    fuel.deploy()
    fuel.env.overrides.set("nova.port", 999, all_nodes=True)
    fail_on_node_2(fuel)


@recorded_by("0.1.4")
def failed_raw_block(fuel):
    deploy_port(fuel)
    fuel.env.overrides.unset("nova.port", all_nodes=True)
    write_raw(fuel, {"db_password": "old", "port": 999})
    fail_on_node_2(fuel)


@recorded_by("0.1.4")
def failed_removal(fuel):
    deploy_port(fuel)
    fuel.env.overrides.unset("nova.port", all_nodes=True)
    fail_on_node_2(fuel)


@recorded_by("0.1.2", "0.1.4")
def failed_option(fuel):
    """The value passes on node 2, and is rolled back on node 3. Release 0.1.2 held only such failures."""
    fuel.env.overrides.set(OPTION, 600, role="compute")
    fuel.deploy()
    fuel.get_node(3).bad_values = {999: "nova-compute"}
    fuel.env.overrides.set(OPTION, 999, role="compute")
    assert fuel.env.deploy().rolled_back_ids == ("3",)


@recorded_by("0.1.2")
def retried_option(fuel):
    """The second try leaves the history action ``retry``."""
    failed_option(fuel)
    assert fuel.env.deploy(retry=True).rolled_back_ids == ("3",)


@recorded_by("0.1.5")
def half_converted_hold(fuel):
    """A change of another key stores the failed rollout of 0.1.4 in the new format, without converting its hold."""
    source, cloud = SITUATIONS / "0.1.4/failed-rule-in-raw-block", fuel.cloud
    cloud.close()
    shutil.copytree(source / "nodes", cloud.root, dirs_exist_ok=True)
    frozen = cloud.root.with_name("frozen")
    shutil.copytree(source / "state", frozen)
    for path in frozen.glob("*.sql"):
        path.write_text(path.read_text().replace(NODES_PLACEHOLDER, str(cloud.root)))
    shutil.rmtree(cloud.command_line.state)
    thaw(frozen, cloud.command_line.state)
    fuel.env.overrides.set("workers", 2, node=1)


@recorded_by("0.1.0", "0.1.1")
def quick_rollout(fuel):
    """``deploy --quick`` has finished on node 2, and is interrupted on node 3."""

    class Interrupter(RolloutListener):
        def on_progress(self, transaction):
            raise KeyboardInterrupt

    fuel.env.overrides.set("workers", 9, role="compute")
    fuel.deploy(quick=True, node=2)
    fuel.engine.hold_at = "top-role-compute"
    with pytest.raises(KeyboardInterrupt):
        fuel.env.deploy(quick=True, node=3, listener=Interrupter())


@recorded_by("0.1.4")
def interrupted_rendering(fuel):
    """Node 1's new block is in ConfigDB, but its ledger lists the block only as pending."""
    fuel.env.overrides.set("nova.port", 4, all_nodes=True)
    fuel.cloud.sync()

    def hit(name):
        if name == "render-written":
            raise KeyboardInterrupt

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(import_module("configdb_sync.basics.common.failpoints"), "hit", hit)
        with pytest.raises(KeyboardInterrupt):
            fuel.env.overrides.set("nova.port", 5, all_nodes=True)


@recorded_by("0.1.5")
def raw_partial_block(fuel):
    write_raw(fuel, {"port": 4}, "--node", 2)
    fuel.deploy()


@recorded_by("0.1.5")
def raw_stale_copy(fuel):
    write_raw(fuel, {"db_password": "old", "port": 4}, "--node", 2)
    fuel.deploy()
    for node_id in (1, 2, 3):
        fuel.cloud.rewrite(node_id, nova={"db_password": "new", "port": 1})
    fuel.cloud.sync()


@recorded_by("0.1.5")
def raw_blocks_rule(fuel):
    fuel.env.overrides.set("nova.db_password", "rotated", all_nodes=True)
    write_raw(fuel, {"db_password": "old", "port": 4}, "--node", 2)
    fuel.cloud.sync()


@recorded_by("0.1.5")
def raw_held(fuel):
    write_raw(fuel, {"db_password": "old", "port": 4})
    fuel.deploy()
    write_raw(fuel, {"db_password": "old", "port": 999})
    fail_on_node_2(fuel)


@recorded_by("0.1.5")
def raw_above_nodes(fuel):
    write_raw(fuel, {"db_password": "old", "port": 4})
    fuel.deploy()


@recorded_by("0.1.5")
def rule_drops_keys(fuel):
    fuel.env.overrides.set("nova", {"port": 4}, all_nodes=True)
    fuel.deploy()


@recorded_by("0.1.5")
def open_problems(fuel):
    """Problems and findings that 0.1.5 told apart by their wording. The nodes and the tenant are then repaired."""
    cloud = fuel.cloud
    import_module("tests.core.deploy.test_finding_hints").erase_override(fuel, requires=["logging"])
    cloud.put_overrides(None, "globals", {"new_key": 1})
    fuel.engine.failing.add(("1", "logging"))
    cloud.cli("deploy", "--yes", "--node", 1)

    intact = shutil.copytree(cloud.root, cloud.root.with_name("intact"), symlinks=True)
    assert cloud.cli("tenant", "create", "blue").code == 0
    assert cloud.cli("tenant", "move", "admin", "blue", "--env", cloud.environment_id, "-r", "globals").code == 0
    assert cloud.cli("tenant", "delete", "blue").code == 0
    # Fuel 10's base files: those of node 3 belong to another node, and one of node 4's is invalid.
    cloud.add_node(4)
    for node_id in (3, 4):
        cloud.write(node_id, "cluster", cloud.read(node_id) | {"uid": "7"})
        cloud.write(node_id, "node", {"uid": "7"})
        cloud.path(node_id).unlink()
    cloud.path(4, "node").write_text("uid: [")
    fuel.nailgun.nodes.append(fuel.nailgun.nodes[-1] | {"id": 4})
    cloud.cli("sync")
    cloud.write(1, "plugins/new", {"a": 1})
    cloud.edit(1, "astute", "workers: 2", "workers: 3")
    cloud.cli("watch")

    assert cloud.cli("tenant", "recover", "blue").code == 0
    fuel.nailgun.nodes.pop()
    shutil.rmtree(cloud.root)
    intact.rename(cloud.root)


@pytest.fixture(autouse=True)
def hide_this_machine(monkeypatch):
    monkeypatch.setattr(socket, "gethostname", lambda: "fuel.example.com")
    monkeypatch.setattr(getpass, "getuser", lambda: "operator")
    monkeypatch.setattr(sys, "argv", ["configdb-sync"])


def freeze_state(state, target, nodes):
    target.mkdir(parents=True)
    for path in sorted(state.glob("*.sqlite")):
        (target / f"{path.stem}.sql").write_text(dump_database(path).replace(str(nodes), NODES_PLACEHOLDER))
    shutil.copyfile(state / "mask.key", target / "mask.key")


@pytest.mark.parametrize("name", RECORDERS)
def test_record(fuel, name, tmp_path):
    RECORDERS[name](fuel)
    cloud, target = fuel.cloud, SITUATIONS / VERSION / name
    freeze_state(cloud.command_line.state, target / "state", cloud.root)
    for directory in (*cloud.root.glob("*/etc/hiera"), *cloud.root.glob("*/fuel-originals")):
        shutil.copytree(directory, target / "nodes" / directory.relative_to(cloud.root))

    before = hash_files(cloud.root)
    fuel.env.sync()
    after = hash_files(cloud.root)
    changed = sorted({path for path, _ in before.items() ^ after.items()})
    next_sync = {path: yaml.safe_load((cloud.root / path).read_text()) if path in after else None for path in changed}
    (target / "next-sync.json").write_text(json.dumps(next_sync, indent=1) + "\n")

    if name in {"quick-rollout", "open-problems"}:
        cloud.close()
        state = cloud.command_line.state = thaw(target / "state", tmp_path / "thawed")
        key_file = tmp_path / "test.key"
        assert cloud.command_line("admin", "encryption", "create-key", key_file, with_state=False).code == 0
        assert cloud.command_line("admin", "encryption", "convert", "--key-file", key_file).code == 0
        freeze_state(state, target / "encrypted", cloud.root)
        shutil.copyfile(key_file, target / "encrypted/test.key")

"""The installed plugin with all its peers, run as Astute runs it.

The broker and Keystone are real. The nodes are simulated, except in one long test. Nailgun is a double behind the
master's certificate. ConfigDB is embedded, or served from the bundled runtime behind keystonemiddleware.
"""

import contextlib
import re
import shutil
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.fuel.plugin.conftest import Bus, NailgunServer, connect_to_broker
from tests.fuel.plugin.deployments import (
    ENVIRONMENT,
    FILE,
    assert_override_is_written,
    build_metadata,
    deploy,
    load_trees,
    set_raw_override,
)
from tests.fuel.plugin.jail import Jail
from tests.fuel.plugin.tasks import enable_plugin, run_stage, write_settings
from tests.lab import laboratory
from tests.peers import keystone as peer
from tests.support.deployment_data import (
    RECORDINGS,
    read_recording,
    write_client_config,
    write_master_config,
    write_yaml,
)
from tests.support.fixtures import copy_nodes, require_data
from tests.support.keystone import PASSWORD, USER
from tests.support.nailgun import Nailgun, load_nailgun
from tests.support.simulator.tree import Tree
from tests.support.trees import create_node_trees

LISTENS = re.compile(r"ConfigDB listens on (http://\S+)\n")


def set_up_client_login(master: Jail, nailgun: Nailgun, other_settings: str = "") -> None:
    """Give the ``fuel`` client its login. The settings file only says where this test's Keystone is."""
    write_master_config(master.root, "127.0.0.1")
    write_client_config(master.root, USER, PASSWORD)
    write_settings(master, f"login: {{auth_url: '{nailgun.url}/keystone/v3'}}\n{other_settings}\n")


def test_deployment_works_with_the_embedded_configdb(
    master: Jail, bus: Bus, nailgun_server: NailgunServer, tmp_path: Path
) -> None:
    trees = load_trees(create_node_trees(tmp_path / "t", "1", "2", "3"))
    nailgun = create_small_nailgun(ENVIRONMENT).set_all_statuses("deploying")
    with bus(trees), nailgun_server(nailgun):
        set_up_client_login(master, nailgun, "page_url: https://10.20.0.2:8083")
        enable_plugin(master, FILE, ENVIRONMENT, None, build_metadata(nailgun))
        assert "CANARY" not in deploy(master)
        assert len(nailgun.links) == 1
        assert_override_is_written(master, trees)
        process = master.run(f"configdb-sync doctor --env {ENVIRONMENT}")
        for name in ("Keystone", "Nailgun", "broker", "nodes"):
            assert f"ok    {name}" in process.stdout
        assert f"/{FILE} (configdb-sync)" in " ".join(process.stdout.split())
        assert "CANARY" not in process.stdout + process.stderr
        # uninstall.sh runs this, also without systemd.
        master.run("configdb-sync admin status-page --disable")
        assert nailgun.links == []


def test_recorded_fuel_10_deployment_succeeds_without_changing_any_node(master: Jail, bus: Bus, tmp_path: Path) -> None:
    """The master and the nodes have exactly the files that Fuel 10 wrote. Node 9 is in no environment."""
    data_file = master.root / "etc/fuel/cluster/1" / RECORDINGS["newton"]
    data_file.parent.mkdir(parents=True)
    data_file.write_text(read_recording("newton"))
    trees = load_trees(copy_nodes("recorded/newton", tmp_path / "nodes")) | {"9": Tree({})}
    with bus(trees):
        assert "note: node 9: skipped" in deploy(master, 1)
        assert not any(tree.is_modified for tree in trees.values())
        assert_override_is_written(master, trees, 1, "globals")


@pytest.mark.sample("9.2")
@pytest.mark.parametrize("release", ["9.0.1", "9.2"])
def test_recorded_fuel_9_data_deploys_with_a_login(
    master: Jail, bus: Bus, nailgun_server: NailgunServer, tmp_path: Path, release: str
) -> None:
    """The master's file is as recorded, except that its addresses and login point to this test's servers."""
    directory = copy_nodes("recorded/fuel-9.2", tmp_path / "nodes")
    trees = load_trees(directory)
    nailgun = create_small_nailgun(1).set_all_statuses("deploying")
    for node, node_id in zip(nailgun.nodes, trees, strict=True):
        facts = yaml.safe_load((directory / f"node-{node_id}/etc/astute.yaml").read_text())
        node.update(id=int(node_id), fqdn=facts["fqdn"])
    with bus(trees), nailgun_server(nailgun):
        data = yaml.safe_load(read_recording(release)) | {"master_ip": "127.0.0.1"}
        section = data["configdb-sync"]
        set_up_client_login(master, nailgun)
        section["metadata"].update(build_metadata(nailgun))
        write_yaml(master.root / "etc/fuel/cluster/1" / RECORDINGS[release], data)
        deploy(master, 1)
        assert_override_is_written(master, trees, 1, "globals")


@dataclass(frozen=True)
class Cloud:
    """A master that serves ConfigDB, registered in its own Keystone region."""

    master: Jail
    keystone: peer.Keystone
    region: str
    url: str

    def build_login(self) -> dict[str, str]:
        """Return the plugin's login settings, without the password."""
        return {"configdb": "catalog", "auth_url": self.keystone.url, "username": self.region, "region": self.region}

    def write_password(self, password: str) -> None:
        """Store the password in the settings file on the master."""
        directory = self.master.root / "etc/configdb-sync"
        directory.mkdir(mode=0o700, exist_ok=True)
        (directory / "settings.yaml").touch(mode=0o600)
        (directory / "settings.yaml").write_text(f"login: {{password: {password}}}\n")


@contextlib.contextmanager
def serve_configdb(master: Jail, keystone: peer.Keystone, region: str) -> Iterator[Cloud]:
    """Run ConfigDB in the plugin's runtime behind keystonemiddleware, and register it, with a user for the task."""
    keystone.request("POST", "/regions", {"region": {"id": region}})
    (master.root / "etc/configdb-sync").mkdir(mode=0o700, exist_ok=True)
    write_master_config(master.root)
    # No domain is configured anywhere: on a master, the service and the commands must find it themselves.
    no_domain = {"user_domain_id": "", "project_domain_id": ""}
    password = keystone.create_master_login()["OS_PASSWORD"]
    keystone.write_settings(master.root / "etc/configdb-sync/service.yaml", password=password, **no_domain)
    settings_option = "--settings /etc/configdb-sync/service.yaml"
    service = master.start(f"exec configdb-sync serve configdb --listen 127.0.0.1:0 --auth keystone {settings_option}")
    try:
        assert service.stdout is not None
        match = LISTENS.fullmatch(service.stdout.readline())
        assert match, service.communicate(timeout=60)
        command = f"configdb-sync admin keystone register --url {match[1]} --region {region} --interface public"
        user = f"--user {region} --password-file -"
        for is_repeat in (False, True):
            process = master.run(f"{command} {settings_option} {user}", stdin="CANARY-task\n")
            assert process.returncode == 0, process.stderr
            assert process.stdout.endswith("Nothing was changed.\n") is is_repeat, process.stdout
        yield Cloud(master, keystone, region, match[1])
    finally:
        service.terminate()
        service.communicate(timeout=60)


def test_deployment_finds_configdb_in_the_keystone_catalog_and_logs_in(
    master: Jail, bus: Bus, nailgun_server: NailgunServer, keystone: peer.Keystone, tmp_path: Path
) -> None:
    """All three stages with authentication. The user is set in the Fuel UI, and the password on the master."""
    trees = load_trees(create_node_trees(tmp_path / "t", "1", "2", "3"))
    nailgun = create_small_nailgun(ENVIRONMENT).set_all_statuses("deploying")
    nailgun.validate_token = keystone.is_valid
    with serve_configdb(master, keystone, "whole") as cloud, bus(trees), nailgun_server(nailgun):
        enable_plugin(master, FILE, ENVIRONMENT, None, build_metadata(nailgun), **cloud.build_login())
        process = run_stage(master, "main", ENVIRONMENT)
        assert process.returncode == 2
        assert "missing username and password" in process.stdout.splitlines()[-1]
        cloud.write_password("CANARY-wrong")
        process = run_stage(master, "main", ENVIRONMENT)
        assert process.returncode == 6
        assert "refused the login of user whole in domain 'fuel'" in process.stdout.splitlines()[-1]
        assert not any(tree.is_modified for tree in trees.values())
        cloud.write_password("CANARY-task")
        assert "CANARY" not in process.stdout + process.stderr + deploy(master)
        assert_override_is_written(master, trees)
        tokens_by_path = {path: token for path, token in nailgun.requests if not path.endswith("/version")}
        assert tokens_by_path
        assert all(tokens_by_path.values())


@dataclass(frozen=True)
class Recording:
    """A recorded environment: its nodes, its Nailgun and its deployment data on the master."""

    env: int
    directory: Path
    nailgun: Nailgun
    path: str
    settings: Path

    def enable_plugin(self, cloud: Cloud) -> None:
        """Write the deployment data, with the plugin enabled."""
        base = yaml.safe_load(self.settings.read_text())
        enable_plugin(cloud.master, self.path, self.env, base, build_metadata(self.nailgun), **cloud.build_login())


def load_recording(environment: Callable[[int], Path], env_id: int, release: str) -> Recording:
    """Return a real environment with the Nailgun responses and master data that were recorded for ``release``."""
    data_dir = require_data() / "nailgun" / release
    file_name = "astute-master.yaml" if release == "9.0.1" else "cluster.yaml"
    path = (
        f"etc/fuel/cluster/{env_id}/astute.yaml"
        if release == "9.0.1"
        else f"var/lib/fuel/configs/{env_id}/cluster.yaml"
    )
    return Recording(
        env_id, environment(env_id), load_nailgun(release).set_all_statuses("deploying"), path, data_dir / file_name
    )


@pytest.mark.parametrize(("env_id", "release"), [(16, "9.0.1"), pytest.param(7, "newton", marks=pytest.mark.long)])
def test_real_environment_deploys_with_keystone_nailgun_and_configdb(
    master: Jail,
    bus: Bus,
    nailgun_server: NailgunServer,
    keystone: peer.Keystone,
    environment: Callable[[int], Path],
    env_id: int,
    release: str,
) -> None:
    """With recorded data, and one Keystone token for both Nailgun and ConfigDB."""
    recording = load_recording(environment, env_id, release)
    recording.nailgun.validate_token = keystone.is_valid
    trees = load_trees(recording.directory)
    with serve_configdb(master, keystone, f"whole-{env_id}") as cloud, bus(trees), nailgun_server(recording.nailgun):
        recording.enable_plugin(cloud)
        cloud.write_password("CANARY-task")
        assert "CANARY" not in deploy(master, env_id)
        assert not any(tree.is_modified for tree in trees.values())
        assert_override_is_written(master, trees, env_id, "astute" if env_id == 16 else "node")


@pytest.mark.long
@pytest.mark.needs("mcollective")
def test_override_is_written_to_and_removed_from_real_mcollective_nodes(
    master: Jail, nailgun_server: NailgunServer, keystone: peer.Keystone, environment: Callable[[int], Path]
) -> None:
    """Only Nailgun is simulated, and it replays recorded responses."""
    reason = laboratory.find_missing_prerequisite()
    if reason is not None:
        pytest.skip(reason)
    recording = load_recording(environment, 16, "9.0.1")
    recording.nailgun.validate_token = keystone.is_valid
    node_ids = sorted(path.name.removeprefix("node-") for path in recording.directory.iterdir())
    with (
        laboratory.run_laboratory(node_ids) as lab,
        serve_configdb(master, keystone, "whole-real") as cloud,
        nailgun_server(recording.nailgun),
    ):
        for node in lab.nodes.values():
            shutil.copytree(
                recording.directory / f"node-{node.node_id}/etc", node.etc, symlinks=True, dirs_exist_ok=True
            )
        connect_to_broker(master, lab)
        recording.enable_plugin(cloud)
        cloud.write_password("CANARY-task")
        original_files = read_astute_files(lab)
        deploy(master, recording.env)
        assert read_astute_files(lab) == original_files
        node_id = node_ids[0]
        set_raw_override(master, recording.env, node_id, "astute")
        assert "1 file written" in run_stage(master, "main", recording.env).stdout
        assert yaml.safe_load(read_astute_files(lab)[node_id])["debug"] == "overridden"
        options = f"--env {recording.env} --level nodes={node_id} --data-source astute --key debug"
        assert master.run(f"configdb-sync config rm-override {options}").returncode == 0
        assert "1 file written" in run_stage(master, "main", recording.env).stdout
        assert read_astute_files(lab) == original_files


def read_astute_files(lab: laboratory.Laboratory) -> dict[str, bytes]:
    return {name: (node.fuel / "cluster/16/astute.yaml").read_bytes() for name, node in lab.nodes.items()}

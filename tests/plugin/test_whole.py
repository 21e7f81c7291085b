"""U1, U3, U4, U5, U8, U10, U12, F2, F4, F5: the installed plugin among all its peers, by the very command of Astute.

The peers: nodes on a real broker (simulated ones; long, real ones), Nailgun by TLS with the master's own certificate, a
real Keystone, ConfigDB in the plugin or as its own service behind keystonemiddleware, out of the bundled runtime.
"""

from __future__ import annotations

import contextlib
import re
import shutil
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import yaml

from tests.lab import laboratory
from tests.nailgun.conftest import create_small_nailgun
from tests.peers import keystone as peer
from tests.plugin.calling import astute, enable
from tests.plugin.conftest import Bus, Nailguns, meet
from tests.plugin.jail import Jail
from tests.support.deployment_data import RECORDINGS, read_recording, write_master_config, write_yaml
from tests.support.fixtures import copy_nodes, require_data
from tests.support.keystone import PASSWORD, PROJECT, USER
from tests.support.nailgun import Nailgun, load_nailgun
from tests.support.simulator.tree import Tree, load_tree
from tests.support.trees import create_node_trees

ENVIRONMENT = 5
FILE = f"etc/fuel/cluster/{ENVIRONMENT}/astute.yaml"
LISTENS = re.compile(r"ConfigDB listens on (http://\S+)\n")


def trees_of(directory: Path) -> dict[str, Tree]:
    return {path.name.removeprefix("node-"): Tree(load_tree(path)) for path in sorted(directory.iterdir())}


def constants(nailgun: Nailgun) -> dict[str, str]:
    return {"nailgun_port": str(urlsplit(nailgun.url).port)}


def deploy(master: Jail, env: int = ENVIRONMENT) -> str:
    """Run the three tasks; return what they printed."""
    printed = ""
    for stage in ("pre", "main", "post"):
        done = astute(master, stage, env)
        assert done.returncode == 0, done.stdout + done.stderr
        assert done.stdout.splitlines()[-1].startswith("ok:"), done.stdout
        assert "3 nodes" in done.stdout
        printed += done.stdout + done.stderr
    return printed


def override(master: Jail, env: int, node: str, data_source: str) -> None:
    """Override a key of a node, with the command of the plugin."""
    place = f"--env {env} --level nodes={node} --data-source {data_source} --key debug"
    done = master.run(f"configdb-sync config override {place} --value overridden --type str --change-type --new-key")
    assert done.returncode == 0, done.stdout + done.stderr


def override_reaches_its_node(
    master: Jail, trees: dict[str, Tree], env: int = ENVIRONMENT, data_source: str = "astute"
) -> None:
    chosen = sorted(trees)[1]
    override(master, env, chosen, data_source)
    done = astute(master, "main", env)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "1 file written" in done.stdout
    assert {name for name, tree in trees.items() if tree.is_modified} == {chosen}


def test_the_plugins_own_configdb(master: Jail, bus: Bus, nailguns: Nailguns, tmp_path: Path) -> None:
    trees = trees_of(create_node_trees(tmp_path / "t", "1", "2", "3"))
    nailgun = create_small_nailgun(ENVIRONMENT).set_all_statuses("deploying")
    with bus(trees), nailguns(nailgun):
        login = {"auth_url": f"{nailgun.url}/keystone/v3", "username": USER, "password": PASSWORD, "project": PROJECT}
        page = {"page_url": "https://10.20.0.2:8083"}
        enable(master, FILE, ENVIRONMENT, None, constants(nailgun), configdb="embedded", **login, **page)
        assert "CANARY" not in deploy(master)
        assert len(nailgun.links) == 1
        override_reaches_its_node(master, trees)
        done = master.run(f"configdb-sync doctor --env {ENVIRONMENT}")
        for name in ("Keystone", "Nailgun", "broker", "nodes"):
            assert f"ok    {name}" in done.stdout
        assert f"/{FILE} (configdb-sync)" in done.stdout
        assert "CANARY" not in done.stdout + done.stderr
        # As the removal of the plugin does.
        assert master.run(f"configdb-sync admin dashboard-link --remove --env {ENVIRONMENT}").returncode == 0
        assert nailgun.links == []


def test_a_recorded_deployment_passes_unchanged(master: Jail, bus: Bus, tmp_path: Path) -> None:
    """F6: the master's file and the nodes' files are what newton wrote, byte for byte. Node 9 is a spare one."""
    data_file = master.root / "etc/fuel/cluster/1" / RECORDINGS["newton"]
    data_file.parent.mkdir(parents=True)
    data_file.write_text(read_recording("newton"))
    trees = trees_of(copy_nodes("recorded/newton", tmp_path / "nodes")) | {"9": Tree({})}
    with bus(trees):
        assert "note: node 9: skipped" in deploy(master, 1)
        assert not any(tree.is_modified for tree in trees.values())
        override_reaches_its_node(master, trees, 1, "globals")


@pytest.mark.parametrize("release", ["9.0.1", "9.2"])
def test_recorded_fuel_9_data_deploys_with_a_login(
    master: Jail, bus: Bus, nailguns: Nailguns, tmp_path: Path, release: str
) -> None:
    """F6: only the addresses and the login in the master's file are changed, to those of this test's peers."""
    directory = copy_nodes("recorded/fuel-9.2", tmp_path / "nodes")
    trees = trees_of(directory)
    nailgun = create_small_nailgun(1).set_all_statuses("deploying")
    for node, node_id in zip(nailgun.nodes, trees, strict=True):
        facts = yaml.safe_load((directory / f"node-{node_id}/etc/astute.yaml").read_text())
        node.update(id=int(node_id), fqdn=facts["fqdn"])
    with bus(trees), nailguns(nailgun):
        data = yaml.safe_load(read_recording(release)) | {"master_ip": "127.0.0.1"}
        section = data["configdb-sync"]
        section.update(auth_url=f"{nailgun.url}/keystone/v3", username=USER, password=PASSWORD, project=PROJECT)
        section["metadata"].update(constants(nailgun))
        write_yaml(master.root / "etc/fuel/cluster/1" / RECORDINGS[release], data)
        deploy(master, 1)
        override_reaches_its_node(master, trees, 1, "globals")


@dataclass(frozen=True)
class Cloud:
    """A master with ConfigDB as a service of the plugin, registered with Keystone in a region of its own."""

    master: Jail
    keystone: peer.Keystone
    region: str
    url: str

    def login(self) -> dict[str, str]:
        """The plugin's settings for it; the password isn't among them."""
        return {"auth_url": self.keystone.url, "username": self.region, "region": self.region}

    def password(self, text: str) -> None:
        """Put the password into the file on the master alone."""
        directory = self.master.root / "etc/configdb-sync"
        directory.mkdir(mode=0o700, exist_ok=True)
        (directory / "settings.yaml").touch(mode=0o600)
        (directory / "settings.yaml").write_text(f"login: {{password: {text}}}\n")


@contextlib.contextmanager
def cloud(master: Jail, keystone: peer.Keystone, region: str) -> Iterator[Cloud]:
    """Run ConfigDB in the plugin's runtime behind keystonemiddleware, and register it, with a user for the task."""
    keystone.request("POST", "/regions", {"region": {"id": region}})
    (master.root / "etc/configdb-sync").mkdir(mode=0o700, exist_ok=True)
    write_master_config(master.root)
    # No domain is configured anywhere: on a master, the service and the commands must find it themselves (F6).
    no_domain = {"user_domain_id": "", "project_domain_id": ""}
    password = keystone.create_master_login()["OS_PASSWORD"]
    keystone.write_settings(master.root / "etc/configdb-sync/service.yaml", password=password, **no_domain)
    told = "--settings /etc/configdb-sync/service.yaml"
    service = master.start(f"exec configdb-sync serve configdb --listen 127.0.0.1:0 --auth keystone {told}")
    try:
        assert service.stdout is not None
        found = LISTENS.fullmatch(service.stdout.readline())
        assert found, service.communicate(timeout=60)
        command = f"configdb-sync admin keystone register --url {found[1]} --region {region} --interface public {told}"
        user = f"--user {region} --password-file -"
        for again in (False, True):
            done = master.run(f"{command} {user}", stdin="CANARY-task\n")
            assert done.returncode == 0, done.stderr
            assert done.stdout.endswith("Nothing was changed.\n") is again, done.stdout
        yield Cloud(master, keystone, region, found[1])
    finally:
        service.terminate()
        service.communicate(timeout=60)


def test_a_configdb_that_keystones_catalog_tells_of(
    master: Jail, bus: Bus, nailguns: Nailguns, keystone: peer.Keystone, tmp_path: Path
) -> None:
    """F2: the package as it is built, in an empty root, with every peer asking who it is, through all three stages.

    The user is in the environment's settings, the password in a file on the master alone.
    """
    trees = trees_of(create_node_trees(tmp_path / "t", "1", "2", "3"))
    nailgun = create_small_nailgun(ENVIRONMENT).set_all_statuses("deploying")
    nailgun.validate_token = keystone.is_valid
    with cloud(master, keystone, "whole") as own, bus(trees), nailguns(nailgun):
        enable(master, FILE, ENVIRONMENT, None, constants(nailgun), **own.login())
        done = astute(master, "main", ENVIRONMENT)
        assert done.returncode == 2
        assert "missing password" in done.stdout.splitlines()[-1]
        own.password("CANARY-wrong")
        done = astute(master, "main", ENVIRONMENT)
        assert done.returncode == 6
        assert "refused the login of user whole in domain 'fuel'" in done.stdout.splitlines()[-1]
        assert not any(tree.is_modified for tree in trees.values())
        own.password("CANARY-task")
        assert "CANARY" not in done.stdout + done.stderr + deploy(master)
        override_reaches_its_node(master, trees)
        asked = {path: token for path, token in nailgun.requests if not path.endswith("/version")}
        assert asked
        assert all(asked.values())


@dataclass(frozen=True)
class Real:
    """A real environment of the data: its trees, its Nailgun, its file on the master."""

    env: int
    directory: Path
    nailgun: Nailgun
    path: str
    settings: Path

    def enable(self, own: Cloud) -> None:
        """Write the environment's file, with the plugin switched on."""
        base = yaml.safe_load(self.settings.read_text())
        enable(own.master, self.path, self.env, base, constants(self.nailgun), **own.login())


def real(environment: Callable[[int], Path], number: int, release: str) -> Real:
    data = require_data() / "nailgun" / release
    name = "astute-master.yaml" if release == "9.0.1" else "cluster.yaml"
    path = (
        f"etc/fuel/cluster/{number}/astute.yaml"
        if release == "9.0.1"
        else f"var/lib/fuel/configs/{number}/cluster.yaml"
    )
    return Real(number, environment(number), load_nailgun(release).set_all_statuses("deploying"), path, data / name)


@pytest.mark.parametrize(("number", "release"), [(16, "9.0.1"), pytest.param(7, "newton", marks=pytest.mark.long)])
def test_real_environments_with_all_peers(
    master: Jail,
    bus: Bus,
    nailguns: Nailguns,
    keystone: peer.Keystone,
    environment: Callable[[int], Path],
    number: int,
    release: str,
) -> None:
    """F4: Nailgun's and the nodes' own data; Keystone's token is taken by both Nailgun and ConfigDB."""
    found = real(environment, number, release)
    found.nailgun.validate_token = keystone.is_valid
    trees = trees_of(found.directory)
    with cloud(master, keystone, f"whole-{number}") as own, bus(trees), nailguns(found.nailgun):
        found.enable(own)
        own.password("CANARY-task")
        assert "CANARY" not in deploy(master, number)
        assert not any(tree.is_modified for tree in trees.values())
        override_reaches_its_node(master, trees, number, "astute" if number == 16 else "node")


@pytest.mark.long
@pytest.mark.needs("mcollective")
def test_real_nodes(
    master: Jail, nailguns: Nailguns, keystone: peer.Keystone, environment: Callable[[int], Path]
) -> None:
    """U8, U10: nothing is simulated but Nailgun, whose answers are real."""
    why = laboratory.find_missing_prerequisite()
    if why is not None:
        pytest.skip(why)
    found = real(environment, 16, "9.0.1")
    found.nailgun.validate_token = keystone.is_valid
    identities = sorted(path.name.removeprefix("node-") for path in found.directory.iterdir())
    with (
        laboratory.run_laboratory(identities) as lab,
        cloud(master, keystone, "whole-real") as own,
        nailguns(found.nailgun),
    ):
        for node in lab.nodes.values():
            shutil.copytree(found.directory / f"node-{node.node_id}/etc", node.etc, symlinks=True, dirs_exist_ok=True)
        meet(master, lab)
        found.enable(own)
        own.password("CANARY-task")
        before = settings_of(lab)
        deploy(master, found.env)
        assert settings_of(lab) == before
        chosen = identities[0]
        override(master, found.env, chosen, "astute")
        assert "1 file written" in astute(master, "main", found.env).stdout
        assert yaml.safe_load(settings_of(lab)[chosen])["debug"] == "overridden"
        place = f"--env {found.env} --level nodes={chosen} --data-source astute --key debug"
        assert master.run(f"configdb-sync config rm-override {place}").returncode == 0
        assert "1 file written" in astute(master, "main", found.env).stdout
        assert settings_of(lab) == before


def settings_of(lab: laboratory.Laboratory) -> dict[str, bytes]:
    return {name: (node.fuel / "cluster/16/astute.yaml").read_bytes() for name, node in lab.nodes.items()}

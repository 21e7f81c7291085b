"""The backend on nodes whose files were written by Fuel itself."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from configdb_sync.basics.hiera import hierarchy
from tests.hiera_backend import fake_keystone
from tests.hiera_backend.backend import SCRIPTS_DIR, run_ruby, write_settings
from tests.hiera_backend.fuel_node import SITE_RUBY, FuelNode, find_changed_paths, find_secret_files
from tests.hiera_backend.node_ruby import build_node_environ
from tests.hiera_backend.real_nodes import iter_real_nodes, resolve_paths
from tests.hiera_backend.servers import Server
from tests.support import fixtures
from tests.support.command_line import CommandLine, create_command_line, snapshot_contents
from tests.support.deployment_data import read_recording

NODES = ("newton/node-1", "newton/node-2", "newton/node-3", "fuel-9.2/node-5", "fuel-9.2/node-7", "fuel-9.2/node-8")


@pytest.fixture
def cli(needs_node_ruby: None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CommandLine:
    """The command line, set up to run the Ruby version and locale of a Fuel node."""
    monkeypatch.setenv("PATH", build_node_environ()["PATH"])
    monkeypatch.setenv("LC_ALL", "C")
    return create_command_line(tmp_path / "state", monkeypatch)


@pytest.fixture
def node(request: pytest.FixtureRequest, server: Server, cli: CommandLine, tmp_path: Path) -> Iterator[FuelNode]:
    """A copy of a recorded node, uploaded to ConfigDB, with the plugin's section as Nailgun generated it."""
    root = tmp_path / request.param
    release = root.parent.name.removeprefix("fuel-")
    shutil.copytree(fixtures.require_data() / "recorded" / request.param, root, symlinks=True)
    fixtures.make_writable(root)
    fixtures.restore_links(root)
    # Fuel's `hiera` task creates this link; the recordings lack it.
    (root / "etc/puppet").mkdir(exist_ok=True)
    (root / "etc/puppet/hiera.yaml").symlink_to("/etc/hiera.yaml")
    master_data = yaml.load(read_recording(release), yaml.CSafeLoader)
    with fake_keystone.run_fake_keystone() as keystone:
        keystone.endpoint = server.url
        section = master_data["configdb-sync"] | {"configdb": "catalog", "region": "RegionOne", "hiera_backend": True}
        section |= {"hiera_username": "reader", "hiera_password": fake_keystone.PASSWORD, "project": "services"}
        section["metadata"]["keystone_port"] = keystone.url.rpartition(":")[2]
        # The last duplicate of a key wins, so appending keeps the recorded text as it is.
        with (root / "etc/hiera" / ("cluster.yaml" if release == "newton" else "astute.yaml")).open("a") as file:
            yaml.safe_dump(
                {"configdb-sync": section, "plugins": master_data["plugins"], "master_ip": "127.0.0.1"}, file
            )
        result = cli("sync", "--env", 1, "--from", root.parent, "--configdb", server.url)
        assert result.code == 0, result.out + result.err
        yield FuelNode(root, server, keystone, environment=1)


@pytest.mark.sample("newton/node-1", "fuel-9.2/node-5")
@pytest.mark.parametrize("node", NODES, indirect=True)
def test_installed_backend_returns_overrides_and_removal_restores_the_node(node: FuelNode, tmp_path: Path) -> None:
    (real_node,) = iter_real_nodes(1, node.root.parent)
    original_files, original_hiera_yaml = snapshot_contents(node.root), node.hiera_yaml
    path = f"/environments/1/nodes/{real_node.uid}/resources/globals/overrides"
    node.server.send("PUT", path, {"debug": "überschrieben"}).raise_for_status()
    node.server.is_authorized = node.keystone.has_valid_token

    assert node.run_and_get_status("on").startswith("ok: Hiera uses ConfigDB")
    assert node.hiera_yaml == original_hiera_yaml.replace("- yaml\n", "- configdb # configdb-sync: - yaml\n")
    node_hierarchy = hierarchy.parse(original_hiera_yaml.encode())
    assert hierarchy.parse(node.hiera_yaml.encode()) == node_hierarchy
    assert node_hierarchy.notes == ()
    levels = resolve_paths(node_hierarchy, real_node.facts)
    assert levels[levels.index("globals") + 1 :] in (["astute"], ["node", "cluster"])

    settings_file = write_settings(tmp_path, **yaml.safe_load(node.settings.read_text()))
    query = {
        "settings": str(settings_file),
        "levels": levels,
        "datadir": str(real_node.datadir),
        "keys": real_node.keys,
    }
    differences = run_ruby(SCRIPTS_DIR / "hiera1.rb", query, "-I", str(node.root / SITE_RUBY), **build_node_environ())
    assert differences == {"debug": "überschrieben"}

    assert node.run_and_get_status("off").startswith("ok:")
    assert find_changed_paths(node.root, original_files) == []


@pytest.mark.parametrize("node", ["newton/node-1", "fuel-9.2/node-7"], indirect=True)
def test_removal_restores_the_node_even_if_fuel_rewrote_hiera_yaml(node: FuelNode, cli: CommandLine) -> None:
    original_files, original_hiera_yaml = snapshot_contents(node.root), node.hiera_yaml
    for fuel_rewrites_the_file in (False, True):
        assert node.run_and_get_status("on").startswith("ok:")
        assert "etc/configdb-sync/hiera.yaml" in find_secret_files(node.root)
        if fuel_rewrites_the_file:
            (node.root / "etc/hiera.yaml").write_text(original_hiera_yaml)
        result = cli("admin", "hiera-backend", "remove", "--env", 1, "--from", node.root.parent)
        assert result.code == 0, result.out + result.err
        assert find_changed_paths(node.root, original_files) == []

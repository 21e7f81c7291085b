"""The plugin's tasks install the backend on a node and remove it completely."""

import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.basics.hiera.documents import HieraReader
from tests.fuel.plugin import jail as jails
from tests.hiera_backend.backend import ROOT, TIMEOUT_SECONDS, require_programs, write_private_file
from tests.hiera_backend.fake_keystone import PASSWORD
from tests.hiera_backend.fuel_node import FUEL_HIERA_YAML, SCRIPT, FuelNode
from tests.support.command_line import snapshot_contents

TASKS = {task["id"]: task for task in yaml.safe_load((ROOT / "deployment_tasks.yaml").read_text())}


def test_on_installs_the_backend_and_off_restores_the_original_files(node: FuelNode) -> None:
    original_files = snapshot_contents(node.root)
    assert node.run_and_get_status("on") == "ok: Hiera uses ConfigDB; cached 2 data sources"
    assert node.hiera_yaml == FUEL_HIERA_YAML.replace("  - yaml\n", "  - configdb # configdb-sync: - yaml\n")
    assert (node.root / "etc/hiera.yaml").stat().st_mode & 0o777 == 0o640
    assert (node.root / "etc/puppet/hiera.yaml").is_symlink()
    assert node.settings.stat().st_mode & 0o777 == 0o600
    assert node.settings.parent.stat().st_mode & 0o777 == 0o700
    settings = yaml.safe_load(node.settings.read_text())
    assert (settings["environment"], settings["levels"], settings["url"]) == (5, "nodes=1", node.server.url)
    assert settings["login"]["username"] == "reader"
    assert {"override/configuration/default_route", "nodes", "deleted_nodes"} < set(settings["files"])
    assert "CANARY-uploader" not in node.settings.read_text()
    library = list(node.root.rglob("*.rb"))
    assert {path.name for path in library} > {"configdb_backend.rb", "configdb_hiera.rb", "node_data.rb"}
    assert "hiera_yaml.rb" not in {path.name for path in library}
    installed_state = snapshot_without_cache(node.root)
    assert node.run_and_get_status("on").startswith("ok:")
    assert snapshot_without_cache(node.root) == installed_state
    assert node.run_and_get_status("off") == "ok: Hiera reads this node's files"
    final_files = snapshot_contents(node.root)
    # Only empty directories may remain.
    assert {path: entry for path, entry in final_files.items() if path in original_files} == original_files
    assert [path for path in final_files if path not in original_files and not (node.root / path).is_dir()] == []
    assert node.run_and_get_status("off").startswith("ok:")


def snapshot_without_cache(root: Path) -> dict[str, tuple[object, ...]]:
    return {path: entry for path, entry in snapshot_contents(root).items() if not path.startswith("var/cache/")}


def test_backend_is_added_again_after_fuel_rewrites_hiera_yaml(node: FuelNode) -> None:
    node.run("on")
    (node.root / "etc/hiera.yaml").write_text(FUEL_HIERA_YAML)
    node.run("on")
    assert "configdb" in node.hiera_yaml


def test_newer_puppet_keeps_the_yaml_backend(node: FuelNode) -> None:
    node.puppet = "4.10.1"
    assert node.run_and_get_status("on").startswith("ok:")
    assert HieraReader().read(node.hiera_yaml.encode()).values[":backends"] == ["configdb", "yaml"]
    node.run("off")
    assert node.hiera_yaml == FUEL_HIERA_YAML


def test_node_keeps_using_its_files_if_configdb_is_unavailable(node: FuelNode) -> None:
    node.server.is_unavailable = True
    assert node.run_and_get_status("on").startswith("warning: ConfigDB returned HTTP 503")
    assert node.hiera_yaml == FUEL_HIERA_YAML
    node.server.is_unavailable = False
    node.run("on")
    node.server.is_unavailable = True
    assert node.run_and_get_status("on").startswith("warning:")
    assert node.hiera_yaml == FUEL_HIERA_YAML


def test_rejected_login_is_a_warning_without_the_password(node: FuelNode) -> None:
    node.configure(hiera_password="CANARY-wrong")
    assert node.run_and_get_status("on").startswith(
        "warning: Keystone rejected the credentials of user reader (domain fuel) "
    )


@pytest.mark.parametrize(
    ("host", "configured_domain", "expected_domain"),
    [(None, "", "fuel"), ("127.0.0.1", "", "fuel"), ("localhost", "", "Default"), (None, "büro", "büro")],
)
def test_the_domain_defaults_to_fuel_on_the_master(
    node: FuelNode, host: str | None, configured_domain: str, expected_domain: str
) -> None:
    """The master's address is 127.0.0.1 in this test, so ``localhost`` counts as another host."""
    port = node.keystone.url.rpartition(":")[2]
    node.keystone.domain = expected_domain
    metadata = {"keystone_port": port, "default_domain": "ignored"}
    node.configure(auth_url=f"http://{host}:{port}/v3" if host else "", domain=configured_domain, metadata=metadata)
    assert node.run_and_get_status("on").startswith("ok:")


def test_plugin_counts_as_enabled_only_if_it_is_in_the_plugins_list(node: FuelNode) -> None:
    """``metadata.enabled`` is ignored."""
    path = node.root / "etc/astute.yaml"
    path.write_text(yaml.safe_dump(yaml.safe_load(path.read_text()) | {"plugins": [{"name": "ldap"}]}))
    original_files = snapshot_contents(node.root)
    assert "not listed in plugins" in node.run_and_get_status("on")
    assert snapshot_contents(node.root) == original_files
    node.configure(metadata={"enabled": False})
    assert node.run_and_get_status("on").startswith("ok:")


def test_off_task_needs_neither_the_plugin_nor_ruby_if_the_backend_is_not_installed() -> None:
    command = "cd {cwd} && {cmd}".format(**TASKS["configdb_hiera_off"]["parameters"])
    result = subprocess.run(["/bin/bash", "-c", command], env={"PATH": "/nowhere"}, capture_output=True, check=False)
    assert (result.returncode, result.stderr) == (0, b"")


def test_failed_installation_leaves_a_link_to_the_script_for_later_removal(node: FuelNode) -> None:
    node.configure(ca_file="/nowhere.pem")
    node.run_and_get_status("on")
    assert node.settings.with_name("hiera_backend").resolve() == SCRIPT


def test_nodes_never_get_the_login_that_uploads(node: FuelNode) -> None:
    node.configure(hiera_username="", hiera_password="", password=PASSWORD)
    assert "no username for the nodes" in node.run_and_get_status("on")
    assert not node.settings.exists()


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"configdb": "embedded"}, "embedded ConfigDB"),
        ({"configdb_url": ""}, "configdb_url is required"),
        ({"hiera_password": ""}, "no password for the nodes"),
        ({"hiera_username": "", "username": ""}, "no username for the nodes"),
        ({"configdb_url": "CANARY"}, "url must look like https://host:port/path"),
        ({"ca_file": "/nowhere.pem"}, "cannot read ca_file /nowhere.pem"),
    ],
)
def test_unusable_settings_leave_the_node_on_its_files(node: FuelNode, changes: dict[str, str], reason: str) -> None:
    node.configure(**changes)
    line = node.run_and_get_status("on")
    assert line.startswith("warning: ")
    assert reason in line
    assert node.hiera_yaml == FUEL_HIERA_YAML


def test_operator_settings_are_used_and_kept(node: FuelNode, tmp_path: Path) -> None:
    node.server.is_authorized = None
    node.configure(configdb="embedded")
    operator_settings = {"environment": 5, "levels": "nodes=1", "url": node.server.url, "auth": "none"}
    node.settings.parent.mkdir(mode=0o700)
    write_private_file(node.settings, yaml.safe_dump(operator_settings))
    assert node.run_and_get_status("on") == "ok: Hiera uses ConfigDB; cached 2 data sources"
    assert yaml.safe_load(node.settings.read_text()) == operator_settings
    node.run("off")
    assert node.settings.exists()
    node.settings.chmod(0o640)
    assert "accessible to other users" in node.run_and_get_status("on")


def test_data_sources_setting_is_applied(node: FuelNode) -> None:
    entries = ["site=site/%{fqdn}", {"name": "other", "path": "o/%{x}"}, "-override/plugins", "plain"]
    node.configure(metadata={"data_sources": entries})
    node.run("on")
    settings = yaml.safe_load(node.settings.read_text())
    assert settings["data_sources"] == {"site": "site/%{fqdn}", "other": "o/%{x}"}
    assert settings["files"][-1] == "override/plugins"


def test_configdb_is_found_in_the_catalog_with_fuel_10_files(node: FuelNode) -> None:
    astute_data = yaml.safe_load((node.root / "etc/fuel/cluster/5/astute.yaml").read_text())
    astute_data["configdb-sync"] |= {"configdb": "catalog", "configdb_url": "", "region": "RegionOne"}
    cluster = {name: value for name, value in astute_data.items() if name != "uid"}
    (node.root / "etc/hiera/astute.yaml").unlink()
    (node.root / "etc/hiera/cluster.yaml").write_text(yaml.safe_dump(cluster))
    assert "expected astute.yaml" in node.run_and_get_status("on")
    (node.root / "etc/hiera/node.yaml").write_text("uid: '1'\n")
    assert node.run_and_get_status("on").startswith("ok:")
    settings = yaml.safe_load(node.settings.read_text())
    assert "url" not in settings
    assert settings["fallback_url"] == "https://127.0.0.1:8443/api/v1/config"


def test_version_5_or_missing_hiera_yaml_fails_the_task(node: FuelNode) -> None:
    (node.root / "etc/hiera.yaml").write_text("version: 5\n")
    assert "version 5" in node.run_and_get_status("on", code=1)
    (node.root / "etc/hiera.yaml").unlink()
    assert "no hiera.yaml" in node.run_and_get_status("on", code=1)
    assert node.run_and_get_status("off").startswith("ok:")


@pytest.mark.slow
@pytest.mark.parametrize("arguments", [[], ["up"], ["on", "x"], ["on", "--root"]])
def test_invalid_arguments_print_the_usage(arguments: list[str]) -> None:
    require_programs("ruby")
    process = subprocess.run([SCRIPT, *arguments], capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS)
    assert (process.returncode, process.stdout) == (2, "usage: hiera_backend on|off [--root DIRECTORY]\n")


def test_task_commands_switch_hiera_to_configdb_and_back_in_a_chroot(node: FuelNode, tmp_path: Path) -> None:
    """Ruby finds the installed code on its default load path, and the ``hiera`` command reads from ConfigDB."""
    require_programs("hiera")
    ruby = Path(os.path.realpath(shutil.which("ruby") or ""))
    hiera = Path(os.path.realpath(shutil.which("hiera") or ""))
    if ruby.parent != Path("/usr/bin") or hiera.parent != Path("/usr/bin"):
        pytest.skip("ruby is not installed here, but unpacked")
    root = tmp_path / "node"
    root.mkdir()
    jail = jails.create_jail(root)
    shutil.copy(ruby, root / "usr/bin/ruby")
    shutil.copy(hiera, root / "usr/bin/hiera")
    shutil.copytree(node.root / "etc", root / "etc", symlinks=True, dirs_exist_ok=True)
    plugin = root / "etc/fuel/plugins/configdb-sync-0.1"
    shutil.copytree(ROOT / "deployment_scripts", plugin, ignore=shutil.ignore_patterns("__pycache__"))

    def run_task(name: str) -> str:
        parameters = TASKS[name]["parameters"]
        process = jail.run(f"cd {parameters['cwd']} && {parameters['cmd']}", RUBYLIB="/puppet-3", LC_ALL="C.UTF-8")
        assert process.returncode == 0, process.stdout + process.stderr
        return process.stdout.splitlines()[-1]

    (root / "puppet-3/puppet").mkdir(parents=True)
    (root / "puppet-3/puppet/version.rb").write_text("module Puppet; def self.version; '3.8.7'; end; end\n")
    command = "hiera -c /etc/hiera.yaml debug ::fqdn=node-1.example.com"
    assert jail.run(command, LC_ALL="C.UTF-8").stdout == "true\n"
    assert run_task("configdb_hiera_on").startswith("ok:")
    assert jail.run(command, LC_ALL="C.UTF-8").stdout == "false\n"
    assert (root / "var/cache/configdb-sync-hiera").stat().st_mode & 0o777 == 0o700
    assert run_task("configdb_hiera_off").startswith("ok:")
    assert jail.run(command, LC_ALL="C.UTF-8").stdout == "true\n"
    assert not (root / "var/cache/configdb-sync-hiera").exists()
    assert not (root / "etc/configdb-sync").exists()


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"hiera_username": ["CANARY"]}, "configdb-sync.hiera_username must be a string"),
        ({"hiera_password": 12345}, "configdb-sync.hiera_password must be a string"),
        ({"hiera_password": f"{PASSWORD}\n"}, "configdb-sync.hiera_password must not start or end with whitespace"),
        ({"auth_url": "http://a\nCANARY"}, "configdb-sync.auth_url must not contain line breaks"),
        ({"configdb_url": {"a": 1}}, "configdb-sync.configdb_url must be a string"),
        ({"verify_tls": "false"}, "configdb-sync.verify_tls must be true or false"),
        ({"auth_url": "", "metadata": {"keystone_port": "50 00"}}, "metadata.keystone_port must be a port"),
        ({"configdb": "catalog", "metadata": {"nailgun_port": ["8443"]}}, "metadata.nailgun_port must be a string"),
    ],
)
def test_error_names_the_invalid_plugin_field(node: FuelNode, changes: dict[str, Any], reason: str) -> None:
    """An invalid value is rejected rather than repaired or ignored."""
    node.configure(**changes)
    assert reason in node.run_and_get_status("on")
    assert not node.settings.exists()


def test_whitespace_around_fields_is_stripped(node: FuelNode) -> None:
    node.configure(hiera_username=" reader\n", configdb_url=f"{node.server.url} ", project="services\n")
    assert node.run_and_get_status("on").startswith("ok: Hiera uses ConfigDB")
    settings = yaml.safe_load(node.settings.read_text())
    assert settings["url"] == node.server.url
    assert settings["login"]["username"] == "reader"
    assert settings["login"]["project"] == "services"

"""The sources of the plugin's settings on a master, and their precedence."""

import shutil
from collections.abc import Sequence
from pathlib import Path

import pytest

from configdb_sync.basics.settings.loader import Settings, SettingsLayer, read_settings
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.plugin.fuel_settings import (
    Master,
    PluginSection,
    _extract_top_level_blocks,
    build_no_nailgun_error,
    drop_nailgun_without_credentials,
    load_plugin_layers,
)
from tests.support.fixtures import require_data

ROOT = Path(__file__).resolve().parents[3]
SECTION = """\
nodes:
- uid: '1'
configdb-sync:
  metadata:
    data_sources:
    - nova
  tenant: {tenant}
  username: lcm
  password: CANARY
master_ip: 10.20.0.2
plugins:
- name: configdb-sync
"""


@pytest.fixture
def master(tmp_path: Path) -> Master:
    directory = tmp_path / "var/www/nailgun/plugins/configdb-sync-0.1"
    directory.mkdir(parents=True)
    shutil.copy(ROOT / "environment_config.yaml", directory)
    return Master(tmp_path)


def write_master_file(master: Master, path: str, text: str) -> None:
    (master.root / path).parent.mkdir(parents=True, exist_ok=True)
    (master.root / path).write_text(text)


def load_settings(master: Master, *, staged: bool, nailgun_section: PluginSection | None = None) -> Settings:
    def fetch_section(layers: Sequence[SettingsLayer]) -> PluginSection | None:
        return nailgun_section

    package = master.root / "elsewhere/configdb_sync"
    layers = load_plugin_layers(master, package, 5, staged=staged, fetch_from_nailgun=fetch_section)
    return drop_nailgun_without_credentials(read_settings({}, {}, None, layers), layers)


@pytest.mark.parametrize(
    "path", ["etc/fuel/cluster/5/astute.yaml", "etc/fuel/cluster/5/cluster.yaml", "var/lib/fuel/configs/5/cluster.yaml"]
)
def test_environment_file_is_found_in_each_release(master: Master, path: str) -> None:
    write_master_file(master, path, SECTION.format(tenant="from-file"))
    settings = load_settings(master, staged=True)
    assert settings.tenant == "from-file"
    assert settings.data_sources == ("nova",)
    assert settings.nailgun == "https://10.20.0.2:8443"
    assert settings.origins["tenant"] == f"{master.root / path} (configdb-sync)"
    assert settings.login["OS_AUTH_URL"] == "http://10.20.0.2:5000"


def test_missing_keys_use_the_plugin_defaults(master: Master) -> None:
    write_master_file(master, "etc/fuel/cluster/5/astute.yaml", SECTION.format(tenant="x"))
    settings = load_settings(master, staged=True)
    assert settings.configdb == "embedded"
    assert settings.origins["configdb"].endswith("environment_config.yaml")


def test_nailgun_settings_take_precedence_over_the_file_except_during_a_deployment(master: Master) -> None:
    section = PluginSection("Nailgun", {"tenant": "current", "username": "lcm", "password": "new"}, {})
    write_master_file(master, "etc/fuel/cluster/5/astute.yaml", SECTION.format(tenant="deployed"))
    assert load_settings(master, staged=True, nailgun_section=section).tenant == "deployed"
    shell_settings = load_settings(master, staged=False, nailgun_section=section)
    assert (shell_settings.tenant, shell_settings.origins["tenant"], shell_settings.login["OS_PASSWORD"]) == (
        "current",
        "Nailgun",
        "new",
    )
    assert load_settings(master, staged=False).tenant == "deployed"


def test_plugin_defaults_apply_to_an_environment_without_the_plugin_only_during_a_deployment(master: Master) -> None:
    assert load_settings(master, staged=False).configdb == "embedded"
    write_master_file(master, "etc/fuel/cluster/5/astute.yaml", "master_ip: 10.20.0.2\n")
    assert load_settings(master, staged=False).origins["configdb"] == "default"
    assert load_settings(master, staged=True).origins["configdb"].endswith("environment_config.yaml")


def test_machine_that_is_not_a_fuel_master_has_no_plugin_layers(tmp_path: Path) -> None:
    assert load_plugin_layers(Master(tmp_path), tmp_path / "configdb_sync", 5, staged=True) == ()


def test_nailgun_is_not_used_without_a_user(master: Master) -> None:
    text = "configdb-sync: {configdb: embedded, metadata: {enabled: true}}\nmaster_ip: 10.20.0.2\n"
    write_master_file(master, "etc/fuel/cluster/5/astute.yaml", text)
    settings = load_settings(master, staged=True)
    assert (settings.configdb, settings.nailgun) == ("embedded", None)
    assert "no credentials" in settings.origins["nailgun"]
    assert "no credentials are configured for Nailgun" in str(build_no_nailgun_error(settings))


def test_yaml_alias_to_another_top_level_block_is_resolved(master: Master) -> None:
    text = "roles: &a [nova]\nconfigdb-sync: {metadata: {enabled: true, data_sources: *a}}\n"
    write_master_file(master, "etc/fuel/cluster/5/astute.yaml", text)
    assert load_settings(master, staged=True).data_sources == ("nova",)


def test_invalid_file_is_reported_without_its_content(master: Master) -> None:
    write_master_file(master, "etc/fuel/cluster/5/astute.yaml", "configdb-sync: {password: CANARY\nb: [\n")
    with pytest.raises(SettingsError, match=r"astute.yaml has invalid YAML at line 2") as caught:
        load_settings(master, staged=True)
    assert "CANARY" not in str(caught.value)


def test_running_plugin_directory_is_preferred_to_the_newest(master: Master) -> None:
    plugins = master.root / "var/www/nailgun/plugins"
    for name in ("configdb-sync-0.9", "configdb-sync-0.10"):
        (plugins / name).mkdir()
    assert master.find_plugin_directory(Path("/usr/lib/configdb_sync")) == plugins / "configdb-sync-0.10"
    assert master.find_plugin_directory(plugins / "configdb-sync-0.9/configdb_sync") == plugins / "configdb-sync-0.9"


@pytest.mark.needs("real-data")
@pytest.mark.parametrize(("release", "file"), [("9.0.1", "astute-master.yaml"), ("newton", "cluster.yaml")])
def test_recorded_deployment_data_is_read(master: Master, release: str, file: str) -> None:
    name = file.replace("-master", "")
    data = require_data() / "nailgun" / release / file
    write_master_file(master, f"etc/fuel/cluster/5/{name}", data.read_text())
    section, address = master.read_environment(5)
    assert section is not None
    assert address == "127.0.0.1"
    assert section.attributes["username"] == "lcm-plugin"
    assert section.metadata["data_sources"][0] == "override/plugins"


def test_only_the_needed_blocks_of_a_large_file_are_parsed(master: Master) -> None:
    rows = "".join(f"- {{uid: '{number}', fqdn: node-{number}.example.com}}\n" for number in range(40_000))
    text = f"nodes:\n{rows}{SECTION.format(tenant='x')}"
    write_master_file(master, "etc/fuel/cluster/5/astute.yaml", text)
    assert load_settings(master, staged=True).tenant == "x"
    blocks = "".join(_extract_top_level_blocks(text, ("configdb-sync", "master_ip", "plugins")))
    assert blocks == SECTION.format(tenant="x").removeprefix("nodes:\n- uid: '1'\n")

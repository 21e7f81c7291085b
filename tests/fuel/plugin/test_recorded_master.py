"""The plugin's settings are read from the deployment data of real Nailguns."""

from pathlib import Path

import pytest
import yaml

from configdb_sync.basics.settings.loader import read_settings
from configdb_sync.fuel.plugin.fuel_settings import PLUGIN_NAME, Master, load_plugin_layers
from tests.support.deployment_data import (
    RECORDINGS,
    read_recording,
    serialize_environment,
    serialize_plugin,
    write_yaml,
)

pytestmark = pytest.mark.parametrize("release", RECORDINGS)


@pytest.fixture
def data_file(tmp_path: Path, release: str) -> Path:
    path = tmp_path / "etc/fuel/cluster/1" / RECORDINGS[release]
    path.parent.mkdir(parents=True)
    path.write_text(read_recording(release))
    return path


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("staged", [True, False])
def test_enabled_plugin_is_recognized(tmp_path: Path, data_file: Path, staged: bool) -> None:
    settings = read_settings({}, {}, None, load_plugin_layers(Master(tmp_path), tmp_path, 1, staged=staged))
    assert (settings.configdb, settings.origins["configdb"]) == ("embedded", f"{data_file} ({PLUGIN_NAME})")
    assert settings.nailgun == "https://10.20.0.2:8443"


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("keep_section", [True, False])
@pytest.mark.parametrize("plugins", [[], [{"name": "ldap"}]])
def test_disabled_plugin_is_recognized(tmp_path: Path, data_file: Path, plugins: object, keep_section: bool) -> None:
    data = yaml.safe_load(data_file.read_text()) | {"plugins": plugins}
    if not keep_section:
        del data[PLUGIN_NAME]
    write_yaml(data_file, data)
    assert load_plugin_layers(Master(tmp_path), tmp_path, 1, staged=False) == ()


@pytest.mark.needs("real-data")
def test_fake_deployment_data_matches_the_recording(release: str) -> None:
    recorded_data = yaml.safe_load(read_recording(release))
    del recorded_data[PLUGIN_NAME]["page_url"]  # The form had this field when the data was recorded.
    values = {name: value for name, value in recorded_data[PLUGIN_NAME].items() if name != "metadata"}
    # The plugin declared this metadata when the data was recorded.
    generated_section = serialize_plugin(
        values, {"enabled": False, "default_domain": "Default", "label": "ConfigDB synchronisation"}
    )
    assert {name: generated_section[name] for name in recorded_data[PLUGIN_NAME]} == recorded_data[PLUGIN_NAME]
    environment = serialize_environment(1)
    assert environment["plugins"][0].items() <= recorded_data["plugins"][0].items()
    assert all(type(recorded_data["nodes"][0][key]) is type(value) for key, value in environment["nodes"][0].items())


@pytest.mark.needs("real-data")
@pytest.mark.usefixtures("data_file")
def test_the_environments_nodes_are_listed(tmp_path: Path, release: str) -> None:
    assert Master(tmp_path).list_node_ids(1) == frozenset({"1", "2", "3"} if release == "newton" else {"1", "2"})
    assert Master(tmp_path).list_node_ids(2) is None

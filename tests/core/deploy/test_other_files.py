"""All files whose readers are unknown are handled alike, whatever their resource types are called."""

from pathlib import Path

import pytest

from configdb_sync.basics.hiera.option_files import OPTION_PATHS, OTHER_FILE_TYPES
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.overrides.options.service_options import ServiceOption, is_file_option
from configdb_sync.errors import SettingsError
from tests.core.deploy.memory_cloud import open_memory_cloud
from tests.support.node_services import TYPES_BY_ROLE


@pytest.mark.parametrize(("path", "resource_type"), OTHER_FILE_TYPES.items())
def test_hint_has_a_key_that_works(path: str, resource_type: str) -> None:
    with pytest.raises(SettingsError) as caught:
        parse_key(f"{path}:client.rgw/size")
    key = str(caught.value.hint).split()[1].rstrip(",")
    assert parse_key(key) == ("configuration", resource_type, "client.rgw/size", "value")
    assert is_file_option(ServiceOption(resource_type, "client.rgw/size"))


def test_hint_names_the_type_of_later_releases() -> None:
    with pytest.raises(SettingsError) as caught:
        parse_key("ceph.conf:osd/size")
    assert "ceph_config" in str(caught.value.hint)


@pytest.mark.parametrize(
    "resource_type", ["aodh_config", "ceph_conf", "ceph_config", "neutron_agent_linuxbridge", "neutron_plugin_nuage"]
)
def test_option_gets_advice_and_its_line_is_removed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, resource_type: str
) -> None:
    monkeypatch.setitem(TYPES_BY_ROLE, "controller", frozenset(OPTION_PATHS))
    key = f"configuration.{resource_type}.osd/size.value"
    with open_memory_cloud(tmp_path, "controller") as cloud:
        cloud.override(key, 1, "1")
        report = cloud.deploy()
        assert "restart the service" in str(report.plan.warnings)
        assert f"{resource_type}; restart that service" in str(report.not_checked)
        assert cloud.nodes["1"].options["osd/size"] == 1
        cloud.override(key, None, "1")
        assert cloud.deploy().exit_code == 0
        assert "osd/size" not in cloud.nodes["1"].options

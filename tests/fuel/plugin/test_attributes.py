"""Converting the plugin's attributes to settings."""

from typing import Any

import pytest

from configdb_sync.basics.settings.loader import read_settings
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.plugin.fuel_settings import build_layer


def convert_to_settings(
    attributes: dict[str, Any], metadata: dict[str, Any] | None = None, master_ip: str | None = None
) -> Any:
    return read_settings({}, {}, None, [build_layer("here", attributes, metadata or {}, master_ip)])


def test_attributes_become_settings_with_an_origin() -> None:
    settings = convert_to_settings(
        {
            "configdb": "url",
            "configdb_url": "https://configdb:8082",
            "tenant": "Bob's Tenant",
            "parallel": "6",
            "unsafe_share": "0.25",
            "ca_file": "/etc/ssl/own.pem",
            "verify_tls": True,
        },
        {"data_sources": ["nova", "-globals"]},
    )
    assert (settings.configdb, settings.tenant, settings.parallel) == ("https://configdb:8082", "Bob's Tenant", 6)
    assert (settings.unsafe_share, str(settings.configdb_ca)) == (0.25, "/etc/ssl/own.pem")
    assert settings.data_sources == ("nova", "-globals")
    assert not settings.configdb_insecure
    assert {settings.origins[name] for name in ("configdb", "tenant", "parallel", "data_sources")} == {"here"}
    assert settings.origins["wait"] == "default"


def test_empty_attributes_fall_through_to_the_defaults() -> None:
    settings = convert_to_settings({"configdb": "", "tenant": "", "parallel": "", "password": ""})
    assert settings.configdb == "embedded"
    assert settings.tenant == "admin"
    assert settings.parallel == 8
    assert settings.login == {}


@pytest.mark.parametrize(
    ("attributes", "policy"),
    [
        (
            {"stop_deploying": True, "stop_configdb": True, "stop_ready": False, "stop_post": False},
            ("deploying", "configdb"),
        ),
        ({"stop_deploying": False, "stop_configdb": False, "stop_ready": False, "stop_post": False}, ()),
        ({"stop_post": True, "stop_ready": True}, ("ready", "post")),
        ({}, ("deploying", "configdb")),
    ],
)
def test_checkboxes_set_the_failure_policy(attributes: dict[str, Any], policy: tuple[str, ...]) -> None:
    assert convert_to_settings(attributes).failure_policy == policy


def test_login_combines_attributes_and_metadata() -> None:
    settings = convert_to_settings(
        {
            "username": "lcm",
            "password": "CANARY",
            "project": "services",
            "domain": "ldap",
            "region": "r1",
            "verify_tls": False,
        },
        {"interface": "internal", "keystone_port": "5001", "nailgun_port": "8444"},
        "10.20.0.2",
    )
    assert settings.login == {
        "OS_AUTH_URL": "http://10.20.0.2:5001",
        "OS_USERNAME": "lcm",
        "OS_PASSWORD": "CANARY",
        "OS_PROJECT_NAME": "services",
        "OS_REGION_NAME": "r1",
        "OS_INTERFACE": "internal",
        "OS_DEFAULT_DOMAIN_NAME": "ldap",
        "OS_INSECURE": "true",
    }
    assert settings.nailgun == "https://10.20.0.2:8444"
    assert settings.configdb_insecure
    assert "CANARY" not in repr(settings)


def test_ipv6_address_is_bracketed() -> None:
    assert convert_to_settings({}, {}, "fd00::2").nailgun == "https://[fd00::2]:8443"


def test_invalid_attribute_is_reported_with_its_origin() -> None:
    with pytest.raises(SettingsError, match=r"here.*configdb_url"):
        convert_to_settings({"configdb": "url", "configdb_url": ""})
    with pytest.raises(SettingsError, match=r"here.*data_sources' is not a list"):
        convert_to_settings({}, {"data_sources": "nova"})
    with pytest.raises(SettingsError, match=r"here: invalid value for 'parallel'.*1 to 64"):
        convert_to_settings({"parallel": "65"})

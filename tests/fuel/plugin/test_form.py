"""What the form shows, what the browser and Nailgun accept, and that a deployment can use all of that."""

import re
from typing import Any

import pytest
import yaml

from configdb_sync.basics.settings.loader import Settings, read_settings
from configdb_sync.fuel.plugin.fuel_settings import PluginSection, build_layer, select_attributes
from tests.support.deployment_data import serialize_plugin
from tests.support.fixtures import ROOT

FIELDS: dict[str, Any] = yaml.safe_load((ROOT / "environment_config.yaml").read_text(encoding="utf-8"))["attributes"]
del FIELDS["metadata"]
PATTERNS = {name: field["regex"]["source"] for name, field in FIELDS.items() if "regex" in field}
VALID_VALUES = {
    "configdb_url": ["https://a:1/x", "http://[fd00::2]:65535"],
    "auth_url": ["", "http://10.20.0.2:5000"],
    "username": ["", "lcm"],
    "password": ["", "x", "a b", "p$ss'\"\\\\^", "\u2211"],
    "project": ["services", "a b"],
    "domain": ["", "fuel", "a b"],
    "region": ["", "RegionOne"],
    "ca_file": ["", "/etc/a b.pem"],
    "tenant": ["a", "\u2211\u221e", "Bob's Tenant"],
    "parallel": ["1", "64"],
    "unsafe_share": ["0", "0.5", "1.0"],
    "hiera_username": ["", "reader"],
    "hiera_password": ["", "a b"],
}
INVALID_URLS = ["ftp://a", "https://a:65536", "https://a:80a", "https://u:p@a", "https://a/?q", "https://:1", "AZ"]
INVALID_VALUES = {
    "configdb_url": INVALID_URLS,
    "auth_url": INVALID_URLS,
    "ca_file": ["etc/x"],
    "tenant": ["a/b"],
    "parallel": ["0", "65", "a", "1.5"],
    "unsafe_share": ["1.1", "-1", "."],
}
FORBIDDEN_TEXTS = ["\n", "\r", "\r\n", "\t", "\0", "\x1b", "\x7f", " ", "{", "}"]
SAMPLES = {
    name: [
        *values,
        *INVALID_VALUES.get(name, ()),
        *(f"{text}{forbidden}" for text in values if text for forbidden in FORBIDDEN_TEXTS),
        *(f"{forbidden}{text}" for text in values if text for forbidden in FORBIDDEN_TEXTS),
        *(f"{text[:1]}\n{text[1:]}" for text in values if text),
    ]
    for name, values in VALID_VALUES.items()
}
SERVED = {"configdb": "url", "configdb_url": "https://configdb"}


def list_visible_fields(**values: Any) -> list[str]:
    """Return the fields that Fuel shows while the plugin is enabled and has these values."""
    values = serialize_plugin(values) | {"metadata": True}

    def is_met(condition: str) -> bool:
        match = re.fullmatch(r"settings:configdb-sync\.(\w+)\.(?:value|enabled) ([=!])= (\S+)", condition)
        assert match
        return bool(values[match[1]] == yaml.safe_load(match[3])) == (match[2] == "=")

    return [
        name for name, field in FIELDS.items() if not any(is_met(entry["condition"]) for entry in field["restrictions"])
    ]


def convert(**values: Any) -> tuple[Settings, list[str]]:
    """Return the settings for these values of the form, and the errors about ignored ones."""
    attributes, errors = select_attributes(PluginSection("form", serialize_plugin(values), {}))
    return read_settings({}, {}, None, [build_layer("form", attributes, {}, None)]), list(map(str, errors))


def test_new_user_sees_one_choice_whose_default_is_this_master() -> None:
    assert list_visible_fields() == ["configdb", "advanced"]
    assert FIELDS["configdb"]["value"] == FIELDS["configdb"]["values"][0]["data"] == "embedded"


@pytest.mark.parametrize("name", ["tenant", "parallel", "unsafe_share"])
def test_form_has_the_default_of_the_setting(name: str) -> None:
    """A stage takes its settings from the form, so a default that changes only in the code has no effect."""
    assert FIELDS[name]["value"] == str(getattr(Settings, name))


def test_login_and_hiera_backend_are_shown_only_for_a_served_configdb() -> None:
    assert list_visible_fields(configdb="catalog") == ["configdb", "username", "password", "project", "advanced"]
    assert list_visible_fields(configdb="url", advanced=True, hiera_backend=True) == list(FIELDS)
    embedded_fields = list_visible_fields(advanced=True, hiera_backend=True)
    assert not any("Keystone" in FIELDS[name]["label"] or name.startswith("hiera") for name in embedded_fields)


def test_every_control_has_help() -> None:
    assert all(control["description"] for control in (*FIELDS.values(), *FIELDS["configdb"]["values"]))


def test_every_text_field_has_a_pattern() -> None:
    text_fields = {name for name, field in FIELDS.items() if field["type"] in {"text", "password"}}
    assert text_fields == PATTERNS.keys() == VALID_VALUES.keys()


@pytest.mark.parametrize("name", PATTERNS)
def test_nailgun_saves_anything_but_braces_because_it_also_validates_hidden_fields(name: str) -> None:
    for text in SAMPLES[name]:
        assert bool(re.search(PATTERNS[name], text)) == set(text).isdisjoint("{}"), text
    assert bool(re.search(PATTERNS[name], "")) == ("" in VALID_VALUES[name])


@pytest.mark.parametrize("name", PATTERNS)
def test_no_saved_value_is_an_error_unless_it_is_the_url_in_use(name: str) -> None:
    for text in (*SAMPLES[name], "x" * 2000, "a\u200bb"):
        assert convert(**{name: text})[0].login == {}
        settings, errors = convert(**{"configdb": "catalog", name: text})
        assert all(value.isprintable() for value in (settings.tenant, settings.login.get("OS_USERNAME", "")))
        assert all(f"invalid value for {name!r}" in error for error in errors)
    for text in VALID_VALUES[name]:
        assert convert(**(SERVED | {name: text}))[1] == []


def test_hidden_ca_bundle_is_not_used() -> None:
    settings, _ = convert(**SERVED, verify_tls=False, ca_file="/missing.pem")
    assert (settings.configdb_ca, settings.validate_login()["OS_INSECURE"]) == (None, "true")


def test_patterns_accept_only_valid_values_in_a_browser(chrome: Any) -> None:
    for name, pattern in PATTERNS.items():
        script = "return arguments[1].filter(text => new RegExp(arguments[0]).test(text))"
        assert chrome.execute_script(script, pattern, SAMPLES[name]) == VALID_VALUES[name], name

"""Every setting is parsed by the same rules, whatever its source.

The result is either the value without surrounding whitespace, or an error that names the setting and its source and
reveals no secret.
"""

import datetime as dt
import functools
import re
import tempfile
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import hypothesis
import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.secret_patterns import is_secret_name
from configdb_sync.basics.settings.loader import LOGIN_OPTIONS, PARSERS, Settings, read_settings
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.plugin.fuel_settings import build_layer
from configdb_sync.infrastructure.keystone import clouds

CANARY = "CANARY-7f3"
VALID_VALUES = {
    "configdb": "https://configdb.example:8082/x",
    "nailgun": "https://10.20.0.2:8443",
    "page_url": "http://[fd00::2]:8083",
    "configdb_insecure": "true",
    "levels": "cluster=%{deployment_id},nodes=%{uid}",
    "data_sources": "nova,-globals",
    "writable": "/etc/hiera,/srv/x",
    "failure_policy": "post,ready",
    "parallel": "7",
    "unsafe_share": "0.25",
    "auth_url": "http://10.20.0.2:5000/v3",
    "insecure": "true",
    "tenant": "Bob's Tenant",
}
FORMATTERS: Mapping[str, Callable[[Any], str]] = {
    "configdb_insecure": lambda value: str(value).lower(),
    "levels": lambda value: ",".join("=".join(pair) for pair in value),
    "data_sources": ",".join,
    "writable": ",".join,
    "failure_policy": ",".join,
}
LIST_SETTINGS = {"levels", "data_sources", "writable", "failure_policy"}
FLOAT_SETTINGS = {"wait", "mco_timeout", "mco_connect_limit", "time_limit"}


def build_default_sample(name: str) -> str:
    is_integer = name in FLOAT_SETTINGS | {"env", "mco_attempts", "keep_runs"}
    return VALID_VALUES.get(name, "20" if is_integer else f"/a b/{name}.x")


def format_setting(name: str, value: Any) -> str:
    text = FORMATTERS.get(name, str)(value)
    return text.removesuffix(".0") if name in FLOAT_SETTINGS else text


WHITESPACE = st.text(alphabet=" \t\n\r\v\f\u00a0\u2003", max_size=3)
UNPRINTABLE_CHARACTERS = st.sampled_from("\n\r\t\0\x1b\x7f\x85\u200b\u2028\u2029\ufeff\ud800")
WRONG_YAML_VALUES = st.one_of(
    st.lists(st.just(CANARY), min_size=1),
    st.dictionaries(st.just(CANARY), st.just(CANARY), min_size=1),
    st.binary(min_size=1),
    st.dates(),
    st.datetimes(),
    st.sampled_from([float("nan"), float("inf"), 10**400, -1]),
)
WRONG_VALUES = st.one_of(
    WRONG_YAML_VALUES,
    st.sampled_from([object(), {CANARY}, (CANARY, 1), complex(1)]),
)


class ReadResult(NamedTuple):
    """A parsed value, and the name under which errors should mention its source."""

    value: Any
    origin: str


SettingReader = Callable[[str, Any], ReadResult]
"""Loads the settings with one name set to a value in one source."""


def read_flag(name: str, value: Any) -> ReadResult:
    return ReadResult(getattr(read_settings({name: value}, {}), name), f"--{name.replace('_', '-')}")


def read_variable(name: str, value: Any) -> ReadResult:
    variable = f"CONFIGDB_SYNC_{name.upper()}"
    return ReadResult(getattr(read_settings({}, {variable: value}), name), variable)


def read_file_setting(name: str, value: Any) -> ReadResult:
    return ReadResult(getattr(load_settings_file({name: value}), name), "settings.yaml")


def read_file_login(name: str, value: Any) -> ReadResult:
    return ReadResult(load_settings_file({"login": {name: value}}).login.get(f"OS_{name.upper()}"), "settings.yaml")


def read_login_variable(name: str, value: Any) -> ReadResult:
    variable = f"OS_{name.upper()}"
    return ReadResult(read_settings({}, {variable: value}).login.get(variable), variable)


def read_clouds_yaml(name: str, value: Any) -> ReadResult:
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory) / "clouds.yaml"
        auth = {"auth_url": VALID_VALUES["auth_url"], name: value}
        file.write_text(yaml.dump({"clouds": {"x": {"auth": auth}}}, allow_unicode=False), encoding="utf-8")
        cloud = clouds.read({"OS_CLOUD": "x", "OS_CLIENT_CONFIG_FILE": str(file)})
        return ReadResult(cloud.auth.get("project_name" if name == "tenant_name" else name), "clouds.yaml, cloud x")


def load_settings_file(content: Mapping[str, Any]) -> Settings:
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory) / "settings.yaml"
        file.touch(mode=0o600)
        file.write_text(yaml.dump(content, allow_unicode=False), encoding="utf-8")
        return read_settings({}, {}, file)


PLUGIN_FIELDS = {
    "username": lambda settings: settings.login.get("OS_USERNAME"),
    "password": lambda settings: settings.login.get("OS_PASSWORD"),
    "project": lambda settings: settings.login.get("OS_PROJECT_NAME"),
    "domain": lambda settings: settings.login.get("OS_DEFAULT_DOMAIN_NAME"),
    "region": lambda settings: settings.login.get("OS_REGION_NAME"),
    "auth_url": lambda settings: settings.login.get("OS_AUTH_URL"),
    "ca_file": lambda settings: settings.login.get("OS_CACERT"),
    "configdb_url": lambda settings: settings.configdb,
    "tenant": lambda settings: settings.tenant,
    "parallel": lambda settings: settings.parallel,
    "unsafe_share": lambda settings: settings.unsafe_share,
}
PLUGIN_METADATA = {
    "interface": lambda settings: settings.login.get("OS_INTERFACE"),
    "nailgun_port": lambda settings: settings.nailgun.rpartition(":")[2],
    "keystone_port": lambda settings: settings.login["OS_AUTH_URL"].rpartition(":")[2],
}
PLUGIN_ORIGIN = "/etc/fuel/cluster/5/astute.yaml (configdb-sync)"


def read_plugin_setting(name: str, value: Any) -> ReadResult:
    attributes = {"configdb": "url", "configdb_url": VALID_VALUES["configdb"]} if name == "configdb_url" else {}
    fields, metadata = (attributes | {name: value}, {}) if name in PLUGIN_FIELDS else ({}, {name: value})
    settings = read_settings({}, {}, None, [build_layer(PLUGIN_ORIGIN, fields, metadata, "10.20.0.2")])
    return ReadResult((PLUGIN_FIELDS | PLUGIN_METADATA)[name](settings), PLUGIN_ORIGIN)


@functools.cache
def get_origin(read: SettingReader, name: str) -> str:
    return read(name, get_valid_value(name)).origin


def get_valid_value(name: str) -> str:
    """Return a valid value for a setting, login option or field of the plugin."""
    if name.endswith("_port"):
        return "8443"
    return VALID_VALUES.get("configdb" if name == "configdb_url" else name) or build_default_sample(name)


SETTINGS_BY_READER: Mapping[SettingReader, tuple[str, ...]] = {
    read_flag: tuple(PARSERS),
    read_variable: tuple(PARSERS),
    read_file_setting: tuple(PARSERS),
    read_file_login: tuple(sorted(LOGIN_OPTIONS)),
    read_login_variable: tuple(sorted(LOGIN_OPTIONS)),
    read_plugin_setting: (*PLUGIN_FIELDS, *PLUGIN_METADATA),
    read_clouds_yaml: ("auth_url", "username", "password", "project_name", "tenant_name"),
}
for_all_sources = pytest.mark.parametrize("read", SETTINGS_BY_READER, ids=lambda read: read.__name__)
for_typed_sources = pytest.mark.parametrize(
    "read", [read for read in SETTINGS_BY_READER if "variable" not in read.__name__], ids=lambda read: read.__name__
)
few_examples = hypothesis.settings(max_examples=20)
SECRET_SETTINGS = {"password", "passcode", "token", "application_credential_secret"}


def assert_rejected(read: SettingReader, name: str, value: Any) -> None:
    """Assert that the value raises a one-line error that names the setting and its source, and shows no secret."""
    origin = get_origin(read, name)
    with pytest.raises(SettingsError) as exc_info:
        read(name, value)
    message = str(exc_info.value)
    field = f"OS_{name.upper()}" if read is read_login_variable else name
    # A lone surrogate is not valid YAML, so that error has a position instead of the name.
    if not re.search(r"\.yaml has invalid YAML at line .* invalid Unicode", message):
        assert re.search(rf"(^|[^A-Za-z_]){re.escape(field)}([^A-Za-z_]|$)", message), message
        assert origin in message, message
    if is_secret_name(name) or "url" in name or name in {"configdb", "nailgun"} or "database" in name:
        assert CANARY not in message
    assert "\n" not in message


def assert_whitespace_stripped_or_rejected(read: SettingReader, name: str, leading: str, trailing: str) -> None:
    value = f"{leading}{get_valid_value(name)}{trailing}"
    if name in SECRET_SETTINGS and leading + trailing:
        assert_rejected(read, name, value)
    else:
        assert format_setting(name, read(name, value).value) == get_valid_value(name)


@for_all_sources
def test_surrounding_whitespace_is_stripped_or_rejected(read: SettingReader) -> None:
    for name in SETTINGS_BY_READER[read]:
        assert_whitespace_stripped_or_rejected(read, name, " ", "\n")

    @few_examples
    @given(st.sampled_from(SETTINGS_BY_READER[read]), WHITESPACE, WHITESPACE)
    def check_random_examples(name: str, leading: str, trailing: str) -> None:
        assert_whitespace_stripped_or_rejected(read, name, leading, trailing)

    check_random_examples()


def assert_unprintable_rejected(read: SettingReader, name: str, char: str, position: int) -> None:
    """Insert ``char`` into a valid value, and assert that it is rejected. Secrets keep zero-width characters."""
    text = get_valid_value(name)
    value = f"{text[:position]}{char}{text[position:]}"
    if name in SECRET_SETTINGS and char in "\u200b\ufeff":
        assert read(name, value).value == value
        return
    elements = re.split("[,=]", value) if name in LIST_SETTINGS else [value]
    # Next to a list's comma, a line break is just surrounding whitespace.
    if any(not element.strip().isprintable() for element in elements):
        assert_rejected(read, name, value)


@for_all_sources
def test_unprintable_characters_are_rejected(read: SettingReader) -> None:
    for name in SETTINGS_BY_READER[read]:
        assert_unprintable_rejected(read, name, "\n", 1)
        assert_unprintable_rejected(read, name, "\0", 1)

    @few_examples
    @given(st.sampled_from(SETTINGS_BY_READER[read]), UNPRINTABLE_CHARACTERS, st.integers(1, 30))
    def check_random_examples(name: str, char: str, position: int) -> None:
        assert_unprintable_rejected(read, name, char, 1 + position % max(1, len(get_valid_value(name)) - 1))

    check_random_examples()


def assert_wrong_type_rejected(read: SettingReader, name: str, value: Any) -> None:
    """Assert that a value of the wrong type is rejected. Lists of names and mappings of levels are valid."""
    is_name_list = (
        name == "data_sources"
        and isinstance(value, (list, tuple))
        and all(isinstance(element, str) for element in value)
    )
    if not is_name_list and not (name == "levels" and isinstance(value, dict)):
        assert_rejected(read, name, value)


@for_typed_sources
def test_wrong_type_is_rejected(read: SettingReader) -> None:
    for name in SETTINGS_BY_READER[read]:
        for value in ([CANARY], {CANARY: "x"}, b"1", dt.date(2026, 1, 1)):
            assert_wrong_type_rejected(read, name, value)

    @few_examples
    @given(
        st.sampled_from(SETTINGS_BY_READER[read]),
        WRONG_VALUES if read in (read_flag, read_plugin_setting) else WRONG_YAML_VALUES,
    )
    def check_random_examples(name: str, value: Any) -> None:
        assert_wrong_type_rejected(read, name, value)

    check_random_examples()


@for_typed_sources
def test_numbers_and_booleans_are_not_converted_to_strings(read: SettingReader) -> None:
    for name in SETTINGS_BY_READER[read]:
        takes_numbers = name in FLOAT_SETTINGS | {
            "parallel",
            "unsafe_share",
            "env",
            "mco_attempts",
            "keep_runs",
        }
        takes_numbers = takes_numbers or name.endswith("_port")
        for value in (17, 0.5, True, False, 0):
            is_valid_boolean = isinstance(value, bool) and name in {"configdb_insecure", "insecure"}
            if not is_valid_boolean and not (takes_numbers and not isinstance(value, bool)):
                assert_rejected(read, name, value)


@for_all_sources
def test_empty_value_is_unset_but_empty_flag_is_an_error(read: SettingReader) -> None:
    for name in SETTINGS_BY_READER[read]:
        for value in ("", " ", "\n"):
            if read is read_flag:
                assert_rejected(read, name, value)
            elif name != "configdb_url" and not (read is read_clouds_yaml and name == "auth_url"):
                assert read(name, value).value == get_default(read, name)


def get_default(read: SettingReader, name: str) -> Any:
    if read is read_plugin_setting:
        return (PLUGIN_FIELDS | PLUGIN_METADATA)[name](
            read_settings({}, {}, None, [build_layer(PLUGIN_ORIGIN, {}, {}, "10.20.0.2")])
        )
    return getattr(Settings(), name) if read in (read_variable, read_file_setting) else None

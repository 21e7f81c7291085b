"""F3: each field's pattern accepts the same values in the Fuel UI (JavaScript) and in Nailgun (Python)."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.errors import SettingsError
from configdb_sync.plugin.fuel_settings import build_layer
from configdb_sync.settings.loader import read_settings
from tests.peers import browser

ROOT = Path(__file__).resolve().parents[2]
CONFIG_TEXT = (ROOT / "environment_config.yaml").read_text(encoding="utf-8")
ATTRIBUTES: dict[str, Any] = yaml.safe_load(CONFIG_TEXT)["attributes"]
PATTERNS = {name: field["regex"]["source"] for name, field in ATTRIBUTES.items() if "regex" in field}
VALID_VALUES = {
    "configdb_url": ["https://a:1/x"],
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
    "page_url": ["", "https://a"],
    "hiera_username": ["", "reader"],
    "hiera_password": ["", "a b"],
}
FORBIDDEN_TEXTS = ["\n", "\r", "\r\n", "\t", "\0", "\x1b", "\x7f", " ", "{", "}"]
SAMPLES = {
    name: [
        *values,
        *(f"{text}{forbidden}" for text in values if text for forbidden in FORBIDDEN_TEXTS),
        *(f"{forbidden}{text}" for text in values if text for forbidden in FORBIDDEN_TEXTS),
        *(f"{text[:1]}\n{text[1:]}" for text in values if text),
        "\n",
    ]
    for name, values in VALID_VALUES.items()
}


def test_every_text_field_has_an_anchored_pattern() -> None:
    text_fields = {name for name, field in ATTRIBUTES.items() if field.get("type") in {"text", "password"}}
    assert text_fields == PATTERNS.keys() == VALID_VALUES.keys()
    for name, pattern in PATTERNS.items():
        assert pattern.startswith("^"), name
        assert pattern.endswith(r"(?![\s\S])"), name
        # An alternation outside parentheses would leave one branch unanchored.
        assert re.sub(r"\((?:[^()]|\([^()]*\))*\)", "", pattern).count("|") == 0, name


@pytest.mark.parametrize("name", PATTERNS)
def test_pattern_accepts_only_valid_values_in_python(name: str) -> None:
    accepted_values = [text for text in SAMPLES[name] if re.compile(PATTERNS[name]).search(text)]
    assert accepted_values == VALID_VALUES[name]
    for text in accepted_values:
        attributes = {"configdb": "url", "configdb_url": "https://x"}
        read_settings({}, {}, None, [build_layer("here", attributes | {name: text}, {}, None)] if text else [])


@pytest.mark.parametrize("name", sorted(VALID_VALUES.keys() - {"hiera_username", "hiera_password"}))
def test_unvalidated_value_is_trimmed_or_rejected(name: str) -> None:
    """Nailgun does not validate hidden fields, so invalid values can still arrive."""
    for text in SAMPLES[name]:
        attributes = {"configdb": "url", "configdb_url": "https://x"}
        try:
            settings = read_settings({}, {}, None, [build_layer("here", attributes | {name: text}, {}, None)])
        except SettingsError as error:
            is_missing_url = (name, text.strip()) == ("configdb_url", "")
            assert is_missing_url or f"here: invalid value for {name!r}" in str(error)  # noqa: PT017
        else:
            values = [settings.configdb, settings.tenant, settings.page_url or "", *settings.login.values()]
            assert not any(set(value) & set("\r\n\t\0\x1b") for value in values)


@pytest.fixture(scope="module")
def driver(needs_browser: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    reason = browser.get_skip_reason()
    if reason:
        pytest.skip(reason)
    with browser.run_browser(tmp_path_factory.mktemp("profile")) as web_driver:
        yield web_driver


def test_patterns_accept_only_valid_values_in_a_browser(driver: Any) -> None:
    for name, pattern in PATTERNS.items():
        script = "return arguments[1].filter(text => new RegExp(arguments[0]).test(text))"
        assert driver.execute_script(script, pattern, SAMPLES[name]) == VALID_VALUES[name], name

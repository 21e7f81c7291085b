"""Adding the backend to a node's hiera.yaml only inserts text, and can be reverted exactly."""

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.hiera_backend.backend import Driver
from tests.hiera_backend.fuel_node import FUEL_HIERA_YAML


def add_backend(ruby: Driver, text: str, *, keep_yaml: bool = False) -> str:
    return str(ruby.ok("add_backend", text=text, keep_yaml=keep_yaml))


def remove_backend(ruby: Driver, text: str) -> str:
    return str(ruby.ok("remove_backend", text=text))


@pytest.mark.slow
def test_backend_replaces_yaml_in_fuels_file_and_can_be_removed(ruby: Driver) -> None:
    new_text = add_backend(ruby, FUEL_HIERA_YAML)
    assert new_text == FUEL_HIERA_YAML.replace("  - yaml\n", "  - configdb # configdb-sync: - yaml\n")
    assert add_backend(ruby, new_text) == new_text
    assert remove_backend(ruby, new_text) == FUEL_HIERA_YAML
    assert remove_backend(ruby, FUEL_HIERA_YAML) == FUEL_HIERA_YAML


@pytest.mark.parametrize(
    ("text", "backends"),
    [
        (":backends:\n- yaml\n", ["configdb"]),
        (':backends:\n  - "yaml"   # ours\n  - json\n', ["configdb", "json"]),
        (":backends:\n  # first\n\n  - eyaml\n  - yaml\n:hierarchy: [a]\n", ["eyaml", "configdb"]),
        (":backends: # those\n  - yaml", ["configdb"]),
        (":backends:\n  - json\n:logger: noop\n", ["configdb", "json"]),
        (":backends: yaml\n", ["configdb"]),
        (":backends:   [eyaml, yaml] # two\n:x: 1\n", ["eyaml", "configdb"]),
        (":backends: json", ["configdb", "json"]),
        (":backends:\r\n  - yaml\r\n:logger: noop\r\n", ["configdb"]),
        ("---\n:hierarchy: [common]\n", ["configdb"]),
        (":hierarchy: [common]", ["configdb"]),
        ("", ["configdb"]),
        ("---\n# indented\n  :logger: noop\n", ["configdb"]),
        ("  :router:\n    :backends: [json]\n  :backends: yaml\n", ["configdb"]),
        ("# é\n:backends:\n  - yaml\n", ["configdb"]),
    ],
)
def test_backend_is_added_and_removed_in_any_yaml_style(ruby: Driver, text: str, backends: list[str]) -> None:
    new_text = add_backend(ruby, text)
    assert yaml.safe_load(new_text)[":backends"] == backends
    other_settings = {key: value for key, value in (yaml.safe_load(text) or {}).items() if key != ":backends"}
    assert {key: value for key, value in yaml.safe_load(new_text).items() if key != ":backends"} == other_settings
    assert add_backend(ruby, new_text) == new_text
    assert remove_backend(ruby, new_text) == text
    text_with_yaml = add_backend(ruby, text, keep_yaml=True)
    had_yaml = "yaml" in text or ":backends" not in text
    expected_backends = list(backends)
    if had_yaml:
        expected_backends.insert(backends.index("configdb") + 1, "yaml")
    assert yaml.safe_load(text_with_yaml)[":backends"] == expected_backends
    assert remove_backend(ruby, text_with_yaml) == text


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("version: 5\nhierarchy: []\n", "version 5"),
        ("- a\n", "not a mapping"),
        (":backends: [yaml\n", "not valid YAML"),
        (":backends: [\n  yaml]\n", "unsupported format"),
        ("{':backends': [yaml]}\n", "unsupported format"),
        (":a: 1\n...\n", "unsupported format"),
        (":backends: &b\n  - yaml\n:x: *b\n", "unsupported format"),
    ],
)
def test_file_that_cannot_be_edited_reversibly_is_rejected(ruby: Driver, text: str, reason: str) -> None:
    response = ruby("add_backend", text=text)
    assert response["error"] == "SettingsError"
    assert reason in response["message"]


_ITEM = st.sampled_from(["- yaml", "  - yaml", "- json", "  - 'yaml'", "  - eyaml # x", "", "  # - yaml", "  "])
_LINE = st.sampled_from([":hierarchy:", "  - a", ":backends:", ":yaml: {}", ":backends: yaml", "x: '# - yaml'", "---"])


@pytest.mark.slow
@settings(max_examples=80)
@given(st.lists(_LINE | _ITEM, max_size=8), st.booleans())
def test_removing_the_backend_restores_any_file_that_it_was_added_to(
    ruby: Driver, lines: list[str], has_final_newline: bool
) -> None:
    text = "\n".join(lines) + ("\n" if has_final_newline else "")
    for keep_yaml in (False, True):
        response = ruby("add_backend", text=text, keep_yaml=keep_yaml)
        if "ok" in response:
            assert remove_backend(ruby, response["ok"]) == text
            # Ruby reads the first of several documents.
            assert "configdb" in next(iter(yaml.safe_load_all(response["ok"])))[":backends"]
    assert remove_backend(ruby, text) == text

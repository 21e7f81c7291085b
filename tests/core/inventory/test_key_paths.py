"""One syntax for key paths, and access to the values at them."""

from itertools import product
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import ABSENT, find_changed_paths
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.core.inventory import keys
from configdb_sync.errors import SettingsError

CHARACTERS = st.sampled_from(""".='" 0\n""") | st.characters(codec="utf-8", min_codepoint=1)
# Puppet's syntax has no escapes, so it cannot express a segment with both kinds of quotes.
SEGMENTS = st.text(CHARACTERS, min_size=1).filter(lambda text: text.strip() and not {"'", '"'} <= set(text))
PATHS = st.lists(SEGMENTS, min_size=1, max_size=4).map(tuple)


@pytest.mark.slow
@given(PATHS, st.text())
def test_formatted_key_parses_to_the_same_path(path: KeyPath, value: str) -> None:
    assert keys.parse_key(format_key(path)) == keys.parse_key(path) == path
    assert keys.parse_assignment(f"{format_key(path)}={value}") == (path, value)


@pytest.mark.parametrize("key", ["", " ", "a..b", ".a", "a.", 'a."b', 'a"b"', "a\0", "\udc80", "a." * 50 + "a", ()])
def test_malformed_key_is_rejected(key: str | KeyPath) -> None:
    with pytest.raises(SettingsError):
        keys.parse_key(key)


def test_replacing_a_value_changes_only_its_path() -> None:
    original = {"nova": {"port": 1, "hosts": ["a"]}}
    for value in (True, ABSENT):
        new_document = keys.replace_value(original, ("nova", "port"), value)
        assert keys.get_value(new_document, ("nova", "port")) is value
        assert list(find_changed_paths(original, new_document)) == [("nova", "port")]
    with pytest.raises(keys.NotAMappingError):
        keys.replace_value(original, ("nova", "hosts", "0"), "b")


@pytest.mark.parametrize("key", ["nova.wrokers", "novaa.workers", "workers"])
def test_similar_keys_are_suggested(key: str) -> None:
    assert keys.suggest_keys([{"nova": {"workers": 1, "port": 2}}], keys.parse_key(key)) == ["nova.workers"]


@pytest.mark.parametrize(
    ("text", "path"),
    [
        ("nova.conf:DEFAULT/debug", ("configuration", "nova_config", "DEFAULT/debug", "value")),
        ("nova.conf:a/b.secret", ("configuration", "nova_config", "a/b", "secret")),
        ("nova/api-paste.ini:filter:a/b.c", ("configuration", "nova_paste_api_ini", "filter:a/b.c", "value")),
        ('configuration.nova_config."a/b.secret".value', ("configuration", "nova_config", "a/b.secret", "value")),
        ("configuration.nova_config.a/b c.value", ("configuration", "nova_config", "a/b c", "value")),
        ("configuration.cinder.a/b.value", ("configuration", "cinder", "a/b", "value")),
        ('nova."conf:a/b"', ("nova", "conf:a/b")),
    ],
)
def test_service_option_has_the_short_form_only_if_that_is_unambiguous(text: str, path: tuple[str, ...]) -> None:
    assert (keys.parse_key(text), format_key(path)) == (path, text)


def test_each_file_is_known_by_its_path_and_by_a_name_of_its_own() -> None:
    for resource_type, file in OPTION_FILES.items():
        path = keys.parse_key(f"{file.path}:a/b")
        assert path[1] == resource_type
        assert f"{file.path}:a/b".endswith(format_key(path))


@pytest.mark.parametrize(
    ("text", "advice"),
    [("nvoa.conf:a/b", "nova.conf"), ("api-paste.ini:a/b", "nova/api-paste.ini"), ("nova.conf:", "SECTION/OPTION")],
)
def test_invalid_service_option_gets_advice(text: str, advice: str) -> None:
    with pytest.raises(SettingsError) as caught:
        keys.parse_key(text)
    assert advice in caught.value.hint


def test_index_finds_what_a_scan_finds_in_the_same_order() -> None:
    paths = [path for length in (2, 3, 0, 1, 2) for path in product("ab", repeat=length)]
    items = [SimpleNamespace(key=path, number=number) for number, path in enumerate(paths)]
    index = keys.KeyIndex(iter(items))
    for path in (path for length in range(5) for path in product("abc", repeat=length)):
        assert index.find_containing(path) == [item for item in items if keys.is_prefix(item.key, path)]
        assert index.find_overlapping(path) == [item for item in items if keys.is_overlapping(item.key, path)]

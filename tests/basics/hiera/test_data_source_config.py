"""The ``data_sources`` setting."""

import re
from collections.abc import Sequence
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.hiera.data_source_config import DEFAULT_DATA_SOURCES, apply_entries
from configdb_sync.basics.hiera.data_sources import DataSource, find_name_problem, find_path_problem
from configdb_sync.basics.hiera.layouts import Layout
from configdb_sync.errors import SettingsError

BASE = (
    DataSource("plugins/*", "plugins/*"),
    DataSource("override/node", "override/node/%{fqdn}"),
    DataSource("globals", "globals"),
)


def list_names(sources: Sequence[DataSource]) -> list[str]:
    return [source.name for source in sources]


def test_empty_setting_leaves_the_defaults_unchanged() -> None:
    assert apply_entries([], BASE) == BASE


def test_each_entry_format_adds_to_the_defaults() -> None:
    sources = apply_entries(
        [
            "extra",
            "mine=override/mine/%{::uid}",
            {"name": "a=b", "path": "odd/a=b"},
            {"name": "plain"},
            "more/*",
            " spaced = s/t ",
        ],
        BASE,
    )
    assert sources == (
        *BASE,
        DataSource("extra", "extra"),
        DataSource("mine", "override/mine/%{::uid}"),
        DataSource("a=b", "odd/a=b"),
        DataSource("plain", "plain"),
        DataSource("more/*", "more/*"),
        DataSource("spaced", "s/t"),
    )


def test_minus_removes_a_data_source_or_family() -> None:
    assert list_names(apply_entries(["-globals", "-plugins/*"], BASE)) == ["override/node"]


def test_removing_a_default_of_the_other_layout_is_not_an_error() -> None:
    assert apply_entries(["-cluster"], DEFAULT_DATA_SOURCES[Layout.FUEL9]) == DEFAULT_DATA_SOURCES[Layout.FUEL9]
    assert "cluster" not in list_names(apply_entries(["-cluster"], DEFAULT_DATA_SOURCES[Layout.FUEL10]))


def test_existing_name_keeps_its_position_with_the_new_path() -> None:
    _, second_source, _ = apply_entries(["override/node=nodes/%{uid}"], BASE)
    assert second_source == DataSource("override/node", "nodes/%{uid}")


def test_path_of_a_removed_data_source_can_be_given_a_new_name() -> None:
    assert apply_entries(["-globals", "all=globals"], BASE)[-1] == DataSource("all", "globals")


def test_repeated_entry_is_ignored() -> None:
    assert apply_entries(["extra", "globals", "extra"], BASE) == (*BASE, DataSource("extra", "extra"))


@pytest.mark.parametrize(
    ("entry", "reason"),
    [
        ("", "relative path"),
        ("=", "relative path"),
        ("a=", "relative path"),
        ("=a", "the name is empty"),
        ("-", "no data source '' to remove"),
        ("-globls", "no data source 'globls' to remove"),
        ("/etc/hiera/globals", "relative path"),
        ("../secret", "relative path"),
        ("a//b", "relative path"),
        ("globals.yaml", "must not end in .yaml"),
        ("a\x00b", "control characters"),
        ("a\\b", "backslash"),
        ("override/%{fqdn}", "a path with placeholders needs a name"),
        ("x=override/%{fqdn", "not closed"),
        ("x=%{hiera('y')}", "not a variable"),
        ("p=plugins/*", "ends in '*' cannot be given a name"),
        ("a*b", "only as its last segment"),
        ("*/a", "only as its last segment"),
        ("a/*/*", "only as its last segment"),
        ("%{uid}/*", "must not contain placeholders"),
        ("/*", "relative path"),
        ("2", "is a number"),
        ("+1_0=ten", "is a number"),
        ("٣", "is a number"),
        ("bookkeeping", "reserved"),
        ("action/move", "ends in action/move"),
        ("x/action/move=x", "ends in action/move"),
        ("n" * 129 + "=n", "longer than 128"),
        ("all=globals", "'globals' has the same path"),
        ("mine=override/node/%{::fqdn}", "'override/node' has the same path"),
        (5, "not recognized"),
        (None, "not recognized"),
        (["globals"], "not recognized"),
        ({}, "not recognized"),
        ({"path": "x"}, "not recognized"),
        ({"name": "x", "file": "y"}, "not recognized"),
        ({"name": 5}, "not recognized"),
        ({"name": "x", "path": None}, "not recognized"),
        ({"name": "-x", "path": "x"}, "start with '-'"),
        ({"name": "a*", "path": "x"}, "contain '*'"),
        ({"name": "\ud800", "path": "x"}, "control characters"),
    ],
)
def test_invalid_entry_is_reported_with_reason_and_syntax(entry: Json, reason: str) -> None:
    with pytest.raises(SettingsError, match=re.escape(reason)) as excinfo:
        apply_entries([entry], BASE)
    text = str(excinfo.value)
    assert ascii(entry)[:100] in text
    assert 'write each entry as "name", "name=path"' in text
    assert len(text) < 500


def test_two_paths_for_one_name_are_rejected() -> None:
    with pytest.raises(SettingsError, match="gives x the path a"):
        apply_entries(["x=a", "x=b"], BASE)


@pytest.mark.parametrize("entries", ["globals", {"globals": "x"}])
def test_non_list_is_rejected(entries: Json) -> None:
    with pytest.raises(SettingsError, match="must be a list"):
        apply_entries(entries, BASE)


@pytest.mark.slow
@given(st.lists(st.text(max_size=12) | st.sampled_from(["-globals", "x=y/%{uid}", "q/*", "*"]) | st.none(), max_size=6))
def test_arbitrary_entries_are_valid_or_rejected(entries: list[Json]) -> None:
    try:
        sources = apply_entries(entries, BASE)
    except SettingsError:
        return
    assert len(set(list_names(sources))) == len(sources)
    assert len({str(source.template) for source in sources}) == len(sources)
    for source in sources:
        assert find_path_problem(source.path) is None
        assert source.is_family or find_name_problem(source.name) is None


BACKEND_DIRECTORY = Path(__file__).resolve().parents[3] / "deployment_scripts/puppet/configdb/lib/configdb_hiera"


def read_ruby_word_list(relative_path: str, constant_name: str) -> list[str]:
    """Return the words of a ``%w[...]`` in a file of the Hiera backend."""
    match = re.search(
        rf"\b{constant_name} = %w\[([^\]]*)\]", (BACKEND_DIRECTORY / relative_path).read_text(encoding="utf-8")
    )
    assert match is not None
    return match[1].split()


def test_hiera_backend_has_the_same_data_source_names() -> None:
    """The backend lists the paths with placeholders, and the literal names that those patterns would also match."""
    sources = {
        source.name: source.path
        for source in (*DEFAULT_DATA_SOURCES[Layout.FUEL9], *DEFAULT_DATA_SOURCES[Layout.FUEL10])
    }
    ruby_patterns = re.findall(
        r"^ +'(.+)' => '(.+)',?$",
        (BACKEND_DIRECTORY / "data_source_names.rb").read_text(encoding="utf-8"),
        re.MULTILINE,
    )
    patterns = {re.sub(r"%\{[^}]*\}", "*", path): name for name, path in sources.items() if "%{" in path}
    assert dict(ruby_patterns) == patterns

    def matches_other_pattern(name: str) -> bool:
        return any(
            other_name != name and re.fullmatch(re.escape(pattern).replace(r"\*", "[^/]+"), name)
            for pattern, other_name in patterns.items()
        )

    literal_names = read_ruby_word_list("data_source_names.rb", "LITERAL_NAMES")
    assert sorted(literal_names) == sorted(name for name in sources if matches_other_pattern(name))


def test_the_hiera_backend_knows_the_same_base_files() -> None:
    """``setup/node.rb`` lists the base files in reverse order, because the last one wins when it merges them."""
    text = (BACKEND_DIRECTORY / "setup/node.rb").read_text(encoding="utf-8")
    layouts = re.search(r"LAYOUTS = \[(.+)\]\.freeze", text)
    assert layouts is not None
    files = [words.split() for words in re.findall(r"%w\[([^\]]*)\]", layouts[1])]
    assert files == [[path.removesuffix(".yaml") for path in reversed(layout.base_files)] for layout in Layout]
    for layout in Layout:
        source_names = {source.name for source in DEFAULT_DATA_SOURCES[layout]}
        assert set(read_ruby_word_list("setup/node.rb", "FILE_ONLY_SOURCES")) < source_names

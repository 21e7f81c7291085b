"""Escaping file names and sorting node IDs."""

import os

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.fuel.nodes.node_files import escape_name, is_printable_name


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("ldap.yaml", "ldap.yaml"),
        ("∑ é 名.yaml", "∑ é 名.yaml"),
        (os.fsdecode(b"a\xffb"), "a\\xffb"),
        ("a\nb\x1b[1m\u2028", "a\\x0ab\\x1b[1m\\u2028"),
        ("a\\xffb", "a\\\\xffb"),
        ("\ud800", "\\ud800"),
    ],
)
def test_unprintable_names_are_escaped(name: str, text: str) -> None:
    assert escape_name(name) == text
    assert is_printable_name(name) == (name == text)


@given(st.binary(max_size=12), st.binary(max_size=12))
def test_different_names_are_escaped_differently(first: bytes, second: bytes) -> None:
    assert (escape_name(os.fsdecode(first)) == escape_name(os.fsdecode(second))) == (first == second)


def test_node_ids_sort_naturally() -> None:
    names = ["10", "2", "x", "07", "7", "1a", "", "x10", "x9"]
    assert sorted(names, key=natural_sort_key) == ["", "1a", "2", "07", "7", "10", "x", "x9", "x10"]


def test_very_long_numbers_can_be_sorted() -> None:
    names = ["1" + "0" * 5000, "9" * 5000, "9" * 4999, "10"]
    assert sorted(names, key=natural_sort_key) == names[::-1]


@pytest.mark.slow
@given(st.lists(st.text()))
def test_sort_order_does_not_depend_on_input_order(names: list[str]) -> None:
    reversed_names = names[::-1]
    assert sorted(names, key=natural_sort_key) == sorted(reversed_names, key=natural_sort_key)

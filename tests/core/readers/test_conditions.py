"""The keys whose change makes Fuel run a task (U34)."""

from __future__ import annotations

import pytest

from configdb_sync.core.readers.conditions import find_condition_keys


@pytest.mark.parametrize(
    ("condition", "keys"),
    [
        ("changed($.debug)", "debug"),
        ("changedAny($.debug, $.nova.workers)", "debug nova"),
        ("changedAll($.a, $.b) or deleted($.c)", "a b c"),
        ("$.uid in added($.nodes).uid", "nodes"),
        ("changedAny (\n  $ . debug,\n  $\n  .get( 'nova' ))", "debug nova"),
        # What only switches a task on or off is not compared.
        ("$.ceilometer.enabled and changed($.debug) and not $.get('ironic')", "debug"),
        ("changed($.a) and len($.b) > 0 and changed($.c)", "a c"),
        ("unchanged($.a) or changed($.b)", "b"),
        ("""changedAny($.get('use-ssl'), $.get("a::b", {}))""", "use-ssl a::b"),
        ("changed($.get('nova', {}).get('workers', 2))", "nova"),
        ("changed($.get('a', $.get('b', $.c))) and $.d", "a b c"),
        ("changed($.getter)", "getter"),
        ("changed(len($.nodes) > 1)", "nodes"),
        # In these methods, `$` is an element.
        ("changedAny($.nodes.where($.role = 'controller').select($.uid), $.debug)", "nodes debug"),
        ("changed($.network_metadata.nodes.values().where($.roles.any($.matches('a(b'))))", "network_metadata"),
        ("changed($.roles.select($)) or changed($.debug)", "roles debug"),
        ("changedAny($.a + ')', $.b + \")\", $.c)", "a b c"),
        ("$.name = 'changed($.a)' or changed($.b + '$.c' + \"$\")", "b"),
        ("changed($.a + $variable.b)", "a"),
        (")) changed($.a", "a"),
    ],
)
def test_compared_keys_are_found(condition: str, keys: str) -> None:
    assert find_condition_keys(condition) == frozenset(keys.split())


@pytest.mark.parametrize(
    "condition",
    [
        None,
        "",
        "true",
        "$.ceilometer.enabled",
        "changed($)",
        "changedAny($.debug, $)",
        "changed($.get($.role))",
        "changedAny($.debug, $.values())",
        "changedAny($.debug, $['nova'])",
    ],
)
def test_task_needs_no_change_if_it_compares_nothing_or_possibly_everything(condition: str | None) -> None:
    assert find_condition_keys(condition) is None


@pytest.mark.parametrize("unit", ["a", " ", "(", "'", "$", "$.", "$ ", "$.get(", "$.get('", "f($.a ", "a "])
def test_hostile_condition_takes_linear_time(unit: str) -> None:
    """At this length, a quadratic scan would take many minutes."""
    assert find_condition_keys(f"changed($.debug) or {unit * 200_000}") == frozenset({"debug"})

"""Finds the keys whose change makes Fuel run a task, from the task's YAQL condition. Nothing is evaluated."""

from __future__ import annotations

import re

_COMPARISONS = frozenset({"changed", "changedAny", "changedAll", "added", "deleted"})
"""Nailgun's functions that compare the data with that of the task's last run."""

_LAMBDA_METHODS = frozenset(
    {"where", "select", "selectMany", "any", "all", "orderBy", "groupBy", "toDict", "aggregate", "takeWhile"}
)
"""In the arguments of these methods, ``$`` is an element instead of the node's data."""

_TOKEN = re.compile(
    r"""(?P<data>\$(?!\w))(?:\s*+\.\s*+(?:(?P<get>get)\s*+\(\s*+['"](?P<quoted>[^'"]*+)['"]|(?P<key>\w++)(?!\s*+\()))?"""
    r"""|(?:(?P<function>\w++)\s*+)?(?P<start>\()|(?P<end>\))|'[^']*+'|"[^"]*+"|\w++"""
)


def find_condition_keys(condition: str | None) -> frozenset[str] | None:
    """Return the top-level keys that a condition compares with the last run, or None if no change is needed.

    Fuel runs a task of the second kind in every deployment. That includes ``changed($)``, because the data has the
    statuses of the nodes. For example, ``$.ceilometer.enabled and changedAny($.debug, $.get('nova', {}).workers)``
    compares ``debug`` and ``nova``.
    """
    keys: set[str] = set()
    # For each open parenthesis: whether it is inside a comparison, and whether it is inside a lambda.
    scopes = [(False, False)]
    for token in _TOKEN.finditer(condition or ""):
        is_compared, is_element = scopes[-1]
        if token["data"] and is_compared and not is_element:
            key = token["quoted"] or token["key"]
            if key is None:
                return None
            keys.add(key)
        if token["get"] or token["start"]:
            function = token["function"]
            scopes.append((is_compared or function in _COMPARISONS, is_element or function in _LAMBDA_METHODS))
        elif token["end"] and len(scopes) > 1:
            scopes.pop()
    return frozenset(keys) or None

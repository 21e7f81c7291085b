"""What the nodes' files should hold, computed naively from the specified behavior.

This is the oracle of ``test_machine.py``, so it must import nothing from the package. A node has one role here, so
rules never conflict.
"""

from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any, NamedTuple

HIERARCHY = ("override/node", "globals", "astute")
REMOVED = "<removed>"

Files = dict[str, dict[str, Any]]
"""The contents of a node's files, by data source."""


class Rule(NamedTuple):
    """A rule. ``scope`` is ``all``, a role or a node ID, and ``expiry`` is in seconds."""

    scope: str | int
    key: str
    value: Any
    source: str | None = None
    expiry: float | None = None
    manager: str | None = None

    @property
    def id(self) -> tuple[str | int, str, bool]:
        return self.scope, self.key, self.expiry is not None

    @property
    def precedence(self) -> tuple[bool, bool, int, bool, str]:
        """The sort key: the rule that sorts last wins. The order in which rules were set never matters."""
        is_node_rule, depth, is_temporary = isinstance(self.scope, int), self.key.count("."), self.expiry is not None
        return self.scope != "all", is_node_rule, depth, is_temporary, self.key


@dataclass
class Model:
    """Fuel's latest files by node, the rules, and raw overrides by node (None: environment), data source and key."""

    fuel: dict[int, Files] = field(default_factory=dict)
    rules: list[Rule] = field(default_factory=list)
    raw: dict[tuple[int | None, str, str], Any] = field(default_factory=dict)

    def predict_files(self, node_id: int, now: float) -> Files:
        """Return what a node's files hold after a sync."""
        files = {source: deepcopy(self.fuel[node_id].get(source, {})) for source in HIERARCHY}
        blocked_keys = set()
        for level in (None, node_id):
            for (raw_level, source, key), value in self.raw.items():
                if raw_level == level:
                    files[source][key] = deepcopy(value)
                    if level == node_id:
                        blocked_keys.add(key)
        scopes = ("all", files["astute"]["role"].removeprefix("primary-"), node_id)
        for rule in sorted(self.rules, key=lambda rule: rule.precedence):
            is_in_force = rule.scope in scopes and (rule.expiry is None or now < rule.expiry)
            if is_in_force and rule.key.split(".")[0] not in blocked_keys:
                _apply_rule(files, rule)
        return files

    def predict_own_globals(self, node_id: int, now: float, document: dict[str, Any]) -> dict[str, Any]:
        """Return the node's own values in a new ``globals``, whose ``workers`` the task has copied from ``astute``."""
        own_files, workers = self.fuel[node_id], document["workers"]
        old_workers = own_files.get("globals", {}).get("workers", REMOVED)
        is_override = self.predict_files(node_id, now)["globals"].get("workers", REMOVED) == workers != old_workers
        return document | {"workers": own_files["astute"]["workers"] if is_override else workers}


def _apply_rule(files: Files, rule: Rule) -> None:
    """Apply a rule in place, to its data source or else to those that Hiera would read the key from."""
    path = rule.key.split(".")
    first_source = next((source for source in HIERARCHY if path[0] in files[source]), "override/node")
    default_sources = {first_source, *(source for source in HIERARCHY if _has_path(files[source], path))}
    for source in [rule.source] if rule.source else default_sources:
        lower_files = [files[lower] for lower in HIERARCHY[HIERARCHY.index(source) :]]
        base = next(({path[0]: deepcopy(file[path[0]])} for file in lower_files if path[0] in file), {})
        if rule.value == REMOVED and not _has_path(base, path):
            continue
        mapping = base
        for name in path[:-1]:
            mapping = mapping.setdefault(name, {})
        if rule.value == REMOVED:
            del mapping[path[-1]]
        else:
            mapping[path[-1]] = deepcopy(rule.value)
        files[source] |= base


def _has_path(value: Any, path: list[str]) -> bool:
    return not path or (path[0] in value and _has_path(value[path[0]], path[1:]))

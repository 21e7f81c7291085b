"""What the nodes' files should hold, computed naively from the specified behavior.

This is the oracle of ``test_machine.py``, so it must import nothing from the package. A node has one role here, so
rules never conflict.
"""

from collections.abc import Iterator
from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any, NamedTuple

HIERARCHY = ("override/node", "globals", "astute")
REMOVED = "<removed>"

type Files = dict[str, dict[str, Any]]
"""The contents of a node's files, by data source."""

type KeyPath = tuple[str, ...]

type RawBlocks = dict[tuple[int | None, str, str], Any]
"""Raw overrides by node (None for the environment), data source and top-level key. All of their leaves are pinned."""


class Rule(NamedTuple):
    """A rule. ``scope`` is ``all``, a role or a node ID, and ``expiry`` is in seconds."""

    scope: str | int
    key: str
    value: Any
    source: str | None = None
    expiry: float | None = None
    manager: str | None = None
    replace: bool = False

    @property
    def id(self) -> tuple[str | int, str, bool]:
        return self.scope, self.key, self.expiry is not None

    @property
    def path(self) -> KeyPath:
        return tuple(self.key.split("."))

    @property
    def precedence(self) -> tuple[bool, bool, int, bool, str]:
        """The sort key: the rule that sorts last wins. The order in which rules were set never matters."""
        is_node_rule, depth, is_temporary = isinstance(self.scope, int), self.key.count("."), self.expiry is not None
        return self.scope != "all", is_node_rule, depth, is_temporary, self.key

    @property
    def leaves(self) -> dict[KeyPath, Any]:
        """The keys that the rule names, with their values."""
        return {self.path: self.value} if self.replace else dict(iter_leaves(self.value, self.path))

    def is_expired(self, now: float) -> bool:
        return self.expiry is not None and self.expiry <= now

    def find_overlap(self, other: Rule) -> list[KeyPath]:
        """Return the rule's leaves that equal, contain or lie inside a leaf of ``other``."""
        return [path for path in self.leaves if any(_is_prefix(*sorted((path, key), key=len)) for key in other.leaves)]


class _Write(NamedTuple):
    """One leaf of a rule or raw override."""

    path: KeyPath
    value: Any
    source: str | None
    replace: bool = False
    is_raw: bool = False


@dataclass
class Model:
    """Fuel's latest files by node, and the overrides."""

    fuel: dict[int, Files] = field(default_factory=dict)
    rules: list[Rule] = field(default_factory=list)
    raw: RawBlocks = field(default_factory=dict)

    def predict_files(self, node_id: int, now: float) -> Files:
        """Return what a node's files hold after a sync."""
        fuel = {source: self.fuel[node_id].get(source, {}) for source in HIERARCHY}
        scopes = ("all", fuel["astute"]["role"].removeprefix("primary-"), node_id)
        rule_writes = [
            _Write(path, value, rule.source, rule.replace)
            for rule in sorted(self.rules, key=lambda rule: rule.precedence)
            if rule.scope in scopes and not rule.is_expired(now)
            for path, value in rule.leaves.items()
        ]
        node_writes = self._list_raw_writes(node_id)
        writes = [*self._list_raw_writes(None), *rule_writes, *node_writes]
        # In a file that lacks its key, a raw override borrows the block of a lower file, with the overrides there.
        borrowed: dict[tuple[str, str], list[_Write]] = {
            (source, write.path[0]): []
            for source in reversed(HIERARCHY)
            for write in writes
            if write.is_raw and write.source == source and write.path[0] not in fuel[source]
        }
        files = deepcopy(fuel)
        for source, key in borrowed:
            files[source][key] = _copy_block(files, source, key)
        for write in writes:
            # A rule is not added to a file in which it would hide the node's raw override.
            is_beaten = not write.is_raw and any(_is_prefix(raw.path, write.path) for raw in node_writes)
            for source in _choose_sources(files, write):
                if not is_beaten or _has_path(fuel[source], write.path):
                    _apply_write(files, source, write)
                    borrowed.get((source, write.path[0]), []).append(write)
        for (source, key), own_writes in borrowed.items():
            del files[source][key]
            for write in own_writes:
                _apply_write(files, source, write)
        return files

    def predict_own_globals(self, node_id: int, now: float, document: dict[str, Any]) -> dict[str, Any]:
        """Return the node's own values in a new ``globals``, whose ``workers`` the task has copied from ``astute``."""
        own_files, workers = self.fuel[node_id], document["workers"]
        old_workers = own_files.get("globals", {}).get("workers", REMOVED)
        is_override = self.predict_files(node_id, now)["globals"].get("workers", REMOVED) == workers != old_workers
        return document | {"workers": own_files["astute"]["workers"] if is_override else workers}

    def find_rivals(self, new_rule: Rule, now: float) -> list[Rule]:
        """Return the rules of other owners that ``new_rule`` overlaps. An overlap that was once forced is accepted."""
        rules = [rule for rule in self.rules if rule.scope == new_rule.scope and not rule.is_expired(now)]
        return [
            rule
            for rule in rules
            if rule.manager != new_rule.manager
            and rule.find_overlap(new_rule)
            and not any(old.id == new_rule.id and rule.find_overlap(old) for old in rules)
        ]

    def take_over(self, kept_rules: list[Rule], new_rules: list[Rule], now: float) -> list[Rule]:
        """Return the rules after ``new_rules`` were added to ``kept_rules`` with force."""
        rules = {rule.id: rule for rule in kept_rules}
        for new_rule in new_rules:
            for rival in self.find_rivals(new_rule, now):
                if rival.id in rules:
                    rules |= {rest.id: rest for rest in _give_way(rules.pop(rival.id), new_rule)}
        return [*rules.values(), *new_rules]

    def _list_raw_writes(self, node_id: int | None) -> list[_Write]:
        return [
            _Write(path, value, source, is_raw=True)
            for (level, source, key), block in self.raw.items()
            if level == node_id
            for path, value in iter_leaves(block, (key,))
        ]


def iter_leaves(value: Any, path: KeyPath = ()) -> Iterator[tuple[KeyPath, Any]]:
    """Yield the scalars, lists and empty mappings in a value, with their paths."""
    if isinstance(value, dict) and (value or not path):
        for name, item in value.items():
            yield from iter_leaves(item, (*path, name))
    else:
        yield path, value


def build_mapping(leaves: dict[KeyPath, Any]) -> dict[str, Any]:
    """Return the nested mapping that has these leaves."""
    root: dict[str, Any] = {}
    for path, value in leaves.items():
        _make_parents(root, path)[path[-1]] = deepcopy(value)
    return root


def _give_way(rule: Rule, winner: Rule) -> list[Rule]:
    """Return what remains of a rule whose keys are taken over.

    A rule that loses anyway stays if the winner is temporary, or sets only a part of its value.
    """
    lost = rule.find_overlap(winner)
    is_partial = all(len(path) < len(winner.path) for path in lost)
    if not lost or (rule.precedence < winner.precedence and (winner.expiry is not None or is_partial)):
        return [rule]
    rest = {path[len(rule.path) :]: value for path, value in rule.leaves.items() if path not in lost}
    return [rule._replace(value=build_mapping(rest))] if rest else []


def _choose_sources(files: Files, write: _Write) -> list[str]:
    """Return the write's data source, or else those that Hiera would read the key from."""
    if write.source:
        return [write.source]
    first_source = next((source for source in HIERARCHY if write.path[0] in files[source]), "override/node")
    return [source for source in HIERARCHY if source == first_source or _has_path(files[source], write.path)]


def _copy_block(files: Files, source: str, key: str) -> Any:
    """Return a copy of the block that Hiera finds in ``source`` or below it, or an empty mapping."""
    return next(
        (deepcopy(files[lower][key]) for lower in HIERARCHY[HIERARCHY.index(source) :] if key in files[lower]), {}
    )


def _apply_write(files: Files, source: str, write: _Write) -> None:
    key, name = write.path[0], write.path[-1]
    base = {key: _copy_block(files, source, key)}
    if write.value == REMOVED and not _has_path(base, write.path):
        return
    mapping = _make_parents(base, write.path)
    if write.value == REMOVED:
        del mapping[name]
    elif write.value == {} and not write.replace:
        mapping.setdefault(name, {})
    else:
        mapping[name] = deepcopy(write.value)
    files[source] |= base


def _make_parents(mapping: dict[str, Any], path: KeyPath) -> dict[str, Any]:
    for name in path[:-1]:
        mapping = mapping.setdefault(name, {})
    return mapping


def _has_path(value: Any, path: KeyPath) -> bool:
    return not path or (path[0] in value and _has_path(value[path[0]], path[1:]))


def _is_prefix(prefix: KeyPath, path: KeyPath) -> bool:
    return path[: len(prefix)] == prefix

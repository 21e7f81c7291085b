"""Where a node is in ConfigDB's hierarchy (U6, U16): from its facts, or from its ID and FQDN.

A hierarchy's levels have templates: ``cluster=%{deployment_id},nodes=%{fqdn}``. The last level is the nodes' own. A
document belongs to the value of its own level, whatever the values of the levels above it. Pure.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import cached_property

from configdb_sync.common.jsonvalues import Document, Json
from configdb_sync.common.names import LevelPath
from configdb_sync.errors import NodeError, SettingsError
from configdb_sync.hiera.path_template import PathTemplate, expand, parse
from configdb_sync.settings.parsers import DEFAULT_LEVELS, Levels

KnownFqdns = Mapping[str, Collection[str]]
"""The FQDNs under which runs saw nodes, by identity."""

_LEVELS_KEY = "levels"
_FACT_PATTERNS = {"uid": "[0-9]+"}
_NON_NUMERIC_PATTERN = r"(?![0-9]+\Z).+"  # Digits alone are a node's id.


def format_levels(levels: Levels) -> str:
    """Return levels as ``--levels`` takes them."""
    return ",".join(f"{name}={template}" for name, template in levels)


def read_recorded_levels(document: Document) -> Levels | None:
    """Return the levels that an environment's root records name; None if they name none (someone else wrote there)."""
    found = document.get(_LEVELS_KEY)
    if not isinstance(found, list) or not found:
        return None
    pairs = [tuple(one) for one in found if isinstance(one, list) and len(one) == 2]
    if len(pairs) < len(found) or not all(isinstance(text, str) for pair in pairs for text in pair):
        return None
    levels = tuple((str(name), str(template)) for name, template in pairs)
    try:
        Addresses(0, levels).validate()
    except SettingsError:
        return None
    return levels


def record_levels(document: Document, levels: Levels) -> dict[str, Json]:
    """Return the root records with these levels in place of those that they name."""
    return {**document, _LEVELS_KEY: [list(level) for level in levels]}


@dataclass(frozen=True)
class Addresses:
    """The places of one environment's nodes under these levels."""

    environment: int
    levels: Levels = DEFAULT_LEVELS

    def validate(self) -> None:
        """Raise ``SettingsError`` for a template that can't be read."""
        for name, template in self.levels:
            try:
                parse(template)
            except ValueError as error:
                raise SettingsError(
                    f"levels: {name}={template} can't be read: {error}",
                    hint="like cluster=%{deployment_id},nodes=%{uid}",
                ) from None

    def starts_with(self, levels: Levels) -> bool:
        """Return whether ``levels`` are the first of these, with templates that mean the same."""
        return _parse_templates(levels) == self._templates[: len(levels)]

    @cached_property
    def _templates(self) -> tuple[tuple[str, PathTemplate], ...]:
        return _parse_templates(self.levels)

    @property
    def node_level(self) -> str:
        """The name of the level that the nodes are at."""
        return self.levels[-1][0]

    @property
    def constant_levels(self) -> dict[str, str]:
        """The values of the levels that are the same for all nodes, by level name."""
        facts = self._build_facts("", None)
        return {
            name: expand(template, facts)
            for name, template in self._templates
            if set(template.facts) <= {"deployment_id"}
        }

    def resolve_facts(self, facts: Mapping[str, Json]) -> LevelPath:
        """Return the place of a node with these facts. Raises ``NodeError`` if they don't suffice."""
        return tuple((name, self._expand_level(name, template, facts)) for name, template in self._templates)

    def _expand_level(self, name: str, template: PathTemplate, facts: Mapping[str, Json]) -> str:
        try:
            return expand(template, facts)
        except ValueError as error:
            raise NodeError(f"its hierarchy level {name} is unknown: {error}") from None

    def _build_facts(self, node: str, fqdn: str | None) -> dict[str, Json]:
        return {"uid": node, "deployment_id": str(self.environment), **({} if fqdn is None else {"fqdn": fqdn})}

    def resolve_node(self, node: str, fqdn: str | None) -> LevelPath | None:
        """Return the place of a node of which no more is known, None if its levels ask for other facts."""
        if self.levels == DEFAULT_LEVELS and node.isalnum():
            return (("nodes", node),)  # as nearly always, and there are many
        try:
            return self.resolve_facts(self._build_facts(node, fqdn))
        except NodeError:
            return None

    def get_level_value(self, node: str, fqdn: str | None) -> str | None:
        """Return the value that the nodes' level has for a node, None if it is unknown."""
        own = Addresses(self.environment, self.levels[-1:]).resolve_node(node, fqdn)
        return None if own is None else own[0][1]

    def is_node_value(self, text: str) -> bool:
        """Return whether a text could be the value of some node's level."""
        parts = self._templates[-1][1].parts
        shapes = {**_FACT_PATTERNS, "deployment_id": str(self.environment)}
        pattern = "".join(
            shapes.get(part, _NON_NUMERIC_PATTERN if parts[::2] == ("", "") else ".+") if place % 2 else re.escape(part)
            for place, part in enumerate(parts)
        )
        return re.fullmatch(pattern, text) is not None


def _parse_templates(levels: Levels) -> tuple[tuple[str, PathTemplate], ...]:
    return tuple((name, parse(template)) for name, template in levels)

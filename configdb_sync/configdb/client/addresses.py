"""Compute a node's level path in ConfigDB from its facts, or from its ID and FQDN.

Each hierarchy level has a template, as in ``cluster=%{deployment_id},nodes=%{fqdn}``. The last level identifies the
node. ConfigDB locates a document by the last level in its path only, so ``cluster=1,nodes=2`` and ``cluster=3,nodes=2``
refer to the same document.
"""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import cached_property

import msgspec

from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.hiera.path_template import PathTemplate, expand, parse
from configdb_sync.basics.settings.parsers import DEFAULT_LEVELS, Levels
from configdb_sync.errors import NodeError, SettingsError

KnownFqdns = Mapping[str, Collection[str]]
"""The FQDNs that earlier syncs recorded for each node ID."""

_LEVELS_KEY = "levels"
_FACT_PATTERNS = {"uid": "[0-9]+"}
_NON_NUMERIC_PATTERN = r"(?![0-9]+\Z).+"  # A value with only digits is a node ID.


def format_levels(levels: Levels) -> str:
    """Format levels in the syntax of the ``levels`` setting."""
    return ",".join(f"{name}={template}" for name, template in levels)


def read_recorded_levels(document: Document) -> Levels | None:
    """Return the level templates that ``with_recorded_levels`` stored in a document.

    Returns None if the templates are missing or invalid.
    """
    try:
        levels: Levels = msgspec.convert(document.get(_LEVELS_KEY), Levels)
        Addresses(environment=0, levels=levels).validate()
    except ValueError, SettingsError:
        return None
    return levels or None


def with_recorded_levels(document: Document, levels: Levels) -> dict[str, Json]:
    """Return a copy of ``document`` that records the ``levels`` setting, such as ``nodes=%{uid}``.

    ``document`` is the environment's document in ``bookkeeping``, the data source for configdb-sync's own metadata.
    """
    return {**document, _LEVELS_KEY: [list(level) for level in levels]}


@dataclass(frozen=True)
class Addresses:
    """Computes the ConfigDB level path, such as ``nodes=2``, for each node of an environment."""

    environment: int
    levels: Levels = DEFAULT_LEVELS

    def validate(self) -> None:
        """Raise ``SettingsError`` if a template is invalid."""
        for name, template in self.levels:
            with SettingsError.wrap(
                ValueError,
                f"levels: {name}={template} is not a valid template",
                hint="use a value like cluster=%{deployment_id},nodes=%{uid}",
            ):
                parse(template)

    def starts_with(self, levels: Levels) -> bool:
        """Return whether ``levels`` matches the first levels of this ConfigDB hierarchy.

        Different spellings of a template, such as ``%{fqdn}`` and ``%{::fqdn}``, are treated as equal.
        """
        return _parse_templates(levels) == self._templates[: len(levels)]

    @cached_property
    def _templates(self) -> tuple[tuple[str, PathTemplate], ...]:
        return _parse_templates(self.levels)

    @property
    def node_level(self) -> str:
        """The name of the level that identifies a node."""
        name, _ = self.levels[-1]
        return name

    @property
    def is_keyed_by_id(self) -> bool:
        """Whether a node's ConfigDB level can be computed from its ID alone.

        This is true for the template ``nodes=%{uid}``, and false for ``nodes=%{fqdn}``. If it is true, two nodes can
        never share a level, because node IDs are unique.
        """
        return self.get_level_value("1", None) != self.get_level_value("2", None)

    @property
    def constant_levels(self) -> dict[str, str]:
        """The ConfigDB levels that all nodes of the environment share, as a mapping of names to values.

        For example, the template ``cluster=%{deployment_id}`` produces ``{"cluster": "5"}`` in environment 5.
        """
        facts = self._build_facts(node_id="", fqdn=None)
        return {
            name: expand(template, facts)
            for name, template in self._templates
            if set(template.facts) <= {"deployment_id"}
        }

    def resolve_facts(self, facts: Mapping[str, Json]) -> LevelPath:
        """Return the level path of a node. Raises ``NodeError`` if a required fact is missing."""
        return tuple((name, self._expand_level(name, template, facts)) for name, template in self._templates)

    def _expand_level(self, level_name: str, template: PathTemplate, facts: Mapping[str, Json]) -> str:
        with NodeError.wrap(ValueError, f"cannot determine the hierarchy level {level_name}"):
            return expand(template, facts)

    def _build_facts(self, node_id: str, fqdn: str | None) -> dict[str, Json]:
        """Return the facts available without contacting the node: its ID, its environment and, if known, its FQDN."""
        return {"uid": node_id, "deployment_id": str(self.environment), **({} if fqdn is None else {"fqdn": fqdn})}

    def resolve_node(self, node_id: str, fqdn: str | None) -> LevelPath | None:
        """Return a node's level path from its ID and FQDN, or None if the templates need other facts."""
        if self.levels == DEFAULT_LEVELS and node_id.isalnum():
            return (("nodes", node_id),)  # fast path for the usual configuration
        try:
            return self.resolve_facts(self._build_facts(node_id, fqdn))
        except NodeError:
            return None

    def get_level_value(self, node_id: str, fqdn: str | None) -> str | None:
        """Return the level value that identifies a node, such as ``2`` in ``nodes=2``.

        Returns None if the level's template requires facts that cannot be derived from the arguments.
        """
        level_path = Addresses(self.environment, self.levels[-1:]).resolve_node(node_id, fqdn)
        if level_path is None:
            return None
        [(_, level_value)] = level_path
        return level_value

    def matches_node_template(self, level_value: str) -> bool:
        """Return whether ``level_value`` has the right form to identify a node in ConfigDB.

        For example, with the template ``nodes=node-%{uid}``, ``node-2`` matches and ``rack-2`` does not.
        """
        _, template = self._templates[-1]
        is_single_fact = template.parts[::2] == ("", "")  # the parts alternate between literal text and fact names
        default_pattern = _NON_NUMERIC_PATTERN if is_single_fact else ".+"
        fact_patterns = {**_FACT_PATTERNS, "deployment_id": str(self.environment)}
        pattern = "".join(
            fact_patterns.get(part, default_pattern) if index % 2 else re.escape(part)
            for index, part in enumerate(template.parts)
        )
        return re.fullmatch(pattern, level_value) is not None


def _parse_templates(levels: Levels) -> tuple[tuple[str, PathTemplate], ...]:
    return tuple((name, parse(template)) for name, template in levels)

"""What listing and changing overrides return."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from configdb_sync.errors import ProductError
from configdb_sync.hiera.keys import KeyPath
from configdb_sync.jsonvalues import Slot
from configdb_sync.masking import Masker
from configdb_sync.overrides.node_data import RawOverride
from configdb_sync.overrides.rules import Change, Rule
from configdb_sync.overrides.states import NodeState
from configdb_sync.overrides.warnings import OverrideWarning


@dataclass(frozen=True)
class OverrideStatus:
    """A rule or raw override with its state on each node.

    Attributes:
        value: The value with secrets masked, or ``ABSENT`` for a rule that removes its key.
        nodes: The state by node ID. Empty if the rule has expired, or if the override applies to no known node.
    """

    override: Rule | RawOverride
    value: Slot
    nodes: Mapping[str, NodeState]
    is_expired: bool = False

    @property
    def key(self) -> KeyPath:
        """The overridden key."""
        return self.override.key if isinstance(self.override, Rule) else (self.override.address.key,)

    @property
    def has_effect(self) -> bool:
        """Whether at least one node has the value, or gets it at the next sync."""
        return any(state.has_effect for state in self.nodes.values())

    def group_nodes(self) -> dict[NodeState, list[str]]:
        """Return the node IDs for each state."""
        groups: dict[NodeState, list[str]] = {}
        for node_id, state in self.nodes.items():
            groups.setdefault(state, []).append(node_id)
        return groups


@dataclass(frozen=True)
class ValueChange:
    """A change of effective data that is the same on several nodes. Values are masked, and ``ABSENT`` if missing."""

    data_source: str
    key: KeyPath
    before: Slot
    after: Slot
    node_ids: list[str]


@dataclass(frozen=True)
class ChangeResult:
    """The outcome of changing rules, or of a dry run.

    Attributes:
        change: The history entry, or None if the rules already were as requested.
        statuses: The states of the requested and added rules.
        value_changes: How the nodes' effective data changes.
        warnings: The node IDs for each warning.
        masker: Masks the values of the rules in ``change``.
        errors: Failures to render after the rules were stored. The next sync repairs them.
    """

    change: Change | None
    statuses: tuple[OverrideStatus, ...]
    value_changes: tuple[ValueChange, ...]
    warnings: Mapping[OverrideWarning, list[str]]
    masker: Masker = field(repr=False)
    errors: tuple[ProductError, ...] = ()

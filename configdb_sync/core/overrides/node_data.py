"""The input of rendering: a node's own values, its hierarchy and its current overrides."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import NamedTuple, TypeAlias

from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.basics.common.names import LevelPath, format_level_path
from configdb_sync.basics.hiera.gaps import HierarchyGap
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.layers import is_caller_specific
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.ledger import KeyDigest, Ledger

Documents: TypeAlias = Mapping[str, Document]
"""Documents by data source."""

LevelDocuments: TypeAlias = Sequence[tuple[Document, Document]]
"""The values and overrides of one data source at consecutive levels, ending with the node's."""


class RawAddress(NamedTuple):
    """The location of a raw override. ``key`` is a top-level key, and empty ``levels`` mean the environment."""

    data_source: str
    levels: LevelPath
    key: str

    @property
    def location(self) -> str:
        """The document, for messages: ``in astute at /nodes/2/``."""
        return f"in {self.data_source} at {format_level_path(self.levels)}"


@dataclass(frozen=True)
class RawOverride:
    """An override that was written to ConfigDB directly. It replaces an entire top-level key.

    Attributes:
        hidden_by: The deeper level that wins on this node, if any.
        needs_rendering: ConfigDB would prefer a value at a deeper level, so the node needs a copy of the override.
    """

    address: RawAddress
    value: Json = field(repr=False)
    hidden_by: LevelPath | None = None
    needs_rendering: bool = False

    @property
    def key(self) -> KeyPath:
        """The top-level key, as a path like a rule's."""
        return (self.address.key,)

    @property
    def target(self) -> Json:
        """The value, under the name that a rule has for it."""
        return self.value


@dataclass(frozen=True)
class NodeData:
    """Everything about a node that its overrides depend on.

    Attributes:
        hierarchy: The data sources that every lookup reads, the highest priority first.
        values: The values without any override, for every data source that the node may have.
        rendered: The blocks that were last rendered from rules and inherited overrides.
        raw: The raw overrides at the node's level and above it.
        keys: The top-level keys that the data is restricted to, or None if it is complete.
        gaps: What else Hiera may read. Their positions refer to ``hierarchy``.
        missing_types: The resource types of the services that the node lacks. See ``node_services``.
        last_synced: The stored ``Ledger.synced``, if ``ledger`` has what the watch has seen in its place.
    """

    node: Node
    hierarchy: tuple[str, ...]
    values: Documents = field(repr=False)
    rendered: Documents = field(default_factory=dict, repr=False)
    raw: tuple[RawOverride, ...] = ()
    ledger: Ledger = field(default_factory=Ledger, repr=False)
    keys: Collection[str] | None = None
    gaps: tuple[HierarchyGap, ...] = ()
    missing_types: frozenset[str] = frozenset()
    last_synced: frozenset[KeyDigest] | None = field(default=None, repr=False)

    @property
    def synced_digests(self) -> frozenset[KeyDigest]:
        """What the last sync left in the files. The watch also notes keys that no sync has written yet (U42)."""
        return self.ledger.synced if self.last_synced is None else self.last_synced

    @classmethod
    def from_documents(
        cls,
        node: Node,
        hierarchy: Sequence[str],
        documents: Mapping[str, LevelDocuments],
        ledger: Ledger,
        keys: Collection[str] | None = None,
        *,
        gaps: tuple[HierarchyGap, ...] = (),
        missing_types: frozenset[str] = frozenset(),
        can_render: bool = True,
    ) -> NodeData:
        """Separate a node's stored documents into values, rendered blocks and raw overrides.

        Rules on different top-level keys are independent, so ``keys`` may restrict the data to some of them.
        Without ``can_render``, a value hides the overrides above its level, as it does in ConfigDB.
        """
        values: dict[str, dict[str, Json]] = {source: {} for source in documents}
        rendered: dict[str, dict[str, Json]] = {}
        raw_overrides = []
        for source, level_documents in documents.items():
            deepest_levels: dict[str, LevelPath] = {}
            for levels_above_node, (level_values, level_overrides) in enumerate(reversed(level_documents)):
                levels = node.levels[: len(node.levels) - levels_above_node]
                for key, block in _filter_keys(level_overrides, keys).items():
                    if levels_above_node == 0 and ledger.is_rendered(source, key, block):
                        rendered.setdefault(source, {})[key] = block
                    else:
                        address = RawAddress(source, levels, key)
                        raw_overrides.append(
                            RawOverride(address, block, deepest_levels.get(key), key in values[source])
                        )
                        deepest_levels.setdefault(key, levels)
                for key, block in _filter_keys(level_values, keys).items():
                    values[source].setdefault(key, block)
                    if not can_render:
                        deepest_levels.setdefault(key, levels)
        if keys is not None:
            ledger = replace(
                ledger,
                rendered=frozenset(entry for entry in ledger.rendered if entry.key in keys),
                pending=frozenset(entry for entry in ledger.pending if entry.key in keys),
                synced=frozenset(entry for entry in ledger.synced if entry.key[0] in keys),
            )
        return cls(node, tuple(hierarchy), values, rendered, tuple(raw_overrides), ledger, keys, gaps, missing_types)

    @property
    def visible_raw(self) -> list[RawOverride]:
        """The raw overrides that no deeper level hides."""
        return [override for override in self.raw if override.hidden_by is None]

    @cached_property
    def inherited(self) -> Documents:
        """The raw overrides above the node's level that apply to the node."""
        documents: dict[str, dict[str, Json]] = {}
        for override in self.raw:
            data_source, levels, key = override.address
            if override.hidden_by is None and levels != self.node.levels:
                documents.setdefault(data_source, {})[key] = override.value
        return documents

    @cached_property
    def base(self) -> Documents:
        """What rules are applied to: the node's own values with the inherited overrides."""
        return {
            **self.values,
            **{source: {**self.values[source], **blocks} for source, blocks in self.inherited.items()},
        }

    def is_read_conditionally(self, source: str) -> bool:
        """Return whether Hiera reads a data source only for some callers, or depending on an unknown variable."""
        return is_caller_specific(source) or any(gap.data_source == source for gap in self.gaps)

    def find_unread_gaps(self, effective: Documents, key: str) -> list[HierarchyGap]:
        """Return the gaps with unknown values that may hide a top-level key of the effective data."""
        depths = (index for index, source in enumerate(self.hierarchy) if key in effective.get(source, {}))
        search_depths = {key: next(depths, len(self.hierarchy))}
        return [gap for gap in self.gaps if gap.data_source is None and gap.may_affect(search_depths)]

    def compute_effective(self, rendered: Documents) -> Documents:
        """Return the effective data that ConfigDB gives with these rendered blocks. Empty data sources are omitted."""
        effective = {source: dict(values) for source, values in self.values.items()}
        for override in self.raw:
            if override.hidden_by is None and not override.needs_rendering:
                effective[override.address.data_source][override.address.key] = override.value
        for source in effective.keys() & rendered.keys():
            effective[source] |= rendered[source]
        return {source: document for source, document in effective.items() if document}


def _filter_keys(document: Document, keys: Collection[str] | None) -> Document:
    return document if keys is None else {key: value for key, value in document.items() if key in keys}

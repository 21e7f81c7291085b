"""The input for rendering a node: its base values, its Hiera hierarchy and its current overrides."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache
from typing import NamedTuple

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent
from configdb_sync.basics.common.names import LevelPath, format_level_path
from configdb_sync.basics.hiera.gaps import HierarchyGap
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.layers import is_caller_specific
from configdb_sync.configdb.client.model import VALUES, TaggedDocument
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.ledger import CopiedValue, KeyDigest, Ledger, compute_digest
from configdb_sync.core.overrides.render.derived_values import (
    DERIVED_KEYS,
    GLOBALS,
    is_derived_key,
    is_still_in_globals,
    list_input_keys,
)

type Documents = Mapping[str, Document]
"""Documents by data source."""

type LevelDocuments = Sequence[tuple[Document, Document]]
"""The (values, overrides) pairs of one data source at consecutive levels, ending with the node's level."""


class RawAddress(NamedTuple):
    """The location of a raw override. ``key`` is a top-level key, and empty ``levels`` mean the environment."""

    data_source: str
    levels: LevelPath
    key: str

    @property
    def location(self) -> str:
        """The data source and level, formatted for messages: ``in astute at /nodes/2/``."""
        return f"in {self.data_source} at {format_level_path(self.levels)}"


@dataclass(frozen=True, eq=False)
class RawOverride:
    """An override that was written to ConfigDB directly. It replaces an entire top-level key.

    Equality depends only on the address and the value. The properties match those of ``Rule``.

    Attributes:
        hidden_by: The more specific level that hides this override on the node, if any.
        needs_rendering: Whether the override takes effect only if it is copied to the node's level. This is the case if
            a more specific level has a value for the key, because ConfigDB prefers the more specific level.
    """

    address: RawAddress
    value: Json = field(repr=False)
    hidden_by: LevelPath | None = None
    needs_rendering: bool = False

    def __eq__(self, other: object) -> bool:
        return isinstance(other, RawOverride) and (self.address, self.digest) == (other.address, other.digest)

    def __hash__(self) -> int:
        return hash(self.address)

    @cached_property
    def digest(self) -> str:
        """The digest of the value."""
        return compute_digest(self.value)

    @property
    def id(self) -> RawAddress:
        """An alias of ``address``."""
        return self.address

    @property
    def data_source(self) -> str:
        """The data source of the address."""
        return self.address.data_source

    @property
    def key(self) -> KeyPath:
        """The top-level key as a key path."""
        return (self.address.key,)

    @property
    def target(self) -> Json:
        """An alias of ``value``."""
        return self.value

    def applies_to(self, node: Node) -> bool:
        """Return whether the override is stored at a node's level or above it."""
        return node.levels[: len(self.address.levels)] == self.address.levels


class HidingBlock(NamedTuple):
    """A top-level key that Fuel's ``globals`` task derives, in a data source that takes precedence over ``globals``.

    ``stored_value`` is the value with the overrides that are currently in ConfigDB.
    """

    data_source: str
    key: str
    base_value: Json
    stored_value: Json


@dataclass(frozen=True)
class NodeData:
    """The data that is needed to render a node's overrides.

    Attributes:
        hierarchy: The data sources that every lookup reads, highest priority first.
        values: The values without overrides, for every data source that the node may have.
        rendered: The stored blocks that the previous rendering produced.
        raw: The raw overrides at the node's level and above it.
        keys: The top-level keys that the data is restricted to, or None if the data is complete.
        gaps: Additional sources that Hiera may read. Their positions are relative to ``hierarchy``.
        missing_types: The Puppet resource types of services that are not on the node. See ``node_services``.
        last_synced: The original value of ``ledger.synced``, if that field was replaced in memory with digests from the
            ``watch`` command. Otherwise None.
        hiding_blocks: The blocks that hide derived keys, highest priority first. They are not restricted to ``keys``,
            because they affect the overrides of other keys. See ``hidden_results``.
        globals_keys: The names of the derived keys that the node's ``globals`` has, regardless of ``keys``. It is None
            if the node has no such file.
        stored_overrides: Some of the node's override documents by data source, complete and as they were read. A
            rendering is written on top of them, which saves reading them again.
        stored_ledger: The JSON text and the ETag of the complete ledger, for the same purpose. The parsed document
            would take five times as much memory.
        level_documents: The documents of each data source, restricted to ``keys``, before they were separated.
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
    hiding_blocks: tuple[HidingBlock, ...] = field(default=(), repr=False)
    globals_keys: frozenset[str] | None = field(default=None, repr=False)
    stored_overrides: Mapping[str, TaggedDocument] = field(default_factory=dict, repr=False, compare=False)
    stored_ledger: tuple[str, str | None] = field(default=("{}", None), repr=False, compare=False)
    level_documents: Mapping[str, LevelDocuments] = field(default_factory=dict, repr=False, compare=False)

    @property
    def synced_digests(self) -> frozenset[KeyDigest]:
        """The digests of the overridden keys in the node's files, as recorded by the last sync.

        Use this property rather than ``ledger.synced`` to find out what was synced. ``OverrideView`` can replace that
        field in memory with the digests that the ``watch`` command found in the files, even for keys that were never
        synced.
        """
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

        If ``keys`` is given, only those top-level keys are included. This is safe because rules on different top-level
        keys are independent.

        ConfigDB prefers a node's value to an environment-wide raw override, so rendering normally copies the override
        to the node's level. Pass ``can_render=False`` if the environment does not support rendering. The override is
        then marked as hidden by the node's value.
        """
        values: dict[str, dict[str, Json]] = {source: {} for source in documents}
        rendered: dict[str, dict[str, Json]] = {}
        raw_overrides = []
        filtered_documents = {
            source: [(_filter_keys(first, keys), _filter_keys(second, keys)) for first, second in pairs]
            for source, pairs in documents.items()
        }
        for source, level_documents in filtered_documents.items():
            deepest_levels: dict[str, LevelPath] = {}
            for levels_above_node, (level_values, level_overrides) in enumerate(reversed(level_documents)):
                levels = node.levels[: len(node.levels) - levels_above_node]
                for key, block in level_overrides.items():
                    if levels_above_node == 0 and ledger.is_rendered(source, key, block):
                        rendered.setdefault(source, {})[key] = block
                    else:
                        address = RawAddress(source, levels, key)
                        raw_overrides.append(
                            RawOverride(address, block, deepest_levels.get(key), key in values[source])
                        )
                        deepest_levels.setdefault(key, levels)
                for key, block in level_values.items():
                    values[source].setdefault(key, block)
                    if not can_render:
                        deepest_levels.setdefault(key, levels)
        if keys is not None:
            ledger = replace(
                ledger,
                rendered=frozenset(entry for entry in ledger.rendered if entry.key in keys),
                synced=frozenset(entry for entry in ledger.synced if entry.key[0] in keys),
            )
        return cls(
            node,
            tuple(hierarchy),
            values,
            rendered,
            tuple(raw_overrides),
            ledger,
            keys,
            gaps,
            missing_types,
            hiding_blocks=tuple(_iter_hiding_blocks(hierarchy, gaps, documents)),
            globals_keys=_list_derived_keys(documents.get(GLOBALS, ())),
            level_documents=filtered_documents,
        )

    def with_document(self, source: str, depth: int, kind: str, document: Document) -> NodeData:
        """Return the node's data with other values or overrides (``kind``) at one level. Depth 0 is the environment."""
        if source not in self.level_documents:
            return self
        pairs = list(self.level_documents[source])
        values, overrides = pairs[depth]
        pairs[depth] = (document, overrides) if kind == VALUES else (values, document)
        documents = {**self.level_documents, source: pairs}
        data = NodeData.from_documents(self.node, self.hierarchy, documents, self.ledger, self.keys)
        return replace(self, values=data.values, rendered=data.rendered, raw=data.raw, level_documents=documents)

    @property
    def visible_raw(self) -> list[RawOverride]:
        """The raw overrides that are not hidden by a more specific level."""
        return [override for override in self.raw if override.hidden_by is None]

    @property
    def globals_copies(self) -> list[CopiedValue]:
        """The base values in ``globals`` that came from overrides, sorted.

        The ledger lists a copy until the sync after the one that replaced it, in case that sync is killed.
        """
        return sorted(copy for copy in self.ledger.copied if is_still_in_globals(copy, self.values))

    @cached_property
    def inherited(self) -> Documents:
        """The raw overrides that the node inherits from higher levels, such as the environment."""
        documents: dict[str, dict[str, Json]] = {}
        for override in self.raw:
            data_source, levels, key = override.address
            if override.hidden_by is None and levels != self.node.levels:
                documents.setdefault(data_source, {})[key] = override.value
        return documents

    @cached_property
    def base(self) -> Documents:
        """The documents that rules are applied to: the node's values, combined with the inherited raw overrides."""
        return {
            **self.values,
            **{source: {**self.values[source], **blocks} for source, blocks in self.inherited.items()},
        }

    def is_read_conditionally(self, source: str) -> bool:
        """Return whether Hiera reads a data source only in some lookups.

        This is the case if the hierarchy entry depends on the calling Puppet code, or on a variable with an unknown
        value.
        """
        return is_caller_specific(source) or any(gap.data_source == source for gap in self.gaps)

    def find_unread_gaps(self, effective: Documents, key: str) -> list[HierarchyGap]:
        """Return the parts of the Hiera hierarchy that could not be read and might hide a top-level key."""
        depths = (index for index, source in enumerate(self.hierarchy) if key in effective.get(source, {}))
        search_depths = {key: next(depths, len(self.hierarchy))}
        if key in DERIVED_KEYS and GLOBALS in self.hierarchy:
            # An unread file can also hide a key that the `globals` task derives from this key.
            names = (name for gap in self.gaps if gap.data_source is None for name in gap.keys or ())
            derived_keys = (name for name in names if is_derived_key(name) and key in list_input_keys(name))
            search_depths |= dict.fromkeys(derived_keys, self.hierarchy.index(GLOBALS))
        return [gap for gap in self.gaps if gap.data_source is None and gap.may_affect(search_depths)]

    def find_competing_gaps(self, effective: Documents, key: KeyPath, value: JsonOrAbsent) -> list[HierarchyGap]:
        """Return the unread parts of the hierarchy that might keep a lookup from returning an override's value.

        A file with a lower priority cannot hide a scalar. However, a merging lookup adds that file's items to a list or
        mapping, and finds a key that the override removes.
        """
        gaps = self.find_unread_gaps(effective, key[0])
        if value is ABSENT or isinstance(value, dict | list):
            gaps += [gap for gap in self.find_unread_gaps({}, key[0]) if gap.keys and gap not in gaps]
        return gaps

    def compute_effective(self, rendered: Documents) -> Documents:
        """Return the effective data that ConfigDB gives with these rendered blocks. Empty data sources are omitted."""
        effective = {source: dict(values) for source, values in self.values.items()}
        for override in self.raw:
            if override.hidden_by is None and not override.needs_rendering:
                effective[override.address.data_source][override.address.key] = override.value
        for source in effective.keys() & rendered.keys():
            effective[source] |= rendered[source]
        return {source: document for source, document in effective.items() if document}


def _iter_hiding_blocks(
    hierarchy: Sequence[str], gaps: Sequence[HierarchyGap], documents: Mapping[str, LevelDocuments]
) -> Iterator[HidingBlock]:
    if GLOBALS not in hierarchy:
        return
    sources = []
    for position, source in enumerate(hierarchy[: hierarchy.index(GLOBALS) + 1]):
        sources += [*(gap.data_source for gap in gaps if gap.data_source and gap.position == position), source]
    for source in sources[:-1]:
        levels = documents.get(source, ())
        values = {key: block for document, _ in levels for key, block in document.items() if is_derived_key(key)}
        overrides = {key: block for _, document in levels for key, block in document.items() if key in values}
        for key, block in values.items():
            yield HidingBlock(source, key, block, overrides.get(key, block))


def _list_derived_keys(globals_documents: LevelDocuments) -> frozenset[str] | None:
    names = frozenset(name for values, _ in globals_documents for name in values)
    return _select_derived_keys(names) if names else None


@lru_cache(maxsize=64)
def _select_derived_keys(names: frozenset[str]) -> frozenset[str]:
    """Most nodes have the same names, and can share the result."""
    return frozenset(filter(is_derived_key, names))


def _filter_keys(document: Document, keys: Collection[str] | None) -> Document:
    return document if keys is None else {key: value for key, value in document.items() if key in keys}

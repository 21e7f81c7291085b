"""The input for rendering a node: its base values, its Hiera hierarchy and its stored overrides."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache
from typing import NamedTuple

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.hiera.gaps import HierarchyGap
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.layers import is_caller_specific
from configdb_sync.basics.hiera.lookup import HieraVersion
from configdb_sync.configdb.client.level_merge import merge_levels
from configdb_sync.configdb.client.model import DocumentEdit, TaggedDocument
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.ledger import CopiedValue, KeyDigest, Ledger
from configdb_sync.core.overrides.model.raw_documents import find_outside_edits
from configdb_sync.core.overrides.model.rule_set import RuleSet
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
        foreign: The other blocks at the node's level, which another tool has stored. Rendering leaves them alone.
        raw_sources: The data sources in which a raw override has each top-level key. ``render_overrides`` sets this.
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
        found: The data in the node's files, while the first sync after a restore has yet to store it.
    """

    node: Node
    hierarchy: tuple[str, ...]
    values: Documents = field(repr=False)
    rendered: Documents = field(default_factory=dict, repr=False)
    foreign: Documents = field(default_factory=dict, repr=False)
    ledger: Ledger = field(default_factory=Ledger, repr=False)
    keys: Collection[str] | None = None
    gaps: tuple[HierarchyGap, ...] = ()
    missing_types: frozenset[str] = frozenset()
    last_synced: frozenset[KeyDigest] | None = field(default=None, repr=False)
    hiding_blocks: tuple[HidingBlock, ...] = field(default=(), repr=False)
    globals_keys: frozenset[str] | None = field(default=None, repr=False)
    raw_sources: Mapping[str, Collection[str]] = field(default_factory=dict, repr=False)
    stored_overrides: Mapping[str, TaggedDocument] = field(default_factory=dict, repr=False, compare=False)
    stored_ledger: tuple[str, str | None] = field(default=("{}", None), repr=False, compare=False)
    level_documents: Mapping[str, LevelDocuments] = field(default_factory=dict, repr=False, compare=False)
    hiera_version: HieraVersion = HieraVersion.UNKNOWN
    found: Documents | None = field(default=None, repr=False, compare=False)

    @cached_property
    def kept_values(self) -> Documents:
        """The data from which the node's disputed keys take their values. See ``disputes``."""
        return self.compute_effective(self.rendered) if self.found is None else self.found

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
    ) -> NodeData:
        """Separate a node's stored documents into values, rendered blocks and foreign blocks.

        If ``keys`` is given, only those top-level keys are included. This is safe because rules on different top-level
        keys are independent.
        """
        rendered: dict[str, dict[str, Json]] = {}
        foreign: dict[str, dict[str, Json]] = {}
        filtered_documents = {
            source: [(_filter_keys(first, keys), _filter_keys(second, keys)) for first, second in pairs]
            for source, pairs in documents.items()
        }
        for source, (*_, (_, overrides)) in filtered_documents.items():
            for key, block in overrides.items():
                (rendered if ledger.is_rendered(source, key, block) else foreign).setdefault(source, {})[key] = block
        if keys is not None:
            ledger = replace(
                ledger,
                rendered=frozenset(entry for entry in ledger.rendered if entry.key in keys),
                synced=frozenset(entry for entry in ledger.synced if entry.key[0] in keys),
                disputes=frozenset(entry for entry in ledger.disputes if entry.key[0] in keys),
            )
        return cls(
            node,
            tuple(hierarchy),
            {source: _merge_values(pairs) for source, pairs in filtered_documents.items()},
            rendered,
            foreign,
            ledger,
            keys,
            gaps,
            missing_types,
            hiding_blocks=tuple(_iter_hiding_blocks(hierarchy, gaps, documents)),
            globals_keys=_list_derived_keys(documents.get(GLOBALS, ())),
            level_documents=filtered_documents,
        )

    def has_key(self, key: str) -> bool:
        """Return whether the data covers a top-level key. See ``keys``."""
        return self.keys is None or key in self.keys

    def with_values(self, edit: DocumentEdit) -> NodeData:
        """Return the node's data as it will be after an edit of a values document."""
        source, levels = edit.address.data_source, edit.address.levels
        if source not in self.level_documents or not {*levels[-1:]} <= {*self.node.levels}:
            return self
        pairs = list(self.level_documents[source])
        pairs[len(levels)] = _filter_keys(edit.after, self.keys), {}
        return replace(self, values={**self.values, source: _merge_values(pairs)})

    def iter_outside_edits(self, rule_set: RuleSet) -> Iterator[tuple[LevelPath, str, str]]:
        """Yield the level, data source and key of each ``find_outside_edits`` at the node's level and above it."""
        for source, pairs in self.level_documents.items():
            for depth, (_, overrides) in enumerate(pairs):
                levels, ledger = self.node.levels[:depth], self.ledger if depth == len(self.node.levels) else None
                for key in find_outside_edits(rule_set, levels, source, overrides, ledger):
                    if self.has_key(key):
                        yield levels, source, key

    def claim_adopted_blocks(self, rule_set: RuleSet) -> NodeData:
        """Return the data with the foreign blocks that ``rule_set`` accounts for in ``rendered``, to be replaced."""
        rendered, foreign = dict(self.rendered), {}
        for source, blocks in self.foreign.items():
            edits = find_outside_edits(rule_set, self.node.levels, source, blocks, Ledger())
            rendered[source] = {**rendered.get(source, {}), **_filter_keys(blocks, blocks.keys() - edits)}
            foreign[source] = _filter_keys(blocks, edits)
        return replace(self, rendered=rendered, foreign=foreign) if foreign else self

    @property
    def globals_copies(self) -> list[CopiedValue]:
        """The base values in ``globals`` that came from overrides, sorted.

        The ledger lists a copy until the sync after the one that replaced it, in case that sync is killed.
        """
        return sorted(copy for copy in self.ledger.copied if is_still_in_globals(copy, self.values))

    def is_read_conditionally(self, source: str) -> bool:
        """Return whether Hiera reads a data source only in some lookups.

        This is the case if the hierarchy entry depends on the calling Puppet code, or on a variable with an unknown
        value.
        """
        return is_caller_specific(source) or any(gap.data_source == source for gap in self.gaps)

    def is_read(self, source: str) -> bool:
        """Return whether Hiera reads a data source in at least some lookups."""
        return source in self.hierarchy or any(gap.data_source == source for gap in self.gaps)

    def explain_unread(self, sources: Sequence[str]) -> str | None:
        """Return why Hiera reads none of these data sources, or None if it reads one."""
        if gap := next((gap for gap in self.gaps if gap.hides_all), None):
            return gap.description
        if sources and not any(map(self.is_read, sources)):
            return f"hiera.yaml, which does not list {sources[0]}"
        return None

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
        """Return the node's values with these rendered blocks. Empty data sources are omitted."""
        effective = {source: {**values, **rendered.get(source, {})} for source, values in self.values.items()}
        return {source: document for source, document in effective.items() if document}


def _merge_values(documents: LevelDocuments) -> Document:
    return merge_levels((values, {}) for values, _ in documents)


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

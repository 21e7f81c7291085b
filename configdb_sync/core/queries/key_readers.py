"""The tasks that may read a key on a node, and how their lookups merge (U33). No I/O."""

from __future__ import annotations

from dataclasses import dataclass

import msgspec

from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.layers import NodeSettings
from configdb_sync.basics.hiera.lookup import HieraLookupError, MergeStrategy, lookup
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.derived_values import DERIVED_KEYS, GLOBALS_TASK, find_affected_tasks
from configdb_sync.core.readers.model import LookupType, ReaderMap


class ExplainedReader(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A task that may read the key, and the merge behavior that its type of lookup has on this node."""

    task: str
    lookup_type: LookupType
    merge: MergeStrategy


@dataclass(frozen=True)
class KeyReaders:
    """The readers of a key on one node.

    Attributes:
        readers: None if they are unknown.
        unscanned: The places where readers may have been missed.
        errors_by_merge: The merge behaviors to show, each with the reason why it fails for the readers, or None.
        derived_readers: The other tasks that may read what ``globals`` derives from the key.
        assumed_merge: The merge behavior to use if no reader is known.
    """

    readers: tuple[ExplainedReader, ...] | None
    unscanned: tuple[str, ...]
    is_globals_input: bool
    errors_by_merge: dict[MergeStrategy, str | None]
    derived_readers: tuple[str, ...] = ()
    assumed_merge: MergeStrategy = MergeStrategy.FIRST

    @property
    def default_merge(self) -> MergeStrategy:
        """The merge behavior of the readers if they agree and it works, and otherwise first match."""
        if not (readers := self.readers):
            return self.assumed_merge
        # The globals task does not see its own file, so its result is not the node's.
        merges = {reader.merge for reader in readers if reader.task != GLOBALS_TASK} or {
            reader.merge for reader in readers
        }
        merge = merges.pop() if len(merges) == 1 else MergeStrategy.FIRST
        return MergeStrategy.FIRST if self.errors_by_merge[merge] else merge


def find_key_readers(reader_map: ReaderMap | None, settings: NodeSettings, key: KeyPath) -> KeyReaders:
    """Return the readers of a key on a node. If none is known, first match and deep merge are both plausible."""
    plausible_merges: dict[MergeStrategy, str | None] = {MergeStrategy.FIRST: None, MergeStrategy.DEEP: None}
    # All of Fuel's tasks merge the options of services.
    assumed_merge = settings.hierarchy.hash_merge if key[0] == CONFIGURATION_KEY else MergeStrategy.FIRST
    if reader_map is None:
        return KeyReaders(None, (), key[0] in DERIVED_KEYS, plausible_merges, assumed_merge=assumed_merge)
    merges = {
        LookupType.FIRST: MergeStrategy.FIRST,
        LookupType.HASH: settings.hierarchy.hash_merge,
        LookupType.ARRAY: MergeStrategy.UNIQUE,
    }
    roles = Node.from_facts(settings.order.facts).roles
    readers = tuple(
        ExplainedReader(reader.task, reader.lookup_type, merges[reader.lookup_type])
        for reader in reader_map.find_readers(key, roles)
    )
    lookup_types = sorted({reader.lookup_type for reader in readers})
    errors = {merges[lookup_type]: _find_type_error(settings, key[0], lookup_type) for lookup_type in lookup_types}
    return KeyReaders(
        readers,
        tuple(map(str, reader_map.list_unscanned(roles))),
        any(reader.task == GLOBALS_TASK for reader in readers),
        {MergeStrategy.FIRST: None, **errors} if readers else plausible_merges,
        tuple(sorted(find_affected_tasks(reader_map, key, roles) - {reader.task for reader in readers})),
        assumed_merge,
    )


def _find_type_error(settings: NodeSettings, key: str, lookup_type: LookupType) -> str | None:
    """Return why ``hiera_hash`` or ``hiera_array`` fails, or None. They accept fewer types than ``lookup`` does."""
    if lookup_type is LookupType.FIRST:
        return None
    types, type_name = (dict, "mapping") if lookup_type is LookupType.HASH else (list | str, "list or string")
    for layer in settings.layers:
        if key not in layer.document:
            continue
        try:
            # An alias has the type of its target, which may be in any layer.
            value = lookup((key,), [layer, *settings.layers], scope=settings.variables).value
        except HieraLookupError as error:
            return str(error)
        if not isinstance(value, types):
            return f"hiera_{lookup_type} requires {key!r} in {layer.name} to be a {type_name}"
    return None

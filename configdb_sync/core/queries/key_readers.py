"""Determine which tasks may read a key on a node, and which merge behavior each task uses.

This module performs no I/O.
"""

from dataclasses import dataclass

import msgspec

from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.layers import NodeSettings
from configdb_sync.basics.hiera.lookup import HieraLookupError, MergeStrategy, lookup
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.render.derived_values import DERIVED_KEYS, GLOBALS_TASK, find_affected_tasks
from configdb_sync.core.readers.model import LookupType, ReaderMap


class ExplainedReader(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A task that may read the key, with its lookup type and the resulting merge behavior on this node."""

    task: str
    lookup_type: LookupType
    merge: MergeStrategy


@dataclass(frozen=True)
class KeyReaders:
    """The tasks that may read a key on one node.

    Attributes:
        readers: The tasks that look up the key directly, or None if no manifests were scanned.
        unscanned: The code that could not be scanned, and may contain more readers.
        errors_by_merge: Maps each relevant merge behavior to the error that it causes, or to None if it works.
        derived_readers: The tasks that may read the key indirectly, through keys computed by the ``globals`` task.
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
        """The merge behavior to use when the caller does not specify one.

        - Normally, this is the behavior of the tasks that read the key, so that the lookup returns the same value as in
          Puppet.
        - If the tasks use different behaviors, or their lookup would fail, it is a first-match lookup.
        - If no task is known to read the key, it is ``assumed_merge``.
        """
        if not (readers := self.readers):
            return self.assumed_merge
        # Prefer the other readers. The globals task does not read globals.yaml, so its result is not representative.
        merges = {reader.merge for reader in readers if reader.task != GLOBALS_TASK} or {
            reader.merge for reader in readers
        }
        merge = merges.pop() if len(merges) == 1 else MergeStrategy.FIRST
        return MergeStrategy.FIRST if self.errors_by_merge[merge] else merge


def find_key_readers(reader_map: ReaderMap | None, settings: NodeSettings, key: KeyPath) -> KeyReaders:
    """Return the tasks that may read a key on a node.

    If no task is known to read the key, Puppet's merge behavior is unknown too. The result's ``errors_by_merge`` then
    lists two likely behaviors: first match and deep merge.
    """
    plausible_merges: dict[MergeStrategy, str | None] = {MergeStrategy.FIRST: None, MergeStrategy.DEEP: None}
    # All Fuel tasks read service options with a merging lookup.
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
    """Return the error that ``hiera_hash`` or ``hiera_array`` would report for a key, or None.

    These functions accept fewer value types than ``lookup`` does.
    """
    if lookup_type is LookupType.FIRST:
        return None
    types, type_name = (dict, "mapping") if lookup_type is LookupType.HASH else (list | str, "list or string")
    for layer in settings.layers:
        if key not in layer.document:
            continue
        try:
            # An alias has the type of its target, which may be in any layer.
            layers, version = [layer, *settings.layers], settings.order.hiera_version
            value = lookup((key,), layers, scope=settings.variables, hiera_version=version).value
        except HieraLookupError as error:
            return str(error)
        if not isinstance(value, types):
            return f"hiera_{lookup_type} requires {key!r} in {layer.name} to be a {type_name}"
    return None

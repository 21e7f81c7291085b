"""What a sync found and left in a node's files for each key that is or was overridden (U34). Digests, never values."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple, Protocol

import msgspec
from msgspec.structs import replace

from configdb_sync.common.jsonvalues import ABSENT, hash_value, is_json_equal
from configdb_sync.hiera.keys import KeyPath
from configdb_sync.inventory.keys import get_value, is_overlapping
from configdb_sync.inventory.nodes import Node
from configdb_sync.overrides.derived_values import GLOBALS
from configdb_sync.overrides.node_data import Documents
from configdb_sync.overrides.rendering import Rendering
from configdb_sync.overrides.states import digest_key, list_overridden_keys

UNKNOWN = "?"
"""Stands for the digest of an unknown value, which matches nothing."""


class ValueDigests(NamedTuple):
    """A key's digest over all files, as in ``Ledger.synced``, and over those that Fuel's ``globals`` task reads."""

    files: str = UNKNOWN
    inputs: str = UNKNOWN


class KeyObservation(msgspec.Struct, frozen=True):
    """One key on one node.

    Attributes:
        before, after: The key in the files at the start and at the end of the sync.
        was_overridden: The files may not have had the node's own values at the start.
        overridden_sources: The data sources whose files differ from the node's own values at the end.
        is_removed: No override names the key any more.
    """

    key: KeyPath
    before: ValueDigests
    after: ValueDigests
    was_overridden: bool = False
    overridden_sources: tuple[str, ...] = ()
    is_removed: bool = False


class NodeObservation(NamedTuple):
    """The keys of one node. ``is_new`` means that it has just been installed, so no task has read anything."""

    node: Node
    keys: tuple[KeyObservation, ...]
    is_new: bool = False


class KeyTracker(Protocol):
    """Receives the observations of syncs. Neither method raises ``ConfigDBSyncError``."""

    def load_digests(self) -> Mapping[str, Mapping[KeyPath, str]]:
        """Return the tracked keys by node ID, each with the ``ValueDigests.files`` that the files should have."""

    def record(self, observations: Collection[NodeObservation], /) -> None:
        """Take note of the nodes that a sync has examined."""


def hash_key_digests(digests: Mapping[KeyPath, str]) -> str:
    """Return one digest for a node's keys. A sync may skip the node only if the tracker has the same."""
    return hash_value([[*key, digest] for key, digest in sorted(digests.items())])


def observe_keys(
    rendering: Rendering,
    before: Documents,
    after: Documents,
    tracked_keys: Iterable[KeyPath],
    unknown_keys: Collection[str] = (),
) -> tuple[KeyObservation, ...]:
    """Compare a node's files before and after a sync. ``unknown_keys`` are overridden in unreadable files."""
    data, active_keys = rendering.data, list_overridden_keys(rendering)
    keys = {*active_keys, *tracked_keys, *(entry.key for entry in data.ledger.synced)}
    # A file may have held an override that nothing here remembers, as after a restore or a move between environments.
    top_keys = {key[0] for key in keys}
    keys.update(
        (top_key,)
        for source, document in after.items()
        if document is not before[source]
        for top_key in {*document, *before[source]} - top_keys
        if not is_json_equal(before[source].get(top_key, ABSENT), document.get(top_key, ABSENT))
    )
    observations = []
    for key in sorted(keys):
        old_digests, new_digests = _digest_value(before, key), _digest_value(after, key)
        is_removed = key not in active_keys
        # If the removal could not be written, readers still get the override.
        if key[0] in unknown_keys or (is_removed and new_digests != _digest_value(rendering.effective, key)):
            new_digests = ValueDigests()
        sources = tuple(
            source
            for source, document in sorted(after.items())
            if not is_json_equal(get_value(document, key), get_value(data.values, (source, *key)))
        )
        was_overridden = old_digests != _digest_value(data.values, key)
        observations.append(KeyObservation(key, old_digests, new_digests, was_overridden, sources, is_removed))
    return tuple(observations)


def forecast_keys(rendering: Rendering, synced_values: Mapping[KeyPath, ValueDigests]) -> tuple[KeyObservation, ...]:
    """Return what a sync would observe now, if the files still have the tracked keys' ``synced_values``."""
    data = rendering.data
    observations = []
    for entry in observe_keys(rendering, rendering.effective, rendering.effective, synced_values):
        if any(is_overlapping(entry.key, synced.key) for synced in data.ledger.synced):
            before, was_overridden = ValueDigests(), True
        else:
            before, was_overridden = _digest_value(data.values, entry.key), False
        observations.append(replace(entry, before=synced_values.get(entry.key, before), was_overridden=was_overridden))
    return tuple(observations)


def _digest_value(documents: Documents, key: KeyPath) -> ValueDigests:
    inputs = {source: document for source, document in documents.items() if source != GLOBALS}
    return ValueDigests(digest_key(documents, key).digest, digest_key(inputs, key).digest)

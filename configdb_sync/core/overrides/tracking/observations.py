"""What a sync found and left in a node's files for each key that is or was overridden (U34). Digests, never values."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from typing import NamedTuple, Protocol

from configdb_sync.basics.common.interning import intern_value
from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent, hash_value, is_json_equal
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import get_value, is_overlapping
from configdb_sync.core.overrides.derived_values import is_still_in_globals
from configdb_sync.core.overrides.ledger import compute_digest
from configdb_sync.core.overrides.node_data import Documents, NodeData
from configdb_sync.core.overrides.node_services import is_service_missing
from configdb_sync.core.overrides.rendering import Rendering
from configdb_sync.core.overrides.service_options import ServiceOption, list_options, strip_ensure_present
from configdb_sync.core.overrides.tracking.states import NO_OVERRIDE, NOT_WRITTEN, InputDigest, KeyCheck


class KeyObservation(NamedTuple):
    """One key on one node.

    Attributes:
        digest: As in ``KeyDeployment``.
        changed_sources: The data sources in whose files the sync had to change the key.
        options: The service options under the key, as the files should have them.
        former_options: The service options under the key before the sync.
        fuel_digest: The digest of Fuel's own value, if the files had just that before the sync, and still have it.
    """

    key: KeyPath
    digest: str
    is_removed: bool = False
    changed_sources: frozenset[str] = frozenset()
    options: frozenset[ServiceOption] = frozenset()
    former_options: frozenset[ServiceOption] = frozenset()
    fuel_digest: str | None = None


class NodeObservation(NamedTuple):
    """The keys of one node.

    Attributes:
        is_new: It has just been installed, so no task has read anything.
        was_wiped: An earlier deployment may have rewritten its files, and no sync has followed. The tracker adds this.
        inputs: The result of ``alike_nodes.digest_inputs`` after the sync, or nothing in any doubt.
        restored_keys: Those ``keys`` that the sync had to write, although the last one had left the same override.
    """

    node_id: str
    keys: tuple[KeyObservation, ...]
    is_new: bool = False
    was_wiped: bool = False
    inputs: frozenset[InputDigest] = frozenset()
    restored_keys: tuple[KeyObservation, ...] = ()


class KeyTracker(Protocol):
    """Receives the observations of syncs. Neither method raises ``ConfigDBSyncError``."""

    def load_digests(self) -> Mapping[str, Mapping[KeyPath, str]]:
        """Return the tracked keys by node ID, each with its ``KeyDeployment.digest``."""

    def record(
        self, observations: Collection[NodeObservation], checks: Mapping[str, KeyCheck], is_complete: bool, /
    ) -> bool:
        """Take note of the nodes whose files a sync has examined. ``checks`` is keyed by node ID.

        ``is_complete`` means that the arguments reflect everything that the sync has written to ConfigDB. Returns
        False if they could not be stored.
        """


def hash_key_digests(digests: Mapping[KeyPath, str]) -> str:
    """Return one digest for a node's keys. A sync may skip the node only if the tracker has the same."""
    return hash_value([[*key, digest] for key, digest in sorted(digests.items())])


def observe_keys(
    rendering: Rendering,
    before: Documents,
    after: Documents,
    tracked_keys: Collection[KeyPath],
    unknown_keys: Collection[str] = (),
    *,
    list_edited_keys: Callable[[], Collection[KeyPath]] = tuple,
) -> tuple[KeyObservation, ...]:
    """Compare the files that a sync has examined, before and after it, with each other and with the effective data.

    ``unknown_keys`` are the top-level keys that are or were overridden in files that it could not examine.
    ``list_edited_keys`` returns the keys whose own values come from an edit (U36). It is rarely called.
    """
    keys = {*rendering.digests, *tracked_keys}
    # A file may have held an override that nothing here remembers, as after a restore or a move between environments.
    known_keys = {*keys, *(entry.key for entry in rendering.data.ledger.synced)}
    keys.update(key for key in known_keys - keys if _find_differing_sources(before, after, key))
    top_keys = {key[0] for key in known_keys}
    for source, document in after.items():
        if document is not before[source]:
            other_keys = {(top_key,) for top_key in {*document, *before[source]} - top_keys}
            keys.update(key for key in other_keys if _find_differing_sources({source: document}, before, key))
    observations = []
    for key in sorted(keys):
        # Earlier releases wrote options to nodes without the service. Taking those away leaves nothing to deploy.
        if key[0] == CONFIGURATION_KEY and key[1:] and is_service_missing(key[1], rendering.data.missing_types):
            continue
        is_written = key[0] not in unknown_keys and not _find_differing_sources(after, rendering.effective, key)
        changed_sources = _find_differing_sources(before, after, key)
        fuel_digest = _digest_fuel_value(rendering, key) if is_written and not changed_sources else None
        if fuel_digest is not None and key not in tracked_keys:
            doubtful_keys = (*_iter_formerly_overridden_keys(rendering.data, tracked_keys), *list_edited_keys())
            if any(is_overlapping(key, other) for other in doubtful_keys):
                fuel_digest = None
        observations.append(
            KeyObservation(
                key,
                rendering.digests.get(key, NO_OVERRIDE) if is_written else NOT_WRITTEN,
                is_removed=key not in rendering.digests,
                changed_sources=changed_sources,
                options=list_options(rendering.effective, key),
                former_options=list_options(before, key),
                fuel_digest=fuel_digest,
            )
        )
    return tuple(map(intern_value, observations))


def select_restored_keys(
    keys: Collection[KeyObservation], tracked_digests: Mapping[KeyPath, str]
) -> tuple[KeyObservation, ...]:
    """Return ``NodeObservation.restored_keys``, given the digests that the last sync has left (U38)."""
    written_keys = (entry for entry in keys if entry.changed_sources and entry.digest not in {NO_OVERRIDE, NOT_WRITTEN})
    return tuple(entry for entry in written_keys if tracked_digests.get(entry.key) == entry.digest)


def _digest_fuel_value(rendering: Rendering, key: KeyPath) -> str | None:
    """Return the digest of Fuel's own values of a key, or None if an override changes one of them.

    It does not depend on which files have the key. What a service's own file has for an option is not known here.
    """
    own = rendering.data.values
    if key[0] == CONFIGURATION_KEY or _find_differing_sources(rendering.effective, own, key):
        return None
    values = (get_value(document, key) for document in own.values())
    return compute_digest(sorted({compute_digest(value) for value in values if value is not ABSENT}))


def _iter_formerly_overridden_keys(data: NodeData, tracked_keys: Collection[KeyPath]) -> Iterator[KeyPath]:
    """Yield the keys that the node may run with the value of an earlier override, although the tracker cannot tell."""
    # The ledger is in ConfigDB, and so outlives a lost state.
    yield from (entry.key for entry in data.synced_digests if entry.key not in tracked_keys)
    yield from (copy.key for copy in data.ledger.plugin_copies)
    for copy in data.ledger.copied:
        if is_still_in_globals(copy, data.values):
            yield from (copy.key, copy.input_key)


def _find_differing_sources(documents: Documents, other_documents: Documents, key: KeyPath) -> frozenset[str]:
    """Return the data sources of ``documents`` in which a key has another value than in ``other_documents``."""
    return frozenset(
        source
        for source, document in documents.items()
        if document is not other_documents.get(source)
        and document.get(key[0], ABSENT) is not other_documents.get(source, {}).get(key[0], ABSENT)
        and not is_json_equal(
            _normalize(key, get_value(document, key)), _normalize(key, get_value(other_documents, (source, *key)))
        )
    )


def _normalize(key: KeyPath, value: JsonOrAbsent) -> JsonOrAbsent:
    """Return a value without what is no reason to deploy a node.

    That is the ``ensure: present`` that version 0.1.0 left out, and the empty mapping that hides a raw override.
    """
    return ABSENT if key == (CONFIGURATION_KEY,) and value == {} else strip_ensure_present(key, value)

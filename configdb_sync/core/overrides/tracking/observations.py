"""Describe the overridden keys in a node's files before and after a sync, or after an override change.

A sync passes these *observations* to the deployment tracker. They cover both current and removed overrides, and contain
only digests, never values.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from typing import NamedTuple

from configdb_sync.basics.common.interning import intern_value
from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent, hash_value, is_json_equal
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import get_value, is_overlapping
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.options.node_services import is_service_missing
from configdb_sync.core.overrides.options.service_options import ServiceOption, list_options, strip_ensure_present
from configdb_sync.core.overrides.render.node_data import Documents, NodeData
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.overrides.tracking.equivalent_nodes import digest_inputs
from configdb_sync.core.overrides.tracking.pending import (
    forecast_expiries,
    is_split,
    is_unread,
    list_pending_keys,
    locate_pending_keys,
)
from configdb_sync.core.overrides.tracking.states import (
    NO_OVERRIDE,
    NOT_WRITTEN,
    ExpiryForecast,
    InputDigest,
    KeySources,
    NodeKeys,
)


class KeyObservation(NamedTuple):
    """The result of a sync for one overridden key on one node.

    Attributes:
        digest: See ``KeyDeployment.digest``.
        changed_sources: The data sources in whose files the sync had to change the key.
        options: The service options under the key in the effective data.
        former_options: The service options under the key before the sync.
        fuel_digest: The digest of the value from Fuel, if the files contained that value both before and after the
            sync.
        is_split: The key's override was replaced by overrides of its leaves, which give the files the same content.
        is_unread: See ``KeyDeployment.is_unread``.
    """

    key: KeyPath
    digest: str
    is_removed: bool = False
    changed_sources: frozenset[str] = frozenset()
    options: frozenset[ServiceOption] = frozenset()
    former_options: frozenset[ServiceOption] = frozenset()
    fuel_digest: str | None = None
    is_split: bool = False
    is_unread: bool = False


class NodeObservation(NamedTuple):
    """The result of a sync for all overridden keys on one node.

    Attributes:
        is_new: The node has just been installed, so no task has read its files yet.
        was_wiped: An earlier Fuel deployment may have rewritten the files, and no sync restored the overrides
            afterward. The deployment tracker sets this field.
        awaits_main_stage: The last deployment ended between the ``pre`` and ``main`` stages, so no service has read the
            files that it rewrote in between. The deployment tracker sets this field.
        running_id: In the ``main`` stage, the transaction that runs it. The deployment tracker sets this field.
        inputs: The result of ``equivalent_nodes.digest_inputs`` after the sync. Empty if the result is uncertain.
        restored_keys: The keys that the sync had to write again, although their overrides had not changed since the
            previous sync.
        expiries: The result of ``pending.forecast_expiries``.
    """

    node_id: str
    keys: tuple[KeyObservation, ...]
    is_new: bool = False
    was_wiped: bool = False
    inputs: frozenset[InputDigest] = frozenset()
    restored_keys: tuple[KeyObservation, ...] = ()
    expiries: frozenset[ExpiryForecast] = frozenset()
    awaits_main_stage: bool = False
    running_id: int = 0


class ChangedNode(NamedTuple):
    """The state of a node's keys after an override change.

    Attributes:
        pending: The keys that need a sync, with their data sources.
        inputs: The digests that are used to find equivalent nodes.
        is_tracked: Whether the deployment tracker has recorded the current override of every key that is not pending.
            If it has not, the stored key states must be recomputed.
        expiries: The result of ``pending.forecast_expiries``.
        is_missing: Whether the last full sync did not find the node.
    """

    pending: KeySources
    inputs: frozenset[InputDigest]
    is_tracked: bool
    expiries: frozenset[ExpiryForecast]
    is_missing: bool

    @classmethod
    def build(cls, rendering: Rendering, tracked: NodeKeys, *, is_missing: bool) -> ChangedNode:
        """Describe a node, given its stored rendering and its tracked keys."""
        pending, top_level_keys = list_pending_keys(rendering), rendering.data.keys
        synced = {
            (entry.key, entry.digest)
            for entry in tracked
            if not entry.is_removed and (top_level_keys is None or entry.key[0] in top_level_keys)
        }
        is_tracked = is_missing or all(key in pending for key, _ in synced ^ rendering.digests.items())
        inputs = digest_inputs(rendering, (entry.key for entry in tracked))
        return cls(
            locate_pending_keys(rendering, pending), inputs, is_tracked, forecast_expiries(rendering), is_missing
        )


def hash_key_digests(digests: Mapping[KeyPath, str]) -> str:
    """Combine the digests of a node's overridden keys into one hash.

    A sync saves this hash, and the next sync compares it with the hash of the deployment tracker's digests. If the two
    differ, the node is not skipped as unchanged, so that the sync can update the tracker.
    """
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
    """Return the result of a sync for each key that is or was overridden on a node.

    Args:
        rendering: The node's rendering, whose effective data the files are compared with.
        before, after: The contents of the examined files before and after the sync.
        tracked_keys: The keys that are already tracked for the node.
        unknown_keys: The top-level keys that are or were overridden in files that the sync could not examine.
        list_edited_keys: A function that returns the keys whose base values come from a manual edit. It is only
            called when needed.
    """
    keys = {*rendering.digests, *tracked_keys}
    # A file may have contained an untracked override, for example after a restore from a backup or after the node moved
    # between environments.
    known_keys = {*keys, *(entry.key for entry in rendering.data.ledger.synced)}
    keys.update(key for key in known_keys - keys if _find_differing_sources(before, after, key))
    top_keys = {key[0] for key in known_keys}
    for source, document in after.items():
        if document is not before[source]:
            other_keys = {(top_key,) for top_key in {*document, *before[source]} - top_keys}
            keys.update(key for key in other_keys if _find_differing_sources({source: document}, before, key))
    observations = []
    for key in sorted(keys):
        # No program reads the options of a service that the node lacks, so removing them needs no deployment.
        if key[0] == CONFIGURATION_KEY and key[1:] and is_service_missing(key[1], rendering.data.missing_types):
            continue
        is_written = key[0] not in unknown_keys and not _find_differing_sources(after, rendering.effective, key)
        changed_sources = _find_differing_sources(before, after, key)
        fuel_digest = _digest_fuel_value(rendering, key) if is_written and not changed_sources else None
        if fuel_digest is not None and key not in tracked_keys:
            uncertain_keys = (*_iter_formerly_overridden_keys(rendering.data, tracked_keys), *list_edited_keys())
            if any(is_overlapping(key, other) for other in uncertain_keys):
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
                is_split=is_written and not changed_sources and is_split(rendering, key),
                is_unread=is_unread(rendering, key),
            )
        )
    return tuple(map(intern_value, observations))


def select_restored_keys(
    keys: Collection[KeyObservation], tracked_digests: Mapping[KeyPath, str]
) -> tuple[KeyObservation, ...]:
    """Return the keys that a sync had to write again although their overrides had not changed.

    ``tracked_digests`` contains the digests from the previous sync.
    """
    written_keys = (entry for entry in keys if entry.changed_sources and entry.digest not in {NO_OVERRIDE, NOT_WRITTEN})
    return tuple(entry for entry in written_keys if tracked_digests.get(entry.key) == entry.digest)


def _digest_fuel_value(rendering: Rendering, key: KeyPath) -> str | None:
    """Return the digest of a key's base values, or None if an override changes any of them.

    The digest does not depend on which files contain the key. The result is always None for service options, because
    their base values are in the service's configuration file, which is not available here.
    """
    base_values = rendering.data.values
    if key[0] == CONFIGURATION_KEY or _find_differing_sources(rendering.effective, base_values, key):
        return None
    values = (get_value(document, key) for document in base_values.values())
    return compute_digest(sorted({compute_digest(value) for value in values if value is not ABSENT}))


def _iter_formerly_overridden_keys(data: NodeData, tracked_keys: Collection[KeyPath]) -> Iterator[KeyPath]:
    """Yield the keys for which the node may still be using an earlier override that is not tracked."""
    # The ledger is stored in ConfigDB, so it is available even if the state database was lost.
    yield from (entry.key for entry in data.synced_digests if entry.key not in tracked_keys)
    yield from (copy.key for copy in data.ledger.plugin_copies)
    for copy in data.globals_copies:
        yield from (copy.key, copy.input_key)


def _find_differing_sources(documents: Documents, other_documents: Documents, key: KeyPath) -> frozenset[str]:
    """Return the data sources in ``documents`` whose value for ``key`` differs from ``other_documents``."""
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
    """Normalize a value for comparison, ignoring differences that do not require a deployment.

    Two things are ignored: ``ensure: present``, which is Puppet's default, and the empty ``configuration``
    mapping that hides a raw override from a node.
    """
    return ABSENT if key == (CONFIGURATION_KEY,) and value == {} else strip_ensure_present(key, value)

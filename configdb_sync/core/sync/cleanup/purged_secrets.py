"""Erase secrets from the sync records when a tenant and its data sources are purged.

The records cannot simply be deleted, because the next sync needs them to remove the tenant's overrides from the nodes.
Instead, they are reduced to the overridden keys, without any secrets.

As a result, a sync can no longer revert an overridden secret. For example, if the tenant overrode a password, Fuel's
original password is erased from the record. The tenant's password then remains in the node's file until Fuel rewrites
the file.
"""

from collections.abc import Collection
from dataclasses import replace
from functools import partial

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.settings.parsers import DEFAULT_LEVELS
from configdb_sync.core.inventory.keys import get_value, is_overlapping
from configdb_sync.core.inventory.storage import load_inventory
from configdb_sync.core.overrides.model.rule_set import DamagedRulesError
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.records import OverriddenKey, Record, update_records

_ERASED = "<erased>"
"""The placeholder for a secret override value in a sync record.

The file no longer matches the record, so the next sync treats the value as a manual edit and reverts it.
"""


def purge_records(storage: OverrideStorage, database: Database, data_sources: Collection[str]) -> None:
    """Apply ``erase_secrets`` to all sync records of ``data_sources``.

    Call this before deleting the rules and the data sources, which are needed to identify the secrets. It is safe to
    retry after a ``ConfigDBError`` or ``StateError``.
    """
    environment_id = storage.environment_id
    nodes = load_inventory(storage.client, environment_id, levels=DEFAULT_LEVELS, data_sources=(), fqdns={}).nodes
    masker = Masker(key=b"")  # The key is irrelevant, because the masked values are never stored.
    try:
        masker = storage.load_masker(masker, storage.read_rules(), [node.levels for node in nodes])
    except DamagedRulesError:
        if set(storage.data_sources).difference(data_sources):
            raise  # `purge_rules` would fail in this case too.
        masker = masker.with_secrets(keys=[()])  # Any value may have been sensitive.

    update_records(database, environment_id, data_sources, partial(erase_secrets, masker=masker))


def erase_secrets(record: Record, masker: Masker) -> Record:
    """Return a copy of a sync record that contains only the non-secret values needed to revert its overrides."""
    masker = masker.with_secrets_in(
        {key: value} for key, state in record.overridden.items() for value in (state.node_value, *state.written_values)
    )
    overridden = {
        key: reduced for key, state in record.overridden.items() if (reduced := _reduce((key,), state, masker))
    }
    original_texts = {
        key: original
        for key, original in record.original_texts.items()
        if key in overridden
        and is_json_equal(overridden[key].node_value, record.overridden[key].node_value)
        and not _has_secret((key,), original.text, masker)
    }
    return replace(record, overridden=overridden, original_texts=original_texts, values_before_edits={})


def _reduce(path: KeyPath, state: OverriddenKey, masker: Masker) -> OverriddenKey | None:
    """Return the sync record entry for ``path`` without its secrets, or None if the entry must be dropped.

    Without an entry, the next sync treats the value in the file as the base value.
    """
    values: list[Json] = [state.node_value, *state.written_values]
    if all(is_json_equal(value, state.node_value) for value in values) or masker.mask_path(path) != path:
        return None
    if all(isinstance(value, dict) for value in values):
        return _reduce_mappings(path, state, masker)
    unknown_leaves = tuple(leaf for leaf in state.unknown_leaves if is_overlapping(leaf, path))
    # A written value of unknown origin may actually be the base value.
    base_values = values if unknown_leaves else [state.node_value]
    if any(_has_secret(path, value, masker) for value in base_values):
        return None
    written_values = tuple(_ERASED if _has_secret(path, value, masker) else value for value in state.written_values)
    return OverriddenKey(state.node_value, written_values, unknown_leaves)


def _reduce_mappings(path: KeyPath, state: OverriddenKey, masker: Masker) -> OverriddenKey | None:
    """Apply ``_reduce`` to each subkey of an entry whose base and written values are all mappings."""
    mappings: list[Json] = [state.node_value, *state.written_values]
    reduced_mappings: list[dict[str, Json]] = [{} for _ in mappings]
    unknown_leaves: list[KeyPath] = []
    for key in dict.fromkeys(key for mapping in mappings for key in mapping):
        node_value, *written_values = (get_value(mapping, (key,)) for mapping in mappings)
        child = _reduce((*path, key), OverriddenKey(node_value, tuple(written_values), state.unknown_leaves), masker)
        if child is None:
            continue
        unknown_leaves += child.unknown_leaves
        for mapping, value in zip(reduced_mappings, (child.node_value, *child.written_values), strict=True):
            if value is not ABSENT:
                mapping[key] = value
    if not any(reduced_mappings):
        return None
    return OverriddenKey(reduced_mappings[0], tuple(reduced_mappings[1:]), tuple(dict.fromkeys(unknown_leaves)))


def _has_secret(path: KeyPath, value: JsonOrAbsent, masker: Masker) -> bool:
    return not is_json_equal(masker.mask(path, value), value)

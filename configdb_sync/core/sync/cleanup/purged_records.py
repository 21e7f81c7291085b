"""Reduce the sync records when a tenant and its data sources are purged.

After the purge, a sync record has the only copy of the base values that the tenant's overrides have replaced. A sync
also needs the written values, to tell an override from a value that Fuel has set. The record therefore keeps both, even
if they are secret, until a sync has reverted the node's file. The same goes for the values before manual edits.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.overrides.tracking.states import NOT_WRITTEN
from configdb_sync.errors import StateError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.erased_nodes import ErasedNodeStore
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
lazy from configdb_sync.infrastructure.store.records import Record, load_written_values, update_records


def purge_records(
    storage: OverrideStorage, database: Database, data_sources: Collection[str], *, is_environment_deleted: bool
) -> None:
    """Erase the values in the sync records of ``data_sources``, for the nodes that no longer have their files.

    Call this before deleting the rules and the data sources. It is safe to retry after an error.

    Raises:
        StateError: ConfigDB has the only copy of a base value, so the purge must not continue.
    """
    environment_id = storage.environment_id
    gone_ids = RemovedNodeStore(database, environment_id).load() | ErasedNodeStore(database, environment_id).load()
    node_ids = [] if is_environment_deleted else list(_iter_unrecorded_nodes(storage, database, data_sources, gone_ids))
    if node_ids:
        raise StateError(
            f"the overrides on {format_node_ids(node_ids)} could not be reverted after the purge, because this master"
            " has no sync record of them",
            hint=f"run `configdb-sync sync --env {environment_id}` first",
        )

    def reduce_record(node_id: str, record: Record) -> Record:
        if is_environment_deleted or node_id in gone_ids:
            return replace(record, overridden={}, original_texts={}, values_before_edits={})
        return record

    update_records(database, environment_id, data_sources, reduce_record)


def _iter_unrecorded_nodes(
    storage: OverrideStorage, database: Database, data_sources: Collection[str], gone_ids: Collection[str]
) -> Iterator[str]:
    """Yield the IDs of the nodes whose files have an override that is missing from the sync records.

    This happens if a record is lost, or if a master with another state database has written the override.
    """
    for node in storage.load_inventory().nodes:
        synced_keys = () if node.id in gone_ids else storage.read_ledger(node.levels).synced
        written_values = load_written_values(database, storage.environment_id, node.id) if synced_keys else {}
        for key, source, digest in synced_keys:
            if source in data_sources and digest != NOT_WRITTEN and key[0] not in written_values.get(source, ()):
                values = storage.client.get_values(storage.environment_id, node.levels, storage.definitions[source])
                # A sync does not record an override that equals the base value.
                if values and digest != compute_digest(get_value(values, key)):
                    yield node.id
                    break

"""When loading a dump into an existing environment, remove the blocks left over from its old rules."""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, INTERNAL_DATA_SOURCES
from configdb_sync.configdb.client.dump import DumpEntry, DumpFiles
from configdb_sync.configdb.client.model import DocumentAddress
from configdb_sync.core.inventory.nodes import Inventory
from configdb_sync.core.overrides.store.storage import OverrideStorage


def strip_rendered_blocks(storage: OverrideStorage, inventory: Inventory, dump: DumpFiles) -> Iterator[DumpEntry]:
    """Yield extra dump entries that remove the override blocks left over from an environment's old rules.

    A sync renders rules into blocks in each node's overrides, and lists these blocks in a document called the node's
    ledger. Loading a dump replaces only the documents that are in the dump, so old blocks can remain in other
    documents. They must be removed in two cases:

    - The dump replaces the ledger. The new ledger does not list the old blocks, so syncs would adopt them as raw
      overrides.
    - The dump discards all rules. The blocks would then make every sync fail.
    """
    # A document is identified by its innermost level, ``levels[-1:]``, which is empty for the environment.
    has_overrides_by_document = dump.has_overrides
    discards_rules = has_overrides_by_document.get(((), BOOKKEEPING_DATA_SOURCE)) is False
    client, environment_id = storage.client, storage.environment_id
    for levels in (*(node.levels for node in inventory.nodes), *inventory.vacant_levels):
        if not discards_rules and (levels[-1:], BOOKKEEPING_DATA_SOURCE) not in has_overrides_by_document:
            continue
        ledger = storage.read_ledger(levels)
        data_sources = sorted({block.data_source for block in ledger.rendered} & storage.definitions.keys())
        # Update the ledger last, so that it still lists the rendered blocks if the load is interrupted.
        for data_source in (*data_sources, BOOKKEEPING_DATA_SOURCE) if data_sources else ():
            if (levels[-1:], data_source) in has_overrides_by_document:
                continue
            definition_id = storage.definitions[data_source]
            if data_source == BOOKKEEPING_DATA_SOURCE:
                overrides = replace(ledger, rendered=frozenset()).to_document()
            else:
                blocks = client.get_overrides(environment_id, levels, definition_id)
                overrides = {
                    key: block for key, block in blocks.items() if not ledger.is_rendered(data_source, key, block)
                }
            yield DumpEntry(levels, data_source, client.get_values(environment_id, levels, definition_id), overrides)


def list_replaced_files(inventory: Inventory, addresses: Iterable[DocumentAddress]) -> set[tuple[str | None, str]]:
    """Return the ``(node ID, data source)`` of each replaced document. The ID is None at any other level."""
    ids_by_level = {node.levels[-1:]: node.id for node in inventory.nodes}
    return {
        (ids_by_level.get(address.levels[-1:]), address.data_source)
        for address in addresses
        if address.data_source not in INTERNAL_DATA_SOURCES
    }

"""Export an environment to files, and load it into a ConfigDB that may already have override rules (U32)."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import chain
from pathlib import Path

from configdb_sync.api.config import Config
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE
from configdb_sync.configdb.client import dump
from configdb_sync.configdb.client.dump import DumpEntry, LoadResult
from configdb_sync.core.inventory.nodes import Inventory
from configdb_sync.core.overrides.storage import OverrideStorage
from configdb_sync.errors import SettingsError


def write_dump(
    session: Session, directory: Path, environment_id: int, *, levels: Sequence[str] = (), encrypt: bool = False
) -> int:
    """Write an environment's documents to a new or empty directory, and return their number.

    ``levels`` names the levels to read from a server that cannot list them. Raises ``SettingsError`` or
    ``ConfigDBError``.
    """
    if encrypt and session.keyring is None:
        raise SettingsError(
            "`encrypt` needs a key file",
            hint="create one with `configdb-sync admin encryption create-key FILE`, and set `key_file`",
        )
    with session.open_client() as client:
        level_paths = [Config(environment_id, session).resolve_level(level) for level in levels]
        export = dump.EnvironmentExport(client, environment_id, level_paths)
        return dump.write_dump(directory, export, session.keyring if encrypt else None, session.state.path)


def load_dump(
    session: Session, directory: Path, environment_id: int | None, *, overwrite: bool, reason: str | None
) -> tuple[int, LoadResult]:
    """Write a dump into ConfigDB, and return the environment's ID (by default the dump's) with the result.

    Raises the errors of ``dump.open_dump`` and ``EnvironmentImport.load``.
    """
    dump_entries: Iterable[DumpEntry]
    manifest, dump_entries = dump.open_dump(directory, session.keyring)
    if environment_id is not None:
        manifest = dump.renumber_manifest(manifest, environment_id)
    with session.open_client(comment=reason) as client:
        if overwrite and client.get_environment(manifest.env) is not None:
            storage = OverrideStorage.open(client, manifest.env)
            inventory = session.load_inventory(client, manifest.env)
            storage.check_formats([(), *(node.levels for node in inventory.nodes), *inventory.vacant_levels])
            dump_entries = chain(_strip_rendered_blocks(storage, inventory, dump_entries), dump_entries)
        return manifest.env, dump.EnvironmentImport(client, manifest).load(dump_entries, replace=overwrite)


def _strip_rendered_blocks(
    storage: OverrideStorage, inventory: Inventory, dump_entries: Iterable[DumpEntry]
) -> Iterator[DumpEntry]:
    """Yield cleaned-up entries for the stored documents that the dump does not replace.

    Override rules write (render) blocks into a node's overrides, and the node's ledger lists those blocks. If the dump
    discards the ledger, they would become permanent raw overrides. If it discards all rules, they would stop every
    sync. In both cases the blocks are removed here.
    """
    # A document is identified by its innermost level, ``levels[-1:]``, which is empty for the environment.
    has_overrides_by_document = {
        (entry.levels[-1:], entry.data_source): bool(entry.overrides) for entry in dump_entries
    }
    discards_rules = has_overrides_by_document.get(((), BOOKKEEPING_DATA_SOURCE)) is False
    client, environment_id = storage.client, storage.environment_id
    for levels in (*(node.levels for node in inventory.nodes), *inventory.vacant_levels):
        if not discards_rules and (levels[-1:], BOOKKEEPING_DATA_SOURCE) not in has_overrides_by_document:
            continue
        ledger = storage.read_ledger(levels)
        data_sources = sorted({block.data_source for block in ledger.blocks} & storage.definitions.keys())
        # The ledger comes last, so that it still names the blocks if the load is interrupted.
        for data_source in (*data_sources, BOOKKEEPING_DATA_SOURCE) if data_sources else ():
            if (levels[-1:], data_source) in has_overrides_by_document:
                continue
            definition_id = storage.definitions[data_source]
            if data_source == BOOKKEEPING_DATA_SOURCE:
                overrides = replace(ledger, rendered=frozenset(), pending=frozenset()).to_document()
            else:
                blocks = client.get_overrides(environment_id, levels, definition_id)
                overrides = {
                    key: block for key, block in blocks.items() if not ledger.is_rendered(data_source, key, block)
                }
            yield DumpEntry(levels, data_source, client.get_values(environment_id, levels, definition_id), overrides)

"""Export an environment to files, and load it into a ConfigDB that may already have override rules (U32)."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import chain
from pathlib import Path

from configdb_sync.api.config import Config
from configdb_sync.api.session import Session
from configdb_sync.common.names import RECORDS_DATA_SOURCE
from configdb_sync.configdb import dump
from configdb_sync.configdb.dump import DumpEntry, LoadResult
from configdb_sync.errors import SettingsError
from configdb_sync.inventory.nodes import Inventory
from configdb_sync.overrides.storage import OverrideStorage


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
        writer = dump.DumpWriter(directory, session.keyring if encrypt else None)
        document_count = 0
        for entry in export.iter_documents():
            writer.write_entry(entry)
            document_count += entry.document_count
        writer.write_manifest(export.manifest)
    return document_count


def load_dump(
    session: Session, directory: Path, environment_id: int | None, *, overwrite: bool, reason: str | None
) -> tuple[int, LoadResult]:
    """Write a dump into ConfigDB, and return the environment's ID (by default the dump's) with the result.

    Raises the errors of ``dump.open_dump`` and ``EnvironmentImport.load``.
    """
    documents: Iterable[DumpEntry]
    manifest, documents = dump.open_dump(directory, session.keyring)
    if environment_id is not None:
        manifest = dump.renumber_manifest(manifest, environment_id)
    with session.open_client(comment=reason) as client:
        if overwrite and client.get_environment(manifest.env) is not None:
            documents = chain(
                _strip_rendered_blocks(
                    OverrideStorage.open(client, manifest.env), session.load_inventory(client, manifest.env), documents
                ),
                documents,
            )
        return manifest.env, dump.EnvironmentImport(client, manifest).load(documents, replace=overwrite)


def _strip_rendered_blocks(
    storage: OverrideStorage, inventory: Inventory, documents: Iterable[DumpEntry]
) -> Iterator[DumpEntry]:
    """Yield cleaned-up entries for the stored documents that the dump does not replace.

    Override rules write (render) blocks into a node's overrides, and the node's ledger lists those blocks. If the dump
    discards the ledger, they would become permanent raw overrides. If it discards all rules, they would stop every
    sync. In both cases the blocks are removed here.
    """
    # A document is identified by its innermost level, ``levels[-1:]``, which is empty for the environment.
    has_overrides = {(entry.levels[-1:], entry.data_source): bool(entry.overrides) for entry in documents}
    discards_rules = has_overrides.get(((), RECORDS_DATA_SOURCE)) is False
    client, environment_id = storage.client, storage.environment_id
    for levels in (*(node.levels for node in inventory.nodes), *inventory.vacant_levels):
        if not discards_rules and (levels[-1:], RECORDS_DATA_SOURCE) not in has_overrides:
            continue
        ledger = storage.read_ledger(levels)
        sources = sorted({block.data_source for block in ledger.blocks} & storage.definitions.keys())
        # The ledger comes last, so that it still names the blocks if the load is interrupted.
        for source in (*sources, RECORDS_DATA_SOURCE) if sources else ():
            if (levels[-1:], source) in has_overrides:
                continue
            definition = storage.definitions[source]
            if source == RECORDS_DATA_SOURCE:
                overrides = replace(ledger, rendered=frozenset(), pending=frozenset()).to_document()
            else:
                blocks = client.get_overrides(environment_id, levels, definition)
                overrides = {key: block for key, block in blocks.items() if not ledger.owns(source, key, block)}
            yield DumpEntry(levels, source, client.get_values(environment_id, levels, definition), overrides)

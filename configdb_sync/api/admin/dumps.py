"""Export an environment to a dump directory, and load a dump into ConfigDB.

A dump can also be loaded into a ConfigDB that already contains override rules.
"""

from collections.abc import Sequence
from contextlib import closing
from itertools import chain
from pathlib import Path

from configdb_sync.api.config import Config
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.tracking import track_replaced_files
from configdb_sync.configdb.client import dump
from configdb_sync.configdb.client.dump import LoadResult
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.store.records import mark_records_restored
from configdb_sync.operations.backup.dump_load import list_replaced_files, strip_rendered_blocks


def write_dump(
    session: Session, directory: Path, environment_id: int, *, levels: Sequence[str] = (), encrypt: bool = False
) -> int:
    """Write an environment's documents to a new or empty directory, and return the number of documents.

    If the ConfigDB server cannot list an environment's levels, use ``levels`` to specify the levels to export. Raises
    ``SettingsError`` or ``ConfigDBError``.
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
    """Load a dump into ConfigDB, and return the environment ID and the result.

    If ``environment_id`` is None, the ID stored in the dump is used. Errors from ``dump.open_dump`` and
    ``EnvironmentImport.load`` are propagated.
    """
    manifest, dump_entries = dump.open_dump(directory, session.keyring)
    if environment_id is not None:
        manifest = dump.renumber_manifest(manifest, environment_id)
    with session.open_client(comment=reason) as client:
        importer = dump.EnvironmentImport(client, manifest)
        is_new = client.get_environment(manifest.env) is None
        if is_new:
            # The dump takes the place of a lost ConfigDB, and may be older than the nodes' files.
            with closing(session.open_database()) as database:
                mark_records_restored(database, manifest.env)
        if is_new or not overwrite:
            return manifest.env, importer.load(dump_entries, replace=overwrite)
        storage = OverrideStorage.open(client, manifest.env)
        inventory = session.load_inventory(client, manifest.env)
        storage.check_formats([(), *(node.levels for node in inventory.nodes), *inventory.vacant_levels])
        all_entries = chain(strip_rendered_blocks(storage, inventory, dump_entries), dump_entries)
        try:
            return manifest.env, importer.load(all_entries, replace=True)
        finally:
            track_replaced_files(session, manifest.env, list_replaced_files(inventory, importer.written_addresses))

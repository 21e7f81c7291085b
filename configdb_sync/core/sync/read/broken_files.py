"""Rebuild the files that ``node restore`` cannot parse.

A broken file is replaced in memory with the version from the last sync. The usual steps then undo any uploaded edits
and apply the current overrides. Finally, the write step backs up the broken file on the node and overwrites it.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.hiera.writer import render_new_file
from configdb_sync.core.inventory.storage import load_inventory
from configdb_sync.core.sync.options import ChangeHandling
from configdb_sync.core.sync.read.context import RunContext
from configdb_sync.errors import DocumentError
from configdb_sync.fuel.nodes.node_files import NodeFile, NodeSnapshot


def rebuild_broken_files(
    context: RunContext, snapshot: NodeSnapshot, paths: Mapping[str, str], *, may_be_empty: bool = True
) -> NodeSnapshot:
    """Return a copy of the snapshot in which unparsable files are replaced with their last synced versions.

    Only ``node restore`` rebuilds files. For any other sync, the snapshot is returned unchanged.

    A file is rebuilt from its sync record and its values in ConfigDB. If either is missing or might be outdated, the
    file remains broken, and the sync later reports the parse error.

    Args:
        paths: The files to check, by data source.
        may_be_empty: If false, a file without any keys is rebuilt too.

    Raises ``ConfigDBError`` or ``StateError`` if the stored data cannot be read.
    """
    if context.run.options.node_changes is not ChangeHandling.UNDO or not context.remote.exists:
        return snapshot
    files = {name: snapshot.files[path] for name, path in paths.items() if path in snapshot.files}
    broken = {name: file for name, file in files.items() if _is_broken(context, file, may_be_empty=may_be_empty)}
    if not broken:
        return snapshot
    rebuilt = {file.path: file for file in _iter_stored_versions(context, snapshot.node_id, broken)}
    return replace(snapshot, files={**snapshot.files, **rebuilt})


def _is_broken(context: RunContext, file: NodeFile, *, may_be_empty: bool) -> bool:
    try:
        document = context.run.source.parse(file)
    except DocumentError:
        return True
    return not (document.values or may_be_empty)


def _iter_stored_versions(context: RunContext, node_id: str, files: Mapping[str, NodeFile]) -> Iterator[NodeFile]:
    """Yield a reconstruction of each file as of the last sync, with the digest from its sync record."""
    # The node's level is normally derived from its base files. They may be broken, so use the inventory instead.
    options = context.run.options
    inventory = load_inventory(
        context.run.client, options.environment, levels=options.levels, data_sources=options.data_sources, fqdns={}
    )
    node = next((node for node in inventory.nodes if node.id == node_id), None)
    if node is None:
        return
    remote = context.open_remote_node(node.levels)
    records, newer_records = context.records.load(node_id), context.records.load_newer(node_id)
    for name, file in files.items():
        record = records.get(name)
        if record is None or record.restored or name in newer_records:
            continue
        # Values from Nailgun or from another tool were never in the file, and may not have been deployed.
        if record.values_digest != remote.get_values_digest(name):
            continue
        written = {key: state.written_values[-1] for key, state in record.overridden.items()}
        values = {key: value for key, value in (remote.get_values(name) | written).items() if value is not ABSENT}
        if digest := record.file_digests[-1]:
            yield replace(file, content=render_new_file(values, record.marks), sha256=digest)

"""Find the overrides in files that a sync does not write: files that failed, and files without a data source.

The overrides in such a file would remain after their rules are changed or removed.
"""

import re
from collections.abc import Collection, Iterator

from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.basics.hiera import hierarchy
from configdb_sync.basics.hiera.data_sources import SUFFIX
from configdb_sync.basics.hiera.marker import read_marker
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.sync.attribute.overridden_leaves import iter_written_changes
from configdb_sync.core.sync.read.node import OpenNode
from configdb_sync.errors import ConfigDBError, ConfigDBSyncError, DocumentError, UndeclaredFileError
from configdb_sync.infrastructure.store.records import Record


def find_undeclared_overrides(node: OpenNode, data_sources: Collection[str]) -> Iterator[UndeclaredFileError]:
    """Yield an error for each file with overrides that belongs to none of the node's current ``data_sources``."""
    records = {
        name: record for name, record in node.records.local.items() if record.overridden and name not in data_sources
    }
    for path in node.node_map.undeclared:
        file = node.snapshot.files.get(path)
        marker = None if file is None else read_marker(file.content)
        name = path.removesuffix(SUFFIX)
        if marker is None:
            # A program that reformats the file drops the marker, but keeps the values.
            if name in records and _may_have_written_values(node, path, records[name]):
                yield _build_error(node, path, name)
            continue
        # Sync records do not contain paths, so the record of a `name=path` entry is recognized by its keys.
        marked_keys = {key[0] for key in marker.keys}
        names = [name] if name in records else [key for key in records if records[key].overridden.keys() == marked_keys]
        # A marked file that has no record and that Hiera does not read is harmless. It may be someone's backup copy.
        if names or any(unread.path == path for unread in hierarchy.from_json(node.hierarchy).unread_files):
            yield _build_error(node, path, names[0] if names else name)


def _may_have_written_values(node: OpenNode, path: str, record: Record) -> bool:
    try:
        document = node.parse_file(path)
    except DocumentError:
        return True
    return document is None or any(
        is_json_equal(get_value(document.values, key), value) for key, value in iter_written_changes(record.overridden)
    )


def _build_error(node: OpenNode, path: str, data_source: str) -> UndeclaredFileError:
    is_name_enough = path == data_source + SUFFIX and data_source not in node.node_map.sources
    entry = repr(data_source) if is_name_enough else f"{data_source!r}, with its former path,"
    return UndeclaredFileError(
        "the file contains overrides, but is no longer a data source, so they cannot be changed or removed",
        hint=f"add {entry} to the data_sources setting again, and keep it there until a sync has removed the overrides",
        node=node.id,
        file=path,
        data_source=data_source,
    )


def is_affected_by_overrides(node: OpenNode, error: ConfigDBSyncError, rendering: Rendering | None) -> bool:
    """Return whether any override depends on a file that failed during planning.

    This is true if the file contains an override or should receive one. It is also true if the file may shadow an
    override in another file.
    """
    data_source, file = error.data_source or "", node.snapshot.files.get(error.file or "")
    content = b"" if file is None else file.content
    record = node.records.local.get(data_source)
    if read_marker(content) is not None or (file is None and record is not None and record.overridden):
        return True
    if rendering is None:
        return isinstance(error, ConfigDBError) or node.remote.has_overrides(data_source)
    # Puppet may be able to read a file that we cannot parse, so search the raw text for overridden keys.
    may_hide_override = any(_may_define_key(content, key[0]) for key in rendering.targets)
    return may_hide_override or bool(rendering.list_overridden_keys(data_source))


def _may_define_key(content: bytes, key: str) -> bool:
    """Return whether YAML text appears to define a key at any depth.

    Only whole names match: ``debug`` matches neither ``lma::debug`` nor ``debug_level``.
    """
    pattern = rf"""(?<![\w:./-]){re.escape(key)}["']?\s*:(?!:)"""
    text_without_comments = re.sub(r"(?m)^[ \t]*#[^\r\n]*", "", content.decode(errors="replace"))
    return re.search(pattern, text_without_comments) is not None

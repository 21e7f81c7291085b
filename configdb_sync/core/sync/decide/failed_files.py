"""Determine whether a file that failed to sync affects any overrides, and therefore the deployment."""

import re

from configdb_sync.basics.hiera.marker import read_marker
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.sync.read.node import OpenNode
from configdb_sync.errors import ConfigDBError, ConfigDBSyncError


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

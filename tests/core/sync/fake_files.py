"""A node's file for tests of the pure decisions."""

from configdb_sync.basics.common.jsonvalues import Document
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.marker import Marker, replace_marker
from configdb_sync.basics.hiera.writer import render_new_file
from configdb_sync.core.sync.attribute.base_values import SourceDocument
from configdb_sync.core.sync.attribute.origin import Evidence
from configdb_sync.infrastructure.store.records import Record


def build_source(
    values: Document | None, record: Record | None, *, marker: Marker | None = None, is_rewritten: bool = False
) -> SourceDocument:
    """Return a document with these values, or for None a missing one."""
    document = None if values is None else HieraReader().read(replace_marker(render_new_file(values, {}), marker))
    return SourceDocument("globals", "globals.yaml", None, document, record, evidence=Evidence(is_rewritten))

"""Lists the overrides of an environment and whether each overridden key takes effect.

The effects are computed from key digests, without loading any document.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from sqlalchemy import Connection, select

from configdb_sync.common.jsonvalues import EMPTY_DIGEST
from configdb_sync.common.names import BOOKKEEPING_DATA_SOURCE, format_bookkeeping_component_name, format_level_path
from configdb_sync.configdb import level_merge
from configdb_sync.configdb_server import schema
from configdb_sync.configdb_server.api_types import DefinitionSummary, KeyEffect, OverridesResponse
from configdb_sync.configdb_server.document_store import read_key_digests
from configdb_sync.configdb_server.documents import format_timestamp
from configdb_sync.configdb_server.environments import get_environment
from configdb_sync.configdb_server.messages import ConfigDBRequest
from configdb_sync.web.responses import ApiResponse, json_response

_DOCUMENTS = schema.documents
_DEFINITIONS = schema.resource_definitions
_LINKS = schema.environment_components
_VERSIONS = schema.versions


def list_overrides(request: ConfigDBRequest, environment_id: int) -> ApiResponse:
    """List the non-empty overrides, ordered by definition ID and then from the root down."""
    return json_response(request.query(lambda connection: _fetch_overrides(connection, environment_id)))


@dataclass(frozen=True)
class _DocumentRow:
    row: Any
    depth: int

    @property
    def version_ids(self) -> tuple[int | None, int | None]:
        return self.row.values_version_id, self.row.overrides_version_id

    @property
    def has_overrides(self) -> bool:
        return bool(self.row.overrides_digest != EMPTY_DIGEST)


def _fetch_overrides(connection: Connection, environment_id: int) -> list[OverridesResponse]:
    level_names = get_environment(connection, environment_id).hierarchy_levels
    depths_by_level = {name: depth for depth, name in enumerate(["", *level_names])}
    documents_by_definition: dict[int, list[_DocumentRow]] = defaultdict(list)
    for row in _fetch_document_rows(connection, environment_id):
        documents_by_definition[row.definition_id].append(
            _DocumentRow(row, depths_by_level.get(row.level, len(depths_by_level)))
        )
    overrides = []
    # Handle one data source at a time, so that the digests of the whole environment are never in memory together.
    for documents in documents_by_definition.values():
        if any(document.has_overrides for document in documents):
            documents.sort(key=lambda document: (document.depth, document.row.level_value))
            overrides.extend(_build_overrides_responses(connection, documents))
    return overrides


def _build_overrides_responses(connection: Connection, documents: Sequence[_DocumentRow]) -> list[OverridesResponse]:
    """Return a response for each document of one data source that has overrides."""
    # Documents at the same depth do not affect each other, so most siblings of the topmost override can be skipped.
    min_depth = min(document.depth for document in documents if document.has_overrides)
    relevant_documents = [document for document in documents if document.has_overrides or document.depth != min_depth]
    digests_by_version = read_key_digests(
        connection, (version_id for document in relevant_documents for version_id in document.version_ids)
    )
    layers_by_row_id = {
        document.row.id: LevelDigests(document.depth, *map(digests_by_version.__getitem__, document.version_ids))
        for document in relevant_documents
    }
    return [
        OverridesResponse(
            resource_definition=DefinitionSummary(row.definition_id, row.name),
            level=row.level or None,
            level_value=row.level_value or None,
            level_path=format_level_path([(row.level, row.level_value)] if row.level else []),
            version=row.overrides_version,
            digest=row.overrides_digest,
            author=row.author,
            run=row.run,
            comment=row.comment,
            time=None if row.time is None else format_timestamp(row.time),
            keys=compute_key_effects(
                layers_by_row_id[row.id], [layer for row_id, layer in layers_by_row_id.items() if row_id != row.id]
            ),
        )
        for row in (document.row for document in documents if document.has_overrides)
    ]


def _fetch_document_rows(connection: Connection, environment_id: int) -> Sequence[Any]:
    """Return all documents of the data sources that have ever had overrides in the environment."""
    in_environment = _DOCUMENTS.c.environment_id == environment_id
    overridden_definitions = select(_DOCUMENTS.c.definition_id).where(
        in_environment, _DOCUMENTS.c.overrides_version > 0
    )
    # configdb-sync keeps its own bookkeeping in the overrides of this data source, so they are not listed.
    bookkeeping_component = select(schema.components.c.id).where(
        schema.components.c.name == format_bookkeeping_component_name(environment_id)
    )
    is_bookkeeping = (_DEFINITIONS.c.name == BOOKKEEPING_DATA_SOURCE) & _DEFINITIONS.c.component_id.in_(
        bookkeeping_component
    )
    query = (
        select(
            *_DOCUMENTS.c, _DEFINITIONS.c.name, *(_VERSIONS.c[name] for name in ("author", "run", "comment", "time"))
        )
        .select_from(
            _DOCUMENTS.join(_DEFINITIONS, _DEFINITIONS.c.id == _DOCUMENTS.c.definition_id)
            .join(
                _LINKS,
                (_LINKS.c.component_id == _DEFINITIONS.c.component_id)
                & (_LINKS.c.environment_id == _DOCUMENTS.c.environment_id),
            )
            .outerjoin(_VERSIONS, _VERSIONS.c.id == _DOCUMENTS.c.overrides_version_id)
        )
        .where(in_environment, _DOCUMENTS.c.definition_id.in_(overridden_definitions), ~is_bookkeeping)
        .order_by(_DOCUMENTS.c.definition_id)
    )
    return connection.execute(query).all()


@dataclass(frozen=True)
class LevelDigests:
    """The key digests of a data source at one level. ``depth`` is 0 for the root."""

    depth: int
    values: Mapping[str, str]
    overrides: Mapping[str, str]

    def has_key(self, key: str) -> bool:
        """Return whether the values or the overrides set ``key``."""
        return key in self.values or key in self.overrides


def compute_key_effects(layer: LevelDigests, other_layers: Sequence[LevelDigests]) -> dict[str, KeyEffect]:
    """Return the effect of each key that ``layer`` overrides, given the data source's other documents.

    An override has no effect if it equals the value that it replaces, or if every deeper document sets the key too. It
    has a partial effect if only some do. ConfigDB does not know which deeper documents belong under this one, so all
    of them count.
    """
    deeper_layers = [other for other in other_layers if other.depth > layer.depth]
    higher_layers = [other for other in other_layers if other.depth < layer.depth]
    effects = {}
    for key, digest in layer.overrides.items():
        hidden_by = sum(other.has_key(key) for other in deeper_layers)
        if _get_replaced_digest(key, layer, higher_layers) == digest:
            effects[key] = KeyEffect("none", "equal", hidden_by)
        elif hidden_by:
            effects[key] = KeyEffect("none" if hidden_by == len(deeper_layers) else "partial", "hidden", hidden_by)
        else:
            effects[key] = KeyEffect("full", None, hidden_by)
    return effects


def _get_replaced_digest(key: str, layer: LevelDigests, higher_layers: Sequence[LevelDigests]) -> str | None:
    """Return the digest of the value that an override replaces, or None if there is none or it is unknown."""
    if key in layer.values:
        return layer.values[key]
    # An intermediate level has several documents, and ConfigDB does not know which of them applies.
    if any(other.has_key(key) for other in higher_layers if other.depth > 0):
        return None
    root_digests = level_merge.merge_levels(
        (other.values, other.overrides) for other in higher_layers if other.depth == 0
    )
    return root_digests.get(key)

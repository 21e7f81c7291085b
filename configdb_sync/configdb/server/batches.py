"""Returns the stored documents of several levels in one response, in which each distinct top-level key appears once.

The response is in the JSON Lines format. The first line is a ``BatchIndex``. Each further line is an object with one
top-level key of a document, so that a client can recognize a line that it has parsed before.
"""

from collections.abc import Collection
from typing import Annotated

import msgspec
import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.basics.common.jsonvalues import check_storable
from configdb_sync.basics.common.names import INTERNAL_DATA_SOURCES
from configdb_sync.configdb.client.model import BatchIndex
from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.document_paths import ROOT, Kind
from configdb_sync.configdb.server.document_store import ENVIRONMENT_PARAMETER, DocumentPair, read_member_texts
from configdb_sync.configdb.server.environments import get_environment
from configdb_sync.configdb.server.errors import MissingObjectError
from configdb_sync.configdb.server.messages import ConfigDBRequest
from configdb_sync.infrastructure.web.errors import http_error
from configdb_sync.infrastructure.web.responses import ApiResponse, encode_json_body

_MAX_LEVELS = 20
_DOCUMENTS, _DEFINITIONS = schema.documents, schema.resource_definitions
_SELECT_DEFINITIONS = (
    sa.select(_DEFINITIONS.c.id, _DEFINITIONS.c.name)
    .join(schema.environment_components, schema.environment_components.c.component_id == _DEFINITIONS.c.component_id)
    .where(schema.environment_components.c.environment_id == ENVIRONMENT_PARAMETER)
)
_SELECT_DOCUMENTS = sa.select(_DOCUMENTS).where(
    _DOCUMENTS.c.environment_id == ENVIRONMENT_PARAMETER,
    _DOCUMENTS.c.level.in_(sa.bindparam("names")),
    _DOCUMENTS.c.level_value.in_(sa.bindparam("values")),
)


class _Query(msgspec.Struct):
    levels: Annotated[list[tuple[str, str]], msgspec.Meta(max_length=_MAX_LEVELS)]
    kinds: set[Kind]


def list_documents(request: ConfigDBRequest, environment_id: int) -> ApiResponse:
    """Return the documents that the parameter ``select`` names."""
    try:
        query = msgspec.json.decode(request.args.get("select", ""), type=_Query)
        check_storable([*map(list, query.levels)])
    except ValueError:
        example = '{"levels": [["nodes", "3"]], "kinds": ["values"]}'
        raise http_error(400, f"'select' must look like {example}, with at most {_MAX_LEVELS} levels") from None
    index, members = request.query(lambda connection: _read(connection, environment_id, query.levels, query.kinds))
    body = encode_json_body(index) + "".join(f"{{{text}}}\n" for text in members).encode("ascii")
    return ApiResponse(200, body, content_type="application/jsonl")


def _read(
    connection: Connection, environment_id: int, levels: list[tuple[str, str]], kinds: Collection[Kind]
) -> tuple[BatchIndex, Collection[str]]:
    names = [name for name, _ in levels]
    if not {*names} <= {ROOT[0], *get_environment(connection, environment_id).hierarchy_levels}:
        raise MissingObjectError(f"environment {environment_id} does not have all of these levels")
    parameters = {"environment": environment_id, "names": names, "values": [value for _, value in levels]}
    rows = connection.execute(_SELECT_DOCUMENTS, parameters)
    pairs = {((row.level, row.level_value), row.definition_id): DocumentPair.from_row(row) for row in rows}
    definitions = connection.execute(_SELECT_DEFINITIONS, parameters).all()
    unwritten = DocumentPair()
    documents = [
        (level, definition_id, kind, getattr(pairs.get((level, definition_id), unwritten), kind))
        for level in levels
        for definition_id, name in definitions
        # The rules and their history are large, and have readers of their own.
        if level != ROOT or name not in INTERNAL_DATA_SOURCES
        for kind in kinds
    ]
    texts = read_member_texts(connection, [document.version_id for *_, document in documents if not document.is_empty])
    positions: dict[str, int] = {}
    index: BatchIndex = []
    for level, definition_id, kind, document in documents:
        lines = [positions.setdefault(text, len(positions)) for text in texts.get(document.version_id, ())]
        index.append((level, definition_id, kind, document.digest, lines))
    return index, positions

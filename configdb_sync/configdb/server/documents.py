"""Handlers for values, overrides, effective (merged) data, version history and ETag listings."""

import functools
from collections import defaultdict
from collections.abc import Callable, Collection
from dataclasses import replace
from typing import Any

from sqlalchemy import Connection, Select, select, union_all

from configdb_sync.basics.common.clock import from_microseconds
from configdb_sync.basics.common.jsonvalues import Document, Json, hash_document
from configdb_sync.basics.common.names import LevelPath, format_level_path
from configdb_sync.configdb.client import level_merge
from configdb_sync.configdb.client.model import DocumentVersion, Etags
from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.contents import DocumentContent, build_content
from configdb_sync.configdb.server.document_paths import (
    ROOT,
    UNUSED_ID,
    DocumentLocation,
    DocumentPath,
    Kind,
    check_levels,
    locate_document,
    resolve_path,
)
from configdb_sync.configdb.server.document_store import (
    ENVIRONMENT_PARAMETER,
    DocumentPair,
    StoredDocument,
    build_chain_parameters,
    build_level_conditions,
    build_precondition_error,
    compute_effective_digests,
    prune_versions,
    read_chain,
    read_content,
    read_document,
    write_document,
)
from configdb_sync.configdb.server.errors import DataConflictError, MissingObjectError, StaleETagError, quote_name
from configdb_sync.configdb.server.key_operations import (
    KEY_OPERATIONS,
    KeyPaths,
    check_not_in_list,
    get_keys,
    serialize_within_limits,
)
from configdb_sync.configdb.server.locks import run_document_transaction
from configdb_sync.configdb.server.messages import (
    ConfigDBRequest,
    conditional_json_response,
    convert_body,
    document_response,
    no_content_response,
    not_modified_response,
)
from configdb_sync.infrastructure.web.errors import http_error
from configdb_sync.infrastructure.web.requests import is_conditional
from configdb_sync.infrastructure.web.responses import ApiResponse, json_response, report_warnings

_DOCUMENTS = schema.documents
_VERSIONS = schema.versions
_DEFINITIONS = schema.resource_definitions
_LINKS = schema.environment_components
_DOCUMENT_VERSIONS = _DOCUMENTS.join(_VERSIONS, _VERSIONS.c.document_id == _DOCUMENTS.c.id)


def get_document(request: ConfigDBRequest, environment_id: int, path: DocumentPath) -> ApiResponse:
    """Return values or overrides. Supports the parameters ``effective``, ``show_lookup``, ``version`` and ``key``."""
    args = request.args
    is_effective = "effective" in args and path.kind == "values"
    if "show_lookup" in args and not is_effective:
        raise DataConflictError("the parameter 'show_lookup' is only valid with 'values?effective'")
    if "version" in args and is_effective:
        raise DataConflictError("effective values have no versions; omit the parameter 'version' or 'effective'")
    if request.synced is not None and "version" not in args:
        content = build_content(request.synced.read())
        version = request.query(lambda connection: read_document(connection, environment_id, path)).version
        return _build_304_if_unchanged(request, content.digest) or _render_content(
            request, content, content.digest, version
        )

    def build_response(connection: Connection) -> ApiResponse:
        if is_effective:
            return _render_effective_values(request, connection, locate_document(connection, environment_id, path))
        if "version" in args:
            location = locate_document(connection, environment_id, path)
            document = _fetch_version(connection, location, path.kind, args["version"])
        else:
            document = read_document(connection, environment_id, path)
        if (not_modified := _build_304_if_unchanged(request, document.digest)) is not None:
            return not_modified
        return _render_content(request, read_content(connection, document), document.digest, document.version)

    return request.query(build_response)


def put_document(request: ConfigDBRequest, environment_id: int, path: DocumentPath) -> ApiResponse:
    """Replace values or overrides."""
    with request.prefer_not_found(lambda connection: locate_document(connection, environment_id, path)):
        content = request.read_document(path)
    return _update_document(request, environment_id, path, lambda _read_stored: content)


def run_key_operation(request: ConfigDBRequest, environment_id: int, path: DocumentPath, operation: str) -> ApiResponse:
    """Get, set or delete keys in a document."""
    with request.prefer_not_found(lambda connection: locate_document(connection, environment_id, path)):
        key_paths = convert_body(request.read_json(), KeyPaths)

    def read_current(connection: Connection) -> DocumentContent:
        return read_content(connection, read_document(connection, environment_id, path))

    if operation == "get":
        document = request.query(read_current).to_json() if request.synced is None else request.synced.read()
        return json_response(get_keys(document, key_paths))

    def apply_operation(read_stored: Callable[[], DocumentContent]) -> DocumentContent:
        document = read_stored().to_json()
        if operation == "delete" and request.synced is not None and path.kind == "overrides":
            check_not_in_list(document, key_paths)
        document = KEY_OPERATIONS[operation](document, key_paths)
        serialize_within_limits(document, request.limits.max_body_bytes)  # enforces the limits
        return build_content(document)

    named = [tuple(map(str, items[:-1])) for items in key_paths if operation == "set" and items[1:]]
    return _update_document(request, environment_id, path, apply_operation, named)


def _update_document(
    request: ConfigDBRequest,
    environment_id: int,
    path: DocumentPath,
    transform: Callable[[Callable[[], DocumentContent]], DocumentContent],
    named: Collection[tuple[str, ...]] = (),
    *,
    comment: str | None = None,
) -> ApiResponse:
    """Replace a document with the result of ``transform``, and return a 204 with its new ETag and version.

    ``transform`` receives a function that loads the stored content. The content is loaded on demand because a plain PUT
    of values does not need it. See ``SyncedDocument.write`` for ``named``. ``comment`` is the default comment.
    """
    preconditions, authorship = request.read_preconditions(), request.read_authorship()
    authorship = replace(authorship, comment=authorship.comment or comment)

    def check(document: Document) -> None:
        if not preconditions.are_met(digest := hash_document(document), exists=bool(document)):
            raise build_precondition_error(path.kind, digest)

    if request.synced is not None:
        document, warnings = request.synced.update(
            authorship, check, lambda old: transform(lambda: build_content(old)).to_json(), named
        )
        version = request.query(lambda connection: read_document(connection, environment_id, path)).version
        response = no_content_response(hash_document(document), version)
        report_warnings(response, environment_id, warnings)
        return response

    def write(connection: Connection) -> StoredDocument:
        return write_document(
            request,
            connection,
            environment_id,
            path,
            preconditions=preconditions,
            authorship=authorship,
            transform=lambda current: transform(lambda: read_content(connection, current)),
        )

    stored = run_document_transaction(request.database, environment_id, write)
    return no_content_response(stored.digest, stored.version)


def _render_content(
    request: ConfigDBRequest, content: DocumentContent, etag: str, version: int | None = None
) -> ApiResponse:
    if "key" in request.args:
        return json_response(_get_requested_key(request, content.to_json()))
    return document_response(content.to_text(), etag, version)


def _render_effective_values(
    request: ConfigDBRequest, connection: Connection, location: DocumentLocation
) -> ApiResponse:
    chain = read_chain(connection, location)
    show_lookup = "show_lookup" in request.args
    if is_conditional(request.environ) and not show_lookup:
        [digest] = compute_effective_digests(connection, [chain])
        if (not_modified := _build_304_if_unchanged(request, digest)) is not None:
            return not_modified
    contents = [(read_content(connection, pair.values), read_content(connection, pair.overrides)) for pair in chain]
    if show_lookup:
        return _render_lookup(request, location, contents)
    # Merging replaces whole top-level keys, so their values do not have to be parsed.
    members = level_merge.merge_levels((values.members, overrides.members) for values, overrides in contents)
    content = DocumentContent(members)
    return _render_content(request, content, content.digest)


def _render_lookup(
    request: ConfigDBRequest, location: DocumentLocation, contents: list[tuple[DocumentContent, DocumentContent]]
) -> ApiResponse:
    """Return each effective value together with its origin, as ``[value, level path]``.

    ``contents`` contains the values and overrides of each level, starting at the root.
    """
    origins = level_merge.merge_with_origins(
        (format_level_path(location.levels[:depth]), values.to_json(), overrides.to_json())
        for depth, (values, overrides) in enumerate(contents)
    )
    if "key" not in request.args:
        return json_response({key: [value, level_path] for key, (value, level_path) in origins.items()})
    value = _get_requested_key(request, {key: value for key, (value, _) in origins.items()})
    top_key, _, _ = request.args["key"].partition(".")
    _, level_path = origins[top_key]
    return json_response([value, level_path])


def _get_requested_key(request: ConfigDBRequest, document: Json) -> Json:
    """Return the nested value that the query parameter ``key`` selects. Raises ``KeyPathError``."""
    [value] = get_keys(document, [request.args["key"].split(".")])
    return value


def _build_304_if_unchanged(request: ConfigDBRequest, etag: str) -> ApiResponse | None:
    """Return a 304 if the client's copy is current. Raises ``StaleETagError`` if If-Match fails."""
    preconditions = request.read_preconditions()
    if not preconditions.passes_if_match(etag):
        raise StaleETagError("the document does not match the If-Match header", etag=etag)
    return None if preconditions.passes_if_none_match(etag) else not_modified_response(etag)


def list_versions(request: ConfigDBRequest, environment_id: int, path: DocumentPath) -> ApiResponse:
    """List the retained versions of a document, newest first."""

    def fetch_versions(connection: Connection) -> list[DocumentVersion]:
        location = locate_document(connection, environment_id, path)
        query = _select_versions(location, path.kind, "number", "author", "run", "comment", "time", "digest")
        return [
            DocumentVersion(row.number, format_timestamp(row.time), row.digest, row.author, row.run, row.comment)
            for row in connection.execute(query.order_by(_VERSIONS.c.number.desc()))
        ]

    return json_response(request.query(fetch_versions))


def revert_document(request: ConfigDBRequest, environment_id: int, path: DocumentPath, version: str) -> ApiResponse:
    """Store the content of an older version as a new version."""

    def read_version(connection: Connection) -> DocumentContent:
        location = locate_document(connection, environment_id, path)
        return read_content(connection, _fetch_version(connection, location, path.kind, version))

    content = request.query(read_version)
    return _update_document(
        request, environment_id, path, lambda _: content, comment=f"revert to version {int(version)}"
    )


def delete_versions(request: ConfigDBRequest, environment_id: int, path: DocumentPath, version: str) -> ApiResponse:
    """Delete an earlier version of a document, and all versions before it."""

    def delete(connection: Connection) -> None:
        location, row = resolve_path(connection, environment_id, path, path.kind, lock=True)
        number = _fetch_version(connection, location, path.kind, version).version
        if number == row.version:
            raise DataConflictError("cannot delete the current version; PUT an empty document instead")
        prune_versions(connection, row.id, path.kind, number)

    run_document_transaction(request.database, environment_id, delete)
    return ApiResponse(204)


def _fetch_version(connection: Connection, location: DocumentLocation, kind: Kind, version_text: str) -> StoredDocument:
    if not (version_text.isascii() and version_text.isdigit()):
        raise http_error(400, f"the version must be a number, not {quote_name(version_text)}")
    number = int(version_text) if len(version_text) < 10 else UNUSED_ID  # a longer number could overflow the column
    query = _select_versions(location, kind, "number", "digest", "id")
    row = connection.execute(query.where(_VERSIONS.c.number == number)).first()
    if row is None:
        raise MissingObjectError(
            f"version {quote_name(version_text, limit=20)} not found; '{kind}/history' lists the available versions"
        )
    return StoredDocument(row.number, row.digest, row.id)


def format_timestamp(microseconds: int) -> str:
    """Format a stored timestamp as ISO 8601 in UTC."""
    return from_microseconds(microseconds).isoformat(timespec="microseconds")


def _select_versions(location: DocumentLocation, kind: Kind, *column_names: str) -> Select[Any]:
    level, value = location.last_level
    query = select(*(_VERSIONS.c[name] for name in column_names)).select_from(_DOCUMENT_VERSIONS)
    return query.where(
        _DOCUMENTS.c.environment_id == location.environment_id,
        _DOCUMENTS.c.definition_id == location.definition_id,
        _DOCUMENTS.c.level == level,
        _DOCUMENTS.c.level_value == value,
        _VERSIONS.c.kind == kind,
    )


def list_etags(request: ConfigDBRequest, environment_id: int, levels: LevelPath = ()) -> ApiResponse:
    """Return the ETags of all data sources at one level, by definition ID, without loading the documents."""

    def compute_etags(connection: Connection) -> dict[str, Etags]:
        check_levels(connection, environment_id, levels)
        chains = _read_all_chains(connection, environment_id, [ROOT, *levels])
        digests = compute_effective_digests(connection, chains.values())
        return {
            str(definition_id): Etags(chain[-1].values.digest, chain[-1].overrides.digest, effective=digest)
            for (definition_id, chain), digest in zip(chains.items(), digests, strict=True)
        }

    return conditional_json_response(request.query(compute_etags), request.read_preconditions())


@functools.lru_cache(64)
def _build_all_chains_query(level_count: int) -> Select[Any]:
    # A union forces one index lookup per level, as in ``document_store``.
    columns = [column for column in _DOCUMENTS.c if column.name != "id"]
    documents = union_all(
        *(select(*columns).where(*build_level_conditions(depth)) for depth in range(level_count))
    ).subquery("chain")
    return (
        select(_DEFINITIONS.c.id.label("definition"), *documents.c)
        .select_from(
            _LINKS.join(_DEFINITIONS, _DEFINITIONS.c.component_id == _LINKS.c.component_id).outerjoin(
                documents, documents.c.definition_id == _DEFINITIONS.c.id
            )
        )
        .where(_LINKS.c.environment_id == ENVIRONMENT_PARAMETER)
        .order_by(_DEFINITIONS.c.id)
    )


def _read_all_chains(
    connection: Connection, environment_id: int, levels: list[tuple[str, str]]
) -> dict[int, list[DocumentPair]]:
    """Return the documents along ``levels`` for every definition of the environment, by definition ID."""
    chains: dict[int, list[DocumentPair]] = defaultdict(lambda: [DocumentPair()] * len(levels))
    for row in connection.execute(
        _build_all_chains_query(len(levels)), build_chain_parameters(environment_id, levels)
    ).all():
        chain = chains[row.definition]
        if row.level is not None:
            chain[levels.index((row.level, row.level_value))] = DocumentPair.from_row(row)
    return chains

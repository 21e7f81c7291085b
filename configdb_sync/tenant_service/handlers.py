"""The calls of the API on tenants, environments and data sources, their documents and their moves (T2-T11, T15).

Documents are read from ConfigDB by the definition ID that the registry has for the path: a tenant's users see the
values of their own tenant only.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from configdb_sync.common.jsonvalues import Document, hash_document
from configdb_sync.common.names import RECORDS_DATA_SOURCE, LevelPath
from configdb_sync.configdb import api_paths, changes
from configdb_sync.configdb.model import DocumentAddress
from configdb_sync.errors import (
    BusyError,
    ConfigDBSyncError,
    ConflictError,
    NotFoundError,
    PreconditionError,
    RequestRejectedError,
    SettingsError,
    UnavailableError,
)
from configdb_sync.inventory.nodes import UnknownNodeError
from configdb_sync.overrides.rules import DamagedRulesError
from configdb_sync.tenant_service import representations
from configdb_sync.tenant_service.context import ServiceContext, TenantRequest, read_json, refuse_body, wants_xml
from configdb_sync.tenant_service.representations import read_body, tenant_answer
from configdb_sync.tenants import paths, queries
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.queries import Moved, ResourceLocation
from configdb_sync.tenants.rows import ChangeInfo, Resource, Tenant, read_microseconds
from configdb_sync.web.errors import HTTPError, http_error
from configdb_sync.web.requests import compute_body_etag, compute_etag
from configdb_sync.web.responses import ApiResponse, HeaderLines, json_response


def limit_of(context: ServiceContext, parameters: Mapping[str, str]) -> int:
    """Return the number of items that a page may have. Raises ``RefusalError`` 400."""
    text = parameters.get("limit")
    if text is None:
        return context.limits.page_size
    if not (text.isascii() and text.isdigit()) or len(text) > 1000 or int(text) == 0:
        raise http_error(400, "limit must be a number from 1")
    return min(int(text), context.limits.max_page_size)


def number_of(parameters: Mapping[str, str]) -> int | None:
    """Return the marker of a list that is ordered by numbers. Raises ``RefusalError`` 400."""
    text = parameters.get("marker")
    if text is None:
        return None
    if not (text.isascii() and text.isdigit()) or len(text) > 18:
        raise http_error(400, "marker must be a number")
    return int(text)


def place_of(parameters: Mapping[str, str]) -> tuple[int, str] | None:
    """Return the marker ``<environment>/<data source>``. Raises ``RefusalError`` 400."""
    text = parameters.get("marker")
    if text is None:
        return None
    number, slash, name = text.partition("/")
    if not (slash and number.isascii() and number.isdigit()) or len(number) > 18:
        raise http_error(400, "marker must be an environment's number, a slash and a data source")
    return int(number), name


def fields_of(parameters: Mapping[str, str]) -> frozenset[str] | None:
    """Return the requested fields, None for all."""
    text = parameters.get("fields")
    return None if text is None else frozenset(one for one in text.split(",") if one)


def unchanged(request: TenantRequest, etag: str, headers: HeaderLines) -> ApiResponse | None:
    """Return 304 if If-None-Match requires it, else None. Raises ``RefusalError`` 412 by If-Match, 400."""
    if not request.conditional:
        return None
    conditions = request.conditions()
    if not conditions.passes_if_match(etag):
        raise http_error(412, "it isn't what If-Match names")
    return None if conditions.passes_if_none_match(etag) else ApiResponse(304, headers=headers)


def read_answer(
    request: TenantRequest, etag: str, headers: HeaderLines, full: Callable[[], ApiResponse]
) -> ApiResponse:
    """Answer GET and HEAD: 304 by If-None-Match, 204 to HEAD, else ``full``. Raises ``RefusalError`` 412, 400."""
    answer = unchanged(request, etag, headers)
    if answer is not None:
        return answer
    return ApiResponse(204, headers=headers) if request.method == "HEAD" else full()


def change_of(request: TenantRequest) -> ChangeInfo:
    """Return who makes a change by a request, from where and when."""
    origin = str(request.environ.get("REMOTE_ADDR") or "")
    return ChangeInfo(request.caller.name, origin, request.identity, read_microseconds(request.clock))


def show_tenant(context: ServiceContext, request: TenantRequest) -> ApiResponse:
    """GET, HEAD /v1.0/<tenantId>: 200 (HEAD 204), 203 if ConfigDB is unavailable, 304 (T2, T3)."""
    parameters = request.parameters("fields", "limit")
    fields, limit = fields_of(parameters), limit_of(context, parameters)
    fresh = not _shows_status(context, fields) or context.refresh(request.place)
    name = request.place.tenant
    found = tenant_answer(context.registry.tenant_rows(name, limit), name, limit)

    def full() -> ApiResponse:
        status = 200 if fresh else 203
        if fields is None:
            return ApiResponse(status, found.body, found.headers)
        view = representations.build_tenant_view(found.tenant, found.page, limit)
        return json_response(representations.chosen(view, fields), status, found.headers)

    return read_answer(request, found.etag, found.headers, full)


def _shows_status(context: ServiceContext, fields: frozenset[str] | None) -> bool:
    return context.drivers is not None and (fields is None or bool(fields & representations.STATUS_FIELDS))


def put_tenant(context: ServiceContext, request: TenantRequest) -> ApiResponse:
    """PUT /v1.0/<tenantId>: 201 created, 202 modified (T4)."""
    request.parameters()
    conditions = request.conditions()
    value = read_json(request.environ, context.limits.max_body_bytes)
    body = None if value is ... else read_body(value, request.place.tenant)
    tenant, made = context.registry.put(change_of(request), request.place.tenant, body, conditions)
    headers = representations.state_headers(tenant.id, tenant, tenant.etag, tenant.counts.size)
    limit = context.limits.page_size
    held = context.registry.read(lambda one: queries.list_holdings(one, tenant.number, None, limit))
    location = (("Location", request.place.url),) if made else ()
    return json_response(
        representations.build_tenant_view(tenant, held, limit), 201 if made else 202, headers + location
    )


def delete_tenant(context: ServiceContext, request: TenantRequest) -> ApiResponse:
    """DELETE /v1.0/<tenantId>: 204 at once (T5)."""
    request.parameters()
    conditions = request.conditions()
    refuse_body(request.environ)
    context.registry.mark_deleted(change_of(request), request.place.tenant, context.limits.retention, conditions)
    context.wake_worker()
    return ApiResponse(204)


def recover_tenant(context: ServiceContext, request: TenantRequest) -> ApiResponse:
    """POST /v1.0/<tenantId>/action/recover: 204 (T6)."""
    request.parameters()
    refuse_body(request.environ)
    context.registry.recover(change_of(request), request.place.tenant)
    return ApiResponse(204)


def located(context: ServiceContext, request: TenantRequest, place: ResourcePath) -> ResourceLocation:
    """Return what a path names. Raises ``RefusalError`` 301 if it was moved (public endpoint: 404), 404, 410."""
    request.conditions()  # a malformed one is refused even if there is a redirect
    _, found = context.registry.locate(place)
    if isinstance(found, Moved):
        if not request.caller.admin:
            raise http_error(404, "there is nothing at this URL")
        url = place.with_tenant(found.owner.id).url + ("" if request.query is None else f"?{request.query}")
        raise http_error(301, "it has been moved", ("Location", url))
    return found


def show_place(context: ServiceContext, request: TenantRequest) -> ApiResponse:
    """GET, HEAD of an environment or a data source of a tenant: 200 (HEAD 204), 203, 301, 304."""
    parameters = request.parameters("fields", "limit", "level")
    fields, limit, levels = fields_of(parameters), limit_of(context, parameters), levels_of(parameters)
    place, fresh = request.place, True
    found = located(context, request, place)
    if levels is not None and context.documents is not None:
        return _show_effective(context, request, found, levels)
    if _shows_status(context, fields):
        fresh = context.refresh(place)
        found = located(context, request, place)
    holding, resource = found.holding, found.resource
    row, size = (holding, holding.counts.size) if resource is None else (resource, None)
    etag = row.etag(place.tenant)
    headers = representations.state_headers(place.tenant, row, etag, size)

    def full() -> ApiResponse:
        if resource is not None:
            view = representations.build_data_source_view(place.tenant, resource)
        else:
            page = context.registry.read(lambda one: queries.list_resources(one, holding.number, None, limit))
            view = representations.build_environment_view(place.tenant, holding, page, limit)
        return json_response(representations.chosen(view, fields), 200 if fresh else 203, headers)

    return read_answer(request, etag, headers, full)


def list_environments(context: ServiceContext, request: TenantRequest, tenant: Tenant) -> ApiResponse:
    """GET /v1.0/<tenantId>/environments."""
    parameters = request.parameters("limit", "marker")
    limit, marker = limit_of(context, parameters), number_of(parameters)
    page = context.registry.read(lambda one: queries.list_holdings(one, tenant.number, marker, limit))
    return json_response(representations.environments_view(tenant.id, page, limit))


def list_resources(context: ServiceContext, request: TenantRequest, tenant: Tenant) -> ApiResponse:
    """GET /v1.0/<tenantId>/resources, and .../environments/<env>/resources."""
    parameters, place = request.parameters("limit", "marker"), request.place
    limit = limit_of(context, parameters)
    if place.environment is None:
        after = place_of(parameters)
        page = context.registry.read(lambda one: queries.list_tenant_resources(one, tenant.number, after, limit))
    else:
        holding = located(context, request, place).holding
        name = parameters.get("marker")
        page = context.registry.read(lambda one: queries.list_resources(one, holding.number, name, limit))
    return json_response(representations.resources_view(f"{place.url}/resources", tenant.id, page, limit))


def list_tenants(context: ServiceContext, request: TenantRequest) -> ApiResponse:
    """GET /v1.0: tenants by ID; with ``recoverable=true`` those marked for deletion."""
    return json_response(tenants_view(context, request.parameters("limit", "marker", "recoverable")))


def tenants_view(context: ServiceContext, parameters: Mapping[str, str]) -> dict[str, Any]:
    """Return a page of tenants, as the query's parameters ask for them. Raises ``RefusalError`` 400."""
    limit, marker = limit_of(context, parameters), parameters.get("marker")
    given = parameters.get("recoverable", "false")
    if given not in {"true", "false"}:
        raise http_error(400, "recoverable must be true or false")
    recoverable = given == "true"
    page = context.registry.read(lambda one: queries.list_tenants(one, marker, limit, recoverable=recoverable))
    return representations.tenants_view(page, limit, recoverable=recoverable)


def show_audit(context: ServiceContext, request: TenantRequest) -> ApiResponse:
    """GET /audit, and /v1.0/<tenantId>/audit (also of a tenant that no longer exists): newest first."""
    return json_response(audit_view(context, request.parameters("limit", "marker"), request.route.place))


def audit_view(context: ServiceContext, parameters: Mapping[str, str], place: ResourcePath | None) -> dict[str, Any]:
    """Return a page of the audit trail, of one tenant or of all. Raises ``RefusalError`` 400."""
    limit, marker = limit_of(context, parameters), number_of(parameters)
    tenant = None if place is None else place.tenant
    page = context.registry.read(lambda one: queries.list_audit_entries(one, tenant, marker, limit))
    return representations.audit_view("/audit" if place is None else f"{place.url}/audit", page, limit)


def levels_of(parameters: Mapping[str, str]) -> LevelPath | None:
    """Return the hierarchy levels of ``level=nodes=46,...`` (empty: the root), None without it. Raises 400."""
    text = parameters.get("level")
    if text is None:
        return None
    try:
        levels = changes.parse_levels([text] if text else [])
        # A level that no URL of ConfigDB can contain is the request's fault, not ConfigDB's.
        api_paths.build_level_path(levels)
        return levels
    except SettingsError as error:
        raise http_error(400, error.message) from None


def _show_effective(
    context: ServiceContext, request: TenantRequest, found: ResourceLocation, levels: LevelPath
) -> ApiResponse:
    """Answer with a data source's effective data at a level; 203 without them if ConfigDB is unavailable (T2)."""
    assert context.documents is not None
    resource, place = _get_resource(found), request.place
    address = build_address(resource, levels)
    view: dict[str, Any] = representations.build_data_source_view(place.tenant, resource)
    with translate_errors():
        try:
            address = context.documents.resolve(address)
            effective = context.documents.read_effective(address)
        except UnavailableError:
            # The last known state. Documents aren't stored here, so that an outdated one is never shown.
            headers = representations.state_headers(place.tenant, resource, resource.etag(place.tenant))
            return json_response({**view, "level": dict(levels)}, 203, headers)
    view["level"] = dict(address.levels)
    etag = _compute_etag(place.tenant, resource, address, effective)
    headers = representations.state_headers(place.tenant, resource, etag)
    return read_answer(request, etag, headers, lambda: json_response({**view, "effective": effective}, 200, headers))


def put_overrides(context: ServiceContext, request: TenantRequest) -> ApiResponse:
    """PUT .../resources/<data source>?level=: replace the raw overrides at a level by the body; 204.

    ``If-Match`` takes the ETag of the GET at that level. Raises ``RefusalError``.
    """
    levels = levels_of(request.parameters("level"))
    if levels is None:
        raise http_error(400, "the query must name the level: ?level=nodes=<id>, or ?level= for the root")
    if request.place.data_source is None or context.documents is None:
        raise http_error(405, "only a data source can be overridden", ("Allow", "GET, HEAD"))
    body = read_json(request.environ, context.limits.max_body_bytes)
    if not isinstance(body, dict):
        raise http_error(400, "the body must be a JSON object: the overrides")
    conditions = request.conditions()
    _, found = context.registry.locate(request.place)
    if not isinstance(found, ResourceLocation):
        raise http_error(301, "it has been moved", ("Location", request.place.with_tenant(found.owner.id).url))
    resource = _get_resource(found)
    with translate_errors():
        address = context.documents.resolve(build_address(resource, levels))

        def check(effective: Document) -> None:
            conditions.check(_compute_etag(request.place.tenant, resource, address, effective))

        context.documents.put_overrides(address, body, author=request.caller.name, run=request.identity, check=check)
    details = {"level": dict(address.levels), "keys": sorted(body)[:50]}
    context.registry.write(
        change_of(request),
        lambda work: work.audit(request.place.tenant, request.place.relative, "override", **details),
    )
    return ApiResponse(204)


def _get_resource(location: ResourceLocation) -> Resource:
    if location.resource is None:
        raise http_error(400, "level is of data sources alone")
    return location.resource


def _compute_etag(tenant: str, resource: Resource, address: DocumentAddress, effective: Document) -> str:
    return compute_etag(resource.etag(tenant), *address.levels, hash_document(effective))


def build_address(resource: Resource, levels: LevelPath) -> DocumentAddress:
    """Return the address of a data source's documents. Raises ``RefusalError`` 404, also for our own records."""
    if resource.definition is None or resource.name == RECORDS_DATA_SOURCE:
        raise http_error(404, "ConfigDB has no such data source yet")
    return DocumentAddress(resource.environment, levels, resource.name, resource.definition, innermost=bool(levels))


@contextmanager
def translate_errors() -> Iterator[None]:
    """Turn errors into ``RefusalError``, without hints or ConfigDB's messages: these may name other tenants' data."""
    try:
        yield
    except HTTPError:
        raise
    except SettingsError as error:
        raise http_error(404 if isinstance(error, UnknownNodeError) else 400, error.message) from error
    except DamagedRulesError as error:
        raise http_error(503, f"the override rules document is damaged or missing; {error.hint}") from error
    except NotFoundError as error:
        raise http_error(404, "ConfigDB has no such environment, level or data source") from error
    except PreconditionError as error:
        raise http_error(412, "it has changed meanwhile") from error
    except RequestRejectedError as error:
        raise http_error(400, "ConfigDB doesn't take that at this level") from error
    except (ConflictError, BusyError) as error:
        raise http_error(409, "a sync or another change is in progress; try again", ("Retry-After", "5")) from error
    except ConfigDBSyncError as error:
        raise http_error(503, "ConfigDB can't be asked now", ("Retry-After", "5")) from error


_STORED = ("Cache-Control", "no-store, no-transform")


def _destination(request: TenantRequest) -> str:
    """Return the query's ``dest``. Raises ``RefusalError`` 400 (T9)."""
    found = request.parameters("dest").get("dest")
    if not found:
        raise http_error(400, "the query must name the destination: ?dest=<tenantId>")
    return paths.validate_tenant_id(found)


def show_move(context: ServiceContext, request: TenantRequest) -> ApiResponse:
    """GET .../action/move?dest=: 200 with the stored state, as JSON or XML by Accept (T10)."""
    target = _destination(request)
    request.conditions()  # a malformed one is refused even if there is a redirect
    action = context.registry.preview_move(request.place, target)
    xml = wants_xml(request.environ)
    body, kind = (action.xml(), "application/xml; charset=UTF-8") if xml else (action.json(), "application/json")
    etag = compute_body_etag(body)
    headers = (("ETag", f'"{etag}"'), _STORED, ("Vary", "Accept"))
    return unchanged(request, etag, headers) or ApiResponse(200, body, headers, kind)


def move(context: ServiceContext, request: TenantRequest) -> ApiResponse:
    """POST .../action/move?dest=: 303 to the new path; 301 to the action there if it was already moved (T7, T8)."""
    target = _destination(request)
    conditions = request.conditions()
    refuse_body(request.environ)
    if context.worker is not None:
        context.worker.check_movable()
    place = context.registry.move(change_of(request), request.place, target, conditions)
    context.wake_worker()
    return ApiResponse(303, headers=(("Location", place.url), _STORED))

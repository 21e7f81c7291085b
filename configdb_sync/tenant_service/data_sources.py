"""Request handlers for a data source and its documents in ConfigDB.

The handlers look up the URL path in the tenant registry, and read documents by the ConfigDB definition ID that is
stored there. This ensures that users can read only the data sources that their tenant owns.
"""

import msgspec

from configdb_sync.basics.common.jsonvalues import hash_document
from configdb_sync.errors import UnavailableError
from configdb_sync.infrastructure.web.requests import compute_etag
from configdb_sync.infrastructure.web.responses import ApiResponse, json_response
from configdb_sync.tenant_service.handlers import refresh_status, respond_with_row
from configdb_sync.tenant_service.messages import encode_body, respond_conditionally
from configdb_sync.tenant_service.polling import cache_etag, read_data_version
from configdb_sync.tenant_service.representations import (
    EffectiveView,
    build_metadata_headers,
    compute_row_etag,
)
from configdb_sync.tenant_service.routing import Request
from configdb_sync.tenants.parameters import DataSourceQuery, parse_level
from configdb_sync.tenants.queries import build_document_address
from configdb_sync.tenants.representations import build_data_source_view


def show_data_source(request: Request[DataSourceQuery]) -> ApiResponse:
    """Show a data source, optionally with its effective data at a level."""
    context, query, path = request.context, request.query, request.resource
    if query.level is not None:
        return _show_effective_data(request)
    is_fresh = refresh_status(request, query.fields)
    resource = context.registry.get_data_source(path)
    return respond_with_row(request, resource, lambda: build_data_source_view(path.tenant, resource), is_fresh=is_fresh)


def _refresh_and_check(request: Request[DataSourceQuery]) -> None:
    """Refresh the status. Raise an error if the level is malformed, or the data source is not the tenant's."""
    parse_level(request.query.level or "")
    refresh_status(request)
    request.context.registry.get_data_source(request.resource)


@cache_etag(_refresh_and_check, read_data_version)
def _show_effective_data(request: Request[DataSourceQuery]) -> ApiResponse:
    """Show a data source with its effective data at a level.

    If ConfigDB is unavailable, the response has status 203 and omits the data.
    """
    documents, tenant_id = request.context.documents, request.resource.tenant
    levels = parse_level(request.query.level or "")
    resource = request.context.registry.get_data_source(request.resource)
    data_source_fields = msgspec.structs.asdict(build_data_source_view(tenant_id, resource))
    read_effective = documents.read_effective if request.may_read_secrets else documents.read_masked_effective
    try:
        address = documents.resolve(build_document_address(resource, levels))
        effective_data = read_effective(address)
    except UnavailableError:
        # Respond with the last known status only. The service does not cache documents, so it never shows stale values.
        headers = build_metadata_headers(tenant_id, resource, compute_row_etag(tenant_id, resource))
        return json_response(EffectiveView(**data_source_fields, level=dict(levels)), 203, headers)
    view = EffectiveView(**data_source_fields, level=dict(address.levels), effective=dict(effective_data))
    # Compute the ETag from the data as it is returned, after any masking. If the ETag depended on the masked secrets, a
    # tenant could use it to verify guessed passwords.
    etag = compute_etag(compute_row_etag(tenant_id, resource), *address.levels, hash_document(effective_data))
    return respond_conditionally(
        request, etag, build_metadata_headers(tenant_id, resource, etag), lambda: encode_body(view)
    )

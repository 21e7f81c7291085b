"""The request handlers that list an environment's nodes with the values that Puppet reads, for tools and tenants."""

import sys
from collections.abc import Sequence
from dataclasses import replace
from typing import Annotated, Any
from urllib.parse import urlencode

import msgspec
from msgspec import Meta

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.hiera.lookup import MergeStrategy
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.core.queries.node_values import VisibleSources
from configdb_sync.infrastructure.web.requests import compute_etag
from configdb_sync.infrastructure.web.responses import ApiResponse
from configdb_sync.operations.status.key_states import KeyStates, read_key_states
from configdb_sync.operations.status.views.nodes import NodeItem
from configdb_sync.tenant_service.errors import explain_invalid_input
from configdb_sync.tenant_service.messages import encode_body, respond_with_etag, respond_with_view
from configdb_sync.tenant_service.polling import cache_etag, read_data_version, read_reader_map, read_status
from configdb_sync.tenant_service.routing import Request
from configdb_sync.tenant_service.status_page.handlers import open_status_reader
from configdb_sync.tenants.parameters import PageQuery, RequiredText
from configdb_sync.tenants.queries import build_document_address
from configdb_sync.tenants.representations import Body, Count

_MAX_NAMES = 100
_Names = Annotated[tuple[RequiredText, ...], Meta(max_length=_MAX_NAMES)]


class KeysQuery(PageQuery, frozen=True, kw_only=True):
    """The keys to look up. The parameter can be repeated.

    By default, each lookup uses the same merge strategy as the Fuel tasks that may read the key.
    """

    key: _Names = ()
    merge: MergeStrategy | None = None


class NodeValuesQuery(KeysQuery, frozen=True, kw_only=True):
    """The keys to look up, and the roles of the nodes to list. Both parameters can be repeated."""

    role: _Names = ()


class NodeValuesItem(NodeItem, kw_only=True):
    """A node with the requested values, which are never masked.

    A key that the node does not have is omitted. If a key's value is unknown, the reason is in ``errors``.
    ``states`` shows for each key whether the node is known to use the value.
    """

    values: dict[str, Json]
    errors: dict[str, str]
    states: dict[str, list[State]]


class TenantNodeItem(Body, kw_only=True):
    """A node's ID and ConfigDB level, and the results for the requested keys in the tenant's data sources.

    The node's name and roles are omitted, because they come from a data source that another tenant may own.
    """

    id: str
    level: dict[str, str]
    values: dict[str, Json]
    errors: dict[str, str]
    states: dict[str, list[State]]


class NodeWarning(Body, kw_only=True):
    """A warning, and the nodes that it concerns. The list is empty if the warning is not about particular nodes."""

    message: str
    nodes: list[str]


class NodeValuesView(Body, kw_only=True):
    """A page of nodes, ordered by ID."""

    environment: Count
    nodes: list[NodeValuesItem]
    nodes_next: str | None
    warnings: list[NodeWarning]


class TenantNodesView(Body, kw_only=True):
    """A page of nodes as a tenant sees them, ordered by ID."""

    nodes: list[TenantNodeItem]
    nodes_next: str | None
    warnings: list[NodeWarning]


def list_node_values(request: Request[NodeValuesQuery]) -> ApiResponse:
    """List the nodes with their roles, and the values and states of the requested keys."""
    query, limits = request.query, request.context.limits
    limit = limits.select_page_size(query.limit, limits.max_page_size)

    def read_view() -> NodeValuesView:
        results, page_fields = _read_page(request, limit, query.role, None, set())
        items = [
            NodeValuesItem(node=node.id, fqdn=node.fqdn, name=node.name, roles=node.roles, **fields)
            for node, fields in results
        ]
        return NodeValuesView(environment=request.environment, nodes=items, **page_fields)

    # The revision is read before the values. After a concurrent write, the next poll then fetches the values again.
    revision = request.context.documents.read_nodes_revision(request.environment)
    if revision is None:
        return respond_with_view(request, read_view())
    etag = compute_etag(revision, _read_states(request, revision).digest, query, limit)
    return respond_with_etag(request, etag, lambda: encode_body(read_view()))


def _check_ownership(request: Request[KeysQuery]) -> None:
    """Raise an error if the environment is not one of the tenant's environments."""
    request.context.registry.locate(request.resource)


@cache_etag(_check_ownership, read_data_version, read_status, read_reader_map)
def list_tenant_nodes(request: Request[KeysQuery]) -> ApiResponse:
    """List the nodes with their ConfigDB levels, and look up the requested keys in the tenant's data sources."""
    context, query, tenant_id = request.context, request.query, request.resource.tenant
    owners = context.registry.read_owners(request.environment)
    foreign_sources = {name for name, owner in owners.items() if owner.tenant != tenant_id}
    read = context.documents.read_effective if request.may_read_secrets else context.documents.read_masked_effective
    sources = {
        name: lambda levels, resource=owners[name].resource: read(build_document_address(resource, levels))
        for name in owners.keys() - foreign_sources
    }
    # Without keys, the list is short enough to need no pages.
    limit = context.limits.select_page_size(query.limit) if query.key or query.limit else sys.maxsize
    results, page_fields = _read_page(request, limit, (), sources, foreign_sources)
    items = [TenantNodeItem(id=node.id, level=dict(node.levels), **fields) for node, fields in results]
    # The ETag comes from the masked body. A revision would reveal changes to secrets and to other tenants' data.
    return respond_with_view(request, TenantNodesView(nodes=items, **page_fields))


def _read_page(
    request: Request[Any], limit: int, roles: Sequence[str], sources: VisibleSources | None, hidden_sources: set[str]
) -> tuple[list[tuple[Node, dict[str, Any]]], dict[str, Any]]:
    """Return the fields that both routes share: those of each node, and those of the page."""
    documents, query, environment_id = request.context.documents, request.query, request.environment
    with explain_invalid_input(environment_id):
        keys = {name: parse_key(name) for name in query.key}
        page = documents.read_node_values(
            environment_id, keys, roles=roles, merge=query.merge, marker=query.marker, limit=limit, sources=sources
        )
    # The states are read last, so that a value that was overridden in the meantime cannot appear as current.
    known, results = _read_states(request, documents.read_nodes_revision(environment_id) if keys else None), []
    for result in page.nodes:
        states = {name: known.select(result.node.id, key, hidden_sources) for name, key in keys.items()}
        results.append((result.node, {"values": result.values, "errors": result.errors, "states": states}))
    next_url = request.match.build_url(urlencode(msgspec.to_builtins(query) | {"marker": page.marker}, doseq=True))
    warnings = [NodeWarning(message=message, nodes=list(node_ids)) for message, node_ids in page.warnings.items()]
    return results, {"nodes_next": None if page.marker is None else next_url, "warnings": warnings}


def _read_states(request: Request[Any], revision: str | None) -> KeyStates:
    if not request.query.key:
        return KeyStates({}, "")
    # The states must not be older than the revision.
    reader = replace(open_status_reader(request), documents=request.context.documents.pin_versions())
    with explain_invalid_input(request.environment):
        keys = {parse_key(name)[0] for name in request.query.key}
    return read_key_states(reader, request.environment, keys, revision)

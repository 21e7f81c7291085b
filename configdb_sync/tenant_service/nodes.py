"""The request handler that lists an environment's nodes with the values that Puppet reads."""

from typing import Annotated
from urllib.parse import urlencode

import msgspec
from msgspec import Meta

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.hiera.lookup import MergeStrategy
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.queries.node_values import NodeValuesPage
from configdb_sync.infrastructure.web.requests import compute_etag
from configdb_sync.infrastructure.web.responses import ApiResponse
from configdb_sync.operations.status.urls import build_environment_url
from configdb_sync.operations.status.views.nodes import NodeItem
from configdb_sync.tenant_service.errors import explain_invalid_input
from configdb_sync.tenant_service.messages import encode_body, respond_with_etag, respond_with_view
from configdb_sync.tenant_service.routing import Request
from configdb_sync.tenants.parameters import PageQuery, RequiredText
from configdb_sync.tenants.representations import Body, Count

_MAX_NAMES = 100
_Names = Annotated[tuple[RequiredText, ...], Meta(max_length=_MAX_NAMES)]


class NodeValuesQuery(PageQuery, frozen=True, kw_only=True):
    """The keys to look up, and the roles of the nodes to list. Both parameters can be repeated.

    By default, each lookup uses the same merge strategy as the Fuel tasks that may read the key.
    """

    key: _Names = ()
    role: _Names = ()
    merge: MergeStrategy | None = None


class NodeValuesItem(NodeItem, kw_only=True):
    """A node with the requested values, which are never masked.

    A key that the node does not have is omitted. If a key's value is unknown, the reason is in ``errors``.
    """

    values: dict[str, Json]
    errors: dict[str, str]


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


def list_node_values(request: Request[NodeValuesQuery]) -> ApiResponse:
    """List the nodes with their roles and the values that Puppet reads."""
    documents, query, limits = request.context.documents, request.query, request.context.limits
    limit = limits.select_page_size(query.limit, limits.max_page_size)

    def read_view() -> NodeValuesView:
        with explain_invalid_input(request.environment):
            page = documents.read_node_values(
                request.environment, keys, roles=query.role, merge=query.merge, marker=query.marker, limit=limit
            )
        return _build_view(request.environment, query, page)

    with explain_invalid_input(request.environment):
        keys = {name: parse_key(name) for name in query.key}
    # The revision is read before the values. After a concurrent write, the next poll then fetches the values again.
    revision = documents.read_nodes_revision(request.environment)
    if revision is None:
        return respond_with_view(request, read_view())
    return respond_with_etag(request, compute_etag(revision, query, limit), lambda: encode_body(read_view()))


def _build_view(environment_id: int, query: NodeValuesQuery, page: NodeValuesPage) -> NodeValuesView:
    next_url = None
    if page.marker is not None:
        parameters = msgspec.to_builtins(query) | {"marker": page.marker}
        next_url = f"{build_environment_url(environment_id)}/nodes?{urlencode(parameters, doseq=True)}"
    items = [
        NodeValuesItem(
            node=result.node.id,
            fqdn=result.node.fqdn,
            name=result.node.name,
            roles=result.node.roles,
            values=result.values,
            errors=result.errors,
        )
        for result in page.nodes
    ]
    warnings = [NodeWarning(message=message, nodes=list(node_ids)) for message, node_ids in page.warnings.items()]
    return NodeValuesView(environment=environment_id, nodes=items, nodes_next=next_url, warnings=warnings)

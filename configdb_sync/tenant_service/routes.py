"""The route table. Dispatch, authorization, the policy sample, OpenAPI and WADL all derive from it."""

from typing import Any

from configdb_sync.operations.status.views.documents import HistoryView, LayersView
from configdb_sync.operations.status.views.environments import EnvironmentPage
from configdb_sync.operations.status.views.findings import FindingPage
from configdb_sync.operations.status.views.history import KeyHistoryPage
from configdb_sync.operations.status.views.matrix import MatrixView
from configdb_sync.operations.status.views.nodes import LookupView, NodeView
from configdb_sync.operations.status.views.overrides import OverridePage
from configdb_sync.operations.status.views.runs import RunPage, RunView
from configdb_sync.operations.status.views.search import SearchView
from configdb_sync.tenant_service import data_sources, handlers, move_xml, nodes, openapi, rule_sets, wadl
from configdb_sync.tenant_service import representations as bodies
from configdb_sync.tenant_service import rule_representations as rule_bodies
from configdb_sync.tenant_service.routing import (
    OPENAPI_PATH,
    VERSION_PATH,
    WADL_PATH,
    Handler,
    PolicyRules,
    Route,
    Router,
)
from configdb_sync.tenant_service.status_page import handlers as status
from configdb_sync.tenant_service.status_page import pages
from configdb_sync.tenants.representations import DataSourceView

_TENANT = VERSION_PATH + "/{tenantId}"
_ENVIRONMENT = _TENANT + "/environments/{environment}"
DATA_SOURCE_PATH = _ENVIRONMENT + "/resources/{dataSource}"
_ANY_ENVIRONMENT = "/environments/{environment}"
_ENVIRONMENT_PAGE = "/status" + _ANY_ENVIRONMENT
_RULE_SET = _ANY_ENVIRONMENT + "/rules/{name}"

_LIST_TENANTS = PolicyRules("admin:list_tenants")
_READ = PolicyRules("admin:get", "public:get")
_READ_VALUES = PolicyRules("admin:get_values", "public:get_values")
_READ_STATUS = PolicyRules("admin:get_status")
_READ_STATUS_VALUES = PolicyRules("admin:get_values")
_READ_RULES = PolicyRules("admin:get_rules")
_CHANGE_RULES = PolicyRules("admin:override")
_READ_AUDIT = PolicyRules("admin:audit")

_TENANT_ERRORS = (404, 410)
_RESOURCE_ERRORS = (301, 404, 410)


def _build_move_routes(path: str, error_statuses: tuple[int, ...]) -> list[Route]:
    """Return the routes that preview and perform a move of a tenant, an environment or a data source."""
    return [
        Route(
            "GET",
            f"{path}/action/move",
            handlers.show_move_preview,
            PolicyRules("admin:get_move"),
            responses={200: bodies.MoveAction, 203: bodies.MoveAction},
            media_type=move_xml.MEDIA_TYPE,
            errors=error_statuses,
            is_conditional=True,
        ),
        Route(
            "POST",
            f"{path}/action/move",
            handlers.move_resources,
            PolicyRules("admin:move"),
            responses={303: None},
            errors=(*error_statuses, 409, 501),
            is_conditional=True,
        ),
    ]


def _build_read_route(path: str, handler: Handler, responses: dict[int, Any], **options: Any) -> Route:
    """Return a route that reads a tenant or its resources, on both endpoints. Only a resource can have been moved."""
    errors = _RESOURCE_ERRORS if path.startswith(_ENVIRONMENT) else _TENANT_ERRORS
    return Route("GET", path, handler, _READ, responses, errors, **options)


def _build_row_route(path: str, handler: Handler, view: Any, **options: Any) -> Route:
    """Return the route that shows a tenant, an environment or a data source. A 203 means that its status is stale."""
    return _build_read_route(path, handler, {200: view, 203: view}, is_conditional=True, **options)


def _build_view_route(
    subpath: str, handler: Handler, responses: dict[int, Any], rules: PolicyRules = _READ_STATUS
) -> Route:
    """Return a route that serves information about an environment as JSON."""
    return Route("GET", _ANY_ENVIRONMENT + subpath, handler, rules, responses, errors=(404,), is_conditional=True)


def _build_status_routes(
    subpath: str, json_handler: Handler, page_handler: Handler, view: Any, rules: PolicyRules = _READ_STATUS
) -> list[Route]:
    """Return the routes that serve the same view of an environment as JSON and as a page."""
    return [
        _build_view_route(subpath, json_handler, {200: view}, rules),
        Route("GET", _ENVIRONMENT_PAGE + subpath, page_handler, rules, is_page=True),
    ]


ROUTES = (
    # Tenants
    Route("GET", VERSION_PATH, handlers.list_tenants, _LIST_TENANTS, {200: bodies.TenantPage}),
    _build_row_route(_TENANT, handlers.show_tenant, bodies.TenantView),
    Route(
        "PUT",
        _TENANT,
        handlers.put_tenant,
        PolicyRules("admin:put_tenant"),
        body=bodies.TenantBody,
        responses={201: bodies.TenantView, 202: bodies.TenantView},
        errors=(409,),
        is_conditional=True,
    ),
    Route(
        "DELETE",
        _TENANT,
        handlers.delete_tenant,
        PolicyRules("admin:delete_tenant"),
        responses={204: None},
        errors=_TENANT_ERRORS,
        is_conditional=True,
    ),
    Route(
        "POST",
        _TENANT + "/action/recover",
        handlers.recover_tenant,
        PolicyRules("admin:recover_tenant"),
        responses={204: None},
        errors=(404, 409),
    ),
    # Tenants' environments and data sources
    _build_read_route(_TENANT + "/environments", handlers.list_environments, {200: bodies.TenantEnvironmentList}),
    _build_read_route(_TENANT + "/resources", handlers.list_tenant_data_sources, {200: bodies.DataSourceList}),
    _build_row_route(_ENVIRONMENT, handlers.show_environment, bodies.EnvironmentView),
    _build_read_route(_ENVIRONMENT + "/resources", handlers.list_data_sources, {200: bodies.DataSourceList}),
    _build_read_route(
        _ENVIRONMENT + "/nodes",
        nodes.list_tenant_nodes,
        {200: nodes.TenantNodesView},
        value_rules=_READ_VALUES,
        is_conditional=True,
        has_form_query=True,
    ),
    _build_row_route(
        DATA_SOURCE_PATH, data_sources.show_data_source, DataSourceView | bodies.EffectiveView, value_rules=_READ_VALUES
    ),
    *_build_move_routes(_TENANT, _TENANT_ERRORS),
    *_build_move_routes(_ENVIRONMENT, _RESOURCE_ERRORS),
    *_build_move_routes(DATA_SOURCE_PATH, _RESOURCE_ERRORS),
    # The audit trail
    *(
        Route("GET", path, handlers.list_audit_entries, _READ_AUDIT, {200: bodies.AuditPage})
        for path in ("/audit", _TENANT + "/audit")
    ),
    # Routes for other tools
    Route(
        "GET",
        _ANY_ENVIRONMENT + "/nodes",
        nodes.list_node_values,
        PolicyRules("admin:get_nodes"),
        responses={200: nodes.NodeValuesView},
        errors=(404,),
        is_conditional=True,
        has_form_query=True,
        has_real_values=True,
    ),
    _build_view_route("/rules", rule_sets.list_rule_sets, {200: rule_bodies.RuleSetList}, _READ_RULES),
    _build_view_route("/rules/{name}", rule_sets.show_rule_set, {200: rule_bodies.RuleSetView}, _READ_RULES),
    Route(
        "PUT",
        _RULE_SET,
        rule_sets.put_rule_set,
        _CHANGE_RULES,
        body=rule_bodies.RuleSetBody,
        requires_body=True,
        responses={200: rule_bodies.RuleSetChange},
        errors=(404, 409),
        is_conditional=True,
    ),
    Route(
        "DELETE",
        _RULE_SET,
        rule_sets.delete_rule_set,
        _CHANGE_RULES,
        responses={200: rule_bodies.RuleSetChange},
        errors=(404, 409),
        is_conditional=True,
        has_form_query=True,
    ),
    # Status as JSON
    Route(
        "GET",
        "/environments",
        status.list_environments,
        _READ_STATUS,
        responses={200: EnvironmentPage},
        errors=(404,),
        is_conditional=True,
    ),
    _build_view_route("/matrix", status.show_matrix, {200: MatrixView, 203: MatrixView}),
    # Status as both JSON and HTML
    *_build_status_routes("/nodes/{node}", status.show_node, pages.show_node, NodeView, _READ_STATUS_VALUES),
    *_build_status_routes("/search", status.search, pages.search, SearchView, _READ_STATUS_VALUES),
    *_build_status_routes(
        "/history", status.list_key_changes, pages.list_key_changes, KeyHistoryPage, _READ_STATUS_VALUES
    ),
    *_build_status_routes("/runs", status.list_runs, pages.list_runs, RunPage),
    *_build_status_routes("/runs/{run}", status.show_run, pages.show_run, RunView),
    *_build_status_routes("/overrides", status.list_overrides, pages.list_overrides, OverridePage),
    *_build_status_routes("/findings", status.list_findings, pages.list_findings, FindingPage),
    *_build_status_routes("/lookup", status.look_up_key, pages.look_up_key, LookupView),
    *_build_status_routes(
        "/resources/{dataSource}",
        status.show_document,
        pages.show_document,
        LayersView | HistoryView,
        _READ_STATUS_VALUES,
    ),
    # Status as HTML
    *(Route("GET", path, pages.list_environments, _READ_STATUS, is_page=True) for path in ("/status", "/status/")),
    Route("GET", "/status/tenants", pages.list_tenants, _LIST_TENANTS, is_page=True),
    Route("GET", "/status/audit", pages.list_audit_entries, _READ_AUDIT, is_page=True),
    Route("GET", _ENVIRONMENT_PAGE, pages.show_matrix, _READ_STATUS, is_page=True),
    Route("GET", "/status/sign-in", pages.show_sign_in_form, None, is_page=True),
    Route("POST", "/status/sign-in", pages.sign_in, None, is_page=True),
    Route("POST", "/status/sign-out", pages.sign_out, None, is_page=True),
    # The service itself
    Route("GET", "/", handlers.show_root, None, responses={200: bodies.ApiRoot}, errors=(303,)),
    Route("GET", VERSION_PATH + "/", handlers.show_root, None, responses={200: bodies.ApiRoot}),
    Route("GET", "/healthz", handlers.show_health, None, responses={200: bodies.Health}, errors=(503,)),
    Route(
        "GET",
        "/metrics",
        handlers.show_metrics,
        PolicyRules("admin:metrics"),
        responses={200: None},
        media_type="text/plain",
    ),
    Route("GET", OPENAPI_PATH, openapi.show_openapi, None, responses={200: openapi.JsonObject}),
    Route("GET", WADL_PATH, wadl.show_wadl, None, responses={200: None}, media_type=wadl.MEDIA_TYPE),
)

ROUTER = Router(ROUTES)

"""Handlers of the HTML pages. Each page renders the same values that its JSON route returns."""

import re
from collections import defaultdict
from dataclasses import replace
from http import HTTPStatus
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit
from wsgiref.types import WSGIEnvironment

import msgspec

from configdb_sync.basics.common.urls import is_loopback_host
from configdb_sync.core.overrides.model.key_changes import KeyEntry
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.web.access import Access, Caller, get_request_token
from configdb_sync.infrastructure.web.errors import HTTPError, http_error
from configdb_sync.infrastructure.web.requests import Environ, RequestTarget, get_target, parse_target
from configdb_sync.infrastructure.web.responses import ApiResponse
from configdb_sync.operations.status.export import read_export
from configdb_sync.operations.status.notes import iter_notes
from configdb_sync.operations.status.parameters import (
    DocumentQuery,
    FindQuery,
    HistoryQuery,
    LookupQuery,
    MatrixQuery,
    OverridesQuery,
    SearchQuery,
)
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.render import html
from configdb_sync.operations.status.render.links import ROOT_URL, SIGN_IN_URL, Links, Navigation, build_navigation
from configdb_sync.operations.status.views import (
    documents,
    environments,
    findings,
    history,
    matrix,
    nodes,
    overrides,
    runs,
)
from configdb_sync.operations.status.views.search import search_environment
from configdb_sync.tenant_service.context import ServiceContext
from configdb_sync.tenant_service.handlers import read_audit_page, read_tenant_page
from configdb_sync.tenant_service.parameters import LookupFormQuery, SignInQuery, TenantListQuery
from configdb_sync.tenant_service.routing import Match, Request, Router
from configdb_sync.tenant_service.sign_in import SECURITY_HEADERS, SignIn, html_response
from configdb_sync.tenant_service.status_page.handlers import open_status_reader
from configdb_sync.tenants.parameters import NumberedPageQuery, Query
from configdb_sync.tenants.urls import add_query

NODES_PER_PAGE = 100
_NAVIGATION_KEY = "configdb_sync.navigation"
_HOST = re.compile(r"(?P<name>\[[0-9A-Fa-f:.]+\]|[^:\[\]]+)(?::[0-9]+)?")


def is_page_target(target: RequestTarget) -> bool:
    """Return whether a URL is under the status page's root URL, even if no route matches it."""
    return f"/{target.segments[0]}" == ROOT_URL


def redirect_from_root(environ: Environ, target: RequestTarget) -> None:
    """Redirect a browser from ``/`` to the status page, by raising ``HTTPError`` 303."""
    is_browser = "text/html" in environ.get("HTTP_ACCEPT", "")
    if is_browser and list(target.segments) == [""] and environ["REQUEST_METHOD"] in {"GET", "HEAD"}:
        raise http_error(303, f"the status page is at {ROOT_URL}", ("Location", ROOT_URL))


def authenticate(
    context: ServiceContext, access: Access, environ: Environ, match: Match, target: RequestTarget
) -> Caller:
    """Identify a status page visitor by token or session cookie.

    Raises ``HTTPError`` on failure. A visitor who is not signed in is redirected to the sign-in form with status 303.
    """
    if context.sign_in is None:
        _check_loopback_host(environ)
        return access.authenticate(environ)
    try:
        if get_request_token(environ) is not None:
            return access.authenticate(environ)
        return context.sign_in.authenticate(environ)
    except HTTPError as error:
        if error.status != 401:
            raise
        location = add_query(SIGN_IN_URL, {"next": match.build_url(target.query)})
        raise http_error(303, "sign in to see this page", ("Location", location)) from None


def _check_loopback_host(environ: Environ) -> None:
    """Raise ``HTTPError`` 403 unless the Host header names this machine. This defeats DNS rebinding."""
    match = _HOST.fullmatch(str(environ.get("HTTP_HOST", "")))
    host = "" if match is None else match["name"].strip("[]").lower()
    if not (is_loopback_host(host) or host.endswith(".localhost")):
        raise http_error(
            403,
            "this service runs without authentication, so for safety its pages are only served at localhost or a"
            " loopback address",
        )


def enable_navigation(context: ServiceContext, environ: WSGIEnvironment, match: Match) -> None:
    """Store the navigation menus in the WSGI environment of an authorized request.

    If the request fails later, the error page shows the same menus.
    """
    name = None
    if match.environment is not None:
        name = context.history.runs.get_environment_name(match.environment)
    environ[_NAVIGATION_KEY] = build_navigation(match.environment, name)


def render_error(
    context: ServiceContext, environ: Environ, match: Match | None, error: HTTPError, request_id: str
) -> ApiResponse:
    """Return an HTML error page. If ``error`` has a 3xx status, return a redirect without a body instead.

    If a submitted form may have caused the error, the page shows that form again.
    """
    if error.status < 400:
        return ApiResponse(error.status, headers=(*error.headers, *SECURITY_HEADERS))
    # A user who lacks a role must be able to sign in as another user.
    can_sign_out = context.sign_in is not None and "REMOTE_USER" in environ
    variables = html.build_base_context(context.clock.now(), can_sign_out=can_sign_out) | {
        "navigation": environ.get(_NAVIGATION_KEY, Navigation({"Environments": ROOT_URL})),
        "title": HTTPStatus(error.status).phrase,
        "message": error.message,
        "request_id": request_id,
    }
    # Only an authorized request has menus.
    if match and error.status in {400, 404} and _NAVIGATION_KEY in environ and (query := get_target(environ).query):
        form = match.template.removeprefix(f"{ROOT_URL}/environments/{{environment}}").split("/{")[0].strip("/")
        variables |= {
            "form": form or "matrix",
            "query": defaultdict(str, parse_qsl(query)),
            "page_url": match.build_url(),
        }
    return html_response(html.render("error.html", **variables), error.status, error.headers)


def _open_reader(request: Request[Any]) -> StatusReader:
    """Return a reader for a page that needs ConfigDB. It gives up quickly if ConfigDB does not respond."""
    api = request.context.documents
    get_client = request.context.probe.guard(api.get_client, request.context.clock)
    return replace(open_status_reader(request), documents=replace(api, get_client=get_client))


def _render_page(
    request: Request[Any], template: str, view: msgspec.Struct | None, next_api_url: str | None = None, **variables: Any
) -> ApiResponse:
    context, caller = request.context, request.caller
    user = "" if caller.name == "token" else caller.name
    defaults = {
        **html.build_base_context(context.clock.now(), user=user, can_sign_out=context.sign_in is not None),
        "view": view,
        "environment": request.match.environment,
        "navigation": request.environ[_NAVIGATION_KEY],
        "links": Links(),
        "page_url": request.match.build_url(),
        "more_url": _build_next_page_url(request, next_api_url),
        "query": dict.fromkeys(request.query.__struct_fields__, "") | request.query.to_parameters(),
    }
    return html_response(html.render(template, **(defaults | variables)))


def _build_next_page_url(request: Request[Any], next_api_url: str | None) -> str | None:
    """Return the URL of the next page, given the URL of the next page in the JSON API."""
    if next_api_url is None:
        return None
    _, _, encoded_marker = urlsplit(next_api_url).query.rpartition("marker=")  # The marker is the last parameter.
    marker = unquote(encoded_marker)
    return add_query(request.match.build_url(), {**request.query.to_parameters(), "marker": marker})


def list_environments(request: Request[NumberedPageQuery]) -> ApiResponse:
    """Render all environments."""
    reader = _open_reader(request)
    view = environments.list_environments(reader, request.query)
    node_states = {item.environment: matrix.read_files(reader, item.environment) for item in view.environments}
    is_stale = not all(files.is_fresh for files in node_states.values())
    return _render_page(
        request, "environments.html", view, view.environments_next, node_states=node_states, is_stale=is_stale
    )


def list_tenants(request: Request[TenantListQuery]) -> ApiResponse:
    """Render the list of active tenants, or the list of deleted tenants that can be recovered."""
    page, holdings = read_tenant_page(request), environments.list_holdings(open_status_reader(request))
    recoverable = request.query.recoverable == "true"
    return _render_page(request, "tenants.html", page, page.tenants_next, recoverable=recoverable, holdings=holdings)


def list_audit_entries(request: Request[NumberedPageQuery]) -> ApiResponse:
    """Render the audit trail."""
    page = read_audit_page(request)
    return _render_page(request, "audit.html", page, page.entries_next)


def show_matrix(request: Request[MatrixQuery]) -> ApiResponse:
    """Render the status of each node and data source."""
    reader = _open_reader(request)
    query = msgspec.structs.replace(request.query, limit=request.query.limit or NODES_PER_PAGE)
    result = matrix.get_matrix(reader, request.environment, query)
    table = reader.history.cache.get_or_compute(
        ("table", request.environment, query),
        (result.cache_version, result.view.data_sources),
        lambda: html.render_matrix(result.view, Links()),
    )
    export = read_export(reader, request.environment)
    return _render_page(
        request,
        "environment.html",
        result.view,
        result.view.nodes_next,
        summaries=export.environments,
        notes=list(iter_notes(export)),
        table=table,
        is_stale=not result.is_fresh,
    )


def show_node(request: Request[Query]) -> ApiResponse:
    """Render a node."""
    view = nodes.get_node(_open_reader(request), request.environment, request.match.node)
    return _render_page(request, "node.html", view)


def search(request: Request[FindQuery]) -> ApiResponse:
    """Render the search form, with the matching nodes and keys."""
    view = search_environment(_open_reader(request), request.environment, request.query)
    return _render_page(request, "search.html", view, view.keys_next)


def list_key_changes(request: Request[HistoryQuery]) -> ApiResponse:
    """Render the changes to a key or to all keys."""
    view = history.list_key_changes(_open_reader(request), request.environment, request.query)
    return _render_page(request, "history.html", view, view.entries_next)


def list_runs(request: Request[NumberedPageQuery]) -> ApiResponse:
    """Render an environment's runs."""
    view = runs.list_runs(open_status_reader(request), request.environment, request.query)
    return _render_page(request, "runs.html", view, view.runs_next)


def show_run(request: Request[Query]) -> ApiResponse:
    """Render a run."""
    view = runs.get_run(open_status_reader(request), request.environment, request.match.run)
    return _render_page(request, "run.html", view)


def list_overrides(request: Request[OverridesQuery]) -> ApiResponse:
    """Render an environment's overrides."""
    reader = _open_reader(request)
    view = overrides.list_overrides(reader, request.environment, request.query)
    notes = list(iter_notes(read_export(reader, request.environment)))
    return _render_page(request, "overrides.html", view, view.overrides_next, notes=notes)


def list_findings(request: Request[SearchQuery]) -> ApiResponse:
    """Render the problems that the ``watch`` command found."""
    view = findings.list_findings(open_status_reader(request), request.environment, request.query, by_cause=True)
    return _render_page(request, "findings.html", view, view.findings_next)


def look_up_key(request: Request[LookupFormQuery]) -> ApiResponse:
    """Render the lookup form. If the form has been filled in, also render the lookup result."""
    form, view = request.query, None
    if form.node and form.key:
        query = LookupQuery(node=form.node, key=form.key, merge=form.merge)
        view = nodes.look_up_key(_open_reader(request), request.environment, query)
    return _render_page(request, "lookup.html", view)


def show_document(request: Request[DocumentQuery]) -> ApiResponse:
    """Render a data source's values, overrides and effective data, or their history. The default level is the root."""
    reader, query, name = _open_reader(request), request.query, request.data_source
    current_tab = query.kind if query.show == "history" else "layers"
    view: documents.LayersView | documents.HistoryView
    if current_tab == "values":
        view = documents.get_history(reader, request.environment, name, query)
        next_api_url = view.versions_next
    else:
        view = documents.get_layers(reader, request.environment, name, query)
        next_api_url = view.leaves_next if current_tab == "layers" else None
    node = documents.find_node(reader, request.environment, tuple(view.level.items()))

    def concerns_file(entry: KeyEntry) -> bool:
        return history.is_override_change(entry) and name in entry.data_sources and (not node or node.id in entry.nodes)

    # The versions of an override document also differ in the keys that a sync has only copied into it.
    changes = (
        history.list_recent_changes(reader, request.environment, concerns_file) if current_tab == "overrides" else ()
    )
    open_findings = reader.history.findings.list_open(request.environment)
    file_findings = [item for item in open_findings if node and (item.node, item.data_source) == (node.id, name)]
    level_url = add_query(request.match.build_url(), {"level": query.level})
    tabs = [
        ("layers", "Values and overrides", level_url),
        ("overrides", "Override history", f"{level_url}&show=history&kind=overrides"),
    ]
    if reader.documents.get_client().keeps_versions:
        tabs.append(("values", "Value history", f"{level_url}&show=history&kind=values"))
    variables = {"tabs": tabs, "current_tab": current_tab, "changes": changes, "findings": file_findings}
    return _render_page(request, "document.html", view, next_api_url, **variables)


def show_sign_in_form(request: Request[SignInQuery]) -> ApiResponse:
    """Render the sign-in form."""
    return _require_sign_in_flow(request).render_form(normalize_page_url(request.router, request.query.next))


def sign_in(request: Request[SignInQuery]) -> ApiResponse:
    """Start a session, and redirect to the page that the visitor asked for."""
    return _require_sign_in_flow(request).sign_in(request.environ, lambda url: normalize_page_url(request.router, url))


def sign_out(request: Request[Query]) -> ApiResponse:
    """End the session."""
    return _require_sign_in_flow(request).sign_out(request.environ)


def _require_sign_in_flow(request: Request[Any]) -> SignIn:
    if request.context.sign_in is None:
        raise http_error(404, "this service does not require signing in")
    return request.context.sign_in


def normalize_page_url(router: Router, url: str) -> str | None:
    """Convert an untrusted URL to a safe redirect target.

    The result is used for the redirect after signing in, so it must be a status page that requires a session. Returns
    None for any other URL, such as another site or the sign-in form itself.
    """
    if not url.startswith(ROOT_URL):
        return None
    try:
        target = parse_target(url)
        match = router.match(target.segments)
    except ConfigDBSyncError:
        return None
    is_protected_page = all(route.is_page and route.rules is not None for route in match.routes)
    return match.build_url(target.query) if is_protected_page else None

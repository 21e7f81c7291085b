"""The WSGI application for one endpoint of the tenant service.

It routes, authenticates, authorizes and meters each request.
"""

import logging
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from http import HTTPStatus
from wsgiref.types import StartResponse, WSGIEnvironment

from configdb_sync.basics.common.clock import generate_request_id
from configdb_sync.errors import ConfigDBSyncError, is_handling_full_disk
from configdb_sync.infrastructure.policy.enforcer import Policy
from configdb_sync.infrastructure.policy.rules import OPERATOR_RULE, SECRETS_RULE
from configdb_sync.infrastructure.web.access import ANONYMOUS, Access, Caller, build_forbidden_error
from configdb_sync.infrastructure.web.errors import (
    INTERNAL_ERROR_MESSAGE,
    MAX_METHOD_LENGTH,
    HTTPError,
    build_full_disk_error,
    build_method_error,
    describe_with_causes,
    http_error,
)
from configdb_sync.infrastructure.web.rate_limits import TokenBuckets
from configdb_sync.infrastructure.web.requests import (
    REPEATED_CALL_KEY,
    Preconditions,
    RequestTarget,
    get_client_address,
    get_target,
    parse_query,
    read_preconditions,
)
from configdb_sync.infrastructure.web.responses import ApiResponse, json_response
from configdb_sync.infrastructure.web.service import CURRENT_REQUEST, LoggedRequest
from configdb_sync.tenant_service.context import ServiceContext
from configdb_sync.tenant_service.errors import NOT_FOUND_MESSAGE, translate_error
from configdb_sync.tenant_service.messages import list_masked_values, mask_free_text
from configdb_sync.tenant_service.parameters import convert_query, find_repeatable_fields
from configdb_sync.tenant_service.representations import ErrorBody, ErrorDetails
from configdb_sync.tenant_service.routes import ROUTER
from configdb_sync.tenant_service.routing import OPENAPI_PATH, VERSION_PATH, Match, Request, Route
from configdb_sync.tenant_service.status_page import pages
from configdb_sync.tenants import usage
from configdb_sync.tenants.errors import ResourceMovedError
from configdb_sync.tenants.paths import validate_tenant_id
from configdb_sync.tenants.representations import format_microseconds
from configdb_sync.tenants.rows import MICROSECONDS_PER_SECOND, read_microseconds

log = logging.getLogger(__name__)

ANONYMOUS_ENTRIES_PER_MINUTE = 10
ANONYMOUS_ENTRIES_BURST = 100


def _build_error_response(error: HTTPError, request_id: str) -> ApiResponse:
    details = ErrorDetails(
        code=error.status, title=HTTPStatus(error.status).phrase, message=error.message, request_id=request_id
    )
    return json_response(ErrorBody(error=details), error.status, error.headers)


def _log_and_convert_error(cause: Exception) -> HTTPError:
    """Convert the exception that is being handled to an HTTP error for the client, and log server-side errors."""
    if is_handling_full_disk():
        error = build_full_disk_error(cause)
    elif isinstance(cause, ConfigDBSyncError):
        error = translate_error(cause)
    else:
        log.error("unexpected error while handling a request", exc_info=cause)
        return http_error(500, INTERNAL_ERROR_MESSAGE)
    if error.status >= 500:
        log.warning("%s", describe_with_causes(error))
    return error


@dataclass(frozen=True)
class TenantsApplication:
    """One endpoint as a WSGI application. Thread-safe.

    The ``public`` endpoint is read-only and never mentions other tenants. ``buckets`` limits each client's
    request rate. With ``behind_proxy``, the client's address is taken from X-Forwarded-For.
    """

    context: ServiceContext
    access: Access
    policy: Policy
    public: bool = False
    buckets: TokenBuckets | None = None
    behind_proxy: bool = False

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        """Handle one request."""
        logged_request = LoggedRequest(generate_request_id())
        started_at = self.context.clock.monotonic()
        context_token = CURRENT_REQUEST.set(logged_request)
        try:
            if self.behind_proxy:
                environ["REMOTE_ADDR"] = get_client_address(environ, behind_proxy=True)
            response, match = self._respond_to_request(environ, logged_request)
            response.headers["X-Openstack-Request-Id"] = logged_request.request_id
            # Werkzeug would write the reason phrase in capitals.
            response.status = f"{response.status_code} {HTTPStatus(response.status_code).phrase}"
            # Without this header, a cache may store a redirect, a 404 or a 410 response indefinitely.
            response.headers.setdefault("Cache-Control", "no-store")
            response.headers.add("Link", f'<{OPENAPI_PATH}>; rel="service-desc"')
            elapsed_seconds = self.context.clock.monotonic() - started_at
            try:
                self._record_usage(environ, match, response, logged_request.request_id, elapsed_seconds)
            except OSError as error:
                # The request has taken effect, so the client must get its response.
                log.error("cannot record a request in the metrics or the usage log: %s", error)
            return response(environ, start_response)
        finally:
            CURRENT_REQUEST.reset(context_token)

    def _respond_to_request(
        self, environ: WSGIEnvironment, logged_request: LoggedRequest
    ) -> tuple[ApiResponse, Match | None]:
        """Return the response and the URL's match, which is None if no route matched. Errors become responses."""
        match, is_page = None, False
        try:
            target = get_target(environ)
            if not self.public:
                pages.redirect_from_root(environ, target)
                is_page = pages.is_page_target(target)
            match = ROUTER.match(target.segments)
            logged_request.tenant = match.tenant
            return self._dispatch(environ, target, match, logged_request.request_id), match
        except Exception as cause:
            error = _log_and_convert_error(cause)
        if is_page:
            return pages.render_error(self.context, environ, match, error, logged_request.request_id), match
        if match is not None and match.template == VERSION_PATH:
            # New users often try this URL first. It requires authentication because it lists the tenants, so point them
            # to the API description.
            error = http_error(error.status, f"{error.message}; {OPENAPI_PATH} describes this API", *error.headers)
        return _build_error_response(error, logged_request.request_id), match

    def _dispatch(self, environ: WSGIEnvironment, target: RequestTarget, match: Match, request_id: str) -> ApiResponse:
        """Authenticate, authorize and validate a request, then call its handler."""
        route = self._select_route(match, environ["REQUEST_METHOD"])
        caller = ANONYMOUS if route.rules is None else self._authenticate(environ, route, match, target)
        parameters = self._parse_parameters(route, target.query)
        rule = route.select_rule(parameters, public=self.public)
        if rule is not None:
            self._authorize(caller, rule, match)
        may_read_secrets = rule is not None and self._may_read_secrets(caller, rule, match)
        is_operator = not self.public and self.policy.is_allowed(OPERATOR_RULE, caller)
        if route.is_page and route.rules is not None:
            # The pages show all tenants, so they are restricted to operators regardless of the route's policy rule.
            if not is_operator:
                raise build_forbidden_error(OPERATOR_RULE, caller)
            pages.enable_navigation(self.context, environ, match)
        query = convert_query(parameters, route.query)
        conditions = read_preconditions(environ) if route.is_conditional else Preconditions()
        context = self.context
        if route.method == "GET":
            context = replace(context, documents=context.documents.pin_versions())
        request = Request(
            request_id,
            environ,
            context,
            ROUTER,
            match,
            query,
            conditions,
            caller,
            self.public,
            is_operator,
            may_read_secrets,
        )
        try:
            response = route.handler(request)
        except ResourceMovedError as error:
            # A redirect would reveal the new owner to a tenant's users. Admin-only routes, such as moves, can always
            # redirect, because these users cannot access them.
            if route.is_public and not is_operator:
                raise
            location = replace(match, tenant=error.owner).build_url(target.query)
            raise http_error(301, error.message, ("Location", location)) from None
        if route.is_public and match.tenant is not None and not may_read_secrets:
            mask_free_text(response)
        if route.may_mask:
            list_masked_values(response)
        return response

    def _parse_parameters(self, route: Route, query: str | None) -> Mapping[str, str | list[str]]:
        """Decode a query string. Raises ``HTTPError`` 400."""
        names = frozenset(route.query.__struct_fields__)
        if query and (route.has_form_query or route.is_page):
            query = query.replace("+", "%20")
        parameters = parse_query(query, names, find_repeatable_fields(route.query))
        # Browsers also submit the empty fields of a form, which count as omitted.
        return {name: value for name, value in parameters.items() if value} if route.is_page else parameters

    def _select_route(self, match: Match, method: str) -> Route:
        """Return this endpoint's route for a method. Raises ``HTTPError`` 404 or 405."""
        routes = {
            route.method: route for route in match.routes if not self.public or (route.is_public and not route.is_page)
        }
        if not routes:
            raise http_error(404, NOT_FOUND_MESSAGE)
        if "GET" in routes:
            routes["HEAD"] = routes["GET"]
        if method not in routes:
            if match.template == f"{VERSION_PATH}/":
                # The API root supports only GET and HEAD. With any other method, assume that the client meant to
                # address a tenant, and report the missing tenant ID.
                validate_tenant_id("")
            error = build_method_error(method, routes)
            if self.public:
                raise http_error(405, f"{error.message}; tenants are read-only, so ask an operator", *error.headers)
            raise error
        return routes[method]

    def _authenticate(self, environ: WSGIEnvironment, route: Route, match: Match, target: RequestTarget) -> Caller:
        """Identify the caller and apply the rate limit. Raises ``HTTPError``."""
        if route.is_page:
            caller = pages.authenticate(self.context, self.access, environ, match, target)
        else:
            caller = self.access.authenticate(environ, match.resource)
        environ["REMOTE_USER"] = caller.name  # for the web server and the usage log
        if self.buckets is not None and REPEATED_CALL_KEY not in environ:
            self.buckets.take(self._get_rate_limit_key(caller))
        return caller

    def _get_rate_limit_key(self, caller: Caller) -> str:
        """Return the caller's rate limit key. On the public endpoint, all users of a tenant share one key."""
        if not self.public:
            return caller.user_id or caller.name
        return f"tenant {caller.tenant}" if caller.tenant is not None else f"project {caller.project}"

    def _authorize(self, caller: Caller, rule: str, match: Match) -> None:
        """Enforce the route's policy rule. Raises ``HTTPError`` 401 or 403."""
        if not self._is_allowed(caller, rule, match):
            if self.public:
                # Use the same message whether or not the tenant exists.
                raise http_error(403, "this token does not give access to the requested tenant")
            raise build_forbidden_error(rule, caller)

    def _may_read_secrets(self, caller: Caller, rule: str, match: Match) -> bool:
        """Return whether a caller who is authorized by ``rule`` may see unmasked secrets in the response."""
        # A policy file can give a tenant's users access to the admin endpoint, but this must not bypass masking. The
        # admin endpoint therefore skips the secrets rule only for callers whose access does not depend on belonging to
        # the tenant.
        if not self.public and self.policy.is_allowed(rule, caller, is_owner=False, environment=match.environment):
            return True
        return self._is_allowed(caller, SECRETS_RULE, match)

    def _is_allowed(self, caller: Caller, rule: str, match: Match) -> bool:
        is_owner = match.tenant is not None and self._is_user_of_tenant(caller, match.tenant, rule)
        return self.policy.is_allowed(rule, caller, is_owner=is_owner, environment=match.environment)

    def _is_user_of_tenant(self, caller: Caller, tenant_id: str, rule: str) -> bool:
        """Return whether the caller is a user of the tenant.

        The registry is queried only if ``rule`` depends on ownership. Raises ``HTTPError`` 401 if a tenant with this ID
        was purged after the caller's Keystone token was issued.
        """
        if caller.tenant is not None:
            return caller.tenant == tenant_id
        # oslo.policy compares strings, so a token without a project would match a project named "None".
        if caller.project is None or not self.policy.needs_ownership(rule):
            return False
        tenant = self.context.registry.find_tenant(tenant_id)
        if caller.project != (tenant_id if tenant is None else tenant.project):
            return False
        issued_at = caller.issued_at * MICROSECONDS_PER_SECOND
        if tenant is None or issued_at < tenant.created_at:
            purged_at = self.context.registry.find_purge_time(tenant_id)
            if purged_at is not None and issued_at < purged_at:
                challenge = ("WWW-Authenticate", 'Keystone realm="tenants"')
                raise http_error(
                    401,
                    "the token was issued before a tenant with this ID was purged; log in again",
                    challenge,
                )
        return True

    def _record_usage(
        self, environ: WSGIEnvironment, match: Match | None, response: ApiResponse, request_id: str, seconds: float
    ) -> None:
        """Count a request and log it under the tenant in its URL, even if the request was rejected."""
        method = environ["REQUEST_METHOD"]
        resource = None if match is None else match.resource
        tenant = None if resource is None else resource.tenant
        endpoint = "public" if self.public else "admin"
        status, body_bytes = response.status_code, len(response.data)
        self.context.metrics.count_request(
            endpoint, method, status=status, tenant=tenant, body_bytes=body_bytes, seconds=seconds
        )
        if usage.is_usage_logged() and ("REMOTE_USER" in environ or self._can_log_anonymous_request()):
            entry = usage.UsageEntry(
                time=format_microseconds(read_microseconds(self.context.clock)),
                request_id=request_id,
                endpoint=endpoint,
                tenant=tenant,
                path=None if resource is None else resource.relative,
                route=None if match is None else match.template,
                method=method[:MAX_METHOD_LENGTH],
                status=status,
                bytes=body_bytes,
                seconds=round(seconds, 6),
            )
            usage.log_usage(entry)

    def _can_log_anonymous_request(self) -> bool:
        """Return whether the rate limit allows logging another unauthenticated request in the usage log."""
        try:
            self._anonymous_log_buckets.take("all")
        except HTTPError:
            return False
        return True

    @cached_property
    def _anonymous_log_buckets(self) -> TokenBuckets:
        return TokenBuckets(self.context.clock, rate=ANONYMOUS_ENTRIES_PER_MINUTE / 60, burst=ANONYMOUS_ENTRIES_BURST)

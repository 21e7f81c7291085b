"""The route type, URL matching, and the request object that handlers receive."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, get_args

from werkzeug.exceptions import NotFound
from werkzeug.routing import BaseConverter, Map, Rule, ValidationError

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.infrastructure.web.access import Caller
from configdb_sync.infrastructure.web.errors import http_error
from configdb_sync.infrastructure.web.requests import Environ, Preconditions
from configdb_sync.infrastructure.web.responses import ApiResponse
from configdb_sync.tenant_service.context import ServiceContext
from configdb_sync.tenant_service.errors import NOT_FOUND_MESSAGE
from configdb_sync.tenants import paths
from configdb_sync.tenants.parameters import Query
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.urls import quote_path

VERSION_PATH = "/v1.0"
OPENAPI_PATH = "/openapi.json"
WADL_PATH = "/application.wadl"
ENVIRONMENT_PATTERN = "0|[1-9][0-9]{0,18}"
_MAX_ENVIRONMENT_ID = 2**63 - 1

Handler = Callable[["Request[Any]"], ApiResponse]


@dataclass(frozen=True)
class PolicyRules:
    """The names of the policy rules that protect a route. If ``public`` is None, the route is admin-only."""

    admin: str
    public: str | None = None


@dataclass(frozen=True)
class Route:
    """An HTTP method and URL, with the metadata needed for dispatch, authorization and API documentation.

    ``path`` is an OpenAPI template with the variables ``tenantId``, ``environment``, ``dataSource``, ``run``,
    ``node`` and ``name``. A GET route also serves HEAD.
    """

    method: str
    path: str
    handler: Handler
    rules: PolicyRules | None
    """The policy rules that protect the route. If None, both endpoints serve it without authentication."""
    responses: Mapping[int, Any] = field(default_factory=dict)
    """Maps each success status to the type of its JSON body, or to None if there is no JSON body."""
    errors: tuple[int, ...] = ()
    """Additional error statuses. Statuses implied by ``rules``, ``body`` and ``is_conditional`` need not be listed."""
    body: Any = None
    """The type of the JSON request body."""
    requires_body: bool = False
    media_type: str | None = None
    """The media type of responses that are not JSON."""
    value_rules: PolicyRules | None = None
    """The policy rules that apply instead of ``rules`` when the query requests configuration values."""
    is_conditional: bool = False
    """Whether the route supports If-Match and If-None-Match. A conditional GET route responds to HEAD with 204."""
    is_page: bool = False
    """Whether the route serves an HTML page. Pages use cookie sessions, and are omitted from OpenAPI and WADL."""
    has_form_query: bool = False
    """Whether a plus in the query is a space, as most clients encode it. Elsewhere, it may be part of a tenant ID."""
    has_real_values: bool = False
    """Whether the route never masks a value. A string that looks like a placeholder is then a real value."""

    @cached_property
    def query(self) -> type[Query]:
        """The type of the query parameters, which the handler declares as ``request: Request[QueryType]``."""
        query_type: type[Query] = get_args(self.handler.__annotations__["request"])[0]
        return query_type

    @property
    def may_mask(self) -> bool:
        """Whether the route's JSON responses can contain masked values."""
        return self.rules is not None and not self.has_real_values and any(self.responses.values())

    @property
    def is_public(self) -> bool:
        """Whether the public endpoint has this route."""
        return self.rules is None or self.rules.public is not None

    def select_rule(self, parameter_names: Collection[str] = (), *, public: bool) -> str | None:
        """Return the name of the policy rule to enforce, or None if the route does not require authorization.

        On some routes, the ``level`` or ``key`` parameter adds configuration values to the response. If
        ``parameter_names`` includes one of them, these routes enforce ``value_rules`` instead of ``rules``.
        """
        shows_values = self.value_rules is not None and not {"level", "key"}.isdisjoint(parameter_names)
        rules = self.value_rules if shows_values else self.rules
        if rules is None:
            return None
        rule = rules.public if public else rules.admin
        assert rule is not None
        return rule


@dataclass(frozen=True)
class Match:
    """The result of matching a URL: the path template, its routes, and the values of the path variables."""

    template: str
    routes: Sequence[Route]
    tenant: str | None = None
    environment: int | None = None
    data_source: str | None = None
    run: str = ""
    node: str = ""
    rule_set: str = ""

    @property
    def resource(self) -> ResourcePath | None:
        """The tenant, environment or data source in the URL, or None if the URL names no tenant."""
        return None if self.tenant is None else ResourcePath(self.tenant, self.environment, self.data_source)

    def build_url(self, query: str | None = None) -> str:
        """Return the matched URL with canonical percent-encoding.

        ``query`` is appended, and must already be encoded.
        """
        path = self.template.format(
            tenantId=self.tenant,
            environment=self.environment,
            dataSource=self.data_source,
            run=self.run,
            node=self.node,
            name=self.rule_set,
        )
        return quote_path(path) if query is None else f"{quote_path(path)}?{query}"


class _EnvironmentConverter(BaseConverter):
    regex = ENVIRONMENT_PATTERN

    def to_python(self, value: str) -> int:
        if int(value) > _MAX_ENVIRONMENT_ID:
            raise ValidationError
        return int(value)


class _SegmentsConverter(BaseConverter):
    """Matches several segments. Unlike Werkzeug's ``path``, it accepts line breaks and rejects empty segments."""

    regex = "[^/]+(?:/[^/]+)*?"
    part_isolating = False
    weight = 200


class Router:
    """Matches URLs to routes. Thread-safe."""

    def __init__(self, routes: Iterable[Route]) -> None:
        self.routes = tuple(routes)
        self._routes_by_template = group_pairs((route.path, route) for route in self.routes)
        # Match on the path only, so that a request with an unsupported method is still attributed to its tenant.
        self._adapter = Map(
            [Rule(_to_werkzeug_rule(template), endpoint=template) for template in self._routes_by_template],
            converters={"environment": _EnvironmentConverter, "segments": _SegmentsConverter},
            merge_slashes=False,
        ).bind("")

    def match(self, segments: Sequence[str]) -> Match:
        """Match the decoded segments of a raw request target, none of which contains a slash.

        Raises ``InvalidNameError`` for an invalid tenant ID or data source name, and ``HTTPError`` 404.
        """
        path = "/" + "/".join(segments)
        if path.startswith(f"{VERSION_PATH}/") and path != f"{VERSION_PATH}/":
            paths.validate_tenant_id(segments[1])
        if path.startswith("//"):
            raise http_error(404, NOT_FOUND_MESSAGE)  # Werkzeug would strip the extra leading slashes.
        try:
            template, variables = self._adapter.match(path)
        except NotFound:
            raise http_error(404, NOT_FOUND_MESSAGE) from None
        if "data_source" in variables:
            paths.validate_data_source(variables["data_source"])
        return Match(template, self._routes_by_template[template], **variables)


def _to_werkzeug_rule(template: str) -> str:
    return template.format(
        tenantId="<tenant>",
        environment="<environment:environment>",
        dataSource="<segments:data_source>",
        run="<run>",
        node="<node>",
        name="<segments:rule_set>",
    )


@dataclass(frozen=True)
class Request[QueryT: Query]:
    """An authorized request with a valid query, as a handler receives it."""

    id: str
    environ: Environ = field(repr=False)
    context: ServiceContext
    router: Router
    match: Match
    query: QueryT
    conditions: Preconditions
    caller: Caller
    is_public: bool
    is_operator: bool
    """Whether the caller may see information about other tenants."""
    may_read_secrets: bool
    """Whether the caller may see unmasked passwords in a tenant's documents."""

    @property
    def resource(self) -> ResourcePath:
        """The tenant, environment or data source in the URL."""
        assert self.match.resource is not None
        return self.match.resource

    @property
    def environment(self) -> int:
        """The environment in the URL."""
        assert self.match.environment is not None
        return self.match.environment

    @property
    def data_source(self) -> str:
        """The data source in the URL."""
        assert self.match.data_source is not None
        return self.match.data_source

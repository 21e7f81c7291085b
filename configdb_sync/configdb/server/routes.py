"""The route table of the ConfigDB API, compatible with tuning-box. Each route specifies its policy rule."""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from werkzeug.exceptions import MethodNotAllowed, NotFound
from werkzeug.routing import BaseConverter, Map, Rule
from werkzeug.wrappers import Response

from configdb_sync.basics.common.names import NAILGUN_CONFIGDB_PATH, LevelPath
from configdb_sync.configdb.server import batches, components, documents, environments, monitoring, overrides, revisions
from configdb_sync.configdb.server.document_paths import (
    DocumentPath,
    parse_document_path,
    parse_id_or_name,
    parse_levels,
)
from configdb_sync.infrastructure.policy.rules import ConfigDBRule
from configdb_sync.infrastructure.web.errors import build_method_error, http_error

Handler = Callable[..., Response]


@dataclass(frozen=True)
class ConfigDBRoute:
    """The methods, URL pattern, handler and policy rule of a route. GET implies HEAD."""

    methods: tuple[str, ...]
    pattern: str
    handler: Handler
    rule: ConfigDBRule | None
    """The policy rule that protects the route, or None if the route is public."""
    query_rules: Mapping[str, ConfigDBRule] = field(default_factory=dict, hash=False)
    """Policy rules that replace ``rule`` when a query parameter is present. The first matching entry is used."""
    is_filtered: bool = False
    """Whether the handler limits its response to ``ConfigDBRequest.visible_environments``."""

    def select_rule(self, parameter_names: Collection[str]) -> ConfigDBRule | None:
        """Return the policy rule for a request with these query parameters, or None if the route is public."""
        return next((rule for name, rule in self.query_rules.items() if name in parameter_names), self.rule)


METRICS_PATH = "/metrics"

_COMPONENT = "/components/<id:component_id>"
_DEFINITION = "/resource_definitions/<id:definition_id>"
_ENVIRONMENT = "/environments/<id:environment_id>"
_LEVEL = f"{_ENVIRONMENT}/hierarchy_levels/<id_or_name:level>"
_DOCUMENT = f"{_ENVIRONMENT}/<document:path>"
_GET_KEYS = "keys/<any(get):operation>"
_CHANGE_KEYS = "keys/<any(set,delete):operation>"

_GET, _POST, _PUT, _DELETE = ("GET",), ("POST",), ("PUT",), ("DELETE",)
_UPDATE = ("PATCH", "PUT")

ROUTES = (
    ConfigDBRoute(_GET, "/", monitoring.show_root, None),
    ConfigDBRoute(_GET, "/healthz", monitoring.check_health, None),
    ConfigDBRoute(_GET, METRICS_PATH, monitoring.show_metrics, ConfigDBRule.METRICS),
    ConfigDBRoute(_GET, "/components", components.list_components, ConfigDBRule.LIST_COMPONENTS, is_filtered=True),
    ConfigDBRoute(_POST, "/components", components.create_component, ConfigDBRule.CHANGE_STRUCTURE),
    ConfigDBRoute(_GET, _COMPONENT, components.show_component, ConfigDBRule.GET_CATALOG),
    ConfigDBRoute(_UPDATE, _COMPONENT, components.update_component, ConfigDBRule.CHANGE_STRUCTURE),
    ConfigDBRoute(_DELETE, _COMPONENT, components.delete_component, ConfigDBRule.CHANGE_STRUCTURE),
    ConfigDBRoute(_DELETE, f"{_COMPONENT}/empty", components.delete_empty_component, ConfigDBRule.CHANGE_STRUCTURE),
    ConfigDBRoute(_GET, "/resource_definitions", components.list_definitions, ConfigDBRule.GET_CATALOG),
    ConfigDBRoute(_POST, "/resource_definitions", components.create_definition, ConfigDBRule.CHANGE_STRUCTURE),
    ConfigDBRoute(_GET, _DEFINITION, components.show_definition, ConfigDBRule.GET_CATALOG),
    ConfigDBRoute(_UPDATE, _DEFINITION, components.update_definition, ConfigDBRule.CHANGE_STRUCTURE),
    ConfigDBRoute(_DELETE, _DEFINITION, components.delete_definition, ConfigDBRule.CHANGE_STRUCTURE),
    ConfigDBRoute(_UPDATE, f"{_DEFINITION}/{_GET_KEYS}", components.run_key_operation, ConfigDBRule.GET_CATALOG),
    ConfigDBRoute(
        _UPDATE, f"{_DEFINITION}/{_CHANGE_KEYS}", components.run_key_operation, ConfigDBRule.CHANGE_STRUCTURE
    ),
    ConfigDBRoute(_GET, "/environments", environments.list_environments, ConfigDBRule.GET_CATALOG),
    ConfigDBRoute(_POST, "/environments", environments.create_environment, ConfigDBRule.CHANGE_STRUCTURE),
    ConfigDBRoute(_GET, _ENVIRONMENT, environments.show_environment, ConfigDBRule.GET),
    ConfigDBRoute(_UPDATE, _ENVIRONMENT, environments.update_environment, ConfigDBRule.CHANGE_STRUCTURE),
    ConfigDBRoute(_DELETE, _ENVIRONMENT, environments.delete_environment, ConfigDBRule.CHANGE_STRUCTURE),
    ConfigDBRoute(_GET, f"{_ENVIRONMENT}/hierarchy_levels", environments.list_levels, ConfigDBRule.GET),
    ConfigDBRoute(_GET, _LEVEL, environments.show_level, ConfigDBRule.GET),
    ConfigDBRoute(_UPDATE, _LEVEL, environments.update_level, ConfigDBRule.CHANGE_STRUCTURE),
    ConfigDBRoute(_GET, f"{_ENVIRONMENT}/overrides", overrides.list_overrides, ConfigDBRule.GET),
    ConfigDBRoute(_GET, f"{_ENVIRONMENT}/revision", revisions.show_revision, ConfigDBRule.GET),
    ConfigDBRoute(_GET, f"{_ENVIRONMENT}/documents", batches.list_documents, ConfigDBRule.GET),
    ConfigDBRoute(_GET, f"{_ENVIRONMENT}/etags", documents.list_etags, ConfigDBRule.GET_EFFECTIVE),
    ConfigDBRoute(_GET, f"{_ENVIRONMENT}/<levels:levels>/etags", documents.list_etags, ConfigDBRule.GET_EFFECTIVE),
    ConfigDBRoute(
        _GET,
        f"{_ENVIRONMENT}/<document(values):path>",
        documents.get_document,
        ConfigDBRule.GET,
        {"version": ConfigDBRule.GET_HISTORY, "effective": ConfigDBRule.GET_EFFECTIVE},
    ),
    ConfigDBRoute(
        _GET,
        f"{_ENVIRONMENT}/<document(overrides):path>",
        documents.get_document,
        ConfigDBRule.GET,
        {"version": ConfigDBRule.GET_HISTORY},
    ),
    ConfigDBRoute(_PUT, _DOCUMENT, documents.put_document, ConfigDBRule.CHANGE_DOCUMENT),
    ConfigDBRoute(_UPDATE, f"{_DOCUMENT}/{_GET_KEYS}", documents.run_key_operation, ConfigDBRule.GET),
    ConfigDBRoute(_UPDATE, f"{_DOCUMENT}/{_CHANGE_KEYS}", documents.run_key_operation, ConfigDBRule.CHANGE_DOCUMENT),
    ConfigDBRoute(_GET, f"{_DOCUMENT}/history", documents.list_versions, ConfigDBRule.GET_HISTORY),
    ConfigDBRoute(
        _POST, f"{_DOCUMENT}/history/<version>/revert", documents.revert_document, ConfigDBRule.CHANGE_DOCUMENT
    ),
    ConfigDBRoute(_DELETE, f"{_DOCUMENT}/history/<version>", documents.delete_versions, ConfigDBRule.CHANGE_STRUCTURE),
)

OPEN_PATHS = frozenset(route.pattern for route in ROUTES if route.rule is None)
"""The URL paths that do not require a token."""

_SEGMENT = r"[^/\n]+"
_LEVEL_PAIR = rf"(?!resources/){_SEGMENT}/{_SEGMENT}"


class _IdConverter(BaseConverter):
    regex = "[0-9]+"

    def to_python(self, value: str) -> int:
        # int() rejects very long numbers. Any ID that is too large to store gives the same 404.
        return int(value) if len(value) < 20 else 2**64


class _IdOrNameConverter(BaseConverter):
    regex = "[^/].*"
    part_isolating = False

    def to_python(self, value: str) -> int | str:
        return parse_id_or_name(value)


class _LevelsConverter(BaseConverter):
    """Matches one or more ``level/value`` pairs."""

    regex = f"{_LEVEL_PAIR}(?:/{_LEVEL_PAIR})*"
    part_isolating = False

    def to_python(self, value: str) -> LevelPath:
        return parse_levels(value.split("/"))


class _DocumentConverter(BaseConverter):
    """Matches ``[level/value/...]resources/<ID or name>/<kind>``. The name may contain slashes."""

    part_isolating = False

    def __init__(self, url_map: Map, kind: str = "values|overrides") -> None:
        super().__init__(url_map)
        self.regex = f"(?:{_LEVEL_PAIR}/)*resources/(?:{_SEGMENT}/)+(?:{kind})"

    def to_python(self, value: str) -> DocumentPath:
        return parse_document_path(value)


class _MatchingRule(Rule):
    """A rule that cannot build URLs. Every command would spend 3 % of its startup compiling that code."""

    def _compile_builder(self, *_args: object, **_kwargs: object) -> Callable[..., tuple[str, str]]:
        return lambda *_: ("", "")


_URL_MAP = Map(
    [_MatchingRule(route.pattern, endpoint=route, methods=route.methods) for route in ROUTES],
    merge_slashes=False,
    converters={
        "id": _IdConverter,
        "id_or_name": _IdOrNameConverter,
        "levels": _LevelsConverter,
        "document": _DocumentConverter,
    },
).bind("")


def remove_prefix(path: str) -> str:
    """Remove the URL prefix under which Nailgun mounts ConfigDB. Every route works with and without the prefix."""
    if path in {"", NAILGUN_CONFIGDB_PATH}:
        return "/"
    return path.removeprefix(NAILGUN_CONFIGDB_PATH) if path.startswith(f"{NAILGUN_CONFIGDB_PATH}/") else path


def match_route(method: str, path: str) -> tuple[ConfigDBRoute, Mapping[str, Any]]:
    """Return the route for a decoded path, and its handler's arguments. Raises ``HTTPError`` 400, 404 or 405."""
    try:
        return _URL_MAP.match(path, method=method)
    except NotFound:
        raise http_error(404, "the requested URL was not found") from None
    except MethodNotAllowed as error:
        raise build_method_error(method, error.valid_methods or ()) from None

"""The route table of the ConfigDB API, compatible with tuning-box."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from werkzeug.exceptions import MethodNotAllowed, NotFound
from werkzeug.routing import BaseConverter, Map, Rule
from werkzeug.wrappers import Response

from configdb_sync.common.names import LevelPath
from configdb_sync.configdb_server import components, documents, environments, monitoring, overrides
from configdb_sync.configdb_server.document_paths import (
    DocumentPath,
    parse_document_path,
    parse_id_or_name,
    parse_levels,
)
from configdb_sync.web.errors import build_method_error, http_error

Handler = Callable[..., Response]

HEALTH_PATH = "/healthz"
METRICS_PATH = "/metrics"

_COMPONENT = "/components/<id:component_id>"
_DEFINITION = "/resource_definitions/<id:definition_id>"
_ENVIRONMENT = "/environments/<id:environment_id>"
_LEVEL = f"{_ENVIRONMENT}/hierarchy_levels/<id_or_name:level>"
_DOCUMENT = f"{_ENVIRONMENT}/<document:path>"
_KEYS = "keys/<any(set,delete,get):operation>"

_UPDATE = ("PATCH", "PUT")

ROUTES: tuple[tuple[tuple[str, ...], str, Handler], ...] = (
    (("GET",), HEALTH_PATH, monitoring.check_health),
    (("GET",), METRICS_PATH, monitoring.show_metrics),
    (("GET",), "/components", components.list_components),
    (("POST",), "/components", components.create_component),
    (("GET",), _COMPONENT, components.show_component),
    (_UPDATE, _COMPONENT, components.update_component),
    (("DELETE",), _COMPONENT, components.delete_component),
    (("DELETE",), f"{_COMPONENT}/empty", components.delete_empty_component),
    (("GET",), "/resource_definitions", components.list_definitions),
    (("POST",), "/resource_definitions", components.create_definition),
    (("GET",), _DEFINITION, components.show_definition),
    (_UPDATE, _DEFINITION, components.update_definition),
    (("DELETE",), _DEFINITION, components.delete_definition),
    (_UPDATE, f"{_DEFINITION}/{_KEYS}", components.run_key_operation),
    (("GET",), "/environments", environments.list_environments),
    (("POST",), "/environments", environments.create_environment),
    (("GET",), _ENVIRONMENT, environments.show_environment),
    (_UPDATE, _ENVIRONMENT, environments.update_environment),
    (("DELETE",), _ENVIRONMENT, environments.delete_environment),
    (("GET",), f"{_ENVIRONMENT}/hierarchy_levels", environments.list_levels),
    (("GET",), _LEVEL, environments.show_level),
    (_UPDATE, _LEVEL, environments.update_level),
    (("GET",), f"{_ENVIRONMENT}/overrides", overrides.list_overrides),
    (("GET",), f"{_ENVIRONMENT}/etags", documents.list_etags),
    (("GET",), f"{_ENVIRONMENT}/<levels:levels>/etags", documents.list_etags),
    (("GET",), _DOCUMENT, documents.get_document),
    (("PUT",), _DOCUMENT, documents.put_document),
    (_UPDATE, f"{_DOCUMENT}/{_KEYS}", documents.run_key_operation),
    (("GET",), f"{_DOCUMENT}/history", documents.list_versions),
    (("POST",), f"{_DOCUMENT}/history/<version>/revert", documents.revert_document),
)
"""The methods, URL pattern and handler of each route. GET implies HEAD."""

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

    regex = f"(?:{_LEVEL_PAIR}/)*resources/(?:{_SEGMENT}/)+(?:values|overrides)"
    part_isolating = False

    def to_python(self, value: str) -> DocumentPath:
        return parse_document_path(value)


_URL_MAP = Map(
    [Rule(pattern, endpoint=handler, methods=methods) for methods, pattern, handler in ROUTES],
    merge_slashes=False,
    converters={
        "id": _IdConverter,
        "id_or_name": _IdOrNameConverter,
        "levels": _LevelsConverter,
        "document": _DocumentConverter,
    },
).bind("")


def match_route(method: str, path: str) -> tuple[Handler, Mapping[str, Any]]:
    """Return the handler for a decoded path, and its keyword arguments. Raises ``HTTPError`` 400, 404 or 405."""
    try:
        return _URL_MAP.match(path, method=method)
    except NotFound:
        raise http_error(404, "the requested URL was not found") from None
    except MethodNotAllowed as error:
        raise build_method_error(method, error.valid_methods or ()) from None

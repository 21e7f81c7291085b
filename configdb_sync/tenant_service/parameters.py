"""Convert query strings to typed query objects.

The query types are also used to generate the OpenAPI document. Types that are needed outside the HTTP layer are defined
in ``tenants.parameters`` and ``operations.status.parameters``.
"""

import re
from collections.abc import Mapping
from functools import cache
from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta

from configdb_sync.basics.hiera.lookup import MergeStrategy
from configdb_sync.infrastructure.web.errors import http_error
from configdb_sync.tenants.parameters import Level, Limit, NumberMarker, PageQuery, Query, TenantId, Text

ResourceMarker = Annotated[
    str,
    Meta(
        pattern=r"^[0-9]{1,18}/[^\u0000]*$",
        description="The last data source on the previous page, as <environment>/<name>.",
    ),
]


class ResourcePageQuery(Query, frozen=True, kw_only=True):
    """Query parameters for listing a tenant's data sources across all environments."""

    limit: Limit | None = None
    marker: ResourceMarker | None = None


class TenantListQuery(PageQuery, frozen=True, kw_only=True):
    """Query parameters for listing tenants. ``recoverable`` selects the tenants that are marked for deletion."""

    recoverable: Literal["true", "false"] = "false"


class PutRulesQuery(Query, frozen=True, kw_only=True):
    """Query parameters for replacing a rule set. ``force`` takes over the rules of other owners."""

    dry_run: bool = False
    force: bool = False


class DeleteRulesQuery(Query, frozen=True, kw_only=True):
    """Query parameters for deleting a rule set. ``reason`` is recorded in the history."""

    dry_run: bool = False
    reason: Text | None = None


class MoveQuery(Query, frozen=True, kw_only=True):
    """The query parameter that specifies the destination tenant of a move."""

    dest: TenantId


class LookupFormQuery(Query, frozen=True, kw_only=True):
    """Query parameters of the lookup form. All are optional, because the form is initially empty."""

    node: Text | None = None
    key: Text | None = None
    merge: MergeStrategy | None = None


class SignInQuery(Query, frozen=True, kw_only=True):
    """The page to open after signing in."""

    next: str = ""


_INTEGER = re.compile("[0-9]{1,1000}")
_INTEGER_TYPES = (Limit | None, NumberMarker | None)
_BOOLEANS = {"true": True, "false": False, "True": True, "False": False}
"""The spellings of a boolean parameter. Python's HTTP libraries capitalize it."""
_CHOICES: dict[object, list[str]] = {bool: ["true", "false"], MergeStrategy | None: list(MergeStrategy)}


def convert_query[QueryT: Query](parameters: Mapping[str, Any], query_type: type[QueryT]) -> QueryT:
    """Validate and convert decoded query parameters. Raises ``HTTPError`` 400."""
    # msgspec's lax mode would also convert the text "null", which is a valid status and a valid tenant ID, to None.
    types_by_name = _get_field_types(query_type)
    values = {name: _convert_text(value, types_by_name[name]) for name, value in parameters.items()}
    try:
        return msgspec.convert(values, query_type)
    except msgspec.ValidationError as error:
        name = str(error).rpartition("$.")[2].rstrip("`")
        choices = _CHOICES.get(types_by_name.get(name))
        advice = f"; use one of {', '.join(choices)}" if choices else ""
        if types_by_name.get(name) == Level:
            raise http_error(400, "invalid query: `level` must have the form NAME=VALUE, such as nodes=46") from None
        raise http_error(400, f"invalid query: {str(error)[:200]}{advice}") from None


def _convert_text(value: Any, field_type: Any) -> Any:
    if field_type is bool:
        return _BOOLEANS.get(value, value)
    return int(value) if field_type in _INTEGER_TYPES and _INTEGER.fullmatch(value) else value


@cache
def find_repeatable_fields(query_type: type[Query]) -> set[str]:
    """Return the names of the parameters that hold a list."""
    return {field.name for field in msgspec.structs.fields(query_type) if isinstance(field.default, tuple)}


@cache
def _get_field_types(query_type: type[Query]) -> dict[str, Any]:
    return {field.name: field.type for field in msgspec.structs.fields(query_type)}

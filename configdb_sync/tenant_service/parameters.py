"""The query parameters of the routes. These types both validate requests and generate the OpenAPI document."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from typing import Annotated, Literal, TypeVar

import msgspec
from msgspec import Meta

from configdb_sync.common.names import LevelPath
from configdb_sync.configdb import api_paths, changes
from configdb_sync.hiera.lookup import MergeStrategy
from configdb_sync.tenants.paths import MAX_TENANT_ID_LENGTH
from configdb_sync.web.errors import http_error

TENANT_ID_RULES = (
    f"A tenant ID is chosen by the operator. It has 1 to {MAX_TENANT_ID_LENGTH} Unicode characters (code points, not"
    " bytes) and contains neither '/' nor NUL. IDs are compared by code point, without case folding or normalization."
    " In a URL, an ID is one path segment of percent-encoded UTF-8; an encoded slash (%2F) is rejected."
)

TenantId = Annotated[
    str, Meta(min_length=1, max_length=MAX_TENANT_ID_LENGTH, pattern=r"^[^/\u0000]+$", description=TENANT_ID_RULES)
]
Text = Annotated[str, Meta(pattern=r"^[^\u0000]*$")]
RequiredText = Annotated[str, Meta(pattern=r"^[^\u0000]+$")]
Limit = Annotated[int, Meta(ge=1, description="The most items on one page. Larger values are capped by the service.")]
NumberMarker = Annotated[int, Meta(ge=0, lt=10**18, description="The number of the last item on the previous page.")]
ResourceMarker = Annotated[
    str,
    Meta(
        pattern=r"^[0-9]{1,18}/[^\u0000]*$",
        description="The last data source on the previous page, as <environment>/<name>.",
    ),
]
Fields = Annotated[Text, Meta(description="The comma-separated fields to return.")]
Level = Annotated[
    str,
    Meta(
        pattern=r"^([^=,\u0000]+=[^,\u0000]+(,[^=,\u0000]+=[^,\u0000]+)*)?$",
        description="Comma-separated hierarchy levels, outermost first, such as nodes=46. Empty for the root.",
    ),
]


class Query(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The base class of queries, and the query of routes without parameters."""

    def to_parameters(self) -> dict[str, str]:
        """Return the parameters that differ from their defaults, to repeat them in another URL."""
        return {name: str(value) for name, value in msgspec.to_builtins(self).items()}


class PageQuery(Query, frozen=True, kw_only=True):
    """A page of a list that is ordered by name."""

    limit: Limit | None = None
    marker: Text | None = None


class NumberedPageQuery(Query, frozen=True, kw_only=True):
    """A page of a list that is ordered by number."""

    limit: Limit | None = None
    marker: NumberMarker | None = None


class ResourcePageQuery(Query, frozen=True, kw_only=True):
    """A page of a tenant's data sources in all environments."""

    limit: Limit | None = None
    marker: ResourceMarker | None = None


class TenantListQuery(PageQuery, frozen=True, kw_only=True):
    """A page of the tenants, or of those that are marked for deletion."""

    recoverable: Literal["true", "false"] = "false"


class ShowQuery(Query, frozen=True, kw_only=True):
    """Selects the fields of a representation and the length of its embedded list."""

    fields: Fields | None = None
    limit: Limit | None = None


class DataSourceQuery(ShowQuery, frozen=True, kw_only=True):
    """``level`` adds the effective data. With ``show``, the layers or the history at that level are listed instead."""

    level: Level | None = None
    show: Literal["layers", "history"] | None = None
    kind: Literal["overrides", "values"] | None = None
    key: Text | None = None
    marker: Annotated[Text, Meta(description="A key with show=layers, a version number with show=history.")] | None = (
        None
    )


class LevelQuery(Query, frozen=True, kw_only=True):
    """The level whose overrides are replaced."""

    level: Level


class MoveQuery(Query, frozen=True, kw_only=True):
    """The destination of a move (T9)."""

    dest: TenantId


class MatrixQuery(PageQuery, frozen=True, kw_only=True):
    """A page of nodes, filtered by part of their name and by status."""

    node: Text | None = None
    status: Literal["ACTIVE", "BUILD", "ERROR", "null"] | None = None


class SearchQuery(PageQuery, frozen=True, kw_only=True):
    """A page of the items that contain a text."""

    text: Text | None = None


class OverridesQuery(SearchQuery, frozen=True, kw_only=True):
    """A page of overrides. ``expiring`` is a duration, such as ``7d``."""

    only: Literal["ineffective", "temporary"] | None = None
    expiring: Text | None = None


class LookupQuery(Query, frozen=True, kw_only=True):
    """A Hiera lookup on a node."""

    node: RequiredText
    key: RequiredText
    merge: MergeStrategy = MergeStrategy.FIRST


class LookupFormQuery(Query, frozen=True, kw_only=True):
    """The lookup form, which may not be filled in yet."""

    node: Text | None = None
    key: Text | None = None
    merge: MergeStrategy = MergeStrategy.FIRST


class SignInQuery(Query, frozen=True, kw_only=True):
    """The page to open after signing in."""

    next: str = ""


QueryT = TypeVar("QueryT", bound=Query)
_INTEGER = re.compile("[0-9]{1,1000}")
_INTEGER_TYPES = (Limit | None, NumberMarker | None)


def convert_query(parameters: Mapping[str, str], query_type: type[QueryT]) -> QueryT:
    """Validate and convert decoded query parameters. Raises ``HTTPError`` 400."""
    # msgspec's lax mode would also convert the text "null", which is a valid status and a valid tenant ID, to None.
    integer_names = _find_integer_fields(query_type)
    values = {
        name: int(value) if name in integer_names and _INTEGER.fullmatch(value) else value
        for name, value in parameters.items()
    }
    try:
        return msgspec.convert(values, query_type)
    except msgspec.ValidationError as error:
        raise http_error(400, f"invalid query: {str(error)[:200]}") from None


@cache
def _find_integer_fields(query_type: type[Query]) -> set[str]:
    return {field.name for field in msgspec.structs.fields(query_type) if field.type in _INTEGER_TYPES}


def parse_level(text: str) -> LevelPath:
    """Parse the ``level`` parameter. Raises ``SettingsError``."""
    levels = changes.parse_levels([text] if text else [])
    api_paths.build_level_path(levels)  # Rejects levels that cannot appear in a URL of ConfigDB.
    return levels

"""Types for the tenant API's filtering and pagination parameters."""

from dataclasses import dataclass
from typing import Annotated

import msgspec
from msgspec import Meta

from configdb_sync.basics.common.names import MAX_TENANT_ID_LENGTH, LevelPath
from configdb_sync.configdb.client import api_paths, changes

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
Limit = Annotated[int, Meta(ge=1, description="The maximum page size. Larger values are capped by the service.")]
NumberMarker = Annotated[
    int, Meta(ge=0, lt=10**18, description="Where to continue the list. Use the value from the previous page's link.")
]
Fields = Annotated[Text, Meta(description="The comma-separated fields to return.")]
Level = Annotated[
    str,
    Meta(
        pattern=r"^([^=,\u0000]+=[^,\u0000]+(,[^=,\u0000]+=[^,\u0000]+)*)?$",
        description="Comma-separated hierarchy levels, outermost first, such as nodes=46. Empty for the root.",
    ),
]


@dataclass(frozen=True)
class PageLimits:
    """The default and maximum number of items on a page."""

    page_size: int = 100
    max_page_size: int = 1000

    def select_page_size(self, limit: int | None, default: int | None = None) -> int:
        """Return the page size for a query's ``limit``."""
        return min(limit or default or self.page_size, self.max_page_size)


class Query(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Base class for query parameters. Routes without parameters use this class directly."""

    def to_parameters(self) -> dict[str, str]:
        """Return the parameters that differ from their defaults, for use in another URL."""
        return {name: str(value) for name, value in msgspec.to_builtins(self).items()}


class PageQuery(Query, frozen=True, kw_only=True):
    """Pagination parameters for a list that is ordered by name."""

    limit: Limit | None = None
    marker: Text | None = None


class NumberedPageQuery(Query, frozen=True, kw_only=True):
    """Pagination parameters for a list that is ordered by number."""

    limit: Limit | None = None
    marker: NumberMarker | None = None


class ShowQuery(Query, frozen=True, kw_only=True):
    """Query parameters for showing a single resource.

    ``fields`` selects the response fields. ``limit`` is the maximum length of a nested list, such as a tenant's
    environments.
    """

    fields: Fields | None = None
    limit: Limit | None = None


class DataSourceQuery(ShowQuery, frozen=True, kw_only=True):
    """Query parameters for a data source. If ``level`` is given, the response includes that level's effective data."""

    level: Level | None = None


def parse_level(text: str) -> LevelPath:
    """Parse the ``level`` parameter. Raises ``SettingsError``."""
    levels = changes.parse_levels([text] if text else [])
    api_paths.build_level_path(levels)  # Rejects levels that cannot appear in a ConfigDB URL.
    return levels

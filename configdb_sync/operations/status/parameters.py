"""The parameters of the status queries."""

from typing import Annotated, Literal

from msgspec import Meta

from configdb_sync.basics.hiera.lookup import MergeStrategy
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.tenants.parameters import Level, Limit, PageQuery, Query, RequiredText, Text


class MatrixQuery(PageQuery, frozen=True, kw_only=True):
    """Query parameters that filter the status table of an environment's nodes.

    ``node`` is part of a node's ID, FQDN, name or role. ``status`` (such as ``ERROR``) and ``state`` (such as
    ``drifted``) select the nodes that have a matching file.
    """

    node: Text | None = None
    status: Literal["ACTIVE", "BUILD", "ERROR", "null"] | None = None
    state: State | None = None


class SearchQuery(PageQuery, frozen=True, kw_only=True):
    """Query parameters for a paginated list that can be filtered by a search string."""

    text: Text | None = None


class FindQuery(SearchQuery, frozen=True, kw_only=True):
    """Query parameters for searching nodes and keys.

    ``text`` is part of a node name or role, or a glob pattern for keys. ``value`` is a glob pattern for values.
    """

    value: Text | None = None


class HistoryQuery(PageQuery, frozen=True, kw_only=True):
    """Query parameters for the history. ``key`` selects the changes to a key, its parents and the keys inside it."""

    key: Text | None = None


class OverridesQuery(SearchQuery, frozen=True, kw_only=True):
    """Query parameters for the override list. ``expiring`` is a duration, such as ``7d``."""

    only: Literal["ineffective", "temporary"] | None = None
    expiring: Text | None = None


class DocumentQuery(Query, frozen=True, kw_only=True):
    """Query parameters for a data source at one level. ``show`` selects either the keys or the version history.

    ``key`` is part of a key, and ``text`` is part of a key or of its masked values.
    """

    limit: Limit | None = None
    level: Level = ""
    show: Literal["layers", "history"] = "layers"
    kind: Literal["overrides", "values"] = "overrides"
    key: Text | None = None
    text: Text | None = None
    marker: (
        Annotated[
            Text,
            Meta(
                description="The last item on the previous page: a key if show=layers,"
                " or a version number if show=history."
            ),
        ]
        | None
    ) = None


class LookupQuery(Query, frozen=True, kw_only=True):
    """Query parameters for a Hiera lookup on a node.

    ``merge`` is the Hiera merge strategy. By default, the lookup uses the same strategy as the Fuel tasks that may read
    the key.
    """

    node: RequiredText
    key: RequiredText
    merge: MergeStrategy | None = None

"""The parameters of the status queries."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta

from configdb_sync.basics.hiera.lookup import MergeStrategy
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.tenants.parameters import Level, Limit, PageQuery, Query, RequiredText, Text


class MatrixQuery(PageQuery, frozen=True, kw_only=True):
    """A page of nodes, filtered by part of their name, and by the status or state of one of their files."""

    node: Text | None = None
    status: Literal["ACTIVE", "BUILD", "ERROR", "null"] | None = None
    state: State | None = None


class SearchQuery(PageQuery, frozen=True, kw_only=True):
    """A page of the items that contain a text."""

    text: Text | None = None


class FindQuery(SearchQuery, frozen=True, kw_only=True):
    """A search. ``text`` is part of a node's name or role, or a glob for keys. ``value`` is a glob for their values."""

    value: Text | None = None


class OverridesQuery(SearchQuery, frozen=True, kw_only=True):
    """A page of overrides. ``expiring`` is a duration, such as ``7d``."""

    only: Literal["ineffective", "temporary"] | None = None
    expiring: Text | None = None


class DocumentQuery(Query, frozen=True, kw_only=True):
    """A page of a data source's keys at a level, or of the versions of its overrides or values there."""

    limit: Limit | None = None
    level: Level = ""
    show: Literal["layers", "history"] = "layers"
    kind: Literal["overrides", "values"] = "overrides"
    key: Text | None = None
    marker: Annotated[Text, Meta(description="A key with show=layers, a version number with show=history.")] | None = (
        None
    )


class LookupQuery(Query, frozen=True, kw_only=True):
    """A Hiera lookup on a node. By default, it merges as the tasks that may read the key do."""

    node: RequiredText
    key: RequiredText
    merge: MergeStrategy | None = None

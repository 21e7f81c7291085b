"""Parses the URL path of a document and resolves it against the database.

An example is ``nodes/2/resources/globals/values``. As in tuning-box, a path has three parts:

- Any number of ``level/value/`` pairs.
- ``resources/<ID or name>/``, which identifies the data source. The name may itself contain slashes.
- ``values`` or ``overrides``.
"""

import contextlib
import functools
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Literal, cast

from sqlalchemy import BigInteger, Connection, Row, Select, Text, bindparam, func, select, true

from configdb_sync.basics.common.names import MAX_NAME_LENGTH, LevelPath
from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.errors import (
    DataConflictError,
    MissingObjectError,
    build_not_found_error,
    quote_name,
)
from configdb_sync.infrastructure.web.errors import http_error

MAX_ID = 2**63 - 1
UNUSED_ID = -1
"""Replaces an out-of-range ID in a query, which then matches no row."""

type Kind = Literal["values", "overrides"]

ROOT = ("", "")
"""The level name and level value under which an environment's root documents are stored."""

_ENVIRONMENTS = schema.environments
_DOCUMENTS = schema.documents
_LEVELS = schema.hierarchy_levels
_LINKS = schema.environment_components
_DEFINITIONS = schema.resource_definitions


@dataclass(frozen=True)
class DocumentPath:
    """The parsed URL path of a document. ``resource`` is the ID or name of the resource definition."""

    levels: LevelPath
    resource: str | int
    kind: Kind


@dataclass(frozen=True)
class DocumentLocation:
    """A resolved document path. The environment, the levels and the definition are known to exist."""

    environment_id: int
    definition_id: int
    levels: LevelPath

    @property
    def last_level(self) -> tuple[str, str]:
        """The level name and level value that the document is stored under."""
        return self.levels[-1] if self.levels else ROOT


def parse_id_or_name(text: str) -> int | str:
    """Parse an ASCII integer as an ID, as tuning-box does. Any other string is a name, and is returned unchanged."""
    if text.isascii():
        with contextlib.suppress(ValueError):
            return int(text)
    return text


def is_valid_id(number: int) -> bool:
    """Return whether a number fits into an ID column."""
    return 0 <= number <= MAX_ID


def parse_levels(segments: list[str]) -> LevelPath:
    """Group path segments into ``(level, value)`` pairs. Raises ``HTTPError`` 400 if a value is too long."""
    levels = tuple(zip(segments[::2], segments[1::2], strict=True))
    for name, value in levels:
        if len(value) > MAX_NAME_LENGTH:
            raise http_error(
                400,
                f"the value of level {quote_name(name)} has {len(value)} characters; the limit is {MAX_NAME_LENGTH}",
            )
    return levels


def parse_document_path(path: str) -> DocumentPath:
    """Parse a document path that the router has matched."""
    *segments, kind = path.split("/")
    # A level value may be "resources" too, so look only at the positions of level names.
    resources_index = 2 * segments[::2].index("resources")
    resource = parse_id_or_name("/".join(segments[resources_index + 1 :]))
    return DocumentPath(parse_levels(segments[:resources_index]), resource, cast(Kind, kind))


@functools.cache
def _build_resolve_query(kind: Kind | None, *, by_name: bool, lock: bool) -> Select[Any]:
    """Return a query that joins an environment's levels with the requested resource definition.

    The result has one row per level and definition. If ``kind`` is ``values`` or ``overrides``, the query also selects
    the version columns of that document. With ``lock``, it locks the document's row.
    """
    is_requested = (
        _DEFINITIONS.c.name == bindparam("resource", type_=Text)
        if by_name
        else _DEFINITIONS.c.id == bindparam("resource", type_=BigInteger)
    )
    linked_definitions = _LINKS.join(
        _DEFINITIONS, (_LINKS.c.component_id == _DEFINITIONS.c.component_id) & is_requested
    )
    environment_id = bindparam("environment", type_=BigInteger)
    query = (
        select(_LEVELS.c.name.label("level"), _DEFINITIONS.c.id.label("definition_id"))
        .select_from(_ENVIRONMENTS)
        .outerjoin(_LEVELS, _LEVELS.c.environment_id == _ENVIRONMENTS.c.id)
        .outerjoin(linked_definitions, _LINKS.c.environment_id == _ENVIRONMENTS.c.id)
        .where(_ENVIRONMENTS.c.id == environment_id)
        .order_by(_LEVELS.c.position, _DEFINITIONS.c.id)
    )
    if kind is None:
        return query
    definition_id = (
        select(func.min(_DEFINITIONS.c.id))
        .select_from(linked_definitions)
        .where(_LINKS.c.environment_id == environment_id)
    )
    columns = (_DOCUMENTS.c[f"{kind}_{name}"].label(name) for name in ("version", "digest", "version_id"))
    document_query = select(_DOCUMENTS.c.id, *columns).where(
        _DOCUMENTS.c.environment_id == environment_id,
        _DOCUMENTS.c.definition_id == definition_id.scalar_subquery(),
        _DOCUMENTS.c.level == bindparam("level"),
        _DOCUMENTS.c.level_value == bindparam("value"),
    )
    document = (document_query.with_for_update() if lock else document_query).subquery()
    return query.outerjoin_from(_ENVIRONMENTS, document, true()).add_columns(*document.c)


def locate_document(connection: Connection, environment_id: int, path: DocumentPath) -> DocumentLocation:
    """Look up the environment, levels and resource definition that a document path refers to.

    Raises:
        MissingObjectError: The environment, a level or the definition does not exist.
        DataConflictError: Several of the environment's components contain a definition with the requested name.
    """
    location, _ = resolve_path(connection, environment_id, path, kind=None, lock=False)
    return location


def resolve_path(
    connection: Connection, environment_id: int, path: DocumentPath, kind: Kind | None, *, lock: bool
) -> tuple[DocumentLocation, Row[Any]]:
    """Resolve a path as ``locate_document`` does, and also read or lock the document's row in the same SQL statement.

    The row has the columns ``id``, ``version``, ``digest`` and ``version_id`` for the given ``kind``. They are all None
    if nothing is stored yet. If ``kind`` is None, the document is not read.
    """
    levels, resource = path.levels, path.resource
    rows: Sequence[Row[Any]] = ()
    if is_valid_id(environment_id):
        resource_key = resource if isinstance(resource, str) or is_valid_id(resource) else UNUSED_ID
        level, value = levels[-1] if levels else ROOT
        parameters = {"environment": environment_id, "resource": resource_key, "level": level, "value": value}
        rows = connection.execute(
            _build_resolve_query(kind, by_name=isinstance(resource, str), lock=lock), parameters
        ).all()
    _check_level_rows(environment_id, rows, levels)
    definition_ids = sorted({row.definition_id for row in rows if row.definition_id is not None})
    if not definition_ids:
        raise MissingObjectError(
            f"resource definition {quote_name(resource)} not found in environment {environment_id}"
        )
    if len(definition_ids) > 1:
        raise DataConflictError(
            f"resource definition {quote_name(resource)} is ambiguous in environment {environment_id}; "
            f"use one of the IDs {', '.join(map(str, definition_ids))}"
        )
    return DocumentLocation(environment_id, definition_ids[0], levels), rows[0]


def check_levels(connection: Connection, environment_id: int, levels: LevelPath) -> None:
    """Check that an environment exists, and that ``levels`` is a valid path in its hierarchy.

    The path must list the levels in order from the top, but may stop before the last level. Raises
    ``MissingObjectError`` if either check fails.
    """
    rows: Sequence[Row[Any]] = ()
    if is_valid_id(environment_id):
        query = _build_resolve_query(None, by_name=False, lock=False)
        rows = connection.execute(query, {"environment": environment_id, "resource": UNUSED_ID}).all()
    _check_level_rows(environment_id, rows, levels)


def _check_level_rows(environment_id: int, rows: Sequence[Row[Any]], levels: LevelPath) -> None:
    """Raise ``MissingObjectError`` if ``levels`` does not match the environment's hierarchy in ``rows``.

    ``rows`` is the result of an outer join of the environment and its levels, and is empty if the environment does not
    exist. A level may appear in several rows. The ``level`` column is None if the environment has no levels.
    """
    if not rows:
        raise build_not_found_error("environment", environment_id)
    level_names = list(dict.fromkeys(row.level for row in rows if row.level is not None))
    for depth, (name, _) in enumerate(levels):
        if depth >= len(level_names):
            raise MissingObjectError(
                f"level {quote_name(name)} not found: environment {environment_id} has {_describe_levels(level_names)}"
            )
        if name != level_names[depth]:
            raise MissingObjectError(
                f"unexpected level {quote_name(name)}, expected {quote_name(level_names[depth])}: "
                f"environment {environment_id} has {_describe_levels(level_names)}"
            )


def _describe_levels(names: Sequence[str]) -> str:
    return f"the levels {', '.join(map(quote_name, names))} in this order" if names else "no levels"

"""Handlers for environments and their hierarchy levels."""

from msgspec import UNSET
from sqlalchemy import Connection, Executable, bindparam, delete, func, insert, select, update

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.configdb.client.model import EnvironmentBody
from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.api_types import (
    ComponentList,
    EnvironmentCreate,
    EnvironmentUpdate,
    LevelResponse,
    LevelUpdate,
)
from configdb_sync.configdb.server.block_store import delete_unused_blocks
from configdb_sync.configdb.server.document_paths import MAX_ID, is_valid_id
from configdb_sync.configdb.server.errors import (
    DataConflictError,
    MissingObjectError,
    build_not_found_error,
    quote_name,
)
from configdb_sync.configdb.server.messages import ConfigDBRequest, convert_body, no_content_response
from configdb_sync.configdb.server.structure import change_structure, delete_object
from configdb_sync.infrastructure.store.database import cache_statement
from configdb_sync.infrastructure.web.responses import ApiResponse, json_response

_ENVIRONMENTS = schema.environments
_LINKS = schema.environment_components
_LEVELS = schema.hierarchy_levels
_COMPONENTS = schema.components
_DOCUMENTS = schema.documents
_SELECT_LEVELS = (
    select(_LEVELS.c.id, _LEVELS.c.name)
    .where(_LEVELS.c.environment_id == bindparam("environment"))
    .order_by(_LEVELS.c.position)
)
_SELECT_LEVEL_VALUES = (
    select(_DOCUMENTS.c.level, _DOCUMENTS.c.level_value)
    .where(_DOCUMENTS.c.environment_id == bindparam("environment"))
    .distinct()
)


def list_environments(request: ConfigDBRequest) -> ApiResponse:
    """List all environments, ordered by ID."""
    return json_response(request.query(_fetch_environments))


def create_environment(request: ConfigDBRequest) -> ApiResponse:
    """Create an environment."""
    json_body = request.read_json()
    components = convert_body(json_body, ComponentList).components
    with request.prefer_not_found(lambda connection: _resolve_components(connection, components)):
        body = convert_body(json_body, EnvironmentCreate)

    def create(connection: Connection) -> EnvironmentBody:
        component_ids = _resolve_components(connection, components)
        environment_id = _get_next_environment_id(connection) if body.id is None else int(body.id)
        if _fetch_environments(connection, environment_id):
            raise DataConflictError(f"environment {environment_id} already exists")
        connection.execute(insert(_ENVIRONMENTS).values(id=environment_id))
        _link_components(connection, environment_id, component_ids)
        for position, name in enumerate(body.hierarchy_levels):
            connection.execute(insert(_LEVELS).values(environment_id=environment_id, name=name, position=position))
        return get_environment(connection, environment_id)

    return json_response(change_structure(request, create), 201)


def show_environment(request: ConfigDBRequest, environment_id: int) -> ApiResponse:
    """Return one environment."""
    return json_response(request.query(lambda connection: get_environment(connection, environment_id)))


def update_environment(request: ConfigDBRequest, environment_id: int) -> ApiResponse:
    """Replace an environment's components, its levels, or both.

    If a component is removed, its documents are hidden but kept, and they reappear if the component is added again.
    Removing a level deletes its documents. Levels may be reordered.
    """
    with request.prefer_not_found(lambda connection: get_environment(connection, environment_id)):
        body = convert_body(request.read_json(), EnvironmentUpdate)

    def apply_changes(connection: Connection) -> None:
        environment = get_environment(connection, environment_id)
        if body.components is not None:
            component_ids = _resolve_components(connection, body.components)
            connection.execute(delete(_LINKS).where(_LINKS.c.environment_id == environment_id))
            _link_components(connection, environment_id, component_ids)
        if body.hierarchy_levels is not None:
            _replace_levels(connection, environment, body.hierarchy_levels)

    change_structure(request, apply_changes, environment_id)
    if body.hierarchy_levels is not None:
        delete_unused_blocks(request.database)
    return no_content_response()


def delete_environment(request: ConfigDBRequest, environment_id: int) -> ApiResponse:
    """Delete an environment with its levels and documents."""
    return delete_object(request, _ENVIRONMENTS, environment_id, "environment")


def list_levels(request: ConfigDBRequest, environment_id: int) -> ApiResponse:
    """List an environment's hierarchy levels in merge order."""
    return json_response(request.query(lambda connection: _fetch_levels(connection, environment_id)))


def show_level(request: ConfigDBRequest, environment_id: int, level: int | str) -> ApiResponse:
    """Return one hierarchy level, by ID or name."""
    return json_response(request.query(lambda connection: _get_level(connection, environment_id, level)))


def update_level(request: ConfigDBRequest, environment_id: int, level: int | str) -> ApiResponse:
    """Rename a hierarchy level, keeping its documents."""
    with request.prefer_not_found(lambda connection: _get_level(connection, environment_id, level)):
        new_name = convert_body(request.read_json(), LevelUpdate).name

    def rename(connection: Connection) -> None:
        old_level = _get_level(connection, environment_id, level)
        if new_name is UNSET or new_name == old_level.name:
            return
        if new_name in get_environment(connection, environment_id).hierarchy_levels:
            raise DataConflictError(
                f"environment {environment_id} already has a hierarchy level {quote_name(new_name)}"
            )
        connection.execute(update(_LEVELS).where(_LEVELS.c.id == old_level.id).values(name=new_name))
        is_at_level = (_DOCUMENTS.c.environment_id == environment_id) & (_DOCUMENTS.c.level == old_level.name)
        connection.execute(update(_DOCUMENTS).where(is_at_level).values(level=new_name))

    change_structure(request, rename, environment_id)
    return no_content_response()


def get_environment(connection: Connection, environment_id: int) -> EnvironmentBody:
    """Return an environment, or raise ``MissingObjectError``."""
    environments = _fetch_environments(connection, environment_id) if is_valid_id(environment_id) else []
    if not environments:
        raise build_not_found_error("environment", environment_id)
    return environments[0]


@cache_statement
def _build_environment_queries(environment_id: int | None) -> tuple[Executable, Executable, Executable]:
    id_query = select(_ENVIRONMENTS.c.id).order_by(_ENVIRONMENTS.c.id)
    link_query = select(_LINKS.c.environment_id, _LINKS.c.component_id).order_by(_LINKS.c.component_id)
    level_query = select(_LEVELS.c.environment_id, _LEVELS.c.name).order_by(_LEVELS.c.position)
    if environment_id is not None:
        id_query = id_query.where(_ENVIRONMENTS.c.id == environment_id)
        link_query = link_query.where(_LINKS.c.environment_id == environment_id)
        level_query = level_query.where(_LEVELS.c.environment_id == environment_id)
    return id_query, link_query, level_query


def _fetch_environments(connection: Connection, environment_id: int | None = None) -> list[EnvironmentBody]:
    id_query, link_query, level_query = _build_environment_queries(environment_id)
    environment_ids = connection.scalars(id_query).all()
    component_ids = group_pairs((link.environment_id, link.component_id) for link in connection.execute(link_query))
    level_names = group_pairs((level.environment_id, level.name) for level in connection.execute(level_query))
    return [EnvironmentBody(key, tuple(component_ids[key]), tuple(level_names[key])) for key in environment_ids]


def _get_next_environment_id(connection: Connection) -> int:
    highest_id: int | None = connection.scalar(select(func.max(_ENVIRONMENTS.c.id)))
    if highest_id == MAX_ID:
        raise DataConflictError(f"cannot allocate an environment ID above {highest_id}; set the field 'id'")
    return 1 if highest_id is None else highest_id + 1


def _replace_levels(connection: Connection, environment: EnvironmentBody, level_names: list[str]) -> None:
    """Set an environment's levels and their order. The documents of removed levels are deleted."""
    removed_names = set(environment.hierarchy_levels) - set(level_names)
    in_environment = _LEVELS.c.environment_id == environment.id
    connection.execute(delete(_LEVELS).where(in_environment, _LEVELS.c.name.in_(removed_names)))
    connection.execute(
        delete(_DOCUMENTS).where(_DOCUMENTS.c.environment_id == environment.id, _DOCUMENTS.c.level.in_(removed_names))
    )
    for position, name in enumerate(level_names):
        if name in environment.hierarchy_levels:
            connection.execute(update(_LEVELS).where(in_environment, _LEVELS.c.name == name).values(position=position))
        else:
            connection.execute(insert(_LEVELS).values(environment_id=environment.id, name=name, position=position))


def _fetch_levels(connection: Connection, environment_id: int) -> list[LevelResponse]:
    get_environment(connection, environment_id)  # raises if the environment does not exist
    rows = connection.execute(_SELECT_LEVELS, {"environment": environment_id}).all()
    level_values = sorted(connection.execute(_SELECT_LEVEL_VALUES, {"environment": environment_id}))
    return [
        LevelResponse(
            id=row.id,
            name=row.name,
            environment_id=environment_id,
            parent=rows[index - 1].name if index else None,
            values=[value for level, value in level_values if level == row.name],
        )
        for index, row in enumerate(rows)
    ]


def _get_level(connection: Connection, environment_id: int, id_or_name: int | str) -> LevelResponse:
    for level in _fetch_levels(connection, environment_id):
        if id_or_name in (level.id, level.name):
            return level
    raise MissingObjectError(f"hierarchy level {quote_name(id_or_name)} not found in environment {environment_id}")


def _link_components(connection: Connection, environment_id: int, component_ids: list[int]) -> None:
    for component_id in component_ids:
        connection.execute(insert(_LINKS).values(environment_id=environment_id, component_id=component_id))


def _resolve_components(connection: Connection, components: list[int | str]) -> list[int]:
    """Return the IDs of components that are given by ID or by name."""
    component_ids: list[int] = []
    for component in components:
        column = _COMPONENTS.c.id if isinstance(component, int) else _COMPONENTS.c.name
        component_id = connection.scalar(select(_COMPONENTS.c.id).where(column == component))
        if component_id is None:
            raise build_not_found_error("component", component)
        if component_id in component_ids:
            raise DataConflictError(f"component {quote_name(component)} is listed twice")
        component_ids.append(component_id)
    return component_ids

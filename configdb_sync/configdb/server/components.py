"""Handlers for components and resource definitions.

A resource definition is a data source, and a component is a group of definitions. Documents refer to their definition
by ID.
"""

from typing import Any

from msgspec import UNSET
from sqlalchemy import Connection, Executable, Row, delete, insert, select, update
from sqlalchemy.exc import IntegrityError

from configdb_sync.basics.common.jsonvalues import Json, loads
from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.api_types import (
    ComponentCreate,
    ComponentResponse,
    ComponentUpdate,
    DefinitionCreate,
    DefinitionResponse,
    DefinitionUpdate,
    NestedDefinitionCreate,
)
from configdb_sync.configdb.server.block_store import delete_unused_blocks
from configdb_sync.configdb.server.contents import serialize_value
from configdb_sync.configdb.server.document_paths import UNUSED_ID, is_valid_id, parse_id_or_name
from configdb_sync.configdb.server.errors import DataConflictError, build_not_found_error, quote_name
from configdb_sync.configdb.server.key_operations import KEY_OPERATIONS, KeyPaths, serialize_within_limits
from configdb_sync.configdb.server.messages import (
    ConfigDBRequest,
    conditional_json_response,
    convert_body,
    no_content_response,
)
from configdb_sync.configdb.server.structure import change_structure, delete_object
from configdb_sync.infrastructure.store.database import cache_statement
from configdb_sync.infrastructure.web.errors import http_error
from configdb_sync.infrastructure.web.responses import ApiResponse, json_response

_COMPONENTS = schema.components
_DEFINITIONS = schema.resource_definitions
_LINKS = schema.environment_components
_SELECT_DEFINITIONS = select(_DEFINITIONS).order_by(_DEFINITIONS.c.id)


def list_components(request: ConfigDBRequest) -> ApiResponse:
    """List the components with their resource definitions, ordered by ID.

    If the caller is restricted to certain environments, only the components of those environments are listed.
    """

    def fetch_visible_components(connection: Connection) -> list[ComponentResponse]:
        components = _fetch_components(connection)
        if request.visible_environments is None:
            return components
        query = select(_LINKS.c.component_id).where(_LINKS.c.environment_id.in_(request.visible_environments))
        visible_ids = set(connection.scalars(query))
        return [component for component in components if component.id in visible_ids]

    return conditional_json_response(request.query(fetch_visible_components), request.read_preconditions())


def create_component(request: ConfigDBRequest) -> ApiResponse:
    """Create a component and its definitions."""
    body = convert_body(request.read_json(), ComponentCreate)
    name = str(body.name)
    definition_rows = [_build_definition_row(definition) for definition in body.resource_definitions]

    def create(connection: Connection) -> ComponentResponse:
        component_id = connection.execute(
            insert(_COMPONENTS).values(name=name).returning(_COMPONENTS.c.id)
        ).scalar_one()
        for row in definition_rows:
            connection.execute(insert(_DEFINITIONS).values(component_id=component_id, **row))
        return _get_component(connection, component_id)

    try:
        return json_response(change_structure(request, create), 201)
    except IntegrityError:
        raise DataConflictError(f"component {quote_name(name)} already exists") from None


def show_component(request: ConfigDBRequest, component_id: int) -> ApiResponse:
    """Return one component with its definitions."""
    return json_response(request.query(lambda connection: _get_component(connection, component_id)))


def update_component(request: ConfigDBRequest, component_id: int) -> ApiResponse:
    """Rename a component or replace its resource definitions.

    If the request lists a definition that belongs to another component, the definition is moved to this component with
    its documents. Definitions that are missing from the new list are deleted with their documents.
    """
    with request.prefer_not_found(lambda connection: _get_component(connection, component_id)):
        body = convert_body(request.read_json(), ComponentUpdate)

    def apply_changes(connection: Connection) -> None:
        _get_component(connection, component_id)
        if body.name is not UNSET:
            connection.execute(update(_COMPONENTS).where(_COMPONENTS.c.id == component_id).values(name=str(body.name)))
        if body.resource_definitions is not None:
            _replace_definitions(connection, component_id, [definition.id for definition in body.resource_definitions])

    try:
        change_structure(request, apply_changes)
    except IntegrityError:
        raise DataConflictError(
            "another component has this name, or two of the resource definitions have the same name"
        ) from None
    if body.resource_definitions is not None:
        delete_unused_blocks(request.database)
    return no_content_response()


def delete_component(request: ConfigDBRequest, component_id: int) -> ApiResponse:
    """Delete a component with its definitions and their documents in all environments."""
    return delete_object(request, _COMPONENTS, component_id, "component")


def delete_empty_component(request: ConfigDBRequest, component_id: int) -> ApiResponse:
    """Delete a component, or raise ``DataConflictError`` if it still has resource definitions.

    Unlike ``delete_component``, this handler cannot delete a definition that another client has just added.
    """

    def delete_if_empty(connection: Connection) -> None:
        if _get_component(connection, component_id).resource_definitions:
            raise DataConflictError(f"component {component_id} still has resource definitions")
        connection.execute(delete(_COMPONENTS).where(_COMPONENTS.c.id == component_id))

    change_structure(request, delete_if_empty)
    return no_content_response()


def _replace_definitions(connection: Connection, component_id: int, definition_ids: list[int]) -> None:
    """Move the listed definitions into a component, and delete the component's other definitions."""
    is_listed = _DEFINITIONS.c.id.in_(definition_ids)
    existing_ids = set(connection.scalars(select(_DEFINITIONS.c.id).where(is_listed)))
    for definition_id in definition_ids:
        if definition_id not in existing_ids:
            raise build_not_found_error("resource definition", definition_id)
    connection.execute(delete(_DEFINITIONS).where(_DEFINITIONS.c.component_id == component_id, ~is_listed))
    connection.execute(update(_DEFINITIONS).where(is_listed).values(component_id=component_id))


@cache_statement
def _build_component_queries(component_id: int | None) -> tuple[Executable, Executable]:
    component_query = select(_COMPONENTS).order_by(_COMPONENTS.c.id)
    definition_query = _SELECT_DEFINITIONS.where(_DEFINITIONS.c.component_id.is_not(None))
    if component_id is not None:
        component_query = component_query.where(_COMPONENTS.c.id == component_id)
        definition_query = definition_query.where(_DEFINITIONS.c.component_id == component_id)
    return component_query, definition_query


def _fetch_components(connection: Connection, component_id: int | None = None) -> list[ComponentResponse]:
    """Return all components, or only the one with ``component_id``, with their definitions."""
    component_query, definition_query = _build_component_queries(component_id)
    components_by_id = {row.id: ComponentResponse(row.id, row.name, []) for row in connection.execute(component_query)}
    for row in connection.execute(definition_query):
        if row.component_id in components_by_id:
            components_by_id[row.component_id].resource_definitions.append(_build_definition_response(row))
    return list(components_by_id.values())


def _get_component(connection: Connection, component_id: int) -> ComponentResponse:
    components = _fetch_components(connection, component_id) if is_valid_id(component_id) else []
    if not components:
        raise build_not_found_error("component", component_id)
    return components[0]


def list_definitions(request: ConfigDBRequest) -> ApiResponse:
    """List the resource definitions, ordered by ID.

    ``?component_id=N`` limits the list to one component. An empty ``component_id`` selects the definitions that do not
    belong to any component.
    """
    query = _SELECT_DEFINITIONS
    component_filter = request.args.get("component_id")
    if component_filter:
        query = query.where(_DEFINITIONS.c.component_id == _parse_component_id(component_filter))
    elif component_filter is not None:
        query = query.where(_DEFINITIONS.c.component_id.is_(None))
    rows = request.query(lambda connection: connection.execute(query).all())
    return json_response([_build_definition_response(row) for row in rows])


def create_definition(request: ConfigDBRequest) -> ApiResponse:
    """Create a resource definition."""
    body = convert_body(request.read_json(), DefinitionCreate)
    statement = insert(_DEFINITIONS).values(component_id=body.component_id, **_build_definition_row(body))

    def create(connection: Connection) -> DefinitionResponse:
        return _build_definition_response(connection.execute(statement.returning(_DEFINITIONS)).one())

    try:
        return json_response(change_structure(request, create), 201)
    except IntegrityError:
        raise _build_definition_conflict_error(body.component_id, str(body.name)) from None


def show_definition(request: ConfigDBRequest, definition_id: int) -> ApiResponse:
    """Return one resource definition."""
    return json_response(request.query(lambda connection: _get_definition(connection, definition_id)))


def update_definition(request: ConfigDBRequest, definition_id: int) -> ApiResponse:
    """Change a definition's name, content or component. Its documents are not affected."""
    column_values: dict[str, Any] = {}
    with request.prefer_not_found(lambda connection: _get_definition(connection, definition_id)):
        body = convert_body(request.read_json(), DefinitionUpdate)
        if body.name is not UNSET:
            column_values["name"] = str(body.name)
        if body.content is not UNSET:
            column_values["content"] = serialize_value(body.content)
        if body.component_id is not UNSET:
            column_values["component_id"] = body.component_id

    def apply_changes(connection: Connection) -> None:
        _get_definition(connection, definition_id)
        if column_values:
            connection.execute(update(_DEFINITIONS).where(_DEFINITIONS.c.id == definition_id).values(**column_values))

    try:
        change_structure(request, apply_changes)
    except IntegrityError:
        raise _build_definition_conflict_error(column_values.get("component_id"), column_values.get("name")) from None
    return no_content_response()


def delete_definition(request: ConfigDBRequest, definition_id: int) -> ApiResponse:
    """Delete a definition with its documents in all environments."""
    return delete_object(request, _DEFINITIONS, definition_id, "resource definition")


def run_key_operation(request: ConfigDBRequest, definition_id: int, operation: str) -> ApiResponse:
    """Get, set or delete keys in the content of a definition."""
    with request.prefer_not_found(lambda connection: _get_definition(connection, definition_id)):
        key_paths = convert_body(request.read_json(), KeyPaths)

    def run_operation(connection: Connection) -> Json:
        return KEY_OPERATIONS[operation](_get_definition(connection, definition_id).content, key_paths)

    def update_content(connection: Connection) -> None:
        content = serialize_within_limits(run_operation(connection), request.limits.max_body_bytes)
        connection.execute(update(_DEFINITIONS).where(_DEFINITIONS.c.id == definition_id).values(content=content))

    if operation == "get":
        return json_response(request.query(run_operation))
    change_structure(request, update_content)
    return no_content_response()


def _build_definition_response(row: Row[Any]) -> DefinitionResponse:
    return DefinitionResponse(row.id, row.name, row.component_id, loads(row.content))


def _get_definition(connection: Connection, definition_id: int) -> DefinitionResponse:
    query = _SELECT_DEFINITIONS.where(_DEFINITIONS.c.id == definition_id)
    row = connection.execute(query).first() if is_valid_id(definition_id) else None
    if row is None:
        raise build_not_found_error("resource definition", definition_id)
    return _build_definition_response(row)


def _build_definition_row(definition: NestedDefinitionCreate) -> dict[str, str]:
    return {"name": str(definition.name), "content": serialize_value(definition.content)}


def _parse_component_id(text: str) -> int:
    """Parse the ``component_id`` parameter. An out-of-range ID becomes ``UNUSED_ID``, which matches no row."""
    component_id = parse_id_or_name(text)
    if isinstance(component_id, str):
        raise http_error(400, f"the parameter 'component_id' must be a number, not {quote_name(text)}")
    return component_id if is_valid_id(component_id) else UNUSED_ID


def _build_definition_conflict_error(component_id: int | None, name: str | None) -> DataConflictError:
    component = "the component" if component_id is None else f"component {component_id}"
    name_text = "the same name" if name is None else f"the name {quote_name(name)}"
    return DataConflictError(f"{component} does not exist, or already has a resource definition with {name_text}")

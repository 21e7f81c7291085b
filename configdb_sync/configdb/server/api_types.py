"""The request and response bodies of the ConfigDB API. Field names and their order are part of the API."""

from collections.abc import Iterable
from typing import Annotated

from msgspec import UNSET, Meta, Struct, UnsetType

from configdb_sync.basics.common.jsonvalues import Json, is_valid_unicode
from configdb_sync.basics.common.names import MAX_NAME_LENGTH
from configdb_sync.configdb.server.document_paths import MAX_ID
from configdb_sync.configdb.server.errors import DataConflictError, InvalidDataError, quote_name

Id = Annotated[int, Meta(ge=0, le=MAX_ID)]
NumericString = Annotated[str, Meta(pattern=r"\A[0-9]{1,19}\Z")]


def check_name(name: str, object_type: str) -> None:
    """Raise ``InvalidDataError`` if an object name cannot be stored in both SQLite and PostgreSQL."""
    if not 1 <= len(name) <= MAX_NAME_LENGTH:
        raise InvalidDataError(f"a {object_type} name must have 1 to {MAX_NAME_LENGTH} characters, not {len(name)}")
    if "\0" in name or not is_valid_unicode(name):
        raise InvalidDataError(f"a {object_type} name must not contain NUL or an unpaired surrogate")


def _is_url_safe(name: str) -> bool:
    """Return whether a name has no line breaks and no path segments that clients would normalize."""
    return name.splitlines() == [name] and {"", ".", ".."}.isdisjoint(name.split("/"))


def _check_definition_name(name: str) -> None:
    check_name(name, "resource definition")
    if not _is_url_safe(name):
        raise InvalidDataError(f"the resource definition name {quote_name(name)} cannot be used in a URL")


def _check_level_names(names: list[str]) -> None:
    for name in names:
        check_name(name, "hierarchy level")
        if "/" in name or name == "resources" or not _is_url_safe(name):
            raise InvalidDataError(f"the hierarchy level name {quote_name(name)} cannot be used in a URL")
    _check_unique(names, "hierarchy level")


def _check_component_names(components: list[int | str]) -> None:
    for component in components:
        if isinstance(component, str):
            check_name(component, "component")


def _check_unique(names: Iterable[str], object_type: str) -> None:
    seen_names = set()
    for name in names:
        if name in seen_names:
            raise DataConflictError(f"{object_type} {quote_name(name)} is listed twice")
        seen_names.add(name)


# Request bodies. Like tuning-box, they ignore unknown fields and accept an integer as a component or definition name.


class NestedDefinitionCreate(Struct):
    """A resource definition that is created together with its component."""

    name: str | int
    content: Json = None

    def __post_init__(self) -> None:
        _check_definition_name(str(self.name))


class DefinitionCreate(NestedDefinitionCreate):
    """A new resource definition."""

    component_id: Id | None = None


class DefinitionUpdate(Struct):
    """Changes to a resource definition."""

    name: str | int | UnsetType = UNSET
    content: Json = UNSET
    component_id: Id | UnsetType | None = UNSET

    def __post_init__(self) -> None:
        if self.name is not UNSET:
            _check_definition_name(str(self.name))


class DefinitionId(Struct):
    """An existing resource definition."""

    id: Id


class ComponentCreate(Struct):
    """A new component."""

    name: str | int
    resource_definitions: list[NestedDefinitionCreate] = []

    def __post_init__(self) -> None:
        check_name(str(self.name), "component")
        _check_unique((str(definition.name) for definition in self.resource_definitions), "resource definition")


class ComponentUpdate(Struct):
    """Changes to a component."""

    name: str | int | UnsetType = UNSET
    resource_definitions: list[DefinitionId] | None = None

    def __post_init__(self) -> None:
        if self.name is not UNSET:
            check_name(str(self.name), "component")


class ComponentList(Struct):
    """The components of a new environment, by ID (integer) or name (string)."""

    components: list[Id | str]

    def __post_init__(self) -> None:
        _check_component_names(self.components)


class EnvironmentCreate(ComponentList):
    """A new environment, with its levels in merge order. If ``id`` is omitted, the next free ID is used."""

    hierarchy_levels: list[str]
    id: Id | NumericString | None = None

    def __post_init__(self) -> None:
        super().__post_init__()
        _check_level_names(self.hierarchy_levels)
        if self.id is not None and int(self.id) > MAX_ID:
            raise InvalidDataError(f"an environment ID must be at most {MAX_ID}, not {self.id}")


class EnvironmentUpdate(Struct):
    """Changes to an environment."""

    components: list[Id | str] | None = None
    hierarchy_levels: list[str] | None = None

    def __post_init__(self) -> None:
        _check_component_names(self.components or [])
        _check_level_names(self.hierarchy_levels or [])


class LevelUpdate(Struct):
    """Changes to a hierarchy level."""

    name: str | UnsetType = UNSET

    def __post_init__(self) -> None:
        if self.name is not UNSET:
            _check_level_names([self.name])


# Response bodies.


class DefinitionResponse(Struct):
    """A resource definition, which is ConfigDB's term for a data source."""

    id: int
    name: str
    component_id: int | None
    content: Json


class ComponentResponse(Struct):
    """A named group of resource definitions."""

    id: int
    name: str
    resource_definitions: list[DefinitionResponse]


class LevelResponse(Struct):
    """A hierarchy level, such as ``nodes``, and its values, such as node IDs. Values without documents are omitted."""

    id: int
    name: str
    environment_id: int
    parent: str | None
    values: list[str]


class ErrorResponse(Struct):
    """The body of an error response.

    tuning-box returns the error text in either ``msg`` or ``message``, depending on how it is run, so this server sends
    both fields.
    """

    msg: str
    message: str
    status: int

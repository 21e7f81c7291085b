"""The objects of the ConfigDB API (``docs/reference/configdb-api.md``).

The msgspec types also describe the server's responses. Unknown fields are ignored.
"""

from dataclasses import dataclass, field
from operator import attrgetter
from typing import Annotated, NamedTuple

import msgspec

from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    Json,
    JsonOrAbsent,
    describe_type,
    find_changed_paths,
    is_json_equal,
)
from configdb_sync.basics.common.names import LevelPath, format_extra_component_name, format_level_path
from configdb_sync.basics.hiera.keys import KeyPath

VALUES = "values"
OVERRIDES = "overrides"
UNREADABLE_BLOCK = "(NaN, infinity or too many levels)"
"""Stands for a block in tuning-box that is not valid JSON."""


class Definition(msgspec.Struct, frozen=True):
    """A resource definition, which is ConfigDB's term for a data source."""

    id: int
    name: str
    component_id: int | None = None


class Component(msgspec.Struct, frozen=True):
    """A named group of data source definitions, sorted by ID."""

    id: int
    name: str
    definitions: tuple[Definition, ...] = msgspec.field(name="resource_definitions")

    def __post_init__(self) -> None:
        msgspec.structs.force_setattr(self, "definitions", tuple(sorted(self.definitions, key=attrgetter("id"))))


@dataclass(frozen=True)
class StoredEnvironment:
    """An environment in ConfigDB.

    Attributes:
        components: The IDs of the environment's components.
        levels: The names of the hierarchy levels, outermost first.
        is_new: Whether this client has just created the environment, in which case it has no documents yet.
    """

    id: int
    components: tuple[int, ...]
    levels: tuple[str, ...]
    is_new: bool = field(default=False, compare=False)

    def has_component(self, component: Component) -> bool:
        """Return whether a component's data sources belong to this environment."""
        return component.id in self.components or self.has_extra_component(component)

    def has_extra_component(self, component: Component) -> bool:
        """Return whether a component was created for this environment as a workaround for tuning-box 0.1.0.

        That server cannot add a data source to an existing environment or component. However, it lets an environment
        store documents for the data sources of any component. configdb-sync therefore creates an *extra component* for
        each new data source. This method recognizes an extra component by its name, which contains the environment ID.
        """
        if len(component.definitions) != 1:
            return False
        return component.name == format_extra_component_name(component.definitions[0].name, self.id)


class EnvironmentBody(msgspec.Struct, frozen=True):
    """An environment as it appears in requests and responses."""

    id: int
    components: tuple[int, ...]
    hierarchy_levels: tuple[str, ...]

    def to_environment(self, *, is_new: bool = False) -> StoredEnvironment:
        """Return the environment that this body describes."""
        return StoredEnvironment(self.id, self.components, self.hierarchy_levels, is_new)


class HierarchyLevel(msgspec.Struct, frozen=True):
    """A hierarchy level and its values in one environment, such as ``nodes`` and the node IDs."""

    values: tuple[str, ...]


class TaggedDocument(NamedTuple):
    """A document as it was read, and its ETag if the server sent one."""

    document: dict[str, Json]
    etag: str | None


class Etags(msgspec.Struct, frozen=True):
    """The digests (``jsonvalues.hash_document``) of one data source's documents at one level."""

    values: str
    overrides: str
    effective: str


BatchIndex = list[tuple[tuple[str, str], int, str, str, list[int]]]
"""The first line of a batch of documents.

It has each document's level, definition ID, kind and digest, and the positions of its top-level keys among the
remaining lines. The root level is ``("", "")``.
"""

type DocumentBatch = dict[tuple[LevelPath, int, str], TaggedDocument]
"""Documents by innermost level, definition ID and kind."""

EtagsByDefinition = dict[Annotated[int, msgspec.Meta(ge=0)], Etags]

LookupResult = dict[str, tuple[Json, str]]
"""For each top-level key, its effective value and the path of the level that supplies it."""


@dataclass(frozen=True)
class ChangeAuthor:
    """Who makes a change and why. Sent to the server with every write request.

    ``run`` has the format ``req-<uuid4>``. ``author`` and ``comment`` may contain any Unicode characters.
    """

    run: str | None = None
    author: str | None = None
    comment: str | None = None


class DocumentVersion(msgspec.Struct, frozen=True):
    """One version of a document. ``time`` is ISO 8601 in UTC, and ``digest`` is computed as in ``Etags``."""

    number: int = msgspec.field(name="version")
    time: str
    digest: str
    author: str | None = None
    run: str | None = None
    comment: str | None = None


class DefinitionReference(msgspec.Struct, frozen=True):
    """A resource definition that another object refers to."""

    id: int
    name: str


class Revision(msgspec.Struct, frozen=True):
    """The number of writes to an environment's documents, and the ID of the last one. See ``get_revision``."""

    writes: int = 0
    last_write: int = 0
    own_writes: int = 0


class RevisionResponse(msgspec.Struct, frozen=True):
    """The write counters of an environment, which let a client detect changes with a single request.

    Attributes:
        writes: The total number of writes to the environment's documents.
        last_write: The ID of the most recent write.
        own_writes: The number of writes that one sync run made after a given write. The ``run`` query parameter
            identifies the run, and ``since`` identifies the write.
        definitions: The revision of each resource definition that has been written to, keyed by definition ID.
        values: The revision of all values, which a write to the overrides does not change.
    """

    writes: int
    last_write: int
    own_writes: int
    definitions: dict[int, str]
    values: str | None = None


class OverrideSummary(msgspec.Struct, frozen=True):
    """The latest change to the overrides of one data source at one level path (``/`` or ``/nodes/46/``)."""

    resource_definition: DefinitionReference
    level: str | None
    level_value: str | None
    level_path: str = msgspec.field(name="place")
    version: int
    digest: str
    author: str | None = None
    run: str | None = None
    comment: str | None = None
    time: str | None = None

    @property
    def data_source(self) -> str:
        """The name of the data source."""
        return self.resource_definition.name


@dataclass(frozen=True)
class DocumentAddress:
    """The location of a document in ConfigDB: an environment, a level path and a data source."""

    env: int
    levels: LevelPath
    data_source: str
    definition: int

    @property
    def level_text(self) -> str:
        """The level path for display, such as ``/`` or ``/nodes/46/``."""
        return format_level_path(self.levels)


@dataclass(frozen=True)
class DocumentEdit:
    """A document before and after a change. The two are equal if there was nothing to change.

    ``kind`` is ``VALUES`` or ``OVERRIDES``.
    """

    address: DocumentAddress
    kind: str
    before: dict[str, Json] = field(repr=False)
    after: dict[str, Json] = field(repr=False)

    @property
    def changed_keys(self) -> list[KeyPath]:
        """The full paths of the changed keys, such as ``rabbit.user`` rather than just ``rabbit``."""
        return list(find_changed_paths(self.before, self.after))

    @property
    def changed_blocks(self) -> dict[str, JsonOrAbsent]:
        """The new value of each top-level key that changes."""
        blocks = {key: self.after.get(key, ABSENT) for key in {**self.before, **self.after}}
        return {key: block for key, block in blocks.items() if not is_json_equal(block, self.before.get(key, ABSENT))}


def parse_document(body: Json) -> dict[str, Json]:
    """Validate a response body and return it as a document.

    Raises ``ValueError`` if the body is not a JSON object, or if it looks like a ConfigDB or Keystone error that was
    sent with a success status. The error message never includes the document's content.
    """
    if not isinstance(body, dict):
        raise ValueError(f"expected a JSON object, got {describe_type(body)}")
    status = body.get("status")
    if body.keys() <= {"message", "status", "msg"} and isinstance(status, int) and status >= 400:
        raise ValueError(f"the response body reports error status {status}")
    error = body.get("error")
    if (
        body.keys() == {"error"}
        and isinstance(error, dict)
        and isinstance(error.get("code"), int)
        and "message" in error
    ):
        raise ValueError(f"the response body reports error code {error['code']}")
    return body

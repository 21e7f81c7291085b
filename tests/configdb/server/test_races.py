"""Races between structural changes and writers, with two servers on one database.

Each kind of structural change runs against every kind of writer. An acknowledged write must survive unless its level,
definition or environment was deleted afterwards. No request may fail with a 5xx, or with a 4xx that the structural
change does not explain.
"""

import re
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, ClassVar, NamedTuple

import pytest
from werkzeug.test import TestResponse

from configdb_sync.configdb.server import locks, schema
from configdb_sync.infrastructure.store.database import Database
from tests.configdb.server.helpers import run_in_threads
from tests.support.configdb_server import Api

LEVELS = ["cluster", "nodes"]
DEFINITIONS = [{"name": "globals"}, {"name": "astute"}]
FEW_ROUNDS, MANY_ROUNDS = 4, 1500


class StructuralChange:
    """A change to levels, components or definitions that is undone afterward.

    ``deletion_count`` counts how many times the change has deleted documents.
    """

    allowed_statuses: ClassVar[frozenset[int]] = frozenset()  # the error statuses that writers may get

    def __init__(self, api: Api) -> None:
        self.api = api
        self.deletion_count = 0

    def list_level_names(self) -> tuple[str, ...]:
        """Return the names that the node level may have during the change."""
        return ("nodes",)

    def run_cycle(self) -> None:
        """Apply the change and undo it."""
        raise NotImplementedError

    def get_component_id(self, name: str) -> int:
        return int(
            next(
                component["id"] for component in self.api.request_ok("GET", "/components") if component["name"] == name
            )
        )

    def get_definition_id(self, name: str) -> int:
        definitions = self.api.request_ok("GET", "/resource_definitions")
        return int(next(definition["id"] for definition in definitions if definition["name"] == name))


class LevelRenamed(StructuralChange):
    allowed_statuses = frozenset({404})

    def list_level_names(self) -> tuple[str, ...]:
        return ("nodes", "racks")

    def run_cycle(self) -> None:
        self.api.request_ok("PATCH", "/environments/5/hierarchy_levels/nodes", {"name": "racks"})
        self.api.request_ok("PATCH", "/environments/5/hierarchy_levels/racks", {"name": "nodes"})


class LevelRemoved(StructuralChange):
    allowed_statuses = frozenset({404})

    def run_cycle(self) -> None:
        self.api.request_ok("PATCH", "/environments/5", {"hierarchy_levels": ["cluster"]})
        self.deletion_count += 1
        self.api.request_ok("PATCH", "/environments/5", {"hierarchy_levels": LEVELS})


class EnvironmentRecreated(StructuralChange):
    allowed_statuses = frozenset({404})

    def run_cycle(self) -> None:
        self.api.request_ok("DELETE", "/environments/5")
        self.deletion_count += 1
        body = {"id": 5, "components": ["fuel", "other"], "hierarchy_levels": LEVELS}
        self.api.request_ok("POST", "/environments", body)


class ComponentsRemoved(StructuralChange):
    allowed_statuses = frozenset({404})

    def run_cycle(self) -> None:
        self.api.request_ok("PATCH", "/environments/5", {"components": []})
        self.api.request_ok("PATCH", "/environments/5", {"components": ["other", "fuel"]})


class DefinitionsMoved(StructuralChange):
    def run_cycle(self) -> None:
        definition_ids = [self.get_definition_id(definition["name"]) for definition in DEFINITIONS]
        for name in ("other", "fuel"):
            for definition_id in definition_ids:
                self.api.request_ok(
                    "PATCH", f"/resource_definitions/{definition_id}", {"component_id": self.get_component_id(name)}
                )


class DefinitionsRenamed(StructuralChange):
    allowed_statuses = frozenset({404})

    def run_cycle(self) -> None:
        for definition in DEFINITIONS:
            path = f"/resource_definitions/{self.get_definition_id(definition['name'])}"
            self.api.request_ok("PATCH", path, {"name": "hidden"})
            self.api.request_ok("PATCH", path, definition)


class DefinitionsRecreated(StructuralChange):
    allowed_statuses = frozenset({404})

    def run_cycle(self) -> None:
        for definition in DEFINITIONS:
            self.api.request_ok("DELETE", f"/resource_definitions/{self.get_definition_id(definition['name'])}")
        self.deletion_count += 1
        for definition in DEFINITIONS:
            self.api.request_ok(
                "POST", "/resource_definitions", {**definition, "component_id": self.get_component_id("fuel")}
            )


class DefinitionsReplaced(StructuralChange):
    """Updating a component deletes the definitions that are not listed."""

    allowed_statuses = frozenset({404})

    def run_cycle(self) -> None:
        component_id = self.get_component_id("fuel")
        self.api.request_ok("PATCH", f"/components/{component_id}", {"resource_definitions": []})
        self.deletion_count += 1
        for definition in DEFINITIONS:
            self.api.request_ok("POST", "/resource_definitions", {**definition, "component_id": component_id})


class ComponentRecreated(StructuralChange):
    allowed_statuses = frozenset({404})

    def run_cycle(self) -> None:
        self.api.request_ok("DELETE", f"/components/{self.get_component_id('fuel')}")
        self.deletion_count += 1
        self.api.request_ok("POST", "/components", {"name": "fuel", "resource_definitions": DEFINITIONS})
        self.api.request_ok("PATCH", "/environments/5", {"components": ["fuel", "other"]})


STRUCTURAL_CHANGES = [
    LevelRenamed,
    LevelRemoved,
    EnvironmentRecreated,
    ComponentsRemoved,
    DefinitionsMoved,
    DefinitionsRenamed,
    DefinitionsRecreated,
    DefinitionsReplaced,
    ComponentRecreated,
]


class AcknowledgedWrite(NamedTuple):
    """The data of a successful write, and the structural change's ``deletion_count`` when the write was sent."""

    deletion_count: int
    data: Any


@dataclass
class Writer:
    """Repeatedly writes to its own document or object."""

    api: Api
    change: StructuralChange
    number: int
    last_write: AcknowledgedWrite | None = None
    errors: list[str] = field(default_factory=list)

    def is_success_or_record_error(self, response: TestResponse, *extra_statuses: int) -> bool:
        """Return whether a request succeeded, and record an error if its status is unexpected."""
        if response.status_code < 300:
            return True
        if response.status_code not in self.change.allowed_statuses.union(extra_statuses):
            self.errors.append(
                f"{response.request.method} {response.request.path}: {response.status_code} {response.text}"
            )
        return False

    def get_created_id(self, response: TestResponse) -> int:
        assert response.json is not None
        return int(response.json["id"])

    def write_once(self, iteration: int) -> None:
        """Send one write, and remember it in ``last_write`` if it succeeds."""
        raise NotImplementedError

    def assert_last_write_survived(self) -> None:
        """Assert that the last acknowledged write survived, unless the structural change deleted it."""
        raise NotImplementedError

    def is_last_write_lost(self, actual: Any, empty_value: Any) -> bool:
        """Return whether ``actual`` differs from the last write, although no deletion since then explains it."""
        if self.last_write is None:
            return bool(actual != empty_value)
        was_deleted = self.last_write.deletion_count < self.change.deletion_count and actual == empty_value
        return actual != self.last_write.data and not was_deleted


class DocumentWriter(Writer):
    kind = "values"

    def build_url(self, level: str) -> str:
        source = DEFINITIONS[self.number % 2]["name"]
        return f"/environments/5/cluster/c1/{level}/{type(self).__name__}{self.number}/resources/{source}/{self.kind}"

    def write_once(self, iteration: int) -> None:
        for level in self.change.list_level_names():
            deletion_count = self.change.deletion_count
            document = {"turn": iteration, "level": level}
            if self.is_success_or_record_error(self.api.put(self.build_url(level), document)):
                self.last_write = AcknowledgedWrite(deletion_count, document)
                self.record_error_if_read_is_stale(level)

    def record_error_if_read_is_stale(self, level: str) -> None:
        """Read the document, and record an error unless the response is the last write or a 404."""
        for query in ("", "?effective") if self.kind == "values" else ("",):
            response = self.api.get(self.build_url(level) + query)
            if self.is_success_or_record_error(response) and self.is_last_write_lost(response.json, {}):
                self.errors.append(f"wrote {self.last_write} but read {response.json}{query}")

    def assert_last_write_survived(self) -> None:
        document = self.api.request_ok("GET", self.build_url("nodes"))
        assert not self.is_last_write_lost(document, {}), (self, document)


class OverridesWriter(DocumentWriter):
    kind = "overrides"


class KeyWriter(DocumentWriter):
    """Sets and deletes individual keys of one document."""

    def write_once(self, iteration: int) -> None:
        for level in self.change.list_level_names():
            deletion_count, path = self.change.deletion_count, self.build_url(level)
            if self.last_write is None or self.last_write.deletion_count < deletion_count:
                # The structural change may have deleted the document, so start again from a known one.
                if self.is_success_or_record_error(self.api.put(path, {})):
                    self.last_write = AcknowledgedWrite(deletion_count, {})
                continue
            document = dict(self.last_write.data)
            key = f"k{iteration % 5}"
            if key in document:
                # If the document was deleted in the meantime, either it or the key is missing.
                extra_statuses = (
                    (404, 409) if self.change.deletion_count > deletion_count or self.change.allowed_statuses else ()
                )
                succeeded = self.is_success_or_record_error(
                    self.api.put(f"{path}/keys/delete", [[key]]), *extra_statuses
                )
                document.pop(key)
            else:
                succeeded = self.is_success_or_record_error(self.api.put(f"{path}/keys/set", [[key, iteration]]))
                if self.change.deletion_count > deletion_count:
                    # Either the key was set in the emptied document, or it has been deleted with the others.
                    document = {}
                document[key] = iteration
            if succeeded:
                self.last_write = self.last_write._replace(data=document)


class ObjectWriter(Writer):
    """Keeps only its newest object. If they piled up, every cycle of the change would be slower than the last."""

    def replace_last_object(self, path: str) -> None:
        """Check and delete the previous object, and remember the one at ``path``."""
        if self.last_write is not None:
            self.assert_last_write_survived()
            self.is_success_or_record_error(self.api.delete(self.last_write.data))
        self.last_write = AcknowledgedWrite(self.change.deletion_count, path)


class DefinitionWriter(ObjectWriter):
    """Creates definitions, and writes to them."""

    def write_once(self, iteration: int) -> None:
        components = self.api.request_ok("GET", "/components")
        component_id = next((component["id"] for component in components if component["name"] == "other"), None)
        name = f"made-{self.number}-{iteration}"
        response = self.api.post("/resource_definitions", {"name": name, "component_id": component_id})
        if not self.is_success_or_record_error(response):
            return
        definition_id = self.get_created_id(response)
        self.is_success_or_record_error(
            self.api.put(f"/environments/5/resources/{definition_id}/values", {"turn": iteration})
        )
        self.replace_last_object(f"/resource_definitions/{definition_id}")

    def assert_last_write_survived(self) -> None:
        if self.last_write is not None:
            self.api.request_ok("GET", self.last_write.data)


class EnvironmentWriter(ObjectWriter):
    """Creates environments with a component that may be deleted concurrently."""

    def write_once(self, iteration: int) -> None:
        response = self.api.post("/environments", {"components": ["fuel"], "hierarchy_levels": ["nodes"]})
        if self.is_success_or_record_error(response):
            self.replace_last_object(f"/environments/{self.get_created_id(response)}")

    def assert_last_write_survived(self) -> None:
        if self.last_write is not None:
            assert self.api.request_ok("GET", self.last_write.data)["hierarchy_levels"] == ["nodes"]


WRITERS: list[type[Writer]] = [
    DocumentWriter,
    DocumentWriter,
    OverridesWriter,
    OverridesWriter,
    KeyWriter,
    KeyWriter,
    DefinitionWriter,
    EnvironmentWriter,
]


@pytest.fixture
def servers(make_server: Callable[..., Api]) -> list[Api]:
    """Two servers on one database with environment 5."""
    apis = [make_server(), make_server()]
    apis[0].request_ok("POST", "/components", {"name": "fuel", "resource_definitions": DEFINITIONS})
    apis[0].request_ok("POST", "/components", {"name": "other"})
    apis[0].request_ok("POST", "/environments", {"id": 5, "components": ["fuel", "other"], "hierarchy_levels": LEVELS})
    # Allocated IDs now start above 1000, so they cannot collide with the recreated environment 5.
    apis[0].request_ok("POST", "/environments", {"id": 1000, "components": [], "hierarchy_levels": []})
    return apis


def run_race(change: StructuralChange, writers: list[Writer], rounds: int) -> None:
    """Run the structural change ``rounds`` times while the writers are writing."""
    finished = threading.Event()
    barrier = threading.Barrier(len(writers) + 1)

    def repeat_change() -> None:
        try:
            barrier.wait(30)
            for _ in range(rounds):
                change.run_cycle()
        finally:
            finished.set()

    def write_until_finished(writer: Writer) -> None:
        barrier.wait(30)
        iteration = 0
        while not finished.is_set():
            iteration += 1
            writer.write_once(iteration)

    with ThreadPoolExecutor(len(writers) + 1) as pool:
        for future in [pool.submit(repeat_change), *(pool.submit(write_until_finished, writer) for writer in writers)]:
            future.result()


def assert_race_loses_no_write(
    change_class: type[StructuralChange], servers: list[Api], database_url: str, rounds: int
) -> None:
    change = change_class(servers[0])
    writers = [writer_class(servers[number % 2], change, number) for number, writer_class in enumerate(WRITERS)]
    run_race(change, writers, rounds)
    assert [text for writer in writers for text in writer.errors] == []
    for writer in writers:
        writer.assert_last_write_survived()
    # The change must still work afterwards, and must delete documents no matter who wrote them.
    previous_deletion_count = change.deletion_count
    change.run_cycle()
    if change.deletion_count > previous_deletion_count:
        for writer in writers:
            if isinstance(writer, DocumentWriter):
                assert servers[1].request_ok("GET", writer.build_url("nodes")) == {}
    assert count_orphaned_documents(database_url) == 0


def count_orphaned_documents(url: str) -> int:
    """Count the documents at levels that their environment does not have."""
    database = Database(url, description="the database")
    documents, levels = schema.documents.name, schema.hierarchy_levels.name
    query = (
        f"SELECT count(*) FROM {documents} d WHERE level <> '' AND NOT EXISTS "
        f"(SELECT 1 FROM {levels} l WHERE l.environment_id = d.environment_id AND l.name = d.level)"
    )
    try:
        return int(database.read(lambda connection: connection.exec_driver_sql(query).scalar_one()))
    finally:
        database.close()


@pytest.mark.slow
@pytest.mark.parametrize("change_class", STRUCTURAL_CHANGES)
def test_no_acknowledged_write_is_lost(
    change_class: type[StructuralChange], servers: list[Api], database_url: str
) -> None:
    assert_race_loses_no_write(change_class, servers, database_url, FEW_ROUNDS)


@pytest.mark.long
@pytest.mark.parametrize("change_class", STRUCTURAL_CHANGES)
def test_no_acknowledged_write_is_lost_in_many_rounds(
    change_class: type[StructuralChange], servers: list[Api], database_url: str
) -> None:
    assert_race_loses_no_write(change_class, servers, database_url, MANY_ROUNDS)


def test_all_writes_use_the_locks_module() -> None:
    """The only other write transaction is the sweep of unused blocks."""
    directory = Path(locks.__file__).parent
    writing_modules = {
        path.name for path in directory.glob("*.py") if re.search(r"\.(write|transaction)\(", path.read_text())
    }
    assert writing_modules == {"locks.py", "block_store.py"}


@pytest.mark.slow
def test_concurrently_allocated_environment_ids_are_unique(servers: list[Api]) -> None:
    body: dict[str, Any] = {"components": ["fuel"], "hierarchy_levels": ["nodes"]}
    ids = run_in_threads(lambda number: servers[number % 2].request_ok("POST", "/environments", body)["id"], 20)
    assert sorted(ids) == list(range(1001, 1021))


@pytest.mark.slow
def test_creating_an_environment_while_its_component_is_deleted_returns_201_or_404(servers: list[Api]) -> None:
    body: dict[str, Any] = {"components": ["brief"], "hierarchy_levels": ["nodes"]}
    for _ in range(2 * FEW_ROUNDS):
        component_id = servers[0].request_ok("POST", "/components", {"name": "brief"})["id"]

        def delete_or_create(index: int, path: str = f"/components/{component_id}") -> int:
            if index == 0:
                return servers[0].delete(path).status_code
            return servers[index % 2].post("/environments", body).status_code

        delete_status, *create_statuses = run_in_threads(delete_or_create, 6)
        assert delete_status == 204
        assert set(create_statuses) <= {201, 404}

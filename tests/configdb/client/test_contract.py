"""Run the same calls against the embedded server and tuning-box 0.1.0, on SQLite and PostgreSQL.

Set ``CONFIGDB_SYNC_CONTRACT_URL`` to test another server as well, such as tuning-box master. The servers differ in
their ``Capabilities``, and in two more ways:

- A wrong level name returns 404, but 400 with a reason on tuning-box 0.1.0.
- The embedded server rejects the character NUL in a document.
"""

import itertools
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from configdb_sync.basics.common.jsonvalues import hash_document
from configdb_sync.configdb.client.capabilities import EMBEDDED, TUNING_BOX_0_1
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import Component, StoredEnvironment
from configdb_sync.errors import (
    ConflictError,
    DocumentError,
    NotFoundError,
    PreconditionError,
    RequestRejectedError,
    SettingsError,
    UnsupportedError,
)
from configdb_sync.infrastructure.http.session import NO_RETRIES
from tests.configdb.client.support import NODE

_UNIQUE_IDS = itertools.count(100)


@pytest.fixture
def sample_environment(client: ConfigDBClient) -> tuple[int, dict[str, int]]:
    """The ID of a new environment with the level ``nodes``, and its definition IDs by data source."""
    env_id = next(_UNIQUE_IDS)
    component = client.create_component(f"component-{env_id}", [f"globals-{env_id}", f"override/plugins-{env_id}"])
    environment = client.create_environment(env_id, [component.id], ["nodes"])
    definitions = client.get_definitions(environment)
    return env_id, {name.rpartition("-")[0]: definition.id for name, definition in definitions.items()}


def test_capabilities_are_detected(client: ConfigDBClient, request: pytest.FixtureRequest) -> None:
    server = request.node.callspec.id.partition("-")[0]
    expected = {"legacy": TUNING_BOX_0_1, "embedded": EMBEDDED, "external": client.get_capabilities()}[server]
    assert client.get_capabilities() == client.probe_capabilities() == expected


def test_creating_a_component_is_idempotent(client: ConfigDBClient) -> None:
    """The second call returns the existing component."""
    env_id = next(_UNIQUE_IDS)
    component = client.create_component(f"c-{env_id}", ["a", "b/c"])
    assert [definition.name for definition in component.definitions] == ["a", "b/c"]
    assert {definition.component_id for definition in component.definitions} == {component.id}
    assert client.create_component(f"c-{env_id}", ["a", "b/c"]) == component
    assert component in client.list_components()


def test_clients_that_create_an_environment_concurrently_all_get_the_same_one(client: ConfigDBClient) -> None:
    """Clients that lose the race read the winner's environment."""
    env_id = next(_UNIQUE_IDS)
    component = client.create_component(f"c-{env_id}", ["a"])
    with ThreadPoolExecutor(6) as pool:
        environments = set(pool.map(lambda _: client.create_environment(env_id, [component.id], ["nodes"]), range(6)))
    assert environments == {StoredEnvironment(env_id, (component.id,), ("nodes",))}


def test_existing_environment_with_other_levels_is_a_conflict(client: ConfigDBClient) -> None:
    """An existing environment is only reused if it matches the request."""
    env_id = next(_UNIQUE_IDS)
    component = client.create_component(f"c-{env_id}", ["a"])
    client.create_environment(env_id, [component.id], ["nodes"])
    with pytest.raises(ConflictError, match=r"not .* and \['role'\]"):
        client.create_environment(env_id, [component.id], ["role"])


def test_levels_are_merged_from_the_root_down(client: ConfigDBClient) -> None:
    """Each level's values apply before its overrides, and a deeper value wins over an outer override."""
    env_id = next(_UNIQUE_IDS)
    component = client.create_component(f"c-{env_id}", [f"globals-{env_id}"])
    definition_id = component.definitions[0].id
    levels = ["zone", "cluster", "nodes"]
    environment = client.create_environment(env_id, [component.id], levels)
    assert sorted(environment.levels) == sorted(levels)
    if client.get_capabilities().preserves_level_order:
        assert environment.levels == tuple(levels)
    path = (("zone", "z"), ("cluster", "c"), ("nodes", "n"))
    for depth in range(4):
        client.put_values(env_id, path[:depth], definition_id, {f"v{depth}": depth, "value": depth, "mixed": depth})
        client.put_overrides(env_id, path[:depth], definition_id, {f"o{depth}": depth, "override": depth})
    client.put_overrides(env_id, path[:1], definition_id, {"mixed": "hidden"})
    expected = {"value": 3, "override": 3, "mixed": 3} | {f"v{n}": n for n in range(4)}
    expected |= {f"o{n}": n for n in (0, 2, 3)}
    assert client.get_effective(env_id, path, definition_id) == expected
    assert {key: level for key, (_, level) in client.lookup(env_id, path, definition_id).items()} == {
        "value": "/zone/z/cluster/c/nodes/n/",
        "override": "/zone/z/cluster/c/nodes/n/",
        "mixed": "/zone/z/cluster/c/nodes/n/",
        "v0": "/",
        "o0": "/",
        "v1": "/zone/z/",
        "v2": "/zone/z/cluster/c/",
        "o2": "/zone/z/cluster/c/",
        "v3": "/zone/z/cluster/c/nodes/n/",
        "o3": "/zone/z/cluster/c/nodes/n/",
    }


def test_missing_environment_returns_none(client: ConfigDBClient) -> None:
    assert client.get_environment(99_999_999) is None


def test_documents_round_trip(client: ConfigDBClient, sample_environment: tuple[int, dict[str, int]]) -> None:
    """Values and overrides of a node and of the root are merged shallowly."""
    env_id, definition_ids = sample_environment
    document: dict[str, Any] = {
        "text": "é\u2028\U0001f600",
        "big": 123456789012345678901234567890,
        "real": 1.0,
        "none": None,
        "list": [1, {"deep": [True]}],
        "": {},
        "a.b/c": {"x": 1, "y": 2},
    }
    for name in definition_ids:
        assert client.get_values(env_id, NODE, definition_ids[name]) == {}
        assert client.get_overrides(env_id, NODE, definition_ids[name]) == {}
        client.put_values(env_id, NODE, definition_ids[name], document)
        client.put_values(env_id, (), definition_ids[name], b'{"root": 1, "a.b/c": 0}')
        client.put_overrides(env_id, NODE, definition_ids[name], {"a.b/c": {"x": 9}, "new": []})
        stored_document = client.get_values(env_id, NODE, definition_ids[name])
        assert hash_document(stored_document) == hash_document(document)
        assert client.get_effective(env_id, NODE, definition_ids[name]) == {
            "root": 1,
            **document,
            "a.b/c": {"x": 9},
            "new": [],
        }
        assert client.get_effective(env_id, (), definition_ids[name]) == {"root": 1, "a.b/c": 0}


def test_lookup_reports_the_level_of_each_key(
    client: ConfigDBClient, sample_environment: tuple[int, dict[str, int]]
) -> None:
    """tuning-box 0.1.0 has no ``show_lookup``, so the client computes the result."""
    env_id, definition_ids = sample_environment
    client.put_values(env_id, (), definition_ids["globals"], {"a": 0, "b": 0})
    client.put_overrides(env_id, NODE, definition_ids["globals"], {"a": 1, "c": {"x": None}})
    assert client.lookup(env_id, NODE, definition_ids["globals"]) == {
        "a": (1, "/nodes/46/"),
        "b": (0, "/"),
        "c": ({"x": None}, "/nodes/46/"),
    }


def test_level_values_with_special_characters_are_distinct(
    client: ConfigDBClient, sample_environment: tuple[int, dict[str, int]]
) -> None:
    env_id, definition_ids = sample_environment
    level_values = ["46", "node-1.domain.tld", "a b", "é☃", "a%2Fb", "?x#y;z", "\\", "+", "~", "x" * 128, "é" * 128]
    for value in level_values:
        client.put_values(env_id, (("nodes", value),), definition_ids["globals"], {"level": value})
    for value in level_values:
        assert client.get_values(env_id, (("nodes", value),), definition_ids["globals"]) == {"level": value}


def test_invalid_level_values_are_rejected(
    client: ConfigDBClient, sample_environment: tuple[int, dict[str, int]]
) -> None:
    env_id, definition_ids = sample_environment
    for value in ["", ".", "..", "a/b", "x" * 129, "\0", "\ud800"]:
        with pytest.raises(SettingsError, match="level nodes"):
            client.get_values(env_id, (("nodes", value),), definition_ids["globals"])


def test_not_found_error_names_the_missing_object(
    client: ConfigDBClient, sample_environment: tuple[int, dict[str, int]]
) -> None:
    env_id, definition_ids = sample_environment
    with pytest.raises(NotFoundError, match="environment 99999999 does not exist"):
        client.get_values(99_999_999, NODE, definition_ids["globals"])
    with pytest.raises(NotFoundError, match=f"environment {env_id} has no data source with ID 999999"):
        client.get_effective(env_id, NODE, 999_999)
    # tuning-box 0.1.0 returns 400 where the other servers return 404.
    with pytest.raises((NotFoundError, RequestRejectedError), match="nodes"):
        client.get_values(env_id, (("role", "x"),), definition_ids["globals"])


def test_only_json_objects_are_sent(client: ConfigDBClient, sample_environment: tuple[int, dict[str, int]]) -> None:
    env_id, definition_ids = sample_environment
    client.put_values(env_id, NODE, definition_ids["globals"], {"a": 1})
    invalid_documents: list[Any] = [float("nan"), [], "x", None, {"a": float("inf")}, {"a": {1, 2}}, b"[]", b""]
    for document in invalid_documents:
        with pytest.raises(DocumentError):
            client.put_values(env_id, NODE, definition_ids["globals"], document)
    assert client.get_values(env_id, NODE, definition_ids["globals"]) == {"a": 1}


def test_concurrent_first_writes_to_a_new_node_are_all_stored(
    client: ConfigDBClient, sample_environment: tuple[int, dict[str, int]]
) -> None:
    """Two concurrent first requests corrupt a node on tuning-box 0.1.0, so the client serializes them."""
    env_id, definition_ids = sample_environment

    def write(name: str) -> None:
        client.put_values(env_id, (("nodes", "77"),), definition_ids[name], {"a": name})
        client.get_effective(env_id, (("nodes", "77"),), definition_ids[name])

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(write, [*definition_ids] * 4))
    for name, definition_id in definition_ids.items():
        assert client.get_effective(env_id, (("nodes", "77"),), definition_id) == {"a": name}


def test_concurrent_writes_to_nodes_of_a_new_rack_need_no_retry(
    client: ConfigDBClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """If they overlapped, tuning-box would find SQLite locked, or store the rack twice in PostgreSQL."""
    monkeypatch.setattr(client._session, "_policy", NO_RETRIES)
    env_id = next(_UNIQUE_IDS)
    component = client.create_component(f"component-{env_id}", [f"globals-{env_id}"])
    client.create_environment(env_id, [component.id], ["racks", "nodes"])

    def write_and_read(number: int) -> object:
        levels = (("racks", str(number // 8)), ("nodes", str(number)))
        client.put_values(env_id, levels, component.definitions[0].id, {"number": number})
        return client.get_values(env_id, levels, component.definitions[0].id)["number"]

    with ThreadPoolExecutor(8) as pool:
        assert list(pool.map(write_and_read, range(16))) == list(range(16))


def test_definitions_are_added_and_components_attached(
    client: ConfigDBClient, sample_environment: tuple[int, dict[str, int]]
) -> None:
    """The client raises an error for tuning-box 0.1.0, which supports neither."""
    env_id, _ = sample_environment
    environment = client.get_environment(env_id)
    assert environment is not None
    other_component = client.create_component(f"other-{env_id}", [f"x-{env_id}"])
    if not client.get_capabilities().supports_updates:
        with pytest.raises(UnsupportedError, match=r"tuning-box 0\.1\.0"):
            client.attach_component(environment, other_component.id)
        with pytest.raises(UnsupportedError, match=r"0\.1\.0"):
            client.add_definition(other_component.id, f"y-{env_id}")
        with pytest.raises(UnsupportedError, match=r"0\.1\.0"):
            client.extend_levels(environment, ["nodes", "role"])
        return
    updated_environment = client.attach_component(environment, other_component.id)
    assert updated_environment.components == (*environment.components, other_component.id)
    assert client.attach_component(environment, other_component.id) == updated_environment
    definition = client.add_definition(other_component.id, f"y-{env_id}")
    assert client.add_definition(other_component.id, f"y-{env_id}") == definition
    assert set(client.get_definitions(updated_environment)) >= {f"x-{env_id}", f"y-{env_id}"}
    extended_environment = client.extend_levels(updated_environment, ["nodes", "role"])
    assert extended_environment.levels == ("nodes", "role")
    with pytest.raises(ConflictError, match="must start with the existing levels"):
        client.extend_levels(extended_environment, ["role", "nodes"])


def test_definition_added_concurrently_is_created_only_once(client: ConfigDBClient) -> None:
    if not client.get_capabilities().supports_updates:
        return
    component = client.create_component(f"c-{next(_UNIQUE_IDS)}", [])
    with ThreadPoolExecutor(6) as pool:
        definitions = set(pool.map(lambda _: client.add_definition(component.id, "same"), range(6)))
    assert len(definitions) == 1
    assert Component(component.id, component.name, tuple(definitions)) in client.list_components()


def test_etags_are_document_digests(client: ConfigDBClient, sample_environment: tuple[int, dict[str, int]]) -> None:
    env_id, definition_ids = sample_environment
    definition_id = definition_ids["globals"]
    client.put_values(env_id, NODE, definition_id, {"a": 1, "b": {}})
    client.put_overrides(env_id, NODE, definition_id, {"a": 2})
    etags = client.get_etags(env_id, NODE)
    if not client.get_capabilities().supports_etags:
        assert etags is None
        return
    assert etags is not None
    assert etags.keys() == set(definition_ids.values())
    assert etags[definition_id].values == hash_document({"b": {}, "a": 1})
    assert etags[definition_id].overrides == hash_document({"a": 2})
    assert etags[definition_id].effective == hash_document({"a": 2, "b": {}})


def test_conditional_write_detects_a_concurrent_change(
    client: ConfigDBClient, sample_environment: tuple[int, dict[str, int]]
) -> None:
    env_id, definition_ids = sample_environment
    client.put_overrides(env_id, NODE, definition_ids["globals"], {"a": 1})
    document, etag = client.get_with_etag(env_id, NODE, definition_ids["globals"], "overrides")
    assert document == {"a": 1}
    if not client.get_capabilities().supports_etags:
        assert etag is None
        return
    assert etag is not None
    client.put_overrides(env_id, NODE, definition_ids["globals"], {"a": 2}, if_match=etag)
    with pytest.raises(PreconditionError):
        client.put_overrides(env_id, NODE, definition_ids["globals"], {"a": 3}, if_match=etag)
    assert client.get_overrides(env_id, NODE, definition_ids["globals"]) == {"a": 2}


def test_moved_definition_keeps_its_values(
    client: ConfigDBClient, sample_environment: tuple[int, dict[str, int]]
) -> None:
    """Values belong to the definition's ID. With tuning-box 0.1.0 the client raises an error instead."""
    env_id, definition_ids = sample_environment
    definition_id = definition_ids["globals"]
    target_component = client.create_component(f"other-{env_id}", [])
    client.put_values(env_id, NODE, definition_id, {"a": 1})
    if not client.get_capabilities().supports_updates:
        with pytest.raises(UnsupportedError, match=r"tuning-box 0\.1\.0"):
            client.move_definition(definition_id, target_component.id)
        with pytest.raises(UnsupportedError, match=r"tuning-box 0\.1\.0"):
            client.delete_definition(definition_id)
        return
    environment = client.get_environment(env_id)
    assert environment is not None
    client.attach_component(environment, target_component.id)
    for _ in range(2):
        client.move_definition(definition_id, target_component.id)
    components = {component.id: component for component in client.list_components()}
    assert [definition.id for definition in components[target_component.id].definitions] == [definition_id]
    assert client.get_values(env_id, NODE, definition_id) == {"a": 1}
    assert env_id in {environment.id for environment in client.list_environments()}
    with pytest.raises(NotFoundError):
        client.move_definition(10**9, target_component.id)
    for _ in range(2):
        client.delete_definition(definition_id)
    definitions = [definition for component in client.list_components() for definition in component.definitions]
    assert definition_id not in {definition.id for definition in definitions}

"""Missing parts of an environment are created, existing ones are kept, and failures are reported."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.basics.common.names import (
    BOOKKEEPING_DATA_SOURCE,
    format_bookkeeping_component_name,
    format_component_name,
)
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.sync.options import RunOptions
from configdb_sync.core.sync.read.configdb_environment import RemoteEnvironment
from configdb_sync.errors import ConfigDBError, EnvironmentMismatchError, NewerFormatError, UnsupportedError
from tests.support.clocks import ManualClock
from tests.support.owners import NoOwners

ENV = 5
DATA_SOURCES = ("astute", "globals")


@pytest.fixture
def client(tmp_path: Path) -> Iterator[ConfigDBClient]:
    with connect_embedded(f"sqlite:///{tmp_path}/configdb.sqlite") as connection:
        yield connection


def load_environment(client: ConfigDBClient, **options: Any) -> RemoteEnvironment:
    remote = RemoteEnvironment(client, RunOptions(environment=ENV, **options), ManualClock(), NoOwners())
    remote.load()
    remote.require_data_sources(DATA_SOURCES)
    return remote


def get_data_sources_by_component(client: ConfigDBClient) -> dict[str, set[str]]:
    environment = client.get_environment(ENV)
    assert environment is not None
    component_ids = set(environment.components)
    return {
        component.name: {definition.name for definition in component.definitions}
        for component in client.list_components()
        if component.id in component_ids
    }


def test_environment_is_created_once(client: ConfigDBClient, monkeypatch: pytest.MonkeyPatch) -> None:
    remote = load_environment(client, tenant="t", levels=(("cluster", "%{deployment_id}"), ("nodes", "%{fqdn}")))
    assert not remote.exists
    assert (remote.planned_change.creates_environment, remote.planned_change.data_sources) == (True, DATA_SOURCES)
    remote.create_missing(DATA_SOURCES)
    assert get_data_sources_by_component(client) == {
        format_component_name("t", ENV): set(DATA_SOURCES),
        format_bookkeeping_component_name(ENV): {BOOKKEEPING_DATA_SOURCE},
    }
    assert remote.applied_change == remote.planned_change
    assert remote.bookkeeping_id is not None
    expected_bookkeeping = {"tenant": "t", "levels": [["cluster", "%{deployment_id}"], ["nodes", "%{fqdn}"]]}
    assert client.get_values(ENV, (), remote.bookkeeping_id) == {"version": 1, **expected_bookkeeping}
    for name in ("create_component", "create_environment", "put_values", "attach_component", "add_definition"):
        monkeypatch.setattr(ConfigDBClient, name, None)  # Any further write would fail.
    remote.create_missing(DATA_SOURCES)
    second_remote = load_environment(
        client, tenant="t", levels=(("cluster", "%{deployment_id}"), ("nodes", "%{::fqdn}"))
    )
    second_remote.create_missing(DATA_SOURCES)
    assert not second_remote.planned_change.creates_environment
    assert second_remote.planned_change.data_sources == ()


def test_existing_definitions_are_kept_and_used(client: ConfigDBClient) -> None:
    foreign_component = client.create_component("theirs", ["globals", "more"])
    client.create_environment(ENV, [foreign_component.id], ["nodes"])
    definition_ids = {definition.name: definition.id for definition in foreign_component.definitions}
    client.put_values(ENV, (), definition_ids["globals"], {"kept": True})
    remote = load_environment(client)
    remote.create_missing(DATA_SOURCES)
    assert remote.get_definition_id("globals") == definition_ids["globals"]
    assert get_data_sources_by_component(client) == {
        "theirs": {"globals", "more"},
        format_component_name("admin", ENV): {"astute"},
        format_bookkeeping_component_name(ENV): {BOOKKEEPING_DATA_SOURCE},
    }
    assert client.get_values(ENV, (), definition_ids["globals"]) == {"kept": True}


def test_only_missing_data_sources_fail_if_the_server_cannot_add_them(
    client: ConfigDBClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    foreign_component = client.create_component("theirs", ["globals"])
    client.create_environment(ENV, [foreign_component.id], ["nodes"])

    def raise_unsupported(*_: object) -> Any:
        raise UnsupportedError("this server cannot add")

    monkeypatch.setattr(ConfigDBClient, "attach_component", raise_unsupported)
    remote = load_environment(client)
    remote.create_missing(DATA_SOURCES)
    remote.create_missing(DATA_SOURCES)  # Does not retry.
    with pytest.raises(ConfigDBError):
        remote.check_created("astute")
    remote.check_created("globals")
    assert remote.bookkeeping_id is None
    assert remote.get_definition_id("astute") is None
    assert remote.applied_change.data_sources == ()


@pytest.mark.parametrize(
    "invalid_levels", [None, [], "nodes", [["nodes"]], [["nodes", 1]], [["nodes", "%{uid"]], {"nodes": "%{fqdn}"}]
)
def test_invalid_recorded_levels_are_replaced(client: ConfigDBClient, invalid_levels: Any) -> None:
    remote = load_environment(client)
    remote.create_missing(DATA_SOURCES)
    assert remote.bookkeeping_id is not None
    client.put_values(ENV, (), remote.bookkeeping_id, {"levels": invalid_levels, "tenant": "admin"})
    load_environment(client, levels=(("nodes", "%{fqdn}"),)).create_missing(DATA_SOURCES)
    assert client.get_values(ENV, (), remote.bookkeeping_id) == {
        "version": 1,
        "levels": [["nodes", "%{fqdn}"]],
        "tenant": "admin",
    }
    with pytest.raises(EnvironmentMismatchError, match=r"nodes=%\{fqdn\}"):
        load_environment(client)


def test_added_levels_are_recorded(client: ConfigDBClient) -> None:
    load_environment(client, levels=(("cluster", "%{deployment_id}"),)).create_missing(DATA_SOURCES)
    levels = (("cluster", "%{deployment_id}"), ("nodes", "%{uid}"))
    remote = load_environment(client, levels=levels)
    remote.create_missing(DATA_SOURCES)
    assert remote.bookkeeping_id is not None
    assert client.get_values(ENV, (), remote.bookkeeping_id)["levels"] == [list(level) for level in levels]


def test_environment_with_other_levels_is_rejected(client: ConfigDBClient) -> None:
    client.create_environment(ENV, [client.create_component("theirs", ["globals"]).id], ["racks"])
    with pytest.raises(EnvironmentMismatchError, match="racks"):
        load_environment(client)


def test_bookkeeping_of_a_newer_release_is_rejected(client: ConfigDBClient) -> None:
    remote = load_environment(client)
    remote.create_missing(DATA_SOURCES)
    assert remote.bookkeeping_id is not None
    client.put_values(ENV, (), remote.bookkeeping_id, {"version": 1000})
    with pytest.raises(NewerFormatError):
        load_environment(client)

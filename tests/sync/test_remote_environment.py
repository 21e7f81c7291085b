"""What an environment lacks in ConfigDB is made, what others put there stays, and what can't be made is told (U6)."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api.embedded import connect_embedded
from configdb_sync.common.names import RECORDS_DATA_SOURCE, format_component_name, format_records_component_name
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.errors import ConfigDBError, EnvironmentMismatchError, UnsupportedError
from configdb_sync.sync.remote_environment import RemoteEnvironment
from configdb_sync.sync.run_options import RunOptions

ENV = 5
NAMES = ("astute", "globals")


@pytest.fixture
def client(tmp_path: Path) -> Iterator[ConfigDBClient]:
    with connect_embedded(f"sqlite:///{tmp_path}/configdb.sqlite") as found:
        yield found


def looked(client: ConfigDBClient, **options: Any) -> RemoteEnvironment:
    catalog = RemoteEnvironment(client, RunOptions(environment=ENV, **options))
    catalog.load()
    catalog.require(NAMES)
    return catalog


def components(client: ConfigDBClient) -> dict[str, set[str]]:
    environment = client.get_environment(ENV)
    assert environment is not None
    ids = set(environment.components)
    return {one.name: {each.name for each in one.definitions} for one in client.list_components() if one.id in ids}


def test_an_environment_is_made_whole_and_once(client: ConfigDBClient, monkeypatch: pytest.MonkeyPatch) -> None:
    catalog = looked(client, tenant="t", levels=(("cluster", "%{deployment_id}"), ("nodes", "%{fqdn}")))
    assert not catalog.exists
    assert (catalog.planned_change.creates_environment, catalog.planned_change.data_sources) == (True, NAMES)
    catalog.create_missing(NAMES)
    assert components(client) == {
        format_component_name("t", ENV): set(NAMES),
        format_records_component_name(ENV): {RECORDS_DATA_SOURCE},
    }
    assert catalog.applied_change == catalog.planned_change
    assert catalog.records_id is not None
    told = {"tenant": "t", "levels": [["cluster", "%{deployment_id}"], ["nodes", "%{fqdn}"]]}
    assert client.get_values(ENV, (), catalog.records_id) == told
    for name in ("create_component", "create_environment", "put_values", "attach_component", "add_definition"):
        monkeypatch.setattr(ConfigDBClient, name, None)  # nothing is to be made any more
    catalog.create_missing(NAMES)
    again = looked(client, tenant="t", levels=(("cluster", "%{deployment_id}"), ("nodes", "%{::fqdn}")))
    again.create_missing(NAMES)
    assert not again.planned_change.creates_environment
    assert again.planned_change.data_sources == ()


def test_what_others_put_there_stays_and_is_used(client: ConfigDBClient) -> None:
    theirs = client.create_component("theirs", ["globals", "more"])
    client.create_environment(ENV, [theirs.id], ["nodes"])
    definition = {one.name: one.id for one in theirs.definitions}
    client.put_values(ENV, (), definition["globals"], {"kept": True})
    catalog = looked(client)
    catalog.create_missing(NAMES)
    assert catalog.get_definition_id("globals") == definition["globals"]
    assert components(client) == {
        "theirs": {"globals", "more"},
        format_component_name("admin", ENV): {"astute"},
        format_records_component_name(ENV): {RECORDS_DATA_SOURCE},
    }
    assert client.get_values(ENV, (), definition["globals"]) == {"kept": True}


def test_a_server_that_cannot_add_fails_the_missing_ones_alone(
    client: ConfigDBClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    theirs = client.create_component("theirs", ["globals"])
    client.create_environment(ENV, [theirs.id], ["nodes"])

    def refused(*_: object) -> Any:
        raise UnsupportedError("this server can't add")

    monkeypatch.setattr(ConfigDBClient, "attach_component", refused)
    catalog = looked(client)
    catalog.create_missing(NAMES)
    catalog.create_missing(NAMES)  # what is refused isn't tried again
    assert isinstance(catalog.get_creation_error("astute"), ConfigDBError)
    assert catalog.get_creation_error("globals") is None
    assert catalog.records_id is None
    assert catalog.get_definition_id("astute") is None
    assert catalog.applied_change.data_sources == ()


@pytest.mark.parametrize(
    "noted", [None, [], "nodes", [["nodes"]], [["nodes", 1]], [["nodes", "%{uid"]], {"nodes": "%{fqdn}"}]
)
def test_what_someone_else_wrote_in_the_place_of_the_levels_is_no_note(client: ConfigDBClient, noted: Any) -> None:
    catalog = looked(client)
    catalog.create_missing(NAMES)
    assert catalog.records_id is not None
    client.put_values(ENV, (), catalog.records_id, {"levels": noted, "tenant": "admin"})
    looked(client, levels=(("nodes", "%{fqdn}"),)).create_missing(NAMES)
    assert client.get_values(ENV, (), catalog.records_id) == {"levels": [["nodes", "%{fqdn}"]], "tenant": "admin"}
    with pytest.raises(EnvironmentMismatchError, match=r"keeps its nodes at nodes=%\{fqdn\}"):
        looked(client)


def test_levels_that_are_added_are_noted(client: ConfigDBClient) -> None:
    looked(client, levels=(("cluster", "%{deployment_id}"),)).create_missing(NAMES)
    whole = (("cluster", "%{deployment_id}"), ("nodes", "%{uid}"))
    catalog = looked(client, levels=whole)
    catalog.create_missing(NAMES)
    assert catalog.records_id is not None
    assert client.get_values(ENV, (), catalog.records_id)["levels"] == [list(level) for level in whole]

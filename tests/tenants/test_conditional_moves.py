"""The data in ConfigDB is part of the state that a conditional move checks."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any
from unittest import mock

import pytest

from configdb_sync.api.service import ServiceApi
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.settings.loader import read_settings
from configdb_sync.errors import BusyError, UnavailableError
from configdb_sync.infrastructure.policy.enforcer import Policy
from configdb_sync.infrastructure.policy.rules import build_default_rules
from configdb_sync.infrastructure.web.access import OpenAccess
from configdb_sync.tenant_service.app import TenantsApplication
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry
from tests.isolation.matrix import send
from tests.support.service_context import create_context
from tests.support.tenant_urls import build_move_url
from tests.tenants.support import Reply, create_change_info
from tests.tenants.synced_state import ENVIRONMENT_ID, NODE_LEVEL, SyncedState

DATA_SOURCE = ResourcePath("a", ENVIRONMENT_ID, "globals")
PATHS = (DATA_SOURCE, ResourcePath("a", ENVIRONMENT_ID), ResourcePath("a"))


@dataclass(frozen=True)
class Endpoint:
    """The admin endpoint, in this process."""

    application: TenantsApplication
    documents: ServiceApi

    def get_action(self, path: ResourcePath) -> Reply:
        return send(self.application, "GET", build_move_url(path, "b"), {})

    def move(self, path: ResourcePath, etag: str) -> int:
        return send(self.application, "POST", build_move_url(path, "b"), {"HTTP_IF_MATCH": etag}).status


@pytest.fixture(params=[100, 1], ids=["listed", "tagged"])
def endpoint(state: SyncedState, request: pytest.FixtureRequest) -> Endpoint:
    session = Session(read_settings({"state": str(state.path), "wait": "0"}, {}))
    documents = ServiceApi(session, lambda: state.client)
    context = create_context(Registry(state.registry.database, max_listed=request.param), documents=documents)
    return Endpoint(TenantsApplication(context, OpenAccess(), Policy(session.clock, build_default_rules())), documents)


def change_and_revert(state: SyncedState, definition_id: int) -> None:
    for name in ("another", "globals"):
        state.client.put_values(ENVIRONMENT_ID, NODE_LEVEL, definition_id, {"name": name})


def delete_and_recreate(state: SyncedState, definition_id: int) -> None:
    (component,) = (component for component in state.client.list_components() if len(component.definitions) > 1)
    state.client.delete_definition(definition_id)
    new_id = state.client.add_definition(component.id, "globals").id
    state.client.put_values(ENVIRONMENT_ID, NODE_LEVEL, new_id, {"name": "globals"})
    state.registry.register(create_change_info(), "a", ENVIRONMENT_ID, {"globals": new_id})


CHANGES: dict[str, Callable[[SyncedState, int], object]] = {
    "values": lambda state, number: state.client.put_values(ENVIRONMENT_ID, NODE_LEVEL, number, {"name": "x"}),
    "overrides": lambda state, number: state.client.put_overrides(ENVIRONMENT_ID, NODE_LEVEL, number, {"a": 1}),
    "root": lambda state, number: state.client.put_overrides(ENVIRONMENT_ID, (), number, {"a": 1}),
    "new node": lambda state, number: state.client.put_values(ENVIRONMENT_ID, (("nodes", "47"),), number, {"a": 1}),
    "reverted": change_and_revert,
    "deleted": lambda state, number: state.client.delete_definition(number),
    "recreated": delete_and_recreate,
}


@pytest.mark.parametrize("change", CHANGES)
def test_change_of_the_data_stops_the_move(state: SyncedState, endpoint: Endpoint, change: str) -> None:
    etags = {path: endpoint.get_action(path).etag for path in PATHS}
    CHANGES[change](state, state.definition_ids["globals"])
    assert [endpoint.move(path, etag) for path, etag in etags.items()] == [412] * len(PATHS)
    assert state.registry.get_tenant("b").counts.size == 0
    assert endpoint.move(ResourcePath("a"), endpoint.get_action(ResourcePath("a")).etag) == 303


def test_data_that_does_not_move_does_not_stop_the_move(state: SyncedState, endpoint: Endpoint) -> None:
    state.registry.move(create_change_info(), [ResourcePath("a", ENVIRONMENT_ID, "astute")], "b")
    etags = [endpoint.get_action(path).etag for path in PATHS]
    for definition_id in (state.definition_ids["astute"], state.bookkeeping_id):
        state.client.put_values(ENVIRONMENT_ID, NODE_LEVEL, definition_id, {"a": 1})
    state.client.put_values(ENVIRONMENT_ID, NODE_LEVEL, state.definition_ids["globals"], {"name": "globals"})
    assert [endpoint.get_action(path).etag for path in PATHS] == etags


def test_etag_from_an_outage_vouches_for_no_data(state: SyncedState, endpoint: Endpoint) -> None:
    etag = endpoint.get_action(ResourcePath("a")).etag
    with mock.patch.object(type(state.client), "get_definition_revisions", side_effect=UnavailableError("down")):
        response = endpoint.get_action(ResourcePath("a"))
        assert (response.status, endpoint.move(ResourcePath("a"), etag)) == (203, 503)
    assert endpoint.move(ResourcePath("a"), response.etag) == 412


def test_no_change_can_begin_between_the_check_and_the_move(endpoint: Endpoint) -> None:
    etag, locked_steps = endpoint.get_action(DATA_SOURCE).etag, []

    def require_lock(function: Callable[..., Any]) -> Callable[..., Any]:
        def call(*arguments: Any) -> Any:
            with pytest.raises(BusyError), endpoint.documents.lock_environments([ENVIRONMENT_ID]):
                pass
            locked_steps.append(function.__name__)
            return function(*arguments)

        return call

    with endpoint.documents.lock_environments([ENVIRONMENT_ID]):
        assert endpoint.move(DATA_SOURCE, etag) == 409
    with (
        mock.patch.object(ServiceApi, "read_revisions", require_lock(ServiceApi.read_revisions)),
        mock.patch.object(Registry, "move", require_lock(Registry.move)),
    ):
        assert endpoint.move(DATA_SOURCE, etag) == 303
    assert locked_steps == ["read_revisions", "move"]

"""An unchanged poll reads no node, and neither an ETag nor a cached result outlives a change by another process."""

from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import replace
from datetime import timedelta
from unittest.mock import Mock

import pytest

from configdb_sync.api.service import ServiceApi
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.overrides.validate.values import Secret
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from tests.support.admin_endpoint import AdminEndpoint, open_admin_endpoint
from tests.support.clocks import ManualClock
from tests.support.cloud import ENVIRONMENT_ID, Cloud

ENVIRONMENT = f"/environments/{ENVIRONMENT_ID}"
VIEWS = (
    *("matrix", "nodes", "nodes?key=workers", "nodes/2", "rules", "rules/tool", "overrides", "search?text=workers"),
    *("history", "lookup?node=2&key=workers", "resources/astute?level=nodes=2", "resources/globals?level=nodes=2"),
)
URLS = (
    *(f"{ENVIRONMENT}/{view}" for view in VIEWS),
    *(f"/v1.0/admin{ENVIRONMENT}/{path}" for path in ("nodes?key=workers", "resources/globals?level=nodes=2")),
)


@pytest.fixture
def server() -> str:
    return "sqlite"


@pytest.fixture
def clock(cloud: Cloud) -> ManualClock:
    clock = ManualClock()
    clock.advance((cloud.env.session.clock.now() - clock.now()).total_seconds())
    return clock


@pytest.fixture
def api(cloud: Cloud, clock: ManualClock) -> Iterator[AdminEndpoint]:
    with open_admin_endpoint(replace(cloud.env.session, clock=clock)) as endpoint:
        entries = [{"key": "workers", "value": 7, "node": 1}]
        assert endpoint("PUT", f"{ENVIRONMENT}/rules/tool", {"overrides": entries}).status == 200
        cloud.env.overrides.set("workers", 8, role="compute", duration="1h")
        cloud.sync()
        yield endpoint


def read_etags(api: AdminEndpoint) -> dict[str, str]:
    api.get(f"{ENVIRONMENT}/matrix")  # This may store a new status.
    return {url: api.get(url).etag for url in URLS}


def mark_as_removed(cloud: Cloud) -> None:
    with closing(cloud.env.session.open_database()) as database:
        RemovedNodeStore(database, ENVIRONMENT_ID).update(["1"])


@pytest.mark.slow
def test_unchanged_poll_reads_no_document(api: AdminEndpoint, monkeypatch: pytest.MonkeyPatch) -> None:
    read_etags(api)
    etags = read_etags(api)
    for method in ("get_with_etag", "get_documents", "list_overrides", "list_level_values"):
        monkeypatch.setattr(ConfigDBClient, method, Mock(side_effect=AssertionError(method)))
    for url, etag in etags.items():
        reply = api.get(url, if_none_match=etag)
        assert (reply.status, reply.etag) == (304, etag), url
    for path in ("rules/missing", "nodes/9", "resources/astute?level=nodes=9", "lookup?node=9&key=workers"):
        assert api.get(f"{ENVIRONMENT}/{path}").status == 404


CHANGES: dict[str, Callable[[Cloud, ManualClock], object]] = {
    "rule": lambda cloud, _: cloud.env.overrides.set("workers", 4, node=2),
    "secret": lambda cloud, _: cloud.env.overrides.set("workers", Secret(5), node=2),
    "raw override": lambda cloud, _: cloud.put_overrides(2, "astute", {"workers": 4}),
    "value from Fuel": lambda cloud, _: (cloud.rewrite(2, workers=4), cloud.sync()),
    "new node": lambda cloud, _: (cloud.add_node(3), cloud.sync()),
    "removed node": lambda cloud, _: mark_as_removed(cloud),
    "drift": lambda cloud, _: (cloud.rewrite(2, workers=4), cloud.cli("watch", "--no-notify")),
    "expiry": lambda _, clock: clock.advance(timedelta(hours=2).total_seconds()),
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("server", "change"), [*(("sqlite", name) for name in CHANGES), ("tuning-box", "raw override")]
)
def test_running_service_answers_like_a_new_one(
    cloud: Cloud, clock: ManualClock, api: AdminEndpoint, server: str, change: str
) -> None:
    read_etags(api)
    before = read_etags(api)
    CHANGES[change](cloud, clock)
    if server == "tuning-box":
        clock.advance(300)  # This server cannot list its overrides, so the files' states are kept for five minutes.
    api.get(f"{ENVIRONMENT}/matrix")
    replies = {url: api.get(url, if_none_match=etag) for url, etag in before.items()}
    with open_admin_endpoint(replace(cloud.env.session, clock=clock)) as new_api:
        expected = read_etags(new_api)
    assert {url: reply.etag for url, reply in replies.items()} == expected != before
    assert all((reply.status == 304) == (expected[url] == before[url]) for url, reply in replies.items())


def test_secret_that_is_set_during_a_request_is_masked(cloud: Cloud) -> None:
    session = cloud.env.session
    with session.open_client() as client:
        api = ServiceApi(session, lambda: client).pin_versions()
        levels = api.load_inventory(ENVIRONMENT_ID).nodes[0].levels
        assert not api.load_masker(ENVIRONMENT_ID, levels).is_secret(["motto"])
        cloud.env.overrides.set("motto", Secret("CANARY"), node=1, new_key=True)
        assert api.load_masker(ENVIRONMENT_ID, levels).is_secret(["motto"])


@pytest.mark.slow
def test_states_of_one_key_equal_those_of_all_keys(cloud: Cloud) -> None:
    cloud.add_node(3)
    cloud.env.overrides.set("workers", 8, role="compute")
    cloud.sync()
    cloud.env.overrides.set("nova.db_password", "new", node=3)
    with cloud.env.session.open_client() as client:
        api = ServiceApi(cloud.env.session, lambda: client)
        with api.open_view(ENVIRONMENT_ID) as view:
            states = view.list_key_states(on_rendering=lambda _: None)
        assert api.list_key_states(ENVIRONMENT_ID) == states
        for key in ("workers", "nova"):
            assert api.list_key_states(ENVIRONMENT_ID, [key]) == [item for item in states if item.key[0] == key] != []


def test_rule_set_of_one_node_masks_a_secret_of_another(cloud: Cloud, api: AdminEndpoint) -> None:
    cloud.add_node(3, ipmi={"password": "Zx81kQp02mWv7Rt4"})
    cloud.add_node(4)
    body = {"overrides": [{"key": "motto", "value": "Zx81kQp02mWv7Rt4", "node": 2, "new_key": True}]}
    assert api("PUT", f"{ENVIRONMENT}/rules/motto", body).status == 200
    cloud.sync()
    for reply in (api.get(f"{ENVIRONMENT}/rules/motto"), api("PUT", f"{ENVIRONMENT}/rules/motto", body)):
        assert reply.status == 200
        assert "<masked" in str(reply.json)
        assert "Zx81kQp02mWv7Rt4" not in str(reply.json)

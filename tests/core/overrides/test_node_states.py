"""``GET /nodes?key=`` says whether each node uses the value, both to tools and to tenants."""

from collections.abc import Callable
from contextlib import closing
from typing import Any

import pytest

from configdb_sync.core.overrides.validate.values import Secret
from configdb_sync.infrastructure.store.sync_states import save_unchecked_ids
from tests.support.admin_endpoint import open_admin_endpoint
from tests.support.cloud import Cloud
from tests.support.statuses import get_as_tenant

URL = "/environments/5/nodes"


@pytest.fixture
def server() -> str:
    return "sqlite"


def watch(cloud: Cloud) -> None:
    cloud.cli("watch")


def set_workers(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=2)


def remove_all_nodes(cloud: Cloud) -> None:
    cloud.remove_node(1)
    cloud.remove_node(2)


def skip_node(cloud: Cloud) -> None:
    with closing(cloud.env.session.open_database()) as database:
        save_unchecked_ids(database, cloud.environment_id, {"2"}, {"1"})


def list_states(page: Any, key: str = "workers") -> list[str]:
    return [" ".join(node["states"][key]) for node in page["nodes"]]


type Step = Callable[[Cloud], object]

CASES: dict[str, tuple[list[Step], Step, list[str]]] = {
    "rule": ([], set_workers, ["current", "pending"]),
    "synced rule": ([set_workers], Cloud.sync, ["current", "synced"]),
    "removed rule": (
        [set_workers, Cloud.sync],
        lambda cloud: cloud.env.overrides.unset("workers", node=2),
        ["current", "pending"],
    ),
    "expired rule": (
        [lambda cloud: cloud.cli("override", "set", "workers=4", "--node", 2, "--for", "1h"), Cloud.sync],
        lambda cloud: cloud.clock.advance(7200),
        ["current", "pending"],
    ),
    "edit": ([lambda cloud: cloud.edit(2, "astute", "workers: 2", "workers: 7")], watch, ["current", "drifted"]),
    "edit of the override": (
        [set_workers, Cloud.sync, lambda cloud: cloud.edit(2, "astute", "workers: 4", "workers: 7")],
        watch,
        ["current", "pending drifted"],
    ),
    "new file": ([lambda cloud: cloud.write(2, "plugins/new", {"workers": 7})], watch, ["current", "drifted"]),
    "broken file": ([lambda cloud: cloud.path(2).write_text("{")], watch, ["current", "failed"]),
    "missing node": ([lambda cloud: cloud.remove_node(2)], Cloud.sync, ["current", "unknown"]),
    "skipped node": ([], skip_node, ["current", "unknown"]),
    "failed check": ([remove_all_nodes], watch, ["unknown", "unknown"]),
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("server", "case"), [*(("sqlite", name) for name in CASES), ("tuning-box", "rule"), ("tuning-box", "edit")]
)
def test_poll_sees_the_new_state(cloud: Cloud, case: str) -> None:
    preparations, last_step, states = CASES[case]
    for step in preparations:
        step(cloud)
    with open_admin_endpoint(cloud.env.session) as api:
        before = api.get(f"{URL}?key=workers")
        last_step(cloud)
        after = api.get(f"{URL}?key=workers", if_none_match=before.etag)
    assert after.status == 200
    assert list_states(before.json) != list_states(after.json) == states
    assert list_states(get_as_tenant(cloud.env.session, "admin", f"{URL}?key=workers").json) == states


def test_override_affects_the_keys_around_it_but_no_others(cloud: Cloud) -> None:
    cloud.env.overrides.set("nova.port", 4, node=2)
    with open_admin_endpoint(cloud.env.session) as api:
        page = api.get(f"{URL}?key=nova&key=nova.port&key=nova.db_password").json
    assert page["nodes"][1]["states"] == {
        "nova": ["pending"],
        "nova.port": ["pending"],
        "nova.db_password": ["current"],
    }


def test_tenant_gets_no_secret_in_any_form(cloud: Cloud) -> None:
    cloud.write(2, "globals", {"url": "db://%{hiera('password')}", "password": "CANARY-1"})
    cloud.write(2, "override/node", {"bind": "CANARY-2", "host": "%{CANARY-3}", "loop": "%{hiera('loop')}CANARY-4"})
    cloud.sync()
    cloud.env.overrides.set("nova.db_password", Secret("CANARY-5"), node=2)
    query = "key=workers&key=nova&key=url&key=bind&key=host&key=loop"
    reply = get_as_tenant(cloud.env.session, "admin", f"{URL}?{query}&marker=1")
    assert "CANARY" not in reply.text
    (node,) = reply.json["nodes"]
    assert (node["id"], node["level"], node["values"]["workers"]) == ("2", {"nodes": "2"}, 2)
    assert node["values"]["nova"] == {"db_password": "<masked 00000000>", "port": 1}
    assert {"/nodes/0/values/nova/db_password", "/nodes/0/values/url"} <= set(reply.json["masked"])
    cloud.env.overrides.set("nova.db_password", Secret("CANARY-6"), node=2)
    assert get_as_tenant(cloud.env.session, "admin", f"{URL}?{query}&marker=1").get_etag() == reply.get_etag()


@pytest.mark.slow
def test_tenant_sees_only_the_values_and_states_of_its_data_sources(cloud: Cloud) -> None:
    cloud.write(2, "globals", {"port": 80, "copy": "%{hiera('workers')}"})
    cloud.sync()
    assert cloud.cli("tenant", "create", "blue").code == 0
    assert cloud.cli("tenant", "move", "admin", "blue", "--env", 5, "-r", "globals").code == 0
    set_workers(cloud)
    cloud.edit(2, "astute", "port: 1", "port: 7")
    watch(cloud)
    page = get_as_tenant(cloud.env.session, "blue", f"{URL}?key=port&key=workers&key=fqdn&key=fqdm&key=copy").json
    node = page["nodes"][1]
    assert (node["values"]["port"], node["values"].keys()) == (80, {"port", "copy"})
    assert node["values"]["copy"] != "4"
    assert {state for states in node["states"].values() for state in states} == {"current"}
    messages = " ".join(warning["message"] for warning in page["warnings"])
    assert "other tenants" in messages
    assert "did you mean" not in messages


def test_tenant_follows_the_pages(cloud: Cloud) -> None:
    first = get_as_tenant(cloud.env.session, "admin", f"{URL}?key=workers&limit=1").json
    second = get_as_tenant(cloud.env.session, "admin", first["nodes_next"].removeprefix("/v1.0/admin")).json
    assert [node["id"] for node in first["nodes"] + second["nodes"]] == ["1", "2"]
    assert (second["nodes"][0]["values"], second["nodes_next"]) == ({"workers": 2}, None)


def test_another_name_of_the_overridden_setting_is_pending_too(cloud: Cloud) -> None:
    names = ("default_log_levels", "nova::logging::default_log_levels")
    cloud.write(2, "globals", {name: {"amqp": "WARN"} for name in names})
    cloud.sync()
    cloud.env.overrides.set("default_log_levels.amqp", "INFO", node=2)
    with open_admin_endpoint(cloud.env.session) as api:
        node = api.get(f"{URL}?key={names[1]}").json["nodes"][1]
    assert (node["values"], node["states"]) == ({names[1]: {"amqp": "INFO"}}, {names[1]: ["pending"]})

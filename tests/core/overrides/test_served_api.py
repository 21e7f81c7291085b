"""On ``serve configdb``, another tool's write means what ``config override`` means."""

from functools import partial

import pytest

from configdb_sync.api.wiring.override_access import open_editor
from configdb_sync.core.history.entries import ChangeEntry
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.errors import UnavailableError
from tests.support.cloud import Cloud
from tests.support.configdb_server import NODE, ROOT, Api

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("server", ["sqlite", "postgresql"])]


@pytest.fixture
def api(served_api: Api) -> Api:
    return served_api


def build_url(node: object = None, suffix: str = "overrides") -> str:
    level = "" if node is None else f"/nodes/{node}"
    return f"/environments/5{level}/resources/astute/{suffix}"


def read_effective(api: Api, key: str) -> list[object]:
    return [api.request_ok("GET", build_url(node, f"values?effective&key={key}")) for node in (1, 2)]


def list_changes(cloud: Cloud) -> list[Change]:
    return [entry.change for entry in cloud.env.history.list().entries if isinstance(entry, ChangeEntry)]


def test_every_kind_of_write_is_effective_at_once_and_in_the_history(cloud: Cloud, api: Api) -> None:
    writes: tuple[tuple[str, str, object, list[int]], ...] = (
        ("PUT", build_url(), {"workers": 9}, [9, 9]),
        ("PATCH", build_url(None, "overrides/keys/set"), [["workers", 8]], [8, 8]),
        ("PUT", build_url(2), {"workers": 7}, [8, 7]),
        ("PUT", build_url(2), {}, [8, 8]),
        ("PATCH", build_url(None, "overrides/keys/delete"), [["workers"]], [2, 2]),
        ("PATCH", build_url(None, "values/keys/set"), [["inherited", 3]], [2, 2]),
        ("POST", build_url(None, "overrides/history/1/revert"), ..., [9, 9]),
    )
    for method, url, body, expected in writes:
        api.request_ok(method, url, body, headers={"X-Configdb-Author": "lcm", "X-Configdb-Comment": "tuning"})
        assert read_effective(api, "workers") == expected
    api.request_ok("PUT", build_url(), {"workers": 9})  # This changes nothing, so it gets no entry.
    assert [(change.author, change.reason) for change in list_changes(cloud)] == [("lcm", "tuning")] * len(writes)
    cloud.sync()
    assert cloud.read_key("workers") == [9, 9]
    cloud.env.history.undo()
    cloud.sync()
    assert cloud.read_key("workers") == [2, 2]


def test_lookup_shows_the_author_of_a_write(cloud: Cloud, api: Api) -> None:
    api.request_ok("PUT", build_url(2), {"workers": 7}, headers={"X-Configdb-Author": "lcm"})
    api.request_ok("PUT", build_url(2), {"workers": 7, "debug": True}, headers={"X-Configdb-Author": "ansible"})
    layers = cloud.cli("lookup", "workers", "--node", 2, "--explain", "-f", "json").json["layers"]
    assert [layer["change"] and layer["change"]["author"] for layer in layers] == ["lcm", None]


def test_first_override_of_one_key_reaches_all_nodes(cloud: Cloud, api: Api) -> None:
    """This is what ``override --key`` of tuning-box's client sends without ``--level``."""
    api.request_ok("PATCH", build_url(None, "overrides/keys/set"), [["keystone_url", "http://keystone.example.com"]])
    assert read_effective(api, "keystone_url") == ["http://keystone.example.com"] * 2
    cloud.sync()
    assert cloud.read_key("keystone_url") == ["http://keystone.example.com"] * 2


def test_rules_stay_on_top_of_the_environments_override(cloud: Cloud, api: Api) -> None:
    cloud.env.overrides.set("nova.port", 8, node=2)
    api.request_ok("PUT", build_url(), {"nova": {"port": 9, "host": "a"}})
    assert read_effective(api, "nova") == [{"db_password": "old", "port": port, "host": "a"} for port in (9, 8)]


@pytest.mark.parametrize("levels", ["nodes=%{uid}", "nodes=%{fqdn}"])
def test_every_name_of_a_node_addresses_its_documents(empty_cloud: Cloud, api: Api, levels: str) -> None:
    cloud = empty_cloud
    cloud.settings["levels"] = levels
    cloud.add_node(1)
    cloud.add_node(2)
    cloud.sync()
    for workers, name in enumerate(("node-2.example.com", "NODE-2.example.com", "node-2", "Server%202", "2"), 10):
        api.request_ok("PUT", build_url(name), {"workers": workers})
        assert api.request_ok("GET", build_url(name)) == {"workers": workers}
        assert read_effective(api, "workers") == [2, workers]
        assert api.get(f"/environments/5/nodes/{name}/etags").json == api.get("/environments/5/nodes/2/etags").json
    cloud.sync()
    assert cloud.read_key("workers") == [2, 14]


def test_unknown_names_are_refused_except_the_id_of_a_later_node(cloud: Cloud, api: Api) -> None:
    cloud.add_node(3, user_node_name="Server 2")
    cloud.add_node(4, user_node_name="7")
    cloud.sync()
    for name, status in (("node-2.example.org", 404), ("02", 404), ("Server%202", 409)):
        assert api.put(build_url(name), {"workers": 9}).status_code == api.get(build_url(name)).status_code == status
    assert list_changes(cloud) == []
    api.request_ok("PUT", build_url(7), {"workers": 9})
    cloud.add_node(7)
    cloud.sync()
    assert cloud.read_key("workers", (2, 3, 4, 7)) == [2, 2, 2, 9]


def test_refused_write_changes_nothing(cloud: Cloud, api: Api) -> None:
    put = partial(api.put, build_url(), {"workers": 9})
    with open_editor(cloud.env.session, cloud.environment_id):
        response = put()
        assert (response.status_code, response.headers["Retry-After"]) == (503, "5")
    assert put(headers={"If-Match": '"other"'}).status_code == 412
    assert put(headers={"X-Configdb-Comment": "x" * 1001}).status_code == 409
    assert api.put(build_url(), data="{", content_type="application/json").status_code == 400
    assert list_changes(cloud) == []
    cloud.put_overrides(None, "bookkeeping", {"rules": "damaged"})
    assert put().status_code == 409
    assert api.request_ok("GET", build_url()) == {}


def test_write_that_was_not_rendered_is_no_success(cloud: Cloud, api: Api) -> None:
    def fail(*_: object) -> None:
        raise UnavailableError("the database is unavailable")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(OverrideStorage, "write_rendering", fail)
        assert api.put(build_url(), {"workers": 9}).status_code == 503
    api.request_ok("PUT", build_url(), {"workers": 9})
    assert (read_effective(api, "workers"), len(list_changes(cloud))) == ([9, 9], 1)


def test_other_environments_keep_the_merge_of_tuning_box(api: Api) -> None:
    api.create_sample_environment()
    api.request_ok("PUT", f"{NODE}/values", {"debug": False})
    api.request_ok("PUT", f"{ROOT}/overrides", {"debug": True})
    assert api.request_ok("GET", f"{NODE}/values?effective") == {"debug": False}


def test_every_kind_of_write_refuses_a_literal_key(cloud: Cloud, api: Api) -> None:
    key = "nova.conf:DEFAULT/debug"
    for response in (
        api("PUT", build_url(), {key: True}),
        api("PATCH", build_url(2, "overrides/keys/set"), [[key, True]]),
    ):
        assert (response.status_code, "nova_config" in response.text) == (409, True)
    assert cloud.read_overrides(None) == cloud.read_overrides(2) == {}

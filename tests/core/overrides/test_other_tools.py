"""Overrides that other tools write through the ConfigDB API."""

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.support.cloud import DATA_SOURCES, Cloud
from tests.support.configdb_server import Api

pytestmark = pytest.mark.slow

sqlite_only = pytest.mark.parametrize("server", ["sqlite"])
embedded_only = pytest.mark.parametrize("server", ["sqlite", "postgresql"])
ENVIRONMENT = None
NODE_URL = "/environments/5/nodes/2/resources/astute/overrides"


def list_states(cloud: Cloud) -> dict[tuple[str, str], list[str]]:
    return {
        (status.to_output().kind, ".".join(status.key)): [node.state for node in status.nodes.values()]
        for status in cloud.env.overrides.list()
    }


@pytest.mark.sample("sqlite", "tuning-box")
def test_environment_override_reaches_all_nodes_and_later_ones_until_it_is_removed(cloud: Cloud) -> None:
    cloud.sync()  # From now on, fingerprints or inferred digests let a sync skip the nodes.
    cloud.call_api("PUT", ENVIRONMENT, "overrides", {"nova": {"port": 9}})
    assert list_states(cloud) == {("raw", "nova.port"): ["pending", "pending"]}
    assert cloud.cli("status", "--exit-code").code == cloud.cli("plan", "--exit-code").code == ExitCode.DRIFT

    assert "Warning" not in str(cloud.sync())
    cloud.add_node(3)
    cloud.sync()
    assert cloud.read_key("nova", (1, 2, 3)) == [{"db_password": "old", "port": 9}] * 3
    assert cloud.read_effective(3)["nova"] == {"db_password": "old", "port": 9}
    assert cloud.cli("lookup", "nova.port", "--node", 3).out == "9\n"
    assert list_states(cloud) == {("raw", "nova.port"): ["synced"] * 3}
    assert cloud.cli("plan", "--exit-code").code == ExitCode.OK

    cloud.call_api("PUT", ENVIRONMENT, "overrides", {"nova": {"port": 10}})
    cloud.sync()
    assert cloud.read_key("nova") == [{"db_password": "old", "port": 10}] * 2

    cloud.call_api("PUT", ENVIRONMENT, "overrides", {})
    cloud.sync()
    for node_id in (1, 2, 3):
        assert cloud.path(node_id).read_bytes() == cloud.read_original(node_id)
        assert cloud.read_overrides(node_id) == {}


def test_rules_and_raw_overrides_of_a_node_win_over_the_environment(cloud: Cloud) -> None:
    cloud.call_api("PUT", ENVIRONMENT, "overrides", {"nova": {"port": 9, "host": "a"}, "workers": 9})
    cloud.call_api("PUT", 1, "overrides", {"nova": {"port": 7}})
    cloud.env.overrides.set_many({"nova.port": 8, "workers": 2}, node=2)
    assert "Warning" not in str(cloud.sync())
    assert cloud.read_key("nova") == [{"db_password": "old", "port": port, "host": "a"} for port in (7, 8)]
    assert cloud.read_key("workers") == [9, 2]
    assert list_states(cloud)["raw", "workers"] == ["synced", "shadowed"]


@embedded_only
def test_node_can_be_pinned_to_the_value_that_it_inherits(cloud: Cloud, served_api: Api) -> None:
    cloud.call_api("PUT", ENVIRONMENT, "overrides", {"workers": 33})
    cloud.sync()
    served_api.put(NODE_URL, {"workers": 33})
    assert served_api.get(NODE_URL).json == {"workers": 33}
    cloud.call_api("PUT", ENVIRONMENT, "overrides", {"workers": 99})
    cloud.sync()
    assert cloud.read_key("workers") == [99, 33]


@sqlite_only
def test_value_that_hiera_would_drop_reaches_no_file(cloud: Cloud) -> None:
    cloud.call_api("PUT", ENVIRONMENT, "overrides", {"extra": "a%{b}"})
    assert "with nothing" in str(cloud.sync())
    assert cloud.read_key("extra") == [None, None]


@sqlite_only
def test_environment_override_cannot_give_the_nodes_another_identity(cloud: Cloud) -> None:
    cloud.call_api("PUT", ENVIRONMENT, "overrides", {"uid": "1"})
    assert "identifies the node" in str(cloud.sync())
    assert cloud.read_key("uid") == ["1", "2"]
    cloud.call_api("PUT", ENVIRONMENT, "overrides", {})
    cloud.sync()


@embedded_only
def test_no_write_of_another_tool_drops_the_value_of_a_rule(cloud: Cloud, served_api: Api) -> None:
    cloud.env.overrides.set("nova.db_password", "new", node=2)
    cloud.sync()
    for suffix, body, raw_overrides in (
        ("", {"workers": 3}, {"workers": 3}),
        ("/keys/set", [["extra", True]], {"workers": 3, "extra": True}),
        ("/keys/delete", [["workers"]], {"extra": True}),
        ("", {}, {}),
    ):
        assert served_api.put(f"{NODE_URL}{suffix}", body).status_code == 204
        assert served_api.get(NODE_URL).json == raw_overrides
        assert cloud.read_effective(2)["nova"]["db_password"] == "new"
    for operation in ("delete", "get"):
        assert served_api.put(f"{NODE_URL}/keys/{operation}", [["nova"]]).status_code == 409
    assert served_api("POST", f"{NODE_URL}/history/1/revert").status_code == 409
    assert list_states(cloud) == {("rule", "nova.db_password"): ["synced"]}


@embedded_only
def test_writing_back_an_outdated_document_does_not_restore_an_earlier_value(cloud: Cloud, served_api: Api) -> None:
    cloud.env.overrides.set("nova.db_password", "retired", node=2)
    document = served_api.get(NODE_URL).json
    cloud.env.overrides.set("nova.db_password", "new", node=2)
    served_api.put(NODE_URL, document | {"workers": 3})
    assert cloud.read_effective(2)["nova"]["db_password"] == "new"
    cloud.sync()
    assert list_states(cloud) == {("rule", "nova.db_password"): ["synced"], ("raw", "workers"): ["synced"]}


@pytest.mark.parametrize("server", ["tuning-box"])
def test_rule_is_pending_while_tuning_box_has_lost_its_value(cloud: Cloud) -> None:
    cloud.env.overrides.set("nova.db_password", "new", node=2)
    cloud.sync()
    cloud.call_api("PUT", 2, "overrides", {})
    assert cloud.read_effective(2)["nova"]["db_password"] == "old"
    assert list_states(cloud) == {("rule", "nova.db_password"): ["pending"]}
    assert cloud.cli("status", "--exit-code").code == cloud.cli("plan", "--exit-code").code == ExitCode.DRIFT
    cloud.sync()
    assert cloud.read_effective(2)["nova"]["db_password"] == cloud.read(2)["nova"]["db_password"] == "new"
    assert list_states(cloud) == {("rule", "nova.db_password"): ["synced"]}


@pytest.mark.parametrize("server", ["tuning-box"])
def test_environment_without_room_for_ledgers_keeps_the_precedence_of_tuning_box(empty_cloud: Cloud) -> None:
    """tuning-box 0.1.0 cannot add the data source ``bookkeeping`` to an environment that another tool created."""
    cloud = empty_cloud
    with cloud.env.session.open_client() as client:
        component = client.create_component("other", DATA_SOURCES)
        client.create_environment(cloud.environment_id, [component.id], ["nodes"])
    cloud.add_node(1)
    cloud.sync()
    cloud.call_api("PUT", ENVIRONMENT, "overrides", {"workers": 9, "extra": 1})
    cloud.sync()
    assert (cloud.read(1)["workers"], cloud.read(1)["extra"]) == (2, 1)

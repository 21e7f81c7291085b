"""A rule that replaces a whole list is reported once Fuel changes that list."""

import pytest

from tests.support.cloud import Cloud

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("server", ["sqlite"])]

WARNING = "Fuel has changed a list"


def deploy_servers(cloud: Cloud, *servers: str, port: int = 1) -> None:
    cloud.rewrite(2, ntp={"servers": list(servers), "port": port})
    cloud.sync()


def list_warning_commands(cloud: Cloud) -> list[str]:
    results = {command: cloud.cli(*command.split()) for command in ("override list", "watch")}
    return [command for command, result in results.items() if WARNING in result.out + result.err]


@pytest.mark.parametrize(("key", "value"), [("ntp.servers", ["ours"]), ("ntp", {"servers": ["ours"]})])
def test_only_a_change_of_the_list_is_reported(cloud: Cloud, key: str, value: object) -> None:
    deploy_servers(cloud, "a")
    cloud.env.overrides.set(key, value, role="compute")
    cloud.add_node(3, ntp={"servers": ["of a new node"]})
    deploy_servers(cloud, "a", port=2)
    assert list_warning_commands(cloud) == []
    cloud.rewrite(2, ntp={"servers": ["a", "b"]})
    assert list_warning_commands(cloud) == ["watch"]
    assert WARNING in str(cloud.sync())
    cloud.sync()
    assert list_warning_commands(cloud) == ["override list", "watch"]
    (status,) = cloud.env.overrides.list()
    assert {node_id: state.hides_list_change for node_id, state in status.nodes.items()} == {"2": True, "3": False}
    assert '["a", "b"]' in cloud.cli("lookup", key, "--node", 2, "--explain").out


@pytest.mark.sample("new value-sqlite", "Fuel reverts-sqlite")
@pytest.mark.parametrize("remedy", ["new value", "new reason", "unset", "Fuel reverts"])
def test_warning_ends_until_the_next_change(cloud: Cloud, remedy: str) -> None:
    overrides = cloud.env.overrides
    deploy_servers(cloud, "a")
    overrides.set("ntp.servers", ["ours"], node=2)
    deploy_servers(cloud, "a", "b")
    assert WARNING in str(cloud.sync())
    if remedy == "new value":
        overrides.set("ntp.servers", ["ours", "b"], node=2)
    elif remedy == "new reason":
        overrides.set("ntp.servers", ["ours"], node=2, reason="b is too far away")
    elif remedy == "unset":
        overrides.unset("ntp.servers", node=2)
    else:
        deploy_servers(cloud, "a")
    assert list_warning_commands(cloud) == []
    deploy_servers(cloud, "c")
    assert bool(list_warning_commands(cloud)) == (remedy != "unset")

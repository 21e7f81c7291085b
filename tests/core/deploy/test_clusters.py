"""Who shares a batch, what a plan announces, and when a peer can stand in."""

from dataclasses import replace

import pytest

from configdb_sync.core.deploy.clusters import find_degraded_items, list_peers, parse_clusters
from configdb_sync.core.deploy.plan import (
    BatchSize,
    ChangedKey,
    NodeChanges,
    NodeCondition,
    PlanOptions,
    RolloutPlan,
    SecretDigests,
)
from configdb_sync.core.deploy.prepare.batching import build_plan
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.nodes.health import HealthSample

CONTROLLERS = ("controller", "primary-controller", "controller")


def build_nodes(roles: tuple[str, ...], *names: str) -> list[NodeChanges]:
    keys = tuple(ChangedKey((name,), (name,), "digest") for name in names)
    return [
        NodeChanges(Node(str(number), roles=tuple(role.split("+"))), keys, changed_names=names)
        for number, role in enumerate(roles, start=1)
    ]


def plan(nodes: list[NodeChanges], *together: str) -> RolloutPlan:
    return build_plan(1, nodes, None, PlanOptions(BatchSize.parse("100%"), together=parse_clusters(together)))


def format_batches(rollout: RolloutPlan) -> str:
    return " ".join(",".join(batch.node_ids) for batch in rollout.batches)


@pytest.mark.parametrize(
    "name",
    [
        "workers",
        "keystone.conf:token/provider",
        "heat.conf:DEFAULT/transport_url",
        "nova.conf:database/connection",
        "nova.conf:neutron/password",
        "keystone.conf:ldap/password",
        "heat.conf:oslo_messaging_rabbit/rabbit_password",
        "ldap.password",
        "operator_user.password",
    ],
)
def test_controllers_go_one_at_a_time_even_for_a_clients_password(name: str) -> None:
    assert format_batches(plan(build_nodes(CONTROLLERS, name))) == "2 1 3"


@pytest.mark.parametrize(
    "name",
    [
        "rabbit.password",
        "nova.db_password",
        "quantum_settings.database.passwd",
        "quantum_settings.keystone.admin_password",
        "quantum_settings.metadata.metadata_proxy_shared_secret",
        "heat.conf:DEFAULT/auth_encryption_key",
    ],
)
def test_shared_secret_joins_the_controllers_but_no_other_cluster(name: str) -> None:
    rollout = plan(build_nodes((*CONTROLLERS, "ceph-osd", "ceph-osd", "mongo", "mongo"), name))
    assert (format_batches(rollout), rollout.errors) == ("1,2,3 6 7 4 5", ())
    assert rollout.together_reasons == dict.fromkeys("123", f"{name} must be the same on all members")


@pytest.mark.parametrize("role", ["mongo", "ceph-osd", "compute+ceph-osd", "standalone-database", "rabbitmq"])
def test_other_clusters_go_one_at_a_time_whatever_the_batch_size(role: str) -> None:
    assert format_batches(plan(build_nodes(("compute",) * 3 + (role,) * 3, "key"))) == "4 5 6 1 2,3"


def test_operator_joins_only_the_named_cluster() -> None:
    nodes = build_nodes((*CONTROLLERS, "ceph-osd", "ceph-osd"), "key")
    assert format_batches(plan(nodes, "controller")) == "1,2,3 4 5"
    with pytest.raises(SettingsError, match="'compute'"):
        plan(nodes, "compute")


def test_broken_member_goes_before_the_primary() -> None:
    nodes = build_nodes(CONTROLLERS, "key")
    nodes[2] = replace(nodes[2], condition=NodeCondition(has_failed=True, down=frozenset({"nova-api"})))
    assert format_batches(plan(nodes)) == "3 2 1"


@pytest.mark.parametrize(
    ("roles", "name", "text"),
    [
        (("controller", "compute"), "key", "interruption during the deployment of node 1"),
        ((*CONTROLLERS, "mongo"), "key", "interruption during the deployment of node 4"),
        (CONTROLLERS, "nova.db_password", "interruption during the deployment of nodes 1, 2, 3"),
        (CONTROLLERS, "neutron.conf:DEFAULT/debug", "deletes the router namespaces"),
        (CONTROLLERS, "dhcp_agent.ini:DEFAULT/debug", "deletes the router namespaces"),
        (CONTROLLERS, "debug", "deletes the router namespaces"),
        (CONTROLLERS, "quantum_settings.L3.use_namespaces", "deletes the router namespaces"),
        (CONTROLLERS, "neutron::rpc_response_timeout", "deletes the router namespaces"),
        (CONTROLLERS, "ceilometer.notification_driver", "deletes the router namespaces"),
        (CONTROLLERS, "aodh_config[a/b]", "cannot be checked"),
        (CONTROLLERS, "debug", "restart all brokers at once"),
        (CONTROLLERS, "keystone.conf:token/provider", "--together controller"),
    ],
)
def test_plan_announces_an_interruption(roles: tuple[str, ...], name: str, text: str) -> None:
    result = plan(build_nodes(roles, name))
    assert text in "\n".join(result.warnings if "cannot be checked" in text else result.interruptions)


@pytest.mark.parametrize(("roles", "name"), [(CONTROLLERS, "nova.conf:DEFAULT/debug"), (("compute",), "debug")])
def test_harmless_plan_has_no_warning(roles: tuple[str, ...], name: str) -> None:
    result = plan(build_nodes(roles, name))
    assert (result.interruptions, result.warnings) == ((), ())


def parse_health(text: str) -> HealthSample:
    """Parse items, of which the unhealthy ones start with an exclamation mark."""
    healthy = {item: "" for item in text.split() if item[0] != "!"}
    return HealthSample(healthy, frozenset(item[1:] for item in text.split() if item[0] == "!"))


@pytest.mark.parametrize(
    ("role", "own", "peer", "expected"),
    [
        ("controller", "haproxy:a", "!haproxy:a", {"haproxy:a"}),
        ("controller", "!haproxy:a", "!haproxy:a", set()),
        ("controller", "!haproxy:a", "haproxy:a", set()),
        ("controller", "nova-scheduler", "", {"nova-scheduler"}),
        ("controller", "rabbitmq:heat-engine", "", {"rabbitmq:heat-engine"}),
        ("controller", "pacemaker:p_mysqld", "", {"pacemaker:p_mysqld"}),
        ("controller", "cinder-volume rabbitmq:cinder-volume zabbix", "", set()),
        ("ceph-osd", "ceph-osd@1 nova-compute", "ceph-osd@2", set()),
        ("ceph-osd", "ceph-osd@1", "ssh", {"ceph-osd"}),
        ("mongo", "mongodb", "ssh", {"mongod"}),
    ],
)
def test_peer_is_weak_if_it_lacks_what_the_node_has(role: str, own: str, peer: str, expected: set[str]) -> None:
    roles = frozenset({role})
    assert find_degraded_items(parse_health(own), roles, parse_health(peer), roles) == expected


def test_peers_are_the_other_nodes_with_a_role_in_common() -> None:
    members = {"1": frozenset({"controller"}), "2": frozenset({"controller", "mongo"}), "3": frozenset({"mongo"})}
    assert list_peers(["1"], members) == ["2"]


def test_peer_need_not_run_the_replicas_of_a_role_that_it_lacks() -> None:
    own_roles, peer_roles = frozenset({"controller", "database"}), frozenset({"database"})
    assert not find_degraded_items(parse_health("nova-api"), own_roles, parse_health("ssh"), peer_roles)


@pytest.mark.parametrize(
    ("own", "effective", "is_split"), [("a", "a", True), ("b", "b", False), ("a", "new", False)], ids=str
)
def test_plan_announces_that_a_node_keeps_the_old_value_of_a_shared_secret(
    own: str, effective: str, is_split: bool
) -> None:
    deployed, other = build_nodes(("compute", "compute"), "password")
    nodes = [
        replace(deployed, secrets={("password",): SecretDigests(frozenset({"a"}), frozenset({"new"}))}),
        replace(other, keys=(), secrets={("password",): SecretDigests(frozenset({own}), frozenset({effective}))}),
    ]
    assert any("will keep a different value" in warning for warning in plan(nodes).interruptions) is is_split

"""The parsers of the health checks, with the formats of Pacemaker 1.1.12 and HAProxy 1.5."""

import pytest

from configdb_sync.fuel.nodes.health import CHECKS, MEMBERSHIP, HealthSample, get_program, parse_health
from configdb_sync.fuel.nodes.remote.command_output import CommandOutput
from configdb_sync.fuel.nodes.supervisors import plan_restart

HEADER = (
    "# pxname,svname,qcur,qmax,scur,smax,slim,stot,bin,bout,dreq,dresp,ereq,econ,eresp,wretr,wredis,status,weight,act,"
    "bck,chkfail\n"
)
ENGINE = "pacemaker:p_heat-engine"


def build_resource(name: str, node: str = "n1", failed: str = "false", agent: str = "x") -> str:
    return f"""<resource id="{name}" resource_agent="ocf::fuel:{agent}" role="Started" active="true" orphaned="false"
        managed="true" failed="{failed}" failure_ignored="false" nodes_running_on="1" >
        <node name="{node}" id="1" cached="false"/></resource>"""


def build_clone(name: str, node: str = "n1", failed: str = "false") -> str:
    instances = build_resource(name, node, failed) + build_resource(name, "n3")
    return f'<clone id="clone_{name}" multi_state="false" unique="false" managed="true">{instances}</clone>'


def build_cluster(resources: str = "", failures: str = "", constraints: str = "") -> str:
    return f"""<cluster node="n1"><crm_mon version="1.1.12">
        <summary><current_dc present="true" name="n2" id="2" with_quorum="true" /></summary>
        <nodes><node name="n1" id="1" online="true" standby="false" maintenance="false" unclean="false" /></nodes>
        <resources>{resources}</resources><failures>{failures}</failures></crm_mon>
        <constraints>{constraints}</constraints><process program="heat-engine" pid="7"/></cluster>"""


def build_outputs(**texts: str) -> dict[str, CommandOutput]:
    texts = {"init": "upstart", **texts}
    return {check.name: CommandOutput(texts.get(check.name, "").encode(), b"", 0) for check in CHECKS}


def parse(**texts: str) -> HealthSample:
    return parse_health(build_outputs(**texts))


def test_absent_peers_are_neither_checked_nor_unchecked() -> None:
    assert parse() == HealthSample(checked=("services",))


@pytest.mark.parametrize(
    ("node", "failed", "operation", "failure_node", "expected"),
    [
        ("n1", "false", "monitor_20000", "n1", ("7", False)),
        ("n1", "true", "monitor_20000", "n1", (None, True)),
        ("n2", "false", "start_0", "n1", (None, True)),
        ("n2", "true", "start_0", "n2", (None, False)),
        ("n2", "false", "monitor_0", "n1", (None, False)),
    ],
    ids=["recovered", "failed", "given up", "failed elsewhere", "not installed"],
)
def test_clone_is_judged_on_this_node(
    node: str, failed: str, operation: str, failure_node: str, expected: tuple[str | None, bool]
) -> None:
    failure = f'<failure op_key="p_heat-engine_{operation}" node="{failure_node}" exitcode="7" />'
    health = parse(pacemaker=build_cluster(build_clone("p_heat-engine", node, failed), failure))
    assert (health.healthy.get(ENGINE), ENGINE in health.unhealthy) == expected


@pytest.mark.parametrize(
    ("old", "new"), [('managed="true"', 'managed="false"'), ('maintenance="false"', 'maintenance="true"')]
)
def test_daemon_in_maintenance_is_healthy_but_unmanaged(old: str, new: str) -> None:
    text = build_cluster(build_clone("p_heat-engine"))
    assert not parse(pacemaker=text).unmanaged
    health = parse(pacemaker=text.replace(old, new))
    assert health.unmanaged == {"heat-engine"}
    assert ENGINE in health.healthy


@pytest.mark.parametrize("flag", ["with_quorum", "online", "standby", "unclean"])
def test_node_must_be_a_full_member(flag: str) -> None:
    text, true, false = build_cluster(), f'{flag}="true"', f'{flag}="false"'
    assert MEMBERSHIP in parse(pacemaker=text).healthy
    flipped = text.replace(true, false) if true in text else text.replace(false, true)
    assert parse(pacemaker=flipped).unhealthy == {MEMBERSHIP}


@pytest.mark.parametrize("primitive", ["p_nova_compute_ironic", "p_nova_compute_vmware_vcenter-a", "p_hypervisor"])
def test_connections_of_a_daemon_that_may_move_do_not_count(primitive: str) -> None:
    cluster = build_cluster(build_resource(primitive, "n2", agent="nova-compute") + build_clone("p_heat-engine"))
    healthy = parse(pacemaker=cluster, rabbitmq="5 nova-compute\n6 heat-engine").healthy
    assert ("rabbitmq:nova-compute" in healthy, "rabbitmq:heat-engine" in healthy) == (False, True)


@pytest.mark.parametrize(
    ("primitive", "agent", "program"),
    [
        ("p_nova_compute_vmware_vcenter-a", "nova-compute", "nova-compute"),
        ("p_ceilometer_agent_compute_vmware_vcenter_a", "ceilometer-agent-compute", "ceilometer-polling"),
        ("p_neutron-plugin-openvswitch-agent", "neutron-ovs-agent", "neutron-openvswitch-agent"),
        ("p_hypervisor", "nova-compute", "nova-compute"),
        ("p_cinder-volume", "anything", "cinder-volume"),
    ],
)
def test_resource_agent_gives_the_program(primitive: str, agent: str, program: str) -> None:
    cluster = build_cluster(build_resource(primitive, agent=agent)).replace("heat-engine", program)
    assert plan_restart([program], build_outputs(pacemaker=cluster))[:3] == ["pacemaker", program, primitive]
    assert [mark for item, mark in parse(pacemaker=cluster).healthy.items() if get_program(item) == program] == ["7"]


def test_each_resource_of_a_program_needs_a_process_and_is_restarted() -> None:
    nodes = {"a": "n1", "b": "n1", "c": "n2"}
    cluster = build_cluster("".join(build_resource(name, node, agent="heat-engine") for name, node in nodes.items()))
    assert plan_restart(["heat-engine"], build_outputs(pacemaker=cluster)) == [
        *("pacemaker", "heat-engine", "a", "", "n1", "", "shared"),
        *("pacemaker", "heat-engine", "b", "", "n1", "", "shared"),
    ]
    assert parse(pacemaker=cluster).healthy.keys() == {MEMBERSHIP, "pacemaker:c@heat-engine"}
    complete = cluster.replace("</cluster>", '<process program="heat-engine" pid="8"/></cluster>')
    assert parse(pacemaker=complete).healthy["pacemaker:b@heat-engine"] == "7 8"


@pytest.mark.parametrize(
    ("status", "mark", "is_unhealthy"),
    [("UP", "4", False), ("no check", "2", False), ("UP 2/3", None, False), ("DOWN 1/30", None, True)],
)
def test_all_checked_rows_of_a_backend_must_be_up(status: str, mark: str | None, is_unhealthy: bool) -> None:
    rows = "".join(f"api,node-1,0,0,0,1,,9,0,0,,0,,0,0,0,0,{value},1,1,0,2\n" for value in (status, "UP"))
    health = parse(haproxy=HEADER + rows)
    assert (health.healthy.get("haproxy:api"), bool(health.unhealthy)) == (mark, is_unhealthy)


def test_check_that_saw_nothing_is_not_reported_as_done() -> None:
    health = parse(haproxy=HEADER, apache="9\n000 horizon\n401 placement_wsgi")
    assert health.unchecked.keys() == {"HAProxy backends", "Apache applications"}
    assert (set(health.healthy), set(health.unhealthy)) == ({"apache:apache2", "apache:placement_wsgi"}, set())


@pytest.mark.parametrize(
    "texts",
    [
        {"pacemaker": '<!DOCTYPE a [<!ENTITY b "c">]><cluster node="&b;"/>'},
        {"pacemaker": '<cluster node="n1">'},
        {"pacemaker": build_cluster(build_resource("a'b"))},
        {"haproxy": "a,b\n1,2"},
        {"haproxy": HEADER + "\x1b[2J,node-1"},
        {"apache": "1\n200 \x1b"},
        {"rabbitmq": "heat-engine"},
    ],
)
def test_malformed_output_is_rejected(texts: dict[str, str]) -> None:
    with pytest.raises(ValueError, match=r"malformed|document"):
        parse(**texts)


@pytest.mark.parametrize(
    ("item", "program"),
    [
        (ENGINE, "heat-engine"),
        ("rabbitmq:heat-engine", "heat-engine"),
        ("pacemaker:p_ceilometer-agent-central", "ceilometer-polling"),
        ("haproxy:keystone-2", "keystone-admin"),
        ("ifup@eth0:1", "ifup@eth0:1"),
    ],
)
def test_item_names_its_program(item: str, program: str) -> None:
    assert get_program(item) == program


@pytest.mark.parametrize(
    "constraint",
    [
        '<rsc_order first="nova-api" then="clone_neutron-l3-agent"/>',
        '<rsc_colocation with-rsc="clone_nova-api" rsc="clone_neutron-l3-agent"/>',
        '<rsc_order><resource_set><resource_ref id="nova-api"/><resource_ref id="neutron-l3-agent"/></resource_set>'
        "</rsc_order>",
    ],
)
def test_restart_stops_no_unlisted_resource_even_indirectly(constraint: str) -> None:
    programs = ["nova-cert", "nova-api", "neutron-l3-agent"]
    constraints = f'<rsc_order first="clone_nova-cert" then="clone_nova-api"/>{constraint}'
    outputs = build_outputs(pacemaker=build_cluster("".join(map(build_clone, programs)), constraints=constraints))
    assert plan_restart(programs[:2], outputs) == []
    assert plan_restart(programs, outputs).count("pacemaker") == len(programs)


@pytest.mark.parametrize("application", ["ceilometer", "ceilometer_wsgi"])
def test_api_under_apache_is_not_started_through_init(application: str) -> None:
    steps = plan_restart(["nova-api", "ceilometer-api"], build_outputs(apache=f"9\n000 {application}"))
    assert steps == ["apache", "ceilometer-api", "init", "nova-api"]


def test_old_daemons_prove_nothing_while_a_crashed_daemon_waits_for_pacemaker() -> None:
    running = build_cluster(build_clone("p_heat-engine"))
    crashed = running.replace('<process program="heat-engine" pid="7"/>', "")
    assert [parse(init="upstart\nage 900", pacemaker=text).age for text in (running, crashed)] == [900, 0]

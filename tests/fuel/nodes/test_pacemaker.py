"""The real scripts check and restart the resources of a real Pacemaker cluster of three nodes.

The daemons are stand-ins. Each test breaks a different one, so that the tests can share the cluster.
"""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes import services
from configdb_sync.fuel.nodes.health import MEMBERSHIP, QUORUM_ITEM
from configdb_sync.fuel.nodes.remote.commands import CommandBuilder
from configdb_sync.fuel.nodes.remote.programs import build_daemons_arguments
from tests.fuel.nodes.containers import Container, connect, run_container

NODE_IDS = ("1", "2", "3")
CLONES = ("p_heat-engine", "murano-engine", "sahara-engine", "nova-cert", "neutron-l3-agent", "neutron-metadata-agent")
POLLING = "p_ceilometer-agent-central"
SHARED = {
    "p_nova_compute_ironic": ("nova-compute", "nova-compute"),
    "p_nova_compute_vmware_vcenter-a": ("nova-compute", "nova-compute"),
    "p_nova_compute_vmware_vcenter-b": ("nova-compute", "nova-compute"),
    "p_ceilometer_agent_compute_vmware_vcenter_a": ("ceilometer-polling", "ceilometer-agent-compute"),
    POLLING: ("ceilometer-polling", "ceilometer-agent-central"),
}
"""The program and the agent of the resources that Fuel creates for Ironic, Ceilometer and two vCenter clusters."""

COROSYNC = """
totem {
  version: 2
  cluster_name: test
  token: 30000
  # By default, links are pinged at a quarter of the token's timeout, and come up only after two replies.
  interface {
    linknumber: 0
    knet_ping_interval: 500
    knet_ping_timeout: 15000
  }
}
system {
  sched_rr: no
  move_to_root_cgroup: no
  allow_knet_handle_fallback: yes
}
quorum {
  provider: corosync_votequorum
}
nodelist {
%s}
"""
AGENT = """#!/bin/bash
program=$OCF_RESKEY_program
pid_file=/run/${OCF_RESOURCE_INSTANCE%:*}.pid
echo $1 >>/run/$program.actions
case $1 in
meta-data) echo '<resource-agent name="daemon"><version>1.0</version><parameters/><actions/></resource-agent>' ;;
monitor) [ -e $pid_file ] || exit 7 ;;
start)
    [ ! -e /run/$program.broken ] || { echo 'ocf-exit-reason:CANARY' >&2; exit 1; }
    user=$(id -u "${program%%-*}") || user=0
    setsid setpriv --reuid=$user bash -c "exec -a /usr/bin/$program sleep infinity" >/dev/null 2>&1 &
    echo $! >$pid_file ;;
stop)
    while [ -e /run/$program.slow ]; do touch /run/$program.stopping; sleep 0.1; done
    kill $(cat $pid_file)
    rm -f $pid_file ;;
*) exit 3 ;;
esac
"""


def build_primitive(name: str, program: str, agent: str = "daemon") -> str:
    return f"""<primitive id="{name}" class="ocf" provider="fuel" type="{agent}">
        <instance_attributes id="{name}-a"><nvpair id="{name}-p" name="program" value="{program}"/>
        <nvpair id="{name}-s" name="password" value="CANARY"/></instance_attributes></primitive>"""


def build_configuration() -> str:
    clones = "".join(
        f"""<clone id="clone_{name}">{build_primitive(name, name.removeprefix("p_"))}<meta_attributes id="{name}-m">
        <nvpair id="{name}-i" name="interleave" value="true"/></meta_attributes></clone>"""
        for name in CLONES
    )
    return f"""<configuration>
      <crm_config><cluster_property_set id="options"><nvpair id="o1" name="stonith-enabled" value="false"/>
        <nvpair id="o2" name="start-failure-is-fatal" value="false"/><nvpair id="o3" name="dc-deadtime" value="2s"/>
        <nvpair id="o4" name="load-threshold" value="10000%"/></cluster_property_set></crm_config>
      <nodes/>
      <resources>{clones}{build_primitive("vip__public", "vip")}{build_primitive(POLLING, "ceilometer-polling")}
      </resources>
      <constraints><rsc_order id="order" first="clone_neutron-metadata-agent" then="clone_neutron-l3-agent"/>
      </constraints>
      <rsc_defaults><meta_attributes id="defaults"><nvpair id="d1" name="migration-threshold" value="3"/>
        <nvpair id="d2" name="resource-stickiness" value="1"/></meta_attributes></rsc_defaults>
      <op_defaults><meta_attributes id="ops"><nvpair id="t" name="timeout" value="300"/></meta_attributes></op_defaults>
    </configuration>"""


def start_pacemaker(node: Container) -> None:
    members = "".join(f"node {{\nring0_addr: 10.0.0.{n}\nname: host{n}.test\nnodeid: {n}\n}}\n" for n in NODE_IDS)
    node.run("mount -t tmpfs none /etc/corosync; mount -t tmpfs none /usr/lib/ocf/resource.d")
    node.write("/etc/corosync/corosync.conf", COROSYNC % members)
    for agent in {"daemon", *(agent for _, agent in SHARED.values())}:
        node.write(f"/usr/lib/ocf/resource.d/fuel/{agent}", AGENT)
    node.write("/run/configuration.xml", build_configuration())
    node.run("""
        mkdir -p /var/lib/corosync /var/lib/pacemaker/cib /var/log/pacemaker
        export CIB_file=/run/cib.xml
        cibadmin --empty >$CIB_file
        cibadmin --replace --scope configuration --xml-file /run/configuration.xml
        cp $CIB_file /var/lib/pacemaker/cib
        chown -R hacluster:haclient /var/lib/pacemaker /var/log/pacemaker""")
    node.start("corosync -f")
    node.wait_for_command("corosync-cmapctl")
    node.start("pacemakerd")


@pytest.fixture(scope="module")
def cluster(needs_pacemaker: None, needs_node_python: None) -> Iterator[list[Container]]:
    with ExitStack() as stack:
        nodes = [stack.enter_context(run_container(node_id)) for node_id in NODE_IDS]
        connect(nodes)
        for node in nodes:
            start_pacemaker(node)
        for node in nodes:
            wait_for_all(node)
        yield nodes


def wait_for_all(node: Container) -> None:
    items = {MEMBERSHIP, *(f"pacemaker:{name}" for name in (*CLONES, POLLING, "vip__public"))}
    assert not node.wait_for_health(lambda health: items <= health.healthy.keys()).unhealthy


def find_host(cluster: list[Container], resource: str) -> Container:
    location = cluster[0].run(f"crm_resource --wait; crm_resource --resource {resource} --locate")
    return next(node for node in cluster if f"host{node.node_id}.test" in location)


def test_clone_is_restarted_on_that_node_only(cluster: list[Container]) -> None:
    before = [node.wait_for_mark("pacemaker:p_heat-engine") for node in cluster]
    assert cluster[0].restart("heat-engine", "unknown", "vip__public") == {"heat-engine"}
    after = [node.check_health().healthy["pacemaker:p_heat-engine"] for node in cluster]
    assert after[0] != before[0]
    assert after[1:] == before[1:]
    assert "rsc_location" not in cluster[0].run("cibadmin --query")


def test_dead_daemon_is_not_healthy_although_pacemaker_shows_it_as_started(cluster: list[Container]) -> None:
    node = cluster[1]
    # Another user's process of that name neither hides the failure nor holds up the restart.
    node.start("setpriv --reuid=nobody bash -c 'exec -a /usr/bin/heat-engine sleep infinity'")
    node.run("kill $(cat /run/p_heat-engine.pid)")
    node.wait_for_health(lambda health: "pacemaker:p_heat-engine" not in health.healthy)
    assert "host2.test" in node.run("crm_resource --resource clone_p_heat-engine --locate")
    assert node.restart("heat-engine") == {"heat-engine"}


def test_daemon_that_cannot_start_is_an_error_and_can_be_repaired(cluster: list[Container]) -> None:
    node = cluster[0]
    node.run("touch /run/murano-engine.broken; crm_resource --resource murano-engine --node host1.test --fail")
    node.wait_for_command("crm_mon -1 --failcounts | grep 'murano-engine.*fail-count=3'")
    node.run("crm_resource --wait")
    assert [other.check_health().unhealthy for other in cluster] == [{"pacemaker:murano-engine"}, set(), set()]
    assert "CANARY" in node.run("crm_mon -1")
    check = CommandBuilder().build_command("health-pacemaker")
    output = node.run(CommandBuilder().build_command("health", *build_daemons_arguments(), "pacemaker", check))
    assert ("pacemaker exit 0" in output, "CANARY" in output) == (True, False)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(services, "SUPERVISOR_WAIT_SECONDS", 2)
        assert "did not start murano-engine" in str(node.restart("murano-engine"))
    node.run("crm_resource --wait; rm /run/murano-engine.broken")
    assert node.restart("murano-engine") == {"murano-engine"}
    wait_for_all(node)


def test_old_failure_is_cleaned_up_before_the_start(cluster: list[Container]) -> None:
    """A cleanup that races with the start can fail other resources. The probe shows when the cleanup ran."""
    node = cluster[2]
    node.run("crm_resource --wait; crm_resource --resource p_heat-engine --node host3.test --fail")
    node.wait_for_command("crm_mon -1 | grep 'p_heat-engine.*asyncmon'")
    node.run("crm_resource --wait; rm /run/heat-engine.actions")
    assert node.restart("heat-engine") == {"heat-engine"}
    actions = node.run("crm_resource --wait; grep -v meta-data /run/heat-engine.actions").split()
    assert actions[-1] == "start"
    assert sorted(actions) == ["monitor", "start", "stop"]
    assert "asyncmon" not in node.run("crm_mon -1 | grep p_heat-engine")


@pytest.mark.parametrize("signal", ["TERM", "KILL"])
def test_killed_restart_leaves_no_ban(cluster: list[Container], signal: str) -> None:
    node = cluster[0]
    node.run("crm_resource --wait; touch /run/sahara-engine.slow")
    with ThreadPoolExecutor() as pool:
        result = pool.submit(node.restart, "sahara-engine")
        node.wait_for_command("rm /run/sahara-engine.stopping")
        # Even if nothing removed the ban, Pacemaker would disregard it three minutes later.
        later = node.run("date -u -d '3 minutes' '+%F %TZ'")
        scores = node.run(f"crm_simulate --live-check --show-scores --set-datetime '{later}'")
        assert "clone_sahara-engine allocation score on host1.test: 0" in scores
        assert "rsc_location" in node.run("cibadmin --query")
        node.run(f"kill -{signal} -$(pgrep -o -x timeout)")
        assert isinstance(result.result(), NodeError)
    node.wait_for_command("! cibadmin --query | grep rsc_location")
    node.run("rm /run/sahara-engine.slow; crm_resource --wait; rm -f /run/sahara-engine.stopping")
    wait_for_all(node)


def test_operators_ban_is_kept(cluster: list[Container]) -> None:
    node, command = cluster[0], "crm_resource --resource clone_nova-cert --node host1.test"
    node.run(f"{command} --ban; crm_resource --wait")
    assert not node.check_health().unhealthy
    assert "cli-ban-clone_nova-cert-on-host1.test" in str(node.restart("nova-cert"))
    assert cluster[1].restart("nova-cert") == {"nova-cert"}
    node.run(f"cibadmin --query | grep cli-ban; {command} --clear; crm_resource --wait")


@pytest.mark.parametrize(("name", "value"), [("is-managed", "false"), ("target-role", "Stopped")])
def test_unmanaged_or_disabled_resource_is_left_alone(cluster: list[Container], name: str, value: str) -> None:
    node, command = cluster[0], "crm_resource --resource clone_nova-cert --meta"
    node.run(f"{command} --set-parameter {name} --parameter-value {value}; crm_resource --wait")
    assert node.restart("nova-cert") == set()
    assert ("nova-cert" in node.check_health().unmanaged) == (name == "is-managed")
    assert not node.check_health().unhealthy
    node.run(f"{command} --delete-parameter {name}; crm_resource --wait")


def test_agent_is_restarted_only_together_with_those_that_depend_on_it(cluster: list[Container]) -> None:
    assert cluster[0].restart("neutron-metadata-agent") == set()
    agents = ("neutron-metadata-agent", "neutron-l3-agent")
    assert cluster[0].restart(*agents) == set(agents)


def test_single_instance_is_restarted_only_by_its_node(cluster: list[Container]) -> None:
    host = find_host(cluster, POLLING)
    mark = host.wait_for_mark(f"pacemaker:{POLLING}")
    assert next(node for node in cluster if node != host).restart("ceilometer-polling") == set()
    assert host.restart("ceilometer-polling") == {"ceilometer-polling"}
    assert host.wait_for_mark(f"pacemaker:{POLLING}") != mark


def test_all_resources_of_a_program_are_checked_and_restarted(cluster: list[Container]) -> None:
    node = cluster[0]
    primitives = "".join(build_primitive(name, *SHARED[name]) for name in SHARED if name != POLLING)
    node.run(f"cibadmin --modify --allow-create --scope resources --xml-text '<resources>{primitives}</resources>'")
    for name in SHARED:
        preference = f'<rsc_location id="prefer-{name}" rsc="{name}" node="host1.test" score="100"/>'
        node.run(f"cibadmin --create --scope constraints --xml-text '{preference}'")
    node.run("crm_resource --wait")
    items = {f"pacemaker:{name}" for name in SHARED}
    node.wait_for_health(lambda health: all(health.healthy.get(item) for item in items))

    node.run("kill $(cat /run/p_nova_compute_vmware_vcenter-b.pid)")
    node.wait_for_health(lambda health: "pacemaker:p_nova_compute_vmware_vcenter-b" not in health.healthy)
    old_pids = node.run("cat /run/p_nova_compute*.pid /run/p_ceilometer*.pid").split()
    assert len(old_pids) == len(SHARED)
    assert cluster[1].restart("nova-compute", "ceilometer-polling") == set()
    assert node.restart("nova-compute", "ceilometer-polling") == {"nova-compute", "ceilometer-polling"}
    node.run("crm_resource --wait")
    health = node.wait_for_health(lambda health: all(health.healthy.get(item) for item in items))
    new_pids = {pid for item in items for pid in health.healthy[item].split()}
    assert len(new_pids - set(old_pids)) == len(SHARED)
    for name in SHARED:
        node.run(f"cibadmin --delete --xml-text '<rsc_location id=\"prefer-{name}\"/>'")
    for name in SHARED.keys() - {POLLING}:
        node.run(f"crm_resource --resource {name} --delete --resource-type primitive")
    node.run("crm_resource --wait")


def test_standby_is_unhealthy_but_the_virtual_ip_that_moves_is_not(cluster: list[Container]) -> None:
    host = find_host(cluster, "vip__public")
    mark = host.wait_for_mark("pacemaker:vip__public")
    host.run("crm_standby -v on; crm_resource --wait")
    assert find_host(cluster, "vip__public") != host
    health = host.check_health()
    assert (set(health.unhealthy), health.healthy["pacemaker:vip__public"]) == ({MEMBERSHIP}, mark)
    host.run("crm_standby -v off; crm_resource --wait")


@pytest.mark.needs("pacemaker", "node-python")
def test_silent_pacemaker_matters_only_where_it_is_configured() -> None:
    with run_container("4") as node:
        assert not node.check_health().unhealthy
        assert node.restart("heat-engine") == set()
        node.write("/var/lib/pacemaker/cib/cib.xml", build_configuration())
        health = node.check_health()
        assert health.unhealthy == {MEMBERSHIP}
        assert "Pacemaker resources" in health.unchecked
        assert "which programs Pacemaker runs" in str(node.restart("heat-engine"))


def test_quorum_is_required_again_only_if_it_is_ignored(cluster: list[Container]) -> None:
    node = cluster[1]
    for policy, is_restored in (("freeze", False), ("ignore", True)):
        node.run(f"crm_attribute --type crm_config --name no-quorum-policy --update {policy}")
        assert QUORUM_ITEM not in node.check_health().healthy
        assert node.services.require_quorum(["2"]) == {"2": None}
        assert (QUORUM_ITEM in node.check_health().healthy) == is_restored

"""The real scripts and parsers of the health checks, on what Fuel's own versions of the tools have printed.

The tools are stubs that replay recordings of Pacemaker 1.1, HAProxy 1.5 and 1.6, ``ss``, Upstart and Ceph.
"""

import os
import shlex
import shutil
import stat
from pathlib import Path

import pytest

from configdb_sync.fuel.nodes.health import MEMBERSHIP, QUORUM_ITEM, HealthSample
from tests.fuel.nodes.rooted_shell import RootedShell, create_shell
from tests.support.fixtures import make_writable, require_data
from tests.support.manifests import write_files

pytestmark = pytest.mark.needs("real-data")

NODE_19, NODE_20 = "node-19.test.domain.local", "node-20.test.domain.local"
ENGINE, POLLING = "pacemaker:p_heat-engine", "pacemaker:p_ceilometer-agent-central"
HAPROXY, RABBITMQ, VIP = "pacemaker:p_haproxy", "pacemaker:p_rabbitmq-server", "pacemaker:vip__management"
RESOURCES = {ENGINE, POLLING, HAPROXY, RABBITMQ, VIP}


@pytest.fixture
def shell(tmp_path: Path) -> RootedShell:
    """A node that has no init system and runs no daemon."""
    shell = create_shell(tmp_path)
    shell.install("initctl", "exit 127")
    return shell


def get_recording(name: str) -> Path:
    return require_data() / "recorded/nodes" / name


def replay(name: str) -> str:
    """Return a shell command that prints a recording."""
    return f"cat {shlex.quote(str(get_recording(name)))}"


def check_health(shell: RootedShell, node_id: str = "19") -> HealthSample:
    health = shell.services.check_health([node_id])[node_id]
    assert isinstance(health, HealthSample), health
    assert health.unchecked.keys() <= {"services"}
    return health


def check_pacemaker(shell: RootedShell, recording: str, node: str, pids: dict[str, int]) -> HealthSample:
    shell.configure_pacemaker({f"p_{program}": program for program in pids})
    shell.install("crm_mon", f'[ "$*" = "--inactive --as-xml" ] && {replay(recording)}')
    shell.install("cibadmin", replay("constraints-1.1.14.xml"))
    shell.install("crm_node", f"echo {node}")
    shell.install("crm_attribute", "echo stop")
    for program, pid in pids.items():
        shell.processes.add(pid, program.partition("-")[0], program)
        shell.processes.add(pid + 100, "nobody", program, age=60)
    return check_health(shell)


@pytest.mark.parametrize(
    ("state", "node", "failed"),
    [
        ("healthy", NODE_19, set()),
        ("heat-engine-crashing", NODE_19, {ENGINE}),
        ("heat-engine-crashing", NODE_20, set()),
        ("failed-stop", NODE_19, {HAPROXY, RABBITMQ, VIP}),
        ("failed-stop", NODE_20, {HAPROXY, RABBITMQ, VIP}),
    ],
)
def test_pacemaker_1_1_14_shows_what_has_failed_on_the_node(
    shell: RootedShell, state: str, node: str, failed: set[str]
) -> None:
    health = check_pacemaker(shell, f"crm_mon-1.1.14-{state}.xml", node, {"heat-engine": 7, "ceilometer-polling": 8})
    assert health.unhealthy == failed
    assert health.healthy.keys() == {MEMBERSHIP, QUORUM_ITEM} | RESOURCES - failed


def test_pacemaker_1_1_12_shows_a_whole_controller(shell: RootedShell) -> None:
    pids = {"heat-engine": 7, "cinder-volume": 8, "neutron-l3-agent": 9}
    health = check_pacemaker(shell, "crm_mon-1.1.12-fuel-controller.xml", "node-3", pids)
    # A failure of cinder-volume is on record, but it has recovered.
    assert health.unhealthy == set()
    assert {program: health.healthy[f"pacemaker:p_{program}"] for program in pids} == {
        program: str(pid) for program, pid in pids.items()
    }
    assert {MEMBERSHIP, RABBITMQ, VIP, "pacemaker:p_mysql", "pacemaker:p_zabbix-server"} <= health.healthy.keys()
    assert "pacemaker:p_neutron-dhcp-agent" not in health.healthy, "it is started, but has no process"


@pytest.mark.parametrize("version", ["1.5", "1.6"])
@pytest.mark.parametrize(("node_id", "down"), [("19", {"haproxy:heat-api"}), ("20", set())])
def test_haproxy_shows_the_rows_of_the_node(shell: RootedShell, version: str, node_id: str, down: set[str]) -> None:
    (shell.root / "var/lib/haproxy").mkdir(parents=True)
    os.mknod(shell.root / "var/lib/haproxy/stats", stat.S_IFSOCK | 0o600)
    shell.install("socat", replay(f"haproxy-{version}-show-stat.csv"))
    health = check_health(shell, node_id)
    assert health.unhealthy == down
    assert len(health.healthy) == 21 - len(down)


@pytest.mark.parametrize("version", ["3.12", "4.3"])
def test_ss_shows_the_oldest_connection_of_each_daemon(shell: RootedShell, version: str) -> None:
    jobs = {"nova-conductor": 7, "neutron-openvswitch-agent": 5, "nova-scheduler": 3}
    shell.install_upstart(jobs)
    shell.processes.add(7, "nova", "nova-conductor", sockets=[116636])
    shell.processes.add(8, "nova", "renamed-worker", parent=7, sockets=[116635])
    shell.processes.add(5, "neutron", "neutron-openvswitch-agent", sockets=[116629])
    shell.processes.add(3, "nova", "nova-scheduler", sockets=[100])
    shell.processes.add(4, "nobody", "nova-scheduler", sockets=[116629])
    shell.install("ss", replay(f"ss-{version}.txt"))
    expected = {"rabbitmq:nova-conductor": "116635", "rabbitmq:neutron-openvswitch-agent": "116629"}
    assert check_health(shell).healthy == expected | {job: str(pid) for job, pid in jobs.items()}


@pytest.mark.parametrize(
    ("recording", "count", "running", "stopped"),
    [
        ("fuel-controller", 20, {"nova-scheduler": "11507", "heat-api-cloudwatch": "9790"}, "heat-engine"),
        ("ceph", 5, {"ceph-mon (ceph/single)": "2527", "ceph-osd (ceph/3)": "3053"}, "ceph-osd-all"),
    ],
)
def test_upstart_shows_the_running_jobs(
    shell: RootedShell, recording: str, count: int, running: dict[str, str], stopped: str
) -> None:
    listing = replay(f"initctl-list-{recording}.txt")
    shell.install("initctl", f"case $1 in version) echo 'init (upstart 1.12.1)' ;; list) {listing} ;; esac")
    health = check_health(shell)
    jobs = health.healthy
    assert stopped in health.stopped
    assert len(jobs) == count
    assert running.items() <= jobs.items()
    assert stopped not in jobs


def test_each_application_in_fuels_virtual_hosts_is_asked_at_its_own_address(shell: RootedShell) -> None:
    shutil.copytree(get_recording("apache2-fuel-9.2"), shell.root / "etc/apache2")
    make_writable(shell.root)
    write_files(shell.root, {"var/run/apache2/apache2.pid": "137\n"})
    shell.processes.add(137, "root", "/usr/sbin/apache2 -k start")
    statuses = {"192.168.0.4:5000/": 300, "192.168.0.4:35357/": 500, "192.168.0.4:80/horizon": 302}
    cases = "".join(f"*' http://{address}') echo {status} ;;\n" for address, status in statuses.items())
    shell.install("curl", f"case $* in\n{cases}*) exit 7 ;;\nesac")
    health = check_health(shell)
    assert health.healthy.keys() == {"apache:apache2", "apache:keystone-main", "apache:horizon"}
    assert health.unhealthy == {"apache:keystone-admin"}


def test_ceph_shows_the_local_osds_that_are_in_the_cluster(shell: RootedShell) -> None:
    for osd_id in (0, 1):
        (shell.root / f"var/lib/ceph/osd/ceph-{osd_id}").mkdir(parents=True)
    shell.install("ceph", replay("ceph-osd-dump-2016.txt"))
    health = check_health(shell)
    assert health.healthy == {"ceph:osd.1": "8"}
    assert not health.unhealthy

"""The probes under Python 2.7, against real MariaDB with Galera, dnsmasq and network namespaces.

The daemons only sleep. The tables have those columns of Mitaka's that the probes read.
"""

import shlex
from collections.abc import Iterator
from unittest import mock

import pytest

from configdb_sync.fuel.nodes.readiness import GALERA_ITEM, get_item_kind
from tests.fuel.nodes.containers import Container, run_container
from tests.fuel.nodes.small_services import install_upstart, start_job
from tests.support.fixtures import require_data

PASSWORD = "Canary7password"
DATABASE = f"[database]\nconnection = mysql+pymysql://service:{PASSWORD}@127.0.0.1:3307/cloud\n"
SERVER_OPTIONS = "--no-defaults --user=root --datadir=/var/lib/mysql --innodb-log-file-size=8M --skip-name-resolve"
GALERA_OPTIONS = (
    "--wsrep-on --wsrep-provider=/usr/lib/galera/libgalera_smm.so --wsrep-cluster-address=gcomm:// --binlog-format=ROW"
    " --wsrep-node-address=127.0.0.1 --wsrep-provider-options=gcache.size=4M"
)
NEUTRON_TABLES = """
CREATE TABLE agents (id TEXT, host TEXT, admin_state_up BOOL);
CREATE TABLE routers (id TEXT, admin_state_up BOOL);
CREATE TABLE routerl3agentbindings (router_id TEXT, l3_agent_id TEXT);
CREATE TABLE ports (id TEXT, device_id TEXT, device_owner TEXT, admin_state_up BOOL);
CREATE TABLE networks (id TEXT, admin_state_up BOOL);
CREATE TABLE networkdhcpagentbindings (network_id TEXT, dhcp_agent_id TEXT);
CREATE TABLE subnets (network_id TEXT, enable_dhcp BOOL);
INSERT INTO agents VALUES ('own', 'host1.test', 1), ('peer', 'host2.test', 1);
INSERT INTO routers VALUES ('r', 1), ('disabled', 0), ('moved', 1);
INSERT INTO routerl3agentbindings VALUES ('r', 'own'), ('disabled', 'own'), ('moved', 'peer');
INSERT INTO ports VALUES ('029e9d24-9b00', 'r', 'network:router_gateway', 1), ('x', 'r', 'network:router_interface', 0);
INSERT INTO networks VALUES ('n', 1), ('disabled', 0), ('moved', 1), ('static', 1);
INSERT INTO networkdhcpagentbindings VALUES ('n', 'own'), ('disabled', 'own'), ('moved', 'peer'), ('static', 'own');
INSERT INTO subnets VALUES ('n', 1), ('disabled', 1), ('moved', 1), ('static', 0);
"""
# It has a worker, and keeps its log open.
DAEMON = """
import os, signal, sys
log = open("/var/log/%s.log" % os.path.basename(sys.argv[0]), "a")
os.fork()
os.close(1)
signal.pause()
"""


@pytest.fixture(scope="module")
def node(needs_containers: None, needs_node_python: None, needs_mariadb: None) -> Iterator[Container]:
    with run_container("1") as container:
        install_upstart(container)
        container.run(f"ln -s /usr/bin/mariadb /run/bin/mysql; mariadb-install-db {SERVER_OPTIONS}")
        container.start(f"mariadbd {SERVER_OPTIONS} {GALERA_OPTIONS} --port=3307 --socket=/run/mysql.sock")
        container.wait_for_command("mysql --no-defaults --socket=/run/mysql.sock -e 'CREATE DATABASE cloud'")
        run_sql(container, f"GRANT ALL ON cloud.* TO service IDENTIFIED BY '{PASSWORD}'; {NEUTRON_TABLES}")
        yield container


def run_sql(node: Container, statements: str) -> None:
    node.run(f"mysql --no-defaults --socket=/run/mysql.sock cloud -e {shlex.quote(statements)}")


def start_daemon(node: Container, program: str, config: str) -> str:
    """Start a daemon, and return the path of its file."""
    user = program.partition("-")[0]
    path = f"/etc/{user}/{program}.conf"
    node.write(path, config)
    node.write(f"/run/bin/{program}", DAEMON)
    node.run(f"install -o {user} /dev/null /var/log/{program}.log")
    start_job(node, program, f"setpriv --reuid={user} python2.7 /run/bin/{program} --config-file={path}")
    return path


def read_states(node: Container, kind: str) -> dict[str, str]:
    """Return "up", or what is wrong, for each item of a kind."""
    health = node.check_health()
    assert PASSWORD not in repr(health)
    states = {**dict.fromkeys(health.healthy, "up"), **health.reasons}
    return {item.partition(":")[2]: state for item, state in states.items() if get_item_kind(item) == kind}


def test_router_needs_its_namespace_and_interfaces_until_it_is_deleted(node: Container) -> None:
    path = start_daemon(node, "neutron-l3-agent", f"[DEFAULT]\nexternal_network_bridge = br-ex\n{DATABASE}")
    assert node.check_health().unhealthy >= {"router:r", "bridge:external"}
    node.run("ip link add name br-ex type bridge; ip netns add qrouter-r; touch /run/netns/qrouter-half-made")
    assert read_states(node, "bridge") == {"external": "up"}
    assert read_states(node, "router") == {"r": "one of its interfaces is missing"}
    node.run("ip link add name tap0 type veth peer name qg-029e9d24-9b netns qrouter-r")
    assert read_states(node, "router") == {"r": "up"}

    run_sql(node, "DELETE FROM routers WHERE id = 'r'")
    assert node.check_health().list_unassigned({"router:r"}) == {"router:r"}
    node.write(path, DATABASE.replace("service:", "stranger:"))
    assert not node.check_health().list_unassigned({"router:r"}), "a failed query proves no deletion"
    assert "cannot query" in read_states(node, "router")["*"]
    assert read_states(node, "bridge") == {"external": "up"}
    node.write(path, "[DEFAULT]\nagent_mode = dvr\n")
    assert read_states(node, "router") == {}


@pytest.mark.needs("dnsmasq")
def test_network_needs_a_dnsmasq_in_its_namespace(node: Container) -> None:
    start_daemon(node, "neutron-dhcp-agent", DATABASE)
    command = "ip netns exec qdhcp-n dnsmasq --conf-file= --user=root --leasefile-ro --dhcp-range=10.1.0.0,static"
    node.run(f"ip netns add qdhcp-n; {command} '--server=8.8.8.8 8.8.4.4' || true")
    assert read_states(node, "dhcp") == {"n": "dnsmasq is not running"}
    node.run(f"{command} --server=8.8.8.8")
    assert read_states(node, "dhcp") == {"n": "up"}


def test_backend_needs_a_new_heartbeat_and_no_error_in_the_log(node: Container) -> None:
    shared_host = "node-2.test.domain.local"
    run_sql(
        node,
        "CREATE TABLE services (host TEXT, `binary` TEXT, deleted BOOL, updated_at DATETIME);"
        f"INSERT INTO services VALUES ('{shared_host}@LVM-backend', 'cinder-volume', 0, UTC_TIMESTAMP()),"
        " ('host1.test@other', 'cinder-volume', 0, UTC_TIMESTAMP())",
    )
    config = f"[DEFAULT]\nenabled_backends = LVM-backend, other\n[LVM-backend]\nbackend_host = {shared_host}\n"
    start_daemon(node, "cinder-volume", config + DATABASE)
    assert read_states(node, "volume") == dict.fromkeys(("LVM-backend", "other"), "no recent heartbeat")

    run_sql(node, "UPDATE services SET updated_at = UTC_TIMESTAMP() + INTERVAL 1 DAY")
    log = (require_data() / "recorded/services/log-errors.txt").read_text()
    node.write("/var/log/cinder-volume.log", log.replace(" 11652 ", " 1 "))
    assert read_states(node, "volume") == {"LVM-backend": "up", "other": "up"}, "the error is an earlier process's"
    worker_pid = node.run("pgrep -P $(cat /run/cinder-volume.pid)")
    node.write("/var/log/cinder-volume.log", log.replace(" 11652 ", f" {worker_pid} "))
    assert read_states(node, "volume") == {"LVM-backend": "its driver has failed to start", "other": "up"}


def test_each_database_of_a_daemon_is_tried_as_the_services_user(node: Container) -> None:
    path = start_daemon(node, "nova-api", DATABASE)
    assert read_states(node, "database") == {"nova-api": "up"}
    for old, new in [(PASSWORD, f"{PASSWORD}x"), ("/cloud", "/clod"), ("://", ":/")]:
        node.write(path, DATABASE + DATABASE.replace("[", "[api_").replace(old, new))
        expected = "cannot query the database that the option api_database/connection points to"
        assert expected in read_states(node, "database")["nova-api"]
    node.write(path, DATABASE)
    node.run(f"chmod 600 {path}")
    assert "the probe failed" in read_states(node, "database")["nova-api"], "only root can read the file"


def test_failure_of_one_probe_leaves_the_results_of_the_others(node: Container) -> None:
    paths = [start_daemon(node, program, DATABASE) for program in ("glance-api", "glance-registry", "heat-engine")]
    node.write(paths[0], f"{DATABASE}a stray line\n")
    node.write(paths[1], DATABASE.replace(PASSWORD, f"{PASSWORD}x"))
    states = read_states(node, "database")
    assert states["glance-api"] == "the probe failed with ConfigFileParseError"
    assert (states["glance-registry"].startswith("cannot query"), states["heat-engine"]) == (True, "up")

    node.run(f"rm {paths[0]}; mkfifo {paths[0]}")  # Reading it never ends.
    with mock.patch("configdb_sync.fuel.nodes.health._PROBE_SECONDS", "10"):
        states = read_states(node, "database")
    node.run(f"rm {paths[0]}")
    assert (states["glance-api"], states["heat-engine"]) == ("the probe timed out", "up")


def test_galera_member_is_asked_for_its_own_state(node: Container) -> None:
    settings = {"USERNAME": "service", "PASSWORD": PASSWORD, "HOST": "127.0.0.1", "PORT": "3307"}
    lines = "".join(f'MYSQL_{name}="{value}"\n' for name, value in settings.items())
    node.write("/etc/wsrepclustercheckrc", f"{lines}touch /run/executed\n")
    node.wait_for_mark(GALERA_ITEM)
    run_sql(node, "SET GLOBAL wsrep_desync = ON")
    health = node.wait_for_health(lambda health: GALERA_ITEM in health.unhealthy)
    assert health.reasons[GALERA_ITEM] == "Donor/Desynced, Primary"
    node.run("test ! -e /run/executed")


def test_only_a_listener_of_the_service_is_taken_for_its_api(node: Container) -> None:
    node.write("/run/reject", r"sed -n '/^\r$/q'; printf 'HTTP/1.0 401 No\r\n\r\n'")
    for user, port in [("glance", 9292), ("nobody", 9191)]:
        node.start(f"setpriv --reuid={user} socat TCP-LISTEN:{port},bind=127.0.0.7,fork EXEC:'sh /run/reject'")
        node.wait_for_command(f"ss -ltn | grep -q :{port}")
    assert read_states(node, "api") == {"glance-api": "up"}

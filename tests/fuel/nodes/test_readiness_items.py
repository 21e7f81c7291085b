"""The probes of the APIs and of Galera, with recordings of Mitaka's services and with a real Keystone."""

import csv
import json
import re
import shutil
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest import mock
from urllib.parse import urlsplit
from wsgiref.simple_server import demo_app, make_server

import pytest

from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes import health
from configdb_sync.fuel.nodes.health import CHECKS, HealthSample, get_program, parse_health
from configdb_sync.fuel.nodes.readiness import GALERA_ITEM, PROBED_APIS
from configdb_sync.fuel.nodes.remote.command_output import split_check_outputs
from tests.fuel.nodes.rooted_shell import NODE, RootedShell, create_shell
from tests.fuel.nodes.test_health import parse
from tests.peers.keystone import PASSWORD, Keystone
from tests.peers.scripted_http import run_server
from tests.support.fixtures import require_data
from tests.support.manifests import write_files


@pytest.fixture
def shell(tmp_path: Path) -> RootedShell:
    shell = create_shell(tmp_path)
    shell.install_upstart({})
    return shell


def read_recording(name: str) -> str:
    return (require_data() / "recorded" / name).read_text()


def take_sample(shell: RootedShell) -> HealthSample:
    sample = shell.services.check_health([NODE])[NODE]
    assert isinstance(sample, HealthSample), sample
    return sample


def probe_api(shell: RootedShell, name: str, url: str) -> HealthSample:
    """Return a sample of a node on which a local server has the place of an API."""
    port = urlsplit(url).port or 0
    write_files(shell.root, {"proc/net/tcp": f"header\n0: 00000000:{port:04X} 00000000:0000 0A 0:0 0:0 0 0 0 1\n"})
    table = [api._replace(port=port)._asdict() for api in PROBED_APIS if api.name == name]
    with mock.patch.object(health, "_API_TABLE", json.dumps(table)):
        return take_sample(shell)


@contextmanager
def serve_protected_api(keystone: Keystone, password: str) -> Iterator[str]:
    """Serve an application behind keystonemiddleware, as OpenStack's APIs are, and yield its URL."""
    from keystonemiddleware.auth_token import AuthProtocol

    options = {name.removeprefix("OS_").lower(): value for name, value in keystone.environ.items()}
    options |= {"auth_type": "password", "password": password, "interface": "public"}
    options["www_authenticate_uri"] = keystone.url
    with make_server("127.0.0.1", 0, AuthProtocol(demo_app, options)) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def test_real_keystone_refuses_the_made_up_user(shell: RootedShell, keystone: Keystone) -> None:
    assert "api:keystone-main" in probe_api(shell, "keystone-main", keystone.url).healthy


@pytest.mark.filterwarnings("ignore::DeprecationWarning")  # keystonemiddleware's dependencies warn on import
def test_api_with_a_wrong_service_password_is_unhealthy(shell: RootedShell, keystone: Keystone) -> None:
    with serve_protected_api(keystone, PASSWORD) as url:
        assert "api:glance-api" in probe_api(shell, "glance-api", url).healthy
    with serve_protected_api(keystone, "wrong") as url:
        sample = probe_api(shell, "glance-api", url)
    assert sample.describe(sample.unhealthy) == "api:glance-api (HTTP 503)"


@pytest.mark.parametrize("name", ["glance-api", "keystone-main"])
def test_no_made_up_name_is_used_twice(shell: RootedShell, name: str) -> None:
    response = b"HTTP/1.0 401 No\r\nContent-Length: 0\r\n\r\n"
    with run_server(response, response) as server:
        for _ in range(2):
            assert f"api:{name}" in probe_api(shell, name, server.url).healthy
    assert len(set(re.findall(rb"configdb-sync-probe-\w+", b" ".join(server.requests)))) == 2


def probe_status(shell: RootedShell, name: str, status: int | str) -> HealthSample:
    with run_server(f"HTTP/1.0 {status} Text\r\nContent-Length: 0\r\n\r\n".encode()) as server:
        return probe_api(shell, name, server.url)


@pytest.mark.slow
def test_recorded_statuses_tell_healthy_apis_from_broken_ones(shell: RootedShell) -> None:
    rows = csv.DictReader(read_recording("services/invalid-login-statuses.tsv").splitlines(), delimiter="\t")
    for row in rows:
        sample = probe_status(shell, row["service"].replace("keystone", "keystone-main"), row["status"])
        is_healthy = row["state"] == "healthy"
        assert (bool(sample.healthy), bool(sample.unhealthy)) == (is_healthy, not is_healthy)


@pytest.mark.parametrize(("status", "reason"), [("invalid", "no response"), (200, "HTTP 200")])
def test_api_that_does_not_refuse_the_credentials_is_not_healthy(shell: RootedShell, status: int, reason: str) -> None:
    sample = probe_status(shell, "nova-api", status)
    assert (sample.healthy, sample.unhealthy, sample.reasons) == ({}, frozenset(), {"api:nova-api": reason})


def test_check_whose_items_are_all_down_is_not_reported_as_done() -> None:
    assert parse(volumes="volume:* down new its driver has failed to start").checked == ("services",)


def test_sample_has_the_ages_of_the_youngest_daemon_and_of_the_init_system(shell: RootedShell) -> None:
    shutil.rmtree(shell.root / "proc/1")
    shell.processes.add(1, "root", "/sbin/init", parent=0, age=9000)
    shell.processes.add(7, "root", "sshd", age=500)
    shell.processes.add(8, "nobody", "dnsmasq", age=2)
    shell.processes.add(9, "root", "sshd: root", parent=7, age=1)
    shell.install_upstart({"ssh": 7})
    sample = take_sample(shell)
    assert (sample.age, sample.uptime) == pytest.approx((500, 9000), abs=1)
    shell.processes.add(10, "heat", "heat-engine", age=30)  # Pacemaker's daemons have no job.
    assert take_sample(shell).age == pytest.approx(30, abs=1)


@pytest.mark.needs("real-data")
def test_each_api_behind_fuels_haproxy_is_probed() -> None:
    rows = csv.DictReader(read_recording("nodes/haproxy-1.6-show-stat.csv").splitlines())
    programs = {get_program(f"haproxy:{row['# pxname']}") for row in rows if row["svname"] == "node-19"}
    probed = {get_program(f"api:{api.name}") for api in PROBED_APIS} | {"aodh", "object-storage"}
    assert programs - probed <= {"horizon", "horizon-ssl", "murano_rabbitmq", "mysqld", "nova-novncproxy"}


@pytest.mark.needs("real-data")
@pytest.mark.parametrize(
    ("state", "expected"),
    [
        ("synced", [True, True, True]),
        ("two-desynced", [True, False, False]),
        ("donor-and-joiner", [True, False, False]),
        ("non-primary", [True, True, False]),
    ],
)
def test_only_a_synced_galera_member_is_healthy(state: str, expected: list[bool]) -> None:
    members = re.split(r"node-\d+\n", read_recording(f"services/galera-{state}.txt"))[1:]
    assert [GALERA_ITEM in parse(galera=text).healthy for text in members] == expected


def test_galera_is_asked_only_on_a_node_with_a_database(shell: RootedShell) -> None:
    write_files(shell.root, {"etc/wsrepclustercheckrc": 'MYSQL_PASSWORD="CANARY"\n'})
    shell.install("mysql", 'echo "cannot connect: $*" >&2; exit 1')
    assert not take_sample(shell).unhealthy
    write_files(shell.root, {"var/lib/mysql/grastate.dat": ""})
    sample = take_sample(shell)
    assert sample.unhealthy == {GALERA_ITEM}
    assert "CANARY" not in repr(sample)


@pytest.mark.needs("real-data")
@pytest.mark.parametrize(
    ("state", "unhealthy"),
    [
        ("neutron-healthy", set()),
        ("neutron-no-dnsmasq-no-router", set()),
        ("keystone-no-database-cinder-no-backend", set()),
        ("keystone-500", {"keystone-admin", "keystone-main"}),
    ],
)
def test_checks_of_liveness_see_only_an_application_that_cannot_load(state: str, unhealthy: set[str]) -> None:
    lines = read_recording(f"services/health-{state}.txt").splitlines()
    lines += [f"{name} exit 0" for name in ("apis", "databases", "networks", "volumes", "galera")]
    sample = parse_health(split_check_outputs(lines, [check.name for check in CHECKS]))
    assert set(map(get_program, sample.unhealthy)) == unhealthy


def test_agent_without_a_namespace_of_its_kind_is_idle(shell: RootedShell) -> None:
    agents = {"neutron-l3-agent": 7, "neutron-dhcp-agent": 8, "neutron-server": 9}
    shell.install_upstart(agents)
    for program, pid in agents.items():
        shell.processes.add(pid, "neutron", program)
    write_files(shell.root, {"etc/neutron/neutron.conf": "", "var/run/netns/qdhcp-n": ""})
    files = shell.services.read_files({NODE: {"neutron_config": ()}})[NODE]
    assert not isinstance(files, NodeError)
    assert [daemon.program for daemon in files["neutron_config"].daemons if daemon.is_idle] == ["neutron-l3-agent"]


def test_check_without_an_item_is_not_reported_as_done() -> None:
    assert parse(rabbitmq="0 nova-compute", networks="router:* listed * ").checked == ("services",)


def test_no_module_is_imported_from_the_agents_working_directory(shell: RootedShell) -> None:
    """Fuel's agent runs commands in /tmp, where any user can create a json.py."""
    shell.install("python2.7", f"pwd >>{shell.root}/directories")
    take_sample(shell)
    assert set((shell.root / "directories").read_text().split()) == {"/"}

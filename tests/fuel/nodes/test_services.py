"""The real scripts that list, inspect and restart services, in a real shell.

Puppet is real. The init systems are stubs that print what the real tools print, and ``/proc`` is a directory.
"""

import shlex
import sys
from contextlib import nullcontext
from pathlib import Path
from unittest import mock

import pytest

from configdb_sync.basics.hiera.option_files import OPTION_FILES, OptionFile
from configdb_sync.errors import NodeError
from configdb_sync.fuel.mcollective.client import BusRpc
from configdb_sync.fuel.mcollective.outcomes import ErrorReply, NoReply
from configdb_sync.fuel.nodes.health import CHECKS, HealthSample
from configdb_sync.fuel.nodes.services import NodeServices
from tests.fuel.nodes.rooted_shell import NODE, RootedShell, create_shell, get_message, install_program, set_up_puppet
from tests.fuel.nodes.shell import ShellRpc
from tests.lab.laboratory import Laboratory
from tests.support.manifests import write_files

UPSTART_JOBS = """\
mountall-net stop/waiting
nova-compute start/running, process 2101
ceph-osd (ceph/0) start/running, process 1800
ceph-osd (ceph/1) start/running, process 1801
network-interface (eth0) start/running
ufw start/running
neutron-openvswitch-agent stop/waiting
libvirtd start/post-start, process 2200
\tpost-start process 2201
mysql stop/killed, process 2300
ssh start/running, process 1042
anacron start/running, process 3000
"""
SYSTEMD_UNITS = """\
ceph-osd@0.service      loaded active running Ceph object storage daemon
nova-compute.service    loaded active running OpenStack Compute
ntp.service             loaded active running LSB: Start NTP daemon
apt-daily.service       loaded active running Daily apt activities
"""
IDLE_SYSTEMD_UNITS = """\
nova-api.service    loaded failed   failed       OpenStack Compute API
nova-cert.service   loaded inactive dead         OpenStack Compute Cert
glance-api.service  loaded inactive dead   start OpenStack Image Service API
"""
INITCTL = f"""case $1 in
version) echo 'init (upstart 1.12.1)' ;;
list) printf %s {shlex.quote(UPSTART_JOBS)} ;;
esac"""
SYSTEMD_PROPERTIES = """\
MainPID=9\nId=apt-daily.service\nTriggeredBy=apt-daily.timer\n
MainPID=1800\nId=ceph-osd@0.service\n
MainPID=2101\nId=nova-compute.service\nTransient=no\n
MainPID=0\nId=ntp.service
"""
SYSTEMCTL = f"""case $* in
'list-units --type=service --full '*--no-legend*) printf %s {shlex.quote(SYSTEMD_UNITS)} ;;
'list-units --type=service --all --state=failed,inactive '*) printf %s {shlex.quote(IDLE_SYSTEMD_UNITS)} ;;
'show --property=Id,MainPID,Transient,TriggeredBy,Type -- apt-daily.'*) printf %s {shlex.quote(SYSTEMD_PROPERTIES)} ;;
*) exit 1 ;;
esac"""


@pytest.fixture
def shell(tmp_path: Path) -> RootedShell:
    return create_shell(tmp_path)


def list_running(shell: RootedShell, node_ids: list[str]) -> dict[str, object]:
    """Return the PIDs of each node's init services, None if it has no init system, or its error."""
    results: dict[str, object] = dict(shell.services.check_health(node_ids))
    for node_id, health in results.items():
        if isinstance(health, HealthSample):
            pids = {name: int(mark) for name, mark in health.healthy.items()}
            results[node_id] = pids if "services" in health.checked else None
    return results


def build_health_reply(init_output: bytes) -> bytes:
    lines = [b"init out " + line for line in init_output.split(b"\n")[:-1]]
    return b"\n".join([*lines, *(f"{check.name} exit 0".encode() for check in CHECKS)])


# Listing


def test_upstart_lists_only_the_jobs_that_run_a_process(shell: RootedShell) -> None:
    shell.install("initctl", INITCTL)
    shell.install("systemctl", SYSTEMCTL)  # Installed, but the node was not booted with it.
    write_files(shell.root, {"etc/init/anacron.conf": "task\nexec anacron\n"})
    expected = {"nova-compute": 2101, "ceph-osd (ceph/0)": 1800, "ceph-osd (ceph/1)": 1801, "ssh": 1042}
    assert list_running(shell, [NODE]) == {NODE: expected}


@pytest.mark.parametrize(
    ("has_systemd", "stopped"),
    [(False, {"mountall-net", "neutron-openvswitch-agent"}), (True, {"nova-api", "nova-cert"})],
)
def test_service_is_stopped_only_if_nothing_is_about_to_start_it(
    shell: RootedShell, has_systemd: bool, stopped: set[str]
) -> None:
    if has_systemd:
        (shell.root / "run/systemd/system").mkdir(parents=True)
    shell.install("initctl", INITCTL)
    shell.install("systemctl", SYSTEMCTL)
    health = shell.services.check_health([NODE])[NODE]
    assert isinstance(health, HealthSample)
    assert health.stopped == stopped


def test_systemd_lists_its_services_even_without_a_main_process(shell: RootedShell) -> None:
    (shell.root / "run/systemd/system").mkdir(parents=True)
    shell.install("initctl", INITCTL)
    shell.install("systemctl", SYSTEMCTL)
    assert list_running(shell, [NODE]) == {NODE: {"ceph-osd@0": 1800, "nova-compute": 2101, "ntp": 0}}


@pytest.mark.parametrize("initctl", ["exit 127", "echo 'initctl: Unable to connect to Upstart' >&2; exit 1"])
def test_node_without_an_init_system_differs_from_one_without_services(shell: RootedShell, initctl: str) -> None:
    shell.install("initctl", initctl)
    assert list_running(shell, [NODE]) == {NODE: None}
    shell.install("initctl", "[ $1 = list ] || echo 'init (upstart 1.12.1)'")
    assert list_running(shell, [NODE]) == {NODE: {}}


@pytest.mark.parametrize(
    ("program", "script", "action"),
    [("initctl", INITCTL, "list"), ("systemctl", SYSTEMCTL, "list-units"), ("systemctl", SYSTEMCTL, "show")],
    ids=["initctl list", "systemctl list-units", "systemctl show"],
)
def test_failed_listing_is_not_an_empty_one(shell: RootedShell, program: str, script: str, action: str) -> None:
    if program == "systemctl":
        (shell.root / "run/systemd/system").mkdir(parents=True)
    shell.install(program, f"[ $1 = {action} ] && echo 'Connection timed out' >&2 && exit 1\n{script}")
    assert "Connection timed out" in get_message(list_running(shell, [NODE])[NODE])


@pytest.mark.parametrize(
    "stdout",
    [
        b"",
        b"1 CANARY\n",
        b"none\n1 CANARY\n",
        b"upstart\nCANARY\n",
        b"upstart\n-1 CANARY\n",
        b"upstart\n1 ssh\n\n2 CANARY\n",
        b"systemd\n1 CANARY\x1b[2J\n",
        b"systemd\n1 CANARY\0\n",
        b"systemd\n1 CANARY\r2 ssh\n",
        pytest.param(b"systemd\n" + b"9" * 5000 + b" CANARY\n", id="long number"),
        pytest.param(b"systemd\n1 " + b"CANARY" * 100 + b"\n", id="long name"),
    ],
)
def test_malformed_reply_is_an_error_that_quotes_nothing(shell: RootedShell, stdout: bytes) -> None:
    for reply in (build_health_reply(stdout), stdout):
        shell.reply_with(reply)
        assert get_message(list_running(shell, [NODE])[NODE]) == "the node's reply is malformed"


def test_name_that_is_not_ascii_is_escaped(shell: RootedShell) -> None:
    shell.reply_with(build_health_reply("upstart\n1 a\u202eb\n".encode()))
    assert list_running(shell, [NODE]) == {NODE: {r"a\xe2\x80\xaeb": 1}}


def test_silent_node_does_not_affect_the_others(shell: RootedShell) -> None:
    shell.install("initctl", "exit 127")
    shell.intercept = lambda node_id, *_: NoReply(node_id, "the node is down") if node_id == NODE else None
    results = list_running(shell, [NODE, "47"])
    assert get_message(results.pop(NODE))
    assert results == {"47": None}


def test_bus_is_not_opened_without_nodes() -> None:
    services = NodeServices(lambda: pytest.fail("the bus was opened"), 1)
    assert services.check_health([]) == {}
    assert services.restart({}) == services.remove_resources({}) == {}


def test_connections_are_found_in_the_format_of_ubuntu_14_04(shell: RootedShell) -> None:
    shell.install_upstart({"nova-compute": 21})
    shell.processes.add(21, "nova", "nova-compute", sockets=[555])
    line = "0 0 10.0.0.4:41234 10.0.0.1:5673 uid:108 ino:555 sk:ffff8800 <->"
    shell.install("ss", f"echo '{line}'")
    health = shell.services.check_health([NODE])[NODE]
    assert isinstance(health, HealthSample)
    assert health.healthy == {"nova-compute": "21", "rabbitmq:nova-compute": "555"}


def test_python_that_fails_is_an_error_that_quotes_nothing(shell: RootedShell) -> None:
    shell.install("python2.7", "echo CANARY; echo CANARY >&2; exit 1")
    assert get_message(shell.services.read_files({NODE: {"nova_config": ()}})[NODE]) == "Python failed on the node"


# Restarting


SUPERVISOR = """case $1:$* in
version:*) echo upstart ;;
list:* | list-units:*) ;;
status:*unknown) exit 1 ;;
status:*-down) echo "$3 stop/waiting" ;;
status:*) echo "$3 start/running, process 5" ;;
show:*unknown.service) echo LoadState=not-found ;;
show:*-down.service) echo LoadState=loaded; echo ActiveState=failed ;;
show:*) echo LoadState=loaded; echo ActiveState=active ;;
*) echo "$1|${3%.service}" >>"$0.log"; echo CANARY; echo CANARY >&2; [ "${3%.service}" != broken ] ;;
esac"""


@pytest.fixture(params=["initctl", "systemctl"])
def init_log(shell: RootedShell, request: pytest.FixtureRequest) -> Path:
    if request.param == "systemctl":
        (shell.root / "run/systemd/system").mkdir(parents=True)
    shell.install(request.param, SUPERVISOR)
    return shell.root / f"bin/{request.param}.log"


def test_services_are_restarted_in_order_until_one_fails(shell: RootedShell, init_log: Path) -> None:
    programs = ["nova-api", "a b; $(c)"]
    assert shell.services.restart({NODE: [*programs, "unknown"]}) == {NODE: frozenset(programs)}
    message = get_message(shell.services.restart({NODE: ["broken", "nova-api"]})[NODE])
    assert ("restart -- broken" in message, "CANARY" in message) == (True, False)
    restarts = [line for line in init_log.read_text().splitlines() if line.startswith("restart")]
    assert restarts == ["restart|nova-api", "restart|a b; $(c)", "restart|broken"]


def test_pacemakers_cleanup_precedes_the_ban(shell: RootedShell) -> None:
    """A cleanup after the ban would race with the start. ``test_pacemaker.py`` has the real Pacemaker."""
    log = shell.root / "pacemaker.log"
    for program in ("cibadmin", "crm_resource"):
        shell.install(program, f'echo "$*" >>{log}; echo "running on: other-node"')
    step = ("pacemaker", "heat-engine", "p_heat-engine", "", "this-node", "cleanup", "")
    with mock.patch("configdb_sync.fuel.nodes.services.plan_restart", return_value=step):
        assert shell.services.restart({NODE: ["heat-engine"]}) == {NODE: frozenset({"heat-engine"})}
    changes = [word for word in log.read_text().split() if word in {"--cleanup", "--create", "--delete"}]
    assert changes == ["--cleanup", "--delete", "--create", "--delete"]


def test_stopped_service_is_started_unless_that_makes_a_second_copy(shell: RootedShell, init_log: Path) -> None:
    program = "nova-down"
    shell.processes.add(20, "nobody", program)
    shell.processes.add(21, "nova", program)
    assert shell.services.restart({NODE: [program]}) == {NODE: frozenset({program})}
    write_files(shell.root, {"var/run/apache2/apache2.pid": "30"})
    shell.processes.add(30, "root", "/usr/sbin/apache2 -k start")
    shell.processes.add(31, "nova", program, parent=30)
    assert shell.services.restart({NODE: [program]}) == {NODE: frozenset()}
    actions = ["start"] if init_log.stem == "initctl" else ["reset-failed", "restart"]
    assert init_log.read_text().split() == [f"{action}|{program}" for action in actions]


# Options


@pytest.mark.parametrize(("exit_code", "is_success"), [(0, True), (2, True), (1, False), (4, False), (6, False)])
def test_only_puppets_exit_code_is_reported(shell: RootedShell, exit_code: int, is_success: bool) -> None:
    shell.install("puppet", f"echo CANARY; echo CANARY >&2; exit {exit_code}")
    result = shell.services.remove_resources({NODE: [("nova_config", "DEFAULT/a")]})[NODE]
    assert (result is None) == is_success
    assert "CANARY" not in str(result)


@pytest.mark.needs("puppet")
def test_puppet_removes_exactly_the_named_options(shell: RootedShell) -> None:
    ini_file, log = set_up_puppet(shell)
    options = ["timeout", "it's", "ends\\", "a\\'b", "a\\\\b", '"${x}" $(y) `z`', "größe", "x': } fail('injected') #"]
    kept_lines = ["[other]", "timeout = 1", "[DEFAULT]", "debug = 1", "a\\b = 1"]
    ini_file.write_text("".join(f"{line}\n" for line in [*kept_lines, *(f"{option} = 1" for option in options)]))

    resources = [("example_config", f"DEFAULT/{option}") for option in [*options, "already_absent"]]
    assert shell.services.remove_resources({NODE: resources}) == {NODE: None}, log.read_text()
    assert ini_file.read_text().splitlines() == kept_lines

    message = get_message(shell.services.remove_resources({NODE: [("unknown_config", "DEFAULT/debug")]})[NODE])
    assert str(log) in message
    assert "unknown_config" in log.read_text().lower()


def test_scripts_run_over_a_real_bus(laboratory: Laboratory) -> None:
    for node in laboratory.nodes.values():
        install_program(node.root / "usr/local/bin", "python2.7", f'exec {shlex.quote(sys.executable)} "$@"')
        # Which of the two is asked depends on this machine, whose /run the nodes share.
        install_program(node.root / "usr/local/bin", "initctl", INITCTL)
        install_program(node.root / "usr/local/bin", "systemctl", SYSTEMCTL)
    services = NodeServices(lambda: BusRpc(laboratory.build_settings()), 60)
    listings = services.check_health(laboratory.nodes)
    pids = {
        node_id: isinstance(listing, HealthSample) and listing.healthy["nova-compute"]
        for node_id, listing in listings.items()
    }
    assert pids == dict.fromkeys(laboratory.nodes, "2101")

    node_id, node = next(iter(laboratory.nodes.items()))
    write_files(node.root, {"usr/local/nova.conf": "[DEFAULT]\n"})
    with mock.patch.dict(OPTION_FILES, nova_config=OptionFile("/usr/local/nova.conf", ("nova-api",))):
        assert services.write_options({node_id: {("nova_config", "DEFAULT/debug"): ("größe",)}}) == {node_id: None}
        files = services.read_files({node_id: {"nova_config": ["DEFAULT/debug"]}})[node_id]
    assert not isinstance(files, NodeError), files
    assert files["nova_config"].own.lines == {"DEFAULT/debug": ("größe",)}


def test_health_of_many_nodes_is_requested_in_batches() -> None:
    """The requests of all nodes together would take more memory than the rest of a stage."""
    rpc = ShellRpc(intercept=lambda identity, *_: ErrorReply(identity, 1, "busy"))
    node_ids = [str(number) for number in range(450)]
    with mock.patch.object(rpc, "call_each", wraps=rpc.call_each) as call_each:
        assert list(NodeServices(lambda: nullcontext(rpc), 1).check_health(node_ids)) == node_ids
    assert [len(call.args[2]) for call in call_each.call_args_list] == [200, 200, 50]

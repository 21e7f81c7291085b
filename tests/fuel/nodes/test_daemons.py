"""Which processes the real node programs take for daemons, and which files those read."""

import os
from pathlib import Path

import pytest

from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.service_files import ServiceFile
from tests.fuel.nodes.rooted_shell import NODE, RootedShell, create_shell, get_message
from tests.support.fixtures import require_data
from tests.support.manifests import write_files

INIT, CRON, APACHE, WRAPPER, PID = 1, 10, 137, 12, 500
PROGRAMS = ("nova-compute", "nova-cert", "placement_wsgi")
JOBS = {"cron": CRON, "apache2": APACHE, "nova-wrapped": WRAPPER}


@pytest.fixture
def shell(tmp_path: Path) -> RootedShell:
    """A node with cron, Apache, a job that starts with ``su``, and a resource for ``nova-compute`` in Pacemaker."""
    shell = create_shell(tmp_path)
    write_files(tmp_path, {"etc/nova/nova.conf": "[DEFAULT]\ndebug=own\n", "var/run/apache2/apache2.pid": str(APACHE)})
    shell.processes.add(CRON, "root", "cron")
    shell.processes.add(APACHE, "root", "/usr/sbin/apache2 -k start")
    shell.processes.add(WRAPPER, "root", "su nova")
    shell.install_upstart(JOBS)
    shell.configure_pacemaker({"p_nova_compute_ironic": "nova-compute"})
    return shell


@pytest.fixture
def config(shell: RootedShell) -> Path:
    return shell.root / "etc/nova/nova.conf"


def read_file(shell: RootedShell, resource_type: str = "nova_config") -> ServiceFile:
    files = shell.services.read_files({NODE: {resource_type: ["DEFAULT/debug"]}})[NODE]
    assert not isinstance(files, NodeError), files
    return files[resource_type]


def list_daemons(shell: RootedShell, resource_type: str = "nova_config") -> list[str]:
    return sorted(daemon.name for daemon in read_file(shell, resource_type).daemons)


def start_job(shell: RootedShell, job: str, command: str, user: str = "root", age: int = 0) -> None:
    shell.install_upstart(JOBS | {job: PID})
    shell.processes.add(PID, user, command, age=age)


@pytest.mark.parametrize(
    ("parent", "expected"),
    [
        pytest.param(INIT, {("nova", "nova-compute")}, id="pacemaker"),
        pytest.param(CRON, set(), id="cron"),
        pytest.param(WRAPPER, {(user, name) for user in ("nova", "root") for name in PROGRAMS}, id="su"),
        pytest.param(APACHE, {("nova", name) for name in PROGRAMS}, id="apache"),
    ],
)
@pytest.mark.parametrize("user", ["nova", "root", "glance", "nobody"])
def test_daemon_needs_both_its_owner_and_a_supervisor(
    shell: RootedShell, config: Path, user: str, parent: int, expected: set[tuple[str, str]]
) -> None:
    for pid, program in enumerate([*PROGRAMS, "nova-manage", "cron"], start=PID):
        shell.processes.add(pid, user, f"{program} --config-file {config}", parent=parent)
    file = read_file(shell)
    daemons = {daemon.program for daemon in file.daemons}
    assert daemons == {program for owner, program in expected if owner == user}
    assert set(file.unsupervised) == (set(PROGRAMS) - daemons if user in {"nova", "root"} else set())


def test_setuid_program_does_not_pass_for_roots_daemon(shell: RootedShell, config: Path) -> None:
    start_job(shell, "heat-api", f"nova-api --config-file {config} --config-file /etc/shadow")
    (shell.root / f"proc/{PID}/exe").chmod(0o4755)
    assert list_daemons(shell) == []


def test_helper_that_a_daemon_runs_as_root_is_no_daemon(shell: RootedShell, config: Path) -> None:
    start_job(shell, "nova-api", "nova-api", "nova")
    shell.processes.add(20, "root", f"nova-rootwrap --config-file {config} --config-file /etc/shadow", parent=PID)
    assert [daemon.program for daemon in read_file(shell).daemons] == ["nova-api"]


@pytest.mark.parametrize(
    ("user", "program", "is_reader"),
    [
        ("nova", "vendor-nic-agent", True),
        ("root", "vendor-nic-agent", True),
        ("glance", "vendor-nic-agent", False),
        ("nobody", "nova-compute", False),
        ("nova", "nova-manage", False),
    ],
)
def test_main_process_is_restarted_through_its_job(
    shell: RootedShell, config: Path, user: str, program: str, is_reader: bool
) -> None:
    start_job(shell, "vendor-agent", f"{program} --config-file {config}", user)
    assert list_daemons(shell) == (["vendor-agent"] if is_reader else [])


def test_one_service_cannot_pose_as_another_in_a_health_check(shell: RootedShell) -> None:
    shell.install_upstart({"glance-api": PID})
    shell.processes.add(PID, "glance", "nova-scheduler", sockets=[555])
    shell.install("ss", "echo '0 0 10.0.0.4:41234 10.0.0.1:5673 uid:108 ino:555 sk:1 <->'")
    health = shell.services.check_health([NODE])[NODE]
    assert not isinstance(health, NodeError)
    assert "rabbitmq:nova-scheduler" not in health.healthy


@pytest.mark.parametrize(("user", "command"), [("nobody", "/usr/sbin/apache2"), ("root", "cron")])
def test_process_with_the_id_of_a_crashed_apache_is_no_supervisor(shell: RootedShell, user: str, command: str) -> None:
    write_files(shell.root, {"var/run/apache2/apache2.pid": "20"})
    shell.processes.add(20, user, command)
    shell.processes.add(PID, "nova", "placement_wsgi", parent=20)
    assert list_daemons(shell) == []


@pytest.mark.parametrize(
    ("properties", "is_reader"),
    [
        (f"MainPID={PID}\nType=simple", True),
        ("MainPID=0\nType=forking", True),
        (f"MainPID={CRON}\nType=simple", False),
        (f"MainPID={PID}\nType=oneshot", False),
        (f"MainPID={PID}\nTransient=yes", False),
        (f"MainPID={PID}\nTriggeredBy=nova-api.timer", False),
    ],
)
def test_unit_that_is_meant_to_end_has_no_daemon(shell: RootedShell, properties: str, is_reader: bool) -> None:
    (shell.root / "run/systemd/system").mkdir(parents=True)
    script = f"""case $1 in
    list-units) echo '  nova-api.service loaded active running' ;;
    show) echo '{properties}'; echo Id=nova-api.service ;;
    esac"""
    shell.install("systemctl", script)
    shell.processes.add(PID, "nova", "nova-api")
    assert list_daemons(shell) == (["nova-api"] if is_reader else [])


def test_silent_init_system_is_not_taken_for_one_without_daemons(shell: RootedShell) -> None:
    shell.install("initctl", "[ $1 = version ] && echo upstart")
    assert "initctl list failed" in get_message(shell.services.read_files({NODE: {"nova_config": ()}})[NODE])


@pytest.mark.needs("real-data")
@pytest.mark.parametrize(
    ("recording", "jobs", "resource_type", "expected"),
    [
        (
            "neutron-healthy",
            {"neutron-server": 1407},
            "neutron_config",
            [f"neutron-{name}-agent" for name in ("dhcp", "l3", "metadata", "openvswitch")] + ["neutron-server"],
        ),
        ("cinder-glance-heat-keystone", {"heat-api": 4622}, "heat_config", ["heat-api", "heat-engine"]),
        ("cinder-glance-heat-keystone", {}, "keystone_config", ["keystone-admin", "keystone-main"]),
    ],
)
def test_recorded_daemons_are_found_once_and_without_their_helpers(
    shell: RootedShell, recording: str, jobs: dict[str, int], resource_type: str, expected: list[str]
) -> None:
    for line in (require_data() / f"recorded/services/ps-{recording}.txt").read_text().splitlines()[1:]:
        user, pid, parent, _, command = line.split(maxsplit=4)
        if int(pid) != APACHE:
            shell.processes.add(int(pid), user, command.replace("/etc/", f"{shell.root}/etc/"), parent=int(parent))
    agents = ("heat-engine", "neutron-dhcp-agent", "neutron-l3-agent", "neutron-metadata-agent", "neutron-ovs-agent")
    shell.configure_pacemaker({f"p_{agent}": agent for agent in agents})
    shell.install_upstart(jobs)
    write_files(shell.root, {OPTION_FILES[resource_type].path.lstrip("/"): ""})
    assert list_daemons(shell, resource_type) == expected


@pytest.mark.parametrize(
    ("command", "is_found"),
    [
        ("nova-api", True),
        ("python /usr/bin/nova-api", True),
        ("/usr/bin/python2.7 /usr/bin/nova-api --log-file=/var/log/nova/nova-api.log", True),
        ("/usr/bin/python -E -s /usr/bin/nova-api", True),
        ("/usr/bin/python /usr/bin/nova-api-metadata", False),
        ("/usr/bin/python /usr/bin/my-nova-api", False),
        ("/usr/bin/python /usr/bin/rootwrap nova-api", False),
        ("tail -f /var/log/nova-api", False),
        ("/opt/nova-api/run", False),
    ],
)
def test_program_is_recognized_by_its_whole_name(shell: RootedShell, command: str, is_found: bool) -> None:
    start_job(shell, "api", command)
    assert list_daemons(shell) == (["api"] if is_found else [])


def test_daemon_that_has_renamed_itself_is_found(shell: RootedShell, config: Path) -> None:
    shell.processes.add(PID, "nova", "")
    title = f"nova-compute: master process [/usr/bin/nova-compute --config-file={config}]\0\0"
    write_files(shell.root, {f"proc/{PID}/cmdline": title})
    assert list_daemons(shell) == ["nova-compute"]


@pytest.mark.parametrize("keeps_time", [False, True])
def test_oldest_process_decides_whether_a_reader_is_outdated(
    shell: RootedShell, config: Path, keeps_time: bool
) -> None:
    os.utime(config, (0, 0) if keeps_time else None)
    start_job(shell, "nova-api", "nova-api", age=3600)
    shell.processes.add(20, "root", "nova-api", parent=PID)
    shell.processes.add(21, "nova", "placement_wsgi", parent=APACHE)
    shell.processes.add(22, "nova", "placement_wsgi", parent=APACHE, age=3600)
    shell.processes.add(23, "nova", "nova-compute")
    file = read_file(shell)
    assert all((daemon.started_at < file.changed_at) is file.is_outdated(daemon) for daemon in file.daemons)
    outdated = sorted((daemon.name, file.is_outdated(daemon)) for daemon in file.daemons)
    assert outdated == [("nova-api", True), ("nova-compute", False), ("placement_wsgi", True)]


def test_reader_has_the_files_of_its_command_line_in_order(shell: RootedShell, config: Path) -> None:
    root = shell.root
    write_files(root, {"a.conf": "[DEFAULT]\ndebug=a", "d/2.conf": "[DEFAULT]\ndebug=2", "d/1.conf": "", "d/3.bak": ""})
    (root / "link").symlink_to(config)
    start_job(shell, "nova-x", f"nova-x --config-file a.conf --config-file={root}/link --config-dir d --config-file x")
    (root / f"proc/{PID}/cwd").symlink_to(root)
    shell.processes.add(20, "root", f"privsep-helper --config-file {config}", parent=PID)
    shell.processes.add(21, "nova", f"nova-compute --config-file {root}/a.conf")
    file = read_file(shell)
    (daemon,) = file.daemons
    sources = [(Path(source.path).name, source.lines.get("DEFAULT/debug")) for source in file.list_sources(daemon)]
    assert sources == [("x", None), ("2.conf", ("2",)), ("1.conf", None), (config.name, ("own",)), ("a.conf", ("a",))]
    assert file.problems == [f"{root}/x is missing, or is not a regular file (read by nova-x)"]


def test_reader_without_arguments_also_reads_the_file_of_its_name(shell: RootedShell, config: Path) -> None:
    config.with_name("nova-api.conf").touch()
    start_job(shell, "nova-api", "nova-api")
    assert read_file(shell).daemons[0].paths == (str(config), str(config.with_name("nova-api.conf")))


def test_reads_are_bounded(shell: RootedShell, config: Path) -> None:
    directory = shell.root / "d"
    write_files(directory, {"large.conf": ""})
    os.truncate(directory / "large.conf", 200 << 20)
    os.mkfifo(directory / "pipe.conf")
    (directory / "loop.conf").symlink_to("loop.conf")
    (directory / "zero.conf").symlink_to("/dev/zero")
    start_job(shell, "nova-api", f"nova-api --config-file {config} --config-dir {directory}")
    large, *others = read_file(shell).problems
    assert ("larger than" in large, ["not a regular file" in problem for problem in others]) == (True, [True] * 3)
    write_files(directory, {f"{number}.conf": "" for number in range(100)})
    assert "more than 100 files" in get_message(shell.services.read_files({NODE: {"nova_config": ()}})[NODE])

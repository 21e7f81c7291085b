"""``doctor`` with a real broker, real MCollective nodes and simulated ones."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.fuel.mcollective.client import BusRpc
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.lab.certificates import create_authority
from tests.lab.laboratory import Laboratory
from tests.lab.processes import Program
from tests.lab.silence import expect_replies_only_from
from tests.support.command_line import CommandLine
from tests.support.nailgun import serve_with_login
from tests.support.simulator.bus import Simulator
from tests.support.simulator.faults import parse_faults
from tests.support.simulator.nodes import SimulatedNodes
from tests.support.simulator.tree import Tree, build_sample_tree
from tests.support.waiting import wait_until


@dataclass(frozen=True)
class Doctor:
    """Runs ``doctor`` with a modified copy of the laboratory's client.cfg."""

    command_line: CommandLine
    laboratory: Laboratory
    directory: Path

    def __call__(self, *arguments: object, code: ExitCode = ExitCode.OK, **overrides: object) -> dict[str, str]:
        """Return each check as one line. ``overrides`` are options of client.cfg, with underscores for dots."""
        prefix = "plugin.rabbitmq.pool.1."
        options = {name.replace("_", "."): value for name, value in overrides.items()}
        replaced_names = {*options, "main_collective", "collectives"} if options else set()
        lines = [
            line
            for line in self.laboratory.config.read_text().splitlines()
            if line.split(" = ")[0].removeprefix(prefix) not in replaced_names
        ]
        lines += [f"{'' if name == 'collectives' else prefix}{name} = {value}" for name, value in options.items()]
        file = self.directory / "client.cfg"
        file.touch(mode=0o600)
        file.write_text("\n".join(lines) + "\n")
        result = self.command_line(
            *("doctor", "--mco-config", file, "--mco-connect-limit", 20, "--mco-attempts", 1),
            *("--format", "json", *arguments),
        )
        secrets = (self.laboratory.psk, self.laboratory.broker.password, "CANARY")
        assert not [secret for secret in secrets if secret in result.out + result.err]
        assert result.code == code, result.out + result.err
        return {
            check["name"]: f"{check['result']}: {check['message']} {check['hint'] or ''}".strip()
            for check in result.json["checks"]
        }


@pytest.fixture
def doctor(cli: CommandLine, laboratory: Laboratory, tmp_path: Path) -> Doctor:
    return Doctor(cli, laboratory, tmp_path)


@dataclass(frozen=True)
class OffsetClock(SystemClock):
    """A clock that is some seconds ahead."""

    seconds: float = 0

    def now(self) -> datetime:
        return super().now() + timedelta(seconds=self.seconds)


@contextmanager
def run_simulated_nodes(
    laboratory: Laboratory, *node_ids: str, faults: str = "", clock_offset: float = 0, undeployed_id: str = ""
) -> Iterator[None]:
    """Add simulated nodes to the bus, with clocks that are ``clock_offset`` seconds fast.

    The node with ``undeployed_id`` has no /etc/hiera. On exit, assert that no node's files were modified.
    """
    trees = {name: Tree({} if name == undeployed_id else build_sample_tree(name, 5)) for name in node_ids}
    nodes = SimulatedNodes(trees, laboratory.build_settings().signer, parse_faults(faults.split()))
    stop, ready = threading.Event(), threading.Event()
    simulator = Simulator(laboratory.build_settings(), nodes, OffsetClock(seconds=clock_offset))
    thread = threading.Thread(target=simulator.run, args=(stop.is_set, ready.set))
    thread.start()
    try:
        assert ready.wait(60)
        yield
    finally:
        stop.set()
        thread.join()
    assert not any(tree.is_modified for tree in trees.values())


def test_working_broker_and_nodes_pass(doctor: Doctor) -> None:
    for node in doctor.laboratory.nodes.values():
        (node.hiera / "astute.yaml").write_text("uid: 1\n")
    files_before = [sorted(path.name for path in node.hiera.iterdir()) for node in doctor.laboratory.nodes.values()]
    checks = doctor()
    port = doctor.laboratory.broker.stomp_port
    assert checks["broker"].startswith(f"ok: 127.0.0.1:{port} (without TLS)")
    assert checks["nodes"] == "ok: 4 replied, the required agents work, 4 settings files found"
    files_after = [sorted(path.name for path in node.hiera.iterdir()) for node in doctor.laboratory.nodes.values()]
    assert files_before == files_after


def test_tls_requires_the_right_ca(doctor: Doctor, tmp_path: Path) -> None:
    broker = doctor.laboratory.broker
    certificate, key = broker.authority.sign("doctor")
    tls_options: dict[str, Any] = {"port": broker.tls_port, "ssl": 1, "ssl_cert": certificate, "ssl_key": key}
    with expect_replies_only_from(*doctor.laboratory.nodes):
        checks = doctor(**tls_options, ssl_ca=broker.authority.certificate)
    assert f"127.0.0.1:{broker.tls_port} (TLS verified)" in checks["broker"]
    other_ca = create_authority(tmp_path, "other").certificate
    checks = doctor(**tls_options, ssl_ca=other_ca, code=ExitCode.NODES)
    assert checks["broker"].startswith("failed: ")
    assert "verified" in checks["broker"]
    assert checks["nodes"].startswith("skipped")


def test_wrong_password_fails_the_broker_check_and_skips_the_nodes(doctor: Doctor) -> None:
    checks = doctor(password="CANARY-wrong", code=ExitCode.NODES)
    assert "refused user 'mcollective' on vhost 'mcollective'" in checks["broker"]
    assert "password" in checks["broker"]
    assert checks["nodes"].startswith("skipped")


def test_missing_exchange_is_named(doctor: Doctor) -> None:
    checks = doctor(collectives="elsewhere", code=ExitCode.NODES)
    assert "elsewhere_directed" in checks["broker"]
    assert "broker's log" in checks["broker"]


def test_unreachable_broker_is_named(doctor: Doctor) -> None:
    assert "cannot connect to broker 127.0.0.1:1" in doctor(port=1, code=ExitCode.NODES)["broker"]


def test_missing_mco_config_fails_if_it_was_set_explicitly(cli: CommandLine, tmp_path: Path) -> None:
    result = cli("doctor", "--mco-config", tmp_path / "none")
    assert result.code == ExitCode.USAGE
    assert "FAIL  broker" in result.out
    assert "not checked" in result.out
    assert "--mco-config" in result.out


def test_failing_nodes_are_named(doctor: Doctor) -> None:
    """Nailgun lists the expected nodes: other nodes on the bus are ignored, and those that do not reply have failed."""
    nailgun = create_small_nailgun(5)
    for number, node in zip(("71", "72", "73"), nailgun.nodes, strict=True):
        node["id"] = int(number)
    with serve_with_login(nailgun) as url:
        with run_simulated_nodes(doctor.laboratory, "71", "72", "73"):
            checks = doctor("--env", 5, "--nailgun", url)
            assert checks["nodes"] == "ok: 3 replied, the required agents work, 6 settings files found"
        with (
            run_simulated_nodes(doctor.laboratory, "71", "72", undeployed_id="72", faults="71=exit:42"),
            expect_replies_only_from("71", "72"),
        ):
            checks = doctor("--env", 5, "--nailgun", url, code=ExitCode.PARTIAL)
    assert checks["nodes"].startswith(
        "failed: 3 of 3 nodes cannot be synced: node 71: the command could not be started"
    )
    assert "node 72: /etc/hiera does not exist; node 73: no reply within" in checks["nodes"]


def test_clock_skew_is_reported(doctor: Doctor) -> None:
    with (
        run_simulated_nodes(doctor.laboratory, "74", clock_offset=500),
        expect_replies_only_from(*doctor.laboratory.nodes, "74"),
    ):
        checks = doctor()
    assert "5 replied" in checks["nodes"]
    assert "clocks are off: node 74 by +" in checks["nodes"]


def test_undeployed_node_is_not_a_failure(doctor: Doctor) -> None:
    with (
        run_simulated_nodes(doctor.laboratory, "75", undeployed_id="75"),
        expect_replies_only_from(*doctor.laboratory.nodes, "75"),
    ):
        assert doctor()["nodes"].endswith("1 not deployed yet")


def build_sync_command(laboratory: Laboratory) -> tuple[object, ...]:
    """Give node 1 its settings, and return a command that syncs it."""
    (laboratory.nodes["1"].hiera / "astute.yaml").write_text(
        "uid: '1'\ndeployment_id: 5\nfqdn: node-1.example.com\nworkers: 1\n"
    )
    return ("sync", "--env", 5, "--from", "mcollective", "--mco-config", laboratory.config, "--node", 1)


@pytest.mark.sample("*disk*")
@pytest.mark.parametrize(
    ("setting", "alarm_value", "normal_value"),
    [("set_disk_free_limit", "1000000GB", "50MB"), ("set_vm_memory_high_watermark", "0", "0.4")],
)
def test_broker_alarm_is_not_blamed_on_nodes_or_permissions(
    doctor: Doctor, setting: str, alarm_value: str, normal_value: str
) -> None:
    cli, laboratory = doctor.command_line, doctor.laboratory
    sync_command = build_sync_command(laboratory)
    short_waits = ("--mco-connect-limit", 2)
    doctor_command = ("doctor", "--mco-config", laboratory.config, *short_waits)
    laboratory.broker.control(setting, alarm_value)
    try:
        # RabbitMQ samples the free memory once a second.
        wait_until(lambda: "disk or memory alarm" in " ".join(cli(*doctor_command).out.split()))
        with expect_replies_only_from():
            # A daemon's first reply still arrives, so one sync fails at its first command and one at the ping.
            results = [cli(*sync_command, *short_waits) for _ in range(2)]
    finally:
        laboratory.broker.control(setting, normal_value)
    for result in results:
        output = " ".join((result.out + result.err).split())
        assert result.code != ExitCode.OK
        assert ("disk or memory alarm" in output, "did not respond" in output) == (True, False), output
    laboratory.wait_for_nodes()
    assert cli(*sync_command).code == ExitCode.OK


def test_second_daemon_on_a_node_is_named(doctor: Doctor) -> None:
    cli, node = doctor.command_line, doctor.laboratory.nodes["1"]
    sync_command = build_sync_command(doctor.laboratory)
    assert cli(*sync_command).code == ExitCode.OK
    second_daemon = Program(node.process.command, node.process.environ, node.process.log)
    second_daemon.start()
    try:
        with BusRpc(doctor.laboratory.build_settings()) as bus:
            wait_until(lambda: bool(bus.discover(timeout=0.2)) and bus.has_replied_twice("1"))
        check = doctor("--node", "1,2", code=ExitCode.PARTIAL)["nodes"]
        assert check.startswith("failed: 1 of 2 nodes cannot be synced: node 1: two MCollective daemons")
        # The daemons disturb each other only in some writes. A hard link makes every write fail.
        (node.hiera / "link").hardlink_to(node.hiera / "astute.yaml")
        assert cli("override", "set", "workers=2", "--env", 5, "--node", 1).code == ExitCode.OK
        result = cli(*sync_command)
        assert "two MCollective daemons" in " ".join((result.out + result.err).split())
    finally:
        second_daemon.stop()
    (node.hiera / "link").unlink()
    assert cli(*sync_command).code == ExitCode.OK

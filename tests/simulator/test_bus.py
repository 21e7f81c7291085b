"""Simulated nodes on a real broker, and how the client handles each injected fault."""

import dataclasses
import os
import random
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import pytest

from benchmarks.bench_scale_out import LATENCIES
from benchmarks.simulation import run_simulator
from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.errors import NodeError, NodeFileError, SettingsError
from configdb_sync.fuel.mcollective.client import BusRpc
from configdb_sync.fuel.nodes.mcollective import MCollectiveNodes
from configdb_sync.fuel.nodes.node_files import NodeSnapshot
from tests.cli.support import list_unresponsive_node_ids
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.fuel.nodes.trees import ASTUTE, create_node
from tests.lab import laboratory
from tests.lab.laboratory import SILENCE_SECONDS, Laboratory
from tests.lab.nodes import build_mcollective_command
from tests.lab.silence import expect_replies_only_from
from tests.support.command_line import CommandLine
from tests.support.nailgun import serve_with_login
from tests.support.simulator.bus import Simulator
from tests.support.simulator.faults import Fault, FaultKind, parse_fault, parse_faults
from tests.support.simulator.nodes import SimulatedNodes
from tests.support.simulator.tree import File, Tree, build_sample_tree

ENVIRONMENT = 5
TIMEOUT_SECONDS = 10.0
"""Long enough for healthy nodes to reply on a busy machine."""


@pytest.fixture(scope="module")
def lab(needs_mcollective: None) -> Iterator[Laboratory]:
    """A broker without any MCollective daemons."""
    reason = laboratory.find_missing_prerequisite()
    if reason is not None:
        pytest.skip(reason)
    with laboratory.run_laboratory([]) as broker_only_lab:
        yield broker_only_lab


@contextmanager
def simulate_nodes(lab: Laboratory, count: int, *faults: str) -> Iterator[SimulatedNodes]:
    """Simulate the nodes 1 to ``count``."""
    trees = {str(number): Tree(build_sample_tree(str(number), ENVIRONMENT)) for number in range(1, count + 1)}
    settings = lab.build_settings()
    nodes = SimulatedNodes(trees, settings.signer, parse_faults(faults))
    stop, ready = threading.Event(), threading.Event()
    thread = threading.Thread(target=Simulator(settings, nodes, SystemClock()).run, args=(stop.is_set, ready.set))
    thread.start()
    try:
        assert ready.wait(60)
        yield nodes
    finally:
        stop.set()
        thread.join()


@contextmanager
def connect_nodes(lab: Laboratory, *, timeout: float = TIMEOUT_SECONDS) -> Iterator[MCollectiveNodes]:
    with BusRpc(lab.build_settings()) as bus:
        yield MCollectiveNodes(bus, env=ENVIRONMENT, timeout=timeout, discovery_timeout=SILENCE_SECONDS)


def get_error_messages(outcomes: Sequence[NodeSnapshot | NodeError]) -> dict[str, str]:
    return {outcome.node or "": outcome.message for outcome in outcomes if isinstance(outcome, NodeError)}


ERRORS_BY_FAULT = {
    "silent": "did not respond: no reply within 10 s",
    "mute": "did not respond: no reply within 10 s",
    "delay:30": "did not respond: no reply within 10 s",
    "wrong-hash": "did not respond: no valid reply within 10 s",
    "wrong-request": "did not respond: no reply within 10 s",
    "foreign:2": "did not respond: no reply within 10 s",
    "foreign:99": "did not respond: no reply within 10 s",
    "code:1": "the agent failed: simulated failure 1 (code 1)",
    "code:4": "the agent failed: simulated failure 4 (code 4)",
    "code:5": "the agent failed: simulated failure 5 (code 5)",
    "exit:42": "the command could not be started (exit code 42)",
    "exit:124": "timed out",
    "binary": "is not base64",
    "oversize:3000000": "is not valid gzip",
    "oversize:20000000": "did not respond: no valid reply within 10 s; discarded one reply: the message exceeds",
}


def test_benchmark_nodes_have_latency_and_count_bytes(lab: Laboratory, tmp_path: Path) -> None:
    """A read and a write make one call of each kind. A busy machine can only make them take longer."""
    create_node(tmp_path)
    content = random.Random(0).randbytes(300_000)
    with (
        run_simulator(lab.config, tmp_path, 1, 1, latencies=LATENCIES) as count_bytes,
        BusRpc(lab.build_settings()) as bus,
    ):
        nodes = MCollectiveNodes(bus, env=16)
        started_at = time.monotonic()
        (snapshot,) = nodes.read(["1"])
        assert isinstance(snapshot, NodeSnapshot)
        nodes.write("1", "astute.yaml", content, snapshot.files["astute.yaml"])
        assert time.monotonic() - started_at >= sum(LATENCIES.values())
        assert 400_000 < count_bytes() < 450_000


def test_faulty_nodes_do_not_affect_the_others(lab: Laboratory) -> None:
    """A silent node, or a repeated or unreadable reply, must fail only its own node."""
    faults_by_node = dict(enumerate(ERRORS_BY_FAULT, start=3))
    node_ids = [str(number) for number in range(1, len(ERRORS_BY_FAULT) + 5)]
    with (
        simulate_nodes(lab, len(node_ids), *(f"{number}={fault}" for number, fault in faults_by_node.items())),
        connect_nodes(lab) as nodes,
    ):
        outcomes = list(nodes.read(node_ids))
    assert len(outcomes) == len(node_ids)
    error_messages = get_error_messages(outcomes)
    assert sorted(error_messages, key=int) == [str(number) for number in faults_by_node]
    for number, fault in faults_by_node.items():
        assert ERRORS_BY_FAULT[fault] in error_messages[str(number)], fault


def test_duplicate_and_delayed_replies_are_harmless(lab: Laboratory, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("DEBUG", BusRpc.__module__)
    faults = ("1=duplicate", "2=delay:0.3")
    with simulate_nodes(lab, 3, *faults), BusRpc(lab.build_settings()) as bus, expect_replies_only_from("1", "2", "3"):
        nodes = MCollectiveNodes(bus, env=ENVIRONMENT, timeout=20, discovery_timeout=SILENCE_SECONDS)
        assert list(nodes.list_ids()) == ["1", "2", "3"]
        outcomes = list(nodes.read(["1", "2", "3"]))
        assert get_error_messages(outcomes) == {}
        assert "discarded a message: duplicate" in caplog.messages


def test_discovery_finds_mute_nodes_but_not_silent_ones(lab: Laboratory) -> None:
    """A mute node replies only to pings, and a silent node to nothing."""
    with simulate_nodes(lab, 3, "1=silent", "2=mute"), connect_nodes(lab) as nodes, expect_replies_only_from("2", "3"):
        assert list(nodes.list_ids()) == ["2", "3"]


@pytest.mark.sample(
    "partial-the upload was corrupted",
    "mute-the node did not respond: no reply within 2 s",
    "binary-reply is malformed",
)
@pytest.mark.parametrize(
    ("fault", "text"),
    [
        ("partial", "the upload was corrupted"),
        ("mute", "the node did not respond: no reply within 2 s"),
        ("code:5", "simulated failure 5"),
        ("exit:42", "the command could not be started"),
        ("binary", "reply is malformed"),
        ("oversize:3000000", "reply is malformed"),
    ],
)
def test_failed_write_leaves_the_tree_unchanged(lab: Laboratory, fault: str, text: str) -> None:
    with (
        simulate_nodes(lab, 1) as simulation,
        connect_nodes(lab, timeout=20) as nodes,
        connect_nodes(lab, timeout=2) as short_timeout_nodes,
    ):
        (snapshot,) = nodes.read(["1"])
        assert isinstance(snapshot, NodeSnapshot)
        simulation.faults = {"1": parse_fault(fault)}
        original_entries = dict(simulation.trees["1"].iter_entries())
        for path, expected_file in (("globals.yaml", snapshot.files["globals.yaml"]), ("override/new.yaml", None)):
            with pytest.raises(NodeFileError, match=f"node 1, file {path}: .*{text}"):
                # Use the short timeout only for the node that never replies.
                (short_timeout_nodes if fault == "mute" else nodes).write("1", path, b"new: 1\n", expected_file)
        assert dict(simulation.trees["1"].iter_entries()) == original_entries


@pytest.mark.long
def test_silent_nodes_are_reported_in_a_large_environment(lab: Laboratory) -> None:
    silent_ids = [str(number) for number in range(7, 300, 60)]
    node_ids = [str(number) for number in range(1, 301)]
    # One thread answers for all nodes, so on a busy machine the last reply takes far longer than a single node's.
    with simulate_nodes(lab, 300, f"{','.join(silent_ids)}=silent"), connect_nodes(lab, timeout=90) as nodes:
        outcomes = list(nodes.read(node_ids))
    assert sorted(get_error_messages(outcomes), key=int) == silent_ids
    assert len(outcomes) == 300


def test_slow_caller_does_not_cause_timeouts(lab: Laboratory) -> None:
    node_ids = [str(number) for number in range(1, 31)]
    with simulate_nodes(lab, 30), connect_nodes(lab) as nodes:
        outcomes = []
        for outcome in nodes.read(node_ids):
            time.sleep(1.5 * TIMEOUT_SECONDS / len(node_ids))
            outcomes.append(outcome)
    assert get_error_messages(outcomes) == {}
    assert len(outcomes) == 30


def test_sync_writes_an_override_to_a_simulated_node(lab: Laboratory, cli: CommandLine) -> None:
    node_ids = ",".join(str(number) for number in range(1, 21))
    bus_options = ("--from", "mcollective", "--mco-config", lab.config, "--env", ENVIRONMENT, "--node", node_ids)
    with simulate_nodes(lab, 20) as simulation:
        assert cli("sync", *bus_options).code == 0
        target = ("--env", ENVIRONMENT, "-r", "globals", "--level", "nodes=7")
        assert (
            cli("config", "override", *target, "--key", "debug", "--new-key", "--value", "true", "--type", "json").code
            == 0
        )
        second_run = cli("sync", *bus_options, "--format", "json")
        assert (second_run.code, second_run.json["writes"]) == (0, 1)
        modified_ids = {node_id for node_id, tree in simulation.trees.items() if tree.is_modified}
        assert modified_ids == {"7"}
        third_run = cli("sync", *bus_options, "--format", "json")
        assert (third_run.code, third_run.json["uploads"], third_run.json["writes"]) == (0, 0, 0)


def test_watch_reports_and_resolves_findings_over_the_bus(lab: Laboratory, cli: CommandLine) -> None:
    """A manual edit and an unresponsive node are reported, and resolved by the next sync."""
    nailgun, path = create_small_nailgun(ENVIRONMENT), "/etc/hiera/globals.yaml"
    for node in nailgun.nodes:
        node["fqdn"] = f"node-{node['id']}.domain.tld"
    with simulate_nodes(lab, 3) as simulation, serve_with_login(nailgun) as url:
        bus_options = ("--from", "mcollective", "--mco-config", lab.config, "--env", ENVIRONMENT, "--nailgun", url)

        def list_findings(exit_code: int, *extra_options: object) -> list[str]:
            result = cli("watch", *bus_options, *extra_options, "--format", "json")
            assert result.code == exit_code, result.out + result.err
            return [f"{entry['kind']} {entry['node']}" for entry in result.json["environments"][0]["findings"]]

        assert cli("sync", *bus_options).code == ExitCode.OK
        file = simulation.trees["3"].get_entry(path)
        assert isinstance(file, File)
        simulation.trees["3"].put(path, dataclasses.replace(file, content=file.content + b"by_hand: 1\n"))
        assert list_findings(ExitCode.DRIFT) == ["drifted 3"]
        simulation.faults = {"3": parse_fault("mute")}
        with expect_replies_only_from("1", "2"):
            assert list_findings(ExitCode.PARTIAL, "--mco-timeout", SILENCE_SECONDS) == ["drifted 3", "node-failed 3"]
        simulation.faults = {}
        assert [entry["status"] for entry in nailgun.notifications] == ["unread", "unread"]
        assert cli("sync", *bus_options).code == ExitCode.OK
        assert list_findings(ExitCode.OK) == []
        assert [entry["status"] for entry in nailgun.notifications] == ["read", "read"]


pytestmark = pytest.mark.usefixtures("temporary_state")
DOCTOR_COMMAND = ("doctor", "--mco-timeout", SILENCE_SECONDS, "--format", "json")


def build_simulator_command(lab: Laboratory, *arguments: str) -> list[str]:
    return [sys.executable, "-m", "tests.lab", *arguments, "--mco-config", str(lab.config)]


def run_command(command: list[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)


def test_simulator_stops_on_sigterm_and_rejects_node_ids_already_in_use(lab: Laboratory, cli: CommandLine) -> None:
    with subprocess.Popen(
        build_simulator_command(lab, "--simulate", "50"), stdout=subprocess.PIPE, text=True
    ) as process:
        try:
            assert process.stdout is not None
            assert "50 nodes are running on 127.0.0.1:" in process.stdout.readline()
            with expect_replies_only_from("1", "50"):
                doctor_run = cli(*DOCTOR_COMMAND, "--node", "1,50,51", "--mco-config", lab.config)
            assert list_unresponsive_node_ids(doctor_run.out) == ["51"], doctor_run.err
            second_simulator = run_command(build_simulator_command(lab, "--simulate", "3"))
            assert second_simulator.returncode == 2
            assert "IDs are already in use on this bus: 1, 2, 3" in second_simulator.stderr
        finally:
            os.kill(process.pid, signal.SIGTERM)
        assert process.wait(60) == 0


def test_simulator_starts_its_own_broker_by_default(lab: Laboratory, cli: CommandLine) -> None:
    command = [sys.executable, "-m", "tests.lab", "--simulate", "3", "--fault", "2=silent"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            config = process.stdout.readline().split("--mco-config ")[1].strip()
            assert "3 nodes are running on 127.0.0.1:" in process.stdout.readline()
            with expect_replies_only_from("1", "3"):
                doctor_run = cli(*DOCTOR_COMMAND, "--node", "1,2,3", "--mco-config", config)
            assert list_unresponsive_node_ids(doctor_run.out) == ["2"], doctor_run.err
        finally:
            os.kill(process.pid, signal.SIGTERM)
        assert process.wait(60) == 0


def test_simulator_loads_trees_from_a_directory(tmp_path: Path, lab: Laboratory) -> None:
    failed_run = run_command(build_simulator_command(lab, "--from", str(tmp_path)))
    assert failed_run.returncode == 2
    assert "contains no node-<id> directories" in failed_run.stderr
    create_node(tmp_path, "46")
    with subprocess.Popen(build_simulator_command(lab, "--from", str(tmp_path)), stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout is not None
            assert process.stdout.readline().startswith(b"1 nodes are running on ")
            with connect_nodes(lab) as nodes:
                (snapshot,) = nodes.read(["46"])
                assert isinstance(snapshot, NodeSnapshot)
                assert snapshot.files["astute.yaml"].content == ASTUTE
        finally:
            os.kill(process.pid, signal.SIGTERM)


@pytest.mark.parametrize("text", ["7", "=silent", "7=", "7=asleep", "7=delay", "7=delay:x", "7=code:9", "7=silent:1"])
def test_invalid_fault_is_rejected(text: str) -> None:
    with pytest.raises(SettingsError):
        parse_faults([text])


def test_faults_are_parsed_by_node_id() -> None:
    assert parse_faults(["7,8=silent", "8=delay:2.5", "9=foreign:7"]) == {
        "7": Fault(FaultKind.SILENT),
        "8": Fault(FaultKind.DELAY, 2.5),
        "9": Fault(FaultKind.FOREIGN, name="7"),
    }


def test_real_mco_client_discovers_simulated_nodes(lab: Laboratory) -> None:
    with simulate_nodes(lab, 3):
        process = subprocess.run(
            [*build_mcollective_command("usr/bin/mco"), "ping", "-c", str(lab.config)],
            capture_output=True,
            text=True,
            check=False,
            timeout=60,
        )
    assert {line.split()[0] for line in process.stdout.splitlines() if "time=" in line} == {"1", "2", "3"}, (
        process.stderr
    )

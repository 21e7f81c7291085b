"""Reading all nodes over MCollective, relative to a round trip and a bare transfer on the same broker. Needs root.

The baselines use the project's own connection to the broker. The simulated nodes send cached replies, and the files are
neither parsed nor uploaded; ``bench_scale_out.py`` measures a whole stage.
"""

import json
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from benchmarks.measurement import Measurement, Summary, compare_rounds, main, require
from benchmarks.processes import time_call
from benchmarks.simulation import list_node_ids, load_bus_settings, run_simulator
from benchmarks.trees import write_environment
from configdb_sync.fuel.mcollective.broker import BrokerConnection
from configdb_sync.fuel.mcollective.bus_settings import BusSettings, Destination
from configdb_sync.fuel.mcollective.client import BusRpc
from configdb_sync.fuel.nodes.mcollective import MCollectiveNodes
from configdb_sync.fuel.nodes.node_files import NodeSnapshot
from configdb_sync.fuel.nodes.remote.commands import CommandBuilder
from tests.lab import laboratory
from tests.lab.laboratory import Laboratory
from tests.support import node_messages

TREE_COUNT = 50
"""The number of distinct node directories, which the simulated nodes share."""

FIRST_NODE_ID = 1000
"""The IDs of the simulated nodes start above those of the real daemons."""

SILENT_NODE_COUNT = 20
QUEUE = "/queue/configdb-sync-bench"
ROUNDS = 3
THIS_MODULE = (sys.executable, "-m", "benchmarks.bench_mcollective")


def measure(full: bool) -> Iterator[Measurement]:
    """Read four real daemons, and then 1000 simulated nodes (200 in a quick run)."""
    require(laboratory.find_missing_prerequisite())
    node_count, timeout = (1000, 60) if full else (200, 15)
    with tempfile.TemporaryDirectory() as directory, laboratory.run_laboratory() as lab:
        nodes_dir = Path(directory)
        write_environment(nodes_dir, TREE_COUNT, 1)
        yield _measure_daemons(lab, nodes_dir)

        with run_simulator(lab.config, nodes_dir, FIRST_NODE_ID, node_count):
            results = json.loads(subprocess.check_output([*THIS_MODULE, "read", lab.config, str(node_count)]))
        yield Measurement(
            f"read of {node_count} nodes / round trip and transfer",
            results["read"] / (results["round trip"] + results["transfer"]),
            maximum=3,
            detail=", ".join(f"{name} {results[name]:.2f} s" for name in ("read", "round trip", "transfer")),
            summary=Summary.BUS,
        )
        yield Measurement("peak memory of that read", results["peak_mb"], "MB", maximum=150, summary=Summary.BUS_MEMORY)

        node_ids = list_node_ids(FIRST_NODE_ID, node_count)
        silent_ids = node_ids[:: node_count // SILENT_NODE_COUNT]
        with (
            run_simulator(lab.config, nodes_dir, FIRST_NODE_ID, node_count, f"{','.join(silent_ids)}=silent"),
            BusRpc(lab.build_settings()) as bus,
        ):
            nodes = MCollectiveNodes(bus, env=1, timeout=timeout)
            # Warm up: one process compresses the replies of all simulated nodes, which is not the reader's time.
            _read_nodes(nodes, [node_id for node_id in node_ids if node_id not in silent_ids])
            seconds = time_call(lambda: _read_nodes(nodes, node_ids, expected_failures=len(silent_ids)))
        yield Measurement(f"read with {SILENT_NODE_COUNT} silent nodes / timeout", seconds / timeout, maximum=1.05)


def _measure_daemons(lab: Laboratory, nodes_dir: Path) -> Measurement:
    """Compare reading the real MCollective daemons with running a trivial command on them."""
    for node_id, node in lab.nodes.items():
        # Dereference the link to /etc/astute.yaml, which would lead to this machine's file.
        subprocess.run(
            ["cp", "-aL", "--remove-destination", f"{nodes_dir}/node-{node_id}/etc/hiera/.", node.hiera], check=True
        )
    node_ids = list(lab.nodes)
    with BusRpc(lab.build_settings()) as bus:
        nodes = MCollectiveNodes(bus, env=1)
        time_pairs = [
            (time_call(lambda: _read_nodes(nodes, node_ids)), time_call(lambda: _run_noop_command(bus, node_ids)))
            for _ in range(61)
        ]
    ratio, detail = compare_rounds(*zip(*time_pairs, strict=True))
    return Measurement("read of four daemons / round trip", ratio, maximum=1.3, detail=detail)


def _run_noop_command(bus: BusRpc, node_ids: list[str]) -> None:
    """Run ``true`` on the nodes and wait for all replies. This is the cheapest possible round trip."""
    replies = bus.call("execute_shell_command", "execute", {"cmd": "true"}, node_ids, timeout=60)
    assert sum(1 for _ in replies) == len(node_ids)


def _read_nodes(nodes: MCollectiveNodes, node_ids: list[str], expected_failures: int = 0) -> None:
    """Read and discard the nodes' files, and assert that exactly ``expected_failures`` nodes fail."""
    failure_count = sum(
        not isinstance(snapshot, NodeSnapshot) or bool(snapshot.errors) for snapshot in nodes.read(node_ids)
    )
    assert failure_count == expected_failures, f"{failure_count} nodes could not be read"


def _measure_and_print_read(config_path: str, node_count: str) -> None:
    """Print the times and the peak memory as JSON. This runs in its own process so that the memory is the reader's."""
    settings, node_ids = load_bus_settings(config_path), list_node_ids(FIRST_NODE_ID, int(node_count))
    with BusRpc(settings) as bus:
        nodes = MCollectiveNodes(bus, env=1)
        _read_nodes(nodes, node_ids)  # Warm up: the simulator compresses each reply only once.
        results = {"read": min(time_call(lambda: _read_nodes(nodes, node_ids)) for _ in range(ROUNDS))}
        results["peak_mb"] = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
        results["round trip"] = min(time_call(lambda: _run_noop_command(bus, node_ids)) for _ in range(ROUNDS))
        replies = list(_collect_replies(bus, settings, node_ids))
        results["transfer"] = min(_time_transfer(settings, replies) for _ in range(ROUNDS))
    print(json.dumps(results))


def _collect_replies(bus: BusRpc, settings: BusSettings, node_ids: list[str]) -> Iterator[bytes]:
    """Yield the messages with which the nodes reply to a read."""
    command = CommandBuilder().build_read_command([b"/etc/hiera"])
    for outcome in bus.call("execute_shell_command", "execute", {"cmd": command}, node_ids, timeout=60):
        data = {name: value.decode() if isinstance(value, bytes) else value for name, value in outcome.data.items()}  # type: ignore[union-attr]
        body = node_messages.build_rpc_reply(0, "OK", data)
        yield node_messages.build_reply(
            settings.signer, body=body, agent="execute_shell_command", request_id="0" * 32, now=0
        )


def _time_transfer(settings: BusSettings, messages: list[bytes]) -> float:
    """Return the seconds that it takes to pass messages through the broker without decoding them."""
    destination = Destination(QUEUE, {})
    with (
        closing(BrokerConnection(settings.hosts[0], settings, time.monotonic, "sender")) as sender,
        closing(BrokerConnection(settings.hosts[0], settings, time.monotonic, "receiver")) as receiver,
    ):
        receiver.subscribe(QUEUE, "bench")
        sender.send(destination, b"warm-up")
        assert receiver.receive(10) is not None
        start = time.perf_counter()
        in_flight = 0
        for message in messages:
            sender.send(destination, message)
            in_flight += 1
            while in_flight > 100 and receiver.receive(0) is not None:
                in_flight -= 1
        for _ in range(in_flight):
            assert receiver.receive(30) is not None
        return time.perf_counter() - start


if __name__ == "__main__":
    if sys.argv[1:2] == ["read"]:
        _measure_and_print_read(*sys.argv[2:])
    else:
        main(measure)

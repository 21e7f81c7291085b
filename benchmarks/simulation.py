"""Run simulated nodes on a laboratory's broker, in a process of their own.

Usage: ``python -m benchmarks.simulation CLIENT_CFG TREES FIRST_ID COUNT LATENCIES [FAULT...]``, where ``LATENCIES`` is
a JSON object.
"""

import itertools
import json
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.fuel.mcollective.bus_settings import BusLimits, BusSettings, read_config
from tests.support.simulator.bus import Simulator
from tests.support.simulator.faults import parse_faults
from tests.support.simulator.nodes import SimulatedNodes
from tests.support.simulator.tree import Tree, load_tree


def list_node_ids(first_id: int, count: int) -> list[str]:
    """Return the IDs of the simulated nodes."""
    return [str(number) for number in range(first_id, first_id + count)]


def load_bus_settings(config_path: str) -> BusSettings:
    """Return the settings in a laboratory's ``client.cfg``."""
    return read_config(Path(config_path), {}, identity="master", uid=0, limits=BusLimits())


@contextmanager
def run_simulator(
    config_path: Path,
    nodes_dir: Path,
    first_id: int,
    count: int,
    *faults: str,
    latencies: Mapping[str, float] | None = None,
) -> Iterator[Callable[[], int]]:
    """Run ``count`` simulated nodes for the duration of the block. ``faults`` are specs such as ``7=silent``.

    The nodes take the directories in ``nodes_dir`` in turn. They keep their files in memory, and change none on disk.
    Without ``latencies``, they reply at once. Yields a function that returns how many bytes they have received so far.
    """
    arguments = (str(config_path), str(nodes_dir), str(first_id), str(count), json.dumps(latencies or {}), *faults)
    with subprocess.Popen([sys.executable, "-m", __name__, *arguments], stdout=subprocess.PIPE) as process:

        def count_received_bytes() -> int:
            assert process.stdout is not None
            process.send_signal(signal.SIGUSR1)
            return int(process.stdout.readline())

        try:
            assert process.stdout is not None
            assert process.stdout.readline() == b"ready\n"
            yield count_received_bytes
        finally:
            process.terminate()


def main(config_path: str, nodes_dir: str, first_id: str, count: str, latencies: str, *faults: str) -> None:
    """Serve the nodes until terminated. Prints ``ready`` once they listen, and the received bytes on SIGUSR1."""
    settings = load_bus_settings(config_path)
    directories = sorted(Path(nodes_dir).iterdir(), key=lambda path: natural_sort_key(path.name))
    base_trees = itertools.cycle(map(load_tree, directories))
    trees = {node_id: Tree(next(base_trees)) for node_id in list_node_ids(int(first_id), int(count))}
    nodes = SimulatedNodes(trees, settings.signer, parse_faults(faults))
    simulator = Simulator(settings, nodes, SystemClock(), json.loads(latencies))
    signal.signal(signal.SIGUSR1, lambda *_: os.write(sys.stdout.fileno(), b"%d\n" % simulator.received_bytes))
    simulator.run(lambda: False, lambda: print("ready", flush=True))


if __name__ == "__main__":
    main(*sys.argv[1:])

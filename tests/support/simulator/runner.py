"""Implements ``script/lab --simulate``, which runs simulated nodes on a bus until it is interrupted."""

import signal
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path

import click

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.mcollective.bus_settings import BusSettings
from configdb_sync.fuel.mcollective.client import BusRpc
from tests.support.simulator.bus import Simulator
from tests.support.simulator.faults import parse_faults
from tests.support.simulator.nodes import SimulatedNodes
from tests.support.simulator.tree import Tree, build_sample_tree, load_tree

_DISCOVERY_SECONDS = 2.0
"""How long to wait for nodes that are already on the bus."""


def build_node_trees(count: int | None, environment: int, directory: Path | None) -> dict[str, Tree]:
    """Return trees by node ID: the first ``count`` in ``directory``, or generated ones. Raises ``SettingsError``."""
    if directory is None:
        return {str(number): Tree(build_sample_tree(str(number), environment)) for number in range(1, (count or 4) + 1)}
    paths = sorted(directory.glob("node-*"), key=lambda path: natural_sort_key(path.name))
    if not paths:
        raise SettingsError(f"{directory} contains no node-<id> directories", hint="pass a directory of node trees")
    try:
        return {path.name.removeprefix("node-"): Tree(load_tree(path)) for path in paths[:count]}
    except OSError as error:
        raise SettingsError(
            f"{directory} cannot be read: {error.strerror}", hint="pass a directory of node trees"
        ) from error


def run_simulator(settings: BusSettings, trees: Mapping[str, Tree], fault_specs: Sequence[str]) -> None:
    """Simulate the nodes until SIGINT or SIGTERM. Raises ``SettingsError`` if their IDs are already in use."""
    faults = parse_faults(fault_specs)
    _check_node_ids_unused(settings, set(trees))
    nodes = SimulatedNodes(trees, settings.signer, faults)
    stop = threading.Event()
    for signal_number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(signal_number, lambda *_: stop.set())
    host = settings.hosts[0]
    Simulator(settings, nodes, SystemClock()).run(
        stop.is_set, lambda: click.echo(f"{len(trees)} nodes are running on {host}; press Ctrl-C to stop")
    )
    click.echo(f"{nodes.request_count} requests")


def _check_node_ids_unused(settings: BusSettings, node_ids: set[str]) -> None:
    with BusRpc(settings) as bus:
        used_ids = node_ids & set(bus.discover(timeout=_DISCOVERY_SECONDS))
    if used_ids:
        names = ", ".join(sorted(used_ids, key=natural_sort_key)[:5])
        raise SettingsError(f"these node IDs are already in use on this bus: {names}", hint="use a separate broker")

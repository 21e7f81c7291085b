"""Simulated nodes on a bus until interrupted: what ``script/lab --simulate`` does."""

from __future__ import annotations

import signal
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path

import click

from configdb_sync.common.clock import SystemClock
from configdb_sync.common.names import natural_sort_key
from configdb_sync.errors import SettingsError
from configdb_sync.mcollective.bus_settings import BusSettings
from configdb_sync.mcollective.client import BusRpc
from tests.support.simulator.bus import Simulator
from tests.support.simulator.faults import parse_faults
from tests.support.simulator.nodes import SimulatedNodes
from tests.support.simulator.tree import Tree, build_sample_tree, load_tree

_DISCOVERY_SECONDS = 2.0
"""Seconds to wait for nodes that answer on the bus already."""


def build_node_trees(count: int | None, environment: int, directory: Path | None) -> dict[str, Tree]:
    """Return trees by identity: made ones, or the first ``count`` of a directory's. Raises ``SettingsError``."""
    if directory is None:
        return {str(number): Tree(build_sample_tree(str(number), environment)) for number in range(1, (count or 4) + 1)}
    found = sorted(directory.glob("node-*"), key=lambda path: natural_sort_key(path.name))
    if not found:
        raise SettingsError(f"{directory} contains no node-<id> directories", hint="give a directory of node trees")
    try:
        return {path.name.removeprefix("node-"): Tree(load_tree(path)) for path in found[:count]}
    except OSError as error:
        raise SettingsError(
            f"{directory} can't be read: {error.strerror}", hint="give a directory of node trees"
        ) from error


def run_simulator(settings: BusSettings, trees: Mapping[str, Tree], faults: Sequence[str]) -> None:
    """Be these nodes until SIGINT or SIGTERM. Raises ``SettingsError`` if nodes with their names are on the bus."""
    wrong = parse_faults(faults)
    _check_identities_unused(settings, set(trees))
    nodes = SimulatedNodes(trees, settings.signer, wrong)
    stop = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stop.set())
    host = settings.hosts[0]
    Simulator(settings, nodes, SystemClock()).run(
        stop.is_set, lambda: click.echo(f"{len(trees)} nodes are running on {host}; end with Ctrl-C")
    )
    click.echo(f"{nodes.request_count} requests")


def _check_identities_unused(settings: BusSettings, identities: set[str]) -> None:
    with BusRpc(settings) as bus:
        there = identities & set(bus.discover(timeout=_DISCOVERY_SECONDS))
    if there:
        names = ", ".join(sorted(there, key=natural_sort_key)[:5])
        raise SettingsError(f"IDs are already in use on this bus: {names}", hint="use a broker of your own")

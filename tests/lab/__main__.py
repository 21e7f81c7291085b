"""``script/lab``: runs a laboratory for manual testing until it is interrupted."""

from __future__ import annotations

import contextlib
import os
import signal
import sys
import threading
from pathlib import Path

import click

from configdb_sync.api.wiring.sources import load_bus_settings
from configdb_sync.basics.common.exit_codes import get_exit_code
from configdb_sync.basics.settings.loader import read_settings
from configdb_sync.errors import ConfigDBSyncError
from tests.lab import laboratory
from tests.support.simulator.faults import FaultKind
from tests.support.simulator.runner import build_node_trees, run_simulator


@click.command(context_settings={"help_option_names": ["-h", "--help"]})
@click.option(
    "--nodes", default=4, show_default=True, type=click.IntRange(1, 50), help="Number of MCollective daemons."
)
@click.option("--debug", is_flag=True, help="Log at debug level, like Fuel's daemons.")
@click.option(
    "--simulate",
    "count",
    type=click.IntRange(1, 5000),
    metavar="N",
    help="Simulate N nodes in memory instead; no daemon runs and no file is written.",
)
@click.option("--env", "environment", type=click.IntRange(1), default=1, show_default=True, metavar="N")
@click.option(
    "--from",
    "directory",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Simulate the nodes in this directory of trees, node-<id>/etc/hiera/... (with --simulate: the first N).",
)
@click.option("--fault", "faults", multiple=True, metavar="NODE=KIND", help=f"Inject a fault: {', '.join(FaultKind)}.")
@click.option(
    "--mco-config",
    metavar="FILE",
    help="Simulate on the broker that this MCollective client.cfg names, without root (default: the lab's own broker).",
)
def lab(
    *,
    nodes: int,
    debug: bool,
    count: int | None,
    environment: int,
    directory: Path | None,
    faults: tuple[str, ...],
    mco_config: str | None,
) -> None:
    """Run RabbitMQ and MCollective nodes on loopback until interrupted. Requires root.

    Give simulated nodes a separate broker or vhost, because every client on the bus can reach them.
    """
    if count is None and directory is None:
        if faults or mco_config is not None:
            raise click.UsageError("--fault and --mco-config need --simulate or --from")
        _run_daemons(nodes, debug=debug)
        return
    trees = build_node_trees(count, environment, directory)
    if mco_config is not None:
        run_simulator(load_bus_settings(read_settings({"mco_config": mco_config}, os.environ)), trees, faults)
        return
    _require_prerequisites()
    with laboratory.run_laboratory([]) as running_lab:
        click.echo(f"configdb-sync doctor --mco-config {running_lab.config}")
        run_simulator(running_lab.build_settings(), trees, faults)


def _require_prerequisites() -> None:
    reason = laboratory.find_missing_prerequisite()
    if reason is not None:
        raise click.ClickException(reason)


def _run_daemons(node_count: int, *, debug: bool) -> None:
    _require_prerequisites()
    node_ids = [str(number) for number in range(1, node_count + 1)]
    with laboratory.run_laboratory(node_ids, log_level="debug" if debug else "info") as running_lab:
        click.echo(f"configdb-sync doctor --mco-config {running_lab.config}")
        for node in running_lab.nodes.values():
            click.echo(f"node {node.node_id}: /etc is {node.etc}, its log is {node.directory}/mcollective.log")
        click.echo("Press Ctrl-C to stop.")
        sys.stdout.flush()
        with contextlib.suppress(KeyboardInterrupt):
            threading.Event().wait()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        lab(prog_name="script/lab")
    except ConfigDBSyncError as error:
        click.echo(f"script/lab: {error}", err=True)
        sys.exit(get_exit_code(error))

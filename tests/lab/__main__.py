"""``script/lab``: runs a small cloud, or simulated nodes, on this machine.

The options are described in ``script/lab`` itself, so that ``--help`` works before anything is installed.
"""

import atexit
import contextlib
import logging
import os
import signal
import sys
import threading
from pathlib import Path

import bootstrap
import click
import peers
import pytest
from conda_packages import CondaError
from pip_directory import PipError

from configdb_sync.api.wiring.sources import load_bus_settings
from configdb_sync.basics.common.exit_codes import get_exit_code
from configdb_sync.basics.settings.loader import read_settings
from configdb_sync.errors import ConfigDBSyncError
from tests.lab import laboratory
from tests.lab.cloud import DESCRIPTION, run_cloud
from tests.lab.tour import run_tour
from tests.peers.node_python import ensure_node_python
from tests.support.simulator.runner import build_node_trees, run_simulator

_STOP_SIGNALS = (signal.SIGHUP, signal.SIGINT, signal.SIGTERM)
_INSTRUCTIONS = """
Open a second terminal, become root, and try these commands:

  . {activate_script}
  mco ping                                 # MCollective's own client finds the nodes
  configdb-sync doctor                     # finds the nodes too, and tests their agents
  upload_data_to_configdb --env 1          # the task that Fuel runs in a deployment
  configdb-sync status
  configdb-sync override set nova.conf:DEFAULT/cpu_allocation_ratio=4 --all
  configdb-sync deploy
  on-node 2 cat /etc/nova/nova.conf        # "on-node 2" alone opens a shell there
  on-node 2 initctl list                   # the node's daemons
  on-node 2 cat /run/nova-compute.json     # the values that the daemon has read
  on-node 2 cat /var/log/console           # why a daemon has crashed

A node has its own /etc, /run, /var/lib and /var/log. All other directories are shared with this machine.
Press Ctrl-C here to stop the cloud and delete its data."""


@click.command()
@click.option("--tour", is_flag=True)
@click.option("--debug", is_flag=True)
@click.option("--simulate", "count", type=click.IntRange(1, 5000))
@click.option("--env", "environment", type=click.IntRange(1))
@click.option("--from", "directory", type=click.Path(path_type=Path))
@click.option("--fault", "faults", multiple=True)
@click.option("--mco-config")
def lab(
    *,
    tour: bool,
    debug: bool,
    count: int | None,
    environment: int | None,
    directory: Path | None,
    faults: tuple[str, ...],
    mco_config: str | None,
) -> None:
    """Run what the options select."""
    if count is None and directory is None:
        if faults or environment is not None or mco_config is not None:
            raise click.UsageError("--env, --fault and --mco-config need --simulate or --from")
        _show_cloud(tour=tour, debug=debug)
        return
    if tour or debug:
        raise click.UsageError("--tour and --debug need the example cloud; leave out --simulate and --from")
    trees = build_node_trees(count, environment or 1, directory)
    if mco_config is not None:
        run_simulator(load_bus_settings(read_settings({"mco_config": mco_config}, os.environ)), trees, faults)
        return
    _install_peers("mcollective")
    with laboratory.run_laboratory([]) as running_lab:
        click.echo(f"configdb-sync doctor --mco-config {running_lab.config}")
        run_simulator(running_lab.build_settings(), trees, faults)


def _report_progress(message: str) -> None:
    """Write to stderr, because scripts read the simulator's address from the first line of stdout."""
    click.echo(message, err=True)


def _install_peers(*names: str) -> None:
    _report_progress("Installing RabbitMQ, MCollective and other tools from Debian, if they are missing...")
    peers.install(names)
    if reason := laboratory.find_missing_prerequisite():
        pytest.skip(reason)


def _show_cloud(*, tour: bool, debug: bool) -> None:
    _install_peers("mcollective", "containers", "curl")
    _report_progress("Installing the nodes' Python 2.7 from conda-forge and oslo.config from PyPI, if missing...")
    ensure_node_python()
    _report_progress("Starting RabbitMQ and three nodes...")
    with run_cloud("debug" if debug else "info") as cloud:
        click.echo(DESCRIPTION)
        if tour:
            run_tour(cloud)
            return
        with contextlib.suppress(KeyboardInterrupt):
            click.echo(_INSTRUCTIONS.format(activate_script=cloud.activate_script))
            threading.Event().wait()


def _interrupt_once(*_: object) -> None:
    """Start the clean-up, and keep a second Ctrl-C from cutting it short."""
    for number in _STOP_SIGNALS:
        signal.signal(number, signal.SIG_IGN)
    raise KeyboardInterrupt


def main() -> None:
    for number in _STOP_SIGNALS:
        signal.signal(number, _interrupt_once)
    # Nailgun's server would print a line for every request.
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    try:
        lab(prog_name="script/lab")
    except ConfigDBSyncError as error:
        click.echo(f"script/lab: {error}", err=True)
        sys.exit(get_exit_code(error))
    except (CondaError, PipError) as error:
        sys.exit(f"script/lab: {error}\nThe first run needs access to conda-forge and PyPI. Later runs work offline.")
    except pytest.skip.Exception as error:
        # The lab is built from the tests' peers, which report in this way that the machine cannot run them.
        sys.exit(
            f"script/lab: {error}\nIt needs root on an x86_64 Debian, and a container must be privileged."
            " The first run also needs access to Debian's archive. script/demo needs neither root nor these programs."
        )


if __name__ == "__main__":
    atexit.register(bootstrap.restore_ownership)
    main()

"""``script/lab --tour``: runs the main commands on the lab's cloud, and checks their effect on the nodes (F11)."""

from __future__ import annotations

import subprocess
from collections.abc import Sequence

import click

from configdb_sync.api import ExitCode
from tests.fuel.nodes.small_services import NOVA_CONF, read_running_options
from tests.lab.cloud import LabCloud

RATIO = "nova.conf:DEFAULT/cpu_allocation_ratio"
MISSPELLED_RATIO = "nova.conf:DEFAULT/cpu_alocation_ratio"
DRIVER = "nova.conf:DEFAULT/compute_driver"


def run_tour(cloud: LabCloud) -> None:
    """Run and narrate the tour. Raises ``click.ClickException`` if a step does not have the expected outcome."""
    original_files = _hash_nova_files(cloud)

    _print_heading("1. Run the deployment task, which reads the nodes' files over MCollective")
    _run(cloud, "upload_data_to_configdb --env 1")
    _run(cloud, "configdb-sync tenant list")

    _print_heading("2. Change a Nova option on all nodes, one node at a time")
    _show_running_values(cloud, RATIO, expected=[8.0, 2.0, 0.0])
    _run(cloud, f"configdb-sync override set {RATIO}=4 --all")
    _run(cloud, "configdb-sync deploy --yes")
    _show_running_values(cloud, RATIO, expected=[4.0, 4.0, 4.0])

    _print_heading("3. Misspell an option: the name is checked against oslo.config on the nodes, so you get a warning")
    _run(cloud, f"configdb-sync override set {MISSPELLED_RATIO}=6 --all --dry-run")

    _print_heading("4. Deploy a value that crashes Nova: the first node is rolled back, and the rollout stops")
    _run(cloud, f"configdb-sync override set {DRIVER}=libvirt.Typo --role compute")
    _run(cloud, "configdb-sync deploy --yes", ExitCode.PARTIAL)
    _show_running_values(cloud, DRIVER, expected=["fake.FakeDriver"] * 3)

    _print_heading("5. Remove both overrides")
    _run(cloud, f"configdb-sync override unset {DRIVER} --role compute")
    _run(cloud, f"configdb-sync override unset {RATIO} --all")
    _run(cloud, "configdb-sync deploy --yes")
    _show_running_values(cloud, RATIO, expected=[8.0, 2.0, 0.0])
    if _hash_nova_files(cloud) != original_files:
        raise click.ClickException(f"{NOVA_CONF} was not restored on every node")
    click.secho("On every node, nova.conf is byte for byte what it was before the tour.", fg="green")
    click.echo("\nTo try your own commands on this cloud, run script/lab without --tour.")


def _print_heading(text: str) -> None:
    click.secho(f"\n{text}", fg="cyan", bold=True)


def _run(cloud: LabCloud, command: str, expected_code: ExitCode = ExitCode.OK) -> None:
    """Print a command, and run it on the master with this process's output."""
    click.secho(f"$ {command}", bold=True)
    # After Ctrl-C, `deploy` would first finish its batch. That is pointless in a cloud that is being deleted, so the
    # command does not get the terminal's signal, and `subprocess` kills it.
    command_line = cloud.wrap_command(command)
    process = subprocess.run(command_line, stdin=subprocess.DEVNULL, start_new_session=True, check=False)
    if process.returncode != expected_code:
        raise click.ClickException(f"`{command}` exited with {process.returncode} instead of {expected_code.value}")


def _show_running_values(cloud: LabCloud, key: str, *, expected: Sequence[object]) -> None:
    """Print the value that each node's daemon has read, which is found without asking configdb-sync."""
    option = key.rpartition("/")[2]
    values = [read_running_options(node.container, node.daemon)[option] for node in cloud.nodes.values()]
    if values != expected:
        raise click.ClickException(f"the daemons run with {option} = {values} instead of {expected}")
    for (node_id, node), value in zip(cloud.nodes.items(), values, strict=True):
        click.secho(f"On node {node_id}, {node.daemon} is running with {option} = {value}", fg="green")


def _hash_nova_files(cloud: LabCloud) -> list[str]:
    return [node.container.run(f"sha256sum {NOVA_CONF}") for node in cloud.nodes.values()]

"""``script/lab --tour``: runs the main commands on the lab's cloud, and checks their effect on the nodes."""

import secrets
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import click

from configdb_sync.api import ExitCode
from tests.fuel.nodes.small_services import NOVA_CONF, read_running_options
from tests.lab.cloud import LabCloud
from tests.support.service import URL

TASK = "upload_data_to_configdb --env 1"
RATIO = "nova.conf:DEFAULT/cpu_allocation_ratio"
MISSPELLED_RATIO = "nova.conf:DEFAULT/cpu_alocation_ratio"
DRIVER = "nova.conf:DEFAULT/compute_driver"
_CURL_OPTIONS = """\
header = "X-Auth-Token: {token}"
header = "Content-Type: application/json"
fail
silent
show-error
"""


def run_tour(cloud: LabCloud) -> None:
    """Run and narrate the tour. Raises ``click.ClickException`` if a step does not have the expected outcome."""
    _print_heading("1. Run the deployment task, which reads the nodes' files over MCollective")
    _run(cloud, TASK)
    _show_debug_line(cloud, expected="false")

    _print_heading("2. Override a key over HTTP, and run the task again")
    with _serve_configdb(cloud) as url:
        document_url = f"{url}/environments/1/nodes/2/resources/globals/overrides"
        _run(cloud, f"""curl -K curlrc -X PUT -d '{{"debug": true}}' \\\n    {document_url}""")
    _run(cloud, TASK)
    _show_debug_line(cloud, expected="true")

    _print_heading("3. Have Fuel redeploy the node, so that Nova uses the new value")
    _run(cloud, "configdb-sync deploy --yes")
    _show_running_values(cloud, "nova.conf:DEFAULT/debug", expected=[False, True, False])
    _run(cloud, "configdb-sync tenant list")
    original_files = _hash_nova_files(cloud)

    _print_heading("4. Change a Nova option on all nodes, one node at a time")
    _show_running_values(cloud, RATIO, expected=[8.0, 2.0, 0.0])
    _run(cloud, f"configdb-sync override set {RATIO}=4 --all")
    _run(cloud, "configdb-sync deploy --yes")
    _show_running_values(cloud, RATIO, expected=[4.0, 4.0, 4.0])

    _print_heading("5. Misspell an option: the name is checked against oslo.config on the nodes, so it is rejected")
    _run(cloud, f"configdb-sync override set {MISSPELLED_RATIO}=6 --all --dry-run", ExitCode.USAGE)

    _print_heading("6. Deploy a value that crashes Nova: the first node is rolled back, and the rollout stops")
    _run(cloud, f"configdb-sync override set {DRIVER}=libvirt.Typo --role compute")
    _run(cloud, "configdb-sync deploy --yes", ExitCode.PARTIAL)
    _show_running_values(cloud, DRIVER, expected=["fake.FakeDriver"] * 3)

    _print_heading("7. Remove both options")
    _run(cloud, f"configdb-sync override unset {DRIVER} --role compute")
    _run(cloud, f"configdb-sync override unset {RATIO} --all")
    _run(cloud, "configdb-sync deploy --yes")
    _show_running_values(cloud, RATIO, expected=[8.0, 2.0, 0.0])
    if _hash_nova_files(cloud) != original_files:
        raise click.ClickException(f"{NOVA_CONF} was not restored on every node")
    click.secho("On every node, nova.conf is byte for byte what it was before step 4.", fg="green")
    click.echo("\nTo try your own commands on this cloud, run script/lab without --tour.")


def _print_heading(text: str) -> None:
    click.secho(f"\n{text}", fg="cyan", bold=True)


def _run(cloud: LabCloud, command: str, expected_code: ExitCode = ExitCode.OK) -> None:
    """Print a command, and run it on the master with this process's output."""
    click.secho(f"$ {command}", bold=True)
    # After Ctrl-C, `deploy` would first finish its batch. That is pointless in a cloud that is being deleted, so the
    # command does not get the terminal's signal, and `subprocess` kills it.
    command_line = cloud.wrap_command(command)
    process = subprocess.run(
        command_line, cwd=cloud.directory, stdin=subprocess.DEVNULL, start_new_session=True, check=False
    )
    if process.returncode != expected_code:
        raise click.ClickException(f"`{command}` exited with {process.returncode} instead of {expected_code.value}")


@contextmanager
def _serve_configdb(cloud: LabCloud) -> Iterator[str]:
    """Run the ConfigDB API, and yield its URL. The master's directory gets a ``curlrc`` with the API's token."""
    token = secrets.token_hex()
    # The token goes into files, because other users can read a command line.
    files = {"token": token, "curlrc": _CURL_OPTIONS.format(token=token)}
    for name, content in files.items():
        (cloud.directory / name).touch(mode=0o600)
        (cloud.directory / name).write_text(content)
    command = cloud.wrap_command("configdb-sync serve configdb --listen 127.0.0.1:0 --token-file token")
    with subprocess.Popen(
        command, cwd=cloud.directory, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
    ) as server:
        try:
            if not (announcement := URL.fullmatch(server.stdout.readline() if server.stdout else "")):
                raise click.ClickException("the ConfigDB API did not start")
            yield announcement[1]
        finally:
            server.terminate()


def _show_debug_line(cloud: LabCloud, *, expected: str) -> None:
    """Print the line that Puppet reads on node 2, which is found without asking configdb-sync."""
    command = "grep ' debug:' /etc/hiera/globals.yaml"
    _run(cloud, f"on-node 2 {command}")
    if cloud.nodes["2"].container.run(command).split() != ["debug:", expected]:
        raise click.ClickException(f"debug is not {expected} in globals.yaml on node 2")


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

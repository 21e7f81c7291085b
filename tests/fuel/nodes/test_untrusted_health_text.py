"""No text that a health check reads or prints can become a result for another service.

The real scripts run with oslo.config and SQLAlchemy. Only the process table is simulated.
"""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from configdb_sync.fuel.nodes.health import HealthSample
from configdb_sync.fuel.nodes.remote.commands import CommandBuilder
from tests.fuel.nodes.process_table import ACCOUNTS_MODULE
from tests.fuel.nodes.rooted_shell import NODE, RootedShell, create_shell
from tests.fuel.nodes.shell import run_command
from tests.fuel.nodes.test_health import parse
from tests.support.manifests import write_files

SEPARATORS = ("\n", "\r", "\r\n", "\x0b", "\x0c", "\x1c", "\x85", "\u2028", "\u2029", " ", "\t", "\0")
FORGED_RESULTS = ("up api:nova-api", "api:nova-api up * ", "up victim ", "init out 7 nova-api")
PIPE_ATOMIC_BYTES = 4096
TABLES = """
CREATE TABLE ids (id TEXT);
CREATE VIEW agents AS SELECT 'own' AS id, 'here' AS host, 1 AS admin_state_up;
CREATE VIEW routers AS SELECT id, 1 AS admin_state_up FROM ids;
CREATE VIEW networks AS SELECT id, 1 AS admin_state_up FROM ids;
CREATE VIEW routerl3agentbindings AS SELECT id AS router_id, 'own' AS l3_agent_id FROM ids;
CREATE VIEW networkdhcpagentbindings AS SELECT id AS network_id, 'own' AS dhcp_agent_id FROM ids;
CREATE VIEW subnets AS SELECT id AS network_id, 1 AS enable_dhcp FROM ids;
CREATE TABLE ports (id TEXT, device_id TEXT, device_owner TEXT, admin_state_up BOOL);
CREATE TABLE services (host TEXT, `binary` TEXT, deleted BOOL, updated_at DATETIME);
"""
HOSTILE_LIBRARY = """
import os
for descriptor in range(1, 20):
    try:
        os.write(descriptor, %r)
    except OSError:
        pass
"""
"""A database client that writes to every open descriptor. A service's user can make a probe load such code."""


@pytest.fixture
def shell(tmp_path: Path) -> RootedShell:
    shell = create_shell(tmp_path)
    # The simulated users cannot read the test's directory, so the probes must not switch to them.
    write_files(tmp_path, {"site/sitecustomize.py": f"{ACCOUNTS_MODULE}import os\nos.geteuid = lambda: 1\n"})
    return shell


def create_database(shell: RootedShell, ids: list[str]) -> str:
    """Create a database that assigns a router and a network with each ID to the node, and return its URL."""
    with closing(sqlite3.connect(shell.root / "cloud.db")) as connection, connection:
        connection.executescript(TABLES)
        connection.executemany("INSERT INTO ids VALUES (?)", [(name,) for name in ids])
    return f"sqlite:///{shell.root}/cloud.db"


def probe_daemon(shell: RootedShell, program: str, url: str, options: str = "") -> object:
    """Return the health of a node that runs one daemon."""
    user = program.partition("-")[0]
    path = f"etc/{user}/{user}.conf"
    write_files(shell.root, {path: f"[DEFAULT]\nhost = here\n{options}\n[database]\nconnection = {url}\n"})
    shell.install_upstart({program: 7})
    shell.processes.add(7, user, f"{program} --config-file={shell.root}/{path}")
    return shell.services.check_health([NODE])[NODE]


@pytest.mark.slow
@pytest.mark.parametrize(("program", "kind"), [("neutron-l3-agent", "router"), ("neutron-dhcp-agent", "dhcp")])
def test_each_id_in_the_database_is_one_item_of_its_kind(shell: RootedShell, program: str, kind: str) -> None:
    texts = [separator.join(("", result, "")) for separator in SEPARATORS for result in FORGED_RESULTS]
    ids = ["", "victim", "victim x", *(f"{number}{text}" for number, text in enumerate(texts))]
    sample = probe_daemon(shell, program, create_database(shell, ids))
    assert isinstance(sample, HealthSample), sample
    assert set(sample.healthy) <= {program, "bridge:external"}
    assert len(sample.unhealthy) == len(ids)
    assert all(item.startswith(f"{kind}:") and item.isprintable() for item in sample.unhealthy)
    assert len(set(sample.reasons.values())) == 1
    assert sample.listed_kinds == {kind}


@pytest.mark.slow
def test_each_backend_name_is_one_volume_item(shell: RootedShell) -> None:
    sample = probe_daemon(shell, "cinder-volume", create_database(shell, []), "enabled_backends = a\x1b[2J, b:c@d, *")
    assert isinstance(sample, HealthSample), sample
    assert sample.broken == {"volume:a\\u001b[2J", "volume:b:c@d", "volume:*"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "output",
    [b"up database:glance-api\n", b"database:glance-api up * \n", b"up glance-api \n", b"up * \rup glance-api "],
)
def test_code_in_a_probe_cannot_report_for_another_service(shell: RootedShell, output: bytes) -> None:
    write_files(shell.root, {"site/pymysql.py": HOSTILE_LIBRARY % output})
    sample = probe_daemon(shell, "nova-api", "mysql+pymysql://nova@127.0.0.1/nova")
    if isinstance(sample, HealthSample):
        assert sample.broken.union(sample.healthy) == {"nova-api", "database:nova-api"}
    else:
        assert "malformed" in str(sample)


def test_only_a_probe_that_lists_its_items_chooses_their_names() -> None:
    sample = parse(databases="database:nova-api up glance-api ", networks="router:* down api:nova-api gone")
    assert (set(sample.healthy), set(sample.unhealthy)) == ({"database:nova-api"}, {"router:api:nova-api"})


@pytest.mark.parametrize("descriptor", [1, 2])
def test_line_of_a_check_is_too_short_to_mix_with_another(descriptor: int) -> None:
    """A pipe splits a longer write, and the rest could start a line with the name of another check."""
    check = f"printf '%9000s\\n' 'init out 7 nova-api' >&{descriptor}"
    output = run_command(CommandBuilder().build_command("health", "", "", "", "volumes", check))
    lines = output.stdout.splitlines(keepends=True)
    assert len(lines) == 2
    assert max(map(len, lines)) <= PIPE_ATOMIC_BYTES

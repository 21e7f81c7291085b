"""What only a later release knows is skipped and kept, so that going back from that release needs no restore."""

import re
import sqlite3
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import compress_json, decompress_json
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.operations.findings.model import Finding, FindingKind
from configdb_sync.operations.findings.store import FindingStore
from tests.operations.watch.conftest import create_matching_nailgun, edit_node_file
from tests.support.clocks import ManualClock
from tests.support.command_line import CommandLine
from tests.support.nailgun import serve_with_login
from tests.tenants.support import run_tenant_service

NEW_KIND = "moon-is-full"
DATABASE = "configdb-sync.sqlite"


def insert_unknown_findings(database: Path) -> list[Any]:
    """Store findings of a new kind in each state that a finding can be in, and return their rows."""
    now = datetime.now(UTC).timestamp()
    states = {"open": (None, None), "posted": (None, 71), "resolved": (now, 72), "expired": (1.0, None)}
    with closing(sqlite3.connect(database)) as connection, connection:
        for name, (resolved_at, notification) in states.items():
            connection.execute(
                "INSERT INTO findings VALUES (?, 5, ?, '1', 'globals', '', '', ?, 1, 1, 1, ?, ?)",
                (name, NEW_KIND, NEW_KIND, resolved_at, notification),
            )
            connection.execute("INSERT INTO finding_changes VALUES (?, ?)", (name, compress_json({"phase": 1})))
    rows = read_unknown_findings(database)
    assert len(rows) == len(states)
    return rows


def read_unknown_findings(database: Path) -> list[Any]:
    with closing(sqlite3.connect(database)) as connection:
        query = "SELECT * FROM findings JOIN finding_changes ON id = finding WHERE kind = ? ORDER BY id"
        return connection.execute(query, (NEW_KIND,)).fetchall()


def test_store_neither_returns_nor_changes_findings_of_an_unknown_kind(tmp_path: Path) -> None:
    with closing(open_store(f"sqlite:///{tmp_path / DATABASE}")) as database:
        rows = insert_unknown_findings(tmp_path / DATABASE)
        store = FindingStore(database, ManualClock())
        store.save(5, [Finding(5, FindingKind.RUN_FAILED, "it failed")], lambda _: True)
        assert store.list_unreported(5) == store.list_open(5)
        assert [(stored.environment, stored.kind, stored.count) for stored in store.list_open()] == [
            (5, FindingKind.RUN_FAILED, 1)
        ]
        assert store.list_resolved_since(datetime.fromtimestamp(0, UTC)) == []
        assert store.list_resolved_notifications(5) == []
        store.resolve(5, lambda _: True)
        assert store.list_open() == []
    assert read_unknown_findings(tmp_path / DATABASE) == rows


@pytest.mark.slow
def test_every_command_skips_and_keeps_findings_of_an_unknown_kind(
    synced_cli: CommandLine, nodes_dir: Path, tmp_path: Path
) -> None:
    rows = insert_unknown_findings(synced_cli.state / DATABASE)
    backup, metrics = tmp_path / "backup.tgz", tmp_path / "metrics.prom"

    def run(*arguments: object, code: ExitCode = ExitCode.OK) -> None:
        result = synced_cli(*arguments)
        assert result.code == code, (arguments, result.err)
        assert NEW_KIND not in result.out + result.err, arguments

    nailgun = create_matching_nailgun()
    with serve_with_login(nailgun) as url:
        run("watch", "--nailgun", url, "--text-file", metrics)
        assert (nailgun.notifications, NEW_KIND in metrics.read_text()) == ([], False)
        edit_node_file(nodes_dir)
        run("watch", "--nailgun", url, code=ExitCode.DRIFT)
        assert len(nailgun.notifications) == 1
    run("sync")
    run("watch")
    run("watch", "--last", "--format", "json")
    run("status", "--exit-code")
    run("status", "--format", "json")
    run("lookup", "--node", 1, "use_syslog")
    run("override", "set", "debug=true", "--node", 1)
    run("deploy", "--dry-run")
    run("history", "list")
    run("doctor")
    run("admin", "backup", backup)
    run("admin", "restore", backup, "--replace")
    assert read_unknown_findings(synced_cli.state / DATABASE) == rows


@pytest.mark.slow
def test_status_page_and_commands_accept_unknown_kinds_and_outcomes(synced_cli: CommandLine) -> None:
    assert synced_cli("watch").code == ExitCode.OK
    insert_unknown_findings(synced_cli.state / DATABASE)
    with closing(sqlite3.connect(synced_cli.state / DATABASE)) as connection, connection:
        for table in ("runs", "run_nodes", "watch_rounds"):
            connection.execute(f"UPDATE {table} SET outcome = 'ECLIPSED'")
    for command in ("status", "history list", "history show last", "watch --last"):
        result = synced_cli(*command.split(), "--format", "json")
        assert (result.code, NEW_KIND in result.out) == (ExitCode.OK, False), command
    run_id = re.findall(r"req-[0-9a-f-]{36}", synced_cli("history", "list", "--format", "json").out)[0]
    paths = [f"/environments/5{suffix}" for suffix in ("/findings", "/nodes/1", "/runs", f"/runs/{run_id}")]
    paths += [f"/status{path}" for path in paths]
    with run_tenant_service(synced_cli.state) as (admin, _):
        for path in (
            "/metrics",
            "/environments",
            "/environments/5/matrix",
            "/status",
            "/status/environments/5",
            *paths,
        ):
            reply = admin.get(path)
            assert (reply.status, NEW_KIND.encode() in reply.body) == (200, False), path


@pytest.mark.slow
def test_fingerprint_with_an_unknown_kind_of_warning_is_computed_again(synced_cli: CommandLine) -> None:
    assert synced_cli("sync").code == ExitCode.OK
    with closing(sqlite3.connect(synced_cli.state / DATABASE)) as connection, connection:
        (body,) = connection.execute("SELECT body FROM fingerprints WHERE node = '1'").fetchone()
        changed_body = compress_json(decompress_json(body) | {"warnings": [{"kind": NEW_KIND, "message": NEW_KIND}]})
        connection.execute("UPDATE fingerprints SET body = ? WHERE node = '1'", (changed_body,))
    result = synced_cli("sync")
    assert (result.code, NEW_KIND in result.out + result.err) == (ExitCode.OK, False)

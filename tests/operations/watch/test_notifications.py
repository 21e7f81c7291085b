"""Each finding is posted to the Fuel UI once, and marked as read when it is resolved."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace
from werkzeug.wrappers import Response

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.fuel.nailgun.connect import connect
from configdb_sync.fuel.plugin.dashboard_link import update_link
from configdb_sync.operations.findings.model import ROLLOUT_KINDS, Finding, FindingKind
from configdb_sync.operations.findings.notifications import format_notification
from tests.operations.watch.conftest import create_matching_nailgun, edit_node_file
from tests.support.command_line import CommandLine
from tests.support.nailgun import Nailgun, serve_with_login

DRIFT = Finding(5, FindingKind.DRIFT, "changed on the node: debug", node="3", data_source="globals", count=1000)


@pytest.fixture
def nailgun() -> Iterator[Nailgun]:
    """Environment 5 with the two nodes."""
    nailgun = create_matching_nailgun()
    with serve_with_login(nailgun):
        yield nailgun


def list_notification_statuses(nailgun: Nailgun) -> list[str]:
    return [notification["status"] for notification in nailgun.notifications]


def run_watch(cli: CommandLine, nodes_dir: Path, nailgun: Nailgun, *options: object) -> ExitCode:
    return ExitCode(cli("watch", "--env", 5, "--from", nodes_dir, "--nailgun", nailgun.url, *options).code)


@pytest.mark.slow
def test_finding_is_posted_once_and_marked_read_when_resolved(
    synced_cli: CommandLine, nodes_dir: Path, nailgun: Nailgun
) -> None:
    assert run_watch(synced_cli, nodes_dir, nailgun) is ExitCode.OK
    assert nailgun.notifications == []
    edit_node_file(nodes_dir)
    assert [run_watch(synced_cli, nodes_dir, nailgun) for _ in range(3)] == [ExitCode.DRIFT] * 3
    (notification,) = nailgun.notifications
    assert (notification["cluster_id"], notification["topic"]) == (5, "warning")
    assert "node 1 (globals)" in notification["message"]
    assert list_notification_statuses(nailgun) == ["unread"]
    nailgun.notifications[0]["status"] = "read"
    run_watch(synced_cli, nodes_dir, nailgun)
    assert list_notification_statuses(nailgun) == ["read"], "a notification that was read is not posted again"
    nailgun.notifications[0]["status"] = "unread"
    assert synced_cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    assert run_watch(synced_cli, nodes_dir, nailgun) is ExitCode.OK
    assert list_notification_statuses(nailgun) == ["read"]
    path = edit_node_file(nodes_dir)
    path.write_text(path.read_text().replace("use_syslog: false", "use_syslog: maybe"))
    run_watch(synced_cli, nodes_dir, nailgun)
    assert list_notification_statuses(nailgun) == ["read", "unread"], "a new change is a new finding"


@pytest.mark.slow
def test_failed_notification_is_retried(synced_cli: CommandLine, nodes_dir: Path, nailgun: Nailgun) -> None:
    edit_node_file(nodes_dir)
    nailgun.handlers["/notifications"] = lambda _: Response("no", 500)
    assert run_watch(synced_cli, nodes_dir, nailgun) is ExitCode.DRIFT
    nailgun.handlers.clear()
    assert run_watch(synced_cli, nodes_dir, nailgun, "--no-notify") is ExitCode.DRIFT
    assert nailgun.notifications == []
    assert run_watch(synced_cli, nodes_dir, nailgun) is ExitCode.DRIFT
    assert list_notification_statuses(nailgun) == ["unread"]
    nailgun.notifications.clear()
    assert synced_cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    assert run_watch(synced_cli, nodes_dir, nailgun) is ExitCode.OK, "a deleted notification is no error"


@pytest.mark.slow
def test_dashboard_link_shows_the_number_of_findings(
    synced_cli: CommandLine, nodes_dir: Path, nailgun: Nailgun
) -> None:
    page_option = ("--page-url", "https://10.20.0.2:8083")
    edit_node_file(nodes_dir)
    run_watch(synced_cli, nodes_dir, nailgun, *page_option)
    (link,) = nailgun.links
    assert link["description"].endswith(". 1 open finding")
    with connect(nailgun.url, environ=nailgun.login) as client:
        update_link(client, 5, page_option[1])
    assert link["description"].endswith(". 1 open finding"), "a command that does not know the count keeps it"
    assert synced_cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    run_watch(synced_cli, nodes_dir, nailgun, *page_option)
    assert "open finding" not in link["description"]


@pytest.mark.parametrize(
    ("findings", "subjects"),
    [
        ([DRIFT, replace(DRIFT, data_source="astute")], "node 3 (globals, astute)."),
        (
            [replace(DRIFT, node=str(number)) for number in range(1000)],
            "node 0, node 1, node 2, node 3, node 4 and 995 more.",
        ),
        (
            [Finding(5, FindingKind.NODE_FAILED, "no response", node="3")],
            "node 3 (no response).",
        ),
        ([Finding(5, FindingKind.RUN_FAILED, "the last run died")], "the last run died."),
        (
            [Finding(5, FindingKind.OVERRIDE_EXPIRED, "it ended", data_source="globals", key="a.b", level="/nodes/3/")],
            "globals a.b.",
        ),
    ],
)
def test_notification_names_a_limited_number_of_nodes_or_keys(findings: list[Finding], subjects: str) -> None:
    assert f": {subjects}" in format_notification(findings[0].kind, findings)


@pytest.mark.parametrize("kind", FindingKind)
def test_notification_is_short_for_every_kind_of_finding(kind: FindingKind) -> None:
    text = format_notification(kind, [Finding(5, kind, "x" * 5000)], "lab")
    assert text.startswith("ConfigDB, environment 5 (lab): ")
    assert ("`configdb-sync status`" if kind in ROLLOUT_KINDS else "`configdb-sync watch --last --env 5`") in text
    # A failed value comes with where, when and why it failed.
    assert len(text) < (620 if kind is FindingKind.VALUE_FAILED else 330)

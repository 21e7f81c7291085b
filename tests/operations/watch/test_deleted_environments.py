"""An environment that was deleted in Fuel is reported until it is forgotten, and is never the default."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from werkzeug.wrappers import Response

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.operations.watch.conftest import edit_node_file
from tests.support.command_line import CommandLine
from tests.support.nailgun import Nailgun, create_nailgun, serve_with_login
from tests.support.trees import create_node_trees

pytestmark = pytest.mark.slow


@pytest.fixture
def nailgun(synced_cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Nailgun]:
    """A Nailgun that has environment 6, but no longer 5. Both have been synced."""
    assert synced_cli("sync", "--env", 6, "--from", create_node_trees(tmp_path / "six", "7", env=6)).code == ExitCode.OK
    server = create_nailgun("9.2", 6, {7: ["compute"]})
    with serve_with_login(server) as url:
        monkeypatch.setenv("CONFIGDB_SYNC_NAILGUN", url)
        yield server


def list_statuses(cli: CommandLine) -> dict[int, str]:
    return {row["environment"]: row["status"] for row in cli("status", "-f", "json").json["environments"]}


@pytest.mark.usefixtures("nailgun")
def test_deleted_environment_is_reported_until_it_is_forgotten(synced_cli: CommandLine, tmp_path: Path) -> None:
    metrics = tmp_path / "metrics.prom"
    assert synced_cli("override", "set", "use_syslog=false", "--env", 5, "--node", 1).code == ExitCode.OK
    assert synced_cli("node", "list", "-f", "json").json["environment"] == 6
    assert list_statuses(synced_cli) == {5: "DELETED", 6: "ACTIVE"}
    assert synced_cli("status", "--env", 5, "--exit-code").code == ExitCode.DRIFT
    result = synced_cli("watch", "--env", 5, "--text-file", metrics)
    assert (result.code, "environment-deleted: " in result.out) == (ExitCode.DRIFT, True)
    assert 'environment="5",kind="environment-deleted"' in metrics.read_text()
    _program, *forget = result.out.split("`")[1].split()
    assert synced_cli(*forget).code == ExitCode.OK
    assert list_statuses(synced_cli)[5] == "DELETED", "a node with a rule is kept"
    assert "environment 5 is forgotten" in synced_cli(*forget, "--remove-overrides").out
    assert list_statuses(synced_cli) == {6: "ACTIVE"}
    assert "environment 5" not in synced_cli("watch", "--text-file", metrics).out
    assert 'environment="5"' not in metrics.read_text()
    assert synced_cli("node", "list", "-f", "json").json["environment"] == 6


@pytest.mark.parametrize("status", [404, 503])
def test_only_nailguns_own_reply_proves_a_deletion(synced_cli: CommandLine, nailgun: Nailgun, status: int) -> None:
    nailgun.handlers["/clusters/5"] = lambda _: Response("<html>Not Found</html>", status, content_type="text/html")
    assert list_statuses(synced_cli) == {5: "ACTIVE", 6: "ACTIVE"}
    assert "there are several: 5, 6" in synced_cli("node", "list").err
    nailgun.handlers, handlers = {}, nailgun.handlers
    assert list_statuses(synced_cli)[5] == "DELETED"
    nailgun.handlers = handlers
    assert list_statuses(synced_cli)[5] == "DELETED", "an error proves nothing either"
    nailgun.handlers, nailgun.cluster["id"] = {}, 5
    assert list_statuses(synced_cli)[5] == "ACTIVE"


def test_deletion_replaces_the_findings_and_a_sync_disproves_it(synced_cli: CommandLine, nodes_dir: Path) -> None:
    edit_node_file(nodes_dir)
    assert "drifted" in synced_cli("watch").out
    with serve_with_login(create_nailgun("9.2", 6, {})) as url:
        (environment,) = synced_cli("watch", "--nailgun", url, "-f", "json").json["environments"]
    assert [finding["kind"] for finding in environment["findings"]] == ["environment-deleted"]
    assert "all were deleted in Fuel" in synced_cli("node", "list").err
    assert synced_cli("sync", "--env", 5).code == ExitCode.OK
    assert list_statuses(synced_cli) == {5: "ACTIVE"}

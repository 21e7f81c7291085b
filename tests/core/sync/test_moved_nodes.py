"""Overrides in the files of a node that moves to another environment do not become its own values."""

import itertools
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse
from tests.core.sync.editing import drop_comments
from tests.core.sync.helpers import delete_local_records, get_values, run_config, set_override
from tests.support.command_line import CommandLine, snapshot_contents
from tests.support.processes import fork, wait_for_child
from tests.support.trees import create_node_trees

pytestmark = pytest.mark.slow


@pytest.fixture
def nodes_dir(cli: CommandLine, tmp_path: Path) -> Path:
    """A node in environment 5."""
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    return nodes_dir


def apply_override(cli: CommandLine, nodes_dir: Path, data_source: str, key: str) -> None:
    """Override a key of node 1 with true, and sync it to the node's file."""
    set_override(cli, data_source, "1", key, True)
    assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK


def move_node(nodes_dir: Path, old_env: int, new_env: int, node_id: str = "1") -> Path:
    """Move a node to another environment and return its base file."""
    cluster_dir = nodes_dir / f"node-{node_id}/etc/fuel/cluster"
    (cluster_dir / str(old_env)).rename(cluster_dir / str(new_env))
    link, file = nodes_dir / f"node-{node_id}/etc/astute.yaml", cluster_dir / f"{new_env}/astute.yaml"
    link.unlink()
    link.symlink_to(f"fuel/cluster/{new_env}/astute.yaml")
    file.write_text(file.read_text().replace(f"deployment_id: {old_env}", f"deployment_id: {new_env}"))
    return file


def get_nova_values(cli: CommandLine, env: int) -> dict[str, Any]:
    values: dict[str, Any] = get_values(cli, "astute", "1", env=env).get("nova", {})
    return values


def test_unchanged_file_is_restored_in_the_new_environment(cli: CommandLine, nodes_dir: Path) -> None:
    path = nodes_dir / "node-1/etc/hiera/globals.yaml"
    before = path.read_bytes()
    apply_override(cli, nodes_dir, "globals", "use_syslog")
    apply_override(cli, nodes_dir, "globals", "added")
    assert path.read_bytes() != before
    move_node(nodes_dir, 5, 6)
    for _ in range(2):
        assert cli("sync", "--env", 6, "--from", nodes_dir).code == ExitCode.OK
        assert path.read_bytes() == before
    move_node(nodes_dir, 6, 5)
    assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    assert yaml.safe_load(path.read_text())["added"] is True
    run_config(cli, "rm-override", "globals", "1", "--all-keys", env=5)
    assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    assert path.read_bytes() == before


def test_override_in_a_changed_file_is_ambiguous(cli: CommandLine, nodes_dir: Path) -> None:
    apply_override(cli, nodes_dir, "astute", "nova.debug")
    file = move_node(nodes_dir, 5, 6)
    before = file.read_bytes()
    for _ in range(2):
        result = cli("sync", "--env", 6, "--from", nodes_dir)
        assert result.code == ExitCode.PARTIAL, result.out
        assert get_nova_values(cli, 6)["debug"] is False
        assert "the override of nova.debug expired or was removed" in result.out
        assert file.read_bytes() == before


@pytest.mark.parametrize(("side", "value"), [("node", True), ("configdb", False)])
def test_accept_option_resolves_the_ambiguity(cli: CommandLine, nodes_dir: Path, side: str, *, value: bool) -> None:
    apply_override(cli, nodes_dir, "astute", "nova.debug")
    file = move_node(nodes_dir, 5, 6)
    cli("sync", "--env", 6, "--from", nodes_dir)
    result = cli("sync", "--env", 6, "--from", nodes_dir, f"--accept-{side}")
    assert result.code == ExitCode.OK, result.out
    assert get_nova_values(cli, 6)["debug"] is value
    assert yaml.safe_load(file.read_text())["nova"] == {"debug": value, "workers": 4, "db_password": "CANARY-old"}


def test_new_master_recognizes_the_overrides_by_their_markers(cli: CommandLine, nodes_dir: Path) -> None:
    apply_override(cli, nodes_dir, "astute", "nova.debug")
    apply_override(cli, nodes_dir, "override/common", "added")
    move_node(nodes_dir, 5, 6)
    before = snapshot_contents(nodes_dir)
    delete_local_records(cli)
    for _ in range(2):
        result = cli("sync", "--env", 6, "--from", nodes_dir)
        assert result.code == ExitCode.PARTIAL, result.out
        assert get_nova_values(cli, 6) == {}
        assert "overrides of nova.debug" in result.out
        assert "overrides of added" in result.out
        assert snapshot_contents(nodes_dir) == before


def test_override_from_before_a_move_there_and_back_never_becomes_the_nodes_value(
    cli: CommandLine, nodes_dir: Path
) -> None:
    apply_override(cli, nodes_dir, "astute", "nova.debug")
    move_node(nodes_dir, 5, 6)
    cli("sync", "--env", 6, "--from", nodes_dir)
    file = move_node(nodes_dir, 6, 5)
    file.write_text(file.read_text() + "extra: 1\n")
    run_config(cli, "rm-override", "astute", "1", "--all-keys", env=5)
    assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.PARTIAL
    assert get_nova_values(cli, 5)["debug"] is False
    assert cli("sync", "--env", 5, "--from", nodes_dir, "--accept-configdb").code == ExitCode.OK
    assert yaml.safe_load(file.read_text())["nova"]["debug"] is False


def sync_until_configdb_fails(cli: CommandLine, nodes_dir: Path, write_count: int) -> None:
    """Sync environment 6, where ConfigDB refuses all but the first ``write_count`` writes of a node's documents."""
    writes = itertools.count()

    def intercept(request: HttpRequest) -> HttpResponse | None:
        is_refused = request.method == "PUT" and "/nodes/" in request.path and next(writes) >= write_count
        return HttpResponse(400, {"content-type": "text/html"}, b"<html>gateway</html>") if is_refused else None

    cli.interceptor = intercept
    assert "returned 400" in cli("sync", "--env", 6, "--from", nodes_dir).out
    cli.interceptor = None


@pytest.mark.parametrize("has_etags", [True, False], ids=["etags", "no-etags"])
@pytest.mark.parametrize("write_count", range(2))
class TestAfterAFailedFirstSync:
    """The next run must do what it would have done without the failed one."""

    @pytest.fixture(autouse=True)
    def _choose_server(self, cli: CommandLine, *, has_etags: bool) -> None:
        cli.mimics_tuning_box = not has_etags

    def test_unchanged_file_is_restored(self, cli: CommandLine, nodes_dir: Path, write_count: int) -> None:
        path = nodes_dir / "node-1/etc/hiera/globals.yaml"
        before = path.read_bytes()
        apply_override(cli, nodes_dir, "globals", "glance.extra")
        move_node(nodes_dir, 5, 6)
        sync_until_configdb_fails(cli, nodes_dir, write_count)
        result = cli("sync", "--env", 6, "--from", nodes_dir)
        assert result.code == ExitCode.OK, result.out
        assert path.read_bytes() == before

    @pytest.mark.sample(
        "node-True-0-etags", "node-True-1-no-etags", "configdb-False-0-no-etags", "configdb-False-1-etags"
    )
    @pytest.mark.parametrize(("side", "value"), [("node", True), ("configdb", False)])
    def test_either_side_of_a_changed_file_can_be_accepted(
        self, cli: CommandLine, nodes_dir: Path, write_count: int, side: str, *, value: bool
    ) -> None:
        apply_override(cli, nodes_dir, "astute", "nova.debug")
        move_node(nodes_dir, 5, 6)
        sync_until_configdb_fails(cli, nodes_dir, write_count)
        assert "the override of nova.debug expired or was removed" in cli("sync", "--env", 6, "--from", nodes_dir).out
        result = cli("sync", "--env", 6, "--from", nodes_dir, f"--accept-{side}")
        assert result.code == ExitCode.OK, result.out
        assert get_nova_values(cli, 6)["debug"] is value

    def test_new_master_removes_none_of_the_nodes_values(
        self, cli: CommandLine, nodes_dir: Path, write_count: int
    ) -> None:
        apply_override(cli, nodes_dir, "globals", "glance.extra")
        move_node(nodes_dir, 5, 6)
        sync_until_configdb_fails(cli, nodes_dir, write_count)
        delete_local_records(cli)
        before = snapshot_contents(nodes_dir)
        result = cli("sync", "--env", 6, "--from", nodes_dir)
        assert snapshot_contents(nodes_dir) == before, result.out
        assert "extra" not in get_values(cli, "globals", "1", env=6).get("glance", {})

    def test_stage_takes_a_reinstalled_nodes_value_for_fuels_own(
        self, cli: CommandLine, nodes_dir: Path, write_count: int
    ) -> None:
        apply_override(cli, nodes_dir, "astute", "nova.debug")
        file = move_node(nodes_dir, 5, 6)
        sync_until_configdb_fails(cli, nodes_dir, write_count)
        file.write_text(drop_comments(file.read_text()))
        result = cli("sync", "--env", 6, "--from", nodes_dir, "--stage", "main")
        assert result.code == ExitCode.OK, result.out
        assert get_nova_values(cli, 6)["debug"] is True


def test_failed_sync_elsewhere_does_not_let_an_emptied_configdb_remove_an_override(
    cli: CommandLine, nodes_dir: Path
) -> None:
    apply_override(cli, nodes_dir, "globals", "glance.extra")
    move_node(nodes_dir, 5, 6)
    sync_until_configdb_fails(cli, nodes_dir, 0)
    move_node(nodes_dir, 6, 5)
    for path in cli.state.glob("configdb.sqlite*"):
        path.unlink()
    assert "ConfigDB has no data for this node" in cli("sync", "--env", 5, "--from", nodes_dir).out


@pytest.mark.parametrize("failpoint", ["before-upload:1", "after-upload:1", "after-upload:2", "before-record:1"])
def test_stage_syncs_a_node_that_was_reinstalled_after_a_killed_first_sync(
    cli: CommandLine, nodes_dir: Path, failpoint: str
) -> None:
    apply_override(cli, nodes_dir, "astute", "nova.debug")
    file = move_node(nodes_dir, 5, 6)
    assert wait_for_child(fork(lambda: cli("sync", "--env", 6, "--from", nodes_dir), failpoint))
    file.write_text(drop_comments(file.read_text()))
    result = cli("sync", "--env", 6, "--from", nodes_dir, "--stage", "main")
    assert result.code == ExitCode.OK, result.out
    assert get_nova_values(cli, 6)["debug"] is True

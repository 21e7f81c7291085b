"""A failed or mistyped sync changes neither the default source nor what monitoring reports."""

from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.support.command_line import CommandLine
from tests.support.trees import create_node_trees

pytestmark = pytest.mark.slow


def list_outcomes(synced_cli: CommandLine) -> list[str]:
    return [
        environment["last_run"]["outcome"] for environment in synced_cli("status", "-f", "json").json["environments"]
    ]


def test_sync_in_which_every_node_fails_does_not_change_the_default_source(
    synced_cli: CommandLine, nodes_dir: Path, tmp_path: Path
) -> None:
    other_nodes_dir = create_node_trees(tmp_path / "other", "1", env=6)
    assert synced_cli("sync", "--env", 5, "--from", other_nodes_dir, "--keep-runs", 1).code == ExitCode.ENVIRONMENT
    assert list_outcomes(synced_cli) == ["ENVIRONMENT"]
    for command in ("plan", "sync"):
        result = synced_cli(command)
        assert (result.code, f"environment 5 from {nodes_dir}:" in result.out) == (ExitCode.OK, True)
    assert synced_cli("override", "set", "use_syslog=false", "--node", 1).code == ExitCode.OK
    assert f"synced from {nodes_dir} (OK)" in synced_cli("watch", "--apply").out


@pytest.mark.parametrize(
    ("options", "exit_code"),
    [
        (("--node", 9), ExitCode.USAGE),
        (("--digest", "0" * 16), ExitCode.CHANGED),
        (("--env", 55), ExitCode.ENVIRONMENT),
    ],
)
def test_sync_with_a_wrong_argument_is_not_recorded_as_a_run(
    synced_cli: CommandLine, nodes_dir: Path, options: tuple[object, ...], exit_code: ExitCode
) -> None:
    assert synced_cli("sync", "--from", nodes_dir, *options).code == exit_code
    assert list_outcomes(synced_cli) == ["OK"]
    assert synced_cli("watch").out == "environment 5: no findings\n"


def test_failed_deployment_task_is_a_finding_until_the_next_sync(synced_cli: CommandLine, nodes_dir: Path) -> None:
    assert synced_cli("sync", "--env", 5, "--from", nodes_dir, "--stage", "main", "--node", 9).code == ExitCode.USAGE
    assert "run-failed" in synced_cli("watch", "--apply").out
    synced_cli("sync")
    assert synced_cli("watch").code == ExitCode.OK

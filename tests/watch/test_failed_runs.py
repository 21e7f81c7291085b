"""A failed or mistyped sync changes neither the default source nor what monitoring reports (U29)."""

from __future__ import annotations

from pathlib import Path

import pytest

from configdb_sync.common.exit_codes import ExitCode
from tests.support.product import Product
from tests.support.trees import create_node_trees
from tests.watch.conftest import edit_node_file


def list_outcomes(cli: Product) -> list[str]:
    return [environment["last_run"]["outcome"] for environment in cli("status", "-f", "json").json["environments"]]


def test_sync_of_no_node_does_not_change_the_default_source(cli: Product, trees: Path, tmp_path: Path) -> None:
    other_trees = create_node_trees(tmp_path / "other", "1", env=6)
    assert cli("sync", "--from", other_trees, "--keep-runs", 1).code == ExitCode.ENVIRONMENT
    assert list_outcomes(cli) == ["ENVIRONMENT"]
    for command in ("plan", "sync"):
        result = cli(command)
        assert (result.code, f"environment 5 from {trees}:" in result.out) == (ExitCode.OK, True)
    edit_node_file(trees)
    assert f"synced from {trees} (OK)" in cli("watch", "--apply").out


@pytest.mark.parametrize(
    ("options", "exit_code"),
    [
        (("--node", 9), ExitCode.USAGE),
        (("--digest", "0" * 16), ExitCode.CHANGED),
        (("--env", 55), ExitCode.ENVIRONMENT),
    ],
)
def test_typo_is_not_recorded_as_a_run(
    cli: Product, trees: Path, options: tuple[object, ...], exit_code: ExitCode
) -> None:
    assert cli("sync", "--from", trees, *options).code == exit_code
    assert list_outcomes(cli) == ["OK"]
    assert cli("watch").out == "environment 5: no findings\n"


def test_failed_deployment_task_is_a_finding_until_the_next_sync(cli: Product, trees: Path) -> None:
    assert cli("sync", "--env", 5, "--from", trees, "--stage", "main", "--node", 9).code == ExitCode.USAGE
    assert "run-failed" in cli("watch", "--apply").out
    cli("sync")
    assert cli("watch").code == ExitCode.OK

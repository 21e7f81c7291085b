"""A run that is killed while it writes a file leaves no key in doubt."""

import itertools
from pathlib import Path

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.core.sync.helpers import get_values, run_config, set_override
from tests.support.command_line import CommandLine
from tests.support.processes import fork, wait_for_child
from tests.support.trees import create_node_trees

pytestmark = pytest.mark.slow

WORKERS_BY_CHANGE = {"added": (None, 8), "changed": (8, 9), "ended": (8, None), "kept": (8, 8)}
"""The override of ``glance.workers`` before the interrupted run, and the one that this run should write."""


def override_workers(cli: CommandLine, workers: int | None) -> None:
    if workers is None:
        run_config(cli, "rm-override", "globals", "1", "--all-keys", env=5)
    else:
        set_override(cli, "globals", "1", "glance.workers", workers)


@pytest.mark.sample(
    "added-False-after-record-fuel",
    "changed-True-after-record-fuel",
    "ended-False-after-confirm-fuel",
    "kept-True-after-confirm-fuel",
)
@pytest.mark.parametrize("next_author", ["fuel", "person"])
@pytest.mark.parametrize("interruption", ["after-record", "after-confirm"])
@pytest.mark.parametrize(
    ("change", "is_deployed"), [*itertools.product(["added", "changed", "ended"], [False, True]), ("kept", True)]
)
def test_next_change_on_the_node_is_uploaded(
    cli: CommandLine, tmp_path: Path, *, change: str, is_deployed: bool, interruption: str, next_author: str
) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    path = nodes_dir / "node-1/etc/hiera/globals.yaml"
    sync = ("sync", "--env", 5, "--from", nodes_dir)
    old_workers, new_workers = WORKERS_BY_CHANGE[change]
    path.write_text("glance:\n  workers: 1\n  port: 80\n")
    assert cli(*sync).code == ExitCode.OK
    if old_workers is not None:
        override_workers(cli, old_workers)
        assert cli(*sync).code == ExitCode.OK
    override_workers(cli, new_workers)
    own_workers = 1
    if is_deployed:
        own_workers = 2
        path.write_text("glance:\n  workers: 2\n  port: 80\n")

    assert wait_for_child(fork(lambda: cli(*sync), interruption))

    if next_author == "fuel":
        own_workers = 3
        path.write_text("glance:\n  workers: 3\n  port: 81\n")
    else:
        path.write_text(path.read_text().replace("port: 80", "port: 81"))
    result = cli(*sync, "--stage", "main")
    assert result.code == ExitCode.OK, result.out
    assert get_values(cli, "globals", "1") == {"glance": {"workers": own_workers, "port": 81}}
    assert yaml.safe_load(path.read_text())["glance"]["workers"] == (new_workers or own_workers)


@pytest.mark.sample(
    "added-before-write-workers",
    "added-after-write-glance.workers",
    "ended-before-write-glance.workers",
    "ended-after-write-workers",
)
@pytest.mark.parametrize("key", ["workers", "glance.workers"])
@pytest.mark.parametrize("interruption", ["before-write", "after-write"])
@pytest.mark.parametrize("change", ["added", "ended"])
def test_edit_is_discarded_only_if_the_file_had_the_override(
    cli: CommandLine, tmp_path: Path, key: str, interruption: str, change: str
) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    path = nodes_dir / "node-1/etc/hiera/globals.yaml"
    sync = ("sync", "--env", 5, "--from", nodes_dir)
    text = "workers: {}\nglance:\n  port: 80\n" if key == "workers" else "glance:\n  workers: {}\n  port: 80\n"
    path.write_text(text.format(1))
    assert cli(*sync).code == ExitCode.OK
    set_override(cli, "globals", "1", "glance.port", 81)  # It keeps the marker in the file throughout.
    if change == "added":
        assert cli(*sync).code == ExitCode.OK
    set_override(cli, "globals", "1", key, 8)
    if change == "ended":
        assert cli(*sync).code == ExitCode.OK
        run_config(cli, "rm-override", "globals", "1", "--key", key, env=5)
    assert wait_for_child(fork(lambda: cli(*sync), interruption))

    had_override = "workers: 8" in path.read_text()
    assert had_override == ((change, interruption) in {("added", "after-write"), ("ended", "before-write")})
    path.write_text(path.read_text().replace("workers: 8" if had_override else "workers: 1", "workers: 3"))
    result = cli(*sync)
    assert (result.code, "the edit is discarded" in result.out) == (ExitCode.OK, had_override), result.out

    run_config(cli, "rm-override", "globals", "1", "--all-keys", env=5)
    assert cli(*sync).code == ExitCode.OK
    assert yaml.safe_load(path.read_text()) == yaml.safe_load(text.format(1 if had_override else 3))

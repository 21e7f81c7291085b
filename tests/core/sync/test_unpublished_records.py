"""U18, F8: a run that ends between storing a record and publishing its digests leaves no key ambiguous."""

from __future__ import annotations

import itertools
from pathlib import Path

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse
from tests.core.sync.editing import drop_comments
from tests.core.sync.helpers import delete_local_records, get_values, run_config, set_override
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


def reject_publication(cli: CommandLine, number: int) -> None:
    """Make the run's first or second attempt to publish its digests fail, as a restarting proxy would."""
    counter = itertools.count(1)

    def intercept(request: HttpRequest) -> HttpResponse | None:
        is_publication = request.method == "PUT" and b'"checksum"' in (request.body or b"") and "values" in request.path
        is_rejected = is_publication and next(counter) >= number
        return HttpResponse(400, {"content-type": "text/html"}, b"<html>gateway</html>") if is_rejected else None

    cli.interceptor = intercept


@pytest.mark.parametrize("next_author", ["fuel", "person"])
@pytest.mark.parametrize("interruption", [1, 2, "after-confirm"])
@pytest.mark.parametrize(
    ("change", "is_deployed"), [*itertools.product(["added", "changed", "ended"], [False, True]), ("kept", True)]
)
def test_next_change_on_the_node_is_uploaded(
    cli: CommandLine, tmp_path: Path, *, change: str, is_deployed: bool, interruption: int | str, next_author: str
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

    if isinstance(interruption, str):
        assert wait_for_child(fork(lambda: cli(*sync), interruption))
    else:
        reject_publication(cli, interruption)
        cli(*sync)
        cli.interceptor = None

    if next_author == "fuel":
        own_workers = 3
        path.write_text("glance:\n  workers: 3\n  port: 81\n")
    else:
        path.write_text(path.read_text().replace("port: 80", "port: 81"))
    result = cli(*sync, "--stage", "main")
    assert result.code == ExitCode.OK, result.out
    assert get_values(cli, "globals", "1") == {"glance": {"workers": own_workers, "port": 81}}
    assert yaml.safe_load(path.read_text())["glance"]["workers"] == (new_workers or own_workers)


@pytest.mark.parametrize("newer_work", ["override", "own value"])
def test_record_that_another_master_has_outdated_is_not_trusted(
    cli: CommandLine, tmp_path: Path, newer_work: str
) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    path = nodes_dir / "node-1/etc/hiera/globals.yaml"
    sync = ("sync", "--env", 5, "--from", nodes_dir)
    path.write_text("glance:\n  workers: 1\n  port: 80\n")
    assert cli(*sync).code == ExitCode.OK
    override_workers(cli, 8)
    assert cli(*sync).code == ExitCode.OK
    old_database = {file: file.read_bytes() for file in cli.state.glob("configdb-sync.sqlite*")}

    if newer_work == "override":
        override_workers(cli, 9)
    else:
        path.write_text("glance:\n  workers: 2\n  port: 80\n")
    assert cli(*sync).code == ExitCode.OK
    stored_values = get_values(cli, "globals", "1")
    delete_local_records(cli)
    for file, content in old_database.items():
        file.write_bytes(content)

    path.write_text(drop_comments(path.read_text()).replace("port: 80", "port: 81"))
    assert cli(*sync).code == ExitCode.PARTIAL
    assert get_values(cli, "globals", "1") == stored_values

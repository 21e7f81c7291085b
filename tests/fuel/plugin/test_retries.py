"""Astute kills an attempt after 300 seconds, and its retry continues where that attempt stopped."""

import contextlib
import os
import re
import signal
import time
from collections.abc import Iterable
from pathlib import Path

import pytest

from benchmarks.trees import write_environment
from configdb_sync.basics.common.failpoints import VARIABLE
from tests.fuel.plugin.conftest import Bus
from tests.fuel.plugin.jail import Jail
from tests.fuel.plugin.tasks import build_task_command, enable_plugin, run_stage
from tests.support.deployment_data import serialize_environment
from tests.support.simulator.tree import Tree, build_sample_tree, load_tree

ENVIRONMENT = 5
FILE = f"etc/fuel/cluster/{ENVIRONMENT}/astute.yaml"
TIMEOUT_SECONDS = 120


def build_node_option(node_ids: Iterable[str]) -> str:
    """Return the option that names the nodes. Without it or Nailgun, every run waits five seconds for further nodes."""
    return f"--node={','.join(node_ids)}"


def kill_task_at_failpoint(master: Jail, failpoint: str, *options: str) -> None:
    """Run the task until it stops itself at a failpoint, then kill its process group."""
    command = " ".join([build_task_command("main", ENVIRONMENT), *options])
    process = master.start(command, **{VARIABLE: f"{failpoint}:STOP"})
    try:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not _has_stopped_process(process.pid):
            assert process.poll() is None, process.communicate()
            assert time.monotonic() < deadline
            time.sleep(0.1)
    finally:
        os.killpg(process.pid, signal.SIGKILL)
        process.communicate(timeout=60)


def _has_stopped_process(process_group: int) -> bool:
    """Return whether a process in the group is stopped."""
    for path in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            state, _, group_id = path.read_text(errors="replace").rpartition(")")[2].split()[:3]
            if state == "T" and group_id == str(process_group):  # T means stopped
                return True
    return False


def run_task_and_count_uploads(master: Jail, *options: str) -> int:
    """Run the task and return the number of documents that it uploaded."""
    result = run_stage(master, "main", ENVIRONMENT, *options)
    assert result.returncode == 0, result.stdout + result.stderr
    match = re.search(r"(\d+) documents? uploaded", result.stdout)
    assert match, result.stdout
    return int(match[1])


@pytest.fixture
def trees() -> dict[str, Tree]:
    return {str(number): Tree(build_sample_tree(str(number), ENVIRONMENT)) for number in range(1, 21)}


def test_retry_uploads_only_the_remaining_documents(master: Jail, bus: Bus, trees: dict[str, Tree]) -> None:
    enable_plugin(
        master, FILE, ENVIRONMENT, serialize_environment(ENVIRONMENT, trees), configdb="embedded", parallel="4"
    )
    node_option = build_node_option(trees)
    with bus(trees):
        for failpoint in ("run-started:1", "environment-created:1", "after-upload:15", "after-upload:10"):
            kill_task_at_failpoint(master, failpoint, node_option)
        # Of the 40 documents, 15 + 10 are uploaded. At each kill, up to three other threads may have uploaded one too.
        max_remaining = 40 - 15 - 10
        assert max_remaining - 2 * 3 <= run_task_and_count_uploads(master) <= max_remaining
        assert run_task_and_count_uploads(master, node_option) == 0
        history = master.run(f"configdb-sync history list --env {ENVIRONMENT}").stdout
        assert history.count("DIED") == 4
        assert not any(tree.is_modified for tree in trees.values())


@pytest.mark.parametrize(
    "failpoint",
    [
        "after-write:1",
        *(pytest.param(f"{name}:1", marks=pytest.mark.long) for name in ("before-record", "after-record")),
        *(pytest.param(f"{name}:1", marks=pytest.mark.long) for name in ("before-write", "after-confirm")),
    ],
)
def test_retry_finishes_writing_an_override_after_the_task_was_killed(
    master: Jail, bus: Bus, trees: dict[str, Tree], failpoint: str
) -> None:
    """The override reaches the nodes, is not uploaded back as a node value, and can be removed without a trace."""
    enable_plugin(master, FILE, ENVIRONMENT, configdb="embedded", parallel="1")
    nodes = dict(list(trees.items())[:3])
    scope = f"--env {ENVIRONMENT} --all"
    node_option = build_node_option(nodes)
    with bus(nodes):
        assert run_task_and_count_uploads(master, node_option) == 6
        originals = {name: read_globals(tree) for name, tree in nodes.items()}
        result = master.run(f"configdb-sync override set use_syslog=false {scope}")
        assert result.returncode == 0, result.stderr
        kill_task_at_failpoint(master, failpoint, node_option)
        assert run_task_and_count_uploads(master, node_option) == 0
        assert {b"use_syslog: false" in read_globals(tree) for tree in nodes.values()} == {True}
        result = master.run(f"configdb-sync override unset use_syslog {scope}")
        assert result.returncode == 0, result.stderr
        assert run_task_and_count_uploads(master, node_option) == 0
        assert {name: read_globals(tree) for name, tree in nodes.items()} == originals


def read_globals(tree: Tree) -> bytes:
    entry = tree.find("/etc/hiera/globals.yaml")
    return entry.content


@pytest.mark.long
def test_two_hundred_nodes_deploy_in_one_attempt(master: Jail, bus: Bus, tmp_path: Path) -> None:
    """A first deployment of 200 nodes with 468 KB of settings each stays within the task's time limit."""

    write_environment(tmp_path / "t", 200, ENVIRONMENT)
    trees = {path.name.removeprefix("node-"): Tree(load_tree(path)) for path in (tmp_path / "t").iterdir()}
    enable_plugin(master, FILE, ENVIRONMENT, serialize_environment(ENVIRONMENT, trees), configdb="embedded")
    with bus(trees):
        for stage in ("pre", "main", "post"):
            result = run_stage(master, stage, ENVIRONMENT)
            assert result.returncode == 0, result.stdout[-2000:] + result.stderr
            assert "200 nodes" in result.stdout

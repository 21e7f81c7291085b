"""U34: which nodes share a transaction, and what a noop run may show."""

from __future__ import annotations

import pytest

from configdb_sync.common.masking import Masker
from configdb_sync.deploy.noop import extract_changes
from configdb_sync.deploy.planning import ChangedKey, NodeChanges, UnknownTaskError, build_plan, check_tasks
from configdb_sync.deploy.report import DeploymentReport, TaskResult, TransactionResult
from configdb_sync.deploy.text import render_deployment_report
from configdb_sync.inventory.nodes import Node
from configdb_sync.nailgun.transactions import TaskStatus

TASKS_BY_ROLE = {"primary-controller": "log db", "controller": "log api", "compute": "log nova"}


def build_node(node_id: str, role: str, tasks: str) -> NodeChanges:
    keys = (ChangedKey(("key",), frozenset(tasks.split())),)
    return NodeChanges(Node(node_id, roles=(role,)), keys, frozenset(TASKS_BY_ROLE[role].split()))


@pytest.mark.parametrize(
    ("tasks", "expected_steps"),
    [
        (("log nova", "log api", "log db"), [(["1", "2", "3"], ["api", "db", "log", "nova"])]),
        (("log", "api", "db"), [(["2", "3"], ["api", "db"]), (["1"], ["log"])]),
        (("nova", "api", "log"), [(["3"], ["log"]), (["1", "2"], ["api", "nova"])]),
        (("", "", ""), []),
    ],
)
def test_nodes_share_a_transaction_unless_that_adds_a_task(
    tasks: tuple[str, ...], expected_steps: list[tuple[list[str], list[str]]]
) -> None:
    nodes = list(map(build_node, "123", ("compute", "controller", "primary-controller"), tasks))
    assert [(list(step.tasks_by_node), step.tasks) for step in build_plan(1, nodes).steps] == expected_steps


def test_selected_task_still_runs_after_globals() -> None:
    plan = build_plan(1, [build_node("1", "compute", "globals log nova")], tasks=["log"])
    assert ([step.tasks for step in plan.steps], plan.postponed) == ([["globals"], ["log"]], (("1", "nova"),))


def test_confirmed_task_that_was_not_sent_is_reported() -> None:
    transaction = TransactionResult(1, "ready", (TaskResult("1", "nova", TaskStatus.READY),))
    report = DeploymentReport(build_plan(1, [build_node("1", "compute", "log nova")]), transactions=(transaction,))
    assert "Not needed after all, or switched off in Fuel: log (node 1)" in render_deployment_report(report)


def test_task_that_the_selected_nodes_do_not_need_is_refused() -> None:
    nodes = [build_node("1", "compute", "nova"), build_node("2", "controller", "api")]
    check_tasks(nodes, None, ["api"])
    with pytest.raises(UnknownTaskError, match="the tasks to run are nova"):
        check_tasks(nodes, ["1"], ["api"])


@pytest.mark.parametrize(
    ("resource", "message"),
    [
        ("Nova_config[a/b]/value", "current_value hunter, should be hunter two (noop)"),
        ("Nova_config[a/b]/value", 'current_value ["hunter"], should be true, should be hunter (noop)'),
        ("Nova_config[a/password]/value", "current_value 4711, should be true (noop)"),
        ("Rabbitmq_user[nova]/password", "current_value absent, should be 4711 (noop)"),
        ("Exec[login hunter]/returns", "current_value notrun, should be 0 (noop)"),
        ("Exec[test [ hunter ]]/returns", "current_value notrun, should be 0 (noop)"),
        ("Ceph::Key[a1hunter2b3]/ensure", "current_value absent, should be present (noop)"),
        ("File[/known-hunter]/content", "current_value {md5}4711, should be {md5}0 (noop)"),
    ],
)
def test_noop_shows_only_what_cannot_be_a_secret(resource: str, message: str) -> None:
    masker = Masker(b"key").with_secrets(values=["known-hunter"])
    messages = [(f"/Stage[main]/Main/{resource}", message), ("Puppet", "+password = hunter")]
    (change,) = extract_changes(messages, masker)
    assert "hunter" not in repr(change)
    assert "4711" not in (change.before + change.after).replace("<masked 4711", "")

"""Nailgun's history decides whether a transaction did its work, whatever the transaction's own status."""

import pytest

from configdb_sync.basics.common.masking import Masker
from configdb_sync.core.deploy.plan import Batch
from configdb_sync.core.deploy.report import TransactionResult, build_task_results, mask_message
from configdb_sync.fuel.nailgun.transactions import TaskRun, TaskSummary

MASKER = Masker(b"key").with_secrets(values=["known-hunter"])
GOOD_RUNS = {
    ("2", "globals"): "ready",
    ("2", "logging"): "ready",
    ("master", "upload_data_to_configdb_pre"): "ready",
    ("master", "upload_data_to_configdb"): "ready",
}


def list_failures(runs: list[TaskRun], batch: Batch) -> list[str]:
    tasks = build_task_results(batch, runs, MASKER, is_noop=False)
    return [failure.message for failure in TransactionResult(1, "ready", tasks).find_failures()]


@pytest.mark.parametrize(
    ("run", "expected_text"),
    [
        (TaskRun("master", "upload", "error"), "upload failed on the master"),
        (TaskRun("master", "upload_data_to_configdb", "skipped"), "task upload_data_to_configdb on the master"),
        (TaskRun("2", "globals", "skipped"), "without running the task globals on node 2"),
        (TaskRun("2", "logging", "pending"), "without running the task logging on node 2"),
        (TaskRun("2", "logging", "ready", summary=TaskSummary(failed=1)), "logging failed on node 2"),
    ],
    ids=["failed on the master", "stage skipped", "globals skipped", "not reached", "failed in a noop run"],
)
def test_ready_transaction_may_have_failed(run: TaskRun, expected_text: str) -> None:
    runs = [TaskRun(*key, status) for key, status in GOOD_RUNS.items() if key != (run.node, run.task)]
    (failure,) = list_failures([*runs, run], Batch({"2": ()}))
    assert expected_text in failure


def test_message_of_a_failed_transaction_is_masked() -> None:
    assert mask_message("Cannot serialize known-hunter", MASKER).startswith("Cannot serialize <masked")


@pytest.mark.parametrize(("offline_ids", "cause"), [(["5"], "and 11 other tasks"), (["2", "5"], "node 2 went offline")])
def test_unfinished_rows_are_one_failure_that_blames_only_a_node_that_is_offline(
    offline_ids: list[str], cause: str
) -> None:
    runs = [TaskRun(*key, status) for key, status in GOOD_RUNS.items()]
    runs += [TaskRun("2", f"task-{number}", "pending") for number in range(12)]
    tasks = build_task_results(Batch({"2": ()}), runs, MASKER, is_noop=False)
    (failure,) = TransactionResult(1, "ready", tasks).find_failures(offline_ids)
    assert failure.message.endswith(cause)


@pytest.mark.parametrize(("message", "reason"), [("Astute is down", "Astute is down"), ("", "gives no reason")])
def test_transaction_that_fails_before_any_task_gives_nailguns_reason(message: str, reason: str) -> None:
    tasks = build_task_results(Batch({"2": ()}), [TaskRun("2", "globals", "pending")], MASKER, is_noop=False)
    (failure,) = TransactionResult(1, "error", tasks, message).find_failures()
    assert failure.message.endswith(reason)


@pytest.mark.parametrize("status", ["running", "a new status"])
def test_task_that_is_not_known_to_have_ended_is_a_failure(status: str) -> None:
    runs = [TaskRun(*key, status) for key, status in GOOD_RUNS.items()]
    (failure,) = list_failures([*runs, TaskRun("2", "nova", status)], Batch({"2": ()}))
    assert "without running the task nova on node 2" in failure


def test_node_that_nailgun_has_dropped_is_a_failure() -> None:
    runs = [TaskRun(*key, status) for key, status in GOOD_RUNS.items()]
    (failure,) = list_failures(runs, Batch({"2": (), "3": ()}))
    assert "on node 3" in failure

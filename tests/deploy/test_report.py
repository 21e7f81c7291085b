"""U34: Nailgun's history decides whether a transaction did its work, whatever the transaction's own status."""

from __future__ import annotations

import pytest

from configdb_sync.common.masking import Masker
from configdb_sync.deploy.planning import DeploymentStep
from configdb_sync.deploy.report import TransactionResult, build_task_results, mask_message
from configdb_sync.nailgun.transactions import TaskRun, TaskSummary

MASKER = Masker(b"key").with_secrets(values=["known-hunter"])


@pytest.mark.parametrize(
    ("runs", "expected_text"),
    [
        ([TaskRun("2", "globals", "ready"), TaskRun("master", "upload", "error")], "upload failed on the master"),
        ([TaskRun("2", "globals", "skipped")], "without running the task globals on node 2"),
        ([TaskRun("2", "globals", "pending")], "without running the task globals on node 2"),
        ([TaskRun("2", "logging", "ready", summary=TaskSummary(failed=1))], "logging failed on node 2"),
    ],
    ids=["failed on the master", "globals skipped", "not reached", "failed in a noop run"],
)
def test_ready_transaction_may_have_failed(runs: list[TaskRun], expected_text: str) -> None:
    step = DeploymentStep({"2": frozenset({runs[0].task})})
    (failure,) = TransactionResult(1, "ready", build_task_results(step, runs, MASKER)).find_failures()
    assert expected_text in failure.message


def test_message_of_a_failed_transaction_is_masked() -> None:
    assert mask_message("Cannot serialize known-hunter", MASKER).startswith("Cannot serialize <masked")

"""The watchdog ends a hung process after printing the report, and leaves a process that finishes in time alone."""

import threading

import pytest

from configdb_sync.cli.execution import CLEANUP_TIMEOUT_SECONDS, Watchdog
from tests.support.processes import start_script

SCRIPT = """
import threading
from configdb_sync.cli import execution

execution.CLEANUP_TIMEOUT_SECONDS = {cleanup_seconds}
reporting = threading.Event()

def on_timeout():
    print("report")
    reporting.set()
    {on_timeout}

with execution.Watchdog(iter([0.01, 0.01, 0]).__next__, on_timeout, lambda: {cleanup}):
    {body}
print("finished")
"""
HANG = "threading.Event().wait()"
TIMEOUT_EXIT_CODE = 11


def run_script(
    *, body: str = HANG, on_timeout: str = f"return {TIMEOUT_EXIT_CODE}", cleanup: str = "None"
) -> tuple[int, str]:
    """Run these snippets of code under a watchdog in a new process, and return its exit code and output."""
    cleanup_seconds = CLEANUP_TIMEOUT_SECONDS if cleanup == HANG else None
    script = SCRIPT.format(body=body, on_timeout=on_timeout, cleanup=cleanup, cleanup_seconds=cleanup_seconds)
    process = start_script(script)
    return process.wait(60), process.communicate(timeout=60)[0]


@pytest.mark.slow
def test_hung_process_reports_cleans_up_and_exits() -> None:
    assert run_script(cleanup="print('cleanup', flush=True)") == (TIMEOUT_EXIT_CODE, "report\ncleanup\n")


@pytest.mark.slow
def test_hanging_cleanup_does_not_prevent_the_exit() -> None:
    assert run_script(cleanup=HANG) == (TIMEOUT_EXIT_CODE, "report\n")


@pytest.mark.slow
def test_failing_report_does_not_prevent_the_exit() -> None:
    exit_code, _ = run_script(on_timeout="raise ValueError")
    assert exit_code == 1


@pytest.mark.slow
def test_process_exits_even_if_the_block_finishes_during_the_timeout_report() -> None:
    """Otherwise a second report would be printed, with the exit code of a successful run."""
    assert run_script(body="reporting.wait()") == (TIMEOUT_EXIT_CODE, "report\n")


def test_extended_limit_is_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    """The first wait ends, but the limit has grown in the meantime."""
    remaining, has_decided, exit_codes = [0.001, 0.001], threading.Event(), list[int]()

    def get_seconds() -> float:
        if remaining:
            return remaining.pop()
        has_decided.set()
        return 3600

    monkeypatch.setattr("os._exit", lambda code: (exit_codes.append(code), has_decided.set()))
    with Watchdog(get_seconds, lambda: TIMEOUT_EXIT_CODE, lambda: None):
        has_decided.wait()
    assert exit_codes == []


def test_block_that_finishes_in_time_is_not_interrupted() -> None:
    calls: list[str] = []

    def on_timeout() -> int:
        calls.append("on_timeout")
        return TIMEOUT_EXIT_CODE

    for get_seconds in (lambda: 3600, lambda: None):
        with Watchdog(get_seconds, on_timeout, lambda: calls.append("cleanup")):
            calls.append("body")
    assert calls == ["body", "body"]

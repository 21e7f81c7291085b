"""Plugins, scheduling and fixtures for all tests."""

import json
import logging
import math
import os
import signal
from collections.abc import Callable, Generator, Hashable, Iterator
from pathlib import Path
from typing import Any

import hypothesis
import pytest
from xdist.scheduler import LoadFileScheduling

from configdb_sync.basics.common import optional_steps
from configdb_sync.basics.common.blocks import SharedDocuments
from tests.support import fixtures, skips
from tests.support.command_line import CommandLine, create_command_line
from tests.support.early_failures import EarlyFailures

pytest.register_assert_rewrite("tests.core.overrides.outputs")

pytest_plugins = (
    "pytester",
    "tests.peers.selection",
    "tests.support.speedups",
    "tests.lab.fixtures",
    "tests.peers.fixtures",
    "tests.tenants.fixtures",
)

WORKERS_PER_CORE = 1.5
"""More than one worker per core, because tests spend part of their time waiting for processes and timeouts."""

WORKER_GROUPS = {
    "plugin": ("tests/fuel/plugin/",),
    "laboratory": (
        "tests/lab/",
        "tests/cli/test_doctor_bus.py",
        "tests/fuel/nodes/test_hiera_backend.py",
        "tests/fuel/nodes/test_services.py",
        "tests/isolation/test_logs.py",
        "tests/tooling/test_acceptance.py",
    ),
    "machines": (
        "tests/core/deploy/test_life_cycle_machine.py",
        "tests/core/deploy/test_rollout_machine.py",
        "tests/core/overrides/test_deployment_machine.py",
        "tests/core/overrides/test_machine.py",
        "tests/core/overrides/test_raw_front_end_machine.py",
        "tests/core/sync/test_scale_out.py",
    ),
}
"""The paths that share a worker, so that the RPM is built once and the shared laboratory starts once.

xdist begins with the groups that have the most tests, so this also keeps their slowest tests from running last. That
is the only purpose of the group of state machines, whose files have few tests.
"""

# Deadlines would measure the load of the machine rather than the code.
hypothesis.settings.register_profile("untimed", deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow])
hypothesis.settings.load_profile("untimed")


def pytest_configure(config: pytest.Config) -> None:
    # Background jobs of a shell ignore SIGINT, and the subprocesses of the tests would inherit that.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    os.environ[optional_steps.STRICT_VARIABLE] = "1"
    strict = os.environ.get("CI") == "true"
    rules = skips.load_rules(Path(__file__).with_name("skips.txt"))
    config.pluginmanager.register(skips.SkipPolicy(rules, skips.detect_conditions(), strict=strict), "skips")
    if strict and not hasattr(config, "workerinput"):
        config.pluginmanager.register(EarlyFailures(config))


class Scheduler(LoadFileScheduling):
    """Sends each file to one worker, and all files of one of the ``WORKER_GROUPS`` to the same one."""

    def _split_scope(self, nodeid: str) -> str:
        file: str = super()._split_scope(nodeid)
        return next((group for group, paths in WORKER_GROUPS.items() if file.startswith(paths)), file)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> Scheduler:
    return Scheduler(config, log)


@pytest.hookimpl(wrapper=True, optionalhook=True)
def pytest_xdist_auto_num_workers() -> Generator[None, int, int]:
    cores = yield
    return math.ceil(cores * WORKERS_PER_CORE)


@pytest.fixture(autouse=True)
def restore_log_levels() -> Iterator[None]:
    """Keep ``--quiet`` or ``--verbose`` in one test from changing what later tests log."""
    levels = {logger: logger.level for logger in (logging.getLogger(), logging.getLogger("configdb_sync"))}
    yield
    for logger, level in levels.items():
        logger.setLevel(level)


@pytest.fixture(autouse=True)
def internal_errors() -> Iterator[list[str]]:
    """Fail any test in which an optional step has an unexpected exception, unless the test clears this list.

    Raising the exception is not enough, because the failure policy lets some stages pass after any error.
    """
    messages: list[str] = []

    def collect(record: logging.LogRecord) -> bool:
        if record.levelno >= logging.ERROR:
            messages.append(record.getMessage())
        return True

    logger = logging.getLogger(optional_steps.__name__)
    logger.addFilter(collect)
    yield messages
    logger.removeFilter(collect)
    assert not messages, messages[0]


@pytest.fixture(autouse=True, scope="session")
def detect_modified_blocks() -> Iterator[None]:
    """Fail any test in which a caller modifies a block that the ConfigDB client then returns again."""
    load_shared = SharedDocuments.loads

    def load_and_check(documents: SharedDocuments, series: Hashable, body: bytes) -> Any:
        document = load_shared(documents, series, body)
        assert document == json.loads(body), "a shared block was modified"
        return document

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(SharedDocuments, "loads", load_and_check)
        yield


@pytest.fixture
def environment(needs_real_data: None, tmp_path: Path) -> Callable[[int], Path]:
    """A function that returns a writable copy of a real environment's nodes, or skips if that data is absent."""

    def copy(number: int) -> Path:
        return fixtures.copy_environment(number, tmp_path / f"env-{number}")

    return copy


@pytest.fixture
def cli(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CommandLine:
    """The command line, with an empty state directory."""
    return create_command_line(tmp_path / "state", monkeypatch)


@pytest.fixture
def temporary_state(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Give the commands that a test starts as processes a temporary state directory."""
    monkeypatch.setenv("CONFIGDB_SYNC_STATE", str(tmp_path / "state"))

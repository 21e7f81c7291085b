"""Count the skipped tests by reason, and fail in CI if ``tests/skips.txt`` does not allow a skip."""

import os
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from configdb_sync.basics.common.wording import format_count
from tests.support import fixtures

FRESH_CONDITIONS = frozenset({"no-root", "no-fixtures"})
"""The conditions of ``script/fresh``. CI runs the fast tests only there, so these never allow a fast test to skip."""


@dataclass(frozen=True)
class Rule:
    """One line of ``skips.txt``: under ``condition``, skips that match ``test`` and ``reason`` are allowed."""

    condition: str
    test: str
    reason: str

    def allows(self, skip: Skip, conditions: Collection[str]) -> bool:
        """Return whether this rule allows ``skip`` where ``conditions`` hold."""
        if skip.is_fast and self.condition in FRESH_CONDITIONS:
            return False
        return (
            self.condition in conditions and fnmatchcase(skip.test, self.test) and fnmatchcase(skip.reason, self.reason)
        )


@dataclass(frozen=True)
class Skip:
    """A test (or a whole module) that didn't run, and why."""

    test: str
    reason: str
    is_fast: bool


def load_rules(path: Path) -> list[Rule]:
    """Read the rules. Each line is ``condition | test id pattern | reason pattern``, or a ``#`` comment."""
    rules = []
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), start=1):
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        fields = [part.strip() for part in line.split("|")]
        if len(fields) != 3 or not all(fields) or fields[0] not in CONDITIONS:
            raise pytest.UsageError(f"{path}, line {number}: expected 'condition | test id pattern | reason pattern'")
        rules.append(Rule(*fields))
    return rules


CONDITIONS = ("always", "no-root", "no-fixtures", "not-debian")


def detect_conditions() -> set[str]:
    """Return the conditions that hold on this machine."""
    conditions = {
        "no-root": os.geteuid() != 0,
        "no-fixtures": fixtures.find_data_directory() is None,
        "not-debian": not Path("/etc/debian_version").exists(),
    }
    return {"always", *(name for name, holds in conditions.items() if holds)}


class SkipPolicy:
    """A pytest plugin that collects the skips, reports them, and checks them against the rules."""

    def __init__(self, rules: Sequence[Rule], conditions: Collection[str], *, strict: bool) -> None:
        self._rules = rules
        self._conditions = conditions
        self._strict = strict
        self._skips: list[Skip] = []

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.skipped and not hasattr(report, "wasxfail"):
            self._skips.append(Skip(report.nodeid, _get_skip_reason(report), "integration" not in report.keywords))

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if report.skipped:
            self._skips.append(Skip(report.nodeid, _get_skip_reason(report), is_fast=True))

    def _is_allowed(self, skip: Skip) -> bool:
        return any(rule.allows(skip, self._conditions) for rule in self._rules)

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        has_forbidden_skips = not all(map(self._is_allowed, self._skips))
        if (
            self._strict
            and has_forbidden_skips
            and session.exitstatus in {pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED}
        ):
            session.exitstatus = pytest.ExitCode.TESTS_FAILED

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if not self._skips:
            return
        terminalreporter.write_sep("=", "skipped")
        for reason, count in Counter(skip.reason for skip in self._skips).most_common():
            terminalreporter.write_line(f"{format_count(count, 'test')}: {reason}")
        forbidden_skips = [skip for skip in self._skips if not self._is_allowed(skip)]
        if self._strict and forbidden_skips:
            for skip in forbidden_skips:
                terminalreporter.write_line(f"{skip.test}: {skip.reason} (not allowed by tests/skips.txt)")
            if any(skip.is_fast for skip in forbidden_skips):
                terminalreporter.write_line(
                    'If a test needs root or real data, mark it needs("root") or needs("real-data").'
                )
            terminalreporter.write_line("FAILED: a skip that tests/skips.txt does not allow fails CI", red=True)


def _get_skip_reason(report: pytest.TestReport | pytest.CollectReport) -> str:
    if not isinstance(report.longrepr, tuple):
        return str(report.longrepr).removeprefix("Skipped: ")
    _path, _line, reason = report.longrepr
    return str(reason).removeprefix("Skipped: ")

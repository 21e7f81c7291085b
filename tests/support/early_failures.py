"""Print each failure when it happens. A run that is killed at a time limit never reaches pytest's summary."""

import pytest


class EarlyFailures:
    """A pytest plugin for the process that writes to the terminal."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            writer = self._config.get_terminal_writer()
            writer.write(f"\n{report.nodeid} failed in its {report.when}:\n{report.longreprtext[-3000:]}\n", flush=True)

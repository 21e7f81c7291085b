"""The log of a run that is killed still names the tests that failed."""

from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
CONFTEST = f"""
import sys
sys.path.insert(0, {str(ROOT)!r})
from tests.support.early_failures import EarlyFailures

def pytest_configure(config):
    config.pluginmanager.register(EarlyFailures(config))
"""
TESTS = """
import os

def test_wrong_sum():
    assert 1 + 1 == 3

def test_kills_the_run():
    os._exit(1)
"""


@pytest.mark.slow
def test_failure_is_printed_before_the_run_ends(pytester):
    pytester.makeconftest(CONFTEST)
    pytester.makepyfile(test_it=TESTS)
    result = pytester.runpytest_subprocess()
    result.stdout.fnmatch_lines(["test_it.py::test_wrong_sum failed in its call:", "E*assert (1 + 1) == 3"])
    assert "short test summary" not in result.stdout.str()

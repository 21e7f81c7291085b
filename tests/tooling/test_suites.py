"""Every test is in exactly one of the two suites that CI runs."""

from __future__ import annotations

import pytest

TESTS = """
import pytest

def test_fast(): pass

@pytest.mark.slow
def test_slow(): pass

@pytest.mark.needs("postgresql")
def test_with_a_peer(): pass
"""


@pytest.mark.parametrize(
    ("suite", "names"), [("default", ["test_fast"]), ("integration", ["test_slow", "test_with_a_peer"])]
)
def test_slow_tests_and_those_with_peers_are_integration_tests(
    pytester: pytest.Pytester, suite: str, names: list[str]
) -> None:
    options = ("-p", "tests.peers.selection", "--collect-only", "-q", f"--suite={suite}")
    result = pytester.runpytest(pytester.makepyfile(TESTS), *options)
    assert [line.partition("::")[2] for line in result.outlines if "::" in line] == names

"""Every test is in exactly one of the two suites that CI runs, and ``--long`` completes their samples."""

import pytest

TESTS = """
import pytest

def test_fast(): pass

@pytest.mark.slow
def test_slow(): pass

@pytest.mark.needs("postgresql")
def test_with_a_peer(): pass

@pytest.mark.needs("root")
def test_as_root(): pass

def test_with_data(needs_real_data): pass
"""
SWEEP = """
import pytest

@pytest.mark.sample("a-*", "b-2")
@pytest.mark.parametrize("number", [1, 2])
@pytest.mark.parametrize("letter", ["a", "b"])
def test_sweep(letter, number): pass
"""


def collect(pytester: pytest.Pytester, source: str, *options: str) -> pytest.RunResult:
    return pytester.runpytest(
        pytester.makepyfile(source), "-p", "tests.peers.selection", "--collect-only", "-q", *options
    )


def list_names(result: pytest.RunResult) -> list[str]:
    return [line.partition("::")[2] for line in result.outlines if "::" in line]


@pytest.mark.parametrize(
    ("suite", "names"),
    [("default", ["test_fast"]), ("integration", ["test_slow", "test_with_a_peer", "test_as_root", "test_with_data"])],
)
def test_slow_tests_and_those_with_needs_are_integration_tests(
    pytester: pytest.Pytester, suite: str, names: list[str]
) -> None:
    assert list_names(collect(pytester, TESTS, f"--suite={suite}")) == names


@pytest.mark.parametrize(
    ("options", "cases"),
    [([], ["a-1", "a-2", "b-2"]), (["--long"], ["a-1", "a-2", "b-1", "b-2"]), (["-m", "long"], ["b-1"])],
)
def test_cases_outside_the_sample_are_long(pytester: pytest.Pytester, options: list[str], cases: list[str]) -> None:
    """CI runs a sample of each sweep, and no case is lost."""
    assert list_names(collect(pytester, SWEEP, *options)) == [f"test_sweep[{case}]" for case in cases]


def test_sample_that_names_a_missing_case_is_an_error(pytester: pytest.Pytester) -> None:
    """Renaming a case must not take it out of CI."""
    result = collect(pytester, SWEEP.replace("[1, 2]", "[1, 3]"))
    assert result.ret == pytest.ExitCode.INTERRUPTED
    assert "has no case 'b-2'" in result.stdout.str()

"""Skips are counted by reason, and CI accepts only the listed ones."""

from pathlib import Path

import pytest

from tests.support import skips

ROOT = Path(__file__).resolve().parents[2]
CONFTEST = f"""
import sys
sys.path.insert(0, {str(ROOT)!r})
from pathlib import Path
from tests.support import skips

def pytest_configure(config):
    config.addinivalue_line("markers", "integration")
    rules = skips.load_rules(Path(__file__).with_name("skips.txt"))
    config.pluginmanager.register(skips.SkipPolicy(rules, {{"always", "no-root"}}, strict=STRICT))
"""
TESTS = """
import pytest

def test_runs():
    pass

@pytest.mark.integration
@pytest.mark.skip(reason="no ruby here")
@pytest.mark.parametrize("number", [1, 2])
def test_mark(number):
    pass

def test_inside():
    pytest.skip("no broker here")

@pytest.mark.xfail(reason="known", strict=True)
def test_known_fault():
    assert False
"""


@pytest.fixture
def project(pytester: pytest.Pytester) -> pytest.Pytester:
    pytester.makepyfile(test_it=TESTS)
    return pytester


def run_pytest(project: pytest.Pytester, rules: str, *, strict: bool) -> pytest.RunResult:
    (project.path / "skips.txt").write_text(rules, encoding="utf-8")
    project.makeconftest(CONFTEST.replace("STRICT", str(strict)))
    return project.runpytest_subprocess("-p", "no:cacheprovider")


@pytest.mark.slow
def test_each_reason_is_shown_once_with_its_count(project: pytest.Pytester) -> None:
    result = run_pytest(project, "no-root | * | no ruby*", strict=False)
    assert result.ret == pytest.ExitCode.OK
    lines = ["*= skipped =*", "2 tests: no ruby here", "1 test: no broker here", "*= 1 passed*"]
    result.stdout.fnmatch_lines(lines, consecutive=True)


@pytest.mark.slow
@pytest.mark.parametrize("condition", ["not-debian", "no-root"])
def test_a_skip_that_is_not_allowed_fails_ci(project: pytest.Pytester, condition: str) -> None:
    """The first condition does not hold. The second one does, but a fast test must not need root."""
    result = run_pytest(project, f"no-root | * | no ruby*\n{condition} | * | no broker*", strict=True)
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines(["test_it.py::test_inside: no broker here (not allowed*", "FAILED: a skip*"])
    result.assert_outcomes(passed=1, skipped=3, xfailed=1)


@pytest.mark.slow
def test_listed_skips_pass_ci(project: pytest.Pytester) -> None:
    rules = "# why\n\nno-root | test_it.py::test_mark* | no ruby*\nalways | * | no broker here"
    assert run_pytest(project, rules, strict=True).ret == pytest.ExitCode.OK


@pytest.mark.slow
def test_skipped_module_is_checked(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(test_it='import pytest\npytest.skip("no peer", allow_module_level=True)')
    result = run_pytest(pytester, "", strict=True)
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines(["test_it.py: no peer (not allowed*"])


@pytest.mark.slow
def test_skip_policy_keeps_the_exit_code_of_a_failed_test(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(test_it="def test_it(): assert False")
    assert run_pytest(pytester, "", strict=True).ret == pytest.ExitCode.TESTS_FAILED


@pytest.mark.parametrize("line", ["no-root | *", "sometimes | * | *", "no-root || *", "python>3 | * | *"])
def test_malformed_rule_is_reported_with_its_line_number(tmp_path: Path, line: str) -> None:
    path = tmp_path / "skips.txt"
    path.write_text(f"always | * | *\n{line}\n", encoding="utf-8")
    with pytest.raises(pytest.UsageError, match=r"skips\.txt, line 2"):
        skips.load_rules(path)

"""Tests for the output and exit code of ``script/bench``."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from benchmarks import chart
from benchmarks.__main__ import list_benchmarks, run_benchmark
from benchmarks.measurement import Measurement, Summary

ROOT = Path(__file__).resolve().parents[2]
EXAMPLE_BENCHMARK = """
from benchmarks.measurement import ChartPoint, Measurement, Summary, main

def measure(full):
    print("unrelated output")
    yield Measurement("ratio", 2.0, maximum=1.5, detail="2 s and 1 s", summary=Summary.FIRST_SYNC)
    yield Measurement("peak", 12.5, "MB")
    yield Measurement("time", 31.5, "s", point=ChartPoint("first upload", 200))

main(measure)
"""


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """A copy of the benchmark runner with one benchmark, ``example``, which misses its limit."""
    for directory in ("benchmarks", "script/support"):
        (tmp_path / directory).mkdir(parents=True)
    for name in ("__init__.py", "__main__.py", "measurement.py"):
        shutil.copy(ROOT / "benchmarks" / name, tmp_path / "benchmarks")
    (tmp_path / "benchmarks/bench_example.py").write_text(EXAMPLE_BENCHMARK)
    (tmp_path / "script/support/peers.py").write_text("def install(names): pass")
    return tmp_path


def run_bench(project: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "benchmarks", *arguments]
    return subprocess.run(command, cwd=project, capture_output=True, text=True, check=False, timeout=60)


@pytest.mark.slow
def test_quick_run_has_no_limits_and_ends_with_the_summary(project: Path) -> None:
    process = run_bench(project)
    assert process.returncode == 0, process.stderr
    details, summary = process.stdout.split("Summary")
    assert ["peak", "12.5", "MB"] in [line.split() for line in details.splitlines()]
    assert [line.split() for line in summary.splitlines()[1:]] == [[*Summary.FIRST_SYNC.value.split(), "2", "x"]]


@pytest.mark.slow
@pytest.mark.parametrize(("option", "exit_code"), [("--full", 0), ("--check", 1)])
def test_missed_limit_is_marked_and_fails_only_with_check(project: Path, option: str, exit_code: int) -> None:
    process = run_bench(project, "example", option)
    assert process.returncode == exit_code
    assert process.stdout.endswith("MISSED\n")


@pytest.mark.slow
def test_failing_benchmark_exits_with_1_and_does_not_stop_the_others(project: Path) -> None:
    (project / "benchmarks/bench_broken.py").write_text("raise SystemExit(3)")
    process = run_bench(project)
    assert process.returncode == 1
    assert "broken" in process.stderr
    assert "ratio" in process.stdout


@pytest.mark.slow
def test_chart_is_drawn_from_the_output_file(project: Path) -> None:
    assert run_bench(project, "--output", "build/bench.json").returncode == 0
    script = chart.build_script(chart.read_series(project / "build/bench.json"))
    assert 'title "first upload"' in script
    assert "\n200 31.5\ne\n" in script


def test_unknown_benchmark_is_a_usage_error(project: Path) -> None:
    process = run_bench(project, "typo")
    assert process.returncode == 2
    assert "example" in process.stderr


@pytest.mark.parametrize(("value", "expected"), [(0.9, False), (1, True), (2, True), (2.1, False)])
def test_limits_are_inclusive(value: float, expected: bool) -> None:
    assert Measurement("rate", value, minimum=1, maximum=2).is_within_limit == expected


def test_summary_has_at_most_twelve_rows_and_all_are_on_the_performance_page() -> None:
    page = (ROOT / "docs/design/performance.md").read_text(encoding="utf-8")
    assert len(Summary) <= 12
    assert [row for row in Summary if row.value not in page] == []


@pytest.mark.long
@pytest.mark.needs("browser", "keystone", "mcollective", "postgresql", "tuning-box")
@pytest.mark.parametrize("name", list_benchmarks())
def test_benchmark_completes(name: str) -> None:
    assert run_benchmark(name, options=())

"""The figures of a measured command are its own."""

import sys

import pytest

from benchmarks.processes import measure_command


def test_peak_memory_leaves_out_that_of_the_caller() -> None:
    callers_memory = b"x" * (100 << 20)
    usage = measure_command(sys.executable, "-S", "-c", "memory = b'x' * (20 << 20)")
    assert 20 < usage.peak_mb < len(callers_memory) >> 20


def test_output_is_returned_with_the_expected_exit_code() -> None:
    usage = measure_command(sys.executable, "-S", "-c", "print('partial'); raise SystemExit(3)", exit_code=3)
    assert usage.output == "partial\n"


def test_unexpected_exit_code_raises_with_the_error_output() -> None:
    with pytest.raises(RuntimeError, match="NO NODES"):
        measure_command(sys.executable, "-S", "-c", "raise SystemExit('no nodes'.upper())")

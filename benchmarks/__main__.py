"""Run each benchmark in its own process, print its measurements, and end with a summary."""

import argparse
import subprocess
import sys
from collections.abc import Collection, Sequence
from pathlib import Path

import msgspec

from benchmarks.measurement import Measurement, Summary

BENCHMARK_DIRECTORY = Path(__file__).resolve().parent
PEERS = {
    "first_stage": ("mcollective",),
    "hiera": ("hiera",),
    "mcollective": ("mcollective",),
    "scale_out": ("mcollective",),
    "server": ("postgresql",),
    "status_page": ("browser",),
    "sync": ("postgresql",),
    "tenants": ("postgresql",),
    "tool_writes": ("postgresql",),
    "wide": ("hiera",),
}
"""The Debian programs that each benchmark needs, as named in ``script/support/peers.py``."""


def list_benchmarks() -> list[str]:
    """Return the names of all benchmarks, sorted."""
    return sorted(path.stem.removeprefix("bench_") for path in BENCHMARK_DIRECTORY.glob("bench_*.py"))


def install_peers(names: Collection[str]) -> None:
    """Install the programs that the named benchmarks need, and add them to ``PATH``."""
    sys.path.append(str(BENCHMARK_DIRECTORY.parent / "script/support"))
    import peers  # not importable before the line above

    peers.install({peer for name in names for peer in PEERS.get(name, ())})


def run_benchmark(name: str, options: Sequence[str]) -> list[Measurement] | None:
    """Return the measurements of one benchmark, or None if it failed. Its errors go to standard error."""
    command = [sys.executable, "-m", f"benchmarks.bench_{name}", *options]
    process = subprocess.run(command, cwd=BENCHMARK_DIRECTORY.parent, stdout=subprocess.PIPE, check=False)
    if process.returncode != 0:
        return None
    return msgspec.json.decode(process.stdout.splitlines()[-1], type=list[Measurement])


def format_row(label: str, measurement: Measurement, label_width: int) -> str:
    """Return the label, value and limit of a measurement as one line."""
    limit = ""
    if measurement.maximum is not None:
        limit = f"at most {measurement.maximum:g}"
    elif measurement.minimum is not None:
        limit = f"at least {measurement.minimum:g}"
    value = f"{measurement.value:.3g}" if abs(measurement.value) < 100 else f"{measurement.value:.0f}"
    missed_marker = "" if measurement.is_within_limit else "  MISSED"
    return f"  {label:<{label_width}} {value:>6} {measurement.unit:<2}  {limit}{missed_marker}".rstrip()


def print_details(measurements: Sequence[Measurement]) -> None:
    """Print every measurement of a benchmark."""
    width = max(len(measurement.name) for measurement in measurements)
    for measurement in measurements:
        detail = f"  ({measurement.detail})" if measurement.detail else ""
        print(format_row(measurement.name, measurement, width) + detail, flush=True)


def print_summary(measurements: Sequence[Measurement]) -> None:
    """Print the summary rows that were measured, and how many limits were missed."""
    measurements_by_row = {measurement.summary: measurement for measurement in measurements}
    width = max(len(row.value) for row in Summary)
    measurements_with_limits = [result for result in measurements if (result.minimum, result.maximum) != (None, None)]
    met_count = sum(measurement.is_within_limit for measurement in measurements_with_limits)
    if measurements_with_limits:
        print(f"\nSummary: {met_count} of {len(measurements_with_limits)} limits met")
    else:
        print("\nSummary (--full adds the limits)")
    for row in Summary:
        if row in measurements_by_row:
            print(format_row(row.value, measurements_by_row[row], width))


def main() -> int:
    """Return 1 if a benchmark failed, or if ``--check`` was passed and a limit was missed."""
    available_names = list_benchmarks()
    parser = argparse.ArgumentParser(prog="script/bench", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"one of: {', '.join(available_names)}")
    parser.add_argument("--full", action="store_true", help="use the sizes that the limits apply to")
    parser.add_argument("--check", action="store_true", help="like --full, and exit with 1 if a limit is missed")
    parser.add_argument("--output", type=Path, metavar="FILE", help="also write the measurements to FILE, as JSON")
    parser.add_argument("--baseline", metavar="COMMIT", help="the commit to compare with; the default is release 0.1.5")
    parser.add_argument(
        "--nodes", metavar="N", action="append", default=[], help="a size for that comparison; repeatable"
    )
    arguments = parser.parse_args()
    if unknown_names := sorted(set(arguments.names) - set(available_names)):
        parser.error(f"unknown benchmark {', '.join(unknown_names)}; choose from {', '.join(available_names)}")
    names = arguments.names or available_names
    install_peers(names)

    options = [f"--nodes={count}" for count in arguments.nodes]
    options += [f"--baseline={arguments.baseline}"] if arguments.baseline else []
    options += ["--full"] if arguments.full or arguments.check else []
    measurements: list[Measurement] = []
    failed_names = []
    for name in names:
        print(name, flush=True)
        if new_measurements := run_benchmark(name, options):
            print_details(new_measurements)
            measurements += new_measurements
        else:
            failed_names.append(name)
    print_summary(measurements)
    if arguments.output:
        arguments.output.parent.mkdir(parents=True, exist_ok=True)
        arguments.output.write_bytes(msgspec.json.encode(measurements))
    if failed_names:
        print(f"failed to run: {', '.join(failed_names)}", file=sys.stderr)
        return 1
    return int(arguments.check and not all(measurement.is_within_limit for measurement in measurements))


if __name__ == "__main__":
    sys.exit(main())

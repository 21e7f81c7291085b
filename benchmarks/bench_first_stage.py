"""The first stage of ``scale_out``, relative to an earlier commit. Needs root.

Each version runs with its own simulated nodes, because they must understand its commands.
"""

import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from benchmarks.bench_wide import parse_options
from benchmarks.installation import CHECKOUT, export_commit
from benchmarks.measurement import Measurement, main, require
from tests.lab import laboratory

MEASURE_STAGE = """\
import logging, pathlib, sys, tempfile
from benchmarks import bench_scale_out as bench
logging.getLogger("werkzeug").setLevel(logging.WARNING)
bench._compare_cpu = lambda name, usage, *_: usage
with tempfile.TemporaryDirectory() as directory, bench.laboratory.run_laboratory([]) as lab:
    nodes, state = pathlib.Path(directory, "trees"), pathlib.Path(directory, "state")
    with bench._start_deployment(lab, nodes, state, int(sys.argv[1])) as master:
        usage = next(bench._measure_first_stage(master, nodes, bench.Limits()))
print(usage.seconds, usage.cpu_seconds, usage.peak_mb)
"""


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the ratios of the clock time, the CPU time and the peak memory."""
    require(laboratory.find_missing_prerequisite())
    options = parse_options()
    with tempfile.TemporaryDirectory() as directory:
        earlier = export_commit(options.baseline, Path(directory))
        (earlier / ".venv").symlink_to(sys.prefix)
        for node_count in options.nodes or [1000 if full else 10]:
            results = zip(*(_measure_stage(source, node_count) for source in (CHECKOUT, earlier)), strict=True)
            for (name, unit), (own, baseline) in zip(
                [("clock", "s"), ("CPU", "s"), ("memory", "MB")], results, strict=True
            ):
                maximum = 0.6 if (name, node_count) == ("clock", 1000) else None
                detail = f"{own:.0f} {unit} and {baseline:.0f} {unit}"
                yield Measurement(
                    f"first stage of {node_count} nodes, {name}", own / baseline, maximum=maximum, detail=detail
                )


def _measure_stage(source: Path, node_count: int) -> list[float]:
    output = subprocess.check_output([sys.executable, "-c", MEASURE_STAGE, str(node_count)], cwd=source, text=True)
    return list(map(float, output.splitlines()[-1].split()))


if __name__ == "__main__":
    main(measure)

"""Draw the stage's time against the number of nodes, from the file that ``script/bench --output`` writes.

The chart is printed as SVG. It needs gnuplot, from Debian's ``gnuplot-nox`` package.
"""

import argparse
import subprocess
from collections import defaultdict
from pathlib import Path

import msgspec

from benchmarks.measurement import Measurement
from configdb_sync.core.sync.limits import SHORT_STAGE_SECONDS

_LAYOUT = """\
set terminal svg size 640,360 font "sans-serif,13" background "white"
set xlabel "nodes"
set ylabel "seconds for one stage"
set xrange [0:*]
set yrange [0:*]
set offsets 0, 0, 20, 0
set grid
set key at graph 0.01, 0.9 left top Left reverse
"""


def read_series(path: Path) -> dict[str, dict[int, float]]:
    """Return the stages' times in seconds, by series and number of nodes."""
    series: dict[str, dict[int, float]] = defaultdict(dict)
    for measurement in msgspec.json.decode(path.read_bytes(), type=list[Measurement]):
        if point := measurement.point:
            series[point.series][point.node_count] = measurement.value
    return series


def build_script(series: dict[str, dict[int, float]]) -> str:
    """Return a gnuplot script that includes the data."""
    curves = [f'{SHORT_STAGE_SECONDS} with lines dashtype 2 linecolor "gray40" title "time limit in Fuel 9.0 and 9.1"']
    curves += [f'"-" with linespoints linewidth 2 pointtype 7 pointsize 0.6 title "{name}"' for name in series]
    tables = ("".join(f"{count} {seconds}\n" for count, seconds in sorted(times.items())) for times in series.values())
    return f"{_LAYOUT}plot {', '.join(curves)}\n" + "".join(f"{table}e\n" for table in tables)


def main() -> None:
    """Print the chart."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.chart", description=__doc__)
    parser.add_argument("file", type=Path, help="the output of script/bench --output")
    path = parser.parse_args().file
    if not (series := read_series(path)):
        parser.error(f"{path} has no stage times; run script/bench scale_out --full --output {path}")
    subprocess.run(["gnuplot"], input=build_script(series), text=True, check=True)


if __name__ == "__main__":
    main()

"""The worst case of a deployment: Fuel adds a node, so every ``astute.yaml`` changes, while override rules exist.

The files list all nodes, so they grow with the cloud. The floor is a process that only reads and compresses them.
"""

from __future__ import annotations

import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from benchmarks.bench_overrides import choose_assignments
from benchmarks.measurement import Measurement, Summary, main
from benchmarks.processes import CLI, measure_command
from benchmarks.trees import ENVIRONMENT_ID, write_environment

RULE_COUNT = 20
READ_AND_COMPRESS = """\
import pathlib, sys, zlib
for path in pathlib.Path(sys.argv[1]).glob("node-*/etc/hiera/**/*.yaml"):
    zlib.compress(path.read_bytes(), 1)
"""


class Limits(NamedTuple):
    """The highest CPU times of the stage and of ``find``, as multiples of the floor."""

    stage: float
    find: float


LIMITS_BY_NODE_COUNT = {200: Limits(stage=45, find=7), 1000: Limits(stage=18, find=3)}


def measure(full: bool) -> Iterator[Measurement]:
    """Add a node to clouds of 200 and 1000 nodes, or in a quick run to one of 10."""
    for node_count, limits in LIMITS_BY_NODE_COUNT.items() if full else [(10, LIMITS_BY_NODE_COUNT[200])]:
        with tempfile.TemporaryDirectory() as directory:
            yield from _measure_added_node(Path(directory, "trees"), Path(directory, "state"), node_count, limits)


def _measure_added_node(nodes_dir: Path, state_dir: Path, node_count: int, limits: Limits) -> Iterator[Measurement]:
    options = ("--env", str(ENVIRONMENT_ID), "--state", state_dir)
    sync = (*CLI, "sync", "--from", nodes_dir, *options)
    write_environment(nodes_dir, node_count, ENVIRONMENT_ID)
    measure_command(*sync)
    assignments = choose_assignments(nodes_dir / "node-1/etc/hiera")
    # A block that a rule changes is rewritten for each node; see docs/design/performance.md.
    assignments = [assignment for assignment in assignments if not assignment.startswith("network_")][:RULE_COUNT]
    measure_command(*CLI, "override", "set", *assignments, "--all", *options)
    measure_command(*sync)

    shutil.rmtree(nodes_dir)
    write_environment(nodes_dir, node_count + 1, ENVIRONMENT_ID)
    floor = measure_command(sys.executable, "-c", READ_AND_COMPRESS, nodes_dir)
    old_bytes = _sum_file_sizes(state_dir)
    stage = measure_command(*sync, "--stage", "main", "--time-limit", "1740")
    added_kb = (_sum_file_sizes(state_dir) - old_bytes) / 1000
    find = measure_command(*CLI, "find", "*_password", *options)

    yield Measurement(
        f"stage after adding a node to {node_count} / floor",
        stage.cpu_seconds / floor.cpu_seconds,
        maximum=limits.stage,
        detail=f"{stage}; floor {floor.cpu_seconds:.1f} s",
        summary=Summary.SCALE_OUT,
    )
    yield Measurement("  peak memory", stage.peak_mb, "MB", maximum=250)
    yield Measurement("  growth of the state per node", added_kb / node_count, "KB", maximum=20)
    yield Measurement("  find / floor", find.cpu_seconds / floor.cpu_seconds, maximum=limits.find, detail=str(find))


def _sum_file_sizes(directory: Path) -> int:
    return sum(path.stat().st_size for path in directory.rglob("*") if path.is_file())


if __name__ == "__main__":
    main(measure)

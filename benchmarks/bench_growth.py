"""How a run grows with the number of nodes: time and memory, with files of 400 KB a node (embedded, one process).

``docs/decisions/growth.md`` says where the limits are, and what to do beyond them.
"""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from benchmarks.measure import Measure, run
from benchmarks.processes import Cost, cost
from benchmarks.serving import COMMAND
from benchmarks.trees import write_environment

ENV = 5
LISTED = 75
"""As many nodes in ``astute.yaml`` make 400 KB of files on each node."""


def _runs(nodes: int) -> tuple[Cost, Cost]:
    """Return what a first and a second sync of so many nodes cost."""
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        write_environment(directory / "trees", nodes, ENV, listed=LISTED)
        arguments = ("sync", "--env", str(ENV), "--from", str(directory / "trees"), "--state", str(directory / "state"))
        return cost(*COMMAND, *arguments), cost(*COMMAND, *arguments)


def measure(full: bool) -> Iterator[Measure]:
    """Yield the measures; ``full``: from 100 to 1000 nodes, for which the limits are meant. Else from 5 to 20."""
    for found in _measures(*((100, 1000) if full else (5, 20))):
        yield found if full else replace(found, limit=None)


def _measures(few: int, many: int) -> Iterator[Measure]:
    for name, small, large in zip(("first", "second"), _runs(few), _runs(many), strict=True):
        title = f"{name} sync of 400 KB a node"
        growth = large.cpu / many / (small.cpu / few)
        yield Measure(f"{title}: CPU of one of {many} nodes / of {few}", growth, "times", 1.3, str(large))
        more = 1000 * (large.peak - small.peak) / (many - few)
        yield Measure(f"{title}: memory of one more node", more, "KB", 120, f"{small} for {few} nodes")


if __name__ == "__main__":
    run(measure)

"""The cost of 100 override rules on 1000 nodes of 400 KB, relative to an idle sync (embedded ConfigDB, SQLite)."""

from __future__ import annotations

import shutil
import statistics
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import yaml

from benchmarks.bench_growth import ENV, LISTED
from benchmarks.measure import Measure, run
from benchmarks.processes import Cost, cost
from benchmarks.serving import COMMAND, serving
from benchmarks.trees import write_environment
from configdb_sync.common.masking import is_secret_path
from configdb_sync.hiera.keys import format_key
from configdb_sync.inventory.keys import iter_leaves

RULES = 100
ROUNDS = 3


def measure(full: bool) -> Iterator[Measure]:
    """Yield the measures. The limits apply to the full size only."""
    with tempfile.TemporaryDirectory() as directory:
        for measurement in _measure(Path(directory), 1000 if full else 20):
            yield measurement if full else replace(measurement, limit=None, goal=None)


def _measure(directory: Path, node_count: int) -> Iterator[Measure]:
    plain, ruled = directory / "plain", directory / "ruled"
    for cloud in (plain, ruled):
        write_environment(cloud / "trees", node_count, ENV, listed=LISTED)
        _sync(cloud)
    assignments = _choose_assignments(ruled / "trees/node-1/etc/hiera")
    costs = {"setting 60 rules": _run(ruled, "override", "set", *assignments[:60], "--all")}
    _run(ruled, "override", "set", *assignments[60:90], "--role", "compute")
    _run(ruled, "override", "set", *assignments[90:], "--node", "1")
    costs["the sync that writes them"] = _sync(ruled)
    costs["the sync after that"] = _sync(ruled)

    pairs = [(_sync(ruled), _sync(plain)) for _ in range(ROUNDS)]
    idle, baseline = (statistics.median(sync.seconds for sync in side) for side in zip(*pairs, strict=True))
    title = f"idle sync of {node_count} nodes"
    yield Measure(f"{title}, {RULES} rules / none", idle / baseline, "times", 1.3, f"{idle:.1f} s and {baseline:.1f} s")
    yield Measure(f"{title}: extra requests", _count_requests(ruled) - _count_requests(plain), "", 5)

    shutil.copytree(ruled / "state", directory / "floor")
    floor = cost(sys.executable, "-m", "benchmarks.bare_override", str(directory / "floor"), str(ENV))
    costs["override set --all"] = change = _run(ruled, "override", "set", "debug=true", "--all")
    note = f"the floor is {floor.seconds / idle:.2f}"
    yield Measure("override set --all / idle sync", change.seconds / idle, "times", None, note, goal=2)
    yield Measure("override set --all / the floor", change.seconds / floor.seconds, "times", 4, f"floor: {floor}")
    costs |= {"override list": _run(ruled, "override", "list"), "an idle sync": pairs[0][0]}
    for name, command_cost in costs.items():
        yield Measure(f"peak memory of {name}", command_cost.peak, "MB", 200, str(command_cost))


def _choose_assignments(hiera: Path) -> list[str]:
    """Return ``KEY=VALUE`` for nested keys, taking them from as many different blocks as possible."""
    ranked: dict[tuple[str, ...], int] = {}
    for name in ("astute", "globals"):
        for top_key, block in yaml.load((hiera / f"{name}.yaml").read_bytes(), yaml.CSafeLoader).items():
            leaves = iter_leaves(block, (top_key,))
            keys = [key for key, leaf in leaves if len(key) > 1 and isinstance(leaf, str) and not is_secret_path(key)]
            ranked |= {key: rank for rank, key in enumerate(keys)}
    return [f"{format_key(key)}=overridden" for key in sorted(ranked, key=ranked.__getitem__)[:RULES]]


def _run(cloud: Path, *arguments: str) -> Cost:
    return cost(*COMMAND, *arguments, "--env", str(ENV), "--state", str(cloud / "state"))


def _sync(cloud: Path) -> Cost:
    return _run(cloud, "sync", "--from", str(cloud / "trees"))


def _count_requests(cloud: Path) -> int:
    log, state = cloud / "requests", cloud / "state"
    with serving(state) as connection:
        cost(sys.executable, "-m", "benchmarks.recording", str(log), "sync", "--state", str(state), *connection)
    return len(log.read_text().splitlines())


if __name__ == "__main__":
    run(measure)

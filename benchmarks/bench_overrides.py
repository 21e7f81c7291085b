"""The cost of 100 override rules on 1000 nodes of 400 KB, relative to an idle sync (embedded ConfigDB, SQLite)."""

from __future__ import annotations

import shutil
import statistics
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import yaml

from benchmarks.measurement import Measurement, Summary, main
from benchmarks.processes import CLI, Usage, measure_command
from benchmarks.servers import run_configdb
from benchmarks.trees import ENVIRONMENT_ID, LISTED_NODES_400_KB, write_environment
from configdb_sync.common.masking import is_secret_path
from configdb_sync.hiera.keys import format_key
from configdb_sync.inventory.keys import iter_leaves

RULE_COUNT = 100
ROUNDS = 3


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the times, request counts and peak memory, with 20 nodes in a quick run."""
    with tempfile.TemporaryDirectory() as directory:
        yield from _measure(Path(directory), 1000 if full else 20)


def _measure(directory: Path, node_count: int) -> Iterator[Measurement]:
    baseline_cloud, cloud = directory / "baseline", directory / "rules"
    for path in (baseline_cloud, cloud):
        write_environment(path / "trees", node_count, ENVIRONMENT_ID, listed_nodes=LISTED_NODES_400_KB)
        _sync(path)
    assignments = _choose_assignments(cloud / "trees/node-1/etc/hiera")
    usages = {"setting 60 rules": _run(cloud, "override", "set", *assignments[:60], "--all")}
    _run(cloud, "override", "set", *assignments[60:90], "--role", "compute")
    _run(cloud, "override", "set", *assignments[90:], "--node", "1")
    usages["the sync that writes them"] = _sync(cloud)
    usages["the next sync"] = _sync(cloud)

    pairs = [(_sync(cloud), _sync(baseline_cloud)) for _ in range(ROUNDS)]
    idle, baseline = (statistics.median(usage.seconds for usage in side) for side in zip(*pairs, strict=True))
    name = f"idle sync of {node_count} nodes, {RULE_COUNT} rules / none"
    yield Measurement(
        name, idle / baseline, maximum=1.3, detail=f"{idle:.1f} s and {baseline:.1f} s", summary=Summary.RULES
    )
    yield Measurement("additional requests", _count_requests(cloud) - _count_requests(baseline_cloud), "", maximum=5)

    shutil.copytree(cloud / "state", directory / "bare")
    bare_client = measure_command(
        sys.executable, "-m", "benchmarks.bare_override", directory / "bare", str(ENVIRONMENT_ID)
    )
    usages["override set --all"] = change = _run(cloud, "override", "set", "debug=true", "--all")
    detail = f"{change.seconds:.1f} s and {bare_client.seconds:.1f} s"
    yield Measurement(
        "override set --all / bare client", change.seconds / bare_client.seconds, maximum=4, detail=detail
    )
    idle_sync, _ = pairs[0]
    usages |= {"override list": _run(cloud, "override", "list"), "an idle sync": idle_sync}
    for name, usage in usages.items():
        yield Measurement(f"peak memory of {name}", usage.peak_mb, "MB", maximum=200, detail=str(usage))


def _choose_assignments(hiera: Path) -> list[str]:
    """Return ``KEY=VALUE`` for nested keys, taking them from as many different blocks as possible."""
    ranks: dict[tuple[str, ...], int] = {}
    for name in ("astute", "globals"):
        for top_key, block in yaml.load((hiera / f"{name}.yaml").read_bytes(), yaml.CSafeLoader).items():
            leaves = iter_leaves(block, (top_key,))
            keys = [key for key, leaf in leaves if len(key) > 1 and isinstance(leaf, str) and not is_secret_path(key)]
            ranks |= {key: rank for rank, key in enumerate(keys)}
    return [f"{format_key(key)}=overridden" for key in sorted(ranks, key=ranks.__getitem__)[:RULE_COUNT]]


def _run(cloud: Path, *arguments: str) -> Usage:
    return measure_command(*CLI, *arguments, "--env", str(ENVIRONMENT_ID), "--state", cloud / "state")


def _sync(cloud: Path) -> Usage:
    return _run(cloud, "sync", "--from", str(cloud / "trees"))


def _count_requests(cloud: Path) -> int:
    log, state = cloud / "requests", cloud / "state"
    with run_configdb(state) as server:
        measure_command(sys.executable, "-m", "benchmarks.recording", log, "sync", "--state", state, *server.options)
    return len(log.read_text().splitlines())


if __name__ == "__main__":
    main(measure)

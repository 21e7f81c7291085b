"""The CPU time of three reports on 200 nodes with 20 rules, relative to 3 nodes (embedded ConfigDB, SQLite)."""

import statistics
import tempfile
from collections.abc import Iterator
from pathlib import Path

from benchmarks.bench_overrides import choose_assignments
from benchmarks.measurement import Measurement, main
from benchmarks.processes import CLI, measure_command
from benchmarks.trees import ENVIRONMENT_ID, LISTED_NODES_400_KB, write_environment

RULE_COUNT = 20
MAX_RATIOS = {"override list": 2.0, "deploy --dry-run": 2.0, "status": 1.5}
"""``status`` comes last, because it would bring the stored results up to date for the others."""


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the ratios, with 10 nodes in a quick run. Each command runs once after each change, so none warms up."""
    node_count = 200 if full else 10
    with tempfile.TemporaryDirectory() as directory:
        clouds = {count: Path(directory, str(count)) for count in (node_count, 3)}
        for count, cloud in clouds.items():
            write_environment(cloud / "trees", count, ENVIRONMENT_ID, listed_nodes=LISTED_NODES_400_KB)
            _run(cloud, "sync", "--from", str(cloud / "trees"))
        assignments = choose_assignments(clouds[3] / "trees/node-1/etc/hiera")[:RULE_COUNT]
        samples: dict[str, list[list[float]]] = {command: [] for command in MAX_RATIOS}
        for change in (
            ("override", "set", *assignments, "--all"),
            ("sync",),
            ("override", "set", "debug=true", "--node", "2", "--sync"),
            ("override", "unset", "debug", "--node", "2"),
        ):
            for cloud in clouds.values():
                _run(cloud, *change)
            for command, seconds in samples.items():
                seconds.append([_run(cloud, *command.split()) for cloud in clouds.values()])
    for command, maximum in MAX_RATIOS.items():
        large, small = map(statistics.mean, zip(*samples[command], strict=True))
        name = f"{command} of {node_count} nodes / 3 nodes, {RULE_COUNT} rules"
        yield Measurement(name, large / small, maximum=maximum, detail=f"{large:.2f} s and {small:.2f} s of CPU")


def _run(cloud: Path, *arguments: str) -> float:
    """Run a command, and return its CPU time in seconds."""
    return measure_command(*CLI, *arguments, "--env", str(ENVIRONMENT_ID), "--state", cloud / "state").cpu_seconds


if __name__ == "__main__":
    main(measure)

"""A sync after Fuel has added a node, with a rule in a small block or in the largest one.

The node directories have the files of a cloud of 1000 nodes, in which ``network_metadata`` is the largest block. The
baseline is the first sync of the same directories, without rules. All times are CPU times, and include the embedded
ConfigDB.
"""

import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

from benchmarks.measurement import Measurement, compare_rounds, main
from benchmarks.processes import CLI, Usage, measure_command
from benchmarks.trees import ENVIRONMENT_ID, write_environment

KEYS = ("access.email", "network_metadata.vips.management.namespace")


def measure(full: bool) -> Iterator[Measurement]:
    """Yield a ratio for each rule, with 40 nodes whose files list 1000. A quick run has 2 nodes that list 40."""
    node_count, listed_nodes, rounds = (40, 1000, 3) if full else (2, 40, 2)
    for key in KEYS:
        usage_pairs = [_measure_round(key, node_count, listed_nodes) for _ in range(rounds)]
        ratio, detail = compare_rounds(
            [later.cpu_seconds for _, later in usage_pairs], [first.cpu_seconds for first, _ in usage_pairs]
        )
        block, _, _ = key.partition(".")
        yield Measurement(f"added node with a rule in {block} / first sync", ratio, maximum=2.5, detail=detail)
        yield Measurement("  peak memory", max(later.peak_mb for _, later in usage_pairs), "MB")


def _measure_round(key: str, node_count: int, listed_nodes: int) -> tuple[Usage, Usage]:
    """Return the usage of a first sync, and of the sync that writes the rule on ``key`` into Fuel's next files."""
    with tempfile.TemporaryDirectory() as directory:
        nodes_dir = Path(directory, "trees")
        options = ("--env", str(ENVIRONMENT_ID), "--state", Path(directory, "state"))
        sync_command = (*CLI, "sync", "--from", nodes_dir, *options)
        write_environment(nodes_dir, node_count, ENVIRONMENT_ID, listed_nodes=listed_nodes)
        first_sync = measure_command(*sync_command)
        measure_command(*CLI, "override", "set", f"{key}=overridden", "--all", *options)
        measure_command(*sync_command)

        shutil.rmtree(nodes_dir)
        write_environment(nodes_dir, node_count + 1, ENVIRONMENT_ID, listed_nodes=listed_nodes + 1)
        later_sync = measure_command(*sync_command)
        assert all(b"overridden" in path.read_bytes() for path in nodes_dir.glob("*/etc/hiera/astute.yaml"))
        return first_sync, later_sync


if __name__ == "__main__":
    main(measure)

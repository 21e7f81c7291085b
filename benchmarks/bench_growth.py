"""How the CPU time and memory of a sync from directories grow with the number of nodes, at 400 KB of files each."""

import tempfile
from collections.abc import Iterator
from pathlib import Path

from benchmarks.measurement import Measurement, Summary, main
from benchmarks.processes import CLI, Usage, measure_command
from benchmarks.trees import ENVIRONMENT_ID, LISTED_NODES_400_KB, write_environment


def measure(full: bool) -> Iterator[Measurement]:
    """Compare 1000 nodes with 100, or in a quick run 20 with 5."""
    small_count, large_count = (100, 1000) if full else (5, 20)
    small_syncs, large_syncs = _measure_first_and_idle_sync(small_count), _measure_first_and_idle_sync(large_count)
    for name, small_usage, large_usage in zip(("first sync", "idle sync"), small_syncs, large_syncs, strict=True):
        growth = (large_usage.cpu_seconds / large_count) / (small_usage.cpu_seconds / small_count)
        yield Measurement(
            f"{name}: CPU per node, {large_count} / {small_count}", growth, maximum=1.3, detail=str(large_usage)
        )
        kb_per_node = 1000 * (large_usage.peak_mb - small_usage.peak_mb) / (large_count - small_count)
        yield Measurement(f"{name}: memory per additional node", kb_per_node, "KB", maximum=120)
    name = f"first sync: peak memory, {large_count} nodes"
    first_sync, _idle_sync = large_syncs
    yield Measurement(name, first_sync.peak_mb, "MB", maximum=200, summary=Summary.FIRST_SYNC_MEMORY)


def _measure_first_and_idle_sync(node_count: int) -> tuple[Usage, Usage]:
    """Generate the nodes, sync them twice, and return the time and memory that each sync used."""
    with tempfile.TemporaryDirectory() as directory:
        nodes_dir, state_dir = Path(directory, "trees"), Path(directory, "state")
        write_environment(nodes_dir, node_count, ENVIRONMENT_ID, listed_nodes=LISTED_NODES_400_KB)
        command = (*CLI, "sync", "--env", str(ENVIRONMENT_ID), "--from", str(nodes_dir), "--state", str(state_dir))
        return measure_command(*command), measure_command(*command)


if __name__ == "__main__":
    main(measure)

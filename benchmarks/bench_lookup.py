"""The CPU time of ``lookup --explain`` with a cached scan, relative to one without manifests.

The manifests are generated, in the size of fuel-library 9.2. ``CONFIGDB_SYNC_MANIFESTS`` names others.
"""

import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

from benchmarks.measurement import Measurement, main
from benchmarks.processes import CLI, measure_command
from benchmarks.trees import ENVIRONMENT_ID, write_environment
from tests.support.manifests import write_modules

TASK_COUNT, CLASSES_PER_TASK = 160, 4


def write_library(directory: Path) -> Path:
    """Write tasks that each include a few classes with parameters and lookups."""
    manifests, files = {}, {}
    for task in range(TASK_COUNT):
        names = [f"module{task % 40}::class{task}_{number}" for number in range(CLASSES_PER_TASK)]
        manifests[f"task{task}"] = "".join(f"include {name}\n" for name in names)
        for number, name in enumerate(names):
            parameters = ", ".join(f"$option{index} = undef" for index in range(8))
            body = f"$a = hiera('use_syslog')\n$b = hiera_hash('key{task + number}')"
            files[name.replace("::", "/manifests/") + ".pp"] = f"class {name} ({parameters}) {{\n{body}\n}}\n"
    return write_modules(directory, manifests, files=files)


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the ratio of the lowest CPU times over several rounds."""
    with tempfile.TemporaryDirectory() as directory:
        modules = os.environ.pop("CONFIGDB_SYNC_MANIFESTS", None) or write_library(Path(directory, "modules"))
        nodes_dir, state_options = Path(directory, "trees"), ("--state", f"{directory}/state")
        write_environment(nodes_dir, 3, ENVIRONMENT_ID)
        measure_command(*CLI, "sync", "--env", str(ENVIRONMENT_ID), "--from", nodes_dir, *state_options)
        lookup = (*CLI, "lookup", "use_syslog", "--node", "1", "--explain", *state_options)
        commands = ((*lookup, "--manifests", modules), lookup)
        measure_command(*commands[0])  # Fills the cache.
        rounds = [[measure_command(*command).cpu_seconds for command in commands] for _ in range(11 if full else 1)]
    cached_seconds, plain_seconds = map(min, zip(*rounds, strict=True))
    yield Measurement(
        "lookup --explain with cached readers / without manifests",
        cached_seconds / plain_seconds,
        maximum=1.3,
        detail=f"{cached_seconds:.2f} s and {plain_seconds:.2f} s",
    )


if __name__ == "__main__":
    main(measure)

"""The CPU time of short commands, relative to importing click, SQLAlchemy, Werkzeug and PyYAML.

``--help`` needs only some of them, so its limit is below 1.
"""

import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from benchmarks.measurement import Measurement, main
from benchmarks.processes import CLI, measure_command
from benchmarks.trees import ENVIRONMENT_ID, write_environment

IMPORT_LIBRARIES = "import click, os, sqlalchemy.dialects.sqlite, werkzeug, yaml; os._exit(0)"
LIMITS = {"--help": 0.6, "config get": 3.5, "config override": 3.5, "lookup": 2.6, "idle sync of 20 nodes": 5}


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the lowest CPU time of each command over several rounds."""
    cpu_times: dict[str, list[float]] = defaultdict(list)
    with tempfile.TemporaryDirectory() as directory:
        nodes_dir = Path(directory, "trees")
        write_environment(nodes_dir, 20, ENVIRONMENT_ID)
        # The idle sync has its own state, in which no override ever changes.
        state_options, idle_state_options = (("--state", f"{directory}/{name}") for name in ("state", "idle"))
        for options in (state_options, idle_state_options):
            measure_command(*CLI, "sync", "--env", str(ENVIRONMENT_ID), "--from", nodes_dir, *options)
        key_options = ("--level", "nodes=1", "--resource", "globals", "--key", "use_syslog")
        for round_number in range(11 if full else 3):
            value_options = ("--type", "bool", "--value", "true" if round_number % 2 else "false")
            commands = {
                "libraries": (sys.executable, "-c", IMPORT_LIBRARIES),
                "--help": (*CLI, "--help"),
                "config get": (*CLI, "config", "get", *key_options, *state_options),
                "config override": (*CLI, "config", "override", *key_options, *value_options, *state_options),
                "lookup": (*CLI, "lookup", "use_syslog", "--node", "1", *state_options),
                "idle sync of 20 nodes": (*CLI, "sync", *idle_state_options),
            }
            for name, command in commands.items():
                cpu_times[name].append(measure_command(*command).cpu_seconds)
    import_seconds = min(cpu_times["libraries"])
    for name, maximum in LIMITS.items():
        seconds = min(cpu_times[name])
        detail = f"{seconds:.2f} s and {import_seconds:.2f} s"
        yield Measurement(f"{name} / importing the libraries", seconds / import_seconds, maximum=maximum, detail=detail)


if __name__ == "__main__":
    main(measure)

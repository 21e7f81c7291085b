"""What it takes to start: the CPU time of commands on single values, against one that loads nothing."""

from __future__ import annotations

import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from benchmarks.measure import Measure, run
from benchmarks.processes import cost
from benchmarks.serving import COMMAND
from benchmarks.trees import write_environment
from configdb_sync.cli.main import COMMANDS

ENV = 5
VALUE = ("--level", "nodes=1", "--resource", "globals", "--key", "use_syslog")
LIBRARIES = "import click, os, sqlalchemy.dialects.sqlite, werkzeug, yaml; os._exit(0)"
"""The floor for a command on the embedded ConfigDB: it loads the libraries and does nothing."""


def least_cpu(directory: Path, rounds: int) -> dict[str, float]:
    """Return the CPU seconds of commands by title: the least of some rounds, in which they take turns."""
    write_environment(directory / "trees", 20, ENV)
    where = ("--env", str(ENV), "--state", str(directory / "state"))
    idle = (*COMMAND, "sync", "--env", str(ENV), "--from", str(directory / "trees"), "--state", str(directory / "idle"))
    cost(*idle)
    cost(*COMMAND, "sync", "--from", str(directory / "trees"), *where)
    helps = {name: (*COMMAND, name, "--help") for commands in COMMANDS.values() for name in commands}
    slowest = max(helps.values(), key=lambda command: min(cost(*command).cpu for _ in range(2)))
    found: dict[str, list[float]] = {}
    for number in range(rounds):
        for title, command in {
            "--version": (*COMMAND, "--version"),
            "libraries": (sys.executable, "-c", LIBRARIES),
            "get": (*COMMAND, "config", "get", *VALUE, *where),
            "override": (
                *COMMAND,
                "config",
                "override",
                *VALUE,
                "-t",
                "bool",
                "-v",
                "true" if number % 2 else "false",
                *where,
            ),
            "lookup": (*COMMAND, "lookup", "use_syslog", "--node", "1", *where),
            "--help": slowest,
            "sync": idle,
        }.items():
            found.setdefault(title, []).append(cost(*command).cpu)
    return {title: min(seconds) for title, seconds in found.items()}


def measure(full: bool) -> Iterator[Measure]:
    """Yield the CPU time of commands as multiples of ``--version``, and of loading their libraries."""
    with tempfile.TemporaryDirectory() as name:
        cpu = least_cpu(Path(name), 11 if full else 3)

    def ratio(title: str, base: str, limit: float | None = None, goal: float | None = None) -> Measure:
        note = f"{cpu[title]:.2f} s against {cpu[base]:.2f} s"
        return Measure(f"CPU of {title} / {base}", cpu[title] / cpu[base], "times", limit, note, goal)

    yield ratio("--help", "--version", 2.5)
    yield ratio("libraries", "--version")
    for title in ("get", "override", "lookup"):
        yield ratio(title, "--version", goal=2.5)
        yield ratio(title, "libraries", 2.2)
    yield Measure("CPU of a sync of 20 nodes with nothing to do", cpu["sync"], "s", 0.8)


if __name__ == "__main__":
    run(measure)

"""A first sync against a bare client that does the least that could do, and the memory that a run takes."""

from __future__ import annotations

import json
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import yaml

from benchmarks.bench_server import theirs
from benchmarks.measure import Measure, run
from benchmarks.processes import cost
from benchmarks.serving import COMMAND, serving
from benchmarks.trees import write_environment
from tests.peers import postgresql, tuning_box

ENV = 5
PARALLEL = "4"


def timed(*command: str) -> float:
    """Return the seconds that a command takes."""
    return cost(*command).seconds


def measure(full: bool) -> Iterator[Measure]:
    """Yield the measures; ``full``: 50 nodes three times, and 200 nodes for the memory. Limits are meant for that."""
    for found in _measures(full):
        yield found if full else replace(found, limit=None, goal=None)


def _measures(full: bool) -> Iterator[Measure]:
    with tempfile.TemporaryDirectory() as name:
        yield from _first_sync(Path(name), 50 if full else 10, 3 if full else 1)
    with tempfile.TemporaryDirectory() as name:
        yield from _second_sync(Path(name), 50 if full else 10, 3 if full else 1)
    with tempfile.TemporaryDirectory() as name:
        yield from _large(Path(name), 200 if full else 20)
    if not (tuning_box.get_skip_reason() or postgresql.get_skip_reason()):
        with tempfile.TemporaryDirectory() as name:
            yield from _other_server(Path(name), 20 if full else 4)


def _sync(trees: Path, state: Path, *more: str) -> tuple[str, ...]:
    options = ("--env", str(ENV), "--from", str(trees), "--state", str(state), "--parallel", PARALLEL, *more)
    return ("sync", *options)


def _first_sync(directory: Path, nodes: int, rounds: int) -> Iterator[Measure]:
    trees = directory / "trees"
    write_environment(trees, nodes, ENV)
    recorded = directory / "requests"
    with serving(directory / "recording") as where:
        timed(
            sys.executable, "-m", "benchmarks.recording", str(recorded), *_sync(trees, directory / "recording", *where)
        )
    ours, bare = [], []
    for number in range(rounds):
        state = directory / f"ours-{number}"
        with serving(state) as where:
            ours.append(timed(*COMMAND, *_sync(trees, state, *where)))
        with serving(directory / f"bare-{number}") as where:
            client = (sys.executable, "-m", "benchmarks.bare_client", str(trees), str(recorded), where[1], where[3])
            bare.append(timed(*client, PARALLEL))
    ratio = statistics.median(one / other for one, other in zip(ours, bare, strict=True))
    note = f"{min(ours):.2f} s against {min(bare):.2f} s"
    yield Measure(f"first sync of {nodes} nodes / bare client", ratio, "", 1.5, note)


def _seconds(*arguments: str) -> float:
    """Return how long a run took by its own report: without the start of the interpreter."""
    done = subprocess.run([*COMMAND, *arguments, "--format", "json"], check=True, capture_output=True)
    found: float = json.loads(done.stdout)["seconds"]
    return found


def _second_sync(directory: Path, nodes: int, rounds: int) -> Iterator[Measure]:
    trees = directory / "trees"
    write_environment(trees, nodes, ENV)
    times = []
    for number in range(rounds):
        arguments = _sync(trees, directory / f"state-{number}")
        first = _seconds(*arguments)
        times.append((min(_seconds(*arguments) for _ in range(3)), first))
    name = f"second sync of {nodes} nodes, nothing changed / first (embedded)"
    second, first = sorted(times, key=lambda pair: pair[0] / pair[1])[rounds // 2]
    yield Measure(name, second / first, "", 0.14, f"{second:.2f} s against {first:.2f} s, by the reports", goal=0.08)


def _other_server(directory: Path, nodes: int) -> Iterator[Measure]:
    """Count and time the requests to a server that has no digests, against the necessary ones one after another.

    Nearly all of the time is the server's CPU, so the floor is a bare client with as many connections as a run has.
    """
    trees, needed, token, no_trees = (directory / name for name in ("trees", "needed", "token", "none"))
    write_environment(trees, nodes, ENV)
    token.write_text("none")
    server = f"{nodes} nodes, tuning-box 0.1.0"
    with postgresql.run_cluster() as cluster:
        with theirs(cluster.create("recorded"), directory) as peer:
            arguments = _sync(trees, directory / "recorded", "--configdb", peer.url)
            sent = []
            for name in ("first", "second"):
                timed(sys.executable, "-m", "benchmarks.recording", str(directory / name), *arguments)
                sent.append([json.loads(line) for line in (directory / name).read_text().splitlines()])
        documents = [one for one in sent[0] if one[0] == "PUT" and "/nodes/" in one[1]]
        note = f"{len(documents)} documents"
        yield Measure(f"requests of a first sync of {server}", len(sent[0]), "", 2 * len(documents) + 10, note)
        asked = {path.partition("?")[0] for _, path, _ in sent[1] if "/nodes/" in path}
        note = f"{len(asked)} documents, {len(asked) - len(documents)} of them of files that don't exist"
        yield Measure(f"requests of a second sync of {server}", len(sent[1]), "", len(asked) + 10, note)
        made = [one for one in sent[0] if one[0] == "POST"]
        pairs = [both for put in documents for both in (put, ["GET", f"{put[1]}?effective", None])]
        needed.write_text("".join(json.dumps(one) + "\n" for one in [*made, *pairs]))

        def bare(url: str, requests: Path, parallel: str) -> float:
            return timed(
                sys.executable, "-m", "benchmarks.bare_client", str(no_trees), str(requests), url, str(token), parallel
            )

        with theirs(cluster.create("serial"), directory) as peer:
            serial = bare(peer.url, needed, "1")
        with theirs(cluster.create("floor"), directory) as floor, theirs(cluster.create("ours"), directory) as peer:
            command = (*COMMAND, *_sync(trees, directory / "ours", "--configdb", peer.url))
            first = timed(*command), bare(floor.url, needed, PARALLEL)
            second = timed(*command), bare(floor.url, directory / "second", PARALLEL)
    for name, (took, least), goal in (("first", first, 0.5), ("second", second, 0.25)):
        note = f"{took:.1f} s against {serial:.1f} s; the floor is {least / serial:.2f}"
        yield Measure(f"{name} sync of {server} / a PUT and a GET a document", took / serial, "", None, note, goal)
        yield Measure(f"{name} sync of {server} / the floor", took / least, "times", 2, f"against {least:.1f} s")


def _large(directory: Path, nodes: int) -> Iterator[Measure]:
    trees, state = directory / "trees", directory / "state"
    write_environment(trees, nodes, ENV)
    options = ("--env", str(ENV), "--from", str(trees), "--state", str(state), "--parallel", PARALLEL)
    first, plan = cost(*COMMAND, "sync", *options), cost(*COMMAND, "plan", *options)
    yield Measure(f"peak memory of a first sync of {nodes} nodes", first.peak, "MB", 100, str(first))
    yield Measure(f"peak memory of a plan of {nodes} nodes", plan.peak, "MB", 100)
    questions, where = (
        (("find", "*_password"), ("compare", "--key", "debug")),
        ("--env", str(ENV), "--state", str(state)),
    )
    # These limits are seconds, not ratios, and a shared machine is slow for several seconds at a time.
    rounds = [[timed(*COMMAND, *question, *where) for question in questions] for _ in range(7)]
    for question, times in zip(questions, zip(*rounds, strict=True), strict=True):
        yield Measure(
            f"{question[0]} over {nodes} nodes (embedded)", min(times), "s", 2, f"the slowest {max(times):.1f} s"
        )
    sample = sorted(trees.glob("node-*/etc/hiera/**/*.yaml"))
    sample = sample[:: max(1, len(sample) // 60)]
    begin = time.perf_counter()
    for path in sample:
        yaml.load(path.read_bytes(), yaml.CSafeLoader)
    took = (time.perf_counter() - begin) / sum(path.stat().st_size for path in sample)
    whole = took * sum(path.stat().st_size for path in trees.glob("node-*/etc/hiera/**/*.yaml"))
    note = f"{plan.seconds:.2f} s, the start of Python included, against {whole:.1f} s"
    yield Measure(f"plan of {nodes} nodes in sync / parsing with CSafeLoader", 100 * plan.seconds / whole, "%", 8, note)


if __name__ == "__main__":
    run(measure)

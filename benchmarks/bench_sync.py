"""Syncs from node directories, and queries, relative to a bare client, to each other and to PyYAML.

Times are clock times, so they include the server's share.
"""

import json
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from functools import partial
from http import HTTPStatus
from pathlib import Path

import yaml

from benchmarks.bare_client import RecordedRequest, read_request_log
from benchmarks.measurement import Measurement, Summary, main, require
from benchmarks.processes import CLI, measure_command, time_call
from benchmarks.servers import Server, run_configdb, run_tuning_box
from benchmarks.trees import ENVIRONMENT_ID, write_environment
from tests.peers import postgresql

CONNECTIONS = "4"


def measure(full: bool) -> Iterator[Measurement]:
    """Run each scenario on newly generated nodes."""
    require(postgresql.get_skip_reason())
    node_count_by_scenario = {
        _measure_first_sync: 50,
        _measure_idle_sync: 50,
        _measure_queries: 200,
        _measure_tuning_box: 20,
    }
    for scenario, full_node_count in node_count_by_scenario.items():
        node_count = full_node_count if full else full_node_count // 5
        with tempfile.TemporaryDirectory() as directory:
            write_environment(Path(directory, "trees"), node_count, ENVIRONMENT_ID)
            yield from scenario(Path(directory), node_count, 3 if full else 1)


def _build_sync_options(directory: Path, state_name: str) -> tuple[str, ...]:
    state_dir, nodes_dir = str(directory / state_name), str(directory / "trees")
    return ("--env", str(ENVIRONMENT_ID), "--from", nodes_dir, "--state", state_dir, "--parallel", CONNECTIONS)


def _record_sync(request_log: Path, *options: str) -> list[RecordedRequest]:
    """Run a sync, and return its requests."""
    measure_command(sys.executable, "-m", "benchmarks.recording", request_log, "sync", *options)
    return read_request_log(request_log)


def _time_bare_client(request_log: Path, server: Server, connections: str = CONNECTIONS) -> float:
    arguments = (request_log, server.url, server.token_file or "/dev/null", connections)
    return measure_command(sys.executable, "-m", "benchmarks.bare_client", *arguments).seconds


def _measure_first_sync(directory: Path, node_count: int, rounds: int) -> Iterator[Measurement]:
    """Yield the time of a first sync, relative to a bare client that replays the same requests."""
    request_log = directory / "requests"
    with run_configdb(directory / "recording") as server:
        _record_sync(request_log, *_build_sync_options(directory, "recording"), *server.options)
    time_pairs = []
    for round_number in range(rounds):
        with run_configdb(directory / f"sync-{round_number}") as server:
            usage = measure_command(
                *CLI, "sync", *_build_sync_options(directory, f"sync-{round_number}"), *server.options
            )
        with run_configdb(directory / f"bare-{round_number}") as server:
            time_pairs.append((usage.seconds, _time_bare_client(request_log, server)))
    yield _build_time_ratio(
        f"first sync of {node_count} nodes / bare client", time_pairs, maximum=2.2, summary=Summary.FIRST_SYNC
    )


def _measure_idle_sync(directory: Path, node_count: int, rounds: int) -> Iterator[Measurement]:
    """Yield the best time of three syncs with nothing to do, relative to the first sync, with the embedded ConfigDB."""

    def time_sync(state_name: str) -> float:
        # The report's own duration excludes the start of the interpreter.
        output = subprocess.check_output(
            [*CLI, "sync", *_build_sync_options(directory, state_name), "-q", "-f", "json"]
        )
        return float(json.loads(output)["duration_seconds"])

    time_pairs = []
    for round_number in range(rounds):
        first_seconds, *idle_times = (time_sync(f"state-{round_number}") for _ in range(4))
        time_pairs.append((min(idle_times), first_seconds))
    yield _build_time_ratio(
        f"idle sync of {node_count} nodes / first sync", time_pairs, maximum=0.14, summary=Summary.IDLE_SYNC
    )


def _measure_queries(directory: Path, node_count: int, rounds: int) -> Iterator[Measurement]:
    """Yield the peak memory of ``sync`` and ``plan``, and the times of ``plan``, ``find`` and ``diff``."""
    options = _build_sync_options(directory, "state")
    sync_usage, plan_usage = measure_command(*CLI, "sync", *options), measure_command(*CLI, "plan", *options)
    yield Measurement(
        f"peak memory, first sync of {node_count} nodes", sync_usage.peak_mb, "MB", maximum=110, detail=str(sync_usage)
    )
    yield Measurement(f"peak memory, plan of {node_count} nodes", plan_usage.peak_mb, "MB", maximum=100)
    loader_seconds = _estimate_loader_seconds(directory / "trees")
    detail = f"{plan_usage.seconds:.1f} s and {loader_seconds:.0f} s"
    yield Measurement(
        "idle plan / parsing with CSafeLoader", 100 * plan_usage.seconds / loader_seconds, "%", maximum=8, detail=detail
    )
    for query in (("find", "*_password"), ("diff", "--key", "debug")):
        command = (*CLI, *query, "--state", str(directory / "state"))
        # These runs are short and therefore noisy, so they get more rounds.
        time_pairs = [
            (measure_command(*command).seconds, measure_command(*CLI, "plan", *options).seconds)
            for _ in range(3 * rounds)
        ]
        yield _build_time_ratio(f"{query[0]} over {node_count} nodes / idle plan", time_pairs, maximum=2)


def _estimate_loader_seconds(nodes_dir: Path) -> float:
    """Return how long CSafeLoader would take for all files, extrapolated from a sample."""
    paths = sorted(nodes_dir.glob("node-*/etc/hiera/**/*.yaml"))
    sample = [path.read_bytes() for path in paths[:: max(1, len(paths) // 60)]]
    seconds = time_call(lambda: [yaml.load(content, yaml.CSafeLoader) is None for content in sample])
    return seconds * sum(path.stat().st_size for path in paths) / sum(map(len, sample))


def _measure_tuning_box(directory: Path, node_count: int, rounds: int) -> Iterator[Measurement]:
    """Count and time the requests to tuning-box, which has no digests and accounts for nearly all of the time."""
    first_log, idle_log = directory / "first", directory / "idle"
    with postgresql.run_cluster() as cluster:
        with run_tuning_box(cluster.create("recording"), directory) as server:
            options = (*_build_sync_options(directory, "recording"), *server.options)
            first_requests, idle_requests = _record_sync(first_log, *options), _record_sync(idle_log, *options)
        uploads = [request for request in first_requests if request.method == "PUT" and "/nodes/" in request.path]
        yield Measurement("requests to tuning-box, first sync", len(first_requests), "", maximum=2 * len(uploads) + 10)
        # Each document is read once: those of the nodes, and the overrides at the root.
        document_paths = {request.path.partition("?")[0] for request in idle_requests if "/resources/" in request.path}
        yield Measurement("requests to tuning-box, idle sync", len(idle_requests), "", maximum=len(document_paths) + 5)

        # This floor does not replay the first sync. It creates the environment, and sends one PUT and one GET per
        # document, so any further request counts against the sync.
        minimal_requests = [request for request in first_requests if request.method == "POST"]
        for upload in uploads:
            minimal_requests += [upload, RecordedRequest("GET", f"{upload.path}?effective", {}, None, HTTPStatus.OK)]
        first_log.write_text("".join(json.dumps(request) + "\n" for request in minimal_requests))
        with (
            run_tuning_box(cluster.create("bare"), directory) as bare_server,
            run_tuning_box(cluster.create("sync"), directory) as server,
        ):
            command = (*CLI, "sync", *_build_sync_options(directory, "state"), *server.options)
            # Parallel requests fail at random on tuning-box, so the floor sends one at a time, as a sync does.
            time_floor = partial(_time_bare_client, server=bare_server, connections="1")
            # A first sync cannot be repeated on the same server.
            for name, request_log, round_count in (("first", first_log, 1), ("idle", idle_log, rounds)):
                time_pairs = [(measure_command(*command).seconds, time_floor(request_log)) for _ in range(round_count)]
                yield _build_time_ratio(
                    f"{name} sync of {node_count} nodes to tuning-box / bare client", time_pairs, maximum=2
                )


def _build_time_ratio(
    name: str, time_pairs: list[tuple[float, float]], maximum: float, summary: Summary | None = None
) -> Measurement:
    """Return the median ratio of ``(seconds, baseline seconds)`` pairs."""
    ratio = statistics.median(seconds / baseline for seconds, baseline in time_pairs)
    seconds, baseline = (statistics.median(times) for times in zip(*time_pairs, strict=True))
    return Measurement(name, ratio, maximum=maximum, detail=f"{seconds:.2f} s and {baseline:.2f} s", summary=summary)


if __name__ == "__main__":
    main(measure)

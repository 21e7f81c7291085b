"""Another tool's PUT of a node's overrides on 200 synced nodes of 400 KB, relative to tuning-box 0.1.0.

The servers are set up as in ``bench_server``, except that ours runs once on PostgreSQL and once on SQLite, the default.
Only our server locks the environment, adds a history entry, computes the warnings, renders the rules and updates the
status. Its state database is always SQLite.
"""

import json
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from benchmarks.bench_server import BenchmarkedServer, compare_rates
from benchmarks.load import COUNTER, Workload
from benchmarks.measurement import Measurement, main, require
from benchmarks.processes import CLI, measure_command
from benchmarks.servers import run_configdb, run_tuning_box
from benchmarks.trees import ENVIRONMENT_ID, LISTED_NODES_400_KB, write_environment
from tests.peers import postgresql

BODY = json.dumps({"deployment_mode": COUNTER}).encode()
HIERA_CONFIG = Path(__file__).parents[1] / "examples/small-cloud/node-2/etc/hiera.yaml"
"""Every deployed node has this file. Without it, the server has to look up the node's name for each request."""


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the ratios of the request rates, with 10 nodes in a quick run."""
    require(postgresql.get_skip_reason())
    node_count, rounds = (200, 9) if full else (10, 2)
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cluster = stack.enter_context(postgresql.run_cluster(durable=True))
        trees = directory / "trees"
        write_environment(trees, node_count, ENVIRONMENT_ID, listed_nodes=LISTED_NODES_400_KB)
        for node_directory in trees.iterdir():
            shutil.copy(HIERA_CONFIG, node_directory / "etc")
        node_ids = range(1, node_count + 1)
        paths = [f"/environments/{ENVIRONMENT_ID}/nodes/{node_id}/resources/astute/overrides" for node_id in node_ids]

        baseline = BenchmarkedServer(stack.enter_context(run_tuning_box(cluster.create("tuning_box"), directory)))
        baseline.upload("small", node_count=node_count)
        baseline_paths = baseline.list_document_paths("small", 1, node_count, "overrides")
        baseline_workload = replace(baseline.build_put_workload("small"), paths=baseline_paths, body=BODY)

        for name, options in (("SQLite", ()), ("PostgreSQL", ("--configdb-database", cluster.create("configdb")))):
            state = directory / name
            measure_command(*CLI, "sync", "--env", str(ENVIRONMENT_ID), "--from", trees, "--state", state, *options)
            with run_configdb(state, *options, "--workers", "2") as server:
                label = f"PUT of a node's overrides on {node_count} synced nodes, {name}, rate / tuning-box"
                workload = Workload(server.port, "PUT", paths, server.headers, BODY)
                yield compare_rates(label, workload, baseline_workload, rounds, seconds=2.0, minimum=0.06)


if __name__ == "__main__":
    main(measure)

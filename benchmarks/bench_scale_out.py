"""The plugin's stage over a real broker with simulated nodes, while override rules exist. Needs root.

When Fuel adds a node, every ``astute.yaml`` changes and loses its overrides. The files list all nodes, so they grow
with the cloud. At 1000 nodes, they take 3 GB of disk space, and the simulated nodes need 5 GB of memory.

CPU time and memory are those of the stage's process, which includes the embedded ConfigDB. The clock time also includes
the broker, a fake Nailgun and the simulated nodes, which take as long to reply as real ones do. The baseline only
reads the files from disk and compresses them.
"""

import logging
import os
import re
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from benchmarks.bench_overrides import choose_assignments
from benchmarks.measurement import ChartPoint, Measurement, Summary, main, require
from benchmarks.processes import Usage, measure_command
from benchmarks.simulation import run_simulator
from benchmarks.trees import ENVIRONMENT_ID, choose_roles, format_fqdn, write_environment
from configdb_sync.core.sync.limits import LONG_STAGE_SECONDS
from configdb_sync.fuel.mcollective.client import BusRpc
from configdb_sync.fuel.nodes.mcollective import MCollectiveNodes
from configdb_sync.fuel.nodes.node_files import NodeSnapshot
from tests.lab import laboratory
from tests.lab.laboratory import Laboratory
from tests.support.nailgun import create_nailgun, serve_with_login

LAUNCHER = Path(__file__).parents[1] / "deployment_scripts/configdb-sync"
"""The command on a master. It configures the memory allocator, on which the peak memory depends."""

FUEL_RELEASE = "9.2"
RULE_COUNT = 20
OVERRIDDEN_FILES_PER_NODE = 2
"""The rules change ``astute.yaml`` and ``globals.yaml``."""

LATENCIES = {"read": 0.16, "inbox": 0.12, "uploadfile": 0.02, "replace": 0.17}
"""The seconds that each call takes on a real MCollective daemon, without network latency.

They are estimated from 20 calls with a 9 KB and a 2.2 MB file, on Ruby 3.1 and a busy two-core machine. Each node gets
one large and one small file, so the calls of a write have the mean of the times for these sizes.
"""

READ_AND_COMPRESS = """\
import pathlib, sys, zlib
for path in pathlib.Path(sys.argv[1]).glob("node-*/etc/hiera/**/*.yaml"):
    zlib.compress(path.read_bytes(), 1)
"""
STAGE_TOTALS = re.compile(r"(\d+) nodes, (\d+) documents? uploaded, (\d+) files? written")


class Limits(NamedTuple):
    """The limits for one size of cloud. The first four are CPU times, as multiples of the baseline.

    ``clock`` is a stage's clock time as a multiple of its CPU time. A figure without a limit is only reported.
    """

    added_node: float | None = None
    find: float | None = None
    first_stage: float | None = None
    idle_stage: float | None = None
    clock: float | None = None
    sent_mb: float | None = None
    growth_kb: float | None = None
    peak_mb: float = 250


LIMITS_BY_NODE_COUNT = {
    10: Limits(),
    200: Limits(added_node=45, find=7, growth_kb=20),
    500: Limits(),
    1000: Limits(added_node=9.5, find=3, first_stage=12, idle_stage=1.6, clock=1.5, sent_mb=420, growth_kb=20),
}


class StageUsage(NamedTuple):
    """The resources of a stage's process, and the size of the messages that it sent to the nodes."""

    process: Usage
    sent_mb: float


@dataclass(frozen=True)
class Master:
    """Runs commands as on a Fuel master whose environment has ``node_count`` nodes."""

    lab: Laboratory
    state_dir: Path
    nailgun_url: str
    node_count: int
    count_sent_bytes: Callable[[], int]

    def run(self, *arguments: str | Path) -> Usage:
        """Run a command on the environment."""
        return measure_command(LAUNCHER, *arguments, "--env", str(ENVIRONMENT_ID), "--state", self.state_dir)

    def sync(self, *options: str) -> Usage:
        """Run the command of the plugin's tasks. The added options name what a real master finds in its own files."""
        connections = ("--mco-config", self.lab.config, "--nailgun", self.nailgun_url)
        time_limit = str(LONG_STAGE_SECONDS)
        return self.run("sync", "--from", "mcollective", *options, *connections, "--time-limit", time_limit)

    def run_stage(self, stage: str, *, has_changes: bool) -> StageUsage:
        """Run a stage, and check its log, because a stage that only warns about a node exits with 0 too."""
        old_bytes = self.count_sent_bytes()
        usage = self.sync("--stage", stage)
        totals = STAGE_TOTALS.search(usage.output)
        assert totals is not None, usage.output
        assert usage.output.splitlines()[-1].startswith("ok:"), usage.output
        node_count, upload_count, write_count = map(int, totals.groups())
        assert node_count == self.node_count, usage.output
        if has_changes:
            assert upload_count >= node_count, usage.output
            assert write_count == OVERRIDDEN_FILES_PER_NODE * node_count, usage.output
        else:
            assert upload_count == write_count == 0, usage.output
        return StageUsage(usage, (self.count_sent_bytes() - old_bytes) / 1e6)

    def check_overrides(self) -> None:
        """Check that the files of the first and the last node have the value of every rule."""
        with BusRpc(self.lab.build_settings()) as bus:
            for snapshot in MCollectiveNodes(bus, env=ENVIRONMENT_ID).read(["1", str(self.node_count)]):
                assert isinstance(snapshot, NodeSnapshot), snapshot
                value_count = sum(file.content.count(b"overridden") for file in snapshot.files.values())
                assert value_count >= RULE_COUNT, f"node {snapshot.node_id} has {value_count} overridden values"


def measure(full: bool) -> Iterator[Measurement]:
    """Add a node to clouds of 10 to 1000 nodes, or in a quick run only to the smallest."""
    require(laboratory.find_missing_prerequisite())
    logging.getLogger("werkzeug").setLevel(logging.WARNING)  # The fake Nailgun would log every request.
    for node_count, limits in LIMITS_BY_NODE_COUNT.items() if full else [(10, Limits())]:
        with tempfile.TemporaryDirectory() as directory, laboratory.run_laboratory([]) as lab:
            nodes_dir, state_dir = Path(directory, "trees"), Path(directory, "state")
            with _start_deployment(lab, nodes_dir, state_dir, node_count) as master:
                yield from _measure_first_stage(master, nodes_dir, limits)
            with _start_deployment(lab, nodes_dir, state_dir, node_count + 1) as master:
                yield from _measure_added_node(master, nodes_dir, limits)


@contextmanager
def _start_deployment(lab: Laboratory, nodes_dir: Path, state_dir: Path, node_count: int) -> Iterator[Master]:
    """Serve Nailgun, and nodes whose files Fuel has just written, for the duration of the block."""
    shutil.rmtree(nodes_dir, ignore_errors=True)
    write_environment(nodes_dir, node_count, ENVIRONMENT_ID)
    roles = {node_id: choose_roles(node_id) for node_id in range(1, node_count + 1)}
    nailgun = create_nailgun(FUEL_RELEASE, ENVIRONMENT_ID, roles).set_all_statuses("deploying")
    for node in nailgun.nodes:
        node["fqdn"] = format_fqdn(node["id"])
    with (
        serve_with_login(nailgun) as url,
        run_simulator(lab.config, nodes_dir, first_id=1, count=node_count, latencies=LATENCIES) as count_bytes,
    ):
        yield Master(lab, state_dir, url, node_count, count_bytes)


def _measure_first_stage(master: Master, nodes_dir: Path, limits: Limits) -> Iterator[Measurement]:
    """Set the rules, and measure the stage that uploads the nodes for the first time and applies the rules to them."""
    # Rules need an environment, which the sync of one node creates.
    master.sync("--node", "1")
    assignments = choose_assignments(nodes_dir / "node-1/etc/hiera")
    # bench_large_blocks.py measures a rule in the largest block.
    assignments = [assignment for assignment in assignments if not assignment.startswith("network_")][:RULE_COUNT]
    master.run("override", "set", *assignments, "--all")
    baseline = _measure_baseline(nodes_dir)
    stage = master.run_stage("main", has_changes=True)
    yield _compare_cpu(f"first stage of {master.node_count} nodes", stage.process, baseline, limits.first_stage)
    yield from _report_resources(stage, limits, ChartPoint("first upload", master.node_count))


def _measure_added_node(master: Master, nodes_dir: Path, limits: Limits) -> Iterator[Measurement]:
    """Measure the stage that finds every node changed, the next one, which finds nothing to do, and a search."""
    old_node_count = master.node_count - 1
    baseline = _measure_baseline(nodes_dir)
    old_bytes = _sum_file_sizes(master.state_dir)
    stage = master.run_stage("main", has_changes=True)
    added_kb = (_sum_file_sizes(master.state_dir) - old_bytes) / 1000
    master.check_overrides()
    name = f"stage after adding a node to {old_node_count}"
    yield _compare_cpu(name, stage.process, baseline, limits.added_node, Summary.SCALE_OUT)
    yield from _report_resources(stage, limits, ChartPoint("after adding a node", old_node_count))
    yield Measurement("  growth of the state per node", added_kb / old_node_count, "KB", maximum=limits.growth_kb)

    idle_stage = master.run_stage("post", has_changes=False)
    yield _compare_cpu("next stage, with nothing to do", idle_stage.process, baseline, limits.idle_stage)
    yield from _report_resources(idle_stage, limits, ChartPoint("last stage, without changes", old_node_count))
    yield _compare_cpu("find", master.run("find", "*_password"), baseline, limits.find)


def _measure_baseline(nodes_dir: Path) -> Usage:
    return measure_command(sys.executable, "-c", READ_AND_COMPRESS, nodes_dir)


def _compare_cpu(
    name: str, usage: Usage, baseline: Usage, maximum: float | None, summary: Summary | None = None
) -> Measurement:
    """Return a command's CPU time as a multiple of the baseline's."""
    return Measurement(
        f"{name} / compression",
        usage.cpu_seconds / baseline.cpu_seconds,
        maximum=maximum,
        detail=f"{usage}; compression {baseline.cpu_seconds:.1f} s",
        summary=summary,
    )


def _report_resources(stage: StageUsage, limits: Limits, point: ChartPoint) -> Iterator[Measurement]:
    """Yield the other figures of a stage that has just ended. Its clock time depends on the machine's load."""
    yield Measurement("  clock time", stage.process.seconds, "s", point=point)
    _, five_minute_load, _ = os.getloadavg()
    clock_ratio = stage.process.seconds / stage.process.cpu_seconds
    yield Measurement(
        "  clock time / CPU time", clock_ratio, maximum=limits.clock, detail=f"load {five_minute_load:.1f}"
    )
    yield Measurement("  sent to the nodes", stage.sent_mb, "MB", maximum=limits.sent_mb)
    yield Measurement("  peak memory", stage.process.peak_mb, "MB", maximum=limits.peak_mb)


def _sum_file_sizes(directory: Path) -> int:
    return sum(path.stat().st_size for path in directory.rglob("*") if path.is_file())


if __name__ == "__main__":
    main(measure)

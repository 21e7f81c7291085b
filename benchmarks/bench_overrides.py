"""The cost of 100 override rules on 1000 node directories of 400 KB (embedded ConfigDB, SQLite), by the clock."""

import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import requests
import yaml

from benchmarks.measurement import Measurement, Summary, compare_rounds, main
from benchmarks.processes import CLI, Usage, measure_command, time_call
from benchmarks.servers import run_configdb, run_tenant_service
from benchmarks.trees import ENVIRONMENT_ID, LISTED_NODES_400_KB, write_environment
from configdb_sync.basics.common.masking import is_secret_path
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.inventory.keys import iter_leaves

RULE_COUNT = 100


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the times, request counts and peak memory, with 20 nodes in a quick run."""
    node_count, rounds = (1000, 21) if full else (20, 3)
    with tempfile.TemporaryDirectory() as directory:
        yield from _measure_rule_overhead(Path(directory), node_count, rounds)


def _measure_rule_overhead(directory: Path, node_count: int, rounds: int) -> Iterator[Measurement]:
    """Sync two identical environments, add override rules to one, and yield the time and memory that they cost."""
    baseline_dir, cloud_dir = directory / "baseline", directory / "rules"
    for path in (baseline_dir, cloud_dir):
        write_environment(path / "trees", node_count, ENVIRONMENT_ID, listed_nodes=LISTED_NODES_400_KB)
        _measure_sync(path)
    assignments = choose_assignments(cloud_dir / "trees/node-1/etc/hiera")
    usages = {"setting 60 rules": _measure_cli(cloud_dir, "override", "set", *assignments[:60], "--all")}
    _measure_cli(cloud_dir, "override", "set", *assignments[60:90], "--role", "compute")
    _measure_cli(cloud_dir, "override", "set", *assignments[90:], "--node", "1")
    usages["the sync that writes them"] = _measure_sync(cloud_dir)
    usages["the next sync"] = _measure_sync(cloud_dir)

    usage_pairs = [(_measure_sync(cloud_dir), _measure_sync(baseline_dir)) for _ in range(rounds)]
    ratio, detail = compare_rounds(
        [with_rules.seconds for with_rules, _ in usage_pairs], [without.seconds for _, without in usage_pairs]
    )
    name = f"idle sync of {node_count} nodes, {RULE_COUNT} rules / none"
    yield Measurement(name, ratio, maximum=1.3, detail=detail, summary=Summary.RULES)
    yield Measurement(
        "additional requests", _count_sync_requests(cloud_dir) - _count_sync_requests(baseline_dir), "", maximum=5
    )

    for name in ("bare", "http"):
        shutil.copytree(cloud_dir / "state", directory / name)
    baseline = measure_command(
        sys.executable, "-m", "benchmarks.bare_override", directory / "bare", str(ENVIRONMENT_ID)
    )
    usages["override set --all"] = override_set = _measure_cli(cloud_dir, "override", "set", "debug=true", "--all")
    detail = f"{override_set.seconds:.1f} s and {baseline.seconds:.1f} s"
    yield Measurement(
        "override set --all / reads and writes alone", override_set.seconds / baseline.seconds, maximum=4, detail=detail
    )
    seconds = _time_rule_over_http(directory / "http")
    yield Measurement(
        "PUT of a rule for all nodes / reads and writes alone",
        seconds / baseline.seconds,
        maximum=4,
        detail=f"{seconds:.1f} s and {baseline.seconds:.1f} s",
    )
    idle_sync, _ = usage_pairs[0]
    usages |= {"override list": _measure_cli(cloud_dir, "override", "list"), "an idle sync": idle_sync}
    for name, usage in usages.items():
        yield Measurement(f"peak memory of {name}", usage.peak_mb, "MB", maximum=200, detail=str(usage))


def _time_rule_over_http(state_dir: Path) -> float:
    """Return the seconds in which a tool sets the same rule as ``override set debug=true --all``."""
    with run_tenant_service(state_dir) as server:
        url = f"{server.url}/environments/{ENVIRONMENT_ID}/rules/tool"
        body = {"overrides": [{"key": "debug", "value": True, "all": True}]}
        return time_call(lambda: requests.put(url, json=body, headers=server.headers, timeout=600).raise_for_status())


def choose_assignments(hiera_dir: Path) -> list[str]:
    """Return ``KEY=VALUE`` for nested keys, taking them from as many different blocks as possible."""
    position_by_key: dict[tuple[str, ...], int] = {}
    for name in ("astute", "globals"):
        for top_key, block in yaml.load((hiera_dir / f"{name}.yaml").read_bytes(), yaml.CSafeLoader).items():
            leaves = iter_leaves(block, (top_key,))
            keys = [key for key, leaf in leaves if len(key) > 1 and isinstance(leaf, str) and not is_secret_path(key)]
            position_by_key |= {key: position for position, key in enumerate(keys)}
    return [
        f"{format_key(key)}=overridden" for key in sorted(position_by_key, key=position_by_key.__getitem__)[:RULE_COUNT]
    ]


def _measure_cli(cloud_dir: Path, *arguments: str) -> Usage:
    return measure_command(*CLI, *arguments, "--env", str(ENVIRONMENT_ID), "--state", cloud_dir / "state")


def _measure_sync(cloud_dir: Path) -> Usage:
    return _measure_cli(cloud_dir, "sync", "--from", str(cloud_dir / "trees"))


def _count_sync_requests(cloud_dir: Path) -> int:
    request_log, state_dir = cloud_dir / "requests", cloud_dir / "state"
    with run_configdb(state_dir) as server:
        measure_command(
            sys.executable, "-m", "benchmarks.recording", request_log, "sync", "--state", state_dir, *server.options
        )
    return len(request_log.read_text().splitlines())


if __name__ == "__main__":
    main(measure)

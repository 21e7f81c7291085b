"""Parsing Hiera files, relative to ``yaml.CSafeLoader``.

Times are CPU times. CSafeLoader would take over a minute, so it parses a sample and its time is scaled by bytes.
Our reader parses each distinct block once, and CSafeLoader every file, so the ratio shows how much the files share.
"""

import re
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

import yaml

from benchmarks.measurement import Measurement, Summary, main
from benchmarks.processes import measure_command, time_call
from benchmarks.trees import ENVIRONMENT_ID, write_environment
from configdb_sync.basics.hiera.documents import HieraReader
from tests.support import fixtures

VARIANT_COUNT = 200


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the parsing time of generated and real files, and the peak memory."""
    node_count = 200 if full else 40
    with tempfile.TemporaryDirectory() as directory:
        nodes_dir, double_nodes_dir = Path(directory, "trees"), Path(directory, "double")
        write_environment(nodes_dir, node_count, ENVIRONMENT_ID)
        paths = _list_yaml_files(nodes_dir)
        contents = (path.read_bytes() for path in paths)
        yield _compare_with_loader(
            f"all files of {node_count} nodes",
            contents,
            sample_step=len(paths) // 72,
            maximum=6,
            summary=Summary.PARSING,
        )
        astute_paths = [path for path in paths if path.name == "astute.yaml"]
        contents = (_read_with_changed_leaf(path, index, node_count) for index, path in enumerate(astute_paths))
        yield _compare_with_loader(
            "astute.yaml with one changed leaf per node", contents, sample_step=node_count // 6, maximum=15
        )

        peak_mb = _measure_peak_memory(nodes_dir)
        yield Measurement(f"peak memory, {node_count} nodes", peak_mb, "MB", maximum=100)
        if full:
            write_environment(double_nodes_dir, 2 * node_count, ENVIRONMENT_ID)
            double_peak_mb = _measure_peak_memory(double_nodes_dir)
            yield Measurement(f"peak memory, {2 * node_count} nodes", double_peak_mb, "MB", maximum=100)
            yield Measurement("growth of memory with twice the nodes", double_peak_mb / peak_mb, maximum=1.5)
    if data_directory := fixtures.find_data_directory():
        content = (data_directory / "clusters/env-37/node-121/etc/hiera/globals.yaml").read_bytes()
        yield _compare_with_loader(
            "variants of a real globals.yaml", _generate_variants(content), sample_step=VARIANT_COUNT // 6, maximum=60
        )


def _list_yaml_files(nodes_dir: Path) -> list[Path]:
    return [path for path in sorted(nodes_dir.rglob("*.yaml")) if not path.is_symlink()]


def _read_with_changed_leaf(path: Path, index: int, node_count: int) -> bytes:
    """Return ``astute.yaml`` with a different value in one node's entry of ``network_metadata``."""
    text = path.read_text(encoding="utf-8")
    node_offset = text.index(f"\n    node-{1 + index * 7 % node_count}:", text.index("\nnetwork_metadata:"))
    changed_text = re.sub(r"hypervisor_id: .*", f"hypervisor_id: changed{index}", text[node_offset:], count=1)
    return (text[:node_offset] + changed_text).encode()


def _generate_variants(content: bytes) -> Iterator[bytes]:
    """Yield copies of a file, each with a different leaf changed."""
    leaves = list(re.finditer(rb"(?m)^ +[a-z_]+: ([a-z0-9]+)$", content))
    for index in range(VARIANT_COUNT):
        leaf = leaves[index % len(leaves)]
        yield content[: leaf.start(1)] + b"changed%d" % index + content[leaf.end(1) :]


def _compare_with_loader(
    name: str, contents: Iterable[bytes], sample_step: int, maximum: float, summary: Summary | None = None
) -> Measurement:
    """Return our time for all files as a percentage of CSafeLoader's, which parses every ``sample_step``-th file."""
    reader = HieraReader()
    seconds = sample_seconds = 0.0
    total_bytes = sample_bytes = 0
    for index, content in enumerate(contents):
        seconds += time_call(lambda: reader.read(content).digest, time.process_time)  # noqa: B023  # called at once
        total_bytes += len(content)
        if index % sample_step == 0:
            sample_seconds += time_call(lambda: yaml.load(content, yaml.CSafeLoader), time.process_time)  # noqa: B023
            sample_bytes += len(content)
    loader_seconds = sample_seconds * total_bytes / sample_bytes
    detail = f"{seconds:.2f} s and {loader_seconds:.2f} s for {total_bytes / 1e6:.0f} MB"
    return Measurement(name, 100 * seconds / loader_seconds, "%", maximum, detail=detail, summary=summary)


def _measure_peak_memory(nodes_dir: Path) -> float:
    return measure_command(sys.executable, "-m", "benchmarks.bench_parsing", "parse", nodes_dir).peak_mb


def _parse_all_files(nodes_dir: Path) -> None:
    reader = HieraReader()
    for path in _list_yaml_files(nodes_dir):
        document = reader.read(path.read_bytes())
        assert document.to_json_bytes()
        assert document.digest


if __name__ == "__main__":
    if sys.argv[1:2] == ["parse"]:
        _parse_all_files(Path(sys.argv[2]))
    else:
        main(measure)

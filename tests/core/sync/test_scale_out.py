"""A block that all nodes share is parsed, hashed, serialized and stored once, however many nodes have it.

The work is counted in the functions that every parser and serializer ends up in, so a new caller is counted too.
"""

import json
import marshal
import shutil
import sqlite3
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from benchmarks.trees import ENVIRONMENT_ID, format_fqdn, write_environment
from configdb_sync.basics.common import jsonvalues
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera import block_parser, entry_text, file_text, writer
from configdb_sync.configdb.server import block_store
from configdb_sync.core.sync import diff
from configdb_sync.infrastructure.store import records
from configdb_sync.operations.backup.archive import CONFIGDB_DATABASE_NAME
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine, create_command_line

pytestmark = pytest.mark.slow

LISTED_NODES = 40
LISTED_FQDN = format_fqdn(LISTED_NODES - 1)
"""No such node has a directory, so this name occurs only in the lists of all nodes."""

FINDINGS_EXIT_CODE = 10
OPTIONS = ("--env", ENVIRONMENT_ID)
COUNTED_FUNCTIONS: dict[str, tuple[Any, str, str]] = {
    "parse YAML": (block_parser, "parse_yaml", "arguments"),
    "locate keys": (file_text, "iter_events", "arguments"),
    "locate nested keys": (entry_text, "iter_events", "arguments"),
    "check for YAML": (writer, "check_storable", "arguments"),
    "serialize YAML": (writer, "dump_block", "result"),
    "parse JSON": (jsonvalues._STRICT_DECODER, "raw_decode", "result"),
    "unpack a record": (jsonvalues, "decompress", "result"),
    "serialize or hash JSON": (json.JSONEncoder, "encode", "result"),
    "compare": (marshal, "dumps", "result"),
    "compress": (block_store, "compress_text", "arguments"),
    "find secrets": (Masker, "_scan_block", "arguments"),
    "describe changes": (diff, "_diff_blocks", "arguments"),
}
"""The owner and the name of each function, and where the block shows in a call."""

SHARED_KEY = "network_metadata.vips.public.namespace"
RULES = {
    "beside": ("corosync.note", "--all"),
    "inside": (SHARED_KEY, "--all"),
    "alternating": (SHARED_KEY, "--role", "compute"),
}
"""The key and the scope of a rule that leaves the shared blocks alone, or changes one on all or on some nodes."""


def count_calls(patch: pytest.MonkeyPatch) -> Counter[str]:
    """Return a counter of the calls that handle a list of all nodes, by the kind of work."""
    calls: Counter[str] = Counter()

    def wrap(work: str, function: Callable[..., Any], side: str) -> Callable[..., Any]:
        def call_and_count(*arguments: Any, **keywords: Any) -> Any:
            result = function(*arguments, **keywords)
            calls[work] += LISTED_FQDN in str(result if side == "result" else arguments)
            return result

        return call_and_count

    for work, (owner, name, side) in COUNTED_FUNCTIONS.items():
        patch.setattr(owner, name, wrap(work, getattr(owner, name), side))
    return calls


def iter_runs(cli: CommandLine, nodes_dir: Path, node_count: int, rule: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Take a cloud through its life. Prepare each run, and yield its description and its command."""
    listed_counts = iter(range(LISTED_NODES, LISTED_NODES + 10))

    def add_node_to_lists() -> None:
        shutil.rmtree(nodes_dir, ignore_errors=True)
        write_environment(nodes_dir, node_count, ENVIRONMENT_ID, listed_nodes=next(listed_counts))

    add_node_to_lists()
    assert cli("sync", "--from", nodes_dir, "--node", 1, *OPTIONS).code == 0
    key, *scope = rule
    assert cli("override", "set", "corosync.port=x", "--all", *OPTIONS).code == 0
    assert cli("override", "set", f"{key}=x", *scope, *SKIP_TYPO_CHECKS, *OPTIONS).code == 0
    yield "first", "sync --stage main"
    for command in ("sync --stage pre", "sync --stage main", "sync --stage post", "sync"):
        add_node_to_lists()
        yield "added node", command
        yield "idle", command
    yield "with recorded edits", "sync --stage pre"
    add_node_to_lists()
    yield "added node", "watch"
    assert cli("override", "set", "corosync.group=x", "--all", *SKIP_TYPO_CHECKS, *OPTIONS).code == 0
    yield "added node", "watch --apply"
    yield "added node, with recorded edits", "sync"
    yield "idle", "watch"
    assert all("port: 'x'" in path.read_text() for path in nodes_dir.glob("node-*/etc/astute.yaml"))
    assert cli("override", "unset", key, *scope, *OPTIONS).code == 0
    yield "removed rules", "sync"


def count_work(directory: Path, node_count: int, rule: Sequence[str]) -> Counter[tuple[str, str, str]]:
    """Return how often each run has done each kind of work on the lists of all nodes."""
    counts: Counter[tuple[str, str, str]] = Counter()
    with pytest.MonkeyPatch.context() as patch:
        cli, calls = create_command_line(directory / "state", patch), count_calls(patch)
        for description, command in iter_runs(cli, directory / "trees", node_count, rule):
            calls.clear()
            records._unpack_value.cache_clear()  # Each real run is a new process.
            # With threads, the order of the nodes would vary, and so would the first few misses.
            result = cli(*command.split(), "--parallel", 1, "--from", directory / "trees", *OPTIONS)
            assert result.code in {0, FINDINGS_EXIT_CODE}, result.out + result.err
            counts.update({(command, description, work): count for work, count in calls.items()})
    return +counts


@pytest.mark.sample("beside", "alternating")
@pytest.mark.parametrize("rule", RULES)
def test_work_on_shared_blocks_does_not_grow_with_the_nodes(tmp_path: Path, rule: str) -> None:
    # The nodes 5 and 8 are computes.
    small_cloud = count_work(tmp_path / "small", 5, RULES[rule])
    large_cloud = count_work(tmp_path / "large", 8, RULES[rule])
    assert {"parse YAML", "parse JSON", "serialize or hash JSON"} <= {work for _, _, work in small_cloud}
    growth = dict(large_cloud - small_cloud)
    if SHARED_KEY in RULES[rule]:
        # The file, the record and ConfigDB each have their own copy of a changed block, which each node compares.
        growth = {labels: count for labels, count in growth.items() if "compare" not in labels}
    assert growth == {}


def count_blocks(cli: CommandLine) -> int:
    with closing(sqlite3.connect(cli.state / CONFIGDB_DATABASE_NAME)) as connection:
        return int(connection.execute("SELECT count(*) FROM blocks").fetchone()[0])


def test_added_node_stores_each_changed_block_once(cli: CommandLine, tmp_path: Path) -> None:
    write_environment(tmp_path / "trees", 6, ENVIRONMENT_ID, listed_nodes=20)
    assert cli("sync", "--from", tmp_path / "trees", *OPTIONS).code == 0
    assert cli("override", "set", "corosync.port=x", "--all", "--sync", *OPTIONS).code == 0
    old_block_count = count_blocks(cli)
    shutil.rmtree(tmp_path / "trees")
    write_environment(tmp_path / "trees", 6, ENVIRONMENT_ID, listed_nodes=21)
    assert cli("sync", "--from", tmp_path / "trees", "--stage", "main", *OPTIONS).code == 0
    assert count_blocks(cli) == old_block_count + len(["network_metadata", "nodes"])

"""U13: when Fuel adds a node, the list of all nodes is handled and stored once, however many nodes have it."""

from __future__ import annotations

import shutil
import sqlite3
from collections import Counter
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from benchmarks.trees import ENVIRONMENT_ID, write_environment
from configdb_sync.basics.common import jsonvalues
from configdb_sync.basics.common.masking import Masker
from configdb_sync.configdb.server import contents
from configdb_sync.core.sync import diff
from configdb_sync.operations.backup.archive import CONFIGDB_DATABASE_NAME
from tests.support.command_line import CommandLine

NODE_COUNT = 6
OPTIONS = ("--env", ENVIRONMENT_ID)
STEPS = [(jsonvalues, "check_depth"), (jsonvalues, "hash_value"), (contents, "hash_value")]
STEPS += [(Masker, "_scan_block"), (diff, "_diff_blocks")]  # type: ignore[list-item]


def mentions_network_metadata(arguments: tuple[Any, ...]) -> bool:
    """Return whether one of the arguments is the block ``network_metadata``, or a list of only that block."""
    blocks = (argument[0] if isinstance(argument, list) and len(argument) == 1 else argument for argument in arguments)
    return any(isinstance(block, dict) and block.keys() == {"nodes", "vips"} for block in blocks)


def count_blocks(cli: CommandLine) -> int:
    with closing(sqlite3.connect(cli.state / CONFIGDB_DATABASE_NAME)) as connection:
        return int(connection.execute("SELECT count(*) FROM blocks").fetchone()[0])


@pytest.mark.slow
def test_added_node_costs_one_pass_over_each_changed_block(
    cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    nodes_dir = tmp_path / "trees"
    write_environment(nodes_dir, NODE_COUNT, ENVIRONMENT_ID, listed_nodes=20)
    assert cli("sync", "--from", nodes_dir, *OPTIONS).code == 0
    assert cli("override", "set", "corosync.port=x", "--all", "--sync", *OPTIONS).code == 0
    shutil.rmtree(nodes_dir)
    write_environment(nodes_dir, NODE_COUNT, ENVIRONMENT_ID, listed_nodes=21)
    old_block_count = count_blocks(cli)
    calls: Counter[tuple[object, str]] = Counter()

    def count_calls(owner: object, name: str, function: Callable[..., Any]) -> Callable[..., Any]:
        def wrapper(*arguments: Any) -> Any:
            calls[owner, name] += mentions_network_metadata(arguments)
            return function(*arguments)

        return wrapper

    for owner, name in STEPS:
        monkeypatch.setattr(owner, name, count_calls(owner, name, getattr(owner, name)))
    assert cli("sync", "--from", nodes_dir, "--stage", "main", *OPTIONS).code == 0

    # At most once for the old block and once for the new one.
    assert all(1 <= calls[step] <= 2 for step in STEPS), calls
    assert count_blocks(cli) == old_block_count + len(["network_metadata", "nodes"])
    assert all('port: "x"' in path.read_text() for path in nodes_dir.glob("node-*/etc/astute.yaml"))

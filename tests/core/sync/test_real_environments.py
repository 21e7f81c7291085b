"""Syncing each real environment in the data directory, which may be a user's own."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.keys import format_key
from tests.core.sync.helpers import get_effective, get_values, remove_override, set_override
from tests.support import fixtures
from tests.support.command_line import CommandLine, snapshot, snapshot_contents

ENVIRONMENTS: Sequence[int | None] = fixtures.list_environment_ids() or (None,)
LARGE_RECORDINGS = {13, 37}

pytestmark = pytest.mark.needs("real-data")


def read_documents(root: Path) -> dict[tuple[str, str], dict[str, Any]]:
    """Parse every file under each node's etc/hiera. The keys are (node ID, path)."""
    reader = HieraReader()
    values_by_file = {}
    for node_dir in sorted(root.iterdir()):
        hiera = node_dir / "etc/hiera"
        for path in sorted(hiera.rglob("*.yaml")):
            key = (node_dir.name.removeprefix("node-"), str(path.relative_to(hiera)))
            values_by_file[key] = dict(reader.read(path.read_bytes()).values)
    return values_by_file


def get_data_sources_by_file(report: Any) -> dict[tuple[str, str], str]:
    """Return the data source of each (node ID, path) in the report of a first sync."""
    return {
        (node["node"], document["file"]): document["data_source"]
        for node in report["nodes"]
        for document in node["documents"]
    }


def snapshot_permissions(root: Path) -> dict[str, tuple[object, ...]]:
    """Return the mode, owner and group of everything in a directory tree."""
    return {path: (mode, owner, group) for path, (mode, owner, group, _) in snapshot_contents(root).items()}


@pytest.mark.parametrize("environment_id", ENVIRONMENTS)
def test_first_sync_uploads_everything_and_the_second_is_idle(
    environment_id: int, cli: CommandLine, tmp_path: Path
) -> None:
    root = fixtures.copy_any_environment(environment_id, tmp_path / "nodes")
    before = snapshot(root)
    source = ("--env", environment_id, "--from", root)
    first_plan = cli("plan", *source, "--format", "json")
    assert first_plan.code == 0
    assert cli.pop_writes() == []

    first_sync = cli("sync", *source, "--digest", first_plan.json["digest"], "--format", "json")
    assert (first_sync.code, first_sync.err) == (0, "")
    assert cli.pop_writes()
    data_sources, files = get_data_sources_by_file(first_sync.json), read_documents(root)
    assert set(data_sources) == set(files)
    for (node, path), values in files.items():
        assert is_json_equal(get_values(cli, data_sources[node, path], node, env=environment_id), values)
        assert is_json_equal(get_effective(cli, data_sources[node, path], node, env=environment_id), values)

    idle_sync = cli("sync", *source)
    assert idle_sync.code == 0
    assert "0 documents uploaded, 0 files written" in idle_sync.out
    assert len((idle_sync.out + idle_sync.err).splitlines()) <= 3
    assert cli("plan", *source, "--exit-code").code == 0
    assert cli.pop_writes() == []
    assert snapshot(root) == before


@pytest.mark.parametrize(
    "environment_id",
    [pytest.param(number, marks=pytest.mark.long if number in LARGE_RECORDINGS else ()) for number in ENVIRONMENTS],
)
def test_override_changes_only_its_key_and_is_reversible(environment_id: int, cli: CommandLine, tmp_path: Path) -> None:
    """No values are uploaded again. Nothing outside the overridden key changes."""
    root = fixtures.copy_any_environment(environment_id, tmp_path / "nodes")
    first_sync = cli("sync", "--env", environment_id, "--from", root, "--format", "json")
    data_sources = get_data_sources_by_file(first_sync.json)
    original_tree, permissions, files = snapshot_contents(root), snapshot_permissions(root), read_documents(root)
    tested_paths = set()
    for (node, path), values in files.items():
        key = next((key for key in values if key not in {"uid", "deployment_id", "fqdn", "configuration"}), None)
        if path in tested_paths or key is None:
            continue
        tested_paths.add(path)
        set_override(cli, data_sources[node, path], node, format_key([key]), [{"over": [1, "x"]}], env=environment_id)
        override_sync = cli("sync", "--env", environment_id, "--from", root, "--format", "json")
        assert override_sync.code == 0
        assert (override_sync.json["uploads"], override_sync.json["writes"]) == (0, 1)
        new_files = read_documents(root)
        assert {file for file in files if not is_json_equal(new_files[file], files[file])} == {(node, path)}
        assert is_json_equal(new_files[node, path], {**values, key: [{"over": [1, "x"]}]})
        assert list(new_files[node, path]) == list(values)
        assert snapshot_permissions(root) == permissions
        idle_report = cli("sync", "--env", environment_id, "--from", root, "--format", "json").json
        assert (idle_report["uploads"], idle_report["writes"]) == (0, 0)
        assert is_json_equal(get_values(cli, data_sources[node, path], node, env=environment_id), values)
        remove_override(cli, data_sources[node, path], node, format_key([key]), env=environment_id)
        assert cli("sync", "--env", environment_id, "--from", root).code == 0
        assert snapshot_contents(root) == original_tree

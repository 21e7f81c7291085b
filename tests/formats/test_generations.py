"""The frozen states still work, and no format changes without a new version."""

import base64
import json
import re
import shutil
from contextlib import closing
from pathlib import Path

import pytest

from configdb_sync.basics.common.package import __version__
from configdb_sync.infrastructure.store import schema
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.encryption import EncryptedBytes
from configdb_sync.operations.findings.store import FindingStore
from tests.formats.frozen import attach_nodes, hash_files, list_generations, thaw
from tests.formats.scenario import DAY_SECONDS, SECRET, Master
from tests.formats.shapes import ALL_FORMATS, describe_formats, find_unversioned_changes, read_frozen_formats
from tests.support.clocks import ManualClock

GENERATIONS = list_generations()
RULES = (
    "debug --node 2",
    "public_ssl.horizon --all",
    "libvirt_type --role compute",
    "mysql.root_password in_a_new_file --node 1",
)


def open_state(run: Master, generation: Path) -> None:
    thaw(generation / "state", run.cli.state)


def open_encrypted_state(run: Master, generation: Path) -> None:
    thaw(generation / "encrypted", run.cli.state)
    key_file = (run.cli.state / "test.key").rename(run.cli.state.with_name("test.key"))
    run.patch.setenv("CONFIGDB_SYNC_KEY_FILE", str(key_file))


def restore_backup(run: Master, generation: Path) -> None:
    backup = run.cli.state.with_name("backup.tgz")
    backup.touch(0o600)
    backup.write_bytes(base64.decodebytes((generation / "backup.tgz.base64").read_bytes()))
    run("admin restore", backup)


OPENERS = {"state": open_state, "encrypted": open_encrypted_state, "backup": restore_backup}


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Master:
    master = Master.create(tmp_path / "state", monkeypatch)
    master.clock.advance(3 * DAY_SECONDS)
    return master


@pytest.fixture(params=[*GENERATIONS, None], ids=lambda path: path.name if path else "current")
def generation(request: pytest.FixtureRequest) -> Path:
    return Path(request.param or request.getfixturevalue("current_generation"))


def sync_without_changes(run: Master, nodes: Path) -> None:
    files = hash_files(nodes)
    report = run("sync --env 1 --parallel 1 --format json --from", nodes).json
    assert (report["uploads"], report["writes"]) == (0, 0)
    assert hash_files(nodes) == files


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["encrypted", "backup"])
@pytest.mark.sample("0.1.0-*", "0.1.1-backup", "0.1.2-*", "0.1.3-backup", "current-encrypted")
def test_sync_changes_nothing(run: Master, generation: Path, tmp_path: Path, kind: str) -> None:
    OPENERS[kind](run, generation)
    sync_without_changes(run, attach_nodes(generation, run.cli.state, tmp_path / "nodes"))


@pytest.mark.slow
@pytest.mark.parametrize(
    "kind", ["state", *(pytest.param(kind, marks=pytest.mark.long) for kind in ("encrypted", "backup"))]
)
def test_sync_changes_nothing_and_removing_the_overrides_restores_the_files(
    run: Master, generation: Path, tmp_path: Path, kind: str
) -> None:
    OPENERS[kind](run, generation)
    nodes = attach_nodes(generation, run.cli.state, tmp_path / "nodes")
    sync_without_changes(run, nodes)
    for keys_and_scope in RULES:
        run(f"override unset {keys_and_scope}")
    run("config rm-override --node 1 -r plugins/backup --key backup")
    run("sync --parallel 1")
    assert hash_files(nodes) == json.loads((generation / "originals.json").read_text())


@pytest.mark.slow
def test_history_tenants_and_files_are_readable(run: Master, generation: Path, tmp_path: Path) -> None:
    open_state(run, generation)
    attach_nodes(generation, run.cli.state, tmp_path / "nodes")
    overrides = run("override list --format json").out
    assert all(text in overrides for text in ("ticket 4711", "2099-", "expired", "plugins/backup"))
    assert SECRET not in overrides
    history = run("history list --format json").out
    assert "undo" in history
    assert "node-1" in run("history show --format json", re.findall(r"req-[0-9a-f-]{36}", history)[-1]).out
    assert "olga" in run("history list --level nodes=1 -r plugins/backup").out
    with closing(open_store(f"sqlite:///{run.cli.state}/configdb-sync.sqlite")) as database:
        resolved = FindingStore(database, run.clock).list_resolved_since(ManualClock().now())
        assert "libvirt_type" in str([finding.changes for finding in resolved])
    assert "1 in sync" in run("tenant show acme").out
    assert "deleted" in run("tenant list --recoverable").out
    assert "move" in run("tenant audit").out
    assert "override/common" in run("tenant repair").out
    assert "acme" in run.cli("tenant", "usage", generation / "usage.log", with_state=False).out
    run.patch.setenv("OVERRIDE_NODE_1_MYSQL_ROOT_PASSWORD", SECRET)
    run("override apply --dry-run", generation / "overrides.yaml")


@pytest.mark.slow
def test_dump_loads_into_a_new_master(run: Master, generation: Path, tmp_path: Path) -> None:
    run("admin load", thaw(generation / "dump", tmp_path / "dump"))
    nodes = Path(shutil.copytree(generation / "nodes", tmp_path / "nodes"))
    sync_without_changes(run, nodes)
    assert "ticket 4711" in run("override list --format json").out


@pytest.mark.slow
def test_dump_loads_over_data_sources_that_have_moved_since(run: Master, tmp_path: Path) -> None:
    open_state(run, GENERATIONS[-1])
    nodes = attach_nodes(GENERATIONS[-1], run.cli.state, tmp_path / "nodes")
    run("admin load --replace", thaw(GENERATIONS[-1] / "dump", tmp_path / "dump"))
    sync_without_changes(run, nodes)


@pytest.mark.slow
def test_no_released_format_changes_without_a_new_version(current_generation: Path, tmp_path: Path) -> None:
    assert GENERATIONS[-1].name == __version__, "run script/freeze-state for the new release"
    current, frozen = describe_formats(current_generation, tmp_path), read_frozen_formats(GENERATIONS[-1])
    assert find_unversioned_changes(frozen, current) == []

    # The scenario backs up and encrypts its state, which proves nothing about an empty table.
    statements = (current_generation / "state/configdb-sync.sql").read_text()
    empty_tables = {
        name
        for name, table in schema.metadata.tables.items()
        if any(isinstance(column.type, EncryptedBytes) for column in table.c)
        and not re.search(rf'INSERT INTO "?{name}\b', statements)
    }
    assert not empty_tables


def test_documentation_has_the_version_of_every_format() -> None:
    page = (Path(__file__).resolve().parents[2] / "docs/design/storage.md").read_text()
    rows = re.findall(r"^\| .* \| `([A-Z_]+)` \| (\d+) \|", page, re.MULTILINE)
    assert {name: int(version) for name, version in rows} == {
        name: value.version for name, value in ALL_FORMATS.items()
    }

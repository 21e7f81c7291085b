"""Data that a newer version wrote is refused, and is neither overwritten nor treated as empty."""

import json
import sqlite3
import tarfile
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from io import BytesIO
from pathlib import Path

import pytest

from configdb_sync.api import Workspace
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.core.overrides.store.storage import OverrideStorage
from tests.formats.frozen import attach_nodes, dump_database, hash_files, list_generations, thaw
from tests.formats.scenario import Master
from tests.formats.shapes import ALL_FORMATS

NEWER = 9
NODE: LevelPath = (("nodes", "1"),)
SYNC = "sync --node 1"
CHANGE_RULES = ("override set debug=true --node 1", "override apply --force empty.yaml")
LOAD = "admin load --replace dump"


def write_file(name: str, content: bytes, _state: Path) -> None:
    Path(name).touch(0o600)
    Path(name).write_bytes(content)


def execute(database: str, statement: str, state: Path) -> None:
    with closing(sqlite3.connect(state / f"{database}.sqlite")) as connection, connection:
        connection.execute(statement)


def put_records(name: str, levels: LevelPath, kind: str, state: Path) -> None:
    with Workspace(state) as workspace, workspace.session.open_client() as client:
        definition_id = OverrideStorage.open(client, 1).definitions["bookkeeping"]
        document = {ALL_FORMATS[name].key: NEWER, "unknown": "field"}
        getattr(client, f"put_{kind}")(1, levels, definition_id, document)


def write_backup(state: Path) -> None:
    manifest, member = json.dumps({"format": NEWER}).encode(), tarfile.TarInfo("manifest.json")
    member.size = len(manifest)
    write_file("backup", b"", state)
    with tarfile.open("backup", "w:gz") as archive:
        archive.addfile(member, BytesIO(manifest))


@dataclass(frozen=True)
class Case:
    """How to give a format a newer version in the working directory, and the commands that must then refuse it."""

    prepare: Callable[[Path], None]
    commands: tuple[str, ...]


CASES = {
    "STATE_DATABASE": Case(
        partial(execute, "configdb-sync", "UPDATE configdb_sync_schema SET version_num = 'v0999'"),
        (SYNC, "tenant list"),
    ),
    "CONFIGDB_DATABASE": Case(
        partial(execute, "configdb", "UPDATE configdb_schema SET version_num = 'v0999'"), (LOAD,)
    ),
    "ENVIRONMENT_BOOKKEEPING": Case(
        partial(put_records, "ENVIRONMENT_BOOKKEEPING", (), "values"), (SYNC, *CHANGE_RULES, "node list", LOAD)
    ),
    "NODE_BOOKKEEPING": Case(
        partial(put_records, "NODE_BOOKKEEPING", NODE, "values"), (SYNC, CHANGE_RULES[0], "lookup debug --node 1", LOAD)
    ),
    "RULES": Case(partial(put_records, "RULES", (), "overrides"), (SYNC, *CHANGE_RULES, LOAD)),
    "LEDGER": Case(partial(put_records, "LEDGER", NODE, "overrides"), (SYNC, CHANGE_RULES[0], LOAD)),
    "STATE_DIRECTORY": Case(partial(write_file, "state/format", b"%d\n" % NEWER), (SYNC,)),
    "USAGE_LOG": Case(partial(write_file, "usage.log", b'{"version": %d}\n' % NEWER), ("tenant usage usage.log",)),
    "KEY_FILE": Case(
        partial(write_file, "key", b"format %d\n" % NEWER),
        (f"{SYNC} --key-file key", "admin encryption add-key --key-file key"),
    ),
    "CIPHERTEXT": Case(
        partial(execute, "configdb-sync", f"UPDATE fingerprints SET body = X'c54353{str(NEWER).encode().hex()}00'"),
        (SYNC,),
    ),
    "BACKUP": Case(write_backup, ("admin restore --replace backup",)),
    "DUMP": Case(partial(write_file, "dump/environment.json", b'{"format": %d}' % NEWER), (LOAD,)),
    "OVERRIDES_FILE": Case(partial(write_file, "empty.yaml", b"version: %d\n" % NEWER), (CHANGE_RULES[1],)),
}
TESTED_ELSEWHERE = {"SERVICE_FINGERPRINTS": "tests/cli/test_services.py"}


def test_dump_with_newer_bookkeeping_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    dump = thaw(list_generations()[-1] / "dump", tmp_path / "dump")
    (path,) = dump.glob("root-bookkeeping.*")
    path.write_text(json.dumps(json.loads(path.read_text()) | {"overrides": {"version": NEWER}}))
    run = Master.create(tmp_path / "state", monkeypatch)
    assert "newer version" in run("admin load", dump, code=ExitCode.USAGE).err
    assert run.cli.pop_writes() == []


def read_stored_data(state: Path) -> object:
    """Return all of ConfigDB, the sync records, and the files in the working directory."""
    state_lines = dump_database(state / "configdb-sync.sqlite").splitlines()
    return (
        dump_database(state / "configdb.sqlite"),
        [line for line in state_lines if line.startswith('INSERT INTO "records"')],
        {name: digest for name, digest in hash_files(state.parent).items() if not name.startswith("state/")},
    )


@pytest.mark.parametrize("name", sorted(ALL_FORMATS.keys() - TESTED_ELSEWHERE))
def test_newer_format_is_refused_and_left_alone(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    generation, run = list_generations()[-1], Master.create(tmp_path / "state", monkeypatch)
    state = thaw(generation / "state", run.cli.state)
    attach_nodes(generation, state, tmp_path / "nodes")
    thaw(generation / "dump", tmp_path / "dump")
    write_file("empty.yaml", b"{version: 1, name: empty, overrides: []}", state)
    CASES[name].prepare(state)
    stored_data = read_stored_data(state)
    for command in CASES[name].commands:
        result = run.cli(*command.split(), with_state=name != "USAGE_LOG")
        assert result.code == ExitCode.USAGE, f"{command}: {result}"
        assert "newer version" in " ".join((result.out + result.err).split()), command
        assert read_stored_data(state) == stored_data, command

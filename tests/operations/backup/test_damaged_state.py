"""Each recovery command on each kind of damage. It has its usual result, or fails and names the fix."""

import re
import shutil
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest
import requests

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import compress_json
from configdb_sync.infrastructure.store.sqlite_files import JOURNAL_SUFFIXES
from configdb_sync.operations.backup import archive
from configdb_sync.operations.backup.archive import CONFIGDB_DATABASE_NAME, STATE_DATABASE_NAME, BackupManifest
from tests.operations.backup import damages
from tests.operations.backup.damages import DAMAGES, DATABASES, KEY_FILE
from tests.operations.backup.installation import Installation
from tests.peers import postgresql
from tests.support.command_line import Result, snapshot_contents
from tests.support.service import run_configdb_server
from tests.support.trees import add_large_block

Install = Callable[..., Installation]

RESTORE = "admin restore ROOT/good.tgz --replace"
COMMANDS = (
    "admin dump ROOT/dump --env 5",
    "admin load ROOT/good-dump --env 6",
    "admin encryption list-keys",
    "admin encryption convert --key-file ROOT/keys",
    "history undo last --env 5",
    "sync --env 5 --from ROOT/nodes --accept-node",
    "sync --env 5 --from ROOT/nodes --accept-configdb",
    "node forget --env 5 --from ROOT/nodes --delete",
    "node replace 2 1 --env 5",
    "tenant recover acme",
)
"""Backup, restore and ``doctor`` have stricter tests."""
QUICK_CELLS = re.compile(
    r"configdb-sync.sqlite table missing: (admin enc|tenant|history|node forget)"
    r"|configdb.sqlite bits flipped: (admin dump|admin load|node replace|sync .*-node)"
)
QUICK_DAMAGES = re.compile(
    r"configdb-sync.sqlite (truncated|missing|write|bits flipped|newer)"
    r"|configdb.sqlite (empty|table|schema|bits flipped|stale)|configdb.token header|keys wrong"
)
"""The other damages and cells run with ``--long``."""

_VARYING_TEXT = re.compile(r"req-[0-9a-f-]+|[\d.]+ s\b|\d{4}-\d\d-\d\d[ T][\d:.]+")
_usual_results: dict[tuple[str, bool], object] = {}


def apply_damage(install: Install, name: str) -> Installation:
    damage = DAMAGES[name]
    installation = install(is_encrypted=damage.is_encrypted)
    damage.apply(installation.state / damage.file)
    return installation


def assert_names_the_fix(result: Result, name: str) -> None:
    text = f"{result.out} {result.err}"
    assert result.code in {ExitCode.USAGE, ExitCode.PARTIAL}, text
    assert not re.search(r"try again|unavailable|internal|check the database URL", text), text
    assert re.search(r"restore|upgrade|create-key", text), text
    # Only `doctor` and a backup name the file for these.
    if not re.search(r"newer|(-sync.sqlite|encrypted) bits flipped", name):
        assert Path(DAMAGES[name].file).name in text


def describe_result(installation: Installation, result: Result) -> object:
    files = [snapshot_contents(installation.root / name) for name in ("nodes", "dump")]
    return _VARYING_TEXT.sub("", result.out), files


def iter_cells() -> Iterator[object]:
    for name in DAMAGES:
        for command in COMMANDS:
            marks = () if QUICK_CELLS.match(f"{name}: {command}") else pytest.mark.long
            yield pytest.param(name, command, marks=marks)


@pytest.mark.parametrize(("name", "command"), list(iter_cells()))
def test_command_has_its_usual_result_or_names_the_fix(install: Install, name: str, command: str) -> None:
    key = command, DAMAGES[name].is_encrypted
    if key not in _usual_results:
        installation = install(is_encrypted=DAMAGES[name].is_encrypted)
        _usual_results[key] = describe_result(installation, Result(0, installation.run_ok(command), ""))
    installation = apply_damage(install, name)
    nodes, file_names = snapshot_contents(installation.root / "nodes"), {*installation.state.glob("*.sqlite")}

    result = installation.run(command)

    if (name, command) == ("keys wrong", "admin encryption list-keys"):
        assert "not in the key file" in result.out
    elif name == "configdb-sync.sqlite bits flipped" and command.startswith("node forget"):
        # Only the records say which keys are overridden in the node's files, so without them the originals stay.
        assert result.code == ExitCode.OK
        assert "original values kept in case the node returns: debug," in result.out
        assert snapshot_contents(installation.root / "nodes") == nodes
    elif result.code == ExitCode.OK:
        assert describe_result(installation, result) == _usual_results[key]
    else:
        assert not DAMAGES[name].is_harmless, result.err
        assert_names_the_fix(result, name)
        assert snapshot_contents(installation.root / "nodes") == nodes
        assert snapshot_contents(installation.root / "dump") == {}
    assert {*installation.state.glob("*.sqlite")} == file_names


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=() if QUICK_DAMAGES.match(name) else pytest.mark.long) for name in DAMAGES]
)
def test_doctor_and_backup_detect_damage_and_restore_repairs_it(install: Install, name: str) -> None:
    damage, installation = DAMAGES[name], apply_damage(install, name)
    results = [installation.run("doctor"), installation.run("admin backup ROOT/new.tgz")]
    if damage.is_harmless:
        assert [result.code for result in results] == [ExitCode.OK] * 2
        installation.run_ok("admin restore ROOT/new.tgz --replace")
        return
    for result in results:
        assert_names_the_fix(result, name)
        assert name.endswith("newer") or Path(damage.file).name in result.out + result.err
    assert not [*installation.root.glob("new.tgz"), *installation.root.rglob(".configdb-sync-*")]

    if damage.file == KEY_FILE:
        before = snapshot_contents(installation.state)
        assert_names_the_fix(installation.run(RESTORE), name)
        assert snapshot_contents(installation.state) == before
        return
    damaged_files = {path.name: path.read_bytes() for path in installation.state.glob(damage.file)}
    output = installation.run_ok(RESTORE)
    if damage.file in DATABASES and any(damaged_files.values()):
        (kept_directory,) = installation.state.glob("replaced-*")
        assert str(kept_directory) in output
        assert (kept_directory / damage.file).read_bytes() == damaged_files[damage.file]
        assert kept_directory.name in installation.run_ok("doctor")
    else:
        assert not list(installation.state.glob("replaced-*"))
        installation.run_ok("doctor")
    assert "nova.debug" in installation.run_ok("override list --env 5")


@pytest.mark.parametrize(
    ("file", "table", "column"),
    [
        (STATE_DATABASE_NAME, "run_reports", "body"),
        (STATE_DATABASE_NAME, "fingerprints", "body"),
        (STATE_DATABASE_NAME, "tenants", "metadata"),
        *(
            (CONFIGDB_DATABASE_NAME, table.name, column.name)
            for table in DATABASES[CONFIGDB_DATABASE_NAME].tables.encrypted_tables
            for column in table.encrypted_columns
        ),
    ],
)
def test_error_names_the_table_with_a_flipped_bit(
    installation: Installation, file: str, table: str, column: str
) -> None:
    damages.flip_values(installation.state / file, table, column)
    assert f"table {table} " in installation.run("admin backup ROOT/new.tgz").err


@pytest.mark.parametrize(
    "statement", ["DELETE FROM version_blocks", "UPDATE version_blocks SET address = (SELECT max(address) FROM blocks)"]
)
def test_missing_or_foreign_block_counts_as_damage(installation: Installation, statement: str) -> None:
    """A foreign block may hold another node's passwords."""
    add_large_block(installation.root / "nodes/node-2/etc/hiera/globals.yaml", first_item=1)
    installation.run_ok("sync")
    damages.execute(installation.state / CONFIGDB_DATABASE_NAME, statement)
    assert "table versions " in installation.run("admin backup ROOT/new.tgz").err
    results = [installation.run(f"config get --level nodes={node_id} --resource globals") for node_id in (1, 2)]
    assert any(result.code != ExitCode.OK and "damaged" in result.err for result in results)


def test_backup_with_a_record_of_an_unknown_shape_can_be_restored(installation: Installation) -> None:
    """Its checksum is right, so it is no damage. A sync treats it as lost."""
    damages.execute(installation.state / STATE_DATABASE_NAME, "UPDATE records SET body = ?", compress_json({"a": 1}))
    installation.run_ok("admin backup ROOT/new.tgz")
    installation.run_ok("admin restore ROOT/new.tgz --replace")


def test_failed_backup_leaves_an_earlier_one_alone(installation: Installation) -> None:
    backup = (installation.root / "good.tgz").read_bytes()
    damages.flip_bodies(installation.state / CONFIGDB_DATABASE_NAME)
    assert installation.run("admin backup ROOT/good.tgz").code == ExitCode.USAGE
    assert (installation.root / "good.tgz").read_bytes() == backup


def test_restore_keeps_the_journals_of_a_damaged_database(installation: Installation) -> None:
    path = installation.state / STATE_DATABASE_NAME
    damages.add_foreign_log(path)
    for suffix in JOURNAL_SUFFIXES[1:]:
        Path(f"{path}{suffix}").write_bytes(bytes(100))
    files = {file.name: file.read_bytes() for file in (path, Path(f"{path}-wal"), Path(f"{path}-journal"))}
    installation.run_ok(RESTORE)
    kept_files = {file.name: file.read_bytes() for file in installation.state.glob("replaced-*/*")}
    assert kept_files.pop(f"{path.name}-shm")
    assert kept_files == files
    assert not list(installation.state.glob("*.sqlite-*"))


@pytest.mark.slow
def test_backup_in_clear_text_replaces_a_state_whose_key_is_lost(install: Install, tmp_path: Path) -> None:
    shutil.move(install().root / "good.tgz", tmp_path / "clear.tgz")
    installation = apply_damage(install, "keys wrong")
    installation.run_ok(f"admin restore {tmp_path}/clear.tgz --replace")
    assert {path.name for path in installation.state.glob("replaced-*/*.sqlite")} == DATABASES.keys()
    installation.run_ok("doctor")


@pytest.mark.parametrize("name", ["configdb.sqlite bits flipped", "configdb-sync.sqlite empty"])
def test_backup_that_contains_a_damaged_database_restores_nothing(install: Install, name: str, tmp_path: Path) -> None:
    source = apply_damage(install, name).state / DAMAGES[name].file
    manifest = BackupManifest("0.1.0", "2026-11-30T00:00:00+00:00", {source.name: archive.describe_file(source)}, {})
    archive.write(tmp_path / "bad.tgz", manifest, {source.name: source})
    installation = install()
    before = snapshot_contents(installation.state)
    result = installation.run(f"admin restore {tmp_path}/bad.tgz --replace")
    assert (result.code, source.name in result.err) == (ExitCode.USAGE, True)
    assert snapshot_contents(installation.state) == before


@pytest.mark.slow
def test_damaged_database_is_not_replaced_under_a_running_server(installation: Installation) -> None:
    path = installation.state / CONFIGDB_DATABASE_NAME
    damages.flip_bodies(path)
    with run_configdb_server("--state", str(installation.state)) as (url, _):
        headers = {"X-Auth-Token": (installation.state / "configdb.token").read_text()}
        response = requests.get(f"{url}/environments/5/nodes/2/resources/astute/values", headers=headers, timeout=60)
        assert (response.status_code, "Retry-After" in response.headers) == (500, False)
        assert "damaged" in response.text
        assert str(path) not in response.text
        installation.run_ok("tenant create late")
        assert installation.run(RESTORE).code == ExitCode.BUSY
        path.unlink()
        assert installation.run(RESTORE).code == ExitCode.BUSY
        assert "late" in installation.run_ok("tenant list")
    installation.run_ok(RESTORE)
    installation.run_ok("doctor")


@pytest.mark.slow
@pytest.mark.parametrize("file", DATABASES)
def test_state_can_be_rebuilt_without_a_backup(installation: Installation, file: str) -> None:
    """The steps in ``docs/how-to/backup.md``. The override stays on the node, and can still be removed."""
    nodes = snapshot_contents(installation.root / "nodes")
    damages.truncate(installation.state / file)
    for path in installation.state.glob(f"{file}*"):
        path.unlink()
    if file == CONFIGDB_DATABASE_NAME:
        installation.run_ok("admin load ROOT/good-dump")
    installation.run_ok("sync --env 5 --from ROOT/nodes")
    assert snapshot_contents(installation.root / "nodes") == nodes
    installation.run_ok("override unset nova.debug --node 2 --sync")
    assert installation.run_ok("lookup nova.debug --node 2") == "false"


DUMP_DAMAGES: dict[str, Callable[[Path], object]] = {
    "truncated": damages.truncate,
    "overwritten": damages.overwrite,
    "empty": lambda path: path.write_bytes(b""),
    "missing": Path.unlink,
}


@pytest.mark.parametrize(
    ("pattern", "damage"),
    [
        *(
            pytest.param(pattern, damage, id=f"{pattern} {name}")
            for pattern in ("environment.json", "nodes-2-astute.*")
            for name, damage in DUMP_DAMAGES.items()
        ),
        ("nodes-2-astute.*", lambda path: path.write_text(path.read_text().replace('"workers": 4', '"workers": 5'))),
    ],
)
def test_damaged_dump_loads_nothing(installation: Installation, pattern: str, damage: Callable[[Path], object]) -> None:
    (path,) = (installation.root / "good-dump").glob(pattern)
    damage(path)
    result = installation.run("admin load ROOT/good-dump --env 6")
    assert (result.code, path.name in result.err) == (ExitCode.USAGE, True)
    assert installation.cli.pop_writes() == []


@pytest.mark.needs("postgresql")
def test_damage_in_postgresql_is_reported_as_damage(
    installation: Installation, cluster: postgresql.Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    url = cluster.create("damaged")
    for variable in ("CONFIGDB_SYNC_DATABASE", "CONFIGDB_SYNC_CONFIGDB_DATABASE"):
        monkeypatch.setenv(variable, url)
    for command in ("admin load ROOT/good-dump", "sync --env 5 --from ROOT/nodes", "doctor"):
        installation.run_ok(command)
    for sql, commands in (
        ("UPDATE versions SET body = set_byte(body, 8, get_byte(body, 8) # 1)", ["admin dump ROOT/dump --env 5"]),
        ("DROP TABLE tenants CASCADE", ["tenant recover acme"]),
    ):
        with closing(DATABASES[STATE_DATABASE_NAME].open(url)) as database, database.transaction() as connection:
            connection.exec_driver_sql(sql)
        assert "pg_restore" in installation.run("doctor").out
        for result in map(installation.run, commands):
            assert (result.code, "damaged" in result.err) == (ExitCode.USAGE, True), result.err
    cluster.drop("damaged")

"""``admin encryption``, and the other commands with encrypted databases."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
import requests

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.configdb.server.schema import SCHEMA
from configdb_sync.infrastructure.store import keyring
from configdb_sync.infrastructure.store.bootstrap import STORE_TABLES
from tests.support import processes
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine, create_command_line, snapshot_contents
from tests.support.service import run_configdb_server
from tests.support.trees import create_node_trees

DOCUMENT = ("--env", 5, "-r", "astute", "--level", "nodes=2")
SECRET_KEY = (*DOCUMENT, "--key", "nova.user_password")
CANARY = "canary-Passw0rd-in-no-file"
TEXT_PREFIX = "encrypted:"
SET_SECRET = ("config", "override", *SKIP_TYPO_CHECKS, *SECRET_KEY, "--type", "str", "--value-file", "-")
TABLE_SETS = {"configdb-sync.sqlite": STORE_TABLES, "configdb.sqlite": SCHEMA}


@pytest.fixture
def nodes_dir(tmp_path: Path) -> Path:
    return create_node_trees(tmp_path / "trees", "1", "2")


@pytest.fixture
def key_file(tmp_path: Path) -> Path:
    return tmp_path / "keys"


@pytest.fixture
def encrypted_cli(cli: CommandLine, key_file: Path, monkeypatch: pytest.MonkeyPatch) -> CommandLine:
    """An installation whose settings name a new key file."""
    keyring.create_key_file(key_file)
    monkeypatch.setenv("CONFIGDB_SYNC_KEY_FILE", str(key_file))
    return cli


def run_ok(cli: CommandLine, *arguments: object, stdin: str = "") -> str:
    """Run a command, assert that it succeeds, and return its standard output."""
    result = cli(*arguments, stdin=stdin)
    assert result.code == ExitCode.OK, result.out + result.err
    return result.out


def find_unencrypted_columns(state: Path) -> list[str]:
    """Return the table and column of each stored value that is not encrypted."""
    unencrypted_columns = []
    for file_name, tables in TABLE_SETS.items():
        with closing(sqlite3.connect(state / file_name)) as connection:
            for table, columns in ((table.name, table.encrypted_columns) for table in tables.encrypted_tables):
                for column in (column.name for column in columns):
                    for (value,) in connection.execute(f"SELECT {column} FROM {table} WHERE {column} IS NOT NULL"):
                        is_encrypted = (
                            value.startswith(TEXT_PREFIX) if isinstance(value, str) else keyring.is_encrypted(value)
                        )
                        if not is_encrypted:
                            unencrypted_columns.append(f"{table}.{column}")
    return unencrypted_columns


def run_override_lifecycle(cli: CommandLine, nodes_dir: Path) -> None:
    """Upload the nodes, override a secret, sync it to a node, and remove the override again."""
    sync_command = ("sync", "--env", 5, "--from", nodes_dir)
    original_contents = snapshot_contents(nodes_dir)
    run_ok(cli, *sync_command)
    run_ok(cli, *SET_SECRET, stdin=CANARY)
    assert cli("watch", "--env", 5, "--from", nodes_dir).code == ExitCode.DRIFT
    run_ok(cli, *sync_command)
    assert CANARY.encode() in b"".join(path.read_bytes() for path in nodes_dir.rglob("*.yaml"))
    assert run_ok(cli, "config", "get", *SECRET_KEY, "--show-secrets").strip() == CANARY
    run_ok(cli, "config", "rm-override", *SECRET_KEY)
    run_ok(cli, *sync_command)
    assert snapshot_contents(nodes_dir) == original_contents
    assert "0 documents uploaded, 0 files written" in run_ok(cli, *sync_command, "--stage", "main")
    run_ok(cli, "history", "list", *DOCUMENT)
    run_ok(cli, "history", "list", "--env", 5)


@pytest.mark.slow
def test_override_lifecycle_stores_nothing_in_clear_text(encrypted_cli: CommandLine, nodes_dir: Path) -> None:
    run_override_lifecycle(encrypted_cli, nodes_dir)
    assert find_unencrypted_columns(encrypted_cli.state) == []
    with closing(sqlite3.connect(encrypted_cli.state / "configdb-sync.sqlite")) as connection:
        assert connection.execute("SELECT count(*) FROM finding_changes").fetchone() == (1,)
    for path in encrypted_cli.state.rglob("*"):
        assert not path.is_file() or CANARY.encode() not in path.read_bytes()
    assert "encrypts" in run_ok(encrypted_cli, "admin", "encryption", "list-keys")
    assert "in clear" not in run_ok(encrypted_cli, "admin", "encryption", "list-keys")
    assert "(encrypted)" in run_ok(encrypted_cli, "doctor")


@pytest.mark.sample("encrypted-from-the-start-embedded", "converted-without-versions")
@pytest.mark.slow
@pytest.mark.parametrize("mimics_tuning_box", [False, True], ids=["embedded", "without-versions"])
@pytest.mark.parametrize("convert", [False, True], ids=["encrypted-from-the-start", "converted"])
def test_rules_and_their_history_are_encrypted(
    cli: CommandLine,
    key_file: Path,
    nodes_dir: Path,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
    *,
    mimics_tuning_box: bool,
    convert: bool,
) -> None:
    cli.mimics_tuning_box = mimics_tuning_box
    keyring.create_key_file(key_file)
    if not convert:
        monkeypatch.setenv("CONFIGDB_SYNC_KEY_FILE", str(key_file))
    sync_command = ("sync", "--env", 5, "--from", nodes_dir)
    run_ok(cli, *sync_command)
    run_ok(cli, "override", "set", "--from-file", "motd=-", "--new-key", "--env", 5, "--all", stdin=CANARY)
    run_ok(cli, *sync_command)
    run_ok(cli, "override", "unset", "motd", "--env", 5, "--all")
    if convert:
        assert find_unencrypted_columns(cli.state)
        monkeypatch.setenv("CONFIGDB_SYNC_KEY_FILE", str(key_file))
        caplog.clear()
        assert "Encrypted" in run_ok(cli, "admin", "encryption", "convert")
        assert "is not encrypted" not in caplog.text
        assert "Encrypted" not in run_ok(cli, "admin", "encryption", "convert")

    run_ok(cli, "history", "undo", "last", "--env", 5)
    run_ok(cli, *sync_command)
    assert CANARY.encode() in b"".join(path.read_bytes() for path in nodes_dir.rglob("*.yaml"))
    assert find_unencrypted_columns(cli.state) == []
    assert [path for path in cli.state.rglob("*") if path.is_file() and CANARY.encode() in path.read_bytes()] == []


@pytest.mark.sample("database-marked:1", "rows-converted:4")
@pytest.mark.slow
@pytest.mark.parametrize(
    "kill_point", ["database-marked:1", "rows-converted:1", "rows-converted:4", "database-converted:1"]
)
def test_interrupted_conversion_can_be_resumed(
    cli: CommandLine, key_file: Path, nodes_dir: Path, kill_point: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    run_ok(cli, "sync", "--env", 5, "--from", nodes_dir)
    run_ok(cli, *SET_SECRET, stdin=CANARY)
    overrides = run_ok(cli, "override", "list", "--env", 5)
    keyring.create_key_file(key_file)
    monkeypatch.setenv("CONFIGDB_SYNC_KEY_FILE", str(key_file))
    process_id = processes.fork(lambda: cli("admin", "encryption", "convert"), kill_point)
    assert processes.wait_for_child(process_id), "the conversion was not killed"
    # A partly converted database is fully usable.
    assert run_ok(cli, "override", "list", "--env", 5) == overrides
    run_ok(cli, "sync", "--env", 5, "--from", nodes_dir)
    run_ok(cli, "admin", "encryption", "convert")
    assert find_unencrypted_columns(cli.state) == []
    run_ok(cli, "config", "rm-override", *SECRET_KEY)
    assert "in clear" not in run_ok(cli, "admin", "encryption", "list-keys")


@pytest.mark.slow
def test_running_server_keeps_working_during_key_rotation(
    encrypted_cli: CommandLine, key_file: Path, nodes_dir: Path
) -> None:
    run_ok(encrypted_cli, "sync", "--env", 5, "--from", nodes_dir)
    old_key_id = keyring.read_key_file(key_file)[0].id
    environ = processes.build_environ(encrypted_cli.state, CONFIGDB_SYNC_KEY_FILE=str(key_file))
    with run_configdb_server(environ=environ) as (url, _process):
        headers = {"Authorization": f"Bearer {(encrypted_cli.state / 'configdb.token').read_text()}"}

        def send(method: str, **body: object) -> requests.Response:
            path = "/environments/5/nodes/2/resources/globals/overrides"
            return requests.request(method, url + path, headers=headers, timeout=20, **body)

        assert send("PUT", json={"a": 1}).status_code == 204
        run_ok(encrypted_cli, "admin", "encryption", "add-key")
        assert send("PUT", json={"a": 2}).status_code == 204
        result = encrypted_cli("admin", "encryption", "drop-key", old_key_id)
        assert result.code == ExitCode.USAGE
        assert "encryption convert" in result.err
        run_ok(encrypted_cli, "admin", "encryption", "convert")
        assert send("GET").json() == {"a": 2}
        run_ok(encrypted_cli, "admin", "encryption", "drop-key", old_key_id)
        assert send("PUT", json={"a": 3}).status_code == 204
        assert send("GET").json() == {"a": 3}
    assert old_key_id not in run_ok(encrypted_cli, "admin", "encryption", "list-keys")
    assert find_unencrypted_columns(encrypted_cli.state) == []


@pytest.mark.slow
def test_commands_name_the_missing_key(
    encrypted_cli: CommandLine, key_file: Path, nodes_dir: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run_ok(encrypted_cli, "sync", "--env", 5, "--from", nodes_dir)
    key_id = keyring.read_key_file(key_file)[0].id
    keyring.create_key_file(tmp_path / "other")
    monkeypatch.setenv("CONFIGDB_SYNC_KEY_FILE", str(tmp_path / "other"))
    commands: list[tuple[object, ...]] = [("sync", "--env", 5, "--from", nodes_dir), ("history", "list", "--env", 5)]
    commands += [("config", "get", *DOCUMENT), ("status", "--env", 5), ("admin", "encryption", "convert")]
    for command in commands:
        result = encrypted_cli(*command)
        assert result.code == ExitCode.USAGE
        assert key_id in result.err
        assert f"{tmp_path}/other" in result.err
    assert f"with key {key_id}, which is not in the key file" in run_ok(
        encrypted_cli, "admin", "encryption", "list-keys"
    )
    monkeypatch.setenv("CONFIGDB_SYNC_KEY_FILE", str(tmp_path / "lost"))
    assert "encryption create-key" in encrypted_cli("history", "list", "--env", 5).err
    monkeypatch.delenv("CONFIGDB_SYNC_KEY_FILE")
    assert key_id in encrypted_cli("history", "list", "--env", 5).err


@pytest.mark.slow
def test_backup_stays_encrypted_and_contains_no_key(
    encrypted_cli: CommandLine, key_file: Path, nodes_dir: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run_override_lifecycle(encrypted_cli, nodes_dir)
    run_ok(encrypted_cli, "admin", "backup", tmp_path / "a.tgz")
    new_master = create_command_line(tmp_path / "other", monkeypatch)
    result = new_master("admin", "restore", tmp_path / "a.tgz")
    assert result.code == ExitCode.USAGE
    assert keyring.read_key_file(key_file)[0].id in result.err
    monkeypatch.setenv("CONFIGDB_SYNC_KEY_FILE", str(key_file))
    run_ok(new_master, "admin", "restore", tmp_path / "a.tgz")
    assert find_unencrypted_columns(new_master.state) == []
    assert "0 documents uploaded, 0 files written" in run_ok(
        new_master, "sync", "--env", 5, "--from", nodes_dir, "--stage", "main"
    )


@pytest.mark.slow
def test_restore_encrypts_a_clear_text_backup(
    cli: CommandLine, key_file: Path, nodes_dir: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run_ok(cli, "sync", "--env", 5, "--from", nodes_dir)
    run_ok(cli, "admin", "backup", tmp_path / "a.tgz")
    keyring.create_key_file(key_file)
    monkeypatch.setenv("CONFIGDB_SYNC_KEY_FILE", str(key_file))
    run_ok(cli, "admin", "restore", "--replace", tmp_path / "a.tgz")
    assert find_unencrypted_columns(cli.state) == []
    run_ok(cli, "admin", "encryption", "convert", "--to-clear")
    monkeypatch.delenv("CONFIGDB_SYNC_KEY_FILE")
    run_ok(cli, "sync", "--env", 5, "--from", nodes_dir)


@pytest.mark.slow
def test_a_dump_is_encrypted_on_request(
    encrypted_cli: CommandLine, key_file: Path, nodes_dir: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run_ok(encrypted_cli, "sync", "--env", 5, "--from", nodes_dir)
    run_ok(encrypted_cli, "admin", "dump", "--env", 5, "--encrypt", tmp_path / "dump")
    assert all(keyring.is_encrypted(path.read_bytes()) for path in (tmp_path / "dump").iterdir())
    new_master = create_command_line(tmp_path / "other", monkeypatch)
    result = new_master("admin", "load", tmp_path / "dump")
    assert keyring.read_key_file(key_file)[0].id in result.err
    assert "--encrypt needs a key file" in new_master("admin", "dump", "--env", 5, "--encrypt", tmp_path / "no").err
    run_ok(new_master, "admin", "load", "--key-file", key_file, tmp_path / "dump")
    monkeypatch.setenv("CONFIGDB_SYNC_KEY_FILE", str(key_file))
    get_globals = ("config", "get", "--env", 5, "-r", "globals", "--level", "nodes=2", "--show-secrets")
    assert run_ok(new_master, *get_globals) == run_ok(encrypted_cli, *get_globals)


def test_commands_require_a_key_file(cli: CommandLine) -> None:
    for command in (("add-key",), ("convert",), ("drop-key", "ab12cd34")):
        result = cli("admin", "encryption", *command)
        assert result.code == ExitCode.USAGE
        assert "create-key FILE" in result.err
    assert "No key file is set" in run_ok(cli, "admin", "encryption", "list-keys")


def test_create_key_prints_the_id_and_next_steps(cli: CommandLine, tmp_path: Path) -> None:
    command = ("admin", "encryption", "create-key", tmp_path / "keys")
    first_result = cli(*command, with_state=False)
    assert first_result.code == ExitCode.OK, first_result.err
    (key,) = keyring.read_key_file(tmp_path / "keys")
    assert key.id in first_result.out
    assert "encryption convert" in first_result.out
    assert key.text.decode() not in first_result.out
    second_result = cli(*command, with_state=False)
    assert second_result.code == ExitCode.USAGE
    assert "exists" in second_result.err


@pytest.mark.slow
def test_key_is_not_dropped_while_a_database_is_locked(
    encrypted_cli: CommandLine, key_file: Path, nodes_dir: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    old_key = keyring.read_key_file(key_file)[0]
    run_ok(encrypted_cli, "sync", "--env", 5, "--from", nodes_dir)
    run_ok(encrypted_cli, "admin", "encryption", "add-key")
    run_ok(encrypted_cli, "admin", "encryption", "convert")
    monkeypatch.setattr("configdb_sync.infrastructure.store.engine.BUSY_SECONDS", 0.1)
    with closing(sqlite3.connect(encrypted_cli.state / "configdb-sync.sqlite", isolation_level=None)) as connection:
        connection.execute("BEGIN IMMEDIATE")
        result = encrypted_cli("admin", "encryption", "drop-key", old_key.id)
    assert result.code == ExitCode.USAGE
    assert "database" in result.err
    assert len(keyring.read_key_file(key_file)) == 2
    run_ok(encrypted_cli, "admin", "encryption", "drop-key", old_key.id)


@pytest.mark.slow
def test_key_is_dropped_only_if_both_databases_show_that_it_is_unused(
    encrypted_cli: CommandLine, key_file: Path, nodes_dir: Path, tmp_path: Path
) -> None:
    """A database that is missing, empty or unreadable is no evidence."""
    cli, old_key = encrypted_cli, keyring.read_key_file(key_file)[0]
    run_ok(cli, "sync", "--env", 5, "--from", nodes_dir)
    run_ok(cli, "admin", "encryption", "add-key")
    run_ok(cli, "admin", "encryption", "convert")
    drop_command = ("admin", "encryption", "drop-key", old_key.id)
    unused_state = CommandLine(tmp_path / "unused")
    unused_state("override", "list", "--env", 5)
    run_ok(unused_state, "history", "list")
    (tmp_path / "empty").touch(0o600)
    (tmp_path / "garbage").write_bytes(b"x" * 4096)
    with closing(sqlite3.connect(tmp_path / "foreign")) as connection:
        connection.execute("CREATE TABLE other (id)")

    wrong_options: list[tuple[object, ...]] = [("--state", path) for path in (tmp_path / "typo", unused_state.state)]
    for option, name in (("--database", "configdb-sync.sqlite"), ("--configdb-database", "configdb.sqlite")):
        paths = (*(tmp_path / name for name in ("missing", "empty", "garbage", "foreign")), unused_state.state / name)
        wrong_options += [("--state", cli.state, option, f"sqlite:///{path}") for path in paths]
    for options in wrong_options:
        assert cli(*drop_command, *options, with_state=False).code != ExitCode.OK, options
        assert len(keyring.read_key_file(key_file)) == 2, options
    assert not (tmp_path / "typo").exists()
    assert not (tmp_path / "missing").exists()
    run_ok(cli, *drop_command)


@pytest.mark.slow
def test_dropped_key_is_kept_for_another_state(
    encrypted_cli: CommandLine, key_file: Path, nodes_dir: Path, tmp_path: Path
) -> None:
    cli, old_key = encrypted_cli, keyring.read_key_file(key_file)[0]
    run_ok(cli, "sync", "--env", 5, "--from", nodes_dir)
    run_ok(cli, "admin", "encryption", "add-key")
    drop_command = ("admin", "encryption", "drop-key", old_key.id, "--force")
    assert cli(*drop_command).code == ExitCode.USAGE
    run_ok(CommandLine(tmp_path / "other"), *drop_command)

    dropped_key_file = tmp_path / f"keys.dropped-{old_key.id}"
    assert str(dropped_key_file) in cli("config", "get", *DOCUMENT).err
    assert keyring.read_key_file(dropped_key_file)[0].text == old_key.text
    key_file.write_bytes(key_file.read_bytes() + dropped_key_file.read_bytes())
    run_ok(cli, "config", "get", *DOCUMENT)


def test_drop_key_error_hides_password_parameter(
    encrypted_cli: CommandLine, key_file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    old_key = keyring.read_key_file(key_file)[0]
    keyring.add_key(key_file)
    # Stands in for an empty PostgreSQL database, because an SQLite URL has no password.
    monkeypatch.setattr("configdb_sync.operations.encryption._count_values", lambda _: {})
    url = f"postgresql://sync@db.example/state?password={CANARY}"
    result = encrypted_cli("admin", "encryption", "drop-key", old_key.id, "--database", url)
    assert result.code == ExitCode.USAGE
    assert "db.example/state" in result.err
    assert CANARY not in result.out + result.err

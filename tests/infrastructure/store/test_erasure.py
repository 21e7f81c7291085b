"""After a conversion, the raw files of both databases hold no content and no digest of one."""

import re
import secrets
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path

import pytest
import sqlalchemy as sa

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.configdb.server import schema as configdb_schema
from configdb_sync.infrastructure.store import conversion, keyring, tenant_schema
from configdb_sync.infrastructure.store.bootstrap import STORE_TABLES, open_store
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.engine import with_key_file
from configdb_sync.infrastructure.store.keyring import EncryptionKeyError
from configdb_sync.infrastructure.store.schema import FINGERPRINTS
from tests.peers.postgresql import Cluster
from tests.support.clocks import ManualClock
from tests.support.command_line import CommandLine, create_command_line
from tests.support.trees import add_large_block, create_node_trees

CANARY = "canary-Passw0rd-in-no-file"
SECRET_COLUMNS = [
    column
    for tables in (STORE_TABLES, configdb_schema.SCHEMA)
    for table in tables.encrypted_tables
    for column in table.secret_columns
]
PUBLIC_COLUMNS = {
    # Names, IDs and keywords
    "components": "name",
    "documents": "level level_value",
    "finding_changes": "finding",
    "findings": "id kind node data_source level key",
    "fingerprints": "source node",
    "hierarchy_levels": "name",
    "leases": "name holder host",
    "nodes": "source node fqdn run",
    "open_problems": "source node data_source run file error_kind",
    "records": "source node data_source run",
    "removed_nodes": "node",
    "resource_definitions": "name",
    "run_nodes": "run node outcome",
    "run_reports": "run",
    "runs": "id source author host kind stage outcome environment_name",
    "tracked_nodes": "node",
    "watch_rounds": "outcome",
    "withheld": "run author consumed_by",
    # Also the reasons that users give
    "versions": "kind author run comment",
    # Also tenant metadata, status details, and digests of paths and of random cookies
    "tenant_audit": "tenant path action actor origin request details",
    "tenant_ended_sessions": "digest",
    "tenant_holdings": "status status_details",
    "tenant_outbox": "kind body failure",
    "tenant_resources": "name run status status_details",
    "tenant_status_turns": "path_digest",
    "tenants": "id metadata status status_details",
}
"""The columns that may stay in plaintext, because they never hold a value of a document or a digest of one."""


def test_every_column_is_a_number_public_or_converted() -> None:
    tables = [*tenant_schema.TENANTS.metadata.sorted_tables, *configdb_schema.metadata.sorted_tables]
    public_names = {f"{table}.{name}" for table, names in PUBLIC_COLUMNS.items() for name in names.split()}
    other_names = {
        str(column)
        for table in tables
        for column in table.c
        if not isinstance(column.type, sa.Integer | sa.Float | sa.Boolean)
    }
    assert other_names - public_names == set(map(str, SECRET_COLUMNS))


@dataclass
class PostgreSQL:
    """A database that belongs to an ordinary user, and a superuser's connection to it."""

    url: str
    superuser: sa.Connection
    directory: Path

    def flush(self) -> None:
        self.superuser.exec_driver_sql("CHECKPOINT")


@pytest.fixture
def postgresql(cluster: Cluster) -> Iterator[PostgreSQL]:
    name = f"erasure_{secrets.token_hex(4)}"
    url = cluster.create(name)
    with closing(Database(url, description="the test database")) as database, database.connect() as connection:
        connection.exec_driver_sql(f"CREATE ROLE {name} LOGIN")
        connection.exec_driver_sql(f"ALTER DATABASE {name} OWNER TO {name}")
        oid = connection.exec_driver_sql(f"SELECT oid FROM pg_database WHERE datname = '{name}'").scalar()
        yield PostgreSQL(url.replace("postgres@", f"{name}@"), connection, cluster.directory / f"data/base/{oid}")
    cluster.drop(name)


@pytest.fixture
def cli(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CommandLine:
    return create_command_line(tmp_path / "state", monkeypatch)


def fill_databases(cli: CommandLine, directory: Path) -> None:
    """Store values, rules, both kinds of history, reports, problems, findings and an approval."""
    nodes_dir = create_node_trees(directory / "trees", "1", "2")
    add_large_block(nodes_dir / "node-1/etc/hiera/globals.yaml")
    source = ("--env", 5, "--from", nodes_dir)
    assert cli("sync", *source).code == ExitCode.OK
    for cli.mimics_tuning_box in (True, False):
        value = f"{CANARY}-{cli.mimics_tuning_box}"
        assert cli("override", "set", "--from-file", "motd=-", "--new-key", "--env", 5, "--all", stdin=value).code == 0
    (nodes_dir / "node-1/etc/hiera/globals.yaml").write_text(f"db_password: !{CANARY}\n")
    (nodes_dir / "node-2/etc/hiera/globals.yaml").write_text("")
    assert cli("sync", *source).code == ExitCode.PARTIAL
    assert cli("override", "unset", "motd", "--env", 5, "--all").code == ExitCode.OK
    assert cli("watch", *source).code == ExitCode.PARTIAL


def read_plaintexts(connection: sa.Connection) -> set[bytes]:
    """Return a piece of each stored value. Bodies are compressed, so searching for a password would miss them."""
    table_names = sa.inspect(connection).get_table_names()
    if "resource_definitions" in table_names:
        connection.exec_driver_sql(f"""UPDATE resource_definitions SET content = '"{CANARY}"'""")
    values = [
        value.encode() if isinstance(value, str) else bytes(value)
        for column in SECRET_COLUMNS
        if column.table.name in table_names
        for value in connection.exec_driver_sql(f"SELECT {column.name} FROM {column.table.name}").scalars()
        if value
    ]
    # Messages are left out, because status details repeat them.
    return {CANARY.encode(), *(value[-24:] for value in values if not re.fullmatch(rb"[ -~]* [ -~]*", value))}


def find_in_files(directory: Path, plaintexts: set[bytes]) -> set[str]:
    """Return the names of the files that contain any of the plaintexts."""
    contents = {}
    for path in filter(Path.is_file, directory.rglob("*")):
        with suppress(FileNotFoundError):  # Autovacuum may replace PostgreSQL's cache files at any time.
            contents[path.name] = path.read_bytes()
    return {name for name, content in contents.items() if any(plaintext in content for plaintext in plaintexts)}


def convert(cli: CommandLine, directory: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    keyring.create_key_file(directory / "keys")
    monkeypatch.setenv("CONFIGDB_SYNC_KEY_FILE", str(directory / "keys"))
    result = cli("admin", "encryption", "convert")
    assert result.code == ExitCode.OK, result.err
    return " ".join(result.out.split())


@pytest.mark.slow
def test_state_directory_keeps_no_plaintext(cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    fill_databases(cli, tmp_path)
    plaintexts: set[bytes] = set()
    for path in cli.state.glob("*.sqlite"):
        with closing(Database(f"sqlite:///{path}", description="a database")) as database:
            plaintexts |= database.write(read_plaintexts)
    assert len(find_in_files(cli.state, plaintexts)) >= 2
    assert "earlier backups" in convert(cli, tmp_path, monkeypatch)
    assert find_in_files(cli.state, plaintexts) == set()


def test_postgresql_keeps_no_plaintext_in_tables_indexes_or_statistics(
    cli: CommandLine, postgresql: PostgreSQL, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CONFIGDB_SYNC_DATABASE", postgresql.url)
    monkeypatch.setenv("CONFIGDB_SYNC_CONFIGDB_DATABASE", postgresql.url)
    fill_databases(cli, tmp_path)
    execute = postgresql.superuser.exec_driver_sql
    plaintexts = read_plaintexts(postgresql.superuser)
    execute("CREATE STATISTICS pairs (mcv) ON kind, digest FROM versions")
    execute("ANALYZE")
    execute("ANALYZE")  # The first samples become dead rows.
    execute("DELETE FROM fingerprints")  # ANALYZE would now keep this table's samples.
    execute("DELETE FROM records")
    postgresql.flush()
    statistics_file = execute("SELECT pg_relation_filenode('pg_statistic')").scalar()
    assert str(statistics_file) in find_in_files(postgresql.directory, plaintexts)

    output = convert(cli, tmp_path, monkeypatch)
    assert "write-ahead log" in output
    assert "VACUUM FULL" not in output
    postgresql.flush()
    assert find_in_files(postgresql.directory, plaintexts) == set()
    execute("ANALYZE")
    sampled_columns = set(execute("SELECT tablename || '.' || attname FROM pg_stats").scalars())
    assert {"blocks.body", "versions.body", "versions.digest", "records.body"}.isdisjoint(sampled_columns)
    assert cli("override", "list", "--env", 5).code == ExitCode.OK


@pytest.fixture
def plaintext_store(postgresql: PostgreSQL, tmp_path: Path) -> Iterator[Database]:
    """A state database with a key file and one row in plaintext."""
    with closing(open_store(postgresql.url)) as database:
        row = {"source": "", "environment": 5, "node": "1", "body": CANARY.encode()}
        database.write(lambda connection: connection.execute(sa.insert(FINGERPRINTS), row))
    keyring.create_key_file(tmp_path / "keys")
    with closing(open_store(with_key_file(postgresql.url, tmp_path / "keys"))) as database:
        yield database


def test_conversion_fails_while_a_snapshot_keeps_old_rows(postgresql: PostgreSQL, plaintext_store: Database) -> None:
    postgresql.superuser.exec_driver_sql("BEGIN ISOLATION LEVEL REPEATABLE READ")
    postgresql.superuser.exec_driver_sql("SELECT 1")
    with pytest.raises(EncryptionKeyError, match="not erased"):
        conversion.convert_database(plaintext_store, STORE_TABLES, clock=ManualClock())
    postgresql.superuser.exec_driver_sql("COMMIT")
    assert conversion.convert_database(plaintext_store, STORE_TABLES).row_count == 0
    postgresql.flush()
    assert find_in_files(postgresql.directory, {CANARY.encode()}) == set()


def test_conversion_names_what_this_user_may_not_erase(postgresql: PostgreSQL, plaintext_store: Database) -> None:
    name = plaintext_store.url.database
    postgresql.superuser.exec_driver_sql(f"ALTER DATABASE {name} OWNER TO postgres")
    postgresql.superuser.exec_driver_sql(f"GRANT CREATE ON SCHEMA public TO {name}")
    remnants = conversion.convert_database(plaintext_store, STORE_TABLES).remnants
    assert "VACUUM FULL pg_catalog.pg_statistic" in remnants[0]

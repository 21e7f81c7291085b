"""Opening a database upgrades known revisions and rejects unknown ones."""

import itertools
import sqlite3
import subprocess
import sys
import threading
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest
import sqlalchemy as sa
from alembic.config import Config
from alembic.script import ScriptDirectory

from configdb_sync.configdb.server import schema as configdb
from configdb_sync.errors import StateError
from configdb_sync.infrastructure.store.bootstrap import STORE_TABLES, TableSet, open_and_migrate, open_store
from configdb_sync.infrastructure.store.database import Database
from tests.peers import postgresql

NUMBERS = itertools.count()
DATABASES = [
    pytest.param(open_store, STORE_TABLES, id="store"),
    pytest.param(configdb.open_configdb, configdb.SCHEMA, id="configdb"),
]
MIGRATION = """
from alembic import op
revision, down_revision = {revision!r}, {previous_revision!r}
def upgrade():
    op.execute({statement!r})
"""


@pytest.fixture(params=["sqlite", "postgresql"])
def url(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    if request.param == "sqlite":
        return f"sqlite:///{tmp_path / 'test.sqlite'}"
    cluster: postgresql.Cluster = request.getfixturevalue("cluster")
    return cluster.create(f"schema_{next(NUMBERS)}")


@pytest.mark.parametrize(("_open_database", "schema"), DATABASES)
def test_head_is_the_newest_migration(_open_database: object, schema: TableSet) -> None:
    config = Config()
    config.set_main_option("script_location", str(schema.migrations_directory))
    config.set_main_option("path_separator", "os")
    assert ScriptDirectory.from_config(config).get_heads() == [schema.head]


@pytest.mark.parametrize("revision", ["0001", "9999"])
@pytest.mark.parametrize(("open_database", "schema"), DATABASES)
def test_unknown_revision_is_rejected(
    url: str, open_database: Callable[[str], Database], schema: TableSet, revision: str
) -> None:
    with closing(open_database(url)) as database, database.transaction() as connection:
        connection.exec_driver_sql(f"UPDATE {schema.version_table} SET version_num = '{revision}'")
    with pytest.raises(StateError, match=rf"another version.*'{revision}'"):
        open_database(url)


def test_older_revision_is_upgraded(url: str, tmp_path: Path) -> None:
    directory = tmp_path / "migrations"
    (directory / "versions").mkdir(parents=True)
    (directory / "env.py").write_bytes((STORE_TABLES.migrations_directory / "env.py").read_bytes())

    metadata = sa.MetaData()
    sa.Table("things", metadata, sa.Column("name", sa.Text))

    def add_migration(revision: str, previous_revision: str | None, statement: str) -> TableSet:
        text = MIGRATION.format(revision=revision, previous_revision=previous_revision, statement=statement)
        (directory / "versions" / f"{revision}.py").write_text(text)
        return TableSet("the test database", lambda: metadata, directory, revision, "test_schema", ())

    first_tables = add_migration("v0001", None, "CREATE TABLE things (name TEXT)")
    with (
        closing(open_and_migrate(url, first_tables)) as database,
        database.transaction() as connection,
    ):
        connection.exec_driver_sql("INSERT INTO things VALUES ('one')")
    second_tables = add_migration("v0002", "v0001", "ALTER TABLE things ADD COLUMN size INTEGER DEFAULT 3")
    for _ in range(2):
        with (
            closing(open_and_migrate(url, second_tables)) as database,
            database.connect() as connection,
        ):
            assert connection.execute(sa.text("SELECT name, size FROM things")).all() == [("one", 3)]
            assert connection.execute(sa.text("SELECT version_num FROM test_schema")).scalar() == "v0002"


def test_table_of_another_program_is_not_adopted(url: str) -> None:
    with closing(Database(url, description="the test database")) as database, database.transaction() as connection:
        connection.exec_driver_sql("CREATE TABLE nodes (id INTEGER)")
    with pytest.raises(StateError, match="its tables do not match"):
        open_store(url)


@pytest.mark.parametrize("begin_sql", ["BEGIN IMMEDIATE", "BEGIN; SELECT count(*) FROM sqlite_master"])
def test_opening_waits_for_a_concurrent_backup(tmp_path: Path, begin_sql: str) -> None:
    """SQLite can switch to WAL only when no other connection is active, and does not wait for that by itself."""
    path = tmp_path / "test.sqlite"
    with closing(sqlite3.connect(path, isolation_level=None, check_same_thread=False)) as backup_connection:
        backup_connection.execute("VACUUM")  # writes the header
        for statement in begin_sql.split(";"):
            backup_connection.execute(statement).fetchall()
        timer = threading.Timer(0.1, backup_connection.execute, ["ROLLBACK"])
        timer.start()
        open_store(f"sqlite:///{path}").close()
        timer.join()
    with closing(sqlite3.connect(path)) as connection:
        assert connection.execute("PRAGMA journal_mode").fetchone() == ("wal",)


@pytest.mark.slow
def test_wal_is_checkpointed_at_exit(tmp_path: Path) -> None:
    code = (
        "from configdb_sync.__main__ import run\nfrom configdb_sync.infrastructure.store.bootstrap import open_store\n"
        f"database = open_store('sqlite:///{tmp_path}/store.sqlite')\nrun()"
    )
    subprocess.run([sys.executable, "-c", code, "--version"], check=True, capture_output=True)
    assert not (tmp_path / "store.sqlite-wal").exists()


def test_reads_keep_their_prepared_statements(cluster: postgresql.Cluster) -> None:
    query = sa.text("SELECT count(*) FROM pg_prepared_statements")
    with closing(Database(cluster.create("prepared"), description="the test database", connections=1)) as database:
        counts = [database.read(lambda connection: connection.scalar(query), snapshot=True) for _ in range(10)]
    assert counts[-1] > 0


def test_old_postgresql_is_named_as_the_cause(cluster: postgresql.Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("configdb_sync.infrastructure.store.engine._MIN_POSTGRESQL_VERSION", 990000)
    with pytest.raises(StateError, match=r"is PostgreSQL \d+.*needs 9.6 or later"):
        open_store(cluster.create(f"old_{next(NUMBERS)}"))

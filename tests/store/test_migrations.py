"""The migrations of the state database create the declared schema and preserve existing data (S5)."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa
from alembic import command
from alembic.autogenerate import compare_metadata
from alembic.config import Config
from alembic.migration import MigrationContext

from configdb_sync.common.jsonvalues import compress_json
from configdb_sync.errors import StateError
from configdb_sync.store import conversion, keyring, schema, tenant_schema
from configdb_sync.store.approvals import Approvals, UnsafeChange, encode_changes
from configdb_sync.store.bootstrap import STORE_TABLES, open_store
from configdb_sync.store.database import COMMITS, Database
from configdb_sync.store.encryption import (
    ENCRYPTION_STATES,
    EncryptedBytes,
    EncryptedTable,
    EncryptionState,
    write_encryption_state,
)
from configdb_sync.store.engine import with_key_file
from configdb_sync.store.findings import Finding, FindingKind, FindingStore
from configdb_sync.store.records import Record, RecordStore, encode_record, load_fqdns
from configdb_sync.store.runs import RunStore
from configdb_sync.store.sync_states import read_source_states
from tests.support.clocks import ManualClock

RECORD = Record("digest", ("sha",))
NODE_KEY = {"place": "/x", "environment": 5, "node": "1"}


def is_migrated_object(name: str | None, object_type: str, _parents: object) -> bool:
    return object_type != "table" or name not in {COMMITS.name, ENCRYPTION_STATES.name}


def list_schema_differences(database: Database) -> list[object]:
    with database.connect() as connection:
        options = {"version_table": STORE_TABLES.version_table, "include_name": is_migrated_object}
        context = MigrationContext.configure(connection, opts=options)
        return list(compare_metadata(context, tenant_schema.TENANTS.metadata))


def upgrade_to(connection: sa.Connection, revision: str) -> None:
    config = Config()
    config.set_main_option("script_location", str(STORE_TABLES.migrations_directory))
    config.set_main_option("path_separator", "os")
    config.attributes.update(connection=connection, version_table=STORE_TABLES.version_table)
    command.upgrade(config, revision)


def insert_row(connection: sa.Connection, table: str, **values: Any) -> None:
    connection.execute(sa.table(table, *map(sa.column, values)).insert().values(values))


def create_database_with_separate_histories(url: str, version_tables: Sequence[str], revision: str = "v0001") -> None:
    """Create a database from before 0.1.0, when the sync and tenant tables had separate migration histories."""
    with closing(Database(url, description="the test database")) as database, database.transaction() as connection:
        upgrade_to(connection, "v0001")
        insert_row(connection, "records", **NODE_KEY, data_source="astute", body=encode_record(RECORD), run="req-1")
        metadata = sa.MetaData()
        metadata.reflect(connection)
        for table in reversed(metadata.sorted_tables):
            owning_version_table = "tenants_schema" if table.name.startswith("tenant") else "sync_schema"
            if owning_version_table not in version_tables or table.name in {
                "leases",
                "override_notes",
                STORE_TABLES.version_table,
            }:
                connection.exec_driver_sql(f"DROP TABLE {table.name}")
        if "sync_schema" in version_tables:
            connection.exec_driver_sql("CREATE TABLE leases (environment INTEGER, run TEXT, host TEXT, until FLOAT)")
            insert_row(connection, "leases", environment=5, run="req-1", host="master-1", until=1.5)
        if "tenants_schema" in version_tables:
            connection.exec_driver_sql("CREATE TABLE tenant_leases (name TEXT)")
        for version_table in version_tables:
            connection.exec_driver_sql(f"CREATE TABLE {version_table} (version_num VARCHAR(32) NOT NULL)")
            insert_row(connection, version_table, version_num=revision)


def test_migrations_create_the_declared_schema(store_url: str) -> None:
    with closing(open_store(store_url)) as database:
        assert list_schema_differences(database) == []


@pytest.mark.parametrize("version_tables", [("sync_schema",), ("tenants_schema",), ("sync_schema", "tenants_schema")])
def test_separate_histories_are_merged(store_url: str, version_tables: Sequence[str]) -> None:
    create_database_with_separate_histories(store_url, version_tables)
    has_sync_tables = "sync_schema" in version_tables
    with closing(open_store(store_url)) as database:
        assert list_schema_differences(database) == []
        assert RecordStore(database, "/x", 5, "req-2").load("1") == ({"astute": RECORD} if has_sync_tables else {})
        leases = database.read(lambda connection: connection.execute(schema.LEASES.select()).all())
        assert leases == ([("environment 5", "req-1", "master-1", 1.5)] if has_sync_tables else [])
    open_store(store_url).close()


def test_unsupported_separate_history_is_rejected(store_url: str) -> None:
    create_database_with_separate_histories(store_url, ["sync_schema"], "0007")
    with pytest.raises(StateError, match="'0007'"):
        open_store(store_url)


def test_merging_histories_keeps_encryption_enabled(store_url: str, tmp_path: Path) -> None:
    key = keyring.create_key_file(tmp_path / "keys")
    create_database_with_separate_histories(store_url, ["sync_schema", "tenants_schema"])
    with closing(Database(store_url, description="the test database")) as database:
        state = EncryptionState(encrypted=True, key_id=key.id)
        database.write(lambda connection: write_encryption_state(connection, "sync_schema", state, ()))
    with closing(open_store(with_key_file(store_url, tmp_path / "keys"))) as database:
        RecordStore(database, "/x", 5, "req-1").save("1", {"astute": RECORD})
        body = database.read(lambda connection: connection.exec_driver_sql("SELECT body FROM records").scalar_one())
        assert bytes(body).startswith(key.prefix)


@pytest.mark.parametrize("is_encrypted", [False, True], ids=["plaintext", "encrypted"])
def test_renaming_columns_preserves_data(
    store_url: str, tmp_path: Path, clock: ManualClock, is_encrypted: bool
) -> None:
    key = keyring.create_key_file(tmp_path / "keys")
    url = with_key_file(store_url, tmp_path / "keys") if is_encrypted else store_url
    change = UnsafeChange("1", "astute", "astute.yaml", ("a",), 1, "x", "y")
    with closing(Database(url, description="the test database")) as database, database.transaction() as connection:
        upgrade_to(connection, "v0003")
        if is_encrypted:
            old_table = EncryptedTable(sa.Table("quiet", sa.MetaData(), sa.Column("body", EncryptedBytes)))
            old_withheld = EncryptedTable(sa.Table("withheld", sa.MetaData(), sa.Column("changes", EncryptedBytes)))
            tables = [old_table, EncryptedTable(schema.RECORDS), old_withheld]
            state = EncryptionState(encrypted=True, key_id=key.id)
            write_encryption_state(connection, STORE_TABLES.version_table, state, tables)
            database.cipher.enabled = True
        encrypt = database.cipher.encrypt
        run = {"environment": 5, "author": "ann", "host": "master-1", "pid": 1, "kind": "sync", "started": 1.0}
        finding = {"environment": 5, "node": "", "data_source": "", "level": "", "key": "é", "text": "down", "count": 1}
        approval = {"environment": 5, "noted": 1.0, "approved": 2.0, "changes": encrypt(encode_changes([change]))}
        old_rows: dict[str, dict[str, Any]] = {
            "records": {**NODE_KEY, "data_source": "astute", "body": encrypt(encode_record(RECORD)), "run": "req-1"},
            "quiet": {**NODE_KEY, "body": encrypt(b"fingerprint")},
            "nodes": {**NODE_KEY, "fqdn": "node-1.example", "run": "req-1"},
            "runs": {**run, "identity": "req-1", "place": "/x", "outcome": "PARTIAL"},
            "open_problems": {**NODE_KEY, "number": 0, "what": "timed out", "run": "req-1"},
            "withheld": {**approval, "digest": "0" * 12},
            "findings": {**finding, "identity": "old", "kind": "configdb-away", "first_seen": 1.0, "last_seen": 2.0},
            "finding_changes": {"finding": "old", "body": encrypt(compress_json({"changes": ["a: 1 -> 2"]}))},
            "watch_rounds": {"environment": 5, "started": 1, "finished": 2, "outcome": "OK", "text": "", "complete": 2},
            "tenant_outbox": {"kind": "purge", "environment": 5, "body": "null", "noted": 3},
            "tenant_status_turns": {"place": "digest", "asked": 4},
        }
        for table, row in old_rows.items():
            insert_row(connection, table, **row)

    with closing(open_store(url)) as database:
        assert list_schema_differences(database) == []
        records, runs = RecordStore(database, "/x", 5, "req-2"), RunStore(database, clock)
        assert records.load("1") == {"astute": RECORD}
        assert records.load_fingerprints() == {"1": b"fingerprint"}
        assert load_fqdns(database, 5) == {"1": ("node-1.example",)}
        assert runs.find("req-1").source == "/x"
        assert "timed out" in read_source_states(database, runs, 5)["astute"].details
        assert Approvals(database, clock).list_approved(5).changes == {change}
        with database.connect() as connection:
            assert connection.scalar(sa.select(tenant_schema.OUTBOX.c.created_at)) == 3
            assert connection.execute(sa.select(tenant_schema.STATUS_POLLS)).all() == [("digest", 4, True)]

        findings = FindingStore(database, clock)
        outage = Finding(5, FindingKind.CONFIGDB_UNAVAILABLE, "down", key="é")
        assert findings.read_changes(5) == {outage.id: ("a: 1 -> 2",)}
        findings.save(5, [outage], lambda _: True)
        assert [stored.first_seen.timestamp() for stored in findings.list_open()] == [1.0]
        assert findings.read_rounds()[5].last_completed == findings.read_rounds()[5].finished

        if is_encrypted:
            # Columns that the old version did not encrypt stay in plaintext until the next conversion.
            assert set(conversion.count_values_by_key(database, STORE_TABLES)) == {None, key.id}
            conversion.convert_database(database, STORE_TABLES)
            assert set(conversion.count_values_by_key(database, STORE_TABLES)) == {key.id}
            with pytest.raises(sa.exc.IntegrityError), database.transaction() as connection:
                connection.execute(sa.text("UPDATE fingerprints SET body = :body"), {"body": b"plaintext"})
            # A trigger left over from the old table name would reject this.
            assert conversion.convert_database(database, STORE_TABLES, decrypt=True).row_count > 0

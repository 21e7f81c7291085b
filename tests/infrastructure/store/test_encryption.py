"""A database is encrypted in place while it is in use, on SQLite and PostgreSQL."""

import hashlib
import zlib
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa

from configdb_sync.configdb.server.app import create_app
from configdb_sync.configdb.server.contents import MIN_BLOCK_CHARS
from configdb_sync.configdb.server.schema import SCHEMA, open_configdb
from configdb_sync.errors import StateError
from configdb_sync.infrastructure.store import bootstrap, conversion, keyring
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.encryption import TRIGGER_MESSAGE
from configdb_sync.infrastructure.store.engine import with_key_file
from configdb_sync.infrastructure.store.keyring import EncryptionKeyError
from tests.peers.postgresql import Cluster
from tests.support.configdb_server import CLUSTER, NODE, ROOT, Api, TickingClock

CANARY = "canary-Passw0rd-in-no-file"
BLOCK = f"{CANARY} " * MIN_BLOCK_CHARS


@pytest.fixture
def key_file(tmp_path: Path) -> Path:
    keyring.create_key_file(tmp_path / "keys")
    return tmp_path / "keys"


@pytest.fixture(params=["sqlite", "postgresql"])
def url(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    if request.param == "sqlite":
        return f"sqlite:///{tmp_path / 'db' / 'configdb.sqlite'}"
    cluster: Cluster = request.getfixturevalue("cluster")
    return cluster.create(f"encryption_{hashlib.sha256(request.node.name.encode()).hexdigest()[:12]}")


@pytest.fixture(autouse=True)
def directory(tmp_path: Path) -> Path:
    (tmp_path / "db").mkdir()
    return tmp_path / "db"


def create_server(url: str) -> Api:
    return Api(create_app(url, clock=TickingClock()))


def write_sample_documents(api: Api) -> None:
    api.request_ok("POST", "/components", {"name": "fuel", "resource_definitions": [{"name": "globals"}]})
    api.request_ok("POST", "/environments", {"id": 5, "components": ["fuel"], "hierarchy_levels": ["cluster", "nodes"]})
    for number in range(3):
        api.put(f"{ROOT}/values", {"password": CANARY, "number": number, "text": BLOCK})
    api.put(f"{CLUSTER}/values", {"same": CANARY, "cluster_text": BLOCK})
    api.put(f"{NODE}/values", {"same": CANARY})
    api.put(f"{NODE}/overrides", {"password": f"{CANARY}-2"})


def read_all_documents(api: Api) -> list[tuple[Any, str | None]]:
    """Return the body and ETag of everything that clients can read."""
    paths = [
        f"{level_path}/{kind}"
        for level_path in (ROOT, CLUSTER, NODE)
        for kind in ("values", "overrides", "values?effective")
    ]
    paths += [f"{ROOT}/values/history", f"{ROOT}/values?version=1", "/environments/5/overrides"]
    paths.append("/environments/5/cluster/c1/nodes/n1/etags")
    responses = [api.get(path) for path in paths]
    assert {response.status_code for response in responses} == {200}, [response.text for response in responses]
    return [(response.json, response.headers.get("ETag")) for response in responses]


def open_and_convert(url: str, *, decrypt: bool = False) -> int:
    with closing(open_configdb(url)) as database:
        return conversion.convert_database(database, SCHEMA, decrypt=decrypt).row_count


def list_keys_in_use(url: str) -> set[str | None]:
    with closing(Database(url, description="the test database")) as database:
        return {key for key, count in conversion.count_values_by_key(database, SCHEMA).items() if count}


def read_primary_key_id(key_file: Path) -> str:
    return keyring.Keyring(key_file).primary.id


def contains_plaintext(url: str, text: str) -> bool:
    """Return whether any row contains ``text`` in plaintext."""
    with closing(Database(url, description="the test database")) as database, database.connect() as connection:
        rows = [
            str(tuple(row))
            for table in ("blocks", "documents", "versions")
            for row in connection.exec_driver_sql(f"SELECT * FROM {table}")
        ]
    return any(text in row for row in rows)


@pytest.fixture
def server(url: str, key_file: Path) -> Iterator[Api]:
    """A server with a key file, on a database that is not encrypted yet."""
    keyless_server = create_server(url)
    write_sample_documents(keyless_server)
    keyless_server.application.close()
    api = create_server(with_key_file(url, key_file))
    yield api
    api.application.close()


@pytest.mark.slow
def test_database_is_encrypted_while_a_server_uses_it(
    url: str, key_file: Path, server: Api, caplog: pytest.LogCaptureFixture
) -> None:
    warnings = [record.getMessage() for record in caplog.get_records("setup")]
    assert any("is not encrypted" in message for message in warnings)
    before = read_all_documents(server)
    etag = server.get(f"{NODE}/values").headers["ETag"].strip('"')
    assert contains_plaintext(url, etag)
    assert list_keys_in_use(url) == {None}
    keyed_url, key_id = with_key_file(url, key_file), read_primary_key_id(key_file)
    assert open_and_convert(keyed_url) > 0
    assert list_keys_in_use(url) == {key_id}
    assert not contains_plaintext(url, etag)
    assert read_all_documents(server) == before
    assert open_and_convert(keyed_url) == 0
    # The running server notices the change when a trigger rejects its write, and retries.
    assert server.put(f"{NODE}/values", {"same": f"{CANARY}-3"}).status_code == 204
    assert server.put(f"{CLUSTER}/values", {"same": f"{CANARY}-3"}).status_code == 204
    assert server.post(f"{ROOT}/values/history/1/revert").status_code == 204
    assert server.request_ok("GET", f"{ROOT}/values")["number"] == 0
    assert list_keys_in_use(url) == {key_id}
    with closing(open_configdb(keyed_url)) as database, database.connect() as connection:
        assert connection.exec_driver_sql("SELECT count(*) FROM blocks").scalar() == 2


@pytest.mark.slow
def test_encrypted_database_rejects_plaintext_from_any_process(url: str, key_file: Path, server: Api) -> None:
    keyless_server = create_server(url)
    open_and_convert(with_key_file(url, key_file))
    responses = read_all_documents(server)
    response = keyless_server.put(f"{NODE}/values", {"same": "in clear"})
    assert response.status_code == 503
    assert "no key file is set" in response.text
    assert keyless_server.get(f"{NODE}/values").status_code == 503
    keyless_server.application.close()
    with (
        closing(Database(url, description="the test database")) as database,
        pytest.raises(sa.exc.IntegrityError, match=TRIGGER_MESSAGE),
        database.transaction() as connection,
    ):
        connection.exec_driver_sql("UPDATE versions SET digest = 'clear'")
    # An encrypted body under a plain address, as a transaction that overlapped the conversion would write.
    with (
        closing(Database(url, description="the test database")) as database,
        pytest.raises(sa.exc.IntegrityError, match=TRIGGER_MESSAGE),
        database.transaction() as connection,
    ):
        connection.exec_driver_sql(f"INSERT INTO blocks SELECT '{'0' * 64}', body FROM blocks LIMIT 1")
    with pytest.raises(StateError, match=r"the ConfigDB database is encrypted with key .*, and no key file is set"):
        create_app(url)
    assert read_all_documents(server) == responses


def test_wrong_key_file_error_names_the_missing_key(url: str, key_file: Path, server: Api, tmp_path: Path) -> None:
    open_and_convert(with_key_file(url, key_file))
    keyring.create_key_file(tmp_path / "other")
    with pytest.raises(StateError, match=f"key {read_primary_key_id(key_file)}, which is not in {tmp_path}/other"):
        create_app(with_key_file(url, tmp_path / "other"))


@pytest.mark.slow
def test_key_is_rotated_while_a_server_runs(url: str, key_file: Path, server: Api) -> None:
    keyed_url = with_key_file(url, key_file)
    open_and_convert(keyed_url)
    before, old_key = read_all_documents(server), keyring.Keyring(key_file).primary
    new_key = keyring.add_key(key_file)
    server.put(f"{NODE}/overrides", {"password": f"{CANARY}-4"})
    assert list_keys_in_use(url) == {old_key.id, new_key.id}  # both keys are in use
    after = read_all_documents(server)
    assert after != before
    with closing(open_configdb(keyed_url)) as database, database.transaction() as connection:
        assert not conversion.is_key_unused(connection, SCHEMA, old_key)
    open_and_convert(keyed_url)
    assert list_keys_in_use(url) == {new_key.id}
    with closing(open_configdb(keyed_url)) as database, database.transaction() as connection:
        assert conversion.is_key_unused(connection, SCHEMA, old_key)
        assert not conversion.is_key_unused(connection, SCHEMA, new_key)
    keyring.drop_key(key_file, old_key.id, check_unused=lambda: None)
    assert read_all_documents(server) == after
    assert server.put(f"{ROOT}/values", {"password": CANARY}).status_code == 204


@pytest.mark.slow
def test_database_is_decrypted_while_a_server_runs(url: str, key_file: Path, server: Api) -> None:
    keyed_url = with_key_file(url, key_file)
    root_paths = (f"{ROOT}/values", f"{ROOT}/overrides")
    root_documents = [server.request_ok("GET", path) for path in root_paths]
    open_and_convert(keyed_url)
    server.put(f"{NODE}/overrides", {"password": f"{CANARY}-2"})
    open_and_convert(keyed_url, decrypt=True)
    assert list_keys_in_use(url) == {None}
    assert server.put(f"{ROOT}/values", {"password": "new"}).status_code == 204
    assert list_keys_in_use(url) == {None}
    keyless_server = create_server(url)
    assert keyless_server.get(f"{ROOT}/values").json == {"password": "new"}
    assert keyless_server.post(f"{ROOT}/values/history/3/revert").status_code == 204
    assert [keyless_server.request_ok("GET", path) for path in root_paths] == root_documents
    read_all_documents(keyless_server)  # asserts that everything is readable without the key
    keyless_server.application.close()


def test_new_database_is_encrypted_from_the_start(url: str, key_file: Path) -> None:
    api = create_server(with_key_file(url, key_file))
    write_sample_documents(api)
    assert list_keys_in_use(url) == {read_primary_key_id(key_file)}
    api.application.close()


@pytest.mark.slow
def test_interrupted_conversion_is_readable_and_can_be_resumed(
    url: str, key_file: Path, server: Api, monkeypatch: pytest.MonkeyPatch
) -> None:
    before = read_all_documents(server)
    keyed_url = with_key_file(url, key_file)
    monkeypatch.setattr(conversion, "_BATCH_ROWS", 2)

    def interrupt_after_first_batch(name: str) -> None:
        if name == "rows-converted":
            raise InterruptedError

    with monkeypatch.context() as patch:
        patch.setattr("configdb_sync.basics.common.failpoints.hit", interrupt_after_first_batch)
        with pytest.raises(InterruptedError):
            open_and_convert(keyed_url)
    assert list_keys_in_use(url) == {None, read_primary_key_id(key_file)}
    assert read_all_documents(server) == before
    assert server.put(f"{NODE}/values", {"same": CANARY}).status_code == 204
    assert open_and_convert(keyed_url) > 2
    assert list_keys_in_use(url) == {read_primary_key_id(key_file)}
    assert read_all_documents(server) == before


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_sqlite_files_keep_no_plaintext(url: str, key_file: Path, server: Api, directory: Path) -> None:
    """Bodies are compressed, so look for their stored bytes, digests and addresses instead of a password."""

    def read_files() -> bytes:
        return b"".join(path.read_bytes() for path in directory.iterdir())

    with closing(Database(url, description="the test database")) as database, database.connect() as connection:
        query = "SELECT body, digest FROM versions UNION ALL SELECT body, address FROM blocks"
        rows = connection.exec_driver_sql(query).all()
    plaintexts = [
        plaintext if isinstance(plaintext, bytes) else plaintext.encode() for row in rows for plaintext in row
    ]
    server.put(f"{ROOT}/values", {})  # deleted rows must be erased too
    assert len(plaintexts) > 5
    assert all(plaintext in read_files() for plaintext in plaintexts)
    open_and_convert(with_key_file(url, key_file))
    assert not any(plaintext in read_files() for plaintext in plaintexts)
    server.put(f"{NODE}/values", {"same": f"{CANARY}-5"})
    assert server.get(f"{NODE}/values").headers["ETag"].strip('"').encode() not in read_files()
    assert zlib.compress(f'"same":"{CANARY}-5"\n'.encode(), 1) not in read_files()


def test_convert_without_a_key_file_suggests_creating_one(tmp_path: Path) -> None:
    with (
        closing(bootstrap.open_store(f"sqlite:///{tmp_path}/own.sqlite")) as database,
        pytest.raises(EncryptionKeyError, match="encryption create-key"),
    ):
        conversion.convert_database(database, bootstrap.STORE_TABLES)

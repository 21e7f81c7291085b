"""A purge keeps only the values that it takes to revert the nodes, and the next sync reverts them."""

import re
import sqlite3
import subprocess
import zlib
from contextlib import closing, suppress
from pathlib import Path

import pytest

from configdb_sync.api import Secret
from configdb_sync.infrastructure.store import engine
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from tests.core.overrides.commands import delete_and_purge_tenant
from tests.support.canaries import iter_packed_values
from tests.support.cloud import Cloud

pytestmark = pytest.mark.slow
NEEDED_TO_REVERT = {"replaced", "neighbor", "hidden", "rule", "sensitive", "added", "new", "edited"}
"""The canaries in the blocks that the rules have changed, before and after the change, and the one before an edit."""
sqlite_only = pytest.mark.parametrize("server", ["sqlite"])


def find_canaries(directory: Path) -> set[str]:
    """Return the canaries anywhere in the databases and their logs, also in fragments of compressed values."""
    texts = []
    for path in directory.rglob("*.sqlite*"):
        # Closing the file in this process would release the locks of its connections.
        content = subprocess.run(["cat", path], capture_output=True, check=True).stdout
        texts.append(content)
        for header in re.finditer(rb"\x78[\x01\x5e\x9c\xda]", content):
            decompressor, text = zlib.decompressobj(), b""
            with suppress(zlib.error):
                for start in range(header.start(), header.start() + 4096, 32):
                    text += decompressor.decompress(content[start : start + 32])
            texts += [text, *iter_packed_values(text)]
    return {name.decode() for text in texts for name in re.findall(rb"CANARY-([a-z]+)", text)}


@pytest.fixture
def cloud(empty_cloud: Cloud) -> Cloud:
    """A cloud with a secret in each part of a sync record."""
    cloud, overrides = empty_cloud, empty_cloud.env.overrides
    nova = {"db_password": "CANARY-replaced", "unrecognized": "CANARY-neighbor", "port": 1}
    cloud.add_node(1, nova=nova, token="CANARY-edited", motd="CANARY-hidden", api_key="CANARY-plain")
    cloud.sync()
    cloud.path(1).write_text(cloud.path(1).read_text().replace("CANARY-edited", "CANARY-edit") + "note: CANARY-drift\n")
    cloud.cli("watch")
    cloud.sync()
    overrides.set_many({"nova.db_password": "CANARY-rule", "nova.port": 2, "workers": 9}, node=1)
    overrides.set("motd", Secret("CANARY-sensitive"), node=1)
    overrides.set_many({"nova.token": "CANARY-added", "ldap": {"password": "CANARY-new"}}, node=1, new_key=True)
    cloud.sync()
    return cloud


@sqlite_only
def test_purge_leaves_only_what_a_revert_needs(cloud: Cloud, tmp_path: Path) -> None:
    assert len(find_canaries(tmp_path)) == 11
    # A running service keeps the log from being deleted, and version 0.1.0 left deleted rows in the free space.
    with closing(sqlite3.connect(tmp_path / "configdb.sqlite", isolation_level=None)) as service:
        service.executescript(
            "PRAGMA secure_delete=OFF; CREATE TABLE old AS SELECT zeroblob(900000), 'CANARY-freed'; DROP TABLE old"
        )
        with closing(cloud.env.session.open_database()):
            delete_and_purge_tenant(cloud, "admin")
            assert find_canaries(tmp_path) == NEEDED_TO_REVERT
    cloud.sync()
    assert find_canaries(tmp_path).isdisjoint({"rule", "sensitive", "added", "new"})


@sqlite_only
def test_purge_stays_queued_until_the_log_is_erased(
    cloud: Cloud, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(engine, "BUSY_SECONDS", 0)
    cloud.cli("tenant", "delete", "admin", "--retention", 0)
    with closing(sqlite3.connect(tmp_path / "configdb.sqlite", isolation_level=None)) as reader:
        reader.executescript("BEGIN; SELECT count(*) FROM sqlite_master")
        result = cloud.cli("tenant", "purge")
        assert (result.code != 0, "not erased" in result.out + result.err) == (True, True)
        reader.execute("COMMIT")
        assert cloud.cli("tenant", "repair").code == 0
        assert find_canaries(tmp_path) == NEEDED_TO_REVERT


@sqlite_only
def test_every_connection_overwrites_what_it_deletes(empty_cloud: Cloud) -> None:
    """Debian's SQLite does so by default, so it takes ``test_bundled_python`` to make this fail."""
    with closing(empty_cloud.env.session.open_database()) as database, database.connect() as connection:
        assert connection.exec_driver_sql("PRAGMA secure_delete").scalar() == 1


@pytest.mark.sample("sqlite-*", "postgresql-stage0", "tuning-box-stage1")
@pytest.mark.parametrize("stage", [(), ("--stage", "pre")])
def test_next_sync_removes_all_overrides(cloud: Cloud, stage: tuple[str, ...]) -> None:
    delete_and_purge_tenant(cloud, "admin")
    result = cloud.cli("sync", "--from", cloud.root, *stage)
    assert result.code == 0, result.out + result.err
    assert cloud.read(1)["nova"] == {"db_password": "CANARY-replaced", "unrecognized": "CANARY-neighbor", "port": 1}
    assert cloud.read(1)["motd"] == "CANARY-hidden"
    assert (cloud.read(1)["workers"], cloud.path(1, "override/node").exists()) == (2, False)
    assert cloud.cli("plan", "--exit-code").code == 0


@sqlite_only
def test_overrides_are_reverted_after_a_purge_with_damaged_rules(cloud: Cloud, tmp_path: Path) -> None:
    cloud.put_overrides(None, "bookkeeping", {"version": 1})
    delete_and_purge_tenant(cloud, "admin")
    assert find_canaries(tmp_path) == NEEDED_TO_REVERT
    cloud.sync()
    assert cloud.read(1)["nova"]["db_password"] == "CANARY-replaced"


@sqlite_only
def test_purge_erases_rules_that_cannot_be_parsed(cloud: Cloud, tmp_path: Path) -> None:
    document = cloud.read_overrides(None, "bookkeeping")
    document["rules"].append({"key": [], "value": "CANARY-damaged"})
    cloud.put_overrides(None, "bookkeeping", document)
    delete_and_purge_tenant(cloud, "admin")
    assert find_canaries(tmp_path) == NEEDED_TO_REVERT
    cloud.sync()
    assert not cloud.env.overrides.list()


@sqlite_only
def test_purge_leaves_nothing_of_a_removed_node(cloud: Cloud, tmp_path: Path) -> None:
    with closing(cloud.env.session.open_database()) as database:
        RemovedNodeStore(database, cloud.environment_id).update(["1"])
    delete_and_purge_tenant(cloud, "admin")
    assert find_canaries(tmp_path) == set()

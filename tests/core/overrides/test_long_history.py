"""Commands show who changed a key, even after many later changes, and a sync does not pay for that."""

from contextlib import closing
from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.history.undo import NoSuchEntryError
from configdb_sync.core.overrides.model.history_entries import MAX_HISTORY, MAX_KEPT_CHANGES, BlockChange, Change
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse, InProcessTransport
from tests.core.overrides.commands import delete_and_purge_tenant
from tests.support.cloud import Cloud

pytestmark = pytest.mark.slow
sqlite_only = pytest.mark.parametrize("server", ["sqlite"])


def add_changes(cloud: Cloud, count: int) -> None:
    """Record changes of the key ``noise``, in one write for each full batch."""
    block = BlockChange("astute", (), "overrides", "noise", "", "")
    with cloud.env.session.open_client() as client:
        storage = OverrideStorage.open(client, cloud.environment_id)
        for start in range(0, count, MAX_HISTORY):
            document, etag = storage.read_rules_document()
            rule_set = RuleSet.from_document(document)
            for _ in range(min(MAX_HISTORY, count - start)):
                revision, time = rule_set.revision + 1, cloud.clock.now()
                rule_set = rule_set.apply(
                    Change(revision=revision, action="API write", author="tool", time=time, blocks=(block,))
                )
            assert storage.write_rules(rule_set, document, etag)


def list_ids(cloud: Cloud, *options: object) -> list[str]:
    entries = cloud.cli("history", "list", *options, "-f", "json").json["entries"]
    return [entry["id"] for entry in entries]


@pytest.mark.sample("sqlite", "tuning-box")
def test_old_changes_are_shown_and_travel_with_a_dump(cloud: Cloud, tmp_path: Path) -> None:
    cloud.env.overrides.set("nova.port", 2, node=1, reason="ticket 1")
    cloud.env.config.override({"workers": 4}, node=2, reason="ticket 2")
    cloud.env.overrides.set("nova.port", 3, node=1)
    add_changes(cloud, 2 * MAX_HISTORY)
    assert (list_ids(cloud, "--key", "nova"), list_ids(cloud, "--key", "nova", "--limit", 1)) == (["3", "1"], ["3"])
    assert "Changed nova.port for node 1: 1 -> 2 on node 1" in cloud.cli("history", "show", 1).out
    details = cloud.cli("history", "show", 1, "-f", "json").json
    assert (details["author"], details["reason"], details["is_archived"]) == ("alice", "ticket 1", True)
    with pytest.raises(NoSuchEntryError, match="too old"):
        cloud.env.history.undo(3)
    assert cloud.cli("history", "list", "--key", "nova", "-r", "astute").code == ExitCode.USAGE

    raw_override = cloud.cli("override", "list", "-f", "json").json["overrides"][-1]
    assert (raw_override["author"], raw_override["reason"]) == ("alice", "ticket 2")
    lines = cloud.cli("lookup", "workers", "--node", 2, "--explain").out.splitlines()
    assert lines[2].strip() == "change 2 (config override) by alice, 2026-01-01 00:00 UTC: ticket 2"
    cloud.sync()

    levels = ("--level", "nodes=1", "--level", "nodes=2") if cloud.is_tuning_box else ()
    assert cloud.cli("admin", "dump", "--env", 5, *levels, tmp_path / "dump").code == 0
    assert cloud.cli("admin", "load", tmp_path / "dump", "--replace").code == 0
    new_master = cloud.add_master()
    new_master.settings.pop("configdb_database", None)
    new_master.settings.pop("configdb", None)
    assert new_master.cli("admin", "load", tmp_path / "dump").code == 0
    assert list_ids(new_master, "--key", "workers") == ["2"]


@sqlite_only
def test_sync_reads_no_more_with_a_full_history(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    sizes: list[int] = []
    send = InProcessTransport.send

    def send_and_measure(transport: InProcessTransport, request: HttpRequest) -> HttpResponse:
        response = send(transport, request)
        sizes.append(len(response.body))
        return response

    def measure_sync() -> tuple[int, int]:
        sizes.clear()
        cloud.sync()
        return len(sizes), sum(sizes)

    def read_fingerprints() -> list[object]:
        with closing(cloud.env.session.open_database()) as database, database.connect() as connection:
            return list(connection.exec_driver_sql("SELECT body FROM fingerprints WHERE node IN ('1', '2')").scalars())

    monkeypatch.setattr(InProcessTransport, "send", send_and_measure)
    add_changes(cloud, MAX_HISTORY)
    cloud.sync()
    request_count, size = measure_sync()
    old_fingerprints = read_fingerprints()
    add_changes(cloud, MAX_KEPT_CHANGES + 2 * MAX_HISTORY)
    new_request_count, new_size = measure_sync()
    assert new_request_count == request_count
    assert read_fingerprints() == old_fingerprints, "the nodes no longer looked unchanged"
    assert new_size - size < 1500  # The name and the digests of the archive's data source, and longer numbers.
    kept_count = len(cloud.env.history.list(key="noise", limit=5000).entries)
    assert MAX_KEPT_CHANGES <= kept_count < MAX_KEPT_CHANGES + 3 * MAX_HISTORY


@sqlite_only
def test_purge_erases_only_the_old_changes_of_the_tenants_data_sources(cloud: Cloud) -> None:
    for node_id in (1, 2):
        cloud.write(node_id, "globals", {"verbose": False})
    cloud.sync()
    cloud.cli("tenant", "create", "blue")
    assert cloud.cli("tenant", "move", "admin", "blue", "--env", 5, "-r", "globals").code == 0
    for key, value in (("verbose", True), ("workers", 4)):
        cloud.env.overrides.set(key, value, node=1)
        cloud.env.overrides.unset(key, node=1)
    add_changes(cloud, 2 * MAX_HISTORY)
    delete_and_purge_tenant(cloud, "blue")
    assert (list_ids(cloud, "--key", "verbose"), list_ids(cloud, "--key", "workers")) == ([], ["4", "3"])

"""Rules survive damage and moves, hide sensitive values, and cost an idle sync almost nothing."""

from contextlib import suppress
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from configdb_sync.api import Secret
from configdb_sync.basics.common.masking import Masker
from configdb_sync.core.overrides.model.rule_set import NO_RULES, DamagedRulesError
from configdb_sync.core.overrides.model.secrets import mask_bookkeeping
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse, InProcessTransport
from tests.support.cloud import Cloud

pytestmark = pytest.mark.slow

sqlite_only = pytest.mark.parametrize("server", ["sqlite"])


@pytest.mark.parametrize("server", ["sqlite", "tuning-box"])
def test_damaged_rules_document_raises_an_error_and_leaves_overrides_in_place(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=1)
    cloud.sync()
    cloud.sync()
    intact_document = cloud.read_overrides(None, "bookkeeping")
    damaged_documents: list[dict[str, Any]] = [
        {},
        {"version": 1},
        intact_document | {"version": "1"},
        intact_document | {"rules": [{"key": []}]},
    ]
    for document in damaged_documents:
        cloud.put_overrides(None, "bookkeeping", document)
        with suppress(DamagedRulesError):
            assert isinstance(cloud.env.sync().problems[0], DamagedRulesError)
        with pytest.raises(DamagedRulesError):
            cloud.env.overrides.set("workers", 5, node=2)
        with pytest.raises(DamagedRulesError):
            cloud.env.overrides.list()
        assert cloud.read(1)["workers"] == cloud.read_effective(1)["workers"] == 4


@sqlite_only
def test_lookup_does_not_mistake_a_concurrent_first_rule_for_lost_rules(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=1)
    read_rules, earlier_rules = OverrideStorage.read_rules, [NO_RULES]
    with mock.patch.object(
        OverrideStorage, "read_rules", lambda storage: earlier_rules.pop() if earlier_rules else read_rules(storage)
    ):
        lookup = cloud.env.lookup("workers", node=1)
    assert (lookup.display_value, earlier_rules) == (4, [])


@sqlite_only
def test_damaged_ledger_keeps_rendered_blocks_and_their_rules_in_effect(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=1)
    cloud.put_overrides(1, "bookkeeping", {"version": 1, "rendered": "damaged"})
    assert [warning.kind.value for warning in cloud.sync().nodes[0].plan.warnings] == []
    assert cloud.read(1)["workers"] == 4
    cloud.env.overrides.set("workers", 5, node=1)
    assert cloud.read_effective(1)["workers"] == 5


@sqlite_only
def test_an_unreadable_file_keeps_its_rendered_blocks(cloud: Cloud) -> None:
    cloud.write(1, "globals", {"net": {"mtu": 1, "gateway": "g"}})
    cloud.sync()
    cloud.env.overrides.set("net.mtu", 2, node=1)
    cloud.path(1, "globals").write_text("net: [")
    assert cloud.env.sync().problems
    assert cloud.read_effective(1, "globals") == {"net": {"mtu": 2, "gateway": "g"}}
    assert not cloud.path(1, "override/node").exists()
    assert str(cloud.env.overrides.list()[0].nodes["1"]) == "pending"


@sqlite_only
def test_dump_and_load_preserve_the_rules(cloud: Cloud, tmp_path: Path) -> None:
    cloud.env.overrides.set("nova.port", 2, role="compute")
    cloud.sync()
    assert cloud.cli("admin", "dump", "--env", 5, tmp_path / "dump").code == 0
    new_master = cloud.add_master()
    del new_master.settings["configdb_database"]
    assert new_master.cli("admin", "load", tmp_path / "dump").code == 0
    new_master.env.overrides.unset("nova.port", role="compute")
    new_master.sync(accept="configdb")
    assert cloud.read(2)["nova"]["port"] == 1


@sqlite_only
def test_a_sensitive_value_is_masked_when_set_copied_and_removed(cloud: Cloud) -> None:
    env = cloud.env
    outputs: list[object] = [env.overrides.set("nova.motd", Secret("CANARY"), node=1, new_key=True), cloud.sync()]
    cloud.write(1, "globals", {"copy": "CANARY", "url": "http://host/CANARY"})
    outputs += [cloud.sync(), env.overrides.list(), env.overrides.unset("nova.motd", node=1), env.plan(), cloud.sync()]
    assert not [output for output in outputs if "CANARY" in f"{output} {output!r}"]


@sqlite_only
def test_rules_add_no_requests_to_an_idle_sync(cloud: Cloud) -> None:
    def count_requests() -> int:
        """Return the number of requests of a sync that has nothing left to do."""
        cloud.sync()
        cloud.sync()
        cloud.command_line.requests.clear()
        cloud.sync()
        return len(cloud.command_line.requests)

    baseline = count_requests()
    cloud.env.overrides.set_many({"workers": 4, "nova.port": 2}, all_nodes=True)
    assert count_requests() == baseline


@sqlite_only
def test_repeating_a_rule_writes_nothing(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 1, all_nodes=True)
    cloud.clock.advance(60)
    cloud.command_line.pop_writes()
    assert cloud.env.overrides.set("workers", "1", all_nodes=True).change is None
    assert cloud.command_line.pop_writes() == []
    assert cloud.env.overrides.set("workers", True, all_nodes=True, change_type=True).change is not None


@sqlite_only
@pytest.mark.parametrize("has_rules", [False, True])
def test_loading_an_older_dump_removes_the_rules_that_were_set_after_it(
    cloud: Cloud, tmp_path: Path, has_rules: bool
) -> None:
    if has_rules:
        cloud.env.overrides.set("workers", 4, all_nodes=True)
        cloud.sync()
    assert cloud.cli("admin", "dump", "--env", cloud.environment_id, tmp_path / "dump").code == 0
    cloud.put_overrides(1, "override/node", {"raw": 1})
    cloud.env.overrides.set("later", 1, all_nodes=True, new_key=True)
    cloud.add_node(3)
    cloud.sync()
    assert cloud.cli("admin", "load", tmp_path / "dump", "--replace").code == 0
    assert cloud.cli("sync", "--accept-configdb").code == 0
    assert [cloud.read(node_id, "override/node") for node_id in (1, 2, 3)] == [{}, {}, {}]
    assert cloud.read_key("workers", (1, 2, 3)) == [4 if has_rules else 2] * 3


def test_rules_document_is_shown_with_only_its_secrets_masked() -> None:
    rules: Any = [{"key": ["nova", "db_password"], "value": "hunter"}, {"key": ["motd"], "value": "welcome"}]
    text = str(mask_bookkeeping({"rules": rules}, Masker(b"key")))
    assert ("hunter" in text, "welcome" in text) == (False, True)


@sqlite_only
def test_new_rule_reads_and_writes_each_document_as_rarely_as_possible(
    cloud: Cloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The number of requests for each node determines the time of ``override set --all`` in a large cloud."""
    cloud.env.overrides.set("nova.port", 2, all_nodes=True)
    requests: list[str] = []
    send = InProcessTransport.send

    def send_and_record(transport: InProcessTransport, request: HttpRequest) -> HttpResponse:
        if "/nodes/2/" in request.path and "/overrides" in request.path:
            requests.append(request.method)
        return send(transport, request)

    monkeypatch.setattr(InProcessTransport, "send", send_and_record)
    cloud.env.overrides.set("workers", 4, node=2)
    # The documents are read in batches. The ledger is written, the block is written, and the ledger is checked.
    assert requests == ["PUT", "PUT", "GET"]

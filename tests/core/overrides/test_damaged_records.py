"""A record that is damaged in any way counts as lost, never as "nothing is overridden"."""

import copy
import zlib
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any

import pytest
import sqlalchemy as sa

from configdb_sync.api import REMOVE
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import ABSENT, compress_json, decompress_json, is_json_equal
from configdb_sync.basics.hiera.writer import OriginalText
from configdb_sync.core.overrides.model.ledger import Ledger
from configdb_sync.core.overrides.model.rule_set import DamagedRulesError, RuleSet
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.sync.decide.decision import Decision
from configdb_sync.core.sync.write import apply
from configdb_sync.core.sync.write.file_content import PreparedWrite, prepare_write
from configdb_sync.errors import NodeFileError, UnknownOriginError
from configdb_sync.infrastructure.store.records import LOST_RECORD, OverriddenKey, Record, decode_record, encode_record
from configdb_sync.infrastructure.store.schema import FINGERPRINTS, RECORDS
from tests.support.cloud import Cloud

FULL_RECORD = Record(
    values_digest="v",
    file_digests=("f",),
    overridden={"nova": OverriddenKey(ABSENT, ({"port": 2},), (("nova", "port"),))},
    original_texts={"nova": OriginalText("nova: 1\n", ("d",))},
    marks={"nova": "symbol"},
    created=True,
    ambiguous_keys=("workers",),
    restored=True,
)
OWN_NOVA = {"db_password": "old", "port": 1}


@pytest.fixture
def server() -> str:
    return "sqlite"


def iter_damaged(value: Any, replacements: tuple[Any, ...] = (None, 0, "x", [], {})) -> Iterator[Any]:
    """Yield a copy of a JSON value for each field or item, at any depth, that is deleted or replaced."""
    keys = list(value) if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ()
    for key in keys:
        damaged = copy.copy(value)
        del damaged[key]
        yield damaged
        for child in (*replacements, *iter_damaged(value[key], replacements)):
            if not is_json_equal(child, value[key]):
                damaged = copy.copy(value)
                damaged[key] = child
                yield damaged


def read_values(cloud: Cloud, source: str) -> Any:
    return cloud.env.config.get(source, level="nodes=1", kind="values")


def execute(cloud: Cloud, statement: sa.Executable) -> list[Any]:
    """Run a statement in the state database, and return the first column of its result."""

    def run(connection: sa.Connection) -> list[Any]:
        result = connection.execute(statement)
        return list(result.scalars()) if result.returns_rows else []

    with closing(cloud.env.session.open_database()) as database:
        return database.write(run)


def lose_local_records(cloud: Cloud) -> None:
    execute(cloud, sa.delete(RECORDS))
    execute(cloud, sa.delete(FINGERPRINTS))


@pytest.fixture
def overridden_cloud(empty_cloud: Cloud) -> Cloud:
    """One node with an override in ``astute``, and a file that was created for another override."""
    empty_cloud.add_node(1)
    empty_cloud.sync()
    empty_cloud.env.overrides.set("nova.port", 2, node=1)
    empty_cloud.env.overrides.set("motd", "hello", node=1, data_source="globals", new_key=True)
    empty_cloud.sync()
    return empty_cloud


def assert_sync_keeps_own_values(cloud: Cloud) -> None:
    cloud.sync()
    assert read_values(cloud, "astute")["nova"] == OWN_NOVA
    assert read_values(cloud, "globals") == {}
    assert cloud.read(1)["nova"] == OWN_NOVA | {"port": 2}


def test_any_damage_makes_a_local_record_lost() -> None:
    body = encode_record(FULL_RECORD)
    bodies = [compress_json(document) for document in iter_damaged(decompress_json(body))]
    bodies += [b"", body[:-5], *map(zlib.compress, (b"{", b"{}", b"[]", b"null", b"1", b'"checksum"', b"\xff"))]
    assert [damaged for damaged in bodies if decode_record(damaged) != LOST_RECORD] == []


def iter_deletions(value: dict[str, Any]) -> Iterator[Any]:
    """Yield a few representative damages: each top-level field is deleted, and the value is emptied."""
    yield from ({key: child for key, child in value.items() if key != name} for name in value)
    yield {}


DAMAGES = pytest.mark.parametrize("damage", [iter_deletions, pytest.param(iter_damaged, marks=pytest.mark.long)])


@pytest.mark.slow
@DAMAGES
def test_no_override_is_uploaded_after_damage_to_the_only_record(
    overridden_cloud: Cloud, damage: Callable[[Any], Iterator[Any]]
) -> None:
    cloud, is_astute = overridden_cloud, RECORDS.c.data_source == "astute"
    (body,) = execute(cloud, sa.select(RECORDS.c.body).where(is_astute))
    for damaged in damage(decompress_json(body)):
        execute(cloud, sa.update(RECORDS).where(is_astute).values(body=compress_json(damaged)))
        assert_sync_keeps_own_values(cloud)


@pytest.mark.slow
def test_damaged_local_record_is_recovered_from_configdb(overridden_cloud: Cloud) -> None:
    cloud = overridden_cloud
    cloud.env.overrides.unset("nova.port", node=1)
    for table in (RECORDS, FINGERPRINTS):
        execute(cloud, sa.update(table).values(body=b"damaged"))
    assert [type(problem) for problem in cloud.env.sync().problems] == [UnknownOriginError]
    cloud.sync(accept="configdb")
    assert cloud.read(1)["nova"] == read_values(cloud, "astute")["nova"] == OWN_NOVA


@pytest.mark.slow
def test_override_that_the_record_lacks_is_not_uploaded(overridden_cloud: Cloud) -> None:
    cloud = overridden_cloud
    cloud.env.overrides.set("workers", 8, node=1)
    cloud.add_master().sync()
    cloud.sync()
    assert read_values(cloud, "astute")["workers"] == 2


@pytest.mark.slow
def test_file_that_fails_in_the_first_sync_after_a_loss_stays_suspect(cloud: Cloud) -> None:
    cloud.write(1, "globals", {"debug": False})
    cloud.sync()
    cloud.env.overrides.set("debug", True, node=1)
    cloud.sync()
    lose_local_records(cloud)
    path = cloud.path(1, "globals")
    content = path.read_bytes()
    path.write_text("[unfinished")
    assert cloud.env.sync().exit_code != ExitCode.OK
    path.write_bytes(content)
    cloud.sync()
    assert read_values(cloud, "globals") == {"debug": False}


@pytest.mark.slow
def test_override_stays_removable_after_a_failed_sync_without_records(
    overridden_cloud: Cloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    cloud = overridden_cloud
    cloud.env.overrides.unset("nova.port", node=1)
    lose_local_records(cloud)

    def fail_for_astute(decision: Decision, inherited_marks: dict[str, Any]) -> PreparedWrite:
        if decision.source.data_source == "astute":
            raise NodeFileError("failed")
        return prepare_write(decision, inherited_marks)

    with monkeypatch.context() as patch:
        patch.setattr(apply, "prepare_write", fail_for_astute)
        assert cloud.env.sync().exit_code != ExitCode.OK
    cloud.sync(accept="configdb")
    assert cloud.read(1)["nova"] == OWN_NOVA


@pytest.mark.slow
def test_moved_node_takes_no_override_along_if_its_old_record_is_lost(overridden_cloud: Cloud) -> None:
    cloud = overridden_cloud
    lose_local_records(cloud)
    cloud.environment_id = 6
    cloud.edit(1, "astute", "deployment_id: 5", "deployment_id: 6")
    assert cloud.env.sync().exit_code != ExitCode.OK
    assert "nova" not in read_values(cloud, "astute")


@pytest.mark.slow
def test_forget_keeps_the_values_of_a_file_whose_records_are_unreadable(cloud: Cloud) -> None:
    execute(cloud, sa.update(RECORDS).values(body=b"damaged"))
    cloud.remove_node(1)
    assert cloud.env.nodes.forget(remove=True).forgotten_ids == ("1",)
    with cloud.env.session.open_client() as client:
        definition_id = OverrideStorage.open(client, cloud.environment_id).definitions["astute"]
        assert client.get_values(cloud.environment_id, (("nodes", "1"),), definition_id)["nova"] == OWN_NOVA


@pytest.mark.sample("nova.port-2-block0", "nova.port-Absent.ABSENT-block2")
@pytest.mark.slow
@pytest.mark.parametrize(
    ("key", "value", "block"),
    [
        ("nova.port", 2, OWN_NOVA),
        ("nova.port", 2, {"db_password": "old"}),
        ("nova.port", REMOVE, OWN_NOVA | {"added": True}),
        ("nova.extra", 2, OWN_NOVA),
    ],
)
def test_block_from_fuel_is_not_taken_for_a_copy_whose_record_is_lost(
    empty_cloud: Cloud, key: str, value: object, block: dict[str, Any]
) -> None:
    cloud = empty_cloud
    cloud.add_node(1)
    cloud.write(1, "globals", {"debug": False})
    cloud.sync()
    cloud.env.overrides.set(key, value, node=1, data_source="globals", new_key=True)
    cloud.sync()
    lose_local_records(cloud)
    cloud.rewrite(1, "globals", nova=block)
    cloud.sync()
    assert read_values(cloud, "globals")["nova"] == block


@pytest.mark.slow
def test_no_field_of_a_rule_falls_back_to_its_default(overridden_cloud: Cloud) -> None:
    document = overridden_cloud.read_overrides(None, "bookkeeping")
    for stored_rule in document["rules"]:
        damaged_scopes = [stored_rule | {"scope": scope} for scope in iter_deletions(stored_rule["scope"])]
        for damaged in (*iter_deletions(stored_rule), *damaged_scopes):
            with pytest.raises(DamagedRulesError):
                RuleSet.from_document(document | {"rules": [damaged]})


@pytest.mark.slow
def test_damage_to_a_ledger_loses_only_that_field(overridden_cloud: Cloud) -> None:
    document = overridden_cloud.read_overrides(1, "bookkeeping")
    rendered = Ledger.from_document(document).rendered
    assert rendered
    for damaged in iter_damaged(document):
        ledger = Ledger.from_document(damaged)
        assert ledger.rendered == rendered or damaged.get("rendered") != document["rendered"]

"""``StatusReader`` on SQLite and PostgreSQL, including its cache."""

from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from unittest.mock import Mock
from urllib.parse import parse_qsl, urlsplit

import pytest
import sqlalchemy as sa

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.errors import NotFoundError, UnavailableError
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.schema import NODES, OPEN_PROBLEMS, RECORDS, RUNS
from configdb_sync.infrastructure.store.sync_states import read_matrix
from configdb_sync.operations.findings.model import Finding, FindingKind
from configdb_sync.operations.findings.store import FindingStore
from configdb_sync.operations.status import queries
from configdb_sync.operations.status.documents import DocumentReader
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.operations.status.parameters import MatrixQuery, SearchQuery
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.views.environments import list_environments
from configdb_sync.operations.status.views.findings import list_findings
from configdb_sync.operations.status.views.matrix import get_matrix
from configdb_sync.operations.status.views.runs import list_runs
from configdb_sync.tenant_service.parameters import convert_query
from configdb_sync.tenants.parameters import NumberedPageQuery
from configdb_sync.tenants.registry import Registry
from tests.operations.status.filled_environment import SOURCES, insert_environment_records
from tests.support.clocks import ManualClock

ENV = 4242
LEVELS = (("nodes", "%{uid}"),)


@pytest.fixture
def database(database_url: str) -> Iterator[Database]:
    with closing(open_store(database_url)) as store:

        def delete_rows(connection: sa.Connection) -> None:
            for table in (NODES, RECORDS, OPEN_PROBLEMS, RUNS):
                connection.execute(sa.delete(table).where(table.c.environment == ENV))
            connection.execute(sa.text("DELETE FROM run_nodes"))

        store.write(delete_rows)
        yield store


def create_history(database: Database, levels: tuple[tuple[str, str], ...] = LEVELS) -> StatusHistory:
    return StatusHistory(database, SystemClock(), levels)


@pytest.fixture
def reader(database: Database, database_url: str, registry: Registry) -> StatusReader:
    insert_environment_records(database_url, ENV, node_count=12)
    documents = Mock(spec=DocumentReader)
    outage = UnavailableError("ConfigDB is unavailable")
    documents.get_client.side_effect = documents.list_override_documents.side_effect = outage
    documents.list_overrides.side_effect = documents.load_inventory.side_effect = NotFoundError("no such environment")
    return StatusReader(registry, create_history(database), documents)


def test_environments_are_listed_with_their_last_run(reader: StatusReader) -> None:
    (environment,) = list_environments(reader, NumberedPageQuery()).environments
    assert (environment.environment, environment.status, environment.data_source_count) == (ENV, "ERROR", len(SOURCES))
    run = environment.last_run
    assert run is not None
    assert (run.outcome, run.failed_node_count, run.duration_seconds) == ("PARTIAL", 1, 19)


def test_matrix_lists_failed_nodes_first(reader: StatusReader) -> None:
    rows = get_matrix(reader, ENV, MatrixQuery()).view.nodes
    assert [row.node for row in rows] == ["3", *(str(number) for number in range(1, 13) if number != 3)]
    statuses = {row.node: dict(zip(SOURCES, row.statuses, strict=True)) for row in rows}
    assert (statuses["3"]["globals"], statuses["3"]["astute"]) == ("ERROR", "ACTIVE")
    assert statuses["7"]["override/node"] is None
    assert [row.node for row in get_matrix(reader, ENV, MatrixQuery(status="ERROR")).view.nodes] == ["3"]
    assert [row.node for row in get_matrix(reader, ENV, MatrixQuery(state=State.FAILED)).view.nodes] == ["3"]
    (problem,) = get_matrix(reader, ENV, MatrixQuery()).view.nodes[0].problems
    assert (problem.data_source, problem.message) == ("globals", "the file changed")


def test_runs_are_paginated(reader: StatusReader) -> None:
    page = list_runs(reader, ENV, NumberedPageQuery(limit=3))
    runs = page.runs
    while page.runs_next is not None:
        query = convert_query(dict(parse_qsl(urlsplit(page.runs_next).query)), NumberedPageQuery)
        page = list_runs(reader, ENV, query)
        assert len(page.runs) <= 3
        runs += page.runs
    assert [run.transferred_bytes for run in runs] == [1000 * number for number in range(10, 0, -1)]


def test_matrix_is_cached_until_the_data_changes(
    reader: StatusReader, database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    spy = Mock(wraps=read_matrix)
    monkeypatch.setattr(queries, "read_matrix", spy)
    first_result = get_matrix(reader, ENV, MatrixQuery())
    second_result = get_matrix(reader, ENV, MatrixQuery())
    assert spy.call_count == 1
    assert list(map(id, second_result.view.nodes)) == list(map(id, first_result.view.nodes)), "the rows are reused"
    assert second_result.cache_version == first_result.cache_version

    def delete_problems(connection: sa.Connection) -> None:
        connection.execute(sa.delete(OPEN_PROBLEMS).where(OPEN_PROBLEMS.c.environment == ENV))

    database.write(delete_problems)
    assert get_matrix(reader, ENV, MatrixQuery()).cache_version != first_result.cache_version
    assert spy.call_count == 2
    assert get_matrix(reader, ENV, MatrixQuery(status="ERROR")).view.nodes == []


@pytest.mark.parametrize(
    ("levels", "expected"),
    [
        (LEVELS, (("nodes", "7"),)),
        ((("cluster", "%{deployment_id}"), ("nodes", "%{uid}")), (("cluster", "5"), ("nodes", "7"))),
        ((("nodes", "%{fqdn}"),), (("nodes", "node-7.x"),)),
        ((("rack", "%{network_metadata.rack}"), ("nodes", "%{uid}")), None),
        ((("all", "x"),), (("all", "x"),)),
    ],
)
def test_node_levels_fall_back_to_the_settings(levels: tuple[tuple[str, str], ...], expected: object) -> None:
    status_history = create_history(None, levels)
    get_client = Mock(side_effect=UnavailableError("ConfigDB is unavailable"))
    addresses = status_history.get_addresses(5, get_client, cache_version=None)
    assert addresses.resolve_node("7", "node-7.x") == expected


def test_findings_are_counted_and_listed_after_they_are_resolved(reader: StatusReader, database: Database) -> None:
    clock = ManualClock()
    store = FindingStore(database, clock)
    store.save(ENV, [Finding(ENV, FindingKind.RUN_FAILED, "text")], lambda _: True)
    assert list_environments(reader, NumberedPageQuery()).environments[0].finding_count == 1
    store.resolve(ENV, lambda _: True)
    assert list_environments(reader, NumberedPageQuery()).environments[0].finding_count == 0
    assert list_findings(reader, ENV, SearchQuery()).resolved == []
    history = replace(reader.history, clock=clock)
    (finding,) = list_findings(replace(reader, history=history), ENV, SearchQuery()).resolved
    assert finding.kind == "run-failed"
    store.resolve(ENV, lambda _: True)


def test_findings_are_filtered_by_text(reader: StatusReader, database: Database) -> None:
    store = FindingStore(database, ManualClock())
    store.save(ENV, [Finding(ENV, FindingKind.RUN_FAILED, "the bus is down")], lambda _: True)
    # An empty field must not be searched as the text "None".
    assert [list_findings(reader, ENV, SearchQuery(text=text)).count for text in ("BUS", "None")] == [1, 0]
    store.resolve(ENV, lambda _: True)

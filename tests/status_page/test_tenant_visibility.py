"""A tenant sees only its own nodes, including in counts and outcomes (T12)."""

from __future__ import annotations

import itertools
import json
from collections.abc import Iterator
from contextlib import closing

import pytest
import sqlalchemy as sa

from configdb_sync.settings.state_directory import StateDirectory
from configdb_sync.store.bootstrap import open_store
from configdb_sync.store.schema import RECORDS, RUN_NODES, RUNS
from configdb_sync.tenants.registry import Registry, open_registry
from configdb_sync.tenants.rows import ChangeInfo
from tests.status_page.filled_environment import create_environment_records
from tests.support.command_line import CommandLine
from tests.tenants.support import Api, read_public_port, run_tenant_service

BASE_URL = "/v1.0/b/environments/1"
OTHER_NODES_RUN = "req-00000000-0000-4000-8000-00000000abcd"


@pytest.fixture(scope="module")
def tenant_client(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Api]:
    """A client of tenant ``b``, whose data source is on nodes 1 and 2 of five. The newest run covers only node 3."""
    state = tmp_path_factory.mktemp("own") / "state"
    create_environment_records(state, environment_id=1, node_count=5, run_count=4)
    url = StateDirectory(state).database_url
    with closing(Registry(open_registry(url))) as registry:
        change = ChangeInfo("test", "here", "req-test", 1)
        registry.put(change, "b", None)
        registry.register(change, "b", 1, {"private": None})

    def insert_rows(connection: sa.Connection) -> None:
        record = {"source": "generated", "environment": 1, "data_source": "private", "run": "r", "body": b"x"}
        connection.execute(sa.insert(RECORDS), [{**record, "node": node} for node in ("1", "2")])
        run_info = {"environment": 1, "source": "generated", "author": "root", "host": "fuel", "pid": 1, "kind": "sync"}
        result = {"started": 1.8e9, "finished": 1.8e9 + 5, "outcome": "PARTIAL", "exit": 3, "nodes": 1}
        connection.execute(sa.insert(RUNS).values(id=OTHER_NODES_RUN, **run_info, **result))
        node_result = {
            "run": OTHER_NODES_RUN,
            "node": "3",
            "outcome": "failed",
            "uploads": 0,
            "writes": 0,
            "problems": 1,
        }
        connection.execute(sa.insert(RUN_NODES).values(**node_result))

    with closing(open_store(url)) as database:
        database.write(insert_rows)
    with run_tenant_service(state, "--public", "127.0.0.1:0", "--public-page", "--drivers", "none") as (_, process):
        token = CommandLine(state)("tenant", "token", "b").out.strip()
        yield Api(read_public_port(process), token)


def test_runs_cover_only_the_tenants_nodes(tenant_client: Api) -> None:
    first_page = tenant_client.get(f"{BASE_URL}/runs?limit=2").json
    runs = [*first_page["runs"], *tenant_client.get(first_page["runs_next"]).json["runs"]]
    assert len(runs) == 4, "the run on other nodes must be hidden"
    for run in runs:
        assert (run["node_count"], run["failed_node_count"], run["outcome"]) == (2, 0, "OK")
        details = tenant_client.get(run["links"]["self"]).json
        assert {key: value for key, value in details.items() if key in run} == run
        assert [node["node"] for node in details["nodes"]] == ["1", "2"]


def test_run_on_other_tenants_nodes_gives_the_same_404_as_a_missing_run(tenant_client: Api) -> None:
    missing_run = tenant_client.get(f"{BASE_URL}/runs/req-00000000-0000-4000-8000-00000000dead")
    hidden_run = tenant_client.get(f"{BASE_URL}/runs/{OTHER_NODES_RUN}")
    assert (hidden_run.status, hidden_run.json["error"]["message"]) == (404, missing_run.json["error"]["message"])


@pytest.mark.parametrize("target", [f"{BASE_URL}/matrix", f"{BASE_URL}/matrix?node=node&limit=1"])
def test_matrix_and_its_last_run_cover_only_the_tenants_nodes(tenant_client: Api, target: str) -> None:
    matrix = tenant_client.get(target).json
    assert (matrix["node_count"], matrix["last_run"]["node_count"], matrix["last_run"]["outcome"]) == (2, 2, "OK")
    assert {row["node"] for row in matrix["nodes"]} <= {"1", "2"}


def test_no_response_mentions_other_nodes(tenant_client: Api) -> None:
    targets = ["/v1.0/b", "/v1.0/b/environments", "/v1.0/b/resources", BASE_URL, f"{BASE_URL}/resources"]
    targets += [f"{BASE_URL}/runs", f"{BASE_URL}/matrix", f"{BASE_URL}/resources/private"]
    for target in targets:
        response = tenant_client.get(target)
        assert response.status == 200, target
        text = json.dumps(response.json)
        for forbidden_text in (
            "node-3",
            "node-4",
            '"3"',
            "globals",
            OTHER_NODES_RUN,
            "PARTIAL",
            "fuel",
            "the file changed",
        ):
            assert forbidden_text not in text, (target, forbidden_text)
        counts = itertools.chain.from_iterable(_find_integers(response.json, name) for name in ("nodes", "node_count"))
        assert set(counts) <= {2}, target


def _find_integers(value: object, key_name: str) -> Iterator[int]:
    """Yield the integers that are stored under the key ``key_name`` at any depth of a JSON value."""
    if isinstance(value, dict):
        for key, child in value.items():
            if key == key_name and isinstance(child, int):
                yield child
            yield from _find_integers(child, key_name)
    elif isinstance(value, list):
        for child in value:
            yield from _find_integers(child, key_name)

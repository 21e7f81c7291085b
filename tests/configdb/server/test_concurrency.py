"""Concurrent writers: no acknowledged write is lost, and no request fails with a 5xx."""

from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest

from configdb_sync.configdb.server.contents import MIN_BLOCK_CHARS
from configdb_sync.configdb.server.messages import ServerLimits
from tests.configdb.server.helpers import count_rows, run_in_threads
from tests.support.configdb_server import NODE, ROOT, Api

WRITER_COUNT = 20


def run_concurrently(send_request: Callable[[int], int], thread_count: int = WRITER_COUNT) -> Counter[int]:
    """Call ``send_request`` in ``thread_count`` threads at once, and count the status codes that it returns."""
    return Counter(run_in_threads(send_request, thread_count))


@pytest.mark.slow
@pytest.mark.parametrize("url", [f"{NODE}/values", f"{ROOT}/overrides"])
def test_concurrent_first_writes_each_add_a_version(server: Api, url: str) -> None:
    assert run_concurrently(lambda number: server.put(url, {"a": number}).status_code) == {204: WRITER_COUNT}
    history = server.request_ok("GET", url + "/history")
    assert [entry["version"] for entry in history] == list(range(WRITER_COUNT, 0, -1))
    stored_numbers = {server.request_ok("GET", f"{url}?version={entry['version']}")["a"] for entry in history}
    assert stored_numbers == set(range(WRITER_COUNT))
    assert server.request_ok("GET", url) == server.request_ok("GET", f"{url}?version={WRITER_COUNT}")


def test_only_one_of_many_conditional_writes_succeeds(server: Api) -> None:
    headers = {"If-None-Match": "*"}
    statuses = run_concurrently(lambda number: server.put(NODE + "/values", {"a": number}, headers=headers).status_code)
    assert statuses == {204: 1, 412: WRITER_COUNT - 1}


def test_values_and_overrides_can_be_written_concurrently(server: Api) -> None:
    kinds = ("values", "overrides")
    assert run_concurrently(lambda number: server.put(f"{NODE}/{kinds[number % 2]}", {"a": 1}).status_code) == {
        204: WRITER_COUNT
    }
    assert server.request_ok("GET", NODE + "/values") == server.request_ok("GET", NODE + "/overrides") == {"a": 1}


def test_concurrent_key_updates_are_all_kept(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {})
    url = NODE + "/values/keys/set"
    assert run_concurrently(lambda number: server.put(url, [[f"k{number}", number]]).status_code) == {204: WRITER_COUNT}
    assert server.request_ok("GET", NODE + "/values") == {f"k{number}": number for number in range(WRITER_COUNT)}


@pytest.mark.slow
def test_concurrent_writes_to_different_documents_succeed(server: Api) -> None:
    for number in range(WRITER_COUNT):
        server.request_ok("POST", "/resource_definitions", {"name": f"s{number}", "component_id": 1})
    url = "/environments/5/cluster/c1/nodes/{}/resources/{}/values"
    assert run_concurrently(lambda number: server.put(url.format("new", f"s{number}"), {"a": number}).status_code) == {
        204: WRITER_COUNT
    }
    assert run_concurrently(lambda number: server.put(url.format(number, "s0"), {"a": 1}).status_code) == {
        204: WRITER_COUNT
    }
    assert run_concurrently(lambda number: server.get(url.format(number, "s1") + "?effective").status_code) == {
        200: WRITER_COUNT
    }
    for number in range(WRITER_COUNT):
        assert server.request_ok("GET", url.format("new", f"s{number}")) == {"a": number}


@pytest.mark.slow
def test_concurrent_creation_succeeds_only_once(server: Api) -> None:
    empty_environment: dict[str, Any] = {"components": [], "hierarchy_levels": []}
    expected_statuses = {201: 1, 409: WRITER_COUNT - 1}
    assert run_concurrently(lambda _: server.post("/components", {"name": "x"}).status_code) == expected_statuses
    assert (
        run_concurrently(lambda _: server.post("/environments", {"id": 77, **empty_environment}).status_code)
        == expected_statuses
    )
    definition = {"name": "d", "component_id": 1}
    assert run_concurrently(lambda _: server.post("/resource_definitions", definition).status_code) == expected_statuses
    assert run_concurrently(lambda _: server.post("/environments", empty_environment).status_code, 8) == {201: 8}


@pytest.mark.slow
def test_cleanup_never_deletes_a_block_that_another_writer_reuses(make_server: Callable[..., Api]) -> None:
    api = make_server(limits=ServerLimits(max_versions=1))
    api.create_sample_environment()

    def write_repeatedly(number: int) -> set[int]:
        url = f"/environments/5/cluster/{number % 4}/resources/globals/values"
        documents = ({"a": [(number + iteration) % 3, "x" * MIN_BLOCK_CHARS]} for iteration in range(12))
        return {api.put(url, document).status_code for document in documents}

    # Eight writers cycle four documents through the same three blocks.
    assert run_in_threads(write_repeatedly, 8) == [{204}] * 8
    for cluster_number in range(4):
        url = f"/environments/5/cluster/{cluster_number}/resources/globals/values"
        assert api.request_ok("GET", url)["a"][0] in range(3)
        assert len(api.request_ok("GET", url + "/history")) <= 8  # Every eighth write prunes the versions.


@pytest.mark.slow
def test_block_is_deleted_when_concurrent_writers_remove_its_last_references(
    make_server: Callable[..., Api], database_url: str
) -> None:
    """A sync prunes the same version of every node at the same time."""
    api = make_server(limits=ServerLimits(max_versions=1))
    api.create_sample_environment()

    def write(version: int, node_number: int) -> int:
        url = NODE.replace("n1", f"n{node_number}") + "/values"
        return api.put(url, {"a": [version, "x" * MIN_BLOCK_CHARS]}).status_code

    for version in range(32):
        assert run_in_threads(partial(write, version), 4) == [204] * 4
    assert count_rows(database_url, "blocks") == 1


def test_writes_during_environment_deletion_succeed_or_return_404(server: Api) -> None:
    def delete_or_write(number: int) -> int:
        if number == 0:
            return server.delete("/environments/5").status_code
        return server.put(NODE.replace("n1", f"n{number}") + "/values", {"a": number}).status_code

    assert set(run_concurrently(delete_or_write)) <= {204, 404}
    assert server.get("/environments/5").status_code == 404

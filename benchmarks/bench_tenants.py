"""The tenant admin API relative to Keystone, and how it scales with the number of tenants and data sources."""

import itertools
import os
import statistics
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, closing
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import requests
import sqlalchemy as sa
from msgspec.structs import replace

from benchmarks.load import Workload, measure_rates
from benchmarks.measurement import Measurement, Summary, main, require
from benchmarks.processes import time_call
from benchmarks.servers import Server, run_tenant_service
from configdb_sync.infrastructure.store import tenant_schema
from configdb_sync.tenants.lifecycle import MAX_TENANTS
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry, open_registry
from configdb_sync.tenants.rows import ChangeInfo
from tests.peers import keystone, postgresql
from tests.support.tenant_urls import build_move_url

SMALL_TENANT_COUNT = 1000
LARGE_TENANT_COUNT = MAX_TENANTS - 2000
"""The limit leaves room for the tenants that the benchmark creates."""
DATA_SOURCE_COUNTS = (10, 10_000)

_timestamps = itertools.count(1)


def measure(full: bool) -> Iterator[Measurement]:
    """Run every scenario on SQLite and on PostgreSQL."""
    require(postgresql.get_skip_reason())
    with tempfile.TemporaryDirectory() as temporary_dir, postgresql.run_cluster(durable=True) as cluster:
        directory = Path(temporary_dir)
        (directory / "keystone").mkdir()
        launcher = str(Path(__file__).with_name("keystone_server.py"))
        databases: dict[str, Callable[[str], str]] = {
            "SQLite": lambda database: f"sqlite:///{directory}/{database}.sqlite",
            "PostgreSQL": cluster.create,
        }
        with keystone.run_server(directory / "keystone", launcher) as identity_service:
            for backend, create_database in databases.items():
                for measurement in (
                    _compare_with_keystone(directory, create_database("rates"), identity_service, full),
                    *_measure_scaling(directory, create_database, LARGE_TENANT_COUNT if full else 50_000),
                    *_measure_moves(directory, create_database("moves")),
                ):
                    yield replace(measurement, name=f"{backend}: {measurement.name}")


def _run_unthrottled_service(directory: Path, database_url: str) -> AbstractContextManager[Server]:
    return run_tenant_service(directory / "state", "--database", database_url, "--admin-rate", "0")


def _create_change_info() -> ChangeInfo:
    return ChangeInfo("bench", "localhost", "req-bench", next(_timestamps))


def _format_tenant_id(number: int) -> str:
    """Return a 60-character ID. Consecutive numbers give IDs that sort far apart."""
    scrambled_number = number * 2654435761 % 2**32  # Knuth's multiplicative hash
    return f"{scrambled_number:010d}-{number:09d}".ljust(60, "t")


def _insert_tenants(database_url: str, count: int) -> None:
    metadata = '{"project_id": "' + "x" * 32 + '"}'

    def insert_batch(first_number: int, connection: sa.Connection) -> None:
        numbers = range(first_number, min(first_number + 50_000, count))
        rows = [
            {"id": _format_tenant_id(number), "created": 1, "updated": 1, "metadata": metadata} for number in numbers
        ]
        connection.execute(sa.insert(tenant_schema.TENANTS), rows)

    with closing(Registry(open_registry(database_url))) as registry:
        for first_number in range(0, count, 50_000):
            registry.database.write(partial(insert_batch, first_number))


def _compare_with_keystone(
    directory: Path, database_url: str, identity_service: keystone.Keystone, full: bool
) -> Measurement:
    """Compare GET of a tenant with Keystone's GET of a project. Both get the same token and have two workers.

    Both cache tokens. Keystone always runs on SQLite, with one thread per worker and its cache on.
    """
    _insert_tenants(database_url, 100)
    headers = {"X-Auth-Token": identity_service.issue_token()}
    projects = requests.get(f"{identity_service.url}/projects", headers=headers, timeout=30).json()["projects"]
    keystone_port = urlsplit(identity_service.url).port
    assert keystone_port is not None
    # With a long --max-age, the status drivers run only during the warm-up.
    options = ("--database", database_url, "--auth", "keystone", "--max-age", "600")
    with run_tenant_service(directory / "state", *options, environ=os.environ | identity_service.environ) as server:
        workloads = [
            Workload(server.port, "GET", [f"/v1.0/{_format_tenant_id(number)}" for number in range(100)], headers),
            Workload(keystone_port, "GET", [f"/v3/projects/{projects[0]['id']}"], headers),
        ]
        measure_rates(workloads, seconds=1, rounds=2)  # warm-up
        rates = measure_rates(workloads, seconds=0.3, rounds=30 if full else 10)
    rate, keystone_rate = (statistics.median(samples) for samples in rates)
    detail = f"{rate:.0f} and {keystone_rate:.0f} requests/s"
    return Measurement("GET rate / Keystone", rate / keystone_rate, minimum=3, detail=detail, summary=Summary.TENANT)


def _time_alternately(calls: Sequence[Callable[[int], None]], calls_per_round: int) -> list[tuple[float, float]]:
    """Make the calls in turn, each time with a new number, and return their (median, 99th percentile) seconds.

    Other load on the machine inflates the slowest calls, so the percentile is that of the best of five rounds.
    """
    call_numbers = itertools.count()

    def run_round() -> list[tuple[float, ...]]:
        times_by_number = [
            [time_call(partial(call, number)) for call in calls]
            for number in itertools.islice(call_numbers, calls_per_round)
        ]
        return list(zip(*times_by_number, strict=True))

    run_round()  # warm-up
    return [
        (
            statistics.median(itertools.chain(*rounds)),
            min(sorted(times)[int(calls_per_round * 0.99)] for times in rounds),
        )
        for rounds in zip(*(run_round() for _ in range(5)), strict=True)
    ]


def _measure_scaling(directory: Path, create_database: Callable[[str], str], large_count: int) -> Iterator[Measurement]:
    """Compare the latency of each request with ``large_count`` tenants and with a thousand."""
    small_url, large_url = create_database("small"), create_database("large")
    _insert_tenants(small_url, SMALL_TENANT_COUNT)
    _insert_tenants(large_url, large_count)
    os.sync()  # otherwise the first writes would wait for the inserted rows

    def send_request(request_kind: str, server: Server, tenant_count: int, number: int) -> None:
        # Multiplying by a prime spreads the requests over all tenants.
        tenant, other_tenant = (_format_tenant_id(index * 7919 % tenant_count) for index in (number, number + 1))
        paths_by_kind = {
            "GET": f"/v1.0/{tenant}",
            "PUT": f"/v1.0/new-{number}",
            "list": f"/v1.0?marker={tenant}",
            "move action": build_move_url(ResourcePath(tenant), other_tenant),
        }
        server.request("PUT" if request_kind == "PUT" else "GET", paths_by_kind[request_kind])

    with (
        _run_unthrottled_service(directory, small_url) as small_server,
        _run_unthrottled_service(directory, large_url) as large_server,
    ):
        for request_kind in ("GET", "PUT", "list", "move action"):
            calls = [
                partial(send_request, request_kind, small_server, SMALL_TENANT_COUNT),
                partial(send_request, request_kind, large_server, large_count),
            ]
            (small_median, small_p99), (large_median, large_p99) = _time_alternately(calls, calls_per_round=200)
            yield _build_time_ratio(
                f"{request_kind}, median, {large_count} tenants / 1000", large_median, small_median, maximum=1.5
            )
            yield _build_time_ratio(
                f"{request_kind}, 99th percentile, {large_count} tenants / 1000", large_p99, small_p99, maximum=3
            )


def _measure_moves(directory: Path, database_url: str) -> Iterator[Measurement]:
    """Compare moving a tenant that has 10,000 data sources with moving one that has 10."""
    move_times: dict[int, list[float]] = {count: [] for count in DATA_SOURCE_COUNTS}
    merge_times: dict[int, list[float]] = {count: [] for count in DATA_SOURCE_COUNTS}
    with closing(Registry(open_registry(database_url))) as registry:

        def time_move(source: str, destination: str) -> float:
            return time_call(partial(registry.move, _create_change_info(), [ResourcePath(source)], destination))

        for round_number, count in itertools.product(range(5), DATA_SOURCE_COUNTS):
            source, destination = f"source-{count}-{round_number}", f"destination-{count}-{round_number}"
            for tenant in (source, destination):
                registry.put(_create_change_info(), tenant, None)
            environment_id = count + round_number
            data_sources = dict.fromkeys(f"data-source-{number}" for number in range(count))
            registry.register(_create_change_info(), source, environment_id, data_sources)
            move_times[count] += [time_move(source, destination), time_move(destination, source)]
            # Once both tenants have the environment, a move merges the data sources.
            registry.register(_create_change_info(), destination, environment_id, {"another": None})
            merge_times[count].append(time_move(source, destination))
    for name, times, maximum in (("move", move_times, 20), ("merge", merge_times, 35)):
        small_seconds, large_seconds = (statistics.median(times[count]) for count in DATA_SOURCE_COUNTS)
        yield _build_time_ratio(f"{name}, 10,000 data sources / 10", large_seconds, small_seconds, maximum)

    with _run_unthrottled_service(directory, database_url) as server:

        def get_move_action(count: int, _number: int) -> None:
            server.request("GET", build_move_url(ResourcePath(f"destination-{count}-0"), f"source-{count}-0"))

        (small_seconds, _), (large_seconds, _) = _time_alternately(
            [partial(get_move_action, count) for count in DATA_SOURCE_COUNTS], calls_per_round=100
        )
    yield _build_time_ratio("move action, 10,000 data sources / 10", large_seconds, small_seconds, maximum=3)


def _build_time_ratio(name: str, seconds: float, baseline_seconds: float, maximum: float) -> Measurement:
    detail = f"{seconds * 1000:.2f} ms and {baseline_seconds * 1000:.2f} ms"
    return Measurement(name, seconds / baseline_seconds, maximum=maximum, detail=detail)


if __name__ == "__main__":
    main(measure)

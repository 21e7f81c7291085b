"""The status page of an environment with 1000 nodes, relative to one with 10."""

import statistics
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from benchmarks.measurement import Measurement, main, require
from benchmarks.processes import CLI, measure_command, time_call
from benchmarks.servers import Server, run_tenant_service
from benchmarks.trees import write_environment
from configdb_sync.operations.status.file_states import MAX_AWAITED_NODES
from tests.operations.status.filled_environment import create_environment_records
from tests.peers import browser

SMALL_NODE_COUNT, LARGE_NODE_COUNT = 10, 1000
"""Node counts, which are also the IDs of the two environments."""

SYNCED_ENVIRONMENT_ID = 5
WARMUP_ROUNDS = 2
FIRST_PAINT_SCRIPT = """
const done = arguments[0];
new PerformanceObserver((list) => done(list.getEntries()[0].startTime)).observe({type: "paint", buffered: true});
"""


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the response time of the service, and the time to the first paint in Chromium."""
    require(browser.get_skip_reason())
    with tempfile.TemporaryDirectory() as directory:
        state = Path(directory, "state")
        for node_count in (SMALL_NODE_COUNT, LARGE_NODE_COUNT):
            create_environment_records(state, node_count, node_count)
        synced_count = LARGE_NODE_COUNT if full else 2 * MAX_AWAITED_NODES
        _sync_and_override(Path(directory), SYNCED_ENVIRONMENT_ID, synced_count)
        with run_tenant_service(state, "--admin-rate", "0", "--workers", "1") as server:

            def time_response(path: str) -> float:
                return time_call(partial(server.request, "GET", path))

            yield _compare_page_sizes("response time", time_response, rounds=60 if full else 15, maximum=10)
            yield from _measure_overridden_environment(server, state, synced_count)

            with browser.run_browser(Path(directory, "profile")) as driver:
                driver.get(f"{server.url}/status")
                token_field = driver.find_element("name", "token")
                token_field.send_keys(server.headers["X-Auth-Token"])
                token_field.submit()

                def time_first_paint(path: str) -> float:
                    driver.get(server.url + path)
                    return float(driver.execute_async_script(FIRST_PAINT_SCRIPT)) / 1000

                yield _compare_page_sizes("first paint", time_first_paint, rounds=5, maximum=None)


def _sync_and_override(directory: Path, environment_id: int, node_count: int) -> None:
    """Sync an environment of small nodes, and leave an override pending on all of them."""
    write_environment(directory / "trees", node_count, environment_id, listed_nodes=3)
    for arguments in (("sync", "--from", str(directory / "trees")), ("override", "set", "debug=true", "--all")):
        measure_command(*CLI, *arguments, "--env", str(environment_id), "--state", directory / "state")


def _measure_overridden_environment(server: Server, state: Path, node_count: int) -> Iterator[Measurement]:
    """Yield the response times once the overrides have been read, relative to a command that reads each node."""

    def time_page(path: str) -> float:
        return time_call(partial(server.request, "GET", f"/status/environments/{SYNCED_ENVIRONMENT_ID}{path}"))

    time_page("/overrides")
    find_command = (*CLI, "find", "debug", "--env", str(SYNCED_ENVIRONMENT_ID), "--state", state)
    baseline_seconds = measure_command(*find_command).seconds
    # Only the search has to read each node, as the baseline does.
    for name, path, maximum in (
        ("matrix", "", 0.25),
        ("node", "/nodes/2", 0.25),
        ("overrides", "/overrides", 0.25),
        ("search", "/search?text=debug", 2),
    ):
        seconds = statistics.median(time_page(path) for _ in range(3))
        yield Measurement(
            f"{name} / find, {node_count} overridden nodes",
            seconds / baseline_seconds,
            maximum=maximum,
            detail=f"{seconds * 1000:.0f} ms and {baseline_seconds * 1000:.0f} ms",
        )


def _compare_page_sizes(
    name: str, time_page: Callable[[str], float], rounds: int, maximum: float | None
) -> Measurement:
    """Return the median time for the large environment's page, relative to the small one's."""
    time_pairs = [
        [time_page(f"/status/environments/{node_count}") for node_count in (SMALL_NODE_COUNT, LARGE_NODE_COUNT)]
        for _ in range(WARMUP_ROUNDS + rounds)
    ]
    small_seconds, large_seconds = (statistics.median(times) for times in zip(*time_pairs[WARMUP_ROUNDS:], strict=True))
    detail = f"{large_seconds * 1000:.1f} ms and {small_seconds * 1000:.1f} ms"
    return Measurement(
        f"{name}, {LARGE_NODE_COUNT} nodes / {SMALL_NODE_COUNT}",
        large_seconds / small_seconds,
        maximum=maximum,
        detail=detail,
    )


if __name__ == "__main__":
    main(measure)

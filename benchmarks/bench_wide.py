"""The CPU time of every command and route, relative to an earlier commit (embedded ConfigDB, SQLite, directories).

The clouds have uneven roles, 300 rules from three tools, and a history. The two versions take turns at each case, on
clouds of their own. Commands include Python's startup. A request counts only the server's time, so a GET is sent three
times: once with cold caches, and twice with warm ones. A case that the earlier commit lacks is shown in seconds.
"""

import argparse
import math
import statistics
import sys
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

from benchmarks import bench_hiera, wide_cases
from benchmarks.installation import CHECKOUT, CaseError, Installation, Service, export_commit
from benchmarks.measurement import Measurement, main
from benchmarks.servers import Server
from benchmarks.trees import ENVIRONMENT_ID
from benchmarks.wide_cases import Case

BASELINE = "6e105169"
"""Release 0.1.5."""
SMALL, LARGE = 20, 200
"""The goals apply to ``LARGE`` nodes. A constant cost may grow by ``MAX_GROWTH`` from ``SMALL`` to ``LARGE``."""
MAX_GROWTH = 1.5
MAX_RULE_GROWTH = 12
_GET_COUNT = 3
_POLL_COUNT = 5

type Row = tuple[Case, float, float | None]
"""A case, its seconds, and those of the baseline."""


def parse_options() -> argparse.Namespace:
    """Return the commit to compare with, and the numbers of nodes."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--baseline", default=BASELINE)
    parser.add_argument("--nodes", type=int, action="append")
    options, _ = parser.parse_known_args()
    return options


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the ratio of each case at each size, and the growth of the costs that must be constant."""
    options = parse_options()
    sizes = options.nodes or ((3, LARGE, 1000) if full else (3,))
    with tempfile.TemporaryDirectory() as directory:
        earlier = export_commit(options.baseline, Path(directory))
        for count in sizes:
            yield from _compare(_take_medians(_measure_clouds((CHECKOUT, count), (earlier, count))), count)
    if LARGE in sizes:
        # A machine's speed drifts, so the two sizes take turns as the two versions do.
        for case, seconds, small in _take_medians(_measure_clouds((CHECKOUT, LARGE), (CHECKOUT, SMALL))):
            if case.is_constant and small:
                name, detail = f"{LARGE} / {SMALL} nodes: {case}", f"{seconds:.3f} s and {small:.3f} s"
                yield Measurement(name, seconds / small, maximum=MAX_GROWTH, detail=detail)

    few, many = (_time_large_rule_set(count) for count in ((200, 2000) if full else (20, 200)))
    for name, seconds in many.items():
        yield Measurement(f"ten times the rules: {name}", seconds / few[name], maximum=MAX_RULE_GROWTH)


def _time_large_rule_set(count: int) -> dict[str, float]:
    """Return the seconds of each step with one tool's service options on three nodes."""
    with tempfile.TemporaryDirectory() as directory:
        installation = Installation(CHECKOUT, Path(directory))
        installation.write_cloud(3)
        installation.write_rule_set("options", wide_cases.build_options(count))
        installation.run_command(Case("sync --from nodes"))
        commands = ("override apply options.json", "sync", "override list")
        seconds = {text: installation.run_command(Case(text)) for text in commands}
        installation.write_rule_set("options", wide_cases.build_options(count, value=20))
        seconds["override apply, with new values"] = installation.run_command(Case(commands[0]))
        other_tool = wide_cases.build_options(2 * count)[count:]
        installation.write_rule_set("other", other_tool)
        seconds["override apply, by another tool"] = installation.run_command(Case("override apply other.json"))
        with installation.serve("tenants", "--admin", "127.0.0.1:0") as service:
            case = Case(f"GET /environments/{ENVIRONMENT_ID}/rules/options")
            seconds["GET"] = min(service.request(case) for _ in range(_GET_COUNT))
            seconds["GET (304)"] = min(service.poll(case) for _ in range(_GET_COUNT))
        return seconds


def _compare(rows: Sequence[Row], node_count: int) -> Iterator[Measurement]:
    for case, seconds, baseline in rows:
        name, goal = f"{node_count} nodes: {case}", case.goal if node_count == LARGE else None
        if baseline is None:
            yield Measurement(name, seconds, "s")
        else:
            yield Measurement(name, seconds / baseline, maximum=goal, detail=f"{seconds:.3f} s and {baseline:.3f} s")
    pairs = [(seconds, baseline) for _, seconds, baseline in rows if baseline]
    median = statistics.median(seconds / baseline for seconds, baseline in pairs)
    yield Measurement(f"{node_count} nodes: the median case", median)
    total, baseline_total = map(sum, zip(*pairs, strict=True))
    yield Measurement(f"{node_count} nodes: all cases together", total / baseline_total)


def _take_medians(rows: Iterable[Row]) -> list[Row]:
    """Return one row for each case, however often it ran."""
    rounds = defaultdict(list)
    for case, *times in rows:
        rounds[case].append(times)
    medians: list[Row] = []
    for case, pairs in rounds.items():
        seconds, baselines = ([time for time in series if time is not None] for series in zip(*pairs, strict=True))
        medians.append((case, statistics.median(seconds), statistics.median(baselines) if baselines else None))
    return medians


def _measure_clouds(*sources_and_sizes: tuple[Path, int]) -> Iterator[Row]:
    with ExitStack() as stack:
        both = []
        for source, node_count in sources_and_sizes:
            both.append(Installation(source, Path(stack.enter_context(tempfile.TemporaryDirectory()))))
            both[-1].write_cloud(node_count)
        yield from _take_turns(both, Installation.run_command, wide_cases.SET_UP)
        yield from _take_turns(both, Installation.run_python, wide_cases.PYTHON)
        yield from _take_turns(both, Installation.run_command, wide_cases.COMMANDS)
        with ExitStack() as servers:
            options = ("--admin", "127.0.0.1:0", "--usage-log", "usage.log")
            services = [servers.enter_context(item.serve("tenants", *options)) for item in both]
            yield from _measure_requests(services, wide_cases.TENANT_REQUESTS)
            services = [servers.enter_context(item.serve("configdb", "--listen", "127.0.0.1:0")) for item in both]
            yield from _measure_requests(services, wide_cases.CONFIGDB_REQUESTS)
            yield from _take_turns(list(zip(both, services, strict=True)), _look_up_in_hiera, [Case("Hiera lookups")])
        yield from _take_turns(both, Installation.run_command, wide_cases.LAST_COMMANDS)


def _take_turns[T](both: Sequence[T], run: Callable[[T, Case], float], cases: Sequence[Case]) -> Iterator[Row]:
    current, earlier = both
    for case in cases:
        seconds, baseline = run(current, case), None
        with suppress(CaseError):
            baseline = run(earlier, case)
        # A large cloud takes hours, so show each result at once.
        print(f"  {seconds:8.3f} s {baseline or math.nan:8.3f} s  {case}", file=sys.stderr)
        yield case, seconds, baseline


def _measure_requests(services: Sequence[Service], cases: Sequence[Case]) -> Iterator[Row]:
    def send(service: Service, case: Case) -> float:
        return statistics.mean(service.request(case) for _ in range(_GET_COUNT if case.text.startswith("GET") else 1))

    def poll(service: Service, case: Case) -> float:
        return min(service.poll(case) for _ in range(_POLL_COUNT))

    for case in cases:
        yield from _take_turns(services, send, [case])
        if case in services[0].etags:
            ((_, seconds, baseline),) = _take_turns(services, poll, [case])
            yield Case(case.text, "304", is_constant=True), seconds, baseline


def _look_up_in_hiera(target: tuple[Installation, Service], _case: Case) -> float:
    installation, service = target
    server = Server(int(service.url.rpartition(":")[2]), installation.directory / "state/configdb.token")
    node = bench_hiera.Node(installation.directory, server, installation.directory / "nodes", installation.source)
    return node.time_lookups("configdb")


if __name__ == "__main__":
    main(measure)

"""The result of a benchmark.

A module ``bench_<name>.py`` defines ``measure(full)``, which yields measurements, and ends with
``if __name__ == "__main__": main(measure)``. ``full`` selects the sizes that the limits apply to.

A limit on time is always a ratio to another server or a baseline from the same run, so that it depends little on
the machine.
"""

import statistics
import sys
from collections.abc import Callable, Iterable, Sequence
from enum import Enum

import msgspec


class Summary(Enum):
    """The rows of the summary that ends ``script/bench``, in order."""

    FIRST_SYNC = "first sync / bare client"
    IDLE_SYNC = "idle sync / first sync"
    RULES = "idle sync with 100 rules / without"
    SCALE_OUT = "stage after an added node / compression"
    PARSING = "parsing / PyYAML's C loader"
    BUS = "read over MCollective / trip + transfer"
    HIERA = "Hiera lookups in ConfigDB / in files"
    PUT = "PUT rate / tuning-box"
    GET = "effective GET rate / tuning-box"
    TENANT = "tenant GET rate / Keystone"
    FIRST_SYNC_MEMORY = "memory of a first sync from directories"
    BUS_MEMORY = "memory of a read over MCollective"


class ChartPoint(msgspec.Struct, frozen=True):
    """The place of a stage's time in the chart that ``benchmarks/chart.py`` draws."""

    series: str
    node_count: int


class Measurement(msgspec.Struct, frozen=True):
    """A number in ``unit``, which is empty for a count. Without ``maximum`` and ``minimum`` it is only informative."""

    name: str
    value: float
    unit: str = "x"
    maximum: float | None = None
    minimum: float | None = None
    detail: str = ""
    summary: Summary | None = None
    point: ChartPoint | None = None

    @property
    def is_within_limit(self) -> bool:
        """Whether the value satisfies its limit, if it has one."""
        return (self.maximum is None or self.value <= self.maximum) and (
            self.minimum is None or self.value >= self.minimum
        )


def compare_rounds(seconds: Sequence[float], baseline_seconds: Sequence[float]) -> tuple[float, str]:
    """Return the median ratio of two interleaved series of times, and a detail with their spread.

    A machine's speed drifts. Two times from one round share that drift, whereas the medians of the series need not.
    """
    ratios = [own / baseline for own, baseline in zip(seconds, baseline_seconds, strict=True)]
    low, median, high = statistics.quantiles(ratios)
    times = " and ".join(f"{statistics.median(series) * 1000:.0f} ms" for series in (seconds, baseline_seconds))
    return median, f"{times}; half of {len(ratios)} rounds from {low:.2f} to {high:.2f}"


def main(measure: Callable[[bool], Iterable[Measurement]]) -> None:
    """Run a benchmark and print its measurements as one line of JSON. Only ``--full`` runs have limits."""
    full = "--full" in sys.argv
    measurements = list(measure(full))
    if not full:
        measurements = [msgspec.structs.replace(row, maximum=None, minimum=None) for row in measurements]
    print(msgspec.json.encode(measurements).decode())


def require(skip_reason: str | None) -> None:
    """Exit with an error if a required program is missing, so that a check never passes without measuring."""
    if skip_reason:
        sys.exit(f"cannot measure: {skip_reason}")

"""Scanning manifests for readers, relative to Pygments' lexer on the same manifests. Times are CPU times.

Fuel's manifests are not part of the project. If ``FUEL_LIBRARY_MODULES`` names ``deployment/puppet`` of fuel-library
9.2, it is scanned too, and compared with the lookups that Puppet made on a compute node (``CONFIGDB_SYNC_FIXTURES``).
"""

import json
import os
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from pygments.lexers.dsls import PuppetLexer

from benchmarks.measurement import Measurement, main, require
from benchmarks.processes import time_call
from configdb_sync.api.wiring.readers import load_reader_map
from configdb_sync.api.wiring.session import Session, open_session
from configdb_sync.core.readers.loading import read_cache
from configdb_sync.core.readers.model import LookupType
from tests.support import fixtures
from tests.support.manifests import write_modules

REPETITIONS = 3
RESOURCE = """
  # The option {index} of this service.
  $value_{index} = pick($settings['option_{index}'], hiera('key_{index}', 'default'))
  if $value_{index} and $::osfamily == 'Debian' {{
    service_config {{ 'DEFAULT/option_{index}':
      value  => "${{value_{index}}}:8080",
      notify => Service['api'],
    }}
  }}
"""


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the time of a scan, and its accuracy if fuel-library is there."""
    with tempfile.TemporaryDirectory() as directory:
        modules = write_library(Path(directory, "modules"), task_count=160 if full else 20)
        session = open_session({"state": f"{directory}/state", "manifests": str(modules)})
        yield from _measure_time("generated manifests", session)
        if library := os.environ.get("FUEL_LIBRARY_MODULES"):
            session = open_session({"state": f"{directory}/state", "manifests": library})
            yield from _measure_time("fuel-library", session)
            yield from _measure_accuracy(session)


def write_library(directory: Path, task_count: int) -> Path:
    """Write modules in which each task has a class of its own, and includes some of those that the tasks share."""
    body = "".join(RESOURCE.format(index=index) for index in range(12))
    files = {}
    for number in range(task_count):
        includes = "".join(f"  include ::shared::part{(number + step) % task_count}\n" for step in range(8))
        files[f"tasks/manifests/task{number}.pp"] = f"class tasks::task{number} {{\n{includes}{body}}}\n"
        files[f"shared/manifests/part{number}.pp"] = f"class shared::part{number} ($settings = {{}}) {{{body}}}\n"
    manifests = {f"task{number}": f"include ::tasks::task{number}\n" for number in range(task_count)}
    return write_modules(directory, manifests, files=files)


def _measure_time(name: str, session: Session) -> Iterator[Measurement]:
    """The scan includes reading the task files and writing the cache. The lexer gets only what the scan reached."""
    cache_file = session.state.get_reader_cache_file(None)

    def scan() -> None:
        cache_file.unlink(missing_ok=True)
        load_reader_map(session, None)

    scan_seconds = min(time_call(scan, time.process_time) for _ in range(REPETITIONS))
    cached_seconds = min(
        time_call(lambda: load_reader_map(session, None), time.process_time) for _ in range(REPETITIONS)
    )
    cached_scan = read_cache(cache_file)
    assert cached_scan is not None
    texts = [Path(path).read_text("utf-8", "replace") for path in cached_scan.stamps if path.endswith(".pp")]
    lexer = PuppetLexer()
    lexer_seconds = min(
        time_call(lambda: [list(lexer.get_tokens_unprocessed(text)) for text in texts], time.process_time)
        for _ in range(REPETITIONS)
    )
    detail = f"{scan_seconds:.2f} s and {lexer_seconds:.2f} s for {len(texts)} manifests"
    yield Measurement(f"scan / lexer, {name}", scan_seconds / lexer_seconds, maximum=3, detail=detail)
    yield Measurement(f"cached scan, {name}", 1000 * cached_seconds, "ms", detail=f"{len(cached_scan.stamps)} paths")


def _measure_accuracy(session: Session) -> Iterator[Measurement]:
    data_directory = fixtures.find_data_directory()
    require(None if data_directory else f"set {fixtures.DATA_VARIABLE} to the recorded data")
    assert data_directory is not None
    lookups_by_task = json.loads((data_directory / "recorded/lookups-9.2-node-7.json").read_bytes())
    expected = {
        (task, key, LookupType.FIRST if lookup_type == "priority" else LookupType(lookup_type))
        for task, lookups in lookups_by_task.items()
        for key, lookup_type in lookups
    }
    reader_map = load_reader_map(session, None)
    assert reader_map is not None
    # Not find_readers, which leaves out most of the tasks that look up `configuration`.
    scanned = {
        (task.id, call.key, call.lookup_type)
        for task in reader_map.tasks
        if task.id in lookups_by_task and task.is_for(["compute"])
        for call in task.calls
    }
    found_count, extra_count, total = len(scanned & expected), len(scanned - expected), len(expected)
    yield Measurement("lookups found", 100 * found_count / total, "%", minimum=99, detail=f"{found_count} of {total}")
    yield Measurement("extra lookups", 100 * extra_count / total, "%", maximum=15, detail=f"{extra_count}")


if __name__ == "__main__":
    main(measure)

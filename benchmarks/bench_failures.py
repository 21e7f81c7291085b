"""The memory of a sync in which every node fails, with one file of 75 KB per node."""

import tempfile
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

from benchmarks.measurement import Measurement, main
from benchmarks.processes import CLI, measure_command
from benchmarks.trees import ENVIRONMENT_ID, build_astute_yaml
from configdb_sync.basics.common.exit_codes import ExitCode

_LISTED_NODES_75_KB = 24
_ALIAS_BOMB = "a0: &a0 x\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n" for n in range(40))

_SCENARIOS: Mapping[str, tuple[Callable[[str], str], ExitCode]] = {
    "unparsable files": (lambda text: f"{text}broken: [\n", ExitCode.PARTIAL),
    "alias bombs": (lambda text: text + _ALIAS_BOMB, ExitCode.PARTIAL),
    "files with 2000 duplicate keys": (lambda text: text + "debug: true\n" * 2000, ExitCode.OK),
}
"""How each scenario damages a file, and the exit code of its sync."""


def measure(full: bool) -> Iterator[Measurement]:
    """Sync 1000 damaged nodes in each scenario, or in a quick run 10."""
    node_count = 1000 if full else 10
    text = build_astute_yaml(_LISTED_NODES_75_KB, 1, ENVIRONMENT_ID)
    for name, (damage, exit_code) in _SCENARIOS.items():
        with tempfile.TemporaryDirectory() as directory:
            for node_id in range(1, node_count + 1):
                path = Path(directory, f"trees/node-{node_id}/etc/hiera/astute.yaml")
                path.parent.mkdir(parents=True)
                facts = f"uid: '{node_id}'\nfqdn: node-{node_id}.domain.tld\n"
                path.write_text(damage(text + facts), encoding="utf-8")
            options = ("--env", str(ENVIRONMENT_ID), "--from", f"{directory}/trees", "--state", f"{directory}/state")
            usage = measure_command(*CLI, "sync", *options, exit_code=exit_code)
        yield Measurement(f"peak memory, {node_count} {name}", usage.peak_mb, "MB", maximum=200, detail=str(usage))


if __name__ == "__main__":
    main(measure)

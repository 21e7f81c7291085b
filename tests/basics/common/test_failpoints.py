"""A failpoint kills or stops the process at the configured step and count, and nowhere else."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from configdb_sync.basics.common import failpoints
from tests.support import failpoint_names

PROGRAM = (
    "from configdb_sync.basics.common.failpoints import hit\n"
    "for _ in range(3): hit('after-upload'); print('survived', flush=True)"
)


def run_program(spec: str | None) -> subprocess.CompletedProcess[str]:
    environ = {name: value for name, value in os.environ.items() if name != failpoints.VARIABLE}
    if spec is not None:
        environ[failpoints.VARIABLE] = spec
    return subprocess.run([sys.executable, "-c", PROGRAM], env=environ, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(("spec", "survived_hits"), [("after-upload", 0), ("after-upload:3:KILL", 2)])
def test_process_is_killed_at_the_step(spec: str, survived_hits: int) -> None:
    result = run_program(spec)
    assert result.returncode == -signal.SIGKILL
    assert result.stdout.count("survived") == survived_hits


@pytest.mark.parametrize("spec", ["", "after-upload:4", "before-upload"])
def test_process_survives_if_the_failpoint_is_not_reached(spec: str | None) -> None:
    result = run_program(spec)
    assert result.returncode == 0
    assert result.stdout.count("survived") == 3


def test_process_can_be_stopped_and_continued() -> None:
    environ = os.environ | {failpoints.VARIABLE: "after-upload:2:STOP"}
    with subprocess.Popen([sys.executable, "-c", PROGRAM], env=environ, stdout=subprocess.PIPE, text=True) as process:
        _, status = os.waitpid(process.pid, os.WUNTRACED)
        assert os.WIFSTOPPED(status)
        process.send_signal(signal.SIGCONT)
        stdout, _ = process.communicate(timeout=60)
        assert stdout.count("survived") == 3


def test_declared_failpoints_match_those_in_the_code() -> None:
    module_path = Path(failpoints.__file__)
    code = "\n".join(path.read_text("utf-8") for path in module_path.parents[2].rglob("*.py") if path != module_path)
    assert set(re.findall(r'failpoints\.hit\("([a-z-]+)"\)', code)) <= failpoint_names.ALL_NAMES
    assert {name for name in failpoint_names.ALL_NAMES if f'"{name}"' not in code} == set()

"""Helpers that run the backend's Ruby code, either directly or inside Hiera 3 and Puppet."""

import contextlib
import functools
import json
import os
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest
import yaml
from peers import ensure_tool

ROOT = Path(__file__).resolve().parents[2]
SCRIPTS_DIR = Path(__file__).resolve().parent
MODULES = ROOT / "deployment_scripts/puppet"
LIBRARY = MODULES / "configdb/lib"
TIMEOUT_SECONDS = 240
DRIVER_HOME = "/nonexistent"
"""For a user without root, the default cache is below HOME. The driver's tests only ask for that path."""


def require_programs(*programs: str) -> None:
    """Skip the test unless each program is installed and Ruby can load its library."""
    for program in programs:
        if ensure_tool(program) is None or not _can_load_library(program):
            pytest.skip(f"{program} is not installed here for ruby")


@functools.cache
def _can_load_library(program: str) -> bool:
    command = ["ruby", "-r", "json" if program == "ruby" else program, "-e", ""]
    return subprocess.run(command, check=False, capture_output=True, timeout=TIMEOUT_SECONDS).returncode == 0


class Driver:
    """A client for ``driver.rb``."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process

    def __call__(self, operation: str, **arguments: Any) -> dict[str, Any]:
        """Return ``{"ok": value, "warnings": [...]}`` or ``{"error": class, "message": ..., "warnings": [...]}``."""
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._process.stdin.write(json.dumps({"call": operation, **arguments}) + "\n")
        self._process.stdin.flush()
        response: dict[str, Any] = json.loads(self._process.stdout.readline())
        assert not response.get("error", "").startswith("unexpected"), response
        return response

    def ok(self, operation: str, **arguments: Any) -> Any:
        """Return the value of a call that must succeed."""
        response = self(operation, **arguments)
        assert "ok" in response, response
        return response["ok"]


@contextlib.contextmanager
def start_driver(environ: Mapping[str, str] = os.environ) -> Iterator[Driver]:
    """Start ``driver.rb``. It runs in UTC, so that times without a zone are comparable."""
    require_programs("ruby")
    command = ["ruby", "-W1", str(SCRIPTS_DIR / "driver.rb")]
    environ = {**environ, "HOME": DRIVER_HOME, "TZ": "UTC"}
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environ) as process:
        yield Driver(process)
        assert process.stdin is not None
        process.stdin.close()


def write_private_file(path: Path, text: str) -> Path:
    """Write a file with mode 0600."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch(0o600)
    path.write_text(text)
    return path


def write_settings(directory: Path, **values: Any) -> Path:
    """Write the backend's settings file, by default for node 1 of environment 5 with a cache in ``directory``."""
    defaults = {"environment": 5, "levels": "nodes=1", "auth": "none", "cache": str(directory / "cache")}
    return write_private_file(directory / "hiera-settings.yaml", yaml.safe_dump(defaults | values))


def run_ruby(script: Path | str, request: Any, *options: str, **environ: str) -> Any:
    """Run a script with ``request`` as JSON on its stdin, and parse its last line of output as JSON."""
    require_programs("ruby")
    process = subprocess.run(
        ["ruby", "-W1", *options, str(script)],
        input=json.dumps(request),
        env=os.environ | environ,
        capture_output=True,
        text=True,
        check=False,
        timeout=TIMEOUT_SECONDS,
    )
    assert process.returncode == 0, process.stderr[-3000:]
    return json.loads(process.stdout.splitlines()[-1])


def run_hiera3(cases: Sequence[Mapping[str, Any]], *, compare: bool = False) -> Any:
    """Look up keys with Hiera 3. See ``hiera3.rb`` for the formats."""
    return run_ruby(SCRIPTS_DIR / "hiera3.rb", {"cases": cases, "compare": compare}, "-I", str(LIBRARY))


def run_hiera5(work_dir: Path, cases: Sequence[Mapping[str, Any]], *, compare: bool = False) -> Any:
    """Look up keys with Puppet, in the environments under ``work_dir/environments``. See ``hiera5.rb``."""
    paths = {"environments": str(work_dir / "environments"), "modules": str(MODULES), "work_dir": str(work_dir)}
    return run_ruby(SCRIPTS_DIR / "hiera5.rb", {**paths, "cases": cases, "compare": compare})

"""One version of configdb-sync with a cloud of its own, whose commands and requests are measured in CPU seconds."""

import json
import math
import os
import re
import subprocess
import sys
import tarfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from io import BytesIO
from pathlib import Path
from typing import Any

import requests

from benchmarks.processes import CLI
from benchmarks.trees import ENVIRONMENT_ID, write_environment
from benchmarks.wide_cases import Case, build_rule_sets

CHECKOUT = Path(__file__).resolve().parents[1]
_PYTHON_PREAMBLE = f"from configdb_sync.api import Workspace\nenv = Workspace('state').environment({ENVIRONMENT_ID})\n"
_IDLE_SECONDS = 0.03
_ID_NAMES = {"POST /components": "component", "POST /resource_definitions": "definition"}


class CaseError(Exception):
    """A case had another outcome than expected."""


def export_commit(commit: str, directory: Path) -> Path:
    """Write a commit's sources to a new directory, compile them, and return the directory."""
    archive = subprocess.check_output(["git", "archive", commit], cwd=CHECKOUT)
    with tarfile.open(fileobj=BytesIO(archive)) as tar:
        tar.extractall(directory, filter="data")
    subprocess.run([sys.executable, "-m", "compileall", "-q", directory / "configdb_sync"], check=True)
    return directory


@dataclass
class Installation:
    """Runs the code in ``source`` with this Python and its libraries. ``variables`` fill in the cases' URLs."""

    source: Path
    directory: Path
    variables: dict[str, object] = field(default_factory=dict)

    def write_cloud(self, node_count: int) -> None:
        """Create the nodes' files and the tools' overrides files."""
        write_environment(self.directory / "nodes", node_count, ENVIRONMENT_ID)
        for name, entries in build_rule_sets(node_count).items():
            self.write_rule_set(name, entries)

    def write_rule_set(self, name: str, entries: list[dict[str, Any]]) -> None:
        """Create the overrides file ``NAME.json``."""
        (self.directory / f"{name}.json").write_text(json.dumps({"version": 1, "name": name, "overrides": entries}))

    def _start(self, *command: str, **options: Any) -> subprocess.Popen[str]:
        environ = os.environ | {
            "PYTHONPATH": str(self.source),
            "CONFIGDB_SYNC_STATE": str(self.directory / "state"),
            "CONFIGDB_SYNC_ENV": str(ENVIRONMENT_ID),
        }
        environ.pop("PYTHONDONTWRITEBYTECODE", None)
        return subprocess.Popen(command, cwd=self.directory, env=environ, text=True, stdout=subprocess.PIPE, **options)

    def run_command(self, case: Case) -> float:
        """Run a command line, including Python's startup."""
        return self._run(case, *CLI, *case.text.split())

    def run_python(self, case: Case) -> float:
        """Run a statement in a new process, including Python's startup."""
        return self._run(case, sys.executable, "-c", _PYTHON_PREAMBLE + case.text)

    def _run(self, case: Case, *command: str) -> float:
        with self._start(*command, stdin=subprocess.DEVNULL, stderr=subprocess.STDOUT) as process:
            assert process.stdout
            output = process.stdout.read()
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode != case.outcome:
            raise CaseError(f"{case} exited with {process.returncode}: {output[-500:]}")
        if run_ids := re.findall(r"^Run (req-[\w-]{36})", output, re.MULTILINE):
            self.variables["run"] = run_ids[-1]
        return usage.ru_utime + usage.ru_stime

    @contextmanager
    def serve(self, name: str, *options: str) -> Iterator[Service]:
        """Run ``serve NAME`` with one worker."""
        with self._start(*CLI, "serve", name, "--workers", "1", *options) as process, requests.Session() as session:
            try:
                assert process.stdout
                url, *_ = re.findall(r"http://127\.0\.0\.1:\d+", process.stdout.readline())
                session.trust_env = False
                session.headers["X-Auth-Token"] = (self.directory / f"state/{name}.token").read_text().strip()
                yield Service(url, session, process.pid, self.variables)
            finally:
                process.terminate()


@dataclass
class Service:
    """A running server. ``etags`` has the ETag of each case's last response."""

    url: str
    session: requests.Session
    pid: int
    variables: dict[str, object]
    etags: dict[Case, str] = field(default_factory=dict)

    def request(self, case: Case) -> float:
        """Return the server's CPU seconds for a request."""
        return self._send(case, {})

    def poll(self, case: Case) -> float:
        """Repeat a GET with ``If-None-Match``."""
        if case not in self.etags:
            raise CaseError(f"{case} has no ETag")
        return self._send(case, {"If-None-Match": self.etags[case]})

    def _send(self, case: Case, headers: dict[str, str]) -> float:
        method, path = case.text.format_map(self.variables).split()
        body = case.body
        if body is not None:
            body = re.sub(r'"\{(\w+)\}"', lambda match: str(self.variables[match[1]]), json.dumps(body))
            headers |= {"Content-Type": "application/json"}
        start = self._read_cpu_seconds()
        response = self.session.request(method, self.url + path, data=body, headers=headers, allow_redirects=False)
        seconds = self._wait_until_idle() - start
        if (0 if response.ok else response.status_code) != case.outcome:
            raise CaseError(f"{case} returned {response.status_code}: {response.text[:500]}")
        if case.text in _ID_NAMES:
            self.variables[_ID_NAMES[case.text]] = response.json()["id"]
        if method == "GET" and "ETag" in response.headers:
            self.etags[case] = response.headers["ETag"]
        return seconds

    def _wait_until_idle(self) -> float:
        """Return the server's CPU seconds so far, once it has finished the work that it does after a response."""
        earlier, latest = -math.inf, self._read_cpu_seconds()
        while latest - earlier > _IDLE_SECONDS / 100:
            time.sleep(_IDLE_SECONDS)
            earlier, latest = latest, self._read_cpu_seconds()
        return latest

    def _read_cpu_seconds(self) -> float:
        workers = Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split()
        # This is how Linux numbers a process's CPU clock. Unlike /proc, the clock is not rounded to 10 ms.
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in (self.pid, *map(int, workers)))

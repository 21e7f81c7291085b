"""Start the servers that the benchmarks measure."""

import os
import re
import subprocess
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import cached_property
from http.client import HTTPConnection
from pathlib import Path

import requests

from benchmarks.processes import CLI
from tests.peers import tuning_box
from tests.support.ports import find_free_port

TUNING_BOX_LAUNCHER = """
import sys
from tuning_box import app as box, db
app = box.build_app()
app.config["SQLALCHEMY_DATABASE_URI"] = {url!r}
app.config["PROPAGATE_EXCEPTIONS"] = False
if "create" in sys.argv:
    with app.app_context():
        db.db.create_all()
"""


@dataclass(frozen=True)
class Server:
    """A server on loopback, and the file of its token if it needs one."""

    port: int
    token_file: Path | None = None

    @property
    def url(self) -> str:
        """The base URL."""
        return f"http://127.0.0.1:{self.port}"

    @cached_property
    def headers(self) -> dict[str, str]:
        """The headers that authenticate a request."""
        return {"X-Auth-Token": self.token_file.read_text().strip()} if self.token_file else {}

    @property
    def options(self) -> tuple[str, ...]:
        """The options that make a command use this server as its ConfigDB."""
        return ("--configdb", self.url, *(("--configdb-token-file", str(self.token_file)) if self.token_file else ()))

    @cached_property
    def _connection(self) -> HTTPConnection:
        return HTTPConnection("127.0.0.1", self.port, timeout=60)

    def request(self, method: str, target: str) -> None:
        """Send a request without a body on a persistent connection. Raises ``RuntimeError`` for an error status."""
        self._connection.request(method, target, headers=self.headers)
        response = self._connection.getresponse()
        response.read()
        if response.status >= 400:
            raise RuntimeError(f"{method} {target}: {response.status}")


@contextmanager
def _run_serve_command(*arguments: str | Path, environ: Mapping[str, str] | None = None) -> Iterator[int]:
    """Run ``configdb-sync serve`` for the duration of the block, and yield the port that it listens on."""
    with subprocess.Popen([*CLI, "serve", *arguments], stdout=subprocess.PIPE, text=True, env=environ) as process:
        try:
            assert process.stdout is not None
            match = re.search(r"http://127\.0\.0\.1:(\d+)", process.stdout.readline())
            assert match is not None, "the server did not print its address"
            yield int(match[1])
        finally:
            process.terminate()
            process.wait(30)


@contextmanager
def run_configdb(state_dir: Path, *options: str) -> Iterator[Server]:
    """Run ``serve configdb`` on a state directory."""
    with _run_serve_command("configdb", "--state", state_dir, "--listen", "127.0.0.1:0", *options) as port:
        yield Server(port, state_dir / "configdb.token")


@contextmanager
def run_tenant_service(state_dir: Path, *options: str, environ: Mapping[str, str] | None = None) -> Iterator[Server]:
    """Run ``serve tenants`` on a state directory."""
    with _run_serve_command(
        "tenants", "--state", state_dir, "--admin", "127.0.0.1:0", *options, environ=environ
    ) as port:
        yield Server(port, state_dir / "tenants.token")


@contextmanager
def run_tuning_box(database_url: str, directory: Path) -> Iterator[Server]:
    """Run tuning-box 0.1.0 under gunicorn with two workers."""
    python = tuning_box.install()
    environ = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")}
    (directory / "launcher.py").write_text(TUNING_BOX_LAUNCHER.format(url=database_url))
    quiet_python = [str(python), "-W", "ignore"]
    subprocess.run([*quiet_python, "launcher.py", "create"], check=True, cwd=directory, env=environ, timeout=60)
    server = Server(find_free_port())
    options = ["-w", "2", "-b", f"127.0.0.1:{server.port}", "--log-level", "error", "--no-control-socket"]
    process = subprocess.Popen([*quiet_python, "-m", "gunicorn", *options, "launcher:app"], cwd=directory, env=environ)
    try:
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline and process.poll() is None:
            with suppress(requests.RequestException):
                if requests.get(f"{server.url}/components", timeout=5).ok:
                    break
            time.sleep(0.1)
        yield server
    finally:
        process.terminate()
        process.wait(20)

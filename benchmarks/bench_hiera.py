"""500 Hiera lookups through the ConfigDB backend, relative to Hiera's YAML backend.

Times are the CPU times of one Ruby process. They leave out its start, the server's work and the wait for the server.
"""

import json
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import requests
import yaml

from benchmarks.measurement import Measurement, Summary, compare_rounds, main
from benchmarks.processes import CLI, measure_command
from benchmarks.servers import Server, run_configdb
from benchmarks.trees import ENVIRONMENT_ID, write_environment

CHECKOUT = Path(__file__).resolve().parents[1]
LOOKUP_COUNT = 500
HIERARCHY = (
    *("plugins/backup", "override/node/%{::fqdn}", "override/plugins", "override/common"),
    *("override/configuration/%{::fqdn}", "override/configuration/role", "override/configuration/cluster"),
    *("override/configuration/default_route", "deleted_nodes", "nodes", "globals", "astute"),
)
LOOKUP_SCRIPT = """
require 'json'
require 'hiera'
def YAML.load(text, **)
  unsafe_load(text)
end
request = JSON.parse($stdin.read)
start = Process.clock_gettime(Process::CLOCK_PROCESS_CPUTIME_ID)
hiera = Hiera.new(:config => request['config'])
keys = request['keys'].cycle.first(request['count'])
hits = keys.count { |key| hiera.lookup(key, nil, request['scope'], nil, :priority) != nil }
puts JSON.generate([Process.clock_gettime(Process::CLOCK_PROCESS_CPUTIME_ID) - start, hits])
"""


class LoggingProxy(ThreadingHTTPServer):
    """Forwards GET requests to a server and logs the status of each response."""

    def __init__(self, upstream_url: str) -> None:
        super().__init__(("127.0.0.1", 0), _ProxyHandler)
        self.upstream_url = upstream_url
        self.statuses: list[int] = []

    def pop_statuses(self) -> list[int]:
        """Return the statuses since the last call."""
        statuses, self.statuses = self.statuses, []
        return statuses


class _ProxyHandler(BaseHTTPRequestHandler):
    server: LoggingProxy

    def do_GET(self) -> None:
        headers = {name: self.headers[name] for name in ("X-Auth-Token", "If-None-Match") if name in self.headers}
        response = requests.get(self.server.upstream_url + self.path, headers=headers, timeout=60)
        self.server.statuses.append(response.status_code)
        self.send_response(response.status_code)
        for name in ("ETag", "Server-Product"):
            if name in response.headers:
                self.send_header(name, response.headers[name])
        self.send_header("Content-Length", str(len(response.content)))
        self.end_headers()
        self.wfile.write(response.content)

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def _run_proxy(upstream_url: str) -> Iterator[LoggingProxy]:
    """Run a ``LoggingProxy`` in a background thread."""
    with LoggingProxy(upstream_url) as proxy:
        threading.Thread(target=proxy.serve_forever, kwargs={"poll_interval": 0.05}).start()
        try:
            yield proxy
        finally:
            proxy.shutdown()


class Node:
    """Node 1 of an environment, with one Hiera configuration for each backend."""

    def __init__(self, directory: Path, server: Server, nodes: Path, source: Path = CHECKOUT) -> None:
        self._library = source / "deployment_scripts/puppet/configdb/lib"
        self._directory = directory
        self._server = server
        self._settings_file = directory / "settings.yaml"
        self._settings_file.touch(0o600)
        data_directory = nodes / "node-1/etc/hiera"
        documents = [yaml.load(path.read_bytes(), yaml.CSafeLoader) for path in sorted(data_directory.rglob("*.yaml"))]
        self._keys = sorted({key for document in documents for key in document})
        self._scope = {"::fqdn": next(document["fqdn"] for document in documents if "fqdn" in document)}
        for backend in ("yaml", "configdb"):
            config = {
                ":backends": [backend],
                ":logger": "noop",
                ":hierarchy": list(HIERARCHY),
                ":yaml": {":datadir": str(data_directory)},
                ":configdb": {":config": str(self._settings_file)},
            }
            (directory / f"{backend}.yaml").write_text(yaml.safe_dump(config))
        self.set_ttl(300)

    def set_ttl(self, seconds: int) -> None:
        """Write the backend's settings with this time to live for its cache."""
        settings = {
            "environment": ENVIRONMENT_ID,
            "levels": "nodes=1",
            "ttl": seconds,
            "url": self._server.url,
            "auth": "token",
            "token_file": str(self._server.token_file),
            "cache": str(self._directory / "cache"),
        }
        self._settings_file.write_text(yaml.safe_dump(settings))

    def clear_cache(self) -> None:
        """Delete the backend's cache."""
        shutil.rmtree(self._directory / "cache", ignore_errors=True)

    def time_lookups(self, backend: str, count: int = LOOKUP_COUNT) -> float:
        """Return the CPU seconds of lookups in a new Ruby process, excluding its start-up."""
        config = str(self._directory / f"{backend}.yaml")
        request = {"config": config, "keys": self._keys, "scope": self._scope, "count": count}
        command = ["ruby", "-I", str(self._library), "-e", LOOKUP_SCRIPT]
        seconds, hits = json.loads(subprocess.check_output(command, input=json.dumps(request), text=True))
        assert hits > 0.9 * count, f"only {hits} of {count} lookups returned a value"
        return float(seconds)


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the lookup times with a cold and a warm cache, and the number of requests."""
    with tempfile.TemporaryDirectory() as temporary_dir:
        directory = Path(temporary_dir)
        nodes_dir, state = directory / "trees", directory / "state"
        write_environment(nodes_dir, 1, ENVIRONMENT_ID, listed_nodes=200 if full else 50)
        with run_configdb(state) as server, _run_proxy(server.url) as proxy:
            measure_command(
                *CLI, "sync", "--env", str(ENVIRONMENT_ID), "--from", nodes_dir, "--state", state, *server.options
            )
            node = Node(directory, Server(proxy.server_port, server.token_file), nodes_dir)
            yield from _measure_lookups(node, proxy, _count_data_sources(server), rounds=31 if full else 3)


def _count_data_sources(server: Server) -> int:
    components = requests.get(f"{server.url}/components", headers=server.headers, timeout=60).json()
    names = [definition["name"] for component in components for definition in component["resource_definitions"]]
    return len(set(names) - {"bookkeeping"})


def _measure_lookups(node: Node, proxy: LoggingProxy, data_source_count: int, rounds: int) -> Iterator[Measurement]:
    """Yield the lookup times relative to the YAML backend, and the requests with a cold, warm and expired cache."""
    yaml_times = []
    times_by_cache_state: dict[str, list[float]] = {"cold": [], "warm": []}
    request_counts = dict.fromkeys(times_by_cache_state, 0)
    for _ in range(rounds):
        node.clear_cache()
        yaml_times.append(node.time_lookups("yaml"))
        for cache_state, samples in times_by_cache_state.items():
            samples.append(node.time_lookups("configdb"))
            request_counts[cache_state] = max(request_counts[cache_state], len(proxy.pop_statuses()))
    for cache_state, samples in times_by_cache_state.items():
        ratio, detail = compare_rounds(samples, yaml_times)
        yield Measurement(
            f"{LOOKUP_COUNT} lookups, {cache_state} cache / files",
            ratio,
            maximum=1.5,
            detail=detail,
            summary=Summary.HIERA if cache_state == "cold" else None,
        )
    yield Measurement("requests, cold cache", request_counts["cold"], "", maximum=data_source_count)
    yield Measurement("requests, warm cache", request_counts["warm"], "", maximum=0)

    node.set_ttl(1)
    time.sleep(1.5)
    node.time_lookups("configdb", 1)
    statuses = proxy.pop_statuses()
    yield Measurement("responses other than 304, expired cache", len(statuses) - statuses.count(304), "", maximum=0)


if __name__ == "__main__":
    main(measure)

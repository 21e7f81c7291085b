"""The ConfigDB server relative to tuning-box 0.1.0, with the same PostgreSQL, two workers each and four connections.

Only our server checks a token, and only it keeps connections open: tuning-box has gunicorn's synchronous workers.
"""

import json
import operator
import random
import statistics
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any

import requests

from benchmarks.load import COUNTER, Workload, measure_rates
from benchmarks.measurement import Measurement, Summary, main, require
from benchmarks.servers import Server, run_configdb, run_tuning_box
from tests.peers import postgresql

NODE_COUNT = 10
LARGE_NODE_COUNT = 1000
DOCUMENT_BYTES = {"small": 5_000, "large": 220_000}


def build_document(size_bytes: int) -> bytes:
    """Return about ``size_bytes`` bytes of JSON that resemble ``astute.yaml`` and compress as well as it does."""
    rng = random.Random(size_bytes)
    nodes: dict[str, Any] = {}
    document: dict[str, Any] = {"network_metadata": {"nodes": nodes}, "changing": COUNTER}
    while len(json.dumps(document)) < size_bytes:
        uid = str(len(nodes) + 1)
        nodes[f"node-{uid}"] = {
            "fqdn": f"node-{uid}.domain.tld",
            "uid": uid,
            "network_roles": {f"role/{role}": f"192.168.{role}.{rng.randrange(250)}" for role in range(24)},
            "user_node_name": f"Untitled ({rng.randbytes(2).hex()})",
            "node_roles": ["controller", "ceph-osd"],
            "swap": None,
        }
        password = rng.randbytes(12).hex()
        document[f"service_{uid}"] = {"db_password": password, "debug": False, "workers": 8, "ratio": 0.75}
    return json.dumps(document, separators=(",", ":")).encode()


class BenchmarkedServer:
    """A server with two environments. Environment 1 has a small and a large document on each of its nodes."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._session = requests.Session()
        self._session.headers.update({**server.headers, "Content-Type": "application/json"})
        definitions = [{"name": name, "content": {}} for name in DOCUMENT_BYTES]
        component = self._post("/components", {"name": "bench", "resource_definitions": definitions})
        self._definition_ids = {
            definition["name"]: definition["id"] for definition in component["resource_definitions"]
        }
        for environment_id in (1, 2):
            self._post("/environments", {"id": environment_id, "components": ["bench"], "hierarchy_levels": ["nodes"]})
        for name in DOCUMENT_BYTES:
            self.upload(name)

    def upload(self, document_name: str, environment_id: int = 1, node_count: int = NODE_COUNT) -> None:
        """Store the named document on each node."""
        body = build_document(DOCUMENT_BYTES[document_name])
        for path in self.list_document_paths(document_name, environment_id, node_count):
            self._session.put(self._server.url + path, data=body, timeout=60).raise_for_status()

    def build_put_workload(self, document_name: str) -> Workload:
        """Return requests that each change one key of a document."""
        body = build_document(DOCUMENT_BYTES[document_name])
        return Workload(
            self._server.port,
            "PUT",
            self.list_document_paths(document_name, environment_id=1, node_count=NODE_COUNT),
            self._server.headers,
            body,
        )

    def build_rewrite_workload(self) -> Workload:
        """Return requests that each change every top-level key of a large document."""
        workload = self.build_put_workload("large")
        body = workload.body.replace(b'"swap":null', f'"swap":"{COUNTER}"'.encode(), 1)
        return replace(workload, body=body.replace(b'"workers":8', f'"workers":"{COUNTER}"'.encode()))

    def build_get_workload(self, document_name: str, environment_id: int = 1, node_count: int = NODE_COUNT) -> Workload:
        """Return requests for effective data."""
        paths = [f"{path}?effective" for path in self.list_document_paths(document_name, environment_id, node_count)]
        return Workload(self._server.port, "GET", paths, self._server.headers)

    def list_document_paths(
        self, document_name: str, environment_id: int, node_count: int, kind: str = "values"
    ) -> list[str]:
        """Return the URL path of the named document's values or overrides on each node."""
        # tuning-box would redirect a request that names the definition instead of its ID.
        suffix = f"resources/{self._definition_ids[document_name]}/{kind}"
        return [f"/environments/{environment_id}/nodes/{node_id}/{suffix}" for node_id in range(node_count)]

    def _post(self, path: str, body: Any) -> Any:
        response = self._session.post(self._server.url + path, json=body, timeout=60)
        response.raise_for_status()
        return response.json()


def compare_rates(
    name: str, workload: Workload, baseline: Workload, rounds: int, *, seconds: float = 0.5, **fields: Any
) -> Measurement:
    """Return the median ratio of two request rates, measured in alternating slices of ``seconds``."""
    rates, baseline_rates = measure_rates([workload, baseline], seconds=seconds, rounds=rounds)
    detail = f"{statistics.median(rates):.0f} and {statistics.median(baseline_rates):.0f} requests/s"
    return Measurement(
        name, statistics.median(map(operator.truediv, rates, baseline_rates, strict=True)), detail=detail, **fields
    )


def measure(full: bool) -> Iterator[Measurement]:
    """Yield the rates of PUT and GET, and how the latter depends on the number of stored nodes."""
    require(postgresql.get_skip_reason())
    rounds = 12 if full else 4
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cluster = stack.enter_context(postgresql.run_cluster(durable=True))
        options = ("--configdb-database", cluster.create("configdb"), "--workers", "2")
        target = BenchmarkedServer(stack.enter_context(run_configdb(directory / "state", *options)))
        baseline = BenchmarkedServer(stack.enter_context(run_tuning_box(cluster.create("tuning_box"), directory)))
        for name, size in DOCUMENT_BYTES.items():
            for label, build_workload, minimum, summary in (
                ("PUT", BenchmarkedServer.build_put_workload, 1.5, Summary.PUT),
                ("effective GET", BenchmarkedServer.build_get_workload, 3, Summary.GET),
            ):
                yield compare_rates(
                    f"{label} of {size // 1000} KB, rate / tuning-box",
                    build_workload(target, name),
                    build_workload(baseline, name),
                    rounds,
                    minimum=minimum,
                    summary=summary if name == "small" else None,
                )
        label = "PUT that changes every key, rate / tuning-box"
        yield compare_rates(label, target.build_rewrite_workload(), baseline.build_rewrite_workload(), rounds)
        target.upload("small", environment_id=2, node_count=LARGE_NODE_COUNT)
        label = f"effective GET, rate with {NODE_COUNT} nodes / {LARGE_NODE_COUNT}"
        large_gets = target.build_get_workload("small", environment_id=2, node_count=LARGE_NODE_COUNT)
        yield compare_rates(label, target.build_get_workload("small"), large_gets, rounds, maximum=1.3)


if __name__ == "__main__":
    main(measure)
